package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// groups is a step that groups, with its keys as the query has them.
type groups struct {
	*logical.Aggregate
	written []logical.Item
	sets    [][]int // nil: one with all keys
}

// group makes the step that groups n by keys, or by several sets of them.
func group(at parse.Place, n logical.Node, keys []logical.Item, sets [][]int, aggregates []*logical.AggregateCall) *groups {
	g := &groups{&logical.Aggregate{Place: at, Input: n, Keys: keys, Aggregates: aggregates}, keys, sets}
	if sets == nil {
		return g
	}
	s := &logical.Expand{Place: at, Input: n, Keys: keys, Sets: sets}
	columns, width := logical.Identity(s.Columns()), len(n.Columns())
	g.Input, g.Keys = s, columns[width:width+len(keys)+1]
	if s.Total() {
		there := columns[len(columns)-1].Expr
		for i, a := range aggregates {
			c := *a
			if c.Filter = there; a.Filter != nil {
				c.Filter = logical.BoolCall(a.Place, "and", there, a.Filter)
			}
			g.Aggregates[i] = &c
		}
	}
	return g
}

// above makes an expression over the rows that were grouped one over the groups.
func (g *groups) above(e logical.Expr) (logical.Expr, error) {
	var err error
	columns := g.Columns()
	at := func(place parse.Place, i int) logical.Expr {
		return &logical.Column{Place: place, Index: i, Name: columns[i].Name, DataType: columns[i].Type, Optional: columns[i].Optional}
	}
	key := func(e logical.Expr) int {
		text := e.String()
		return slices.IndexFunc(g.written, func(k logical.Item) bool { return k.Expr.String() == text })
	}
	out := logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if c, ok := e.(*aggregateColumn); ok {
			return at(c.Place, len(g.Keys)+c.index), true
		}
		if c, ok := e.(*logical.Call); ok && c.Name == "grouping" {
			x, gErr := g.grouping(c, key)
			if gErr != nil && err == nil {
				err = gErr
			}
			return x, true
		}
		if _, ok := e.(*logical.Const); !ok {
			if i := key(e); i >= 0 {
				return at(logical.PlaceOf(e), i), true
			}
		}
		if c, ok := e.(*logical.Column); ok && err == nil {
			err = parse.Errorf(c.Place, c.Name, "is neither grouped by nor in an aggregate: a group may have several of it").Instead("add it to GROUP BY, or write min(%s)", c.Name)
		}
		return e, false
	})
	return out, err
}

// grouping is a number with a bit for each argument, the last one's least, which is 1 where the group's set lacks it.
func (g *groups) grouping(c *logical.Call, key func(logical.Expr) int) (logical.Expr, error) {
	var keys []int
	for _, a := range c.Args {
		i := key(a)
		if i < 0 {
			return c, parse.Errorf(logical.PlaceOf(a), a.String(), "is nothing that is grouped by").Instead("write grouping(…) with what stands behind GROUP BY")
		}
		keys = append(keys, i)
	}
	if g.sets == nil {
		return logical.Integer(c.Place, 0), nil
	}
	out := &logical.Case{Place: c.Place, DataType: table.Int32.Of()}
	number := logical.Identity(g.Columns())[len(g.written)].Expr
	for i, set := range g.sets {
		bits := int64(0)
		for _, k := range keys {
			bits *= 2
			if !slices.Contains(set, k) {
				bits++
			}
		}
		out.When = append(out.When, logical.When{If: logical.BoolCall(c.Place, "=", number, logical.Integer(c.Place, int64(i))), Then: logical.Integer(c.Place, bits)})
	}
	return out, nil
}

// maxSets is how many sets of keys a GROUP BY has at most.
const maxSets = 512

// sets are those of a GROUP BY, each of several parts with each of the others.
func (s *scope) sets(by []parse.Group, items []logical.Item) (keys []logical.Item, sets [][]int, err error) {
	sets, several := [][]int{nil}, false
	for _, g := range by {
		var own [][]int
		for _, exprs := range g.Sets {
			var set []int
			for _, e := range exprs {
				k, err := s.key(e, items)
				if err != nil {
					return nil, nil, err
				}
				i := slices.IndexFunc(keys, func(other logical.Item) bool { return other.Expr.String() == k.Expr.String() })
				if i < 0 {
					i, keys = len(keys), append(keys, k)
				}
				set = append(set, i)
			}
			own = append(own, set)
		}
		switch several = several || g.Kind != ""; g.Kind {
		case "rollup":
			all := [][]int{nil}
			for i, set := range own {
				all = append(all, append(slices.Clone(all[i]), set...))
			}
			slices.Reverse(all)
			own = all
		case "cube":
			all := [][]int{nil}
			for _, set := range own {
				if len(all) > maxSets {
					break
				}
				for _, other := range all {
					all = append(all, append(slices.Clone(other), set...))
				}
			}
			own = all
		}
		if len(sets)*len(own) > maxSets {
			return nil, nil, parse.Errorf(g.Place, g.Kind, "makes more than %d sets of keys", maxSets).Instead("write GROUPING SETS with those that are wanted")
		}
		var product [][]int
		for _, a := range sets {
			for _, b := range own {
				product = append(product, append(slices.Clone(a), b...))
			}
		}
		sets = product
	}
	if !several {
		return keys, nil, nil
	}
	return keys, sets, nil
}

// key is an expression behind GROUP BY: a column, or else the name or the number of a result.
func (s *scope) key(e parse.Expr, items []logical.Item) (logical.Item, error) {
	var x logical.Expr
	i, ok, err := ordinal(e, len(items))
	if err != nil {
		return logical.Item{}, err
	}
	name, result := nameOf(e), ok
	switch {
	case ok:
		x, name = items[i].Expr, items[i].Name
	default:
		x, err = s.bind(e)
		if n, plain := e.(*parse.Name); plain && len(n.Parts) == 1 {
			if _, theirs := x.(*outer); err != nil || theirs {
				if at := slices.IndexFunc(items, func(i logical.Item) bool { return i.Name == n.Parts[0] }); at >= 0 {
					x, err, result = items[at].Expr, nil, true
				}
			}
		}
	}
	if err != nil {
		return logical.Item{}, err
	}
	if has[*aggregateColumn](x) {
		return logical.Item{}, parse.Errorf(e.At(), parse.Print(e), "is the result of an aggregate, by which nothing can be grouped").Instead("group by a column")
	}
	if err := known(e.At(), parse.Print(e), x); err != nil {
		return logical.Item{}, err
	}
	if result && has[*subqueryColumn](x) {
		return logical.Item{}, parse.Errorf(e.At(), parse.Print(e), "is the result of a query behind SELECT, by which nothing can be grouped").Instead("select it in a query behind FROM")
	}
	if x = settled(x); x.Type().Kind == table.JSON {
		return logical.Item{}, parse.Errorf(e.At(), parse.Print(e), "is JSON, by which nothing can be grouped").Instead("cast it to text")
	}
	return logical.Item{Expr: x, Name: name}, nil
}

// has reports whether an expression has a part of a type.
func has[T logical.Expr](e logical.Expr) (found bool) {
	logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		_, ok := e.(T)
		found = found || ok
		return e, false
	})
	return found
}
