package logical

import (
	"reflect"
	"slices"
)

// clone returns a copy of n whose fields and inputs can be replaced without changing n.
func clone(n Node) Node {
	c := reflect.New(reflect.TypeOf(n).Elem())
	c.Elem().Set(reflect.ValueOf(n).Elem())
	if u, ok := c.Interface().(*Union); ok {
		u.Inputs = slices.Clone(u.Inputs)
	}
	return c.Interface().(Node)
}

// MapInputs returns a copy of n in which each input is replaced by the result of f.
func MapInputs(n Node, f func(Node) Node) Node {
	n = clone(n)
	for _, in := range n.Children() {
		*in = f(*in)
	}
	return n
}

func mapped[T any](all []T, f func(T) T) []T {
	out := slices.Clone(all)
	for i, v := range out {
		out[i] = f(v)
	}
	return out
}

// RewriteExprs returns a copy of n in which each of its own expressions is replaced by the result of f. It does not
// descend into the inputs. The arguments of window functions are plain columns, and are left alone.
func RewriteExprs(n Node, f func(Expr) Expr) Node {
	optional := func(e Expr) Expr {
		if e == nil {
			return nil
		}
		return f(e)
	}
	item := func(i Item) Item { return Item{f(i.Expr), i.Name} }
	aggregate := func(a *AggregateCall) *AggregateCall {
		c := *a
		c.Arg, c.Filter = optional(a.Arg), optional(a.Filter)
		return &c
	}
	n = clone(n)
	switch n := n.(type) {
	case *Values:
		n.Rows = mapped(n.Rows, func(row []Expr) []Expr { return mapped(row, f) })
	case *Filter:
		n.Predicate = f(n.Predicate)
	case *TemporalFilter:
		n.Value, n.Bound, n.Unless = f(n.Value), f(n.Bound), optional(n.Unless)
	case *MaterializeExprs:
		n.Items = mapped(n.Items, item)
	case *WindowOrder:
		n.Key = mapped(n.Key, f)
	case *Project:
		n.Items = mapped(n.Items, item)
	case *Expand:
		n.Keys = mapped(n.Keys, item)
	case *Aggregate:
		n.Keys = mapped(n.Keys, item)
		n.Aggregates = mapped(n.Aggregates, aggregate)
	case *MatchRecognize: // Its conditions and measures are not over the input.
		n.Values = mapped(n.Values, func(v MatchValue) MatchValue {
			v.Arg = optional(v.Arg)
			if v.Aggregate != nil {
				v.Aggregate = aggregate(v.Aggregate)
			}
			return v
		})
	case *Join:
		n.LeftKeys, n.RightKeys, n.Residual = mapped(n.LeftKeys, f), mapped(n.RightKeys, f), optional(n.Residual)
	case *TableLookup: // Its other expressions do not refer to its input.
		n.LeftKeys, n.Residual = mapped(n.LeftKeys, f), optional(n.Residual)
	case *TemporalJoin:
		n.LeftKeys, n.RightKeys = mapped(n.LeftKeys, f), mapped(n.RightKeys, f)
	case *ExtremumFilter:
		n.Keys, n.Value = mapped(n.Keys, f), f(n.Value)
	case *ProjectSet:
		n.Functions = mapped(n.Functions, func(t *TableFunction) *TableFunction {
			c := *t
			c.Args = mapped(t.Args, f)
			return &c
		})
	}
	return n
}
