package accumulator

import (
	"math/bits"
	"unsafe"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// newSums returns the array of a sum or an average, or nil if its type has none.
func newSums(f *eval.AggregateFunction, retracting bool) array {
	switch {
	case f.Store == table.InIntegers:
		return &exactSums{retracting: retracting}
	case f.Store == table.InNumbers && !retracting: // Retractions need counts by scale.
		return &exactSums{}
	case f.Store == table.InFloats && retracting:
		return &reversibleFloatSums{}
	case f.Store == table.InFloats:
		return &floatSums{}
	}
	return nil
}

// exactSums has sums of integers or decimals. They are narrow, with 64 bits and one scale, until one of them overflows or
// a value has another scale. Then all of them become wide until the array is emptied.
type exactSums struct {
	counts
	narrow     []int64
	scale      int32
	hasScale   bool
	wide       []table.Number
	isWide     bool
	retracting bool
}

// isNarrow reports whether x has a scale, and units that fit in 64 bits.
func isNarrow(x *table.Number, scale int32) bool {
	return x.Scale == scale && x.High == int64(x.Low)>>63
}

func (a *exactSums) resize(groups int) {
	a.counts.resize(groups)
	if groups == 0 {
		a.wide = a.wide[:0]
		a.isWide = false
		a.hasScale = false
	}
	if a.isWide {
		a.wide = resized(a.wide, groups)
	} else {
		a.narrow = resized(a.narrow, groups)
	}
}

func (a *exactSums) bytes() int64 {
	return a.counts.bytes() + int64(8*len(a.narrow)+len(a.wide)*int(unsafe.Sizeof(table.Number{})))
}

// widen makes the sums wide. added are groups that have received rows which have not been counted yet.
func (a *exactSums) widen(added []int32) {
	if a.isWide {
		return
	}
	a.wide = resized(a.wide, len(a.rows))
	for id := range a.wide {
		a.wide[id] = a.sum(id)
	}
	for _, id := range added {
		a.wide[id] = vector.Number(a.narrow[id], a.scale)
	}
	a.isWide = true
}

func (a *exactSums) sum(id int) table.Number {
	switch {
	case a.isWide:
		return a.wide[id]
	case a.rows[id] == 0: // Its first value may have a smaller scale.
		return table.Number{}
	}
	return vector.Number(a.narrow[id], a.scale)
}

// accepts reports whether values of a scale can be added to narrow sums.
func (a *exactSums) accepts(scale int32) bool {
	if !a.hasScale {
		a.scale = scale
		a.hasScale = true
	}
	return !a.isWide && a.scale == scale
}

func (a *exactSums) update(args []*table.Vector, s *selection) (err error) {
	v := args[0]
	switch units, scale, narrow := unitsOf(v); {
	case narrow:
		err = a.addUnits(units, scale, s)
	case len(v.Numbers) > 0:
		err = a.addNumbers(v.Numbers, s)
	case a.retracting && s.weights != nil:
		a.change(v.Integers, s)
	default:
		err = a.addUnits(v.Integers, 0, s)
	}
	a.count(s)
	return err
}

func (a *exactSums) addUnits(values []int64, scale int32, s *selection) error {
	if s.single && (!a.isWide || hasRoom(&a.wide[0], scale)) && (a.isWide || a.accepts(scale)) {
		a.widen(nil)
		a.wide[0].Scale = scale
		add128(&a.wide[0], total(values, s.rows))
		return nil
	}
	done := 0
	if a.accepts(scale) {
		done = addNarrow(a.narrow, values, s.rows, s.ids)
	}
	if done == len(s.rows) {
		return nil
	}
	a.widen(s.ids[:done])
	for i := done; i < len(s.rows); i++ {
		sum := &a.wide[s.ids[i]]
		x := vector.Number(values[s.rows[i]], scale)
		if hasRoom(sum, scale) {
			add128(sum, x)
		} else if err := addWide(sum, x); err != nil {
			return err
		}
	}
	return nil
}

// addNarrow adds values until a sum would overflow, and returns how many it has added.
func addNarrow(sums, values []int64, rows, ids []int32) int {
	ids = ids[:len(rows)]
	for i, row := range rows {
		x := values[row]
		sum := &sums[ids[i]]
		next := *sum + x
		if (*sum^next)&(x^next) < 0 {
			return i
		}
		*sum = next
	}
	return len(rows)
}

// total returns the units of the sum of fewer than 2³¹ values. Their upper halves are also summed separately, which
// recovers the carries.
func total(values []int64, rows []int32) table.Number {
	var wrapped, upper int64
	if len(rows) == len(values) {
		for _, x := range values {
			wrapped += x
			upper += x >> 32
		}
	} else {
		for _, row := range rows {
			wrapped += values[row]
			upper += values[row] >> 32
		}
	}
	sum := table.Number{High: upper >> 32, Low: uint64(upper << 32)}
	add128(&sum, table.Number{Low: uint64(wrapped - upper<<32)})
	return sum
}

func (a *exactSums) addNumbers(values []table.Number, s *selection) error {
	done := 0
	if scale := values[s.rows[0]].Scale; a.accepts(scale) {
		for ; done < len(s.rows); done++ {
			x := &values[s.rows[done]]
			sum := &a.narrow[s.ids[done]]
			next := *sum + int64(x.Low)
			if !isNarrow(x, scale) || (*sum^next)&(int64(x.Low)^next) < 0 {
				break
			}
			*sum = next
		}
	}
	if done == len(s.rows) {
		return nil
	}
	a.widen(s.ids[:done])
	for i := done; i < len(s.rows); i++ {
		if err := addWide(&a.wide[s.ids[i]], values[s.rows[i]]); err != nil {
			return err
		}
	}
	return nil
}

// change adds and retracts integers. Even 2⁶³ of them cannot overflow a wide sum.
func (a *exactSums) change(values []int64, s *selection) {
	a.widen(nil)
	for i, row := range s.rows {
		x := table.NumberOf(values[row])
		if s.weights[row] < 0 {
			x = x.Negative()
		}
		add128(&a.wide[s.ids[i]], x)
	}
}

// hasRoom reports whether x has a scale, and is below 2¹²⁰. The sum of two such numbers has fewer than 38 digits.
func hasRoom(x *table.Number, scale int32) bool {
	return x.Scale == scale && uint64(x.High+1<<56) < 1<<57
}

// add128 adds the units of x to those of sum.
func add128(sum *table.Number, x table.Number) {
	low, carry := bits.Add64(sum.Low, x.Low, 0)
	sum.Low = low
	sum.High += x.High + int64(carry)
}

func addWide(sum *table.Number, x table.Number) (err error) {
	switch {
	case hasRoom(sum, x.Scale) && hasRoom(&x, x.Scale):
		add128(sum, x)
	case x == table.Number{}: // as from CASE … ELSE 0
	case *sum == table.Number{}:
		*sum = x
	default:
		*sum, err = function.NumberOf("+", *sum, x)
	}
	return err
}

func (a *exactSums) stateTypes() []table.Type { return []table.Type{table.Decimal.Of()} }

func (a *exactSums) states(ids []int32, to []output) {
	if a.isWide {
		gather(to[0].flat(table.InNumbers, len(ids)).Numbers, a.wide, ids)
		return
	}
	gather(to[0].flat(table.InIntegers, len(ids)).Integers, a.narrow, ids)
	to[0].asDecimals(a.scale)
}

func (a *exactSums) merge(states []*table.Vector, s *selection) error { return a.update(states, s) }

func (a *exactSums) export(id int) eval.Partial {
	return eval.Partial{Rows: a.rows[id], Number: a.sum(id)}
}

func (a *exactSums) load(p *eval.Partial, s *selection) error {
	return a.update([]*table.Vector{{Numbers: []table.Number{p.Number}}}, s)
}

func (a *exactSums) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	if a.isWide || f.Name != "sum" {
		return finishEach(a, f, from, n, to)
	}
	copy(to.flat(table.InIntegers, n).Integers, a.narrow[from:])
	if f.DataType.Kind == table.Decimal {
		to.asDecimals(a.scale)
	}
	a.markEmpty(from, n, to)
	return nil
}

// floatSums has sums of floating-point numbers, which it adds in the order of the rows.
type floatSums struct {
	counts
	sums []float64
}

func (a *floatSums) resize(groups int) {
	a.counts.resize(groups)
	a.sums = resized(a.sums, groups)
}

func (a *floatSums) bytes() int64 { return 2 * a.counts.bytes() }

func (a *floatSums) update(args []*table.Vector, s *selection) error {
	a.count(s)
	values := args[0].Floats
	sums := a.sums
	if s.single {
		sum := sums[0]
		for _, row := range s.rows {
			sum += values[row]
		}
		sums[0] = sum
		return nil
	}
	ids := s.ids[:len(s.rows)]
	for i, row := range s.rows {
		sums[ids[i]] += values[row]
	}
	return nil
}

func (a *floatSums) stateTypes() []table.Type { return []table.Type{table.Float64.Of()} }

func (a *floatSums) states(ids []int32, to []output) {
	gather(to[0].flat(table.InFloats, len(ids)).Floats, a.sums, ids)
}

func (a *floatSums) merge(states []*table.Vector, s *selection) error { return a.update(states, s) }

func (a *floatSums) export(id int) eval.Partial {
	return eval.Partial{Rows: a.rows[id], Float: a.sums[id]}
}

func (a *floatSums) load(p *eval.Partial, s *selection) error {
	return a.update([]*table.Vector{{Floats: []float64{p.Float}}}, s)
}

func (a *floatSums) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	results := to.flat(table.InFloats, n).Floats
	copy(results, a.sums[from:])
	if f.Name == "avg" {
		for i := range results {
			results[i] /= float64(a.rows[from+i])
		}
	} else if f.DataType.Kind == table.Float32 {
		for i, sum := range results {
			results[i] = float64(float32(sum))
		}
	}
	a.markEmpty(from, n, to)
	return nil
}
