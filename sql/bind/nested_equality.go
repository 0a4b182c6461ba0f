package bind

import (
	"encoding/json"
	"slices"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// hasCanonicalForm reports whether a type contains JSON, and all of that has a declared structure.
func hasCanonicalForm(t table.Type) bool {
	return (t.Kind == table.JSON || t.Kind == table.Array && t.Element.Kind == table.JSON) && !containsOpaque(t)
}

// containsOpaque reports whether a type has parts whose equal values can have different texts.
func containsOpaque(t table.Type) bool {
	switch {
	case t.IsRow():
		return slices.ContainsFunc(t.Shape.Fields, func(f table.Column) bool { return containsOpaque(f.Type) })
	case t.IsMap():
		return containsOpaque(*t.Shape.Key) || containsOpaque(*t.Shape.Value)
	case t.Kind == table.Array:
		return containsOpaque(t.Item())
	}
	return t.Kind == table.JSON || t.Kind == table.Interval
}

// lacksEquality reports whether the values of a type cannot be grouped by.
func lacksEquality(t table.Type) bool { return t.Kind == table.JSON && !hasCanonicalForm(t) }

// canonical returns a nested value in a form that can be compared by its bytes. It returns other values as they are.
func canonical(x logical.Expr) logical.Expr { return canonicalAs(x, x.Type()) }

func canonicalAs(x logical.Expr, t table.Type) logical.Expr {
	if !hasCanonicalForm(t) {
		return x
	}
	at := logical.PlaceOf(x)
	shape, _ := json.Marshal(t) // It cannot fail. Plans do not store the shapes of types.
	return &logical.Call{Place: at, Name: function.Canonical, Args: []logical.Expr{x, textConstant(at, string(shape))}, DataType: t}
}

func canonicalItems(items []logical.Item) []logical.Item {
	items = slices.Clone(items)
	for i := range items {
		items[i].Expr = canonical(items[i].Expr)
	}
	return items
}

// equatable returns strings that are equal if two nested values are. It returns other operands as they are.
func equatable(x, y logical.Expr) (logical.Expr, logical.Expr) {
	t, ok := commonType(x.Type(), y.Type())
	if !ok || !hasCanonicalForm(t) {
		return x, y
	}
	left, right, err := convertBoth(x, y, t)
	if err != nil {
		return x, y // The caller reports that their types differ.
	}
	return equalityKey(left, t), equalityKey(right, t)
}

// equalityKey returns a string that is the same for equal values of a nested type. It returns other values as they are.
func equalityKey(x logical.Expr, t table.Type) logical.Expr {
	if !hasCanonicalForm(t) {
		return x
	}
	return asText(canonicalAs(x, t))
}

// hasShape reports whether a type is a row, a map, or an array of rows, maps or arrays. The text of such a value decides
// neither equality nor order.
func hasShape(t table.Type) bool { return t.Shape != nil || t.Element != nil && t.Element.Shape != nil }

// lacksOrder reports whether the values of a type cannot be sorted.
func lacksOrder(t table.Type) bool { return t.Kind == table.JSON || hasShape(t) }

// noOrder returns the error for a sort key of such a type.
func noOrder(at parse.Place, key string, t table.Type) error {
	if hasShape(t) {
		return parse.Errorf(at, key, "is of the nested type %s, which cannot be sorted", t.Declaration()).Instead("sort by its fields or elements").
			WithState(parse.UndefinedFunction)
	}
	return parse.Errorf(at, key, "is JSON, which cannot be sorted").Instead("cast it to text").WithState(parse.UndefinedFunction)
}

// cannotEquate reports whether any operand is nested, although their common type t has no canonical form.
func cannotEquate(t table.Type, operands ...logical.Expr) bool {
	return !hasCanonicalForm(t) && slices.ContainsFunc(operands, func(x logical.Expr) bool { return hasShape(x.Type()) })
}

// noEquality returns the error for an operation that compares values for which [cannotEquate] is true.
func noEquality(at parse.Place, word string, operands ...logical.Expr) error {
	return parse.Errorf(at, word, "cannot compare values of the types (%s)", describeTypes(operands)).
		Instead("cast them to one type without jsonb and interval, or to text").WithState(parse.UndefinedFunction)
}

// nestedNullIf binds nullif(x, y) for arguments of the nested type t.
func nestedNullIf(at parse.Place, x, y logical.Expr, t table.Type) logical.Expr {
	equal := logical.BoolCall(at, "=", equalityKey(x, t), equalityKey(y, t))
	return &logical.Case{Place: at, When: []logical.When{{If: equal, Then: logical.NullOf(t)}}, Else: x, DataType: t}
}
