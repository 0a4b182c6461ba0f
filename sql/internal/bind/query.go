package bind

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// ErrNoTable is returned by a [Catalog] for a name that it does not know.
var ErrNoTable = errors.New("there is no such table")

// Catalog finds tables.
type Catalog interface {
	// Table finds one by its name.
	Table(ctx context.Context, name []string) (logical.Table, error)
	// Files makes a table of the files that a path names. Columns in known are texts or numerics: where a file has no types they are read as these.
	Files(ctx context.Context, path string, known map[string]table.Kind) (logical.Table, error)
	// View is the query that has a name, nil where none has it. Its parts see no names of WITH.
	View(name []string) *parse.CreateView
}

// maxNodes bounds the steps of a plan: a name of WITH that stands at several places is planned at each.
const maxNodes = 10_000

type binder struct {
	ctx     context.Context
	catalog Catalog
	with    map[string]*withQuery
	views   []*parse.CreateView // that are being planned
	selects int
	dropped droppedOrder // of the last subquery that had one
	now     time.Time
	around  *scope                // of the query in which the one in hand stands
	level   int                   // how many there are around it
	files   map[any]logical.Table // by path, or where it stands in a CREATE TABLE: so that each is looked at once
}

// withQuery is a query with a name, and what it may refer to itself.
type withQuery struct {
	parse.With
	with   map[string]*withQuery
	around *scope
	level  int
}

// Query plans a query as it is written. [Improve] makes it cheaper.
func Query(ctx context.Context, q *parse.Query, c Catalog) (logical.Node, error) {
	return newBinder(ctx, c).query(q)
}

// Unsorted is [Of] for who takes the rows in any order.
func Unsorted(ctx context.Context, q *parse.Query, c Catalog) (logical.Node, error) {
	return newBinder(ctx, c).unsorted(q)
}

func newBinder(ctx context.Context, c Catalog) *binder {
	return &binder{ctx: ctx, catalog: c, files: map[any]logical.Table{}, now: time.Now()}
}

func (p *binder) query(q *parse.Query) (logical.Node, error) {
	if inner, ok := q.Body.(*parse.Query); ok && q.With == nil && q.OrderBy == nil && q.Limit == nil && q.Offset == nil {
		return p.query(inner) // only brackets
	}
	before := p.with
	defer func() { p.with = before }()
	for _, w := range q.With {
		with := map[string]*withQuery{}
		for k, v := range p.with {
			with[k] = v
		}
		with[w.Name] = &withQuery{w, p.with, p.around, p.level}
		p.with = with
	}
	n, hidden, err := p.body(q.Body, q.OrderBy)
	if err != nil {
		return nil, err
	}
	if q.OrderBy == nil && q.Limit == nil && q.Offset == nil {
		if hidden.added > 0 { // of DISTINCT ON
			n = &logical.Project{Input: n, Items: logical.Identity(n.Columns())[:len(n.Columns())-hidden.added]}
		}
		return n, nil
	}
	sort := &logical.Sort{Place: q.Place, Input: n, Limit: -1, Visible: len(n.Columns()) - hidden.added}
	for i, o := range q.OrderBy {
		k := sortKey(hidden.keys[i], o)
		if t := n.Columns()[k.Column].Type; t.Kind == table.JSON {
			return nil, parse.Errorf(o.At(), parse.Print(o.Expr), "is JSON, which has no order").Instead("cast it to text")
		}
		sort.Keys = append(sort.Keys, k)
	}
	if sort.Limit, err = rows(q.Limit, "LIMIT", -1); err == nil {
		sort.Offset, err = rows(q.Offset, "OFFSET", 0)
	}
	if err != nil {
		return nil, err
	}
	return sort, nil
}

// unsorted plans an inner query, whose order means nothing but for which rows there are.
func (p *binder) unsorted(q *parse.Query) (logical.Node, error) {
	n, err := p.query(q)
	s, ok := n.(*logical.Sort)
	if !ok || err != nil {
		return n, err
	}
	rows := s.Input
	if s.Limit >= 0 || s.Offset > 0 {
		rows, _ = numberRows(s)
	}
	p.dropped = droppedOrder{q, s, &logical.Project{Input: rows, Items: logical.Identity(s.Columns())}}
	return p.dropped.result, nil
}

// numberRows gives the same rows, in any order, with the place of each behind the other columns.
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

// rows reads the number behind LIMIT or OFFSET.
func rows(e parse.Expr, what string, none int64) (int64, error) {
	if e == nil {
		return none, nil
	}
	x, err := (&scope{refusing: what}).bind(e)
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
		return 0, parse.Errorf(e.At(), parse.Print(e), "is no number of rows").Instead("write %s with a whole number", what)
	}
	return min(c.Value.Integers[0], mostRows), nil
}

// mostRows is more than any result has, and can be added to itself.
const mostRows = 1 << 58

func tooLarge(at parse.Place) error {
	return parse.Errorf(at, "", "the query has more than %d parts: each name of WITH counts wherever it stands", maxNodes).Instead("write an inner result to files first")
}

// order says which columns a query is sorted by. Those that nobody asked for come last.
type order struct {
	keys  []int
	added int
}

func (p *binder) body(b parse.Body, by []parse.Order) (logical.Node, order, error) {
	if p.selects++; p.selects > maxNodes {
		return nil, order{}, tooLarge(b.At())
	}
	if s, ok := b.(*parse.Select); ok {
		return p.selected(s, by)
	}
	var n logical.Node
	var err error
	switch b := b.(type) {
	case *parse.Query:
		n, err = p.unsorted(b)
	case *parse.Values:
		n, err = p.values(b)
	case *parse.Combined:
		n, err = p.combined(b)
	default:
		err = fmt.Errorf("plan: no plan for %T", b)
	}
	if err != nil {
		return nil, order{}, err
	}
	// What is sorted has no table any more: only names and numbers of columns.
	var o order
	columns := n.Columns()
	s := scopeOf("", columns)
	s.refusing = "ORDER BY"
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
			return nil, o, parse.Errorf(key.At(), parse.Print(key.Expr), "is no column of the result").Instead("name a column, or its number")
		}
		o.keys = append(o.keys, c.Index)
	}
	return n, o, nil
}

// ordinal reads the number of a column behind ORDER BY or GROUP BY.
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
		return 0, true, parse.Errorf(n.Place, n.Text, "is the number of no column").Instead("there are %d", columns)
	}
	return int(c.Value.Integers[0]) - 1, true, nil
}

// distinct leaves out rows that are alike.
func distinct(at parse.Place, n logical.Node) (logical.Node, error) {
	keys := logical.Identity(n.Columns())
	for _, k := range keys {
		if k.Type().Kind == table.JSON {
			return nil, parse.Errorf(at, k.Name, "is JSON, of which nobody can tell whether two are alike").Instead("cast it to text")
		}
	}
	return &logical.Aggregate{Place: at, Input: n, Keys: keys}, nil
}

// dotted is a table's name as it is written.
func dotted(name []string) string { return strings.Join(name, ".") }
