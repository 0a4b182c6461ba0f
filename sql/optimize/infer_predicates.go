package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// inferPredicates derives transitive predicates: from a.k = b.k and a.k > 5 it derives b.k > 5, and pushes that down.
// It only filters a side whose unmatched rows the join drops.
func inferPredicates(n logical.Node) logical.Node {
	if j, ok := n.(*logical.Join); ok {
		left, right := restrictions(j.Left), restrictions(j.Right)
		c := *j
		if inferred := transferRestrictions(right, left, j.RightKeys, j.LeftKeys); len(inferred) > 0 && dropsUnmatchedLeft(j) {
			c.Left = push(j.Left, predicatesOf(inferred, j.Left))
		}
		if inferred := transferRestrictions(left, right, j.LeftKeys, j.RightKeys); len(inferred) > 0 && j.Kind != logical.Right &&
			j.Kind != logical.Full {
			c.Right = push(j.Right, predicatesOf(inferred, j.Right))
		}
		n = &c
	}
	return logical.MapInputs(n, inferPredicates)
}

func dropsUnmatchedLeft(j *logical.Join) bool {
	return j.Kind == logical.Inner || j.Kind == logical.Semi || j.Kind == logical.Right
}

// restriction is a comparison of a column with constants that holds for all rows of a node.
type restriction struct {
	column int
	// test has the column as its first argument, at a position that may be out of date.
	test *logical.Call
}

func (r restriction) equal(o restriction) bool {
	return r.column == o.column && r.test.Name == o.test.Name &&
		slices.EqualFunc(r.test.Args[1:], o.test.Args[1:], func(a, b logical.Expr) bool { return a.String() == b.String() })
}

// maxRestrictions bounds how many restrictions are tracked for a node, and with it the planning time.
const maxRestrictions = 64

// restrictions returns what is known about the columns of n.
func restrictions(n logical.Node) (all []restriction) {
	through := func(in logical.Node, items []logical.Item) {
		for _, r := range restrictions(in) {
			for i, item := range items {
				if c, ok := item.Expr.(*logical.Column); ok && c.Index == r.column {
					all = append(all, restriction{i, r.test})
				}
			}
		}
	}
	switch n := n.(type) {
	case *logical.Watermark:
		all = restrictions(n.Input)
	case *logical.Project:
		through(n.Input, n.Items)
	case *logical.Aggregate:
		through(n.Input, n.Keys)
	case *logical.Filter:
		all = restrictions(n.Input)
		for _, p := range logical.Conjuncts(n.Predicate) {
			if r, ok := restrictionOf(p); ok {
				all = append(all, r)
			}
		}
	case *logical.Join:
		all = joinRestrictions(n)
	}
	return all[:min(len(all), maxRestrictions)]
}

func joinRestrictions(j *logical.Join) (all []restriction) {
	left, right := restrictions(j.Left), restrictions(j.Right)
	if j.Kind == logical.Inner || j.Kind == logical.Semi {
		left, right = append(left, transferRestrictions(right, left, j.RightKeys, j.LeftKeys)...),
			append(right, transferRestrictions(left, right, j.LeftKeys, j.RightKeys)...)
	}
	if j.Kind != logical.Right && j.Kind != logical.Full {
		all = left
	}
	if len(right) > 0 && (j.Kind == logical.Inner || j.Kind == logical.Right) {
		width := len(j.Left.Columns())
		for _, r := range right {
			all = append(all, restriction{width + r.column, r.test})
		}
	}
	return all
}

func restrictionOf(e logical.Expr) (restriction, bool) {
	c, ok := e.(*logical.Call)
	if !ok || !slices.Contains([]string{"=", "<>", "<", "<=", ">", ">=", "in"}, c.Name) {
		return restriction{}, false
	}
	if mirrored := mirroredComparisons[c.Name]; mirrored != "" && logical.IsConst(c.Args[0]) {
		c = &logical.Call{Place: c.Place, Name: mirrored, Args: []logical.Expr{c.Args[1], c.Args[0]}, DataType: c.DataType}
	}
	column, ok := c.Args[0].(*logical.Column)
	if !ok || slices.ContainsFunc(c.Args[1:], func(a logical.Expr) bool { return !logical.IsConst(a) }) {
		return restriction{}, false
	}
	return restriction{column.Index, c}, true
}

var mirroredComparisons = map[string]string{"=": "=", "<>": "<>", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// transferRestrictions returns the restrictions on the keys of one side as restrictions on the other side, except those
// known there.
func transferRestrictions(from, known []restriction, fromKeys, toKeys []logical.Expr) (inferred []restriction) {
	for i := range fromKeys {
		source, ok := fromKeys[i].(*logical.Column)
		target, isColumn := toKeys[i].(*logical.Column)
		if !ok || !isColumn {
			continue
		}
		for _, r := range from {
			next := restriction{target.Index, r.test}
			if r.column == source.Index && !slices.ContainsFunc(known, next.equal) && !slices.ContainsFunc(inferred, next.equal) {
				inferred = append(inferred, next)
			}
		}
	}
	return inferred
}

func predicatesOf(all []restriction, n logical.Node) (predicates []logical.Expr) {
	columns := logical.Identity(n.Columns())
	for _, r := range all {
		c := *r.test
		c.Args = append([]logical.Expr{columns[r.column].Expr}, c.Args[1:]...)
		predicates = append(predicates, &c)
	}
	return predicates
}
