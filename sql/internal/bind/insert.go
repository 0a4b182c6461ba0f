package bind

import (
	"context"
	"slices"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
)

// droppedOrder is the ORDER BY clause of a subquery, which normally has no effect on the order of the outer query.
type droppedOrder struct {
	query *parse.Query
	sort  *logical.Sort
	// result is the plan of the subquery. Its input has the columns of the sort's input.
	result *logical.Project
}

// OrderedInsert binds the query of an INSERT, which selects expressions from one subquery. If that subquery is bounded and
// has an ORDER BY clause, the result is sorted in the same order.
func OrderedInsert(ctx context.Context, q *parse.Query, c Catalog) (logical.Node, error) {
	p := newBinder(ctx, c)
	n, err := p.query(q)
	if err != nil {
		return nil, err
	}
	dropped := p.dropped
	outer, isProject := n.(*logical.Project)
	if !isProject || dropped.query == nil || dropped.query != onlySubquery(q) || outer.Input != logical.Node(dropped.result) ||
		len(dropped.sort.Keys) == 0 || logical.HasUnboundedInput(n) {
		return n, nil
	}
	// The subquery's result is a prefix of its input, so the outer expressions are valid over that input too.
	rows := &logical.Project{Input: dropped.result.Input, Items: slices.Clone(outer.Items)}
	sort := &logical.Sort{Place: dropped.sort.Place, Input: rows, Limit: -1, Visible: len(outer.Items)}
	columns := logical.Identity(rows.Input.Columns())
	for _, k := range dropped.sort.Keys {
		rows.Items = append(rows.Items, columns[k.Column])
		k.Column = len(rows.Items) - 1
		sort.Keys = append(sort.Keys, k)
	}
	return sort, nil
}

// onlySubquery returns the subquery that is the whole FROM clause of q, or nil.
func onlySubquery(q *parse.Query) *parse.Query {
	if s, ok := q.Body.(*parse.Select); ok && len(s.From) == 1 {
		if d, ok := s.From[0].(*parse.Derived); ok {
			return d.Query
		}
	}
	return nil
}
