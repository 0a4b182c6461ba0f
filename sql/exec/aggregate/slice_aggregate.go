package aggregate

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

const (
	// slicesState has the accumulators of each group by slice. An entry has the slice, the number of its part, the
	// length-prefixed display key, and an accumulator for each aggregate.
	slicesState = "slices"
	// sliceBytes is the size of the slice at the start of an entry, and partBytes includes the number of the part.
	sliceBytes = 8
	partBytes  = sliceBytes + 4
	// maxPartBytes is the size from which accumulators that collect their rows continue in a further part, so that a
	// row is not copied again with each later one.
	maxPartBytes = 512
)

// sliceAggregate aggregates hopping or cumulating windows. It merges partial aggregates into their slices, and the
// slices of a window when that closes. Its keys are the grouping keys without the window bounds.
//
// Invariants:
//
//  1. Each stored slice belongs to an open window. It is deleted, as a whole, when its last window closes.
//  2. A timer belongs to a window that has a slice. The first open window of each slice has a timer, and each window
//     that closes schedules the next, if they share a slice.
type sliceAggregate struct {
	base.Operator[table.Chunk]
	base.EventTime
	currentGroup
	grid *windowGrid
	// collects indicates that an accumulator grows with each row.
	collects bool
	output   *base.ChangeBuilder

	store  state.Store
	slices *ordered.Multisets
	values *ordered.Multisets // see [sliceValuesState]; nil if no aggregate stores its values

	// During a call of Watermark, closing has groups of the window that is being closed, and following those of the next.
	closing, following dueGroups
	// chunks counts those that have been emitted since the last step of the store.
	chunks int

	// Scratch memory.
	hashes        []flow.Hash
	cursors       valueCursors
	buf, previous []byte
}

func sliceStates(spec *streamAggregateSpec) []graph.State {
	states := append(ordered.States(slicesState), opgraph.TimerState)
	if slices.ContainsFunc(spec.calls, spec.storesValues) {
		states = append(states, ordered.States(sliceValuesState)...)
	}
	return states
}

func newSliceAggregate(spec *streamAggregateSpec) *sliceAggregate {
	o := &sliceAggregate{currentGroup: newCurrentGroup(spec), grid: spec.grid,
		output: base.NewChangeBuilder(logical.ColumnTypes(spec.Columns()))}
	o.group = &runningGroup{Own: make([]eval.Partial, o.owned)}
	for j, a := range o.aggregates {
		isSketch := a.Name == "approx_percentile" // Merging bounds its size.
		o.collects = o.collects || a.Own != nil && a.Own.Collects && !isSketch && !o.storesValues[j]
	}
	return o
}

func (o *sliceAggregate) Open(ctx *operator.Context) (err error) {
	if err := o.Operator.Open(ctx); err != nil {
		return err
	}
	o.store = ctx.State
	if o.slices, err = ordered.Open(ctx.State, ctx.Operator, slicesState); err != nil {
		return err
	}
	if slices.Contains(o.storesValues, true) {
		if o.values, err = ordered.Open(ctx.State, ctx.Operator, sliceValuesState); err != nil {
			return err
		}
	}
	return o.OpenEventTime(ctx)
}

func (o *sliceAggregate) Inlet(flow.Port) any { return o }

// appendSlice appends bytes that sort as the slices do.
func appendSlice(b []byte, slice int64) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(slice)^1<<63)
}

func sliceOf(entry string) int64 {
	return int64(binary.BigEndian.Uint64([]byte(entry[:sliceBytes])) ^ 1<<63)
}

// before returns the string that precedes the entries of a slice. It is valid until the next use of o.buf.
func (o *sliceAggregate) before(slice int64) string {
	o.buf = appendSlice(o.buf[:0], slice)
	return rowenc.Lent(o.buf)
}

func (o *sliceAggregate) Receive(b *flow.Batch[rowenc.Encoded]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	hashes := operator.HashesOf(b, base.HashRecords, o.hashes[:0])
	for i, h := range hashes {
		if i%prefetchDistance == 0 {
			o.slices.Prefetch(hashes[i:min(i+prefetchDistance, len(hashes))])
		}
		slice, row := cutSlice(b.Values[i].Row)
		window, open := o.firstOpenWindow(slice, row)
		if !open {
			continue
		}
		if err := o.add(h, b.Values[i].Key, slice, window, row); err != nil {
			return err
		}
	}
	return nil
}

// firstOpenWindow counts the rows of a record as late once for each of their windows that has closed, and returns the
// first of the others.
func (o *sliceAggregate) firstOpenWindow(slice int64, row string) (window int64, open bool) {
	g := o.grid
	_, partials := rowenc.CutText(row)
	if g.overflows(slice) {
		o.DropLate(o.rowsIn(partials), flow.MinTime)
		return 0, false
	}
	first, last := g.windowsOf(slice)
	deadline := g.closesAt(first)
	if deadline > o.CurrentWatermark {
		return first, true
	}
	closed := int64(min(o.CurrentWatermark, g.closesAt(last))-deadline)/g.step + 1
	o.DropLate(closed*o.rowsIn(partials), deadline)
	window = first + closed*g.step
	return window, window <= last
}

// add merges a display key and partial aggregates into a slice, whose first open window is given.
func (o *sliceAggregate) add(h flow.Hash, key string, slice, window int64, row string) error {
	set := o.slices.Of(h, key)
	o.reset()
	var part uint32
	stored := o.lastPart(&set, slice)
	if stored == "" {
		o.Timers.Add(h, key, struct{}{}, o.grid.closesAt(window))
	} else {
		part = binary.BigEndian.Uint32([]byte(stored[sliceBytes:partBytes]))
	}
	if o.collects && len(stored) >= maxPartBytes {
		part++
		stored = ""
	}
	if stored != "" {
		if err := o.merge(stored[partBytes:]); err != nil {
			return err
		}
	}
	if err := o.merge(row); err != nil {
		return err
	}
	if o.spec.retracting && o.ReadsCDC(0) && o.accumulators[len(o.accumulators)-1].Rows < 0 {
		return o.Unmatched(0)
	}
	set.Add(o.entry(slice, part), 1)
	if stored != "" {
		set.Add(stored, -1)
	}
	if o.values == nil {
		return nil
	}
	return o.storeValues(h, key, slice, row)
}

// lastPart returns the last entry of a slice, or "" if there is none. It is valid until the next call.
func (o *sliceAggregate) lastPart(set *ordered.Set, slice int64) string {
	c := set.Seek(o.before(slice))
	if !c.Valid() || sliceOf(c.Value()) != slice {
		return ""
	}
	entry := c.Value()
	if o.collects {
		entry, _ = set.Select(set.Rank(o.before(slice+1)) - 1)
	}
	o.previous = append(o.previous[:0], entry...)
	return rowenc.Lent(o.previous)
}

// reset empties the current group.
func (o *sliceAggregate) reset() {
	o.displayKey = ""
	clear(o.accumulators)
	clear(o.group.Own)
}

// merge adds a display key and accumulators to the current group, which may then refer to their bytes.
func (o *sliceAggregate) merge(encoded string) error {
	displayKey, partials := rowenc.CutText(encoded)
	if o.displayKey == "" {
		o.displayKey = displayKey
	}
	for j := range o.aggregates {
		partials = o.incoming.Read(partials)
		if o.storesValues[j] {
			continue
		}
		if err := o.mergeIncoming(j); err != nil {
			return err
		}
	}
	return nil
}

// entry encodes the current group. The result is valid until the next use of o.buf.
func (o *sliceAggregate) entry(slice int64, part uint32) string {
	o.buf = binary.BigEndian.AppendUint32(appendSlice(o.buf[:0], slice), part)
	o.buf = rowenc.AppendText(o.buf, o.displayKey)
	for j := range o.aggregates {
		o.buf = o.accumulator(j).Append(o.buf)
	}
	return rowenc.Lent(o.buf)
}

// prefetchDistance is the number of records whose state is prefetched together.
const prefetchDistance = 32
