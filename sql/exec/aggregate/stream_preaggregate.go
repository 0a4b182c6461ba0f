package aggregate

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// streamAggregateSpec describes an aggregation of an unbounded input to both of its operators, [streamPreaggregate]
// and [streamAggregate] or [sliceAggregate].
type streamAggregateSpec struct {
	*logical.Aggregate
	// windowKeys are the keys on which a group closes; it is then emitted once. Without window keys, each change of a
	// group retracts its previous row and emits a new one.
	windowKeys []logical.WatermarkKey
	// watermarkKeys are the keys whose rows must not be delayed past the watermark: the window keys if there are any.
	watermarkKeys []logical.WatermarkKey
	// retracting reports that the input has retractions.
	retracting bool
	// holdsUpdates allows the updates of a group to be merged until the next barrier.
	holdsUpdates bool
	// calls are the aggregates that a group stores: those of the output, followed by count(*) if the input retracts.
	calls []*logical.AggregateCall
	// partials are the aggregates that are exchanged: calls, followed by count(*) if a window needs it to count late
	// rows.
	partials []*logical.AggregateCall
	// rowCount is the index in partials of a count(*), or -1.
	rowCount int
	// grid is set if the rows are aggregated in slices.
	grid *windowGrid
}

func newStreamAggregateSpec(n *logical.Aggregate, op *physical.Operator) *streamAggregateSpec {
	s := &streamAggregateSpec{Aggregate: n, windowKeys: op.WatermarkKeys, retracting: op.Inputs[0].From.Retracting()}
	for _, w := range op.Watermarks { // The keys are the first output columns.
		s.watermarkKeys = append(s.watermarkKeys, logical.WatermarkKey{Key: w.Column, Lag: w.Delay})
	}
	if op.Sliced {
		s.grid = newWindowGrid(op)
	}
	countRows := []*logical.AggregateCall{{Name: "count", DataType: table.Int64.Of()}}
	s.calls = n.Aggregates
	if s.retracting {
		s.calls = slices.Concat(s.calls, countRows)
	}
	s.partials = s.calls
	s.rowCount = slices.IndexFunc(s.calls, func(a *logical.AggregateCall) bool { return a.Arg == nil && a.Filter == nil })
	if len(s.windowKeys) > 0 {
		s.watermarkKeys = s.windowKeys
		if s.rowCount < 0 {
			s.partials = slices.Concat(s.calls, countRows)
			s.rowCount = len(s.calls)
		}
	}
	return s
}

// storesValues reports whether a group stores the input values of an aggregate, in addition to its accumulator.
func (s *streamAggregateSpec) storesValues(a *logical.AggregateCall) bool {
	return a.Distinct || s.retracting && !reversible(a)
}

// sumsExactly reports whether an aggregate is a floating-point sum or average from which values are retracted.
func (s *streamAggregateSpec) sumsExactly(a *logical.AggregateCall) bool {
	return s.retracting && (a.Name == "sum" || a.Name == "avg") && a.Arg.Type().Kind.Store() == table.InFloats
}

// reversible reports whether a value can be subtracted from the accumulator of an aggregate.
func reversible(a *logical.AggregateCall) bool {
	return a.Name == "count" || a.Name == "sum" || a.Name == "avg"
}

// streamPreaggregate combines the rows of each group before the exchange. It flushes its groups when the task is idle,
// at a barrier, and before a watermark that passes one of them. Without a window it also flushes after [maxLinger].
type streamPreaggregate struct {
	combinerOutput
	spec *streamAggregateSpec
	// earliest is the lowest watermark that passes one of the first inspected groups.
	earliest  flow.Time
	inspected int
	// flushAt is the processing time of the next flush, or MaxTime if none is scheduled.
	flushAt flow.Time
	// sums has the exact sums by aggregate and group. They are stored in the partials, and in sumBytes, at a flush.
	sums     [][]eval.ExactSum
	sumBytes []byte
}

// maxLinger is the longest time, in microseconds, for which the changes of a group are combined.
const maxLinger = 100_000

func newStreamPreaggregate(spec *streamAggregateSpec) (*streamPreaggregate, error) {
	keys := spec.Keys
	if spec.grid != nil {
		keys = spec.grid.sliceKeys(keys)
	}
	c, err := newCombiner(&logical.Aggregate{Place: spec.Place, Keys: keys, Aggregates: spec.partials})
	return &streamPreaggregate{combinerOutput: combinerOutput{combiner: c, sliced: spec.grid != nil}, spec: spec,
		earliest: flow.MaxTime, flushAt: flow.MaxTime, sums: make([][]eval.ExactSum, len(spec.partials))}, err
}

func (p *streamPreaggregate) Inlet(flow.Port) any { return p }

func (p *streamPreaggregate) Receive(b *flow.Batch[table.Chunk]) error {
	add := p.combiner.add
	if p.spec.retracting {
		add = p.addChanges
	}
	for i := range b.Values {
		p.Count(&b.Values[i])
		err := add(&b.Values[i])
		if err == nil && p.combiner.full() {
			err = p.Idle()
		}
		if err != nil {
			return err
		}
	}
	if len(p.spec.windowKeys) == 0 && p.flushAt == flow.MaxTime && p.Holding() {
		p.flushAt = p.Task.Now() + maxLinger
		p.Task.WakeAt(p, p.flushAt)
	}
	return nil
}

// addChanges adds a chunk of insertions and retractions.
func (p *streamPreaggregate) addChanges(chunk *table.Chunk) error {
	rows, ids, err := p.combiner.find(chunk)
	if err != nil {
		return err
	}
	for j, a := range p.combiner.aggregates {
		v, rows, ids, err := p.combiner.argument(j, chunk, rows, ids)
		if err != nil {
			return err
		}
		storesValues := p.spec.storesValues(a.AggregateCall)
		sumsExactly := p.spec.sumsExactly(a.AggregateCall)
		if groups := len(p.combiner.groups); sumsExactly && !storesValues {
			p.sums[j] = slices.Grow(p.sums[j], groups-len(p.sums[j]))[:groups] // Earlier sums are empty, and keep their memory.
		}
		for i, row := range rows {
			row := int(row)
			if v != nil && v.Null(row) {
				continue
			}
			partial := &p.combiner.groups[ids[i]].Parts[j]
			retracted := chunk.Back(row)
			switch sign := 1 - 2*int64(function.Bit(retracted)); {
			case storesValues: // Each value follows a byte that is 1 for a retraction.
				partial.Values = append(partial.Values,
					string(rowenc.AppendValue([]byte{byte(function.Bit(retracted))}, a.ArgType, v, row)))
				p.combiner.values++
			case sumsExactly:
				partial.Rows += sign
				p.sums[j][ids[i]].Change(v.Floats[row], sign)
			default:
				if err := a.Change(partial, v, row, retracted); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// Holding reports whether there are groups to flush.
func (p *streamPreaggregate) Holding() bool { return len(p.combiner.groups) > 0 }

// Idle flushes the groups.
func (p *streamPreaggregate) Idle() error {
	if !p.Holding() {
		return nil
	}
	p.inspected = 0
	p.earliest = flow.MaxTime
	p.sumBytes = p.sumBytes[:0]
	for j, sums := range p.sums {
		for id := range sums {
			p.sumBytes = sums[id].Store(&p.combiner.groups[id].Parts[j], p.sumBytes)
		}
		p.sums[j] = sums[:0]
	}
	return p.flush()
}

func (p *streamPreaggregate) Barrier(flow.Barrier) ([]byte, error) { return nil, p.Idle() }
func (p *streamPreaggregate) EndInput(flow.Port) error             { return p.Idle() }

// ProcessingTime flushes the groups after maxLinger.
func (p *streamPreaggregate) ProcessingTime(now flow.Time) error {
	if now < p.flushAt {
		return nil
	}
	p.flushAt = flow.MaxTime
	return p.Idle()
}

// Watermark flushes the groups if the watermark passes one of them.
func (p *streamPreaggregate) Watermark(t flow.Time) (flow.Time, error) {
	keys := p.spec.watermarkKeys
	for groups := p.combiner.groups; len(keys) > 0 && p.inspected < len(groups); p.inspected++ {
		p.earliest = min(p.earliest, p.passedAt(groups[p.inspected].Key))
	}
	if t < p.earliest {
		return t, nil
	}
	return t, p.Idle()
}

// passedAt returns the lowest watermark that passes a group of the combiner.
func (p *streamPreaggregate) passedAt(key string) flow.Time {
	grid := p.spec.grid
	if grid == nil {
		return base.ClosingWatermark(key, p.combiner.types, p.spec.watermarkKeys)
	}
	slice, _ := cutSlice(key)
	first, _ := grid.windowsOf(slice)
	return grid.closesAt(first)
}
