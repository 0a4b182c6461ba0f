package stage

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	opwindow "github.com/weirflow/weir/operator/window"
)

// groupSpec is the configuration that the subtasks of a GroupByKey share.
type groupSpec struct {
	opt        *Options
	step       *translate.Step
	from       *translate.Collection
	strategy   *window.Strategy
	merge      *workerCall // merges windows on a worker; nil if that is not needed
	lazyGroups bool        // large groups are sent as state-backed iterables
}

// grouper is the streaming GroupByKey operator. It runs a window.Machine on keyed state.
type grouper struct {
	operator.Base
	*groupSpec
	out     operator.Output[Chunk]
	reader  elementReader
	group   groupWriter
	state   groupState
	machine *window.Machine
	marks   *opwindow.Marks
	// input and output are the watermarks.
	input, output window.Time
	now           window.Time // the processing time last given to the machine
	late          int64
	hashes        []flow.Hash
	order         []int
	elements      []window.Element
}

func newGrouper(g *groupSpec) *grouper { return &grouper{groupSpec: g} }

func (o *grouper) Inlet(flow.Port) any { return o }

func (o *grouper) Outlet(p flow.Outlet) operator.Attacher {
	if p != 0 {
		return nil
	}
	return &o.out
}

func (o *grouper) Open(ctx *operator.Context) (err error) {
	o.Context = ctx
	o.out.Metrics = ctx.Metrics
	o.reader = elementReader{name: o.from.Name, windowed: o.from.Windowed}
	o.group = groupWriter{chunkWriter: chunkWriter{out: &o.out}, large: largeGroup{out: &o.out}, name: o.step.Name, limit: o.opt.Group}
	if err := o.state.open(ctx, o.strategy.StateForm()); err != nil {
		return err
	}
	c := window.Config{Strategy: o.strategy, State: &o.state, Emit: o.emit}
	if o.merge != nil {
		c.Merger = newMerger(o.merge, o.step.Merge, ctx.Task)
	}
	if o.machine, err = window.New(c); err != nil {
		return err
	}
	var at flow.Time
	if o.marks, at, err = opwindow.OpenMarks(ctx, "watermark"); err != nil {
		return err
	}
	o.input = coder.MillisOf(at)
	o.output = o.state.holds.Bound(o.input)
	o.machine.Advance(o.input, o.output)
	o.clock()
	o.wake()
	return nil
}

// clock passes the processing time to the machine.
func (o *grouper) clock() {
	o.now = coder.MillisOf(o.Task.Now())
	o.machine.Clock(o.now, o.now)
}

// wake schedules a call for the next processing-time timer.
func (o *grouper) wake() {
	if at, ok := o.state.processing.Next(); ok {
		o.Task.WakeAt(o, at)
	}
}

// Receive passes elements to the machine.
func (o *grouper) Receive(b *flow.Batch[Keyed]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	o.hashes = hashesOf(b, o.hashes[:0])
	o.clock()
	err := o.take(b.Values, b.Hashes)
	if err != nil {
		return err
	}
	o.countDropped()
	o.wake()
	return o.group.flush()
}

func (o *grouper) take(vals []Keyed, batchHashes []flow.Hash) error {
	hashes := o.hashes
	if len(batchHashes) == len(vals) {
		hashes = batchHashes
	}
	if o.strategy.Merging {
		return o.takeByKey(vals, hashes)
	}
	for i := range vals {
		o.state.setKey(hashes[i], vals[i].Key())
		if err := o.reader.read(vals[i], o.add); err != nil {
			return err
		}
	}
	return nil
}

func (o *grouper) add(w window.Window, at window.Time, value string) error {
	return o.machine.Element(w, at, asBytes(value))
}

// takeByKey passes a batch's elements to the machine one key at a time, because their windows must be merged before the
// first element is added.
func (o *grouper) takeByKey(vals []Keyed, hashes []flow.Hash) error {
	o.order = o.order[:0]
	for i := range vals {
		o.order = append(o.order, i)
	}
	same := func(a, b int) int {
		return cmp.Or(cmp.Compare(hashes[a], hashes[b]), cmp.Compare(vals[a].Key(), vals[b].Key()))
	}
	slices.SortStableFunc(o.order, same)
	collect := func(w window.Window, at window.Time, value string) error {
		o.elements = append(o.elements, window.Element{Window: w, Time: at, Value: asBytes(value)})
		return nil
	}
	for i := 0; i < len(o.order); {
		first := o.order[i]
		o.elements = o.elements[:0]
		for ; i < len(o.order) && same(first, o.order[i]) == 0; i++ {
			if err := o.reader.read(vals[o.order[i]], collect); err != nil {
				return err
			}
		}
		o.state.setKey(hashes[first], vals[first].Key())
		if err := o.machine.Elements(o.elements); err != nil {
			return err
		}
	}
	clear(o.elements)
	return nil
}

// countDropped adds the machine's newly dropped elements to the late-record metric.
func (o *grouper) countDropped() {
	d := o.machine.Dropped()
	o.Metrics.Late.Add(d.Late + d.Closed - o.late)
	o.late = d.Late + d.Closed
}

// emit emits a pane, whose values are in the bag of its slot.
func (o *grouper) emit(p window.Output) error {
	n, bytes := o.state.size(p.Slot)
	if o.lazyGroups && bytes > groupInline {
		// Pages have no value counts, so the first one carries the count for all.
		count := int32(n)
		err := o.state.pagesOf(p.Slot, func(page []byte) error {
			err := o.group.large.add(page, count)
			count = 0
			return err
		})
		if err != nil {
			return err
		}
		return o.group.endLazy(o.state.key, p.Window, p.Time, p.Pane)
	}
	b, err := o.group.begin(o.state.key, p.Window, p.Time, p.Pane, n, bytes)
	if err != nil {
		return err
	}
	return o.group.put(o.state.values(b, p.Slot))
}

// Watermark fires the due timers, and returns the output watermark that the holds allow.
func (o *grouper) Watermark(t flow.Time) (flow.Time, error) {
	// After a restart the input watermark starts from the minimum again, but the machine's must not decrease.
	o.input = max(o.input, coder.MillisOf(t))
	o.clock()
	if err := o.fire(); err != nil {
		return flow.MinTime, err
	}
	return min(t, o.output.Time()), nil
}

// ProcessingTime fires the due timers, which may release holds and advance the watermark.
func (o *grouper) ProcessingTime(flow.Time) error {
	o.clock()
	before := o.output
	if err := o.fire(); err != nil {
		return err
	}
	if o.output > before {
		return o.Task.Advance(o, o.output.Time())
	}
	return nil
}

// fire fires the event-time timers up to the input watermark, and then the due processing-time timers.
func (o *grouper) fire() error {
	o.machine.Advance(o.input, o.output)
	for {
		slot, ok := o.state.popDue(window.EventTime, o.input.Time())
		if !ok {
			break
		}
		if err := o.machine.EventTimer(slot); err != nil {
			return err
		}
	}
	for {
		// Use the machine's time, not the clock: the machine would set a timer that became due since then again.
		slot, ok := o.state.popDue(window.ProcessingTime, o.now.Time())
		if !ok {
			break
		}
		if err := o.machine.Timer(slot, o.state.domain); err != nil {
			return err
		}
	}
	o.output = max(o.output, o.state.holds.Bound(o.input))
	o.machine.Advance(o.input, o.output)
	o.countDropped()
	o.wake()
	return o.group.flush()
}

// Barrier saves the input watermark in the checkpoint.
func (o *grouper) Barrier(flow.Barrier) ([]byte, error) {
	o.marks.Save(o.input.Time())
	return nil, nil
}
