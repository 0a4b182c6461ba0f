package aggregate

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// runningGroup is the stored state of a group. The names of its fields are part of the state format.
type runningGroup struct {
	// Packed has two length-prefixed strings, the displayed key and the emitted result, followed by the encoded
	// accumulators that are not in Own.
	Packed string
	// Own has the accumulators of aggregates with their own kernel, which may be too large to encode at each change.
	Own []eval.Partial
	// HeldAt is the index of the group in [heldUpdates], if the key there is its own. It is not stored.
	HeldAt int `msgpack:"-"`
}

// streamAggregate merges the partial aggregates of an unbounded input into keyed state. With window keys it emits each
// group once, when the watermark passes it. Otherwise it emits an update for each change.
type streamAggregate struct {
	base.Operator[table.Chunk]
	base.EventTime
	currentGroup
	output *base.ChangeBuilder

	groups *state.Cells[string, struct{}, runningGroup]
	// values has the multiplicity of each stored value, or for an append-only input a bit set: see [distinctSets].
	values   *state.Maps[string, string, int64]
	extremes *ordered.Multisets // see [extremesState]
	expiry   *base.Expiry
	held     heldUpdates

	// emitted is the result of the current group that was emitted last, as encodeResult returns it, or "" if there is none.
	emitted string

	// Scratch memory.
	hashes        []flow.Hash
	result        *rowenc.Builder
	resultColumns []*table.Vector
	buf, packed   []byte
}

func newStreamAggregate(spec *streamAggregateSpec) *streamAggregate {
	types := logical.ColumnTypes(spec.Columns())
	return &streamAggregate{currentGroup: newCurrentGroup(spec), EventTime: base.EventTime{CurrentWatermark: flow.MinTime},
		output: base.NewChangeBuilder(types), result: rowenc.NewBuilder(types[len(spec.Keys):])}
}

func (o *streamAggregate) Open(ctx *operator.Context) (err error) {
	if err := o.Operator.Open(ctx); err != nil {
		return err
	}
	named := func(name string) state.Descriptor { return state.Descriptor{Operator: ctx.Operator, Name: name} }
	if o.groups, err = state.NewCells[string, struct{}, runningGroup](ctx.State, named("running")); err != nil {
		return err
	}
	if slices.Contains(o.storesValues, true) {
		if o.values, err = state.NewMaps[string, string, int64](ctx.State, named("values")); err != nil {
			return err
		}
	}
	if slices.Contains(o.ordersValues, true) {
		if o.extremes, err = ordered.Open(ctx.State, ctx.Operator, extremesState); err != nil {
			return err
		}
	}
	if o.spec.InitialRow {
		o.Task.WakeAt(o, o.Task.Now())
	}
	if len(o.spec.windowKeys) > 0 {
		return o.EventTime.OpenEventTime(ctx)
	}
	o.expiry, err = o.OpenExpiry(o, 0, o)
	return err
}

func (o *streamAggregate) Inlet(flow.Port) any { return o }

func (o *streamAggregate) Receive(b *flow.Batch[rowenc.Encoded]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	o.hashes = o.hashes[:0]
	hashes := operator.HashesOf(b, base.HashRecords, o.hashes)
	for i, h := range hashes {
		in := &b.Values[i]
		displayKey, partials := rowenc.CutText(in.Row)
		g, fresh := o.groups.Next(i, hashes, in.Key, struct{}{})
		if fresh && o.Timers != nil {
			closesAt := base.ClosingWatermark(in.Key, o.keyTypes, o.spec.windowKeys)
			if closesAt <= o.CurrentWatermark {
				o.groups.Delete(h, in.Key, struct{}{})
				o.DropLate(o.rowsIn(partials), closesAt)
				continue
			}
			o.Timers.Add(h, in.Key, struct{}{}, closesAt)
		}
		o.load(g)
		if fresh {
			o.displayKey = displayKey
		}
		err := o.merge(h, in.Key, partials)
		if o.HasTTL() {
			o.expiry.Touch(h, in.Key, base.WholeKey)
			o.resetOverdrawn()
		}
		if err == nil && o.ReadsCDC(0) && len(o.keyTypes) > 0 && o.accumulators[len(o.accumulators)-1].Rows < 0 {
			err = o.Unmatched(0)
		}
		switch {
		case err != nil:
		case o.Timers == nil:
			err = o.updateOrHold(h, in.Key)
		default:
			o.store("")
		}
		if err != nil {
			return err
		}
	}
	if o.held.full() {
		return o.release()
	}
	return o.Send(o.output.Take())
}

// load makes g, which may be new, the current group.
func (o *streamAggregate) load(g *runningGroup) {
	o.group = g
	if g.Packed == "" {
		o.displayKey = ""
		o.emitted = ""
		g.Own = make([]eval.Partial, o.owned)
		clear(o.accumulators)
		return
	}
	rest := g.Packed
	o.displayKey, rest = rowenc.CutText(rest)
	o.emitted, rest = rowenc.CutText(rest)
	for j, own := range o.ownIndex {
		if own < 0 {
			rest = o.accumulators[j].Read(rest)
		}
	}
}

// store writes the current group to its state, with the result that is emitted for it.
func (o *streamAggregate) store(emitted string) {
	o.packed = rowenc.AppendText(rowenc.AppendText(o.packed[:0], o.displayKey), emitted)
	end := len(o.packed)
	for j, own := range o.ownIndex {
		if own < 0 {
			o.packed = o.accumulators[j].Append(o.packed)
		}
	}
	o.group.Packed = string(o.packed)
	o.emitted = o.group.Packed[end-len(emitted) : end]
}

// merge adds encoded partial aggregates to the current group.
func (o *streamAggregate) merge(h flow.Hash, key, partials string) (err error) {
	if o.owned > 0 {
		partials = strings.Clone(partials) // These accumulators retain substrings, which would pin the whole batch.
	}
	for j := range o.aggregates {
		partials = o.incoming.Read(partials)
		switch {
		case o.ordersValues[j]:
			err = o.changeExtremes(h, key, j, o.incoming.Values)
		case o.storesValues[j] && o.spec.retracting:
			err = o.changeValues(h, key, j, o.incoming.Values)
		case o.storesValues[j]:
			err = o.addDistinct(h, key, j, o.incoming.Values)
		default:
			err = o.mergeIncoming(j)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// update stores the current group. If its result has changed, it retracts the old row and emits the new one.
func (o *streamAggregate) update(h flow.Hash, key string) error {
	previous := o.emitted
	if o.exists() {
		result, err := o.encodeResult()
		if err != nil {
			return err
		}
		o.store(rowenc.Lent(result))
	} else {
		o.delete(h, key)
		o.emitted = ""
	}
	if previous == o.emitted {
		return nil
	}
	if o.output.Rows == eval.RowsPerChunk-1 { // A DropUpdateBefore needs both rows of an update in one chunk.
		if err := o.Send(o.output.Take()); err != nil {
			return err
		}
	}
	if err := o.emit(key, previous, true); err != nil {
		return err
	}
	return o.emit(key, o.emitted, false)
}

// encodeResult returns the aggregates of the current group, after a marker byte that makes the result non-empty. The
// bytes are valid until the next use of o.buf.
func (o *streamAggregate) encodeResult() ([]byte, error) {
	o.resultColumns = o.resultColumns[:0]
	for j, t := range o.result.Types {
		v := &o.result.Columns[j]
		rowenc.Empty(v)
		if err := o.aggregates[j].Finish(o.accumulator(j), v, v.Grow(t.Kind.Store())); err != nil {
			return nil, err
		}
		o.resultColumns = append(o.resultColumns, v)
	}
	o.buf = rowenc.AppendRow(append(o.buf[:0], 1), o.result.Types, o.resultColumns, 0)
	return o.buf, nil
}

// emit adds a row of the current group to the output, unless the encoded result is "".
func (o *streamAggregate) emit(key, result string, retraction bool) error {
	if result == "" {
		return nil
	}
	if o.displayKey != "" {
		key = o.displayKey
	}
	o.output.Read(key, 0, len(o.keyTypes))
	o.output.Read(result[1:], len(o.keyTypes), len(o.result.Types))
	o.output.EndRow(retraction)
	if o.output.Rows == eval.RowsPerChunk {
		return o.Send(o.output.Take())
	}
	return nil
}

func (o *streamAggregate) delete(h flow.Hash, key string) {
	o.groups.Delete(h, key, struct{}{})
	o.expiry.Forget(h, key, base.WholeKey)
	if o.values != nil {
		o.values.Clear(h, key)
	}
	if o.extremes != nil {
		set := o.extremes.Of(h, key)
		set.Clear()
	}
}

// Watermark emits and deletes the groups whose windows have closed.
func (o *streamAggregate) Watermark(t flow.Time) (flow.Time, error) {
	o.CurrentWatermark = max(o.CurrentWatermark, t)
	if o.Timers == nil {
		return t, nil
	}
	for {
		h, key, _, _, due := o.Timers.Pop(t)
		if !due {
			return t, o.Send(o.output.Take())
		}
		g := o.groups.Find(h, key, struct{}{})
		if g == nil {
			continue
		}
		o.load(g)
		if o.exists() {
			result, err := o.encodeResult()
			if err == nil {
				err = o.emit(key, string(result), false)
			}
			if err != nil {
				return t, err
			}
		}
		o.delete(h, key)
	}
}

// ProcessingTime emits the updates that were held back, deletes expired state, and emits the initial row of a global aggregate.
func (o *streamAggregate) ProcessingTime(now flow.Time) error {
	if err := o.release(); err != nil {
		return err
	}
	if err := o.Operator.ProcessingTime(now); err != nil || !o.spec.InitialRow {
		return err
	}
	return o.emitGlobalRow()
}

// EndInput emits the updates that were held back, and the row of a global aggregate that has had no input.
func (o *streamAggregate) EndInput(flow.Port) error {
	if err := o.release(); err != nil {
		return err
	}
	return o.emitGlobalRow()
}

// emitGlobalRow emits the row of a global aggregate, unless its state records that the row has been emitted. Keyed
// state makes that happen exactly once across restarts and rescaling.
func (o *streamAggregate) emitGlobalRow() error {
	h := base.HashKey("")
	if len(o.keyTypes) > 0 || !o.KeyGroups.Contains(flow.KeyGroupOf(h, o.MaxParallelism)) {
		return nil
	}
	g, _ := o.groups.Ref(h, "", struct{}{})
	o.load(g)
	if err := o.update(h, ""); err != nil {
		return err
	}
	return o.Send(o.output.Take())
}

var _ base.Replayer = (*streamAggregate)(nil)

// Replay emits the current result as insertions, and changes no state.
func (o *streamAggregate) Replay() (err error) {
	o.groups.Each(func(_ flow.Hash, key string, _ struct{}, g *runningGroup) bool {
		displayKey, rest := rowenc.CutText(strings.Clone(g.Packed))
		result, _ := rowenc.CutText(rest)
		o.displayKey = displayKey
		err = o.emit(strings.Clone(key), result, false)
		return err == nil
	})
	if err != nil {
		return err
	}
	return o.Send(o.output.Take())
}
