package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// dropDependentKeys removes the grouping keys that the other keys determine, so that they are neither hashed nor compared.
// Such a key is computed once for each group if possible, and otherwise becomes an aggregate. One key always remains,
// because an aggregation without keys has a row even without input.
func dropDependentKeys(original *logical.Aggregate) logical.Node {
	if len(original.Keys) < 2 {
		return original
	}
	a := withInlinedProjection(original)
	d, in := dependenciesOf(a.Input)
	g := &groupKeys{dependencies: d, exprs: exprsOf(a.Keys), kept: logical.AllColumns(a)[:len(a.Keys)]}
	g.values = d.exprs(in, g.exprs)
	g.drop(func(key int) bool { return g.computed(key) != nil })
	g.drop(func(key int) bool { return !isInteger(g.exprs[key].Type()) && g.determined(key) }) // Integers are the best keys.
	g.drop(g.determined)
	if len(g.kept) == len(a.Keys) {
		return original
	}
	out := &logical.Aggregate{Place: a.Place, Input: a.Input}
	for _, key := range g.kept {
		out.Keys = append(out.Keys, a.Keys[key])
	}
	keys := logical.Identity(out.Columns())
	var results []logical.Expr
	for key, e := range g.exprs {
		if computed := g.computed(key); computed != nil {
			results = append(results, logical.Substitute(computed, keys))
		} else if name := onlyValue(e.Type()); name != "" {
			results = append(results, addCall(out, &logical.AggregateCall{Place: a.Place, Name: name, Arg: e, DataType: e.Type()}))
		} else {
			return original
		}
	}
	for _, call := range a.Aggregates {
		results = append(results, addCall(out, call))
	}
	return projectAs(out, results, original.Columns())
}

// withInlinedProjection merges the projection below an aggregation into it, unless it would compute an expression twice.
func withInlinedProjection(a *logical.Aggregate) *logical.Aggregate {
	p, ok := a.Input.(*logical.Project)
	if !ok {
		return a
	}
	used := make([]bool, len(p.Items))
	repeats := false
	out := logical.RewriteExprs(a, func(e logical.Expr) logical.Expr {
		logical.VisitColumns(e, func(c *logical.Column) {
			_, plain := p.Items[c.Index].Expr.(*logical.Column)
			repeats = repeats || used[c.Index] && !plain
			used[c.Index] = true
		})
		return logical.Substitute(e, p.Items)
	}).(*logical.Aggregate)
	if repeats {
		return a
	}
	out.Input = p.Input
	return out
}

// groupKeys are the keys of an aggregation, with the positions of those that are still needed.
type groupKeys struct {
	*dependencies
	exprs  []logical.Expr
	values []attribute
	kept   []int
}

// drop tries to do without each key in turn.
func (g *groupKeys) drop(redundant func(key int) bool) {
	for i := len(g.kept) - 1; i >= 0 && len(g.kept) > 1; i-- {
		key := g.kept[i]
		g.kept = slices.Delete(g.kept, i, i+1)
		if !redundant(key) {
			g.kept = slices.Insert(g.kept, i, key)
		}
	}
}

// computed returns a key as an expression over the keys that are kept, or nil.
func (g *groupKeys) computed(key int) logical.Expr {
	if i := slices.IndexFunc(g.kept, func(k int) bool { return g.values[k] == g.values[key] }); i >= 0 {
		return &logical.Column{Index: i}
	}
	if constant := g.constants[g.values[key]]; constant != nil {
		return constant
	}
	complete := !callsUDF(g.exprs[key])
	result := logical.Transform(g.exprs[key], func(e logical.Expr) (logical.Expr, bool) {
		i := slices.IndexFunc(g.kept, func(k int) bool { return sameExpr(e, g.exprs[k]) })
		if i >= 0 && equalMeansIdentical(e.Type()) && !logical.IsConst(e) { // Some functions require constant arguments.
			return &logical.Column{Index: i}, true
		}
		_, column := e.(*logical.Column)
		complete = complete && !column
		return e, false
	})
	if !complete {
		return nil
	}
	return result
}

// determined reports whether an aggregate can supply a key, because it has one value in each group of the kept keys.
func (g *groupKeys) determined(key int) bool {
	return onlyValue(g.exprs[key].Type()) != "" && g.determine(attributes{columns: g.values}.at(g.kept), g.values[key])
}

// onlyValue names an aggregate that returns the value which all rows of a group have, or returns "".
func onlyValue(t table.Type) string {
	switch t.Kind {
	case table.Bool:
		return "bool_and"
	case table.Int16, table.Int32, table.Int64, table.Decimal, table.Float32, table.Float64, table.Text, table.Date, table.Timestamp, table.Instant:
		return "min"
	}
	return ""
}
