package lake

import (
	"math"
	"reflect"
	"time"

	"github.com/weirflow/weir/table"
)

// Comparison evaluates a condition on values in the form in which a table's metadata stores them, either on a single
// value or on a min/max range. Its functions are nil if the condition cannot be evaluated.
type Comparison struct {
	Is  func(v string) bool
	May func(least, greatest string) bool
}

// Compare returns a comparison of values of type V. constant converts the values of the condition, and parse converts
// those of the metadata. If most is set, the maximum in the statistics is treated as truncated, and most returns the
// largest value that it may represent.
func Compare[V any](w table.Condition, constant func(any) (V, bool), parse func(string) (V, bool), order func(a, b V) table.Order, most func(V) V) Comparison {
	values := make([]V, len(w.Values))
	for i, v := range w.Values {
		var ok bool
		if values[i], ok = constant(v); !ok {
			return Comparison{}
		}
	}
	test := table.NewTest(w.Relation, values, order)
	return Comparison{
		Is: func(v string) bool {
			x, ok := parse(v)
			return !ok || test.Holds(x)
		},
		May: func(least, greatest string) bool {
			a, ok := parse(least)
			b, bok := parse(greatest)
			if ok && bok && most != nil {
				b = most(b)
			}
			// Some writers store NaN as a bound.
			return !ok || !bok || order(a, b) == table.Apart || w.Relation == table.IsNotEqual || test.May(a, b)
		},
	}
}

// The constants of conditions.

// Whole converts an integer constant.
func Whole(v any) (int64, bool) {
	switch r := reflect.ValueOf(v); {
	case r.CanInt():
		return r.Int(), true
	case r.CanUint():
		return int64(r.Uint()), r.Uint() <= math.MaxInt64
	}
	return 0, false
}

// Real converts a numeric constant that a float64 represents exactly.
func Real(v any) (float64, bool) {
	r := reflect.ValueOf(v)
	if r.CanFloat() {
		return r.Float(), true
	}
	n, ok := Whole(v)
	return float64(n), ok && n == int64(float64(n))
}

// Text converts a string constant.
func Text(v any) (string, bool) {
	s := reflect.ValueOf(v)
	return s.String(), s.Kind() == reflect.String
}

// Truth converts a bool constant to 0 or 1.
func Truth(v any) (int64, bool) {
	b, ok := v.(bool)
	if b {
		return 1, ok
	}
	return 0, ok
}

// Moment converts a time constant.
func Moment(v any) (time.Time, bool) {
	t, ok := v.(time.Time)
	return t, ok
}

// Decimal converts a decimal constant.
func Decimal(v any) (table.Number, bool) {
	n, ok := v.(table.Number)
	return n, ok
}

// CompareDecimals returns a comparison of decimals. text converts a value of the metadata to decimal notation.
func CompareDecimals(w table.Condition, text func(string) string) Comparison {
	return Compare(w, Decimal, func(v string) (table.Number, bool) {
		n, err := table.ParseNumber(text(v))
		return n, err == nil
	}, func(a, b table.Number) table.Order { return table.Order(a.Compare(b)) }, nil)
}

// InTime compares two times.
func InTime(a, b time.Time) table.Order { return table.Order(a.Compare(b)) }
