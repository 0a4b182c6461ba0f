package aggregate

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/grouptable"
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
//
// The row of a record is the length-prefixed key as it was written, if equal keys can be written in several ways, and then
// the partials. A slice moves from the key to the start of the row, so that one task has all slices of a group.
type streamPreaggregate struct {
	base.Operator[rowenc.Encoded]
	spec          *streamAggregateSpec
	keys          []eval.Program
	keyTypes      []table.Type
	hasDisplayKey bool

	groups       *grouptable.Table
	accumulators *accumulator.Set
	values       []*forwardedValues
	sources      []partialSource // of spec.partials

	// earliest is the lowest watermark that passes one of the first inspected groups.
	earliest  flow.Time
	inspected int
	// flushAt is the processing time of the next flush, or MaxTime if none is scheduled.
	flushAt flow.Time

	// Scratch memory.
	keyVectors      []*table.Vector
	ids             []int32
	displayKey, buf []byte
	ends            []int
	batch           flow.Batch[rowenc.Encoded]
}

// partialSource locates the partial of an aggregate. It has neither field if the partial is always empty.
type partialSource struct {
	call   int // among the accumulators, or -1
	values *forwardedValues
}

const (
	// maxLinger is the longest time, in microseconds, for which the changes of a group are combined.
	maxLinger = 100_000
	// The groups are flushed when there are maxGroups of them or of their values, or when they take maxRetainedBytes.
	maxGroups        = 1 << 15
	maxRetainedBytes = 8 << 20
)

func newStreamPreaggregate(spec *streamAggregateSpec) (*streamPreaggregate, error) {
	keys := spec.Keys
	if spec.grid != nil {
		keys = spec.grid.sliceKeys(keys)
	}
	p := &streamPreaggregate{spec: spec, earliest: flow.MaxTime, flushAt: flow.MaxTime, keyVectors: make([]*table.Vector, len(keys))}
	for _, k := range keys {
		program, err := eval.CompileEncoded(k.Expr)
		if err != nil {
			return nil, err
		}
		p.keys = append(p.keys, program)
		p.keyTypes = append(p.keyTypes, k.Type())
	}
	p.hasDisplayKey = slices.ContainsFunc(p.keyTypes, rowenc.Variable)
	p.groups = grouptable.New(p.keyTypes)
	return p, p.compileAggregates()
}

func (p *streamPreaggregate) compileAggregates() (err error) {
	spec := p.spec
	var accumulated []*logical.AggregateCall
	for j, members := range distinctSets(spec.partials) {
		if spec.retracting { // No values are shared.
			members = []int{j}
		}
		source := partialSource{call: -1}
		if !spec.storesValues(spec.partials[j]) {
			source.call = len(accumulated)
			accumulated = append(accumulated, spec.partials[j])
		} else if members != nil {
			if source.values, err = newForwardedValues(spec.partials, members, spec.retracting); err != nil {
				return err
			}
			p.values = append(p.values, source.values)
		}
		p.sources = append(p.sources, source)
	}
	p.accumulators, err = accumulator.New(accumulated, accumulator.Options{Retracting: spec.retracting})
	return err
}

func (p *streamPreaggregate) Inlet(flow.Port) any { return p }

// Borrows implements [base.Borrower].
func (p *streamPreaggregate) Borrows() bool { return true }

func (p *streamPreaggregate) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		p.Count(&b.Values[i])
		err := p.add(&b.Values[i])
		if err == nil && p.full() {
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

func (p *streamPreaggregate) add(c *table.Chunk) (err error) {
	rows := eval.Selection(c)
	if len(rows) == 0 {
		return nil
	}
	for j, key := range p.keys {
		if p.keyVectors[j], err = key(c, c.Chosen); err != nil {
			return err
		}
	}
	p.ids = p.groups.Find(p.keyVectors, rows, p.ids)
	p.accumulators.Grow(p.groups.Len())
	for _, values := range p.values {
		if err := values.add(c, rows, p.ids); err != nil {
			return err
		}
	}
	inputs, err := p.accumulators.Inputs(c, rows)
	if err != nil {
		return err
	}
	if p.spec.retracting {
		return p.accumulators.Change(inputs, rows, p.ids, c.Gone)
	}
	return p.accumulators.Update(inputs, rows, p.ids)
}

// full reports whether the groups must be flushed.
func (p *streamPreaggregate) full() bool {
	bytes := p.groups.Size() + p.accumulators.Bytes()
	count := 0
	for _, values := range p.values {
		bytes += values.bytes()
		count += values.len()
	}
	return max(p.groups.Len(), count) >= maxGroups || bytes >= maxRetainedBytes
}

// Holding reports whether there are groups to flush.
func (p *streamPreaggregate) Holding() bool { return p.groups.Len() > 0 }

// Idle flushes the groups.
func (p *streamPreaggregate) Idle() error {
	if !p.Holding() {
		return nil
	}
	defer p.reset()
	for _, values := range p.values {
		values.complete()
	}
	for from := 0; from < p.groups.Len(); from += eval.RowsPerChunk {
		to := min(from+eval.RowsPerChunk, p.groups.Len())
		p.encode(from, to)
		if err := p.Out.Send(&p.batch); err != nil {
			return err
		}
	}
	return nil
}

// encode fills p.batch with the records of a range of groups.
func (p *streamPreaggregate) encode(from, to int) {
	columns := p.groups.FlatKeys(from, to)
	first := 0 // the first column of a record's key
	if p.spec.grid != nil {
		first = 1
	}
	types := p.keyTypes[first:]
	keys := columns[first:]
	b := p.buf[:0]
	p.ends = p.ends[:0]
	for i := range to - from {
		if p.hasDisplayKey {
			b = rowenc.AppendKeys(b, types, keys, i)
			p.displayKey = rowenc.AppendRow(p.displayKey[:0], types, keys, i)
		} else {
			b = rowenc.AppendRow(b, types, keys, i)
		}
		keyEnd := len(b)
		if first > 0 {
			b = rowenc.AppendRow(b, p.keyTypes, columns[:first], i)
		}
		b = rowenc.AppendText(b, rowenc.Lent(p.displayKey))
		for _, source := range p.sources {
			switch {
			case source.call >= 0:
				b = p.accumulators.AppendPartial(b, source.call, from+i)
			case source.values != nil:
				b = source.values.appendPartial(b, from+i)
			default:
				b = eval.AppendCount(b, 0)
			}
		}
		p.ends = append(p.ends, keyEnd, len(b))
	}
	p.buf = b
	p.batch.Values = rowenc.SplitRecords(p.batch.Values[:0], b, p.ends)
}

func (p *streamPreaggregate) reset() {
	p.inspected = 0
	p.earliest = flow.MaxTime
	p.groups.Reset()
	p.accumulators.Reset()
	for _, values := range p.values {
		values.reset()
	}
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
	for len(p.spec.watermarkKeys) > 0 && p.inspected < p.groups.Len() {
		to := min(p.inspected+eval.RowsPerChunk, p.groups.Len())
		p.earliest = min(p.earliest, p.passedAt(p.groups.Keys(p.inspected, to)))
		p.inspected = to
	}
	if t < p.earliest {
		return t, nil
	}
	return t, p.Idle()
}

// passedAt returns the lowest watermark that passes one of some keys.
func (p *streamPreaggregate) passedAt(keys []*table.Vector) flow.Time {
	at := flow.MaxTime
	if grid := p.spec.grid; grid != nil {
		for i, slice := range keys[0].Integers {
			if i == 0 || slice != keys[0].Integers[i-1] {
				first, _ := grid.windowsOf(slice)
				at = min(at, grid.closesAt(first))
			}
		}
		return at
	}
	for _, k := range p.spec.watermarkKeys {
		for i, value := range keys[k.Key].Integers {
			if !keys[k.Key].Null(i) {
				at = min(at, flow.Time(value).Plus(flow.Time(k.Lag)))
			}
		}
	}
	return at
}
