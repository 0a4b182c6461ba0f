package aggregate

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

const (
	// maxDueBytes bounds a [dueGroups], in which a group takes dueGroupBytes besides its key.
	maxDueBytes   = 4 << 20
	dueGroupBytes = 96
	// chunksPerStep is the number of emitted chunks after which the store may evict the slices that have been read.
	chunksPerStep = 32
)

// dueGroups lists groups whose next window closes with the same watermark as their previous one, which is the rule while
// a job catches up. For each of these windows, the list saves a timer and a lookup of the slices, which would take most
// of the operator's time.
type dueGroups struct {
	sets    []ordered.Set
	indexes map[flow.Hash]int32
	bytes   int
}

// add lists a group, unless the list is full or has another group with its hash.
func (d *dueGroups) add(set *ordered.Set) (added bool) {
	h, key := set.Key()
	if _, taken := d.indexes[h]; taken || d.bytes >= maxDueBytes {
		return false
	}
	if d.indexes == nil {
		d.indexes = map[flow.Hash]int32{}
	}
	d.indexes[h] = int32(len(d.sets))
	d.sets = append(d.sets, *set)
	d.bytes += len(key) + dueGroupBytes
	return true
}

func (d *dueGroups) has(h flow.Hash, key string) bool {
	i, ok := d.indexes[h]
	if !ok {
		return false
	}
	_, listed := d.sets[i].Key()
	return listed == key
}

func (d *dueGroups) reset() {
	if 16*len(d.sets) < cap(d.sets) { // Clearing a sparse map would cost more than filling it did.
		*d = dueGroups{}
		return
	}
	clear(d.indexes)
	clear(d.sets)
	d.sets = d.sets[:0]
	d.bytes = 0
}

// Watermark emits the windows that have closed, earliest first.
func (o *sliceAggregate) Watermark(t flow.Time) (flow.Time, error) {
	o.CurrentWatermark = max(o.CurrentWatermark, t)
	var window int64
	for {
		if len(o.following.sets) > 0 {
			window += o.grid.step
		} else if at, ok := o.Timers.Next(); ok && at <= o.CurrentWatermark {
			window = o.grid.closedBy(at)
		} else {
			return t, o.Send(o.output.Take())
		}
		if err := o.closeGroups(window); err != nil {
			return t, err
		}
	}
}

// closeGroups closes a window for the groups that are listed, and for those that have a timer.
func (o *sliceAggregate) closeGroups(window int64) error {
	if len(o.following.sets) > 0 {
		o.closing, o.following = o.following, o.closing
		defer o.closing.reset()
	}
	for i := range o.closing.sets {
		if err := o.closeWindow(&o.closing.sets[i], window); err != nil {
			return err
		}
	}
	for {
		h, key, _, _, due := o.Timers.Pop(o.grid.closesAt(window))
		if !due {
			return o.store.Err()
		}
		if o.closing.has(h, key) {
			continue
		}
		set := o.slices.Of(h, key)
		if err := o.closeWindow(&set, window); err != nil {
			return err
		}
	}
}

// schedule has a window of a group closed when the watermark has passed it.
func (o *sliceAggregate) schedule(set *ordered.Set, window int64) {
	at := o.grid.closesAt(window)
	if at > o.CurrentWatermark || !o.following.add(set) {
		h, key := set.Key()
		o.Timers.Add(h, key, struct{}{}, at)
	}
}

// closeWindow emits a window of a group, and deletes the slices that no later window has.
func (o *sliceAggregate) closeWindow(set *ordered.Set, window int64) error {
	h, key := set.Key()
	next := window + o.grid.step
	nextStart := o.grid.start(next)
	var expired, shared int
	o.reset()
	for c := set.Seek(""); c.Valid() && sliceOf(c.Value()) < window; c.Next() {
		entry := c.Value()
		if sliceOf(entry) < nextStart {
			expired++
		} else {
			shared++
		}
		if o.owned > 0 { // The results of these accumulators refer to their input.
			entry = o.output.Retain(entry)
		}
		if err := o.merge(entry[partBytes:]); err != nil {
			return err
		}
	}
	o.displayKey = strings.Clone(o.displayKey)
	if expired > 0 {
		set.DeleteBefore(o.before(nextStart))
	}
	if shared > 1 && o.grid.cumulates && !o.collects && !o.spec.retracting { // These slices stay together, so they become one.
		set.DeleteBefore(o.before(window))
		set.Add(o.entry(nextStart, 0), 1)
	}
	if shared > 0 {
		o.schedule(set, next)
	}
	if o.values != nil {
		values := o.values.Of(h, key)
		if err := o.aggregateValues(&values, window); err != nil {
			return err
		}
		values.DeleteBefore(o.before(nextStart))
	}
	if expired+shared == 0 { // The slices could not be read.
		return o.store.Err()
	}
	if !o.exists() {
		return nil
	}
	return o.emit(key, window)
}

// emit adds the row of the current group to the output.
func (o *sliceAggregate) emit(key string, window int64) error {
	if o.displayKey != "" {
		key = o.displayKey
	}
	for i, bound := range o.grid.Keys {
		if bound == physical.NoBound {
			key = o.output.Read(key, i, 1)
			continue
		}
		v := &o.output.Columns[i]
		v.Integers = append(v.Integers, o.grid.bound(bound, window))
	}
	for j, call := range o.spec.Aggregates {
		v := &o.output.Columns[len(o.grid.Keys)+j]
		if err := o.aggregates[j].Finish(o.accumulator(j), v, v.Grow(call.DataType.Kind.Store())); err != nil {
			return err
		}
	}
	o.output.EndRow(false)
	if o.output.Rows < eval.RowsPerChunk {
		return nil
	}
	o.chunks++
	if o.chunks == chunksPerStep {
		o.step()
	}
	err := o.Send(o.output.Take())
	o.reserveChunk()
	return err
}

// reserveChunk allocates the output columns that are not decoded from the key, for a whole chunk.
func (o *sliceAggregate) reserveChunk() {
	for i, t := range o.output.Types {
		if i >= len(o.grid.Keys) || o.grid.Keys[i] != physical.NoBound {
			o.output.Columns[i] = table.NewVector(t.Kind.Store(), eval.RowsPerChunk)
			rowenc.Empty(&o.output.Columns[i])
		}
	}
}

// step keeps the store within its memory budget. The listed groups then have to read their slices again.
func (o *sliceAggregate) step() {
	for o.chunks > 0 && o.store.Step() {
		o.chunks--
	}
	o.chunks = 0
	for _, sets := range [...][]ordered.Set{o.closing.sets, o.following.sets} {
		for i := range sets {
			sets[i] = o.slices.Of(sets[i].Key())
		}
	}
}
