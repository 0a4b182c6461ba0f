package exec

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// runningGroup is a group in state.
type runningGroup struct {
	// Packed has how its key is shown, and the aggregates as they were sent behind a mark, each with its length; then the partials that are not in Own.
	Packed string
	// Own are those of aggregates with steps of their own, which may be too large to be packed each time that they change.
	Own []eval.Partial
}

// runningGrouper has the groups of an input without end.
type runningGrouper struct {
	step[table.Chunk]
	of         *running
	aggregates []*eval.AggregateFunction
	own        []int // the place of each among those with steps of their own, or -1
	owns       int
	keys       []table.Type
	columns    int             // aggregates that are columns
	one        *rowenc.Builder // of one row's aggregates
	build      *changes
	eventTime

	groups *state.Cells[string, struct{}, runningGroup]
	// values has how often there is each value that is kept, or where none is taken back its bits: see [fellows].
	values    *state.Maps[string, string, int64]
	distincts distincts
	hashes    []flow.Hash

	// Of the group in hand. sent is "" where nothing was, or all was taken back.
	group       *runningGroup
	shown, sent string
	parts       []eval.Partial
	more        eval.Partial

	// Memory for the value and the row in hand.
	value     table.Vector
	results   []*table.Vector
	buf, data []byte
}

func newRunningGrouper(r *running, out []table.Column) *runningGrouper {
	o := &runningGrouper{of: r, columns: len(out) - len(r.Keys), build: newChanges(typesOf(out)), one: rowenc.NewBuilder(typesOf(out[len(r.Keys):])),
		eventTime: eventTime{now: flow.MinTime}, distincts: distincts{fellows: fellows(r.Aggregates)}, parts: make([]eval.Partial, len(r.Aggregates))}
	for _, k := range r.Keys {
		o.keys = append(o.keys, k.Type())
	}
	for j, a := range r.Aggregates {
		if o.aggregates, o.own = append(o.aggregates, eval.AggregateOf(a)), append(o.own, -1); o.aggregates[j].Own != nil {
			o.own[j] = o.owns
			o.owns++
		}
	}
	return o
}

func (o *runningGrouper) Open(ctx *operator.Context) (err error) {
	if err := o.step.Open(ctx); err != nil {
		return err
	}
	at := func(name string) state.Descriptor { return state.Descriptor{Operator: ctx.Operator, Name: name} }
	if o.groups, err = state.NewCells[string, struct{}, runningGroup](ctx.State, at("running")); err != nil {
		return err
	}
	if slices.Contains(o.of.kept, true) {
		if o.values, err = state.NewMaps[string, string, int64](ctx.State, at("values")); err != nil {
			return err
		}
	}
	if len(o.of.closings) > 0 {
		err = o.eventTime.start(ctx)
	}
	return err
}

func (o *runningGrouper) Inlet(flow.Port) any { return o }

func (o *runningGrouper) Receive(b *flow.Batch[rowenc.Encoded]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	o.hashes = o.hashes[:0]
	hashes := operator.HashesOf(b, packedHash, o.hashes)
	for i, h := range hashes {
		in := &b.Values[i]
		g, fresh := o.groups.Next(i, hashes, in.Key, struct{}{})
		if fresh && o.timers != nil {
			at := closed(in.Key, o.keys, o.of.closings)
			if at <= o.now {
				o.groups.Delete(h, in.Key, struct{}{})
				o.Metrics.Late.Add(1)
				continue
			}
			o.timers.Add(h, in.Key, struct{}{}, at)
		}
		shown, parts := rowenc.CutText(in.Row)
		if o.unpack(g); fresh {
			o.shown = shown
		}
		err := o.merge(h, in.Key, parts)
		switch {
		case err != nil:
		case o.timers == nil:
			err = o.update(h, in.Key)
		default:
			o.pack(nil)
		}
		if err != nil {
			return err
		}
	}
	return o.send(o.build.take())
}

// unpack takes a group in hand, which may be a new one.
func (o *runningGrouper) unpack(g *runningGroup) {
	if o.group = g; g.Packed == "" {
		o.shown, o.sent, g.Own = "", "", make([]eval.Partial, o.owns)
		clear(o.parts)
		return
	}
	rest := g.Packed
	o.shown, rest = rowenc.CutText(rest)
	o.sent, rest = rowenc.CutText(rest)
	for j, own := range o.own {
		if own < 0 {
			rest = o.parts[j].Read(rest)
		}
	}
}

// pack keeps the group in hand, with what is sent of it.
func (o *runningGrouper) pack(sent []byte) {
	o.data = rowenc.AppendText(rowenc.AppendText(o.data[:0], o.shown), rowenc.Lent(sent))
	end := len(o.data)
	for j, own := range o.own {
		if own < 0 {
			o.data = o.parts[j].Append(o.data)
		}
	}
	o.group.Packed = string(o.data)
	o.sent = o.group.Packed[end-len(sent) : end]
}

// part is a partial of the group in hand.
func (o *runningGrouper) part(j int) *eval.Partial {
	if at := o.own[j]; at >= 0 {
		return &o.group.Own[at]
	}
	return &o.parts[j]
}

// merge adds packed partials to the group in hand.
func (o *runningGrouper) merge(h flow.Hash, key, parts string) (err error) {
	if o.owns > 0 {
		parts = strings.Clone(parts) // It is a part of many, and these keep parts of it.
	}
	for j, a := range o.aggregates {
		switch parts = o.more.Read(parts); {
		case !o.of.kept[j]:
			err = a.Merge(o.part(j), &o.more)
		case o.of.changes:
			err = o.keep(h, key, j, o.more.Values, o.part(j))
		default:
			err = o.once(h, key, j, o.more.Values)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// once adds those values to some aggregates with DISTINCT that are new to them.
func (o *runningGrouper) once(h flow.Hash, key string, j int, values []string) error {
	for _, packed := range values {
		name, bits := o.distincts.read(o.aggregates[j], j, packed)
		seen, _ := o.values.Get(h, key, name)
		if bits &^= uint64(seen); bits == 0 {
			continue
		}
		o.values.Put(h, key, name, seen|int64(bits))
		if err := o.distincts.count(o.aggregates, j, bits, o.part); err != nil {
			return err
		}
	}
	return nil
}

// keep counts how often a group has each value of an aggregate whose rows may be taken back, and has the aggregate follow.
func (o *runningGrouper) keep(h flow.Hash, key string, j int, values []string, p *eval.Partial) error {
	a, anew := o.aggregates[j], false
	for _, packed := range values {
		n, packed := 1-2*int64(packed[0]), packed[1:] // there is a mark before it
		v := &o.value
		rowenc.Empty(v)
		rowenc.ReadValue(packed, a.Store, v, v.Grow(a.Store))
		o.buf = append(o.buf[:0], byte(j), byte(j>>8))
		if a.Distinct {
			o.buf = rowenc.AppendKey(o.buf, a.ArgType, v, 0) // 1.0 is 1.00
		} else {
			o.buf = append(o.buf, packed...)
		}
		name := rowenc.Lent(o.buf)
		before, _ := o.values.Get(h, key, name)
		if before+n == 0 {
			o.values.Delete(h, key, name)
		} else {
			o.values.Put(h, key, name, before+n)
		}
		switch {
		case a.Distinct && (before > 0) == (before+n > 0):
		case reversible(a.AggregateCall):
			if err := a.Change(p, v, 0, n < 0); err != nil {
				return err
			}
		case n > 0:
			if err := a.Add(p, v, 0); err != nil {
				return err
			}
		case a.Own == nil && a.Compare(v, 0, a.Best(p), 0) != 0:
			p.Rows-- // there is a better one
		default:
			anew = true
		}
	}
	if !anew {
		return nil
	}
	type value struct {
		name  string
		times int64
	}
	var left []value
	o.values.Each(h, key, func(name string, n int64) bool {
		if name[0] == byte(j) && name[1] == byte(j>>8) {
			left = append(left, value{name, n})
		}
		return true
	})
	slices.SortFunc(left, func(x, y value) int { return strings.Compare(x.name, y.name) }) // for aggregates that go by the order
	*p = eval.Partial{}
	for _, one := range left {
		var v table.Vector
		v.Grow(a.Store)
		rowenc.ReadValue(one.name[2:], a.Store, &v, 0)
		if a.Distinct {
			one.times = 1
		}
		for range one.times {
			if err := a.Add(p, &v, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// there reports whether the group in hand has rows, or needs none.
func (o *runningGrouper) there() bool {
	return len(o.keys) == 0 || !o.of.changes || o.parts[o.columns].Rows > 0
}

// update keeps the group in hand and sends it as it is, after what was sent of it before was taken back.
func (o *runningGrouper) update(h flow.Hash, key string) error {
	was := o.sent
	if o.there() {
		if err := o.result(); err != nil {
			return err
		}
		o.pack(o.buf)
	} else {
		o.forget(h, key)
		o.sent = ""
	}
	if was == o.sent {
		return nil
	}
	if err := o.row(key, was, true); err != nil {
		return err
	}
	return o.row(key, o.sent, false)
}

// result packs the aggregates of the group in hand into buf, behind a mark: there may be none.
func (o *runningGrouper) result() error {
	o.results = o.results[:0]
	for j := range o.columns {
		v := &o.one.Columns[j]
		rowenc.Empty(v)
		if err := o.aggregates[j].Finish(o.part(j), v, v.Grow(o.one.Types[j].Kind.Store())); err != nil {
			return err
		}
		o.results = append(o.results, v)
	}
	o.buf = rowenc.AppendRow(append(o.buf[:0], 1), o.one.Types, o.results, 0)
	return nil
}

// row adds one of the group in hand, with what result has packed; none where that is "".
func (o *runningGrouper) row(key, result string, gone bool) error {
	if result == "" {
		return nil
	}
	if o.shown != "" {
		key = o.shown
	}
	o.build.Read(key, 0, len(o.keys))
	o.build.Read(result[1:], len(o.keys), o.columns)
	if o.build.end(gone); o.build.Rows == eval.RowsPerChunk {
		return o.send(o.build.take())
	}
	return nil
}

func (o *runningGrouper) forget(h flow.Hash, key string) {
	o.groups.Delete(h, key, struct{}{})
	if o.values != nil {
		o.values.Clear(h, key)
	}
}

// Watermark sends the groups that are complete.
func (o *runningGrouper) Watermark(t flow.Time) (flow.Time, error) {
	o.now = max(o.now, t)
	if o.timers == nil {
		return t, nil
	}
	for {
		h, key, _, _, due := o.timers.Pop(t)
		if !due {
			return t, o.send(o.build.take())
		}
		g := o.groups.Find(h, key, struct{}{})
		if g == nil {
			continue
		}
		if o.unpack(g); o.there() {
			err := o.result()
			if err == nil {
				err = o.row(key, string(o.buf), false)
			}
			if err != nil {
				return t, err
			}
		}
		o.forget(h, key)
	}
}

// EndInput sends the group that there is also of no rows, where there are no keys.
func (o *runningGrouper) EndInput(flow.Port) error {
	if len(o.keys) > 0 {
		return nil
	}
	h := hashText("")
	g, _ := o.groups.Ref(h, "", struct{}{})
	o.unpack(g)
	if err := o.update(h, ""); err != nil {
		return err
	}
	return o.send(o.build.take())
}
