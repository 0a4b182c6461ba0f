package accumulator

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// partials is the array of the aggregates that have no typed one. These are user-defined aggregates, those of intervals
// and arrays, retracted decimals, and collections that are sent as records. Its state is the encoding of an [eval.Partial].
type partials struct {
	counts
	function   *eval.AggregateFunction
	retracting bool
	groups     []eval.Partial
	// sizes has the bytes to which each group refers, and referred their sum.
	sizes    []int64
	referred int64

	at       []*eval.Partial
	packed   output
	arena    rowenc.Arena
	buf      []byte
	incoming eval.Partial
}

func (a *partials) resize(groups int) {
	if groups == 0 {
		clear(a.groups)
		a.referred = 0
	}
	a.counts.resize(groups)
	a.groups = resized(a.groups, groups)
	a.sizes = resized(a.sizes, groups)
}

func (a *partials) bytes() int64 {
	return 2*a.counts.bytes() + int64(len(a.groups))*int64(unsafe.Sizeof(eval.Partial{})) + a.referred
}

// measure updates the sizes and row counts of some groups.
func (a *partials) measure(ids []int32) {
	countsBytes := Collects(a.function.AggregateCall)
	for _, id := range ids {
		p := &a.groups[id]
		size := int64(len(p.Text))
		if countsBytes {
			size = int64(p.Number.Low)
		}
		a.referred += size - a.sizes[id]
		a.sizes[id] = size
		a.rows[id] = p.Rows
	}
}

// argument returns the argument as the function takes it. Only packed rows are ever retained, and they are copies.
func (a *partials) argument(args []*table.Vector, rows []int32) *table.Vector {
	types := a.function.ArgTypes
	if types == nil {
		return args[0]
	}
	v := a.packed.flat(table.InTexts, int(slices.Max(rows))+1)
	for _, row := range rows {
		a.buf = rowenc.AppendRow(a.buf[:0], types, args, int(row))
		v.Texts[row] = a.arena.Copy(a.buf)
	}
	return v
}

func (a *partials) update(args []*table.Vector, s *selection) error {
	v := a.argument(args, s.rows)
	if a.retracting {
		for i, row := range s.rows {
			if err := a.function.Change(&a.groups[s.ids[i]], v, int(row), s.weight(row) < 0); err != nil {
				return err
			}
		}
		return nil
	}
	defer a.measure(s.ids)
	at := reuse(&a.at, len(s.ids))
	for i, id := range s.ids {
		at[i] = &a.groups[id]
	}
	return a.function.AddAll(at, v, s.rows)
}

func (a *partials) stateTypes() []table.Type { return []table.Type{table.Bytes.Of()} }

func (a *partials) states(ids []int32, to []output) {
	texts := to[0].flat(table.InTexts, len(ids)).Texts
	a.buf = a.buf[:0]
	for i, id := range ids {
		start := len(a.buf)
		a.buf = a.groups[id].Append(a.buf)
		texts[i] = rowenc.Lent(a.buf[start:])
	}
}

func (a *partials) merge(states []*table.Vector, s *selection) error {
	defer a.measure(s.ids)
	for i, row := range s.rows {
		a.incoming.Read(strings.Clone(states[0].Texts[row]))
		if err := a.function.Merge(&a.groups[s.ids[i]], &a.incoming); err != nil {
			return err
		}
	}
	return nil
}

func (a *partials) export(id int) eval.Partial { return a.groups[id] }

func (a *partials) load(p *eval.Partial, s *selection) error {
	a.buf = p.Append(a.buf[:0])
	return a.merge([]*table.Vector{{Texts: []string{rowenc.Lent(a.buf)}}}, s)
}

func (a *partials) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	return finishEach(a, f, from, n, to)
}

// reversibleFloatSums has sums of floats from which values are retracted. They are only ever exported.
type reversibleFloatSums struct {
	counts
	sums     []eval.ExactSum
	exported eval.ExactSum
	encoded  []byte
}

func (a *reversibleFloatSums) resize(groups int) {
	a.counts.resize(groups)
	first := len(a.sums)
	a.sums = slices.Grow(a.sums, max(0, groups-first))[:groups]
	for id := first; id < groups; id++ {
		a.sums[id].Set(&eval.ExactSum{})
	}
}

func (a *reversibleFloatSums) bytes() int64 {
	return a.counts.bytes() + int64(len(a.sums))*int64(unsafe.Sizeof(eval.ExactSum{}))
}

func (a *reversibleFloatSums) update(args []*table.Vector, s *selection) error {
	a.count(s)
	for i, row := range s.rows {
		a.sums[s.ids[i]].Change(args[0].Floats[row], s.weight(row))
	}
	return nil
}

func (a *reversibleFloatSums) export(id int) eval.Partial {
	p := eval.Partial{Rows: a.rows[id]}
	a.exported.Set(&a.sums[id])
	a.encoded = a.exported.Store(&p, a.encoded[:0])
	return p
}
