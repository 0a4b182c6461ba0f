package bind

import (
	"fmt"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// ranked is a function with OVER in a query, whose expressions are not placed yet.
type ranked struct {
	parse.Place
	name      string
	partition []logical.Expr
	by        []logical.Expr
	keys      []logical.SortKey
}

// order places the expressions by which rows are divided and sorted. add gives the column of one.
func (r *ranked) order(add func(logical.Expr) (int, error)) (partition []int, keys []logical.SortKey, err error) {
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

// projectColumn is the place of an expression among the columns of p, which gets one where there is none. above makes expressions of the query ones over p's input.
func projectColumn(p *logical.Project, e logical.Expr, above func(logical.Expr) (logical.Expr, error)) (int, error) {
	x, err := above(e)
	if err != nil {
		return 0, err
	}
	if c, ok := x.(*logical.Column); ok {
		return c.Index, nil
	}
	p.Items = append(p.Items, logical.Item{Expr: settled(x), Name: "key"})
	return len(p.Items) - 1, nil
}

// rankColumn stands for the number that a ranked gives.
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
		return nil, parse.Errorf(e.Place, e.Name, "numbers the rows of a result, and stands only behind SELECT").Instead("select it in a query behind FROM, and write the condition around it")
	case len(e.Args) > 0 || e.Star || e.Filter != nil:
		return nil, parse.Errorf(e.Place, e.Name, "takes no arguments")
	case e.Over.Frame != "":
		return nil, parse.Errorf(e.Over.Place, e.Over.Frame, "means nothing for %s", e.Name).Instead("leave it out")
	}
	r := ranked{Place: e.Place, name: e.Name}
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

// numbered puts the steps above n that number its rows, and the numbers' columns into items. above makes expressions of the query ones over n.
func numbered(n logical.Node, all []ranked, items []logical.Item, above func(logical.Expr) (logical.Expr, error)) (logical.Node, error) {
	at := make([]*logical.Column, len(all))
	for i, r := range all {
		// What the rows are sorted by are columns of their own.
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
