package physical

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// The optimizer merges the select list of a CTE into the projection of each reference. This file finds the expressions
// that several consumers of a shared node compute, and computes them once: that saves work, and it gives all references
// the same values of a volatile function.

// consumer identifies an input of a merged node, or the result of a statement.
type consumer struct {
	parent    *group
	position  int
	statement *reference
}

func (r *reference) consumer() consumer {
	if r.parent == nil {
		return consumer{statement: r}
	}
	return consumer{parent: r.parent.group, position: r.position}
}

// withCommonExpressions returns the merged node of a group, followed by a projection that appends the expressions which
// several of its consumers compute, if there are any.
func (s *sharer) withCommonExpressions(g *group) *relation {
	if g.extended != nil {
		return g.extended
	}
	merged := s.merged(g)
	g.extended = merged
	if len(g.members) == 1 {
		return merged
	}
	first := map[int]consumer{}
	common := map[int]bool{}
	s.eachComputed(g, func(r, _ *reference, _ logical.Expr, value int, _ bool) bool {
		if c, seen := first[value]; !seen {
			first[value] = r.consumer()
		} else if c != r.consumer() {
			common[value] = true
		}
		return true
	})
	items := logical.Identity(merged.columns)
	added := map[int]bool{}
	s.eachComputed(g, func(r, input *reference, e logical.Expr, value int, always bool) bool {
		if added[value] || !common[value] {
			return !added[value]
		}
		if len(logical.BuildsOf(e)) > 0 { // The stage that it reads may itself be one of the consumers.
			return true
		}
		if logical.Volatile(e) {
			// Only the call itself is moved. Within a larger expression, it would be evaluated once for each such one.
			if len(operandsOf(e)) > 0 {
				return true
			}
		} else if !always || input != r { // An expression that may fail must not be evaluated for additional rows.
			return true
		}
		items = append(items, logical.Item{Expr: translate(e, r, merged), Name: fmt.Sprintf("expr%d", len(added)+1)})
		added[value] = true
		return false
	})
	if len(added) > 0 {
		g.extended = new(s.relate(&logical.Project{Input: merged.node, Items: items}, g.members[0].class, []*relation{merged}))
	}
	return g.extended
}

// commonValues returns the value numbers of the columns that withCommonExpressions appends.
func (s *sharer) commonValues(g *group) []int {
	return s.withCommonExpressions(g).values[len(g.merged.values):]
}

// eachComputed calls f for the calls and CASE expressions in the projections above the members of a group, from the top
// of each expression down for as long as f returns true. input is the child of the projection, and always indicates that
// the expression is evaluated for every row.
func (s *sharer) eachComputed(g *group, f func(member, input *reference, e logical.Expr, value int, always bool) bool) {
	for _, member := range g.members {
		for _, p := range member.projections {
			input := p.children[0]
			var visit func(e logical.Expr, always bool)
			visit = func(e logical.Expr, always bool) {
				if computes(e) && f(member, input, e, s.valueIn(input, e), always) {
					for i, operand := range operandsOf(e) {
						visit(operand, always && (i == 0 || !shortCircuits(e)))
					}
				}
			}
			for _, item := range p.node.(*logical.Project).Items {
				visit(item.Expr, true)
			}
		}
	}
}

func computes(e logical.Expr) bool {
	_, column := e.(*logical.Column)
	return !column && !logical.IsConst(e)
}

// shortCircuits reports whether an expression may evaluate operands after the first one for only some rows.
func shortCircuits(e logical.Expr) bool {
	call, ok := e.(*logical.Call)
	return !ok || slices.Contains([]string{"and", "or", "coalesce", "in"}, call.Name)
}

// valueIn returns the value number of an expression over the columns of a reference.
func (s *sharer) valueIn(r *reference, e logical.Expr) int {
	if r.computed == nil {
		r.computed = map[logical.Expr]int{}
	}
	return s.memoized(e, r.values, r.computed)
}

// translateItem is translate for an item of a projection. It uses the common expressions that to has as columns.
func (s *sharer) translateItem(e logical.Expr, from *reference, to *relation) logical.Expr {
	common := s.commonValues(from.core.group)
	if len(common) == 0 {
		return translate(e, from, to)
	}
	return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if !computes(e) {
			return translate(e, from, to), true
		}
		value := s.valueIn(from, e)
		if !slices.Contains(common, value) {
			return e, false
		}
		i := slices.Index(to.values, value)
		c := to.columns[i]
		return &logical.Column{Place: logical.PlaceOf(e), Index: i, Name: c.Name, DataType: c.Type, Optional: c.Optional}, true
	})
}

// volatile reports whether a reference, or a projection above it, calls a volatile function.
func (r *reference) volatile() bool {
	for _, r := range append([]*reference{r}, r.projections...) {
		var all []logical.Expr
		switch n := r.node.(type) {
		case *logical.Values:
			all = slices.Concat(n.Rows...)
		case *logical.Filter:
			all = append(all, n.Predicate)
		case *logical.Project:
			for _, item := range n.Items {
				all = append(all, item.Expr)
			}
		}
		if slices.ContainsFunc(all, logical.Volatile) {
			return true
		}
	}
	return false
}
