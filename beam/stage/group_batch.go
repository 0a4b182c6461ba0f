package stage

import (
	"cmp"
	"context"

	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/batch"
)

// member is the sort record: one or more values of the same key and window.
type member struct {
	Hash uint64      `msgpack:"h"`
	In   string      `msgpack:"w"` // the window, encoded by window.AppendKey
	At   window.Time `msgpack:"t"` // the earliest timestamp
	Span int64       `msgpack:"s"` // the latest timestamp minus the earliest
	More uint32      `msgpack:"n"` // the number of values minus one
	Cut  uint32      `msgpack:"c"`
	Pair string      `msgpack:"p"` // the key up to Cut, then the values
}

func (m *member) key() string { return m.Pair[:m.Cut] }

// sorter is the batch GroupByKey operator, for bounded input with one pane per key and window. It sorts by hash, key
// and window, so that each group is a contiguous run. A groupTable pre-groups values before the sort. Session windows
// are sorted by their start, and merged while they are read.
type sorter struct {
	operator.Base
	*groupSpec
	out    operator.Output[Chunk]
	reader elementReader
	group  groupWriter
	sort   *batch.Sorter[member]
	table  groupTable
	hashes []flow.Hash
	batch  flow.Batch[member]
	window []byte
	ended  bool

	currentGroup
}

// currentGroup is the group that is being read from the sorted input.
type currentGroup struct {
	active           bool
	key, in          string
	values           []byte
	count            int
	sent             int // how many of the values were sent ahead of the group's element
	earliest, latest window.Time
	session          window.Window
}

func newSorter(g *groupSpec) *sorter { return &sorter{groupSpec: g} }

func (o *sorter) Inlet(flow.Port) any { return o }

func (o *sorter) Outlet(p flow.Outlet) operator.Attacher {
	if p != 0 {
		return nil
	}
	return &o.out
}

func (o *sorter) Open(ctx *operator.Context) (err error) {
	o.Context = ctx
	o.out.Metrics = ctx.Metrics
	o.reader = elementReader{name: o.from.Name, windowed: o.from.Windowed}
	o.group = groupWriter{chunkWriter: chunkWriter{out: &o.out}, large: largeGroup{out: &o.out}, name: o.step.Name, limit: o.opt.Group}
	memory := cmp.Or(ctx.Batch.Memory, batch.DefaultMemory)
	o.table = newGroupTable(memory)
	o.table.off = o.strategy.Merging
	o.sort, err = batch.NewSorter(batch.SorterOptions[member]{Key: o.order(), Memory: memory - o.table.limit, FS: ctx.Batch.FS, Dir: ctx.Batch.Dir})
	return err
}

// order returns the function that encodes a member's sort key.
func (o *sorter) order() func(dst []byte, m *member) []byte {
	merging := o.strategy.Merging
	return func(dst []byte, m *member) []byte {
		dst = batch.AppendString(batch.AppendUint(dst, m.Hash), m.key())
		if merging {
			return append(dst, m.In[9:17]...) // the start, see window.AppendKey
		}
		return append(dst, m.In...)
	}
}

// Receive collects elements.
func (o *sorter) Receive(b *flow.Batch[Keyed]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	hashes := hashesOf(b, o.hashes[:0])
	if len(b.Hashes) != len(b.Values) {
		o.hashes = hashes
	}
	for i := range b.Values {
		k := &b.Values[i]
		m := member{Hash: uint64(hashes[i]), Cut: k.To - k.From, Pair: k.Value[k.From:]}
		err := o.reader.read(*k, func(w window.Window, at window.Time, _ string) error {
			o.window = w.AppendKey(o.window[:0])
			m.At = at
			return o.take(&m)
		})
		if err != nil {
			return err
		}
	}
	return o.add()
}

// take adds a member in the window o.window.
func (o *sorter) take(m *member) error {
	if o.table.add(m, o.window) {
		return nil
	}
	if !o.table.off {
		if err := o.flushTable(); err != nil {
			return err
		}
		if o.table.add(m, o.window) {
			return nil
		}
	}
	v := *m
	v.In = string(o.window)
	o.batch.Values = append(o.batch.Values, v)
	return nil
}

// flushTable passes the pre-grouped values to the sorter, after the members that preceded them.
func (o *sorter) flushTable() error {
	if err := o.add(); err != nil {
		return err
	}
	return o.table.flush(func(m *member) error {
		o.batch.Values = append(o.batch.Values, *m)
		return o.add()
	})
}

// add passes the batch to the sorter.
func (o *sorter) add() error {
	if len(o.batch.Values) == 0 {
		return nil
	}
	err := o.sort.Add(o.Task.Context(), &o.batch)
	o.batch.Reset()
	return err
}

// Watermark emits all groups at the final watermark.
func (o *sorter) Watermark(t flow.Time) (flow.Time, error) {
	if t < flow.MaxTime {
		return flow.MinTime, nil
	}
	return t, o.emitAll()
}

// EndInput emits all groups if no final watermark has arrived.
func (o *sorter) EndInput(flow.Port) error { return o.emitAll() }

func (o *sorter) emitAll() error {
	if o.ended {
		return nil
	}
	o.ended = true
	if err := o.flushTable(); err != nil {
		return err
	}
	o.table = groupTable{off: true}
	ctx := o.Task.Context()
	sorted, err := o.sort.Sort(ctx)
	if err != nil {
		return err
	}
	err = o.emitSorted(ctx, sorted)
	if e := sorted.Close(); err == nil {
		err = e
	}
	return err
}

func (o *sorter) emitSorted(ctx context.Context, sorted *batch.Sorted[member]) error {
	var b flow.Batch[member]
	for {
		if err := sorted.Next(ctx, &b, max(1, o.BatchSize)); err != nil {
			return err
		}
		if len(b.Values) == 0 {
			break
		}
		for i := range b.Values {
			if err := o.next(&b.Values[i]); err != nil {
				return err
			}
		}
	}
	if err := o.end(); err != nil {
		return err
	}
	return o.group.flush()
}

// next consumes the next member in sort order.
func (o *sorter) next(m *member) error {
	same := o.active && o.key == m.key()
	if o.strategy.Merging {
		w, err := window.ParseKey([]byte(m.In))
		if err != nil {
			return err
		}
		same = same && w.Start < o.session.End
		if same {
			o.session.End = max(o.session.End, w.End)
		} else {
			if err := o.end(); err != nil {
				return err
			}
			o.session = w
		}
	} else if same = same && o.in == m.In; !same {
		if err := o.end(); err != nil {
			return err
		}
	}
	if !same {
		o.active = true
		o.key = m.key()
		o.in = m.In
		o.earliest, o.latest = m.At, m.At
	}
	o.earliest = min(o.earliest, m.At)
	o.latest = max(o.latest, m.At+window.Time(m.Span))
	o.count += 1 + int(m.More)
	o.values = append(o.values, m.Pair[m.Cut:]...)
	if o.lazyGroups && (len(o.values) > groupInline || o.group.large.name != "" && len(o.values) > 0) {
		err := o.group.large.add(o.values, int32(o.count-o.sent))
		o.values = o.values[:0]
		o.sent = o.count
		return err
	}
	if len(o.values) > o.opt.Group {
		return o.end() // fails, because the group is too large
	}
	return nil
}

// end emits the current group.
func (o *sorter) end() error {
	if !o.active {
		return nil
	}
	w := o.session
	if !o.strategy.Merging {
		var err error
		if w, err = window.ParseKey([]byte(o.in)); err != nil {
			return err
		}
	}
	at := o.strategy.PaneTime(w, o.earliest, o.latest)
	if o.group.large.name != "" {
		key := o.key
		o.currentGroup = currentGroup{values: o.values[:0]}
		return o.group.endLazy(key, w, at, window.OnlyPane)
	}
	b, err := o.group.begin(o.key, w, at, window.OnlyPane, o.count, len(o.values))
	if err != nil {
		return err
	}
	b = append(b, o.values...)
	o.currentGroup = currentGroup{values: o.values[:0]}
	return o.group.put(b)
}

// Close removes the sorter's spill files.
func (o *sorter) Close() error {
	if o.sort == nil {
		return nil
	}
	return o.sort.Close()
}
