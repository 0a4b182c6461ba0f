package function

import (
	"cmp"
	"fmt"
	"math"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// castKernel returns the kernel of a cast, which follows PostgreSQL's rules.
func castKernel(from, to table.Type) Kernel {
	switch {
	case to.Kind == table.Text || to.Kind == table.JSON && from.Kind != table.Text:
		return func(a []*table.Vector, out *table.Vector, i int) error {
			out.Texts[i] = a[0].Text(from, i)
			return nil
		}
	case from.Kind == table.Array && to.Kind == table.Array && from.Element.Kind > table.Int64 && from.Element.Kind <= table.Decimal &&
		to.Element.Kind >= table.Int16 && to.Element.Kind <= table.Int64:
		return castElements(*from.Element, *to.Element)
	case from.Kind == table.Text || from.Kind == table.Array || from.Kind == table.JSON:
		return func(a []*table.Vector, out *table.Vector, i int) error { return out.SetText(to, i, a[0].Texts[i]) }
	}
	switch to.Kind {
	case table.Int16, table.Int32, table.Int64:
		return toInteger(from, to.Kind)
	case table.Float32, table.Float64:
		return toFloat(from, to.Kind)
	case table.Decimal:
		return func(a []*table.Vector, out *table.Vector, i int) (err error) {
			var n table.Number
			switch from.Kind.Store() {
			case table.InIntegers:
				n = table.NumberOf(a[0].Integers[i])
			case table.InFloats:
				n, err = numberOfFloat(a[0].Floats[i], from.Kind)
			default:
				n = a[0].Numbers[i]
			}
			if err == nil {
				n, err = n.Fit(to)
			}
			out.Numbers[i] = n
			return err
		}
	case table.Bool:
		return func(a []*table.Vector, out *table.Vector, i int) error {
			out.Bools[i] = a[0].Integers[i] != 0
			return nil
		}
	case table.Interval:
		return func(a []*table.Vector, out *table.Vector, i int) error {
			out.Intervals[i] = table.Span{Micros: a[0].Integers[i]}
			return nil
		}
	}
	return func(a []*table.Vector, out *table.Vector, i int) error {
		n := a[0].Integers[i]
		switch {
		case from.Kind == table.Date:
			n *= day
		case to.Kind == table.Date:
			n = FloorDiv(n, day)
		case to.Kind == table.TimeOfDay:
			n -= FloorDiv(n, day) * day
		}
		out.Integers[i] = n
		return nil
	}
}

// castElements casts an array whose elements cannot be converted by way of their text, because they must be rounded.
func castElements(from, to table.Type) Kernel {
	cast := castKernel(from, to)
	one := []*table.Vector{new(jsonrow.Scalar())}
	return func(a []*table.Vector, out *table.Vector, i int) error {
		all, err := table.Elements(a[0].Texts[i])
		for j := 0; j < len(all) && err == nil; j++ {
			if !all[j].Null {
				err = cmp.Or(one[0].SetText(from, 0, all[j].Text), cast(one, one[0], 0))
				all[j].Text = one[0].ElementText(to, 0)
			}
		}
		out.Texts[i] = table.ArrayText(all)
		return err
	}
}

func numberOfFloat(f float64, kind table.Kind) (table.Number, error) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return table.Number{}, OutOfRange(table.Decimal)
	}
	if kind == table.Float32 { // only 6 digits are significant
		v := table.Vector{Floats: []float64{f}}
		return table.ParseNumber(v.Text(kind.Of(), 0))
	}
	return table.NumberOfFloat(f)
}

func toInteger(from table.Type, to table.Kind) Kernel {
	return func(a []*table.Vector, out *table.Vector, i int) error {
		n, ok := int64(0), true
		switch from.Kind.Store() {
		case table.InBools:
			if a[0].Bools[i] {
				n = 1
			}
		case table.InIntegers:
			n = a[0].Integers[i]
		case table.InFloats:
			f := math.RoundToEven(a[0].Floats[i])
			n = int64(f)
			ok = f >= -1<<63 && f < 1<<63
		case table.InNumbers:
			n, ok = a[0].Numbers[i].Integer()
		}
		out.Integers[i] = n
		if !ok || !Fits(n, to) {
			return fmt.Errorf("%w for %s: cast %s to a wider type, or use TRY_CAST", errRange, to, a[0].Text(from, i))
		}
		return nil
	}
}

func toFloat(from table.Type, to table.Kind) Kernel {
	return func(a []*table.Vector, out *table.Vector, i int) error {
		f := 0.0
		switch from.Kind.Store() {
		case table.InIntegers:
			f = float64(a[0].Integers[i])
		case table.InFloats:
			f = a[0].Floats[i]
		case table.InNumbers:
			f = nearestFloat(a[0].Numbers[i])
		}
		if to == table.Float32 {
			narrow := float64(float32(f))
			if math.IsInf(narrow, 0) && !math.IsInf(f, 0) {
				return OutOfRange(to)
			}
			f = narrow
		}
		out.Floats[i] = f
		return nil
	}
}

// tryCast is a cast whose result is NULL if it fails.
func tryCast(e *Call) Kernel {
	cast := castOf(e)
	if e.Args[0].Type().Kind == table.JSON && e.DataType.Kind == table.Array {
		cast = fromJSON(e)
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		if cast(a, to, i) != nil {
			setNull(to, i)
		}
		return nil
	}
}
