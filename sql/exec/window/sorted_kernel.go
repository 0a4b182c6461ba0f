package window

import (
	"cmp"
	"math/bits"
	"strings"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// foldKind selects the typed code of a [folder].
type foldKind uint8

const (
	foldOther foldKind = iota
	foldCount
	foldIntegerSum
	foldFloatSum
	foldDecimalSum
	foldIntegerExtreme
	foldFloatExtreme
	foldDecimalExtreme
	foldStringExtreme
)

var (
	sumKinds     = map[table.Store]foldKind{table.InIntegers: foldIntegerSum, table.InFloats: foldFloatSum, table.InNumbers: foldDecimalSum}
	extremeKinds = map[table.Store]foldKind{table.InIntegers: foldIntegerExtreme, table.InFloats: foldFloatExtreme,
		table.InNumbers: foldDecimalExtreme, table.InTexts: foldStringExtreme}
)

// folder adds the rows of pages to accumulators. It gives the results of [eval.AggregateFunction], but accepts every
// encoding, and has typed code for the common aggregates.
type folder struct {
	*eval.AggregateFunction
	kind        foldKind
	arg, filter int // columns, or -1
	sign        int // with which a new extreme compares to the current one
	averages    bool
	wide        table.Vector // one decimal
}

func newFolder(call *logical.AggregateCall) *folder {
	f := &folder{AggregateFunction: eval.AggregateOf(call), arg: columnOf(call.Arg), filter: columnOf(call.Filter),
		sign: 1 - 2*function.Bit(call.Name == "min"), averages: call.Name == "avg", wide: table.NewVector(table.InNumbers, 1)}
	switch {
	case f.Own != nil:
	case f.Name == "count":
		f.kind = foldCount
	case f.Name == "sum" || f.Name == "avg":
		f.kind = sumKinds[f.Store]
	case (f.Name == "min" || f.Name == "max") && f.ArgType.Kind != table.Array:
		f.kind = extremeKinds[f.Store]
	}
	return f
}

// columnOf returns the column of the argument or the filter of a window function, or -1 if there is none.
func columnOf(e logical.Expr) int {
	if e == nil {
		return -1
	}
	return e.(*logical.Column).Index
}

// isTrue reports whether a boolean in any encoding is true.
func isTrue(v *table.Vector, i int) bool {
	values, j := vector.Entry(v, i)
	return !v.Null(i) && values.Bools[j]
}

// counts reports whether row i passes the filter and has a value.
func (f *folder) counts(p *page, i int) bool {
	return (f.filter < 0 || isTrue(&p.Columns[f.filter], i)) && (f.arg < 0 || !p.Columns[f.arg].Null(i))
}

// add adds the rows [from, to) of a page.
func (f *folder) add(sum *eval.Partial, p *page, from, to int) (err error) {
	if f.kind == foldCount {
		for i := from; i < to; i++ {
			sum.Rows += int64(function.Bit(f.counts(p, i)))
		}
		return nil
	}
	column := &p.Columns[f.arg]
	for row := from; row < to && err == nil; row++ {
		if column.Null(row) || f.filter >= 0 && !isTrue(&p.Columns[f.filter], row) {
			continue
		}
		switch v, i := vector.Entry(column, row); f.kind {
		case foldIntegerSum:
			addExactly(&sum.Number, table.NumberOf(v.Integers[i]))
		case foldFloatSum:
			sum.Float += v.Floats[i]
		case foldDecimalSum:
			err = addDecimal(sum, vector.NumberAt(v, i))
		case foldIntegerExtreme:
			f.offerInteger(sum, v.Integers[i])
		case foldFloatExtreme:
			f.offerFloat(sum, v.Floats[i])
		case foldDecimalExtreme:
			f.offerDecimal(sum, vector.NumberAt(v, i))
		case foldStringExtreme:
			f.offerString(sum, v.Texts[i])
		default:
			err = f.addOther(sum, v, i)
			continue
		}
		sum.Rows++
	}
	return err
}

func (f *folder) addOther(sum *eval.Partial, v *table.Vector, i int) error {
	if v.Form.Narrow {
		f.wide.Numbers[0] = vector.NumberAt(v, i)
		return f.Add(sum, &f.wide, 0)
	}
	return f.Add(sum, v, i)
}

// merge adds the accumulator of later rows.
func (f *folder) merge(sum, later *eval.Partial) (err error) {
	if later.Rows == 0 {
		return nil
	}
	switch f.kind {
	case foldCount:
	case foldIntegerSum:
		addExactly(&sum.Number, later.Number)
	case foldFloatSum:
		sum.Float += later.Float
	case foldDecimalSum:
		err = addDecimal(sum, later.Number)
	case foldIntegerExtreme:
		f.offerInteger(sum, int64(later.Number.Low))
	case foldFloatExtreme:
		f.offerFloat(sum, later.Float)
	case foldDecimalExtreme:
		f.offerDecimal(sum, later.Number)
	case foldStringExtreme:
		f.offerString(sum, later.Text)
	default:
		return f.Merge(sum, later)
	}
	sum.Rows += later.Rows
	return err
}

// finish sets row i to the result.
func (f *folder) finish(sum *eval.Partial, to *table.Vector, i int) error {
	switch {
	case f.kind == foldCount:
		to.Integers[i] = sum.Rows
	case sum.Rows == 0:
		return f.Finish(sum, to, i)
	case f.kind == foldFloatSum && f.averages:
		to.Floats[i] = sum.Float / float64(sum.Rows)
	case f.kind == foldFloatExtreme, f.kind == foldFloatSum && f.DataType.Kind == table.Float64:
		to.Floats[i] = sum.Float
	case f.kind == foldIntegerExtreme, f.kind == foldIntegerSum && to.Integers != nil && isSmall(sum.Number):
		to.Integers[i] = int64(sum.Number.Low)
	case f.kind != foldOther && !f.averages && to.Numbers != nil:
		to.Numbers[i] = sum.Number
	default:
		return f.Finish(sum, to, i)
	}
	return nil
}

func isSmall(x table.Number) bool { return x.High == int64(x.Low)>>63 }

// addExactly adds unscaled values, whose sum must fit.
func addExactly(sum *table.Number, x table.Number) {
	low, carry := bits.Add64(sum.Low, x.Low, 0)
	sum.Low = low
	sum.High += x.High + int64(carry)
}

func addDecimal(sum *eval.Partial, x table.Number) (err error) {
	switch {
	case sum.Rows == 0 && x.Scale >= 0:
		sum.Number = x
	case x.Scale == sum.Number.Scale && max(x.High, ^x.High, sum.Number.High, ^sum.Number.High) < 1<<60: // It has at most 38 digits.
		addExactly(&sum.Number, x)
	default:
		sum.Number, err = function.NumberOf("+", sum.Number, x)
	}
	return err
}

func (f *folder) offerInteger(best *eval.Partial, x int64) {
	if best.Rows == 0 || cmp.Compare(x, int64(best.Number.Low)) == f.sign {
		best.Number.Low = uint64(x)
	}
}

// offerFloat compares the negated values, because NaN is the greatest in SQL, and the least in Go.
func (f *folder) offerFloat(best *eval.Partial, x float64) {
	if best.Rows == 0 || cmp.Compare(-best.Float, -x) == f.sign {
		best.Float = x
	}
}

func (f *folder) offerDecimal(best *eval.Partial, x table.Number) {
	if best.Rows == 0 || x.Compare(best.Number) == f.sign {
		best.Number = x
	}
}

func (f *folder) offerString(best *eval.Partial, x string) {
	if best.Rows == 0 || strings.Compare(x, best.Text) == f.sign {
		best.Text = x
	}
}
