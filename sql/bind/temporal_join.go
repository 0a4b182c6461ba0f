package bind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Versioned is a catalog whose views may have a primary key and an event time.
type Versioned interface {
	Timed
	Key(v *parse.CreateView) []string
}

// versions has the primary key and the event time of a versioned table.
type versions struct {
	key  []int
	time int
}

// versionsOf returns the versions of a table, or nil if it lacks a primary key or an event time.
func (p *binder) versionsOf(t *parse.Table, n logical.Node) *versions {
	var s table.Schema
	c, timed := p.catalog.(Versioned)
	if v := p.catalog.View(t.Name); v != nil && timed && c.Watermark(v) != nil {
		s.Key = c.Key(v)
		s.Time = c.Watermark(v).Column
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

// latest returns the latest version of each row.
func (v *versions) latest(n logical.Node) logical.Node {
	r := &logical.Rank{Input: n, Name: "row_number", Partition: v.key, Keys: []logical.SortKey{{Column: v.time, Descending: true}},
		Limit: 1, Unnumbered: true}
	return &logical.Project{Input: r, Items: logical.Identity(n.Columns())}
}

// isProcessingTime reports whether an expression over n is the processing time.
func isProcessingTime(e logical.Expr, n logical.Node) bool {
	c, ok := e.(*logical.Column)
	if !ok {
		return logical.IsClock(e) || logical.IsNow(e)
	}
	switch n := n.(type) {
	case *logical.Project:
		return isProcessingTime(n.Items[c.Index].Expr, n.Input)
	case *logical.Filter:
		return isProcessingTime(e, n.Input)
	case *logical.Watermark:
		return isProcessingTime(e, n.Input)
	case *logical.Join, *logical.TableLookup, *logical.TemporalJoin, *logical.ProjectSet:
		left := *n.Children()[0]
		return c.Index < len(left.Columns()) && isProcessingTime(e, left)
	}
	return false
}

// joinAsOf binds a join with FOR SYSTEM_TIME AS OF. A bounded table without versions has the same rows at all times.
func (p *binder) joinAsOf(f *parse.Join, t *parse.Table, left logical.Node, ls *scope) (logical.Node, *scope, error) {
	word, always := parse.Print(t.AsOf), *t
	always.AsOf = nil
	right, rs, err := p.relation(&always)
	if err != nil {
		return nil, nil, err
	}
	at, err := p.asOfTime(t, right, ls, rs)
	if err != nil {
		return nil, nil, err
	}
	v := p.versionsOf(t, right)
	now := isProcessingTime(at, left)
	if now && logical.HasUnboundedInput(left) && p.isLookupTable(t, right) {
		return p.joinLookup(f, left, right, ls, rs)
	}
	column, isColumn := at.(*logical.Column)
	switch kind := joinKinds[f.Kind]; {
	case v == nil && !logical.HasUnboundedInput(right) && (now || !readsUpserts(right)):
		return p.joinBound(f, left, right, ls, rs, false)
	case kind != logical.Inner && kind != logical.Left:
		return nil, nil, parse.Errorf(f.Place, f.Kind, "is not supported with FOR SYSTEM_TIME AS OF").Instead("write JOIN or LEFT JOIN").
			WithState(parse.FeatureNotSupported)
	case now:
		if c, warns := p.catalog.(WarningCatalog); warns && logical.HasUnboundedInput(right) && !p.inDatabase() {
			c.WarnOnce(fmt.Sprintf("the join with %s does not wait until that table's backlog has been read, so the first rows may miss "+
				"their matches; for a deterministic result, join AS OF the event time", cmp.Or(t.Path, logical.WrittenName(t.Name...))))
		}
		if v != nil && upsertsOf(right) == nil {
			right = v.latest(right)
		}
		return p.joinBound(f, left, right, ls, rs, logical.HasUnboundedInput(right))
	case v == nil:
		return nil, nil, parse.Errorf(t.AsOf.At(), word, "refers to a table that is not versioned").
			Instead("give the table a PRIMARY KEY and a WATERMARK FOR, and join with it directly and not through a view, or write AS OF PROCTIME()")
	case !isColumn || !isTimestamp(column.DataType) || !isTimestamp(right.Columns()[v.time].Type):
		return nil, nil, parse.Errorf(t.AsOf.At(), word, "must be a timestamp column, as must the event time of the versioned table").
			Instead("use the column of WATERMARK FOR")
	}
	return p.joinVersions(f, &logical.TemporalJoin{Place: f.Place, Left: left, Right: right, Times: [2]int{column.Index, v.time},
		Outer: joinKinds[f.Kind] == logical.Left}, v, ls, rs)
}

// asOfTime binds the time of FOR SYSTEM_TIME AS OF. As in Flink, the processing time may be a column of either side.
func (p *binder) asOfTime(t *parse.Table, right logical.Node, ls, rs *scope) (logical.Expr, error) {
	at, err := p.open(ls).bind(t.AsOf)
	if err != nil {
		if own, missing := p.open(rs).bind(t.AsOf); missing == nil && isProcessingTime(own, right) {
			return &logical.Call{Place: t.AsOf.At(), Name: "proctime", DataType: table.Instant.Of()}, nil
		}
		return nil, err
	}
	if !isTime(at.Type()) {
		return nil, parse.Errorf(t.AsOf.At(), parse.Print(t.AsOf), "has the type %s, which is not a timestamp", typeLabel(at.Type())).
			Instead("use a timestamp column or PROCTIME()")
	}
	return at, nil
}

func isTimestamp(t table.Type) bool { return t.Kind == table.Timestamp || t.Kind == table.Instant }

// joinVersions sets the keys of a temporal join. Its other conditions apply to the version that was found.
func (p *binder) joinVersions(f *parse.Join, n *logical.TemporalJoin, v *versions, ls, rs *scope) (logical.Node, *scope, error) {
	if err := checkUniqueAlias(f.Right, ls, rs); err != nil {
		return nil, nil, err
	}
	width := len(ls.names)
	s := p.open(&scope{names: append(slices.Clone(ls.names), rs.names...), clause: "ON"})
	j := &logical.Join{Place: f.Place}
	missing := slices.Clone(v.key)
	var rest []logical.Expr
	for _, part := range splitAnd(f.On) {
		if parse.HasQuery(part) {
			return nil, nil, parse.Errorf(part.At(), "", "a subquery in the condition of a temporal join is not supported").
				Instead("move it to WHERE").WithState(parse.FeatureNotSupported)
		}
		on, err := s.condition(part, "ON")
		if err != nil {
			return nil, nil, err
		}
		for _, c := range logical.Conjuncts(on) {
			l, r := equalityOperands(c, width)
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
		return nil, nil, parse.Errorf(f.Place, "join",
			"needs an equality on each primary key column of the versioned table, and has none on %s", lacks).
			Instead("write ON … = %s", strings.TrimPrefix(rs.names[0].table+"."+lacks, "."))
	}
	n.LeftKeys, n.RightKeys = j.LeftKeys, j.RightKeys
	for i, c := range n.Columns() {
		s.names[i].Column.Optional = c.Optional
	}
	items := logical.Identity(n.Columns())
	if upserts := upsertsOf(n.Right); upserts != nil {
		n.Right = upserts
		n.Upserts = true
		n.ChangeTime = len(rs.names) + 1
		rest = slices.Insert(rest, 0, logical.BoolCall(f.Place, "not", logical.Identity(n.Columns())[len(items)].Expr))
		if !n.Outer {
			return &logical.Project{Input: logical.WithFilter(n, rest), Items: items}, s, nil
		}
	}
	if !n.Outer || len(rest) == 0 {
		return logical.WithFilter(n, rest), s, nil
	}
	for i := width; i < len(items); i++ {
		items[i].Expr = &logical.Case{Place: f.Place, When: []logical.When{{If: logical.And(rest), Then: items[i].Expr}},
			DataType: items[i].Type()}
	}
	return &logical.Project{Input: n, Items: items}, s, nil
}

// uncast returns the position of the column that e is, ignoring casts, or -1.
func uncast(e logical.Expr) int {
	switch e := e.(type) {
	case *logical.Column:
		return e.Index
	case *logical.Call:
		if e.Name == "cast" || function.IsTimeCast(e.Name) {
			return uncast(e.Args[0])
		}
	}
	return -1
}
