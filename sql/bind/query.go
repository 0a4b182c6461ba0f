package bind

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// ErrNoTable is returned by a [Catalog] for a name that it does not know.
var ErrNoTable = errors.New("there is no such table")

// Catalog resolves the names of tables and views.
type Catalog interface {
	// Table returns the table that has a name.
	Table(ctx context.Context, name []string) (logical.Table, error)
	// Files returns a table over the files at a path. If the format has no types, the columns in known are read as the
	// given kind, which is text or numeric.
	Files(ctx context.Context, path string, known map[string]table.Kind) (logical.Table, error)
	// View returns the view that has a name, or nil. A view cannot see the CTEs of the query that uses it.
	View(name []string) *parse.CreateView
}

// maxNodes bounds the size of a plan. A CTE is bound once for each reference to it.
const maxNodes = 10_000

type binder struct {
	ctx     context.Context
	catalog Catalog
	with    map[string]*cte
	views   []*parse.CreateView // being bound
	hints   []*ttlHint          // of the SELECT that is being bound
	selects int
	sorted  map[*logical.Project][]logical.SortKey // the subqueries with an order, and their keys over the input of each
	parent  *scope                                 // the scope of the enclosing query
	level   int                                    // the number of enclosing queries
	files   map[any]logical.Table                  // by path, or by position in a CREATE TABLE, so that files are inspected once
	inPast  bool                                   // within a view that is read as of an earlier time
}

// cte is a CTE with the names that are visible to it.
type cte struct {
	parse.With
	with   map[string]*cte
	parent *scope
	level  int
	// recursive is set for a CTE of WITH RECURSIVE until it is first read. If it refers to itself, it then gets its rows.
	recursive bool
	rows      *workingTable
}

// Query returns the logical plan of a query as it is written, before optimization.
func Query(ctx context.Context, q *parse.Query, c Catalog) (logical.Node, error) {
	p := newBinder(ctx, c)
	n, err := p.inOrder(q, false) // The caller keeps the order of files, which needs no sort.
	if err != nil {
		return nil, err
	}
	return p.printable(p.inheritTimeOrder(q.Place, n))
}

// Unsorted is like [Query], for a caller that ignores the order of the rows.
func Unsorted(ctx context.Context, q *parse.Query, c Catalog) (logical.Node, error) {
	p := newBinder(ctx, c)
	n, err := p.unsorted(q)
	if err != nil {
		return nil, err
	}
	return p.printable(n)
}

func newBinder(ctx context.Context, c Catalog) *binder {
	return &binder{ctx: ctx, catalog: c, files: map[any]logical.Table{}, sorted: map[*logical.Project][]logical.SortKey{}}
}

func (p *binder) query(q *parse.Query) (logical.Node, error) {
	if inner, ok := q.Body.(*parse.Query); ok && q.With == nil && q.OrderBy == nil && q.Limit == nil && q.Offset == nil {
		return p.query(inner) // only parentheses
	}
	before := p.with
	defer func() { p.with = before }()
	for _, w := range q.With {
		with := map[string]*cte{}
		for k, v := range p.with {
			with[k] = v
		}
		with[w.Name] = &cte{With: w, with: p.with, parent: p.parent, level: p.level, recursive: q.Recursive}
		p.with = with
	}
	n, hidden, err := p.body(q.Body, q.OrderBy)
	if err != nil {
		return nil, err
	}
	if q.OrderBy == nil && q.Limit == nil && q.Offset == nil {
		return hidden.without(n), nil
	}
	sort := &logical.Sort{Place: q.Place, Input: n, Limit: -1, Visible: len(n.Columns()) - hidden.added}
	for i, o := range q.OrderBy {
		k := sortKey(hidden.keys[i], o)
		if t := n.Columns()[k.Column].Type; lacksOrder(t) {
			return nil, noOrder(o.At(), parse.Print(o.Expr), t)
		}
		sort.Keys = append(sort.Keys, k)
	}
	if sort.Limit, err = rowCount(q.Limit, "LIMIT", -1); err == nil {
		sort.Offset, err = rowCount(q.Offset, "OFFSET", 0)
	}
	if err != nil {
		return nil, err
	}
	if q.WithTies && sort.Limit >= 0 {
		rank := &logical.Rank{Place: q.Place, Input: n, Name: "rank", Keys: slices.Clone(sort.Keys)}
		last := logical.Bigint(q.Place, min(sort.Limit, 1)*(sort.Offset+sort.Limit))
		within := logical.BoolCall(q.Place, "<=", logical.Identity(rank.Columns())[len(n.Columns())].Expr, last)
		sort.Input = &logical.Filter{Input: rank, Predicate: within}
		sort.Limit = -1
	}
	return sort, nil
}

// unsorted binds a subquery, whose rows are not sorted. Its order decides LIMIT and OFFSET, and an outer query may inherit
// it: see [binder.inheritedOrder].
func (p *binder) unsorted(q *parse.Query) (logical.Node, error) {
	n, err := p.query(q)
	s, ok := n.(*logical.Sort)
	if !ok || err != nil {
		return n, err
	}
	if s.Keys == nil {
		s.Input, s.Keys = p.inheritedOrder(s.Input, true)
	}
	rows := s.Input
	if s.Limit >= 0 || s.Offset > 0 {
		rows, _ = numberRows(s)
	}
	result := &logical.Project{Input: rows, Items: logical.Identity(s.Columns())}
	p.sorted[result] = s.Keys
	return result, nil
}

// numberRows returns the rows of a sort in any order, with their position as an additional column.
func numberRows(n *logical.Sort) (logical.Node, logical.Item) {
	rank := &logical.Rank{Place: n.Place, Input: n.Input, Name: "row_number", Keys: n.Keys}
	number := logical.Identity(rank.Columns())[len(n.Input.Columns())]
	var wanted []logical.Expr
	if n.Limit >= 0 {
		wanted = append(wanted, logical.BoolCall(n.Place, "<=", number.Expr, logical.Bigint(n.Place, n.Offset+n.Limit)))
	}
	if n.Offset > 0 {
		wanted = append(wanted, logical.BoolCall(n.Place, ">", number.Expr, logical.Bigint(n.Place, n.Offset)))
	}
	return logical.WithFilter(rank, wanted), number
}

// rowCount returns the value of a LIMIT or OFFSET clause.
func rowCount(e parse.Expr, what string, none int64) (int64, error) {
	if e == nil {
		return none, nil
	}
	x, err := (&scope{clause: what}).bind(e)
	if err != nil {
		return 0, err
	}
	if cast, is := x.(*logical.Call); is && cast.Name == "cast" && isInteger(cast.DataType) && isInteger(cast.Args[0].Type()) {
		x = cast.Args[0]
	}
	c, ok := x.(*logical.Const)
	if ok && c.Null() {
		return none, nil
	}
	if !ok || !isInteger(c.DataType) || c.Value.Integers[0] < 0 {
		return 0, parse.Errorf(e.At(), parse.Print(e), "is not a valid row count").
			Instead("%s needs an integer constant that is not negative", what)
	}
	return min(c.Value.Integers[0], maxRows), nil
}

// maxRows exceeds any row count, and can be doubled without overflow.
const maxRows = 1 << 58

func tooLarge(at parse.Place) error {
	return parse.Errorf(at, "", "the query has more than %d parts, counting a CTE once for each reference", maxNodes).
		Instead("write an intermediate result to files first").WithState(parse.StatementTooComplex)
}

// order lists the columns by which a query is sorted. Those that are not selected are added after the others.
type order struct {
	keys  []int
	added int
}

// without removes the added columns from a query that is not sorted. DISTINCT ON may have added them.
func (o order) without(n logical.Node) logical.Node {
	if o.added == 0 {
		return n
	}
	return &logical.Project{Input: n, Items: logical.Identity(n.Columns())[:len(n.Columns())-o.added]}
}

func (p *binder) body(b parse.Body, by []parse.Order) (logical.Node, order, error) {
	p.selects++
	if p.selects > maxNodes {
		return nil, order{}, tooLarge(b.At())
	}
	if s, ok := b.(*parse.Select); ok {
		return p.hintedSelect(s, by)
	}
	var n logical.Node
	var err error
	switch b := b.(type) {
	case *parse.Query:
		n, err = p.unsorted(b)
	case *parse.Values:
		n, err = p.values(b)
	case *parse.Combined:
		n, err = p.setOperation(b)
	default:
		err = fmt.Errorf("bind: unexpected syntax node %T", b)
	}
	if err != nil {
		return nil, order{}, err
	}
	// The ORDER BY of a set operation sees only the names and numbers of the output columns.
	var o order
	columns := n.Columns()
	s := scopeOf("", columns)
	s.clause = "ORDER BY"
	for _, key := range by {
		if i, ok, err := ordinal(key.Expr, len(columns)); ok || err != nil {
			if err != nil {
				return nil, o, err
			}
			o.keys = append(o.keys, i)
			continue
		}
		x, err := s.bind(key.Expr)
		if err != nil {
			return nil, o, err
		}
		c, ok := x.(*logical.Column)
		if !ok {
			return nil, o, parse.Errorf(key.At(), parse.Print(key.Expr), "is not a column of the result").
				Instead("use the name or the number of a column").WithState(parse.UndefinedColumn)
		}
		o.keys = append(o.keys, c.Index)
	}
	return n, o, nil
}

// ordinal returns the column that a number in ORDER BY or GROUP BY refers to.
func ordinal(e parse.Expr, columns int) (int, bool, error) {
	n, ok := e.(*parse.Number)
	if !ok {
		return 0, false, nil
	}
	x, err := number(n, "")
	if err != nil {
		return 0, true, err
	}
	c := x.(*logical.Const)
	if !isInteger(c.DataType) || c.Value.Integers[0] < 1 || c.Value.Integers[0] > int64(columns) {
		return 0, true, parse.Errorf(n.Place, n.Text, "is not a position in the SELECT list").Instead("the list has %d columns", columns).
			WithState(parse.InvalidColumnReference)
	}
	return int(c.Value.Integers[0]) - 1, true, nil
}

// distinct removes duplicate rows.
func distinct(at parse.Place, n logical.Node) (logical.Node, error) {
	keys := logical.Identity(n.Columns())
	for _, k := range keys {
		if lacksEquality(k.Type()) {
			return nil, parse.Errorf(at, k.Name, "is JSON, which has no equality").Instead("cast it to text").WithState(parse.UndefinedFunction)
		}
	}
	return &logical.Aggregate{Place: at, Input: n, Keys: canonicalItems(keys)}, nil
}

// qualifiedName returns a qualified name as it is written.
func qualifiedName(name []string) string { return strings.Join(name, ".") }
