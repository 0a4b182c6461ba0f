package eval

import (
	"cmp"
	"math"
	"strings"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// comparison implements =, <>, <, <=, > and >=.
type comparison struct {
	args     operands
	of       table.Type
	compare  function.Comparator
	wants    [3]int // 1 if the row passes, for less, equal and greater
	to       []int32
	rescaler function.Rescaler
}

// newComparison compares the two arguments of a call with an operator.
func newComparison(op string, e *logical.Call, args operands) *comparison {
	p := &comparison{args: args, of: e.Args[0].Type(), compare: function.ComparatorOf(e.Args[0].Type())}
	for i := range p.wants {
		p.wants[i] = function.Bit(function.Meets[op](i - 1))
	}
	return p
}

// values returns the comparison as a program.
func (p *comparison) values() Program {
	var out vector.Buffer
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		if isOneRow(c, rows) {
			return p.evaluateOne(c)
		}
		passed, err := p.choose(c, orAll(rows, c.Rows))
		if err != nil {
			return nil, err
		}
		to := out.Reset(table.InBools, c.Rows)
		clear(to.Bools)
		setFlags(to.Bools, passed, true)
		to.Nulls = p.args.nulls(&out, c.Rows)
		return to, nil
	}
}

// The results for one row, which must not be modified.
var (
	oneNull = table.Vector{Bools: []bool{false}, Nulls: []bool{true}}
	oneBool = [2]table.Vector{{Bools: []bool{false}}, {Bools: []bool{true}}}
)

// evaluateOne is like [functionCall.evaluateOne].
func (p *comparison) evaluateOne(c *table.Chunk) (*table.Vector, error) {
	a, err := p.args[0].evaluateFlat(c, nil)
	if err != nil {
		return nil, err
	}
	b, err := p.args[1].evaluateFlat(c, nil)
	if err != nil || a.Null(0) || b.Null(0) {
		return &oneNull, err
	}
	return &oneBool[p.wants[cmp.Compare(p.compare(a, 0, b, 0), 0)+1]], nil
}

// filter is the comparison as a [Predicate].
func (p *comparison) filter(c *table.Chunk, rows []int32) ([]int32, error) {
	if c.Rows != 1 {
		return p.choose(c, rows)
	}
	v, err := p.evaluateOne(c)
	if err != nil {
		return nil, err
	}
	p.to = append(p.to[:0], 0)
	return p.to[:function.Bit(v.Bools[0])], nil
}

// choose returns the rows for which the comparison is true, and leaves the values of the arguments in p.args.
func (p *comparison) choose(c *table.Chunk, rows []int32) ([]int32, error) {
	if err := p.args.evaluate(c, rows); err != nil || len(rows) == 0 {
		return rows, err
	}
	p.to = Sized(p.to, len(rows))
	left, right := &p.args[0], &p.args[1]
	wants := p.wants
	if vector.IsConstant(left.value) {
		left, right = right, left
		wants[0], wants[2] = wants[2], wants[0]
	}
	store := p.of.Kind.Store()
	if store == table.InIntegers || store == table.InNumbers {
		if a, b, ok := p.integers(left, right, rows, c.Rows); ok {
			return NonNull(right.value, NonNull(left.value, compareIntegers(a, b, wants, rows, p.to), p.to), p.to), nil
		}
	}
	rows = NonNull(right.value, NonNull(left.value, rows, p.to), p.to)
	a := left.flat(c, rows)
	if p.of.Kind == table.Text && wants[0] == wants[2] && vector.IsConstant(right.value) {
		return matchText(a.Texts, right.value.Form.Dictionary.Values.Texts[0], wants[1] == 1, rows, p.to), nil
	}
	b := right.flat(c, rows)
	switch {
	case store == table.InFloats:
		return compareFloats(a.Floats, b.Floats, wants, rows, p.to), nil
	case store == table.InNumbers:
		return CompareNumbers(a.Numbers, b.Numbers, wants, rows, p.to), nil
	case store == table.InTexts && p.of.Kind != table.Array:
		return compareTexts(a.Texts, b.Texts, wants, rows, p.to), nil
	}
	n := 0
	for _, i := range rows {
		p.to[n] = i
		n += wants[cmp.Compare(p.compare(a, int(i), b, int(i)), 0)+1]
	}
	return p.to[:n], nil
}

// integers returns two operands as integers with the same order, if that is possible. b has one value for a constant.
func (p *comparison) integers(left, right *operand, rows []int32, n int) (a, b []int64, ok bool) {
	x := left.decoded(rows, n)
	y := right.value
	if !vector.IsConstant(y) {
		y = right.decoded(rows, n)
	}
	if p.of.Kind == table.Decimal && !function.AreNarrow(x, y) {
		return nil, nil, false
	}
	a, b, _, ok = p.rescaler.Align(x, y, n)
	return a, b, ok
}

func compareIntegers(a, b []int64, wants [3]int, rows, to []int32) []int32 {
	if len(b) == 1 {
		return compareWithInteger(a, b[0], wants, rows, to)
	}
	if isPrefix(rows) {
		accept := kernel.Less*kernel.Outcome(wants[0]) | kernel.Equal*kernel.Outcome(wants[1]) | kernel.Greater*kernel.Outcome(wants[2])
		return to[:kernel.SelectCompare(to, a[:len(rows)], b[:len(rows)], accept)]
	}
	n := 0
	for _, i := range rows {
		to[n] = i
		n += wants[function.Bit(a[i] >= b[i])+function.Bit(a[i] > b[i])]
	}
	return to[:n]
}

// compareWithInteger selects the values inside or outside a range that includes b.
func compareWithInteger(a []int64, b int64, wants [3]int, rows, to []int32) []int32 {
	low, high := b, b
	if wants[0] == wants[1] {
		low = math.MinInt64
	}
	if wants[2] == wants[1] {
		high = math.MaxInt64
	}
	inside := wants[1]
	if isPrefix(rows) && inside == 1 {
		return to[:kernel.SelectRange(to, a[:len(rows)], low, high)]
	} else if isPrefix(rows) {
		return to[:kernel.SelectOutside(to, a[:len(rows)], low, high)]
	}
	n := 0
	for _, i := range rows {
		to[n] = i
		n += function.Bit(uint64(a[i]-low) > uint64(high-low)) ^ inside
	}
	return to[:n]
}

// matchText selects the strings that are equal to b, or those that are not.
func matchText(a []string, b string, equal bool, rows, to []int32) []int32 {
	n := 0
	if b == "" {
		for _, i := range rows {
			to[n] = i
			n += function.Bit((a[i] == "") == equal)
		}
		return to[:n]
	}
	for _, i := range rows {
		to[n] = i
		n += function.Bit((a[i] == b) == equal)
	}
	return to[:n]
}

// compareFloats orders NaN after all numbers, as [function.ComparatorOf] does.
func compareFloats(a, b []float64, wants [3]int, rows, to []int32) []int32 {
	n := 0
	for _, i := range rows {
		x, y := a[i], b[i]
		order := function.Bit(x >= y) + function.Bit(x > y)
		if math.IsNaN(x) {
			order = 2 - function.Bit(math.IsNaN(y))
		}
		to[n] = i
		n += wants[order]
	}
	return to[:n]
}

func CompareNumbers(a, b []table.Number, wants [3]int, rows, to []int32) []int32 {
	n := 0
	for _, i := range rows {
		to[n] = i
		if x, y, ok := function.Aligned(&a[i], &b[i]); ok {
			n += wants[function.Bit(x >= y)+function.Bit(x > y)]
		} else {
			n += wants[a[i].Compare(b[i])+1]
		}
	}
	return to[:n]
}

func compareTexts(a, b []string, wants [3]int, rows, to []int32) []int32 {
	n := 0
	if wants[0] == wants[2] {
		for _, i := range rows {
			to[n] = i
			n += wants[function.Bit(a[i] == b[i])]
		}
		return to[:n]
	}
	for _, i := range rows {
		to[n] = i
		n += wants[strings.Compare(a[i], b[i])+1]
	}
	return to[:n]
}
