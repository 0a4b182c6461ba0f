package exec

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"strings"

	"github.com/weirflow/weir/sql/plan"
	"github.com/weirflow/weir/table"
)

// Partial is what is known of an aggregate after some rows of a group. It goes through exchanges, and lies in state.
type Partial struct {
	// Rows is how many have counted: those with a value, or all for count(*).
	Rows int64
	// Of these one has the sum, or the least or greatest value, by its type. An interval is in Number, an integer in its lower half.
	Number table.Number
	Float  float64
	Text   string
	// Values are those that count once, packed, and were not counted yet.
	Values []string
}

// The bits that tell which fields of a packed partial are not zero. Its rows are counted above them.
const (
	hasNumber = 1 << iota
	hasFloat
	hasText
	hasValues
	fieldBits = iota
)

// append packs a partial.
func (p *Partial) append(b []byte) []byte {
	float := math.Float64bits(p.Float)
	has := hasNumber*bit(p.Number != table.Number{}) | hasFloat*bit(float != 0) | hasText*bit(p.Text != "") | hasValues*bit(len(p.Values) > 0)
	if b = binary.AppendVarint(b, p.Rows<<fieldBits|int64(has)); has&hasNumber != 0 {
		b = appendNumber(b, p.Number)
	}
	if has&hasFloat != 0 {
		b = binary.LittleEndian.AppendUint64(b, float)
	}
	if has&hasText != 0 {
		b = appendText(b, p.Text)
	}
	if has&hasValues != 0 {
		b = binary.AppendUvarint(b, uint64(len(p.Values)))
		for _, v := range p.Values {
			b = appendText(b, v)
		}
	}
	return b
}

// read reads what append has written, and returns what is left behind it. Texts are parts of s, and the memory of Values is used again.
func (p *Partial) read(s string) string {
	has := varint(&s)
	p.Rows, p.Number, p.Float = has>>fieldBits, table.Number{}, 0
	if p.Text != "" || len(p.Values) > 0 {
		clear(p.Values)
		p.Text, p.Values = "", p.Values[:0]
	}
	if has&hasNumber != 0 {
		p.Number, s = cutNumber(s)
	}
	if has&hasFloat != 0 {
		p.Float, s = cutFloat(s)
	}
	if has&hasText != 0 {
		p.Text, s = cutText(s)
	}
	if has&hasValues != 0 {
		p.Values = sized(p.Values, int(uvarint(&s)))
		for i := range p.Values {
			p.Values[i], s = cutText(s)
		}
	}
	return s
}

// aggregate adds rows to partials.
type aggregate struct {
	*plan.Aggregate
	arg     table.Type // of count(*) it has no kind
	store   table.Store
	compare order
	want    int // how a better value compares with the one there is
	own     *steps
	kept    [2]table.Vector // for the values of two partials
}

func aggregateOf(a *plan.Aggregate) *aggregate {
	g := &aggregate{Aggregate: a}
	if a.Arg != nil {
		g.arg = a.Arg.Type()
		g.store, g.compare = g.arg.Kind.Store(), orderOf(g.arg)
	}
	g.want = 1
	if a.Name == "min" || a.Name == "bool_and" {
		g.want = -1
	}
	if f := own[a.Name]; f != nil {
		g.own = f(a)
	} else if a.User() != nil {
		g.own = a.User().Impl.(func(*plan.Aggregate) *steps)(a)
	}
	return g
}

// addAll adds rows to their groups. The partial of row i's group is at[i*step].
func (a *aggregate) addAll(at []*Partial, v *table.Vector, rows []int32) error {
	if a.Arg == nil {
		for _, p := range at {
			p.Rows++
		}
		return nil
	}
	sum := a.Name == "sum" || a.Name == "avg"
	switch {
	case a.own != nil && a.own.addAll != nil:
		return a.own.addAll(at, v, rows)
	case v.Nulls != nil:
	case a.Name == "count":
		for _, p := range at {
			p.Rows++
		}
		return nil
	case sum && a.store == table.InFloats:
		for i, p := range at {
			p.Rows++
			p.Float += v.Floats[rows[i]]
		}
		return nil
	case a.own == nil && !sum && a.store == table.InIntegers: // the least or the greatest
		for i, p := range at {
			if x := v.Integers[rows[i]]; p.Rows == 0 || cmp.Compare(x, int64(p.Number.Low)) == a.want {
				p.Number.Low = uint64(x)
			}
			p.Rows++
		}
		return nil
	case sum && a.store == table.InNumbers:
		for i, p := range at {
			if err := p.addNumber(&v.Numbers[rows[i]]); err != nil {
				return err
			}
		}
		return nil
	case sum && a.store == table.InIntegers:
		for i, p := range at {
			p.Rows++
			addInteger(&p.Number, v.Integers[rows[i]])
		}
		return nil
	}
	for i, p := range at {
		if row := int(rows[i]); !v.Null(row) {
			if err := a.add(p, v, row); err != nil {
				return err
			}
		}
	}
	return nil
}

// addNumber adds to a sum. One below 2¹²⁰ has room for a number of 64 bits within its 38 digits.
func (p *Partial) addNumber(x *table.Number) (err error) {
	p.Rows++
	if n := &p.Number; n.Scale == x.Scale && x.High == int64(x.Low)>>63 && uint64(n.High+1<<56) < 1<<57 {
		addInteger(n, int64(x.Low))
		return nil
	}
	p.Number, err = p.Number.Add(*x)
	return err
}

// addInteger adds to the units of a number. 2⁶³ integers can't make it too large.
func addInteger(n *table.Number, x int64) {
	low, carry := bits.Add64(n.Low, uint64(x), 0)
	n.Low = low
	n.High += x>>63 + int64(carry)
}

// add adds one value.
func (a *aggregate) add(p *Partial, v *table.Vector, i int) (err error) {
	if a.own != nil {
		return a.own.add(p, v, i)
	}
	p.Rows++
	switch a.Name {
	case "count":
	case "sum", "avg":
		switch a.store {
		case table.InFloats:
			p.Float += v.Floats[i]
		case table.InIntegers:
			addInteger(&p.Number, v.Integers[i])
		default:
			p.Number, err = p.Number.Add(v.Numbers[i])
		}
	default:
		if p.Rows > 1 && a.compare(v, i, a.best(p), 0)*a.want <= 0 {
			return nil
		}
		a.keep(p, v, i)
	}
	return err
}

// best is the value that keep has kept, as a vector that is lent until the next call.
func (a *aggregate) best(p *Partial) *table.Vector { return a.into(p, &a.kept[0]) }

func (a *aggregate) into(p *Partial, v *table.Vector) *table.Vector {
	empty(v)
	a.value(p, v, v.Grow(a.store))
	return v
}

// keep makes a value the one of p.
func (a *aggregate) keep(p *Partial, v *table.Vector, i int) {
	switch a.store {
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
		p.Text = strings.Clone(v.Texts[i]) // it may be a part of a file's block, or of many rows
	case table.InNumbers:
		p.Number = v.Numbers[i]
	case table.InIntervals:
		s := v.Intervals[i]
		p.Number = table.Number{High: int64(s.Months)<<32 | int64(uint32(s.Days)), Low: uint64(s.Micros)}
	}
}

// value sets row i to the value that keep has kept.
func (a *aggregate) value(p *Partial, to *table.Vector, i int) {
	switch a.store {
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
		to.Intervals[i] = table.Span{Months: int32(p.Number.High >> 32), Days: int32(p.Number.High), Micros: int64(p.Number.Low)}
	}
}

// change adds a value to a sum, a mean or a count, or takes it off again; v is nil for count(*). Infinity and NaN would stay in a sum for good: they are counted apart,
// in Number, for which sums of floats have no other use.
func (a *aggregate) change(p *Partial, v *table.Vector, i int, gone bool) error {
	one := Partial{Rows: 1}
	if v != nil {
		one.Rows = 0
		if err := a.add(&one, v, i); err != nil {
			return err
		}
	}
	switch f := one.Float; {
	case math.IsNaN(f):
		one.Float, one.Number.High = 0, 1
	case math.IsInf(f, 1):
		one.Float, one.Number.Low = 0, 1
	case math.IsInf(f, -1):
		one.Float, one.Number.Scale = 0, 1
	}
	if gone {
		one.Rows, one.Float = -one.Rows, -one.Float
		if n := one.Number; a.store == table.InFloats {
			one.Number = table.Number{High: -n.High, Low: -n.Low, Scale: -n.Scale}
		} else {
			one.Number = n.Negative()
		}
	}
	return a.merge(p, &one)
}

// float is a sum of floats.
func (p *Partial) float() float64 {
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

// merge adds what is known of other rows.
func (a *aggregate) merge(p, other *Partial) (err error) {
	switch {
	case a.Name == "count":
		p.Rows += other.Rows
	case a.Name == "sum" || a.Name == "avg": // also of no rows, where some were taken back
		p.Rows += other.Rows
		p.Float += other.Float
		if n := &p.Number; a.store != table.InFloats {
			p.Number, err = n.Add(other.Number)
		} else { // see change
			n.High, n.Low, n.Scale = n.High+other.Number.High, n.Low+other.Number.Low, n.Scale+other.Number.Scale
		}
	case other.Rows == 0:
	case a.own != nil:
		err = a.own.merge(p, other)
	default:
		err = a.add(p, a.into(other, &a.kept[1]), 0)
		p.Rows += other.Rows - 1
	}
	return err
}

// finish sets row i, which is the last one, to the result.
func (a *aggregate) finish(p *Partial, to *table.Vector, i int) (err error) {
	switch {
	case a.own != nil:
		return a.own.finish(p, to, i)
	case a.Name == "count":
		to.Integers[i] = p.Rows
	case p.Rows == 0:
		to.SetNull(i, i+1)
	case a.Name == "sum" && a.Of.Kind.Store() == table.InIntegers:
		n, ok := p.Number.Integer()
		if to.Integers[i] = n; !ok {
			return located(&plan.Call{Place: a.Place}, outOf(a.Of.Kind))
		}
	case a.Name == "sum" && a.Of.Kind == table.Decimal:
		to.Numbers[i] = p.Number
	case a.Name == "sum" && a.Of.Kind == table.Float32:
		to.Floats[i] = float64(float32(p.float()))
	case a.Name == "sum":
		to.Floats[i] = p.float()
	case a.Name == "avg" && a.Of.Kind == table.Decimal:
		to.Numbers[i], err = p.Number.Divide(table.NumberOf(p.Rows))
	case a.Name == "avg":
		to.Floats[i] = p.float() / float64(p.Rows)
	default:
		a.value(p, to, i)
	}
	return err
}
