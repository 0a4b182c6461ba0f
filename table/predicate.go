package table

import (
	"fmt"
	"slices"
	"time"
)

// Predicate is a filter that is pushed down to a scan. It has two forms: a row filter, which a reader evaluates before
// it decodes the other columns, and conditions, with which a connector skips files and row groups or builds a WHERE
// clause.
type Predicate struct {
	// Columns are the columns that the predicate reads, spelled as in the schema.
	Columns []string
	// NewFilter creates the row filter for one reader. It may be nil while a query is planned, but not in a
	// [ScanRequest].
	NewFilter func() RowFilter
	// Conditions hold for every row that passes the row filter; there may be none. Their values have the types that
	// [Vector.Value] returns for the column, and NULL satisfies only [Null].
	Conditions []Condition
	// Equivalent is true if the converse also holds: every row that satisfies all conditions passes the row filter.
	Equivalent bool
}

// RowFilter receives a chunk with the columns of a [Predicate], which is valid only during the call, and returns the
// indexes of the selected rows that pass, in order. The result is valid until the next call. The decision for a row
// must depend only on that row.
type RowFilter func(c *Chunk) ([]int32, error)

// PredicateOf returns the predicate that is equivalent to a condition on a column of type t.
func PredicateOf(c Condition, t Type) (Predicate, error) {
	if err := c.Validate(); err != nil {
		return Predicate{}, err
	}
	zero := NewVector(t.Kind.Store(), 1)
	for _, v := range c.Values {
		if want := zero.Value(t, 0); want == nil || fmt.Sprintf("%T", v) != fmt.Sprintf("%T", want) {
			return Predicate{}, fmt.Errorf("the condition %s compares a column of type %s with a value of the Go type %T", c, t, v)
		}
	}
	test := NewTest(c.Relation, c.Values, compareValues)
	return Predicate{Columns: []string{c.Column}, Conditions: []Condition{c}, Equivalent: true, NewFilter: func() RowFilter {
		passed := []int32{}
		return func(chunk *Chunk) ([]int32, error) {
			v := &chunk.Columns[0]
			passed = passed[:0]
			for i := range chunk.Len() {
				if chunk.Chosen != nil {
					i = int(chunk.Chosen[i])
				}
				if null := v.Null(i); null && c.Relation == IsNull || !null && test.Holds(v.Value(t, i)) {
					passed = append(passed, int32(i))
				}
			}
			return passed, nil
		}
	}}, nil
}

// Value returns row i as an operand of a [Condition]:
//
//	boolean                       bool
//	smallint, integer, bigint     int64
//	real, double precision        float64
//	numeric                       Number
//	text, bytea, uuid             string (the bytes of a bytea or uuid)
//	date, timestamp, timestamptz  time.Time in UTC
//	time                          time.Duration since midnight
//
// It returns nil for NULL and for the other types.
func (v *Vector) Value(t Type, i int) any {
	if v.Null(i) {
		return nil
	}
	switch t.Kind {
	case Bool:
		return v.Bools[i]
	case Int16, Int32, Int64:
		return v.Integers[i]
	case Float32, Float64:
		return v.Floats[i]
	case Decimal:
		return v.Numbers[i]
	case Text, Bytes, UUID:
		return v.Texts[i]
	case Date:
		return time.Unix(v.Integers[i]*secondsPerDay, 0).UTC()
	case Timestamp, Instant:
		return time.UnixMicro(v.Integers[i]).UTC()
	case TimeOfDay:
		return time.Duration(v.Integers[i]) * time.Microsecond
	}
	return nil
}

// compareValues compares two results of [Vector.Value]. Values of different types, nil and NaN are Apart.
func compareValues(a, b any) Order {
	switch a := a.(type) {
	case bool:
		return compareAs(a, b, func(a, b bool) Order {
			switch {
			case a == b:
				return Same
			case b:
				return Before
			}
			return Behind
		})
	case int64:
		return compareAs(a, b, OrderOf[int64])
	case float64:
		return compareAs(a, b, OrderOf[float64])
	case string:
		return compareAs(a, b, OrderOf[string])
	case time.Duration:
		return compareAs(a, b, OrderOf[time.Duration])
	case Number:
		return compareAs(a, b, func(a, b Number) Order { return Order(a.Compare(b)) })
	case time.Time:
		return compareAs(a, b, func(a, b time.Time) Order { return Order(a.Compare(b)) })
	}
	return Apart
}

func compareAs[V any](a V, b any, order func(a, b V) Order) Order {
	if b, ok := b.(V); ok {
		return order(a, b)
	}
	return Apart
}

// MayMatch is for min/max pruning: it reports whether any of the given number of rows, which s summarises, can satisfy
// the condition. It returns true if the statistics are missing, inconsistent or of another type than the operands.
func (c Condition) MayMatch(s ColumnStatistics, rows int64) bool {
	switch {
	case c.Validate() != nil:
		return true
	case c.Relation == IsNull:
		return !s.NullsKnown || s.Nulls > 0
	case s.NullsKnown && s.Nulls == rows:
		return false
	}
	if o := compareValues(s.Min, s.Max); o != Before && o != Same {
		return true
	}
	if _, float := s.Min.(float64); float && c.Relation == IsNotEqual {
		return true // NaN satisfies the condition, and the bounds do not cover it.
	}
	if slices.ContainsFunc(c.Values, func(v any) bool { return compareValues(v, s.Min) == Apart }) {
		return true
	}
	test := Test[any]{relation: c.Relation, values: c.Values, order: compareValues} // May needs no sorted values.
	return test.May(s.Min, s.Max)
}
