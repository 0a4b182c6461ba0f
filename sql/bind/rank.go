package bind

import (
	"fmt"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// windowSpec is a window definition whose expressions have no columns yet.
type windowSpec struct {
	parse.Place
	name      string
	partition []logical.Expr
	by        []logical.Expr
	keys      []logical.SortKey
}

// order returns the partition and sort keys as columns. add returns the column of an expression.
func (r *windowSpec) order(add func(logical.Expr) (int, error)) (partition []int, keys []logical.SortKey, err error) {
	for _, e := range r.partition {
		c, err := add(e)
		if err != nil {
			return nil, nil, err
		}
		partition = append(partition, c)
	}
	for i, e := range r.by {
		k := r.keys[i]
		if k.Column, err = add(e); err != nil {
			return nil, nil, err
		}
		keys = append(keys, k)
	}
	return partition, keys, nil
}

// projectColumn returns the position of an expression in p, and adds it if necessary. above rewrites the query's
// expressions over the input of p.
func projectColumn(p *logical.Project, e logical.Expr, above func(logical.Expr) (logical.Expr, error)) (int, error) {
	x, err := above(e)
	if err != nil {
		return 0, err
	}
	if c, ok := x.(*logical.Column); ok {
		return c.Index, nil
	}
	p.Items = append(p.Items, logical.Item{Expr: typedAsText(x), Name: "key"})
	return len(p.Items) - 1, nil
}

// rankColumn is a placeholder for the result of a ranking function.
type rankColumn struct {
	parse.Place
	index int
	name  string
}

func (c *rankColumn) Type() table.Type { return table.Int64.Of() }
func (c *rankColumn) String() string   { return fmt.Sprintf("%s over %d", c.name, c.index) }

func (s *scope) rank(e *parse.Call) (logical.Expr, error) {
	switch {
	case s.ranks == nil:
		return nil, parse.Errorf(e.Place, e.Name, "is a window function, which is allowed only in the SELECT list and ORDER BY").
			Instead("select it in a subquery in FROM, and filter the result").WithState(parse.WindowingError)
	case len(e.Args) > 0 || e.Star || e.Filter != nil:
		return nil, parse.Errorf(e.Place, e.Name, "takes no arguments").WithState(parse.UndefinedFunction)
	case e.Over.Frame != "":
		return nil, parse.Errorf(e.Over.Place, e.Over.Frame, "does not apply to %s", e.Name).Instead("remove it")
	}
	r := windowSpec{Place: e.Place, name: e.Name}
	if err := s.window(e, &r); err != nil {
		return nil, err
	}
	*s.ranks = append(*s.ranks, r)
	return &rankColumn{e.Place, len(*s.ranks) - 1, e.Name}, nil
}

func sortKey(column int, o parse.Order) logical.SortKey {
	k := logical.SortKey{Column: column, Descending: o.Descending, NullsFirst: o.Descending}
	if o.Nulls != "" {
		k.NullsFirst = o.Nulls == "first"
	}
	return k
}

// addRank adds the nodes that compute ranking functions above n, and replaces their placeholders in items. above
// rewrites the query's expressions over n.
func addRank(n logical.Node, all []windowSpec, items []logical.Item, above func(logical.Expr) (logical.Expr, error)) (logical.Node, error) {
	at := make([]*logical.Column, len(all))
	for i, r := range all {
		// The sort keys become columns of their own.
		p := &logical.Project{Input: n, Items: logical.Identity(n.Columns())}
		rank := &logical.Rank{Place: r.Place, Input: p, Name: r.name}
		var err error
		if rank.Partition, rank.Keys, err = r.order(func(e logical.Expr) (int, error) { return projectColumn(p, e, above) }); err != nil {
			return nil, err
		}
		n = rank
		at[i] = &logical.Column{Place: r.Place, Index: len(n.Columns()) - 1, Name: r.name, DataType: table.Int64.Of()}
	}
	for i := range items {
		items[i].Expr = logical.Transform(items[i].Expr, func(e logical.Expr) (logical.Expr, bool) {
			if c, ok := e.(*rankColumn); ok {
				return at[c.index], true
			}
			return e, false
		})
	}
	return n, nil
}
