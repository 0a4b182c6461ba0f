package eval

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Partial is the accumulator of an aggregate for some rows of a group. It is sent over exchanges and stored in state.
type Partial struct {
	// Rows is the number of rows that have been added: those that are not NULL, or all for count(*).
	Rows int64
	// One of these fields has the sum, minimum or maximum, depending on its type. An interval is in Number, and an
	// integer in its lower half.
	Number table.Number
	Float  float64
	Text   string
	// Values are encoded values that have not been aggregated yet, as for DISTINCT.
	Values []string
}

// These bits mark the fields of an encoded partial that are not zero. The row count is stored above them.
const (
	hasNumber = 1 << iota
	hasFloat
	hasText
	hasValues
	fieldBits = iota
)

// Append appends the encoding of p.
func (p *Partial) Append(b []byte) []byte {
	float := math.Float64bits(p.Float)
	has := hasNumber*function.Bit(p.Number != table.Number{}) | hasFloat*function.Bit(float != 0) |
		hasText*function.Bit(p.Text != "") | hasValues*function.Bit(len(p.Values) > 0)
	b = binary.AppendVarint(b, p.Rows<<fieldBits|int64(has))
	if has&hasNumber != 0 {
		b = rowenc.AppendNumber(b, p.Number)
	}
	if has&hasFloat != 0 {
		b = binary.LittleEndian.AppendUint64(b, float)
	}
	if has&hasText != 0 {
		b = rowenc.AppendText(b, p.Text)
	}
	if has&hasValues != 0 {
		b = binary.AppendUvarint(b, uint64(len(p.Values)))
		for _, v := range p.Values {
			b = rowenc.AppendText(b, v)
		}
	}
	return b
}

// AppendCount appends the encoding of a partial that has only a number of rows.
func AppendCount(b []byte, rows int64) []byte { return binary.AppendVarint(b, rows<<fieldBits) }

// Read decodes what Append has written, and returns the rest of s. Strings refer to s, and the memory of Values is
// reused.
func (p *Partial) Read(s string) string {
	has := rowenc.Varint(&s)
	p.Rows = has >> fieldBits
	p.Number = table.Number{}
	p.Float = 0
	if p.Text != "" || len(p.Values) > 0 {
		clear(p.Values)
		p.Text = ""
		p.Values = p.Values[:0]
	}
	if has&hasNumber != 0 {
		p.Number, s = rowenc.CutNumber(s)
	}
	if has&hasFloat != 0 {
		p.Float, s = rowenc.CutFloat(s)
	}
	if has&hasText != 0 {
		p.Text, s = rowenc.CutText(s)
	}
	if has&hasValues != 0 {
		p.Values = Sized(p.Values, int(rowenc.Uvarint(&s)))
		for i := range p.Values {
			p.Values[i], s = rowenc.CutText(s)
		}
	}
	return s
}

// AggregateFunction is the compiled form of an aggregate call, which adds rows to partials.
type AggregateFunction struct {
	*logical.AggregateCall
	ArgType table.Type // has no kind for count(*)
	Store   table.Store
	Compare function.Comparator
	want    int // the sign with which a new minimum or maximum compares to the current one
	Own     *ownKernel
	best    [2]table.Vector // scratch space for the values of two partials
	one     Partial         // scratch space for Change
	scales  scaleCounts
}

func AggregateOf(a *logical.AggregateCall) *AggregateFunction {
	g := &AggregateFunction{AggregateCall: a}
	if a.Arg != nil {
		g.ArgType = a.Arg.Type()
		g.Store, g.Compare = g.ArgType.Kind.Store(), function.ComparatorOf(g.ArgType)
	}
	g.want = 1
	if a.Name == "min" || a.Name == "bool_and" {
		g.want = -1
	}
	if f := OwnKernel[a.Name]; f != nil && a.UDF == nil {
		g.Own = f(a)
	} else if a.UDF != nil {
		g.Own = a.UDF.Impl.(func(*logical.AggregateCall) *ownKernel)(a)
	}
	return g
}

// AddAll adds some rows, none of which is NULL, to the partials of their groups.
func (a *AggregateFunction) AddAll(at []*Partial, v *table.Vector, rows []int32) error {
	if a.Own != nil && a.Own.addAll != nil {
		return a.Own.addAll(at, v, rows)
	}
	for i, p := range at {
		if err := a.Add(p, v, int(rows[i])); err != nil {
			return err
		}
	}
	return nil
}

// addInteger adds x to the unscaled value of n. Even 2⁶³ additions cannot overflow it.
func addInteger(n *table.Number, x int64) {
	low, carry := bits.Add64(n.Low, uint64(x), 0)
	n.Low = low
	n.High += x>>63 + int64(carry)
}

// Add adds one value.
func (a *AggregateFunction) Add(p *Partial, v *table.Vector, i int) (err error) {
	if a.Own != nil {
		return a.Own.Add(p, v, i)
	}
	p.Rows++
	switch a.Name {
	case "count":
	case "sum", "avg":
		switch a.Store {
		case table.InFloats:
			p.Float += v.Floats[i]
		case table.InIntegers:
			addInteger(&p.Number, v.Integers[i])
		case table.InIntervals:
			err = a.addInterval(p, v.Intervals[i], 1)
		default:
			p.Number, err = function.NumberOf("+", p.Number, v.Numbers[i])
		}
	default:
		if p.Rows > 1 && a.Compare(v, i, a.Best(p), 0)*a.want <= 0 {
			return nil
		}
		a.setBest(p, v, i)
	}
	return err
}

// Best returns the minimum or maximum in p, as a vector that is valid until the next call.
func (a *AggregateFunction) Best(p *Partial) *table.Vector { return a.bestVector(p, &a.best[0]) }

func (a *AggregateFunction) bestVector(p *Partial, v *table.Vector) *table.Vector {
	rowenc.Empty(v)
	a.value(p, v, v.Grow(a.Store))
	return v
}

// setBest stores a value as the minimum or maximum of p.
func (a *AggregateFunction) setBest(p *Partial, v *table.Vector, i int) {
	switch a.Store {
	case table.InBools:
		p.Number = table.Number{}
		if v.Bools[i] {
			p.Number.Low = 1
		}
	case table.InIntegers:
		p.Number.Low = uint64(v.Integers[i])
	case table.InFloats:
		p.Float = v.Floats[i]
	case table.InTexts:
		p.Text = strings.Clone(v.Texts[i]) // do not retain a file's block or other rows
	case table.InNumbers:
		p.Number = v.Numbers[i]
	case table.InIntervals:
		p.setInterval(v.Intervals[i])
	}
}

// value sets row i to the minimum or maximum in p.
func (a *AggregateFunction) value(p *Partial, to *table.Vector, i int) {
	switch a.Store {
	case table.InBools:
		to.Bools[i] = p.Number.Low == 1
	case table.InIntegers:
		to.Integers[i] = int64(p.Number.Low)
	case table.InFloats:
		to.Floats[i] = p.Float
	case table.InTexts:
		to.Texts[i] = p.Text
	case table.InNumbers:
		to.Numbers[i] = p.Number
	case table.InIntervals:
		to.Intervals[i] = p.interval()
	}
}

// Change adds a value to a count, or to a sum or average of exact numbers, or retracts it. v is nil for count(*). Sums of
// floating-point numbers use [ExactSum] instead.
func (a *AggregateFunction) Change(p *Partial, v *table.Vector, i int, retract bool) error {
	one := &a.one
	*one = (Partial{Rows: 1})
	if v != nil {
		one.Rows = 0
		if err := a.Add(one, v, i); err != nil {
			return err
		}
	}
	if retract && a.DataType.Kind == table.Interval {
		p.Rows--
		return a.addInterval(p, one.interval(), -1)
	} else if retract {
		one.Rows, one.Number = -one.Rows, one.Number.Negative()
	}
	return a.MergeChanges(p, one)
}

// FloatValue returns a floating-point sum, including the non-finite values that [ExactSum] has counted in Number.
func (p *Partial) FloatValue() float64 {
	switch n := &p.Number; {
	case n.High != 0 || n.Low != 0 && n.Scale != 0:
		return math.NaN()
	case n.Low != 0:
		return math.Inf(1)
	case n.Scale != 0:
		return math.Inf(-1)
	}
	return p.Float
}

// Merge adds another partial to p.
func (a *AggregateFunction) Merge(p, other *Partial) (err error) {
	switch {
	case a.Name == "count":
		p.Rows += other.Rows
	case a.Name == "sum" || a.Name == "avg": // with retractions, a partial of zero rows can have a sum
		p.Rows += other.Rows
		p.Float += other.Float
		if a.Store == table.InIntervals {
			err = a.addInterval(p, other.interval(), 1)
		} else if a.Store != table.InFloats {
			p.Number, err = function.NumberOf("+", p.Number, other.Number)
		}
	case other.Rows == 0:
	case a.Own != nil:
		err = a.Own.Merge(p, other)
	default:
		err = a.Add(p, a.bestVector(other, &a.best[1]), 0)
		p.Rows += other.Rows - 1
	}
	return err
}

// Finish sets row i, which must be the last, to the aggregate's result.
func (a *AggregateFunction) Finish(p *Partial, to *table.Vector, i int) (err error) {
	switch {
	case a.Own != nil:
		return a.Own.finish(p, to, i)
	case a.Name == "count":
		to.Integers[i] = p.Rows
	case p.Rows == 0:
		to.SetNull(i, i+1)
	case a.Name == "sum" && a.Store == table.InIntervals:
		to.Intervals[i] = p.interval()
	case a.Name == "avg" && a.Store == table.InIntervals:
		to.Intervals[i], err = function.ScaleInterval(p.interval(), float64(p.Rows), true, a.DirectArg != nil)
	case a.Name == "sum" && a.DataType.Kind.Store() == table.InIntegers:
		n, ok := p.Number.Integer()
		to.Integers[i] = n
		if !ok {
			return Locate(&logical.Call{Place: a.Place}, function.OutOfRange(a.DataType.Kind))
		}
	case a.Name == "sum" && a.DataType.Kind == table.Decimal:
		to.Numbers[i] = a.decimalSum(p)
	case a.Name == "sum" && a.DataType.Kind == table.Float32:
		to.Floats[i] = float64(float32(p.FloatValue()))
	case a.Name == "sum":
		to.Floats[i] = p.FloatValue()
	case a.Name == "avg" && a.DataType.Kind == table.Decimal:
		to.Numbers[i], err = function.NumberOf("/", a.decimalSum(p), table.NumberOf(p.Rows))
	case a.Name == "avg":
		to.Floats[i] = p.FloatValue() / float64(p.Rows)
	default:
		a.value(p, to, i)
	}
	return err
}
