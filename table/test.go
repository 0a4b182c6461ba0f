package table

import (
	"cmp"
	"slices"
)

// Test is a compiled predicate: it evaluates a condition on values of one type.
type Test[V any] struct {
	relation Relation
	values   []V
	order    func(a, b V) Order
}

// Order is the result of comparing two values.
type Order int8

// The comparison results. Behind means greater, and Apart means unordered: NaN is Apart from all values, including
// itself.
const (
	Before Order = -1
	Same   Order = 0
	Behind Order = 1
	Apart  Order = 2
)

// OrderOf compares a and b with Go's operators.
func OrderOf[V cmp.Ordered](a, b V) Order {
	switch {
	case a == b:
		return Same
	case a < b:
		return Before
	case a > b:
		return Behind
	}
	return Apart
}

// NewTest compiles a valid condition with the given operator and values.
func NewTest[V any](r Relation, values []V, order func(a, b V) Order) *Test[V] {
	t := &Test[V]{relation: r, values: values, order: order}
	if r == IsOneOf { // in order, without those that nothing is equal to
		t.values = slices.DeleteFunc(slices.Clone(values), func(v V) bool { return order(v, v) == Apart })
		slices.SortFunc(t.values, func(a, b V) int { return int(order(a, b)) })
	}
	return t
}

// Holds reports whether v satisfies the condition.
func (t *Test[V]) Holds(v V) bool {
	switch t.relation {
	case IsOneOf:
		_, found := slices.BinarySearchFunc(t.values, v, func(a, v V) int { return int(t.order(a, v)) })
		return found
	case IsNull:
		return false
	case IsNotNull:
		return true
	}
	o := t.order(v, t.values[0])
	switch t.relation {
	case IsEqual:
		return o == Same
	case IsNotEqual:
		return o != Same
	case IsLess:
		return o == Before
	case IsAtMost:
		return o == Before || o == Same
	case IsGreater:
		return o == Behind
	case IsAtLeast:
		return o == Behind || o == Same
	case IsBetween:
		if o != Behind && o != Same {
			return false
		}
		o = t.order(v, t.values[1])
		return o == Before || o == Same
	}
	return false
}

// May is for min/max pruning: it reports whether any value from least to greatest can satisfy the condition. Unordered
// (Apart) values are not part of the range.
func (t *Test[V]) May(least, greatest V) bool {
	switch t.relation {
	case IsEqual:
		return t.between(least, greatest, t.values[0])
	case IsNotEqual:
		return t.Holds(least) || t.Holds(greatest)
	case IsOneOf:
		return slices.ContainsFunc(t.values, func(v V) bool { return t.between(least, greatest, v) })
	case IsLess, IsAtMost:
		return t.Holds(least)
	case IsGreater, IsAtLeast:
		return t.Holds(greatest)
	case IsBetween:
		from, to := t.order(greatest, t.values[0]), t.order(least, t.values[1])
		return (from == Behind || from == Same) && (to == Before || to == Same)
	}
	return t.relation == IsNotNull
}

func (t *Test[V]) between(least, greatest, v V) bool {
	from, to := t.order(least, v), t.order(greatest, v)
	return (from == Before || from == Same) && (to == Behind || to == Same)
}
