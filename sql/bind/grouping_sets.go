package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// groups is an aggregation with its keys as the query wrote them.
type groups struct {
	*logical.Aggregate
	written []logical.Item
	sets    [][]int // nil means one set with all keys
	input   []scopedColumn
}

// group returns the aggregation of n by keys, or by grouping sets of them.
func group(at parse.Place, n logical.Node, keys []logical.Item, sets [][]int, aggregates []*logical.AggregateCall) *groups {
	g := &groups{Aggregate: &logical.Aggregate{Place: at, Input: n, Keys: canonicalItems(keys), Aggregates: aggregates}, written: keys, sets: sets}
	if sets == nil {
		return g
	}
	s := &logical.Expand{Place: at, Input: n, Keys: canonicalItems(keys), Sets: sets}
	columns := logical.Identity(s.Columns())
	width := len(n.Columns())
	g.Input = s
	g.Keys = columns[width : width+len(keys)+1]
	if s.Total() {
		there := columns[len(columns)-1].Expr
		for i, a := range aggregates {
			c := *a
			c.Filter = there
			if a.Filter != nil {
				c.Filter = logical.BoolCall(a.Place, "and", there, a.Filter)
			}
			g.Aggregates[i] = &c
		}
	}
	return g
}

// overGroups rewrites an expression over the input rows as one over the groups.
func (g *groups) overGroups(e logical.Expr) (logical.Expr, error) {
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
		// A constant is a key only if a grouping set refers to its position in the SELECT list.
		if _, ok := e.(*logical.Const); !ok || g.sets != nil && slices.ContainsFunc(g.written, func(k logical.Item) bool { return k.Expr == e }) {
			if i := key(e); i >= 0 {
				return at(logical.PlaceOf(e), i), true
			}
		}
		if c, ok := e.(*logical.Column); ok && err == nil {
			if i, path := g.rowOf(c); i >= 0 {
				x := at(c.Place, i)
				for j := 0; j < len(path) && err == nil; j++ {
					x, err = member(c.Place, x, textConstant(c.Place, path[j]), true)
				}
				return x, true
			}
			name := logical.DisplayName(c.Name)
			err = parse.Errorf(c.Place, name, "must appear in GROUP BY or be used in an aggregate function").
				Instead("add it to GROUP BY, or write min(%s)", name).WithState(parse.GroupingError)
		}
		return e, false
	})
	return out, err
}

// rowOf returns the key of which a column is a flattened field (see [Within]), and the names that lead from that key to
// the field. The key is -1 if there is none.
func (g *groups) rowOf(field *logical.Column) (key int, path []string) {
	for i, k := range g.written {
		row, ok := k.Expr.(*logical.Column)
		if !ok || !row.DataType.IsRow() || max(row.Index, field.Index) >= len(g.input) || g.input[row.Index].table != g.input[field.Index].table {
			continue
		}
		if rest, ok := strings.CutPrefix(field.Name, row.Name+Within); ok {
			return i, strings.Split(rest, Within)
		}
	}
	return -1, nil
}

// grouping binds grouping(…): a bit mask in which the last argument is the lowest bit, and a bit is 1 if the row's
// grouping set lacks that argument.
func (g *groups) grouping(c *logical.Call, key func(logical.Expr) int) (logical.Expr, error) {
	var keys []int
	for _, a := range c.Args {
		i := key(a)
		if i < 0 {
			return c, parse.Errorf(logical.PlaceOf(a), a.String(), "is not a grouping expression").
				Instead("the arguments of grouping(…) must appear in GROUP BY").WithState(parse.GroupingError)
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
		out.When = append(out.When, logical.When{If: logical.BoolCall(c.Place, "=", number, logical.Integer(c.Place, int64(i))),
			Then: logical.Integer(c.Place, bits)})
	}
	return out, nil
}

// maxSets is the greatest number of grouping sets in a GROUP BY clause.
const maxSets = 512

// sets returns the grouping sets of a GROUP BY clause, which are the cross product of its items.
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
		several = several || g.Kind != ""
		switch g.Kind {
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
			return nil, nil, parse.Errorf(g.Place, g.Kind, "expands to more than %d grouping sets", maxSets).
				Instead("list the sets that you need in GROUPING SETS").WithState(parse.StatementTooComplex)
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

// key binds an item of GROUP BY: an input expression, or else the name or number of an output column.
func (s *scope) key(e parse.Expr, items []logical.Item) (logical.Item, error) {
	var x logical.Expr
	i, ok, err := ordinal(e, len(items))
	if err != nil {
		return logical.Item{}, err
	}
	name, result := nameOf(e), ok
	switch {
	case ok:
		x = items[i].Expr
		name = items[i].Name
	default:
		x, err = s.bind(e)
		_, theirs := x.(*correlated)
		at := s.outputIndex(items, e)
		onlyExact := at >= 0 && s.p.strictPostgres() && isNamed(e, items[at].Name) && !s.hasExactly(e)
		if onlyExact || at >= 0 && (err != nil || theirs) {
			x = items[at].Expr
			err = nil
			result = true
		}
	}
	if err != nil {
		return logical.Item{}, err
	}
	if containsExpr[*aggregateColumn](x) {
		return logical.Item{}, parse.Errorf(e.At(), parse.Print(e), "is an aggregate, which is not allowed in GROUP BY").
			Instead("group by a column").WithState(parse.GroupingError)
	}
	if err := checkEvaluatedBefore(e.At(), parse.Print(e), x); err != nil {
		return logical.Item{}, err
	}
	if result && containsExpr[*subqueryColumn](x) {
		return logical.Item{}, parse.Errorf(e.At(), parse.Print(e), "is a subquery in the SELECT list, which GROUP BY cannot refer to").
			Instead("select it in a subquery in FROM").WithState(parse.FeatureNotSupported)
	}
	if x = typedAsText(x); lacksEquality(x.Type()) {
		return logical.Item{}, parse.Errorf(e.At(), parse.Print(e), "is JSON, which cannot be a grouping key").Instead("cast it to text").
			WithState(parse.UndefinedFunction)
	}
	return logical.Item{Expr: x, Name: name}, nil
}

// containsExpr reports whether an expression contains a subexpression of type T.
func containsExpr[T logical.Expr](e logical.Expr) (found bool) {
	logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		_, ok := e.(T)
		found = found || ok
		return e, false
	})
	return found
}
