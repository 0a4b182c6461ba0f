package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Temporal joins each left row with the version that its key had at its time: of the right rows with that key, the newest one that is not newer.
type Temporal struct {
	parse.Place
	Left, Right         Node
	LeftKeys, RightKeys []Expr
	// Times are the columns with the times, one of each side.
	Times [2]int
	// Outer says that a left row without a version comes with NULLs.
	Outer bool
}

// Columns are those of both sides.
func (n *Temporal) Columns() []table.Column {
	return append(slices.Clone(n.Left.Columns()), optional(n.Right.Columns(), n.Outer)...)
}

func (n *Temporal) inputs() []*Node { return []*Node{&n.Left, &n.Right} }

// Join has its sides, keys and kind.
func (n *Temporal) Join() *Join {
	j := &Join{Place: n.Place, Left: n.Left, Right: n.Right, LeftKeys: n.LeftKeys, RightKeys: n.RightKeys}
	if n.Outer {
		j.Kind = Left
	}
	return j
}

func (n *Temporal) describe() string {
	return fmt.Sprintf("%s: the newest by %s#%d as of %s#%d", n.Join().describe(), n.Right.Columns()[n.Times[1]].Name, n.Times[1], n.Left.Columns()[n.Times[0]].Name, n.Times[0])
}

// push lets no condition through to the versions: an older one would take the place of one that is left out.
func (n *Temporal) push(conditions []Expr) Node {
	left, behind := divide(conditions, len(n.Left.Columns()))
	t := *n
	t.Left, t.Right = push(n.Left, left), push(n.Right, nil)
	return filtered(&t, behind)
}

func (n *Temporal) prune(wanted []int) (Node, map[int]int) {
	times := []int{n.Times[0], len(n.Left.Columns()) + n.Times[1]}
	pruned, at := pruneJoin(n.Join(), union(wanted, times))
	j := pruned.(*Join)
	return &Temporal{Place: n.Place, Left: j.Left, Right: j.Right, LeftKeys: j.LeftKeys, RightKeys: j.RightKeys, Outer: n.Outer,
		Times: [2]int{at[times[0]], at[times[1]] - len(j.Left.Columns())}}, at
}

// temporal is the stream behind such a join: a row is sent, once, when event time has passed it on both sides.
func temporal(n *Temporal, in []Stream) (out Stream, err error) {
	wait := int64(0)
	for side, name := range []string{"rows", "versions"} {
		after, ok := in[side].Done(n.Times[side])
		if !ok || in[side].Changes {
			return out, parse.Errorf(n.Place, "join", "goes by event time, and its %s have none or are taken back", name).
				Instead("write FOR SYSTEM_TIME AS OF the column of WATERMARK FOR, with tables that only grow, or AS OF PROCTIME()")
		}
		wait = max(wait, after)
	}
	return Stream{done: map[int]int64{n.Times[0]: wait}}, nil
}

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
func (p *planner) versionsOf(t *parse.Table, n Node) *versions {
	var s table.Schema
	c, timed := p.catalog.(Versioned)
	if v := p.catalog.View(t.Name); v != nil && timed && c.Watermark(v) != nil {
		s.Key, s.Time = c.Key(v), c.Watermark(v).Column
	}
	below := n
	if w, ok := n.(*Watermark); ok {
		below = w.Input
	}
	if scan, ok := below.(*Scan); ok {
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
func (v *versions) newest(n Node) Node {
	r := &Rank{Input: n, Name: "row_number", Partition: v.key, Keys: []SortKey{{Column: v.time, Descending: true}}, Most: 1, Unnumbered: true}
	return &Project{Input: r, Items: itself(n.Columns())}
}

// isNow reports whether an expression over a node is the time at which its rows are read.
func isNow(e Expr, n Node) bool {
	c, ok := e.(*Column)
	if !ok {
		return IsClock(e)
	}
	switch n := n.(type) {
	case *Project:
		return isNow(n.Items[c.Index].Expr, n.Input)
	case *Filter:
		return isNow(e, n.Input)
	case *Watermark:
		return isNow(e, n.Input)
	case *Join:
		return c.Index < len(n.Left.Columns()) && isNow(e, n.Left)
	}
	return false
}

// joinAsOf joins with a table FOR SYSTEM_TIME AS OF a time. One with an end and without versions has the same rows at all times.
func (p *planner) joinAsOf(f *parse.Join, t *parse.Table, left Node, ls *scope) (Node, *scope, error) {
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
	column, isColumn := at.(*Column)
	switch kind := joinKinds[f.Kind]; {
	case v == nil && !lasts(right):
		return p.joined(f, left, right, ls, rs, false)
	case kind != Inner && kind != Left:
		return nil, nil, parse.Errorf(f.Place, f.Kind, "is no join with a table at a time").Instead("write JOIN or LEFT JOIN")
	case now:
		if v != nil {
			right = v.newest(right)
		}
		return p.joined(f, left, right, ls, rs, lasts(right))
	case v == nil:
		return nil, nil, parse.Errorf(t.AsOf.At(), word, "is a time of a table whose rows have no versions").
			Instead("give the table a PRIMARY KEY and a WATERMARK FOR, or write AS OF PROCTIME()")
	case !isColumn || !isMoment(column.Of) || !isMoment(right.Columns()[v.time].Type):
		return nil, nil, parse.Errorf(t.AsOf.At(), word, "is no column with a timestamp, or the table's event time is none").Instead("write the column of WATERMARK FOR")
	}
	return p.joinVersions(f, &Temporal{Place: f.Place, Left: left, Right: right, Times: [2]int{column.Index, v.time}, Outer: joinKinds[f.Kind] == Left}, v, ls, rs)
}

func isMoment(t table.Type) bool { return t.Kind == table.Timestamp || t.Kind == table.Instant }

// joinVersions gives a join its keys. Its other conditions are for the version that was found.
func (p *planner) joinVersions(f *parse.Join, n *Temporal, v *versions, ls, rs *scope) (Node, *scope, error) {
	if err := twice(f.Right, ls, rs); err != nil {
		return nil, nil, err
	}
	width := len(ls.names)
	s := p.open(&scope{names: append(slices.Clone(ls.names), rs.names...), refusing: "ON"})
	j, missing := &Join{Place: f.Place}, slices.Clone(v.key)
	var rest []Expr
	for _, part := range written(f.On) {
		if parse.HasQuery(part) {
			return nil, nil, parse.Errorf(part.At(), "", "a query within the condition of a join with a table at a time is not supported").Instead("write it behind WHERE")
		}
		on, err := s.condition(part, "ON")
		if err != nil {
			return nil, nil, err
		}
		for _, c := range conjuncts(on) {
			l, r := sides(c, width)
			key := slices.Index(missing, uncast(r))
			if key < 0 {
				rest = append(rest, c)
				continue
			}
			missing = slices.Delete(missing, key, key+1)
			if err := j.equal(l, r); err != nil {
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
		return filtered(n, rest), s, nil
	}
	items := itself(n.Columns())
	for i := width; i < len(items); i++ {
		items[i].Expr = &Case{Place: f.Place, When: []When{{all(rest), items[i].Expr}}, Of: items[i].Type()}
	}
	return &Project{Input: n, Items: items}, s, nil
}

// uncast is the place of the column that an expression is, whatever it is cast to; -1 where it is none.
func uncast(e Expr) int {
	switch e := e.(type) {
	case *Column:
		return e.Index
	case *Call:
		if e.Name == "cast" {
			return uncast(e.Args[0])
		}
	}
	return -1
}
