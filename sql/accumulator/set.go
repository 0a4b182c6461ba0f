package accumulator

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// Options configure a [Set]. The zero value suits a pre-aggregation.
type Options struct {
	// Context is that of the task which computes the results. With it, the aggregates that need all values of a group
	// reserve their own memory and spill to Dir. If there is such an aggregate, the set has no states and no partials.
	Context context.Context
	Dir     spillfile.Dir
	// Retracting makes a set for [Set.Change] and [Set.AppendPartial] only. Its calls must be counts, sums and averages.
	Retracting bool
}

// Set has the accumulators of all aggregates of an aggregation.
//
// Its methods take a selection without duplicates, rows, and the group of each selected row, ids. If ids is nil, all
// rows are in group 0.
type Set struct {
	options    Options
	calls      []call
	slots      []*slot
	inputs     inputs
	stateTypes []table.Type
	groups     int

	// Scratch memory.
	all, some       selection
	zeros           []int32
	weights         []int64
	flags           []bool
	oneID           [1]int32
	states, results outputs
}

type call struct {
	function *eval.AggregateFunction
	slot     *slot
}

// slot is an array with its place among the columns. Calls that need the same accumulator share one.
type slot struct {
	array
	// function is that of the first call.
	function *eval.AggregateFunction
	// columns are the positions of the arguments among the inputs, and filter is that of the condition, or -1.
	columns []int
	filter  int
	// firstState and endState delimit its state columns.
	firstState, endState int

	args     []*table.Vector
	decoders []decoder
	unpacker unpacker
}

// New returns a set without groups.
func New(calls []*logical.AggregateCall, o Options) (*Set, error) {
	s := &Set{options: o}
	shared := map[string]*slot{}
	for _, a := range calls {
		f := eval.AggregateOf(a)
		at := &slot{function: f, filter: -1}
		if !a.Distinct {
			var err error
			if at.columns, at.filter, err = s.inputs.add(a); err != nil {
				return nil, err
			}
		}
		key := at.sharingKey()
		if key == "" || shared[key] == nil {
			shared[key] = at
			s.slots = append(s.slots, at)
		}
		s.calls = append(s.calls, call{f, shared[key]})
	}
	s.makeArrays()
	for _, at := range s.slots {
		at.firstState = len(s.stateTypes)
		s.stateTypes = append(s.stateTypes, table.Int64.Of())
		s.stateTypes = append(s.stateTypes, newArray(at.function, &Options{}).(mergeable).stateTypes()...)
		at.endState = len(s.stateTypes)
	}
	return s, nil
}

// sharingKey is equal for the slots that would have equal accumulators. It is empty if the slot is not shared.
func (at *slot) sharingKey() string {
	switch f := at.function; {
	case f.Distinct || f.UDF != nil:
	case f.Name == "sum" || f.Name == "avg":
		return fmt.Sprint("sum", at.columns, at.filter)
	case ranks(f.AggregateCall):
		return fmt.Sprint("rank", at.columns, at.filter, f.OrderBy[0].Descending)
	}
	return ""
}

func (s *Set) makeArrays() {
	for _, at := range s.slots {
		at.array = newArray(at.function, &s.options)
	}
	for _, c := range s.calls {
		if values, ok := c.slot.array.(*collection); ok {
			values.results = append(values.results, collectionResult{function: c.function})
		}
	}
}

// Collects reports whether an accumulator grows with every row, so that pre-aggregation would gain nothing.
func (s *Set) Collects() bool {
	return slices.ContainsFunc(s.slots, func(at *slot) bool { return Collects(at.function.AggregateCall) })
}

// Len returns the number of groups.
func (s *Set) Len() int { return s.groups }

// Grow adds empty groups until there are at least so many.
func (s *Set) Grow(groups int) {
	if groups > s.groups {
		s.resize(groups)
	}
}

// Reset removes all groups, and keeps the memory.
func (s *Set) Reset() { s.resize(0) }

func (s *Set) resize(groups int) {
	s.groups = groups
	for _, at := range s.slots {
		at.resize(groups)
	}
}

// Free removes all groups, and releases their memory and files. The set can be used again.
func (s *Set) Free() {
	for _, at := range s.slots {
		if values, ok := at.array.(*collection); ok {
			values.free()
		}
	}
	s.groups = 0
	s.states = outputs{}
	s.results = outputs{}
	s.makeArrays()
}

// Bytes returns the size of the accumulators, without the memory that the set has reserved by itself.
func (s *Set) Bytes() (n int64) {
	for _, at := range s.slots {
		n += at.bytes()
	}
	return n
}

// InputTypes returns the types of the input columns.
func (s *Set) InputTypes() []table.Type { return s.inputs.types }

// Inputs evaluates the filters and arguments of the calls without DISTINCT. The columns are indexed as the chunk is.
func (s *Set) Inputs(c *table.Chunk, rows []int32) ([]*table.Vector, error) {
	columns, err := s.inputs.evaluate(c, rows)
	if err != nil {
		return nil, err
	}
	return columns, s.inputs.checkSize(rows)
}

func (s *Set) selectRows(rows, ids []int32, weights []int64) *selection {
	if ids == nil {
		s.zeros = eval.Sized(s.zeros, len(rows))
		s.all.ids = s.zeros
	} else {
		s.all.ids = ids[:len(rows)]
	}
	s.all.rows = rows
	s.all.single = ids == nil || s.groups == 1
	s.all.weights = weights
	s.all.histogram = s.all.histogram[:0]
	return &s.all
}

// Update adds rows of the input columns to the calls without DISTINCT.
func (s *Set) Update(inputs []*table.Vector, rows, ids []int32) error {
	return s.Change(inputs, rows, ids, nil)
}

// Change is like [Set.Update], but retracts the rows that gone flags.
func (s *Set) Change(inputs []*table.Vector, rows, ids []int32, gone []bool) error {
	if len(rows) == 0 {
		return nil
	}
	all := s.selectRows(rows, ids, s.signs(gone))
	for _, at := range s.slots {
		if at.function.Distinct {
			continue
		}
		some := all
		if at.filter >= 0 {
			passes := at.decoder(len(at.columns)).flat(inputs[at.filter], rows)
			some = s.some.where(s.some.where(all, passes.Bools, true), passes.Nulls, false)
		}
		if len(some.rows) == 0 {
			continue
		}
		at.args = at.args[:0]
		for _, column := range at.columns {
			at.addArgument(inputs[column], some.rows)
		}
		if err := s.update(at, some); err != nil {
			return err
		}
	}
	return nil
}

func (s *Set) signs(gone []bool) []int64 {
	if gone == nil {
		return nil
	}
	s.weights = eval.Sized(s.weights, len(gone))
	for row, retracted := range gone {
		s.weights[row] = 1
		if retracted {
			s.weights[row] = -1
		}
	}
	return s.weights
}

// update adds the rows of at.args.
func (s *Set) update(at *slot, some *selection) error {
	if f := at.function; f.Arg != nil && f.ArgTypes == nil {
		some = s.some.where(some, at.args[0].Nulls, false)
	}
	if len(some.rows) == 0 {
		return nil
	}
	return at.update(at.args, some)
}

func (at *slot) decoder(i int) *decoder {
	at.decoders = resized(at.decoders, max(len(at.decoders), i+1))
	return &at.decoders[i]
}

// addArgument appends a vector to at.args, in an encoding that the array accepts.
func (at *slot) addArgument(v *table.Vector, rows []int32) {
	d := at.decoder(len(at.args))
	switch at.array.(type) {
	case *counts: // It reads only the NULL flags.
	case *exactSums, *extremeNumbers:
		v = d.plain(v, rows)
	default:
		v = d.flat(v, rows)
	}
	at.args = append(at.args, v)
}

// UpdateDistinct adds values of its argument to a call with DISTINCT. The caller filters and deduplicates them.
func (s *Set) UpdateDistinct(call int, arg *table.Vector, rows, ids []int32) error {
	if len(rows) == 0 {
		return nil
	}
	at := s.calls[call].slot
	at.args = at.args[:0]
	at.addArgument(arg, rows)
	some := s.selectRows(rows, ids, nil)
	if types := at.function.ArgTypes; types != nil {
		packed := at.args[0]
		some = s.some.where(some, packed.Nulls, false)
		at.args = append(at.args[:0], at.unpacker.unpack(types, packed.Texts, some.rows)...)
	}
	return s.update(at, some)
}

// StateTypes returns the types of the state columns.
func (s *Set) StateTypes() []table.Type { return s.stateTypes }

// States returns the accumulators of some groups, one in each row.
func (s *Set) States(ids []int32) []*table.Vector {
	to := s.states.sized(len(s.stateTypes))
	for _, at := range s.slots {
		a := at.array.(mergeable)
		gather(to[at.firstState].flat(table.InIntegers, len(ids)).Integers, a.rowCounts(), ids)
		a.states(ids, to[at.firstState+1:at.endState])
	}
	return s.states.vectors
}

// Merge adds rows of state columns.
func (s *Set) Merge(states []*table.Vector, rows, ids []int32) error {
	if len(rows) == 0 {
		return nil
	}
	for _, at := range s.slots {
		at.args = append(at.args[:0], at.decoder(0).flat(states[at.firstState], rows))
		for column := at.firstState + 1; column < at.endState; column++ {
			at.addArgument(states[column], rows)
		}
		some := s.withoutEmpty(s.selectRows(rows, ids, at.args[0].Integers))
		if len(some.rows) == 0 {
			continue
		}
		if err := at.array.(mergeable).merge(at.args[1:], some); err != nil {
			return err
		}
	}
	return nil
}

// withoutEmpty removes the states that have no rows.
func (s *Set) withoutEmpty(all *selection) *selection {
	weights := all.weights
	if !slices.ContainsFunc(all.rows, func(row int32) bool { return weights[row] == 0 }) {
		return all
	}
	s.flags = eval.Sized(s.flags, len(weights))
	for _, row := range all.rows {
		s.flags[row] = weights[row] == 0
	}
	return s.some.where(all, s.flags, false)
}

// AppendPartial appends the accumulator of a call for a group, as [eval.Partial.Append] does.
func (s *Set) AppendPartial(b []byte, call, id int) []byte {
	a := s.calls[call].slot.array
	if c, ok := a.(*counts); ok {
		return eval.AppendCount(b, c.rows[id])
	}
	p := a.(mergeable).export(id)
	return p.Append(b)
}

// MergePartial adds a partial to the accumulator of a call for a group. The partials of all calls must be passed, since
// a call that shares the accumulator of an earlier one is ignored.
func (s *Set) MergePartial(call, id int, p *eval.Partial) error {
	c := s.calls[call]
	if c.function != c.slot.function || p.Rows == 0 {
		return nil
	}
	s.oneID[0] = int32(id)
	s.weights = append(s.weights[:0], p.Rows)
	return c.slot.load(p, s.selectRows(eval.FirstRows[:1], s.oneID[:], s.weights))
}

// Finish returns the result of each call for the next n groups, which are at least one. If the set collects values, it
// must be called once for all groups in order, and then nothing can be added until the set is reset.
func (s *Set) Finish(from int) (results []*table.Vector, n int, err error) {
	n = min(s.groups-from, eval.RowsPerChunk)
	for _, at := range s.slots {
		if values, ok := at.array.(*collection); ok {
			n = values.batch(from, n)
		}
	}
	to := s.results.sized(len(s.calls))
	for j, c := range s.calls {
		if err := c.slot.finish(c.function, from, n, &to[j]); err != nil {
			return nil, 0, err
		}
	}
	return s.results.vectors, n, nil
}
