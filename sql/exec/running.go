package exec

import (
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/plan"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// running says how a group of an endless input is made.
type running struct {
	*plan.Group
	// closings are the keys by which a group is complete. It is sent then, once. Without any a group is sent each time that it changes, and taken back before.
	closings []plan.Closing
	// changes says that rows may be taken back. The last aggregate counts those of the group then, which is nobody's column.
	changes bool
	// kept tells the aggregates whose values are all kept, as they can't be computed back.
	kept []bool
}

func runningOf(n *plan.Group, s *plan.Streams) *running {
	r := &running{Group: n, closings: s.Closings(n), changes: s.Of(n.Input).Changes}
	if r.changes {
		own := *n
		own.Aggregates = append(slices.Clone(n.Aggregates), &plan.Aggregate{Name: "count", Of: table.Int64.Of()})
		r.Group = &own
	}
	for _, a := range r.Aggregates {
		r.kept = append(r.kept, a.Distinct || r.changes && !reversible(a))
	}
	return r
}

// reversible reports whether a value can be taken off an aggregate.
func reversible(a *plan.Aggregate) bool {
	return own[a.Name] == nil && (a.Name == "count" || a.Name == "sum" || a.Name == "avg")
}

// runningCombiner is a combiner that lets go of its groups when there is nothing else to do, and before event time goes on.
type runningCombiner struct {
	*combiner
	of   *running
	kept int // values since groups were sent because of them
	// Of the first so many groups, first is when the first one is complete.
	looked int
	first  flow.Time
	sent   int // how often groups had been sent then
}

func newRunningCombiner(r *running) (*runningCombiner, error) {
	c, err := newCombiner(r.Group)
	return &runningCombiner{combiner: c, of: r, first: flow.MaxTime}, err
}

func (c *runningCombiner) Inlet(flow.Port) any { return c }

func (c *runningCombiner) Receive(b *flow.Batch[table.Chunk]) error {
	if !c.of.changes {
		return c.combiner.Receive(b)
	}
	for i := range b.Values {
		if err := c.change(&b.Values[i]); err != nil {
			return err
		}
		if len(c.groups) >= maxGroups || c.kept >= maxGroups {
			c.kept = 0
			if err := c.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// change adds rows of which some are taken back.
func (c *runningCombiner) change(chunk *table.Chunk) error {
	rows, ids, err := c.find(chunk)
	if err != nil {
		return err
	}
	for j, a := range c.aggregates {
		v, rows, ids, err := c.argument(j, chunk, rows, ids)
		if err != nil {
			return err
		}
		for i, row := range rows {
			row := int(row)
			if v != nil && v.Null(row) {
				continue
			}
			if err := c.changeOne(&c.groups[ids[i]].Parts[j], j, a, v, row, chunk.Back(row)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *runningCombiner) changeOne(p *Partial, j int, a *aggregate, v *table.Vector, row int, gone bool) error {
	if c.of.kept[j] {
		b := []byte{0}
		if gone {
			b[0] = 1
		}
		p.Values = append(p.Values, string(appendValue(b, a.arg, v, row)))
		c.kept++
		return nil
	}
	return a.change(p, v, row, gone)
}

// Holding reports whether there are groups that were not sent.
func (c *runningCombiner) Holding() bool { return len(c.groups) > 0 }

// Idle sends them.
func (c *runningCombiner) Idle() error {
	if !c.Holding() {
		return nil
	}
	return c.flush()
}

// Watermark sends them before it. Those that are sent once wait until one of them is complete.
func (c *runningCombiner) Watermark(t flow.Time) (flow.Time, error) {
	if len(c.of.closings) == 0 {
		return t, c.Idle()
	}
	if c.sent != c.forgotten {
		c.sent, c.looked, c.first = c.forgotten, 0, flow.MaxTime
	}
	for i := range c.groups[c.looked:] {
		c.first = min(c.first, closed(c.groups[c.looked+i].Key, c.types, c.of.closings))
	}
	if c.looked = len(c.groups); t < c.first {
		return t, nil
	}
	return t, c.Idle()
}

// runningGroup is a group in state.
type runningGroup struct {
	Shown string
	Parts []Partial
	// Sent are the aggregates as they were sent, packed. There says that they were, and not taken back.
	Sent  string
	There bool
}

// runningGrouper has the groups of an input without end.
type runningGrouper struct {
	step[table.Chunk]
	of         *running
	hash       operator.HashFunc[Grouped]
	aggregates []*aggregate
	keys       []table.Type
	columns    int      // aggregates that are columns
	one        *builder // of one row's aggregates
	build      *changes
	eventTime

	groups *state.Untyped // a runningGroup by its key
	values *state.Maps[string, string, int64]
	hashes []flow.Hash

	// Memory for the value and the row in hand.
	value   table.Vector
	results []*table.Vector
	buf     []byte
}

func newRunningGrouper(r *running, out []table.Column) *runningGrouper {
	o := &runningGrouper{of: r, hash: hashOf(func(g *Grouped) string { return g.Key }), columns: len(out) - len(r.Keys), build: newChanges(typesOf(out)), eventTime: eventTime{now: flow.MinTime}}
	for _, k := range r.Keys {
		o.keys = append(o.keys, k.Type())
	}
	o.one = newBuilder(typesOf(out[len(r.Keys):]))
	for _, a := range r.Aggregates {
		o.aggregates = append(o.aggregates, aggregateOf(a))
	}
	return o
}

func (o *runningGrouper) Open(ctx *operator.Context) (err error) {
	if err := o.step.Open(ctx); err != nil {
		return err
	}
	at := func(name string) state.Descriptor { return state.Descriptor{Operator: ctx.Operator, Name: name} }
	if o.groups, err = state.NewUntyped(ctx.State, at("running"), reflect.TypeFor[string](), reflect.TypeFor[struct{}](), reflect.TypeFor[runningGroup]()); err != nil {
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

func (o *runningGrouper) Receive(b *flow.Batch[Grouped]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	o.hashes = o.hashes[:0]
	hashes := operator.HashesOf(b, o.hash, o.hashes)
	for i := range b.Values {
		in, h := &b.Values[i], hashes[i]
		g, fresh := state.RefOf[string, struct{}, runningGroup](o.groups, h, in.Key, struct{}{})
		if fresh {
			if o.timers != nil {
				at := closed(in.Key, o.keys, o.of.closings)
				if at <= o.now {
					o.forget(h, in.Key)
					o.Metrics.Late.Add(1)
					continue
				}
				o.timers.Add(h, in.Key, struct{}{}, at)
			}
			g.Shown, g.Parts = in.Shown, make([]Partial, len(o.aggregates))
		}
		for j, a := range o.aggregates {
			var err error
			if o.of.kept[j] {
				err = o.keep(h, in.Key, j, in.Parts[j].Values, &g.Parts[j])
			} else {
				err = a.merge(&g.Parts[j], &in.Parts[j])
			}
			if err != nil {
				return err
			}
		}
		if o.timers == nil {
			if err := o.update(h, in.Key, g); err != nil {
				return err
			}
		}
	}
	return o.send(o.build.take())
}

// keep counts how often a group has each value of an aggregate, and has the aggregate follow.
func (o *runningGrouper) keep(h flow.Hash, key string, j int, values []string, p *Partial) error {
	a, anew := o.aggregates[j], false
	for _, packed := range values {
		n := int64(1)
		if o.of.changes { // there is a mark before it
			n -= 2 * int64(packed[0])
			packed = packed[1:]
		}
		v := &o.value
		empty(v)
		readValue(packed, a.store, v, v.Grow(a.store))
		o.buf = append(o.buf[:0], byte(j), byte(j>>8))
		if a.Distinct {
			o.buf = appendKey(o.buf, a.arg, v, 0) // 1.0 is 1.00
		} else {
			o.buf = append(o.buf, packed...)
		}
		name := lent(o.buf)
		before, _ := o.values.Get(h, key, name)
		switch now := before + n; {
		case now == 0:
			o.values.Delete(h, key, name)
		case before == 0 || o.of.changes: // How often there is a value matters to who takes it back.
			o.values.Put(h, key, name, now)
		}
		switch {
		case a.Distinct && (before > 0) == (before+n > 0):
		case reversible(a.Aggregate):
			if err := a.change(p, v, 0, n < 0); err != nil {
				return err
			}
		case n > 0:
			if err := a.add(p, v, 0); err != nil {
				return err
			}
		case a.own == nil && a.compare(v, 0, a.best(p), 0) != 0:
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
	*p = Partial{}
	for _, one := range left {
		var v table.Vector
		v.Grow(a.store)
		readValue(one.name[2:], a.store, &v, 0)
		if a.Distinct {
			one.times = 1
		}
		for range one.times {
			if err := a.add(p, &v, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// update sends a group as it is, after what was sent of it before was taken back.
func (o *runningGrouper) update(h flow.Hash, key string, g *runningGroup) error {
	there := len(o.keys) == 0 || !o.of.changes || g.Parts[o.columns].Rows > 0
	now := ""
	if there {
		var err error
		if now, err = o.result(g); err != nil || g.There && now == g.Sent {
			return err
		}
	}
	if g.There {
		if err := o.row(key, g, g.Sent, true); err != nil {
			return err
		}
	}
	if !there {
		o.forget(h, key)
		return nil
	}
	g.Sent, g.There = now, true
	return o.row(key, g, now, false)
}

// result packs the aggregates of a group.
func (o *runningGrouper) result(g *runningGroup) (string, error) {
	o.results = o.results[:0]
	for j := range o.columns {
		v := &o.one.columns[j]
		empty(v)
		if err := o.aggregates[j].finish(&g.Parts[j], v, v.Grow(o.one.types[j].Kind.Store())); err != nil {
			return "", err
		}
		o.results = append(o.results, v)
	}
	o.buf = appendRow(o.buf[:0], o.one.types, o.results, 0)
	return string(o.buf), nil
}

func (o *runningGrouper) row(key string, g *runningGroup, aggregates string, gone bool) error {
	if g.Shown != "" {
		key = g.Shown
	}
	o.build.read(key, 0, len(o.keys))
	o.build.read(aggregates, len(o.keys), o.columns)
	if o.build.end(gone); o.build.rows == rowsPerChunk {
		return o.send(o.build.take())
	}
	return nil
}

func (o *runningGrouper) forget(h flow.Hash, key string) {
	o.groups.Delete(h, layout.NoEscape(unsafe.Pointer(&key)), nil)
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
		g := (*runningGroup)(o.groups.Find(h, layout.NoEscape(unsafe.Pointer(&key)), nil))
		if g == nil {
			continue
		}
		if !o.of.changes || g.Parts[o.columns].Rows > 0 {
			now, err := o.result(g)
			if err == nil {
				err = o.row(key, g, now, false)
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
	g, fresh := state.RefOf[string, struct{}, runningGroup](o.groups, h, "", struct{}{})
	if fresh {
		g.Parts = make([]Partial, len(o.aggregates))
	}
	if err := o.update(h, "", g); err != nil {
		return err
	}
	return o.send(o.build.take())
}
