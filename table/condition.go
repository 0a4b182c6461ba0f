package table

import (
	"fmt"
	"strings"
)

// Condition is a predicate on the value of a column.
type Condition struct {
	Column   string
	Relation Relation
	// Values are the operands of the comparison: two for IsBetween, any number for IsOneOf, none for IsNull and
	// IsNotNull, and one otherwise.
	Values []any
}

// Relation is the comparison operator of a condition.
type Relation uint8

// The comparison operators.
const (
	IsEqual Relation = 1 + iota
	IsNotEqual
	IsOneOf
	IsLess
	IsAtMost
	IsGreater
	IsAtLeast
	IsBetween // both bounds are inclusive
	IsNull
	IsNotNull
)

// Equal returns the predicate column = value.
func Equal(column string, value any) Condition { return of(column, IsEqual, value) }

// NotEqual returns the predicate column <> value.
func NotEqual(column string, value any) Condition { return of(column, IsNotEqual, value) }

// OneOf returns the predicate column IN (values).
func OneOf[V any](column string, values ...V) Condition {
	c := Condition{Column: column, Relation: IsOneOf}
	for _, v := range values {
		c.Values = append(c.Values, v)
	}
	return c
}

// Less returns the predicate column < value.
func Less(column string, value any) Condition { return of(column, IsLess, value) }

// AtMost returns the predicate column <= value.
func AtMost(column string, value any) Condition { return of(column, IsAtMost, value) }

// Greater returns the predicate column > value.
func Greater(column string, value any) Condition { return of(column, IsGreater, value) }

// AtLeast returns the predicate column >= value.
func AtLeast(column string, value any) Condition { return of(column, IsAtLeast, value) }

// Between returns the predicate column BETWEEN from AND to. Both bounds are inclusive.
func Between(column string, from, to any) Condition { return of(column, IsBetween, from, to) }

// Null returns the predicate column IS NULL.
func Null(column string) Condition { return of(column, IsNull) }

// NotNull returns the predicate column IS NOT NULL.
func NotNull(column string) Condition { return of(column, IsNotNull) }

func of(column string, r Relation, values ...any) Condition {
	return Condition{Column: column, Relation: r, Values: values}
}

// String formats the condition like SQL, as in price >= 9.99.
func (c Condition) String() string {
	values := make([]string, len(c.Values))
	for i, v := range c.Values {
		switch v := v.(type) {
		case string:
			values[i] = fmt.Sprintf("%q", v)
		case fmt.Stringer:
			values[i] = v.String()
		default:
			values[i] = fmt.Sprint(v)
		}
	}
	all := strings.Join(values, ", ")
	switch c.Relation {
	case IsOneOf:
		return c.Column + " in (" + all + ")"
	case IsBetween:
		return c.Column + " between " + strings.Join(values, " and ")
	case IsNull:
		return c.Column + " is null"
	case IsNotNull:
		return c.Column + " is not null"
	}
	signs := map[Relation]string{IsEqual: "=", IsNotEqual: "<>", IsLess: "<", IsAtMost: "<=", IsGreater: ">", IsAtLeast: ">="}
	return c.Column + " " + signs[c.Relation] + " " + all
}

// Validate rejects a manually constructed condition with the wrong number of values.
func (c Condition) Validate() error {
	want := 1
	switch c.Relation {
	case IsOneOf:
		return nil
	case IsBetween:
		want = 2
	case IsNull, IsNotNull:
		want = 0
	}
	if c.Relation == 0 || c.Relation > IsNotNull || len(c.Values) != want {
		return fmt.Errorf("the condition on %q has the relation %d and %d values", c.Column, c.Relation, len(c.Values))
	}
	return nil
}
