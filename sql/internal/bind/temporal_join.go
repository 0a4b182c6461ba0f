package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Versioned is a catalog whose views may have a primary key beside an event time.
type Versioned interface {
	Timed
	Key(v *parse.CreateView) []string
}

// versions are the columns that tell the rows of a table, and the versions of each, apart.
type versions struct {
	key  []int
	time int
}

// versionsOf are those of a table with a key and an event time; nil for others.
func (p *binder) versionsOf(t *parse.Table, n logical.Node) *versions {
	var s table.Schema
	c, timed := p.catalog.(Versioned)
	if v := p.catalog.View(t.Name); v != nil && timed && c.Watermark(v) != nil {
		s.Key, s.Time = c.Key(v), c.Watermark(v).Column
	}
	below := n
	if w, ok := n.(*logical.Watermark); ok {
		below = w.Input
	}
	if scan, ok := below.(*logical.Scan); ok {
		s = scan.Table.Schema()
	}
	s.Columns = n.Columns()
	v := &versions{time: s.Find(s.Time)}
	for _, name := range s.Key {
		v.key = append(v.key, s.Find(name))
	}
	if len(v.key) == 0 || s.Time == "" || v.time < 0 || slices.Contains(v.key, -1) {
		return nil
	}
	return v
}

// newest has the last version of each row.
func (v *versions) newest(n logical.Node) logical.Node {
	r := &logical.Rank{Input: n, Name: "row_number", Partition: v.key, Keys: []logical.SortKey{{Column: v.time, Descending: true}}, Limit: 1, Unnumbered: true}
	return &logical.Project{Input: r, Items: logical.Identity(n.Columns())}
}

// isNow reports whether an expression over a node is the time at which its rows are read.
func isNow(e logical.Expr, n logical.Node) bool {
	c, ok := e.(*logical.Column)
	if !ok {
		return logical.IsClock(e)
	}
	switch n := n.(type) {
	case *logical.Project:
		return isNow(n.Items[c.Index].Expr, n.Input)
	case *logical.Filter:
		return isNow(e, n.Input)
	case *logical.Watermark:
		return isNow(e, n.Input)
	case *logical.Join:
		return c.Index < len(n.Left.Columns()) && isNow(e, n.Left)
	}
	return false
}

// joinAsOf joins with a table FOR SYSTEM_TIME AS OF a time. One with an end and without versions has the same rows at all times.
func (p *binder) joinAsOf(f *parse.Join, t *parse.Table, left logical.Node, ls *scope) (logical.Node, *scope, error) {
	word := parse.Print(t.AsOf)
	at, err := p.open(ls).bind(t.AsOf)
	if err != nil {
		return nil, nil, err
	}
	if !isTime(at.Type()) {
		return nil, nil, parse.Errorf(t.AsOf.At(), word, "is a %s, and no time", name(at.Type())).Instead("write a column with a timestamp, or one that is PROCTIME()")
	}
	always := *t
	always.AsOf = nil
	right, rs, err := p.relation(&always)
	if err != nil {
		return nil, nil, err
	}
	v, now := p.versionsOf(t, right), isNow(at, left)
	column, isColumn := at.(*logical.Column)
	switch kind := joinKinds[f.Kind]; {
	case v == nil && !logical.HasUnboundedInput(right):
		return p.joined(f, left, right, ls, rs, false)
	case kind != logical.Inner && kind != logical.Left:
		return nil, nil, parse.Errorf(f.Place, f.Kind, "is no join with a table at a time").Instead("write JOIN or LEFT JOIN")
	case now:
		if v != nil {
			right = v.newest(right)
		}
		return p.joined(f, left, right, ls, rs, logical.HasUnboundedInput(right))
	case v == nil:
		return nil, nil, parse.Errorf(t.AsOf.At(), word, "is a time of a table whose rows have no versions").
			Instead("give the table a PRIMARY KEY and a WATERMARK FOR, or write AS OF PROCTIME()")
	case !isColumn || !isMoment(column.DataType) || !isMoment(right.Columns()[v.time].Type):
		return nil, nil, parse.Errorf(t.AsOf.At(), word, "is no column with a timestamp, or the table's event time is none").Instead("write the column of WATERMARK FOR")
	}
	return p.joinVersions(f, &logical.TemporalJoin{Place: f.Place, Left: left, Right: right, Times: [2]int{column.Index, v.time}, Outer: joinKinds[f.Kind] == logical.Left}, v, ls, rs)
}

func isMoment(t table.Type) bool { return t.Kind == table.Timestamp || t.Kind == table.Instant }

// joinVersions gives a join its keys. Its other conditions are for the version that was found.
func (p *binder) joinVersions(f *parse.Join, n *logical.TemporalJoin, v *versions, ls, rs *scope) (logical.Node, *scope, error) {
	if err := twice(f.Right, ls, rs); err != nil {
		return nil, nil, err
	}
	width := len(ls.names)
	s := p.open(&scope{names: append(slices.Clone(ls.names), rs.names...), refusing: "ON"})
	j, missing := &logical.Join{Place: f.Place}, slices.Clone(v.key)
	var rest []logical.Expr
	for _, part := range written(f.On) {
		if parse.HasQuery(part) {
			return nil, nil, parse.Errorf(part.At(), "", "a query within the condition of a join with a table at a time is not supported").Instead("write it behind WHERE")
		}
		on, err := s.condition(part, "ON")
		if err != nil {
			return nil, nil, err
		}
		for _, c := range logical.Conjuncts(on) {
			l, r := sides(c, width)
			key := slices.Index(missing, uncast(r))
			if key < 0 {
				rest = append(rest, c)
				continue
			}
			missing = slices.Delete(missing, key, key+1)
			if err := addEquality(j, l, r); err != nil {
				return nil, nil, err
			}
		}
	}
	if len(missing) > 0 {
		lacks := rs.names[missing[0]].Name
		return nil, nil, parse.Errorf(f.Place, "join", "finds a version by the table's key, and says nothing of %s", lacks).Instead("write ON … = %s", strings.TrimPrefix(rs.names[0].table+"."+lacks, "."))
	}
	n.LeftKeys, n.RightKeys = j.LeftKeys, j.RightKeys
	for i, c := range n.Columns() {
		s.names[i].Column.Optional = c.Optional
	}
	if !n.Outer || len(rest) == 0 {
		return logical.WithFilter(n, rest), s, nil
	}
	items := logical.Identity(n.Columns())
	for i := width; i < len(items); i++ {
		items[i].Expr = &logical.Case{Place: f.Place, When: []logical.When{{If: logical.And(rest), Then: items[i].Expr}}, DataType: items[i].Type()}
	}
	return &logical.Project{Input: n, Items: items}, s, nil
}

// uncast is the place of the column that an expression is, whatever it is cast to; -1 where it is none.
func uncast(e logical.Expr) int {
	switch e := e.(type) {
	case *logical.Column:
		return e.Index
	case *logical.Call:
		if e.Name == "cast" {
			return uncast(e.Args[0])
		}
	}
	return -1
}
