package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// manyRows is the number of rows from which it can pay to add an operator that saves work on each.
const manyRows = 10_000

// rewriteNodes replaces each node of one type by the result of f, from the leaves up. It modifies the plan.
func rewriteNodes[N logical.Node](n logical.Node, f func(N) logical.Node) logical.Node {
	for _, in := range n.Children() {
		*in = rewriteNodes(*in, f)
	}
	if n, ok := n.(N); ok {
		return f(n)
	}
	return n
}

// nodesOf returns the nodes of one type in a plan.
func nodesOf[N logical.Node](n logical.Node) (all []N) {
	logical.Walk(n, func(n logical.Node) {
		if n, ok := n.(N); ok {
			all = append(all, n)
		}
	})
	return all
}

// eachExpr calls f for each expression of a plan.
func eachExpr(n logical.Node, f func(logical.Expr)) {
	logical.Walk(n, func(n logical.Node) {
		if scan, ok := n.(*logical.Scan); ok {
			for _, p := range scan.Predicates {
				f(p.Expr)
			}
		}
		logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
			f(e)
			return e
		})
	})
}

// projectAs returns a projection that computes the given columns.
func projectAs(input logical.Node, values []logical.Expr, columns []table.Column) *logical.Project {
	p := &logical.Project{Input: input}
	for i, e := range values {
		if c, ok := e.(*logical.Column); ok {
			e = &logical.Column{Place: c.Place, Index: c.Index, Name: c.Name, DataType: c.DataType, Optional: columns[i].Optional}
		}
		p.Items = append(p.Items, logical.Item{Expr: e, Name: columns[i].Name})
	}
	return p
}

func exprsOf(items []logical.Item) []logical.Expr {
	all := make([]logical.Expr, len(items))
	for i, item := range items {
		all[i] = item.Expr
	}
	return all
}

// references returns a reference to each column of n.
func references(n logical.Node) []logical.Expr { return exprsOf(logical.Identity(n.Columns())) }

// addCall returns the result of a call in an aggregation, to which it adds the call unless it has an equal one.
func addCall(a *logical.Aggregate, call *logical.AggregateCall) logical.Expr {
	i := slices.IndexFunc(a.Aggregates, func(other *logical.AggregateCall) bool { return sameCall(call, other) })
	if i < 0 {
		i = len(a.Aggregates)
		a.Aggregates = append(a.Aggregates, call)
	}
	return &logical.Column{Index: len(a.Keys) + i, Name: call.Name, DataType: call.DataType, Optional: call.Name != "count"}
}

// sameCall reports whether two aggregates are known to have the same result.
func sameCall(a, b *logical.AggregateCall) bool {
	return a.Name == b.Name && a.Distinct == b.Distinct && a.UDF == nil && b.UDF == nil && a.DirectArg == b.DirectArg &&
		slices.Equal(a.OrderBy, b.OrderBy) && a.DataType.Equal(b.DataType) && sameExpr(a.Arg, b.Arg) && sameExpr(a.Filter, b.Filter)
}

// sameExpr reports whether two expressions, which may be nil but not volatile, are known to have the same values.
func sameExpr(a, b logical.Expr) bool {
	switch a := a.(type) {
	case *logical.Column:
		b, ok := b.(*logical.Column)
		return ok && a.Index == b.Index
	case *logical.Const:
		return logical.IsConst(b) && a.DataType.Equal(b.Type()) && a.String() == b.String()
	case *logical.Call:
		b, ok := b.(*logical.Call)
		return ok && a.Name == b.Name && a.Build == b.Build && a.UDF == nil && b.UDF == nil && a.DataType.Equal(b.DataType) &&
			slices.EqualFunc(a.Args, b.Args, sameExpr)
	case *logical.Case:
		b, ok := b.(*logical.Case)
		return ok && a.DataType.Equal(b.DataType) && sameExpr(a.Else, b.Else) &&
			slices.EqualFunc(a.When, b.When, func(a, b logical.When) bool { return sameExpr(a.If, b.If) && sameExpr(a.Then, b.Then) })
	}
	return a == nil && b == nil
}

func indexOfExpr(all []logical.Expr, e logical.Expr) int {
	return slices.IndexFunc(all, func(other logical.Expr) bool { return sameExpr(e, other) })
}

// callsUDF reports whether an expression calls a user-defined function, which need not be deterministic.
func callsUDF(e logical.Expr) (calls bool) {
	logical.Visit(e, func(e logical.Expr) {
		c, ok := e.(*logical.Call)
		calls = calls || ok && c.UDF != nil
	})
	return calls
}

func isInteger(t table.Type) bool {
	return t.Kind == table.Int16 || t.Kind == table.Int32 || t.Kind == table.Int64
}

// equalMeansIdentical reports whether no function can tell equal values of a type apart, unlike 1.0 and 1.00, or 0 and -0.
func equalMeansIdentical(t table.Type) bool {
	switch t.Kind {
	case table.Bool, table.Text, table.Bytes, table.UUID, table.Date, table.Timestamp, table.Instant:
		return true
	}
	return isInteger(t)
}

// dependsOnEquality reports whether an expression has the same value for all rows whose columns are equal.
func dependsOnEquality(e logical.Expr) bool {
	only := !callsUDF(e)
	logical.VisitColumns(e, func(c *logical.Column) { only = only && equalMeansIdentical(c.DataType) })
	return only
}
