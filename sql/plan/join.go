package plan

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

var joinKinds = map[string]JoinKind{"inner": Inner, "cross": Inner, "left": Left, "right": Right, "full": Full}

func (p *planner) join(f *parse.Join) (Node, *scope, error) {
	left, ls, err := p.relation(f.Left)
	if err != nil {
		return nil, nil, err
	}
	if lateral(f.Right) {
		return p.joinLateral(f, left, ls)
	}
	if t, ok := f.Right.(*parse.Table); ok && t.AsOf != nil {
		return p.joinAsOf(f, t, left, ls)
	}
	right, rs, err := p.relation(f.Right)
	if err != nil {
		return nil, nil, err
	}
	return p.joined(f, left, right, ls, rs, false)
}

// joined joins two tables whose names are known. For now see [Join].
func (p *planner) joined(f *parse.Join, left, right Node, ls, rs *scope, now bool) (Node, *scope, error) {
	if err := twice(f.Right, ls, rs); err != nil {
		return nil, nil, err
	}
	j := &Join{Place: f.Place, Kind: joinKinds[f.Kind], Left: left, Right: right, Now: now}
	width := len(ls.names)
	s := p.open(&scope{names: append(slices.Clone(ls.names), rs.names...), refusing: "ON"})
	using, err := p.using(f, j, ls, rs)
	if err != nil {
		return nil, nil, err
	}
	var rest []Expr
	var asking []parse.Expr
	for _, part := range written(f.On) {
		if parse.HasQuery(part) {
			if j.Kind != Inner {
				return nil, nil, parse.Errorf(part.At(), "", "a query within the condition of an outer join is not supported").Instead("join with the query before")
			}
			asking = append(asking, part)
			continue
		}
		on, err := s.condition(part, "ON")
		if err != nil {
			return nil, nil, err
		}
		for _, c := range conjuncts(on) {
			l, r := sides(c, width)
			if l == nil {
				rest = append(rest, c)
			} else if err := j.equal(l, r); err != nil {
				return nil, nil, err
			}
		}
	}
	if len(j.LeftKeys) == 0 {
		j.LeftKeys, j.RightKeys = one(), one()
	}
	columns := j.Columns()
	for i := range s.names {
		s.names[i].Column.Optional = columns[i].Optional
	}
	n := j.met(rest, width)
	if n, err = p.where(n, s, asking); err != nil || len(using) == 0 {
		return n, s, err
	}
	n, s = usingFirst(n, s, using, j.Kind, width)
	return n, p.open(s), nil
}

// pair is where a column of USING is on both sides.
type pair struct{ left, right int }

// using adds the equalities of USING and NATURAL.
func (p *planner) using(f *parse.Join, j *Join, ls, rs *scope) (pairs []pair, err error) {
	names := f.Using
	if f.Natural {
		for _, l := range ls.names {
			if !l.hidden && slices.ContainsFunc(rs.names, func(r named) bool { return strings.EqualFold(r.Name, l.Name) && !r.hidden }) {
				names = append(names, l.Name)
			}
		}
	}
	for _, name := range names {
		word := &parse.Name{Place: f.Place, Parts: []string{name}}
		l, err := ls.column(word)
		if err != nil {
			return nil, err
		}
		r, err := rs.column(word)
		if err != nil {
			return nil, err
		}
		if err := j.equal(l, r); err != nil {
			return nil, err
		}
		pairs = append(pairs, pair{l.Index, len(ls.names) + r.Index})
	}
	return pairs, nil
}

// usingFirst puts the columns of USING before the others, each once. Those of the tables are found by table.name alone.
func usingFirst(n Node, s *scope, using []pair, kind JoinKind, width int) (Node, *scope) {
	all := itself(n.Columns())
	p, out := &Project{Input: n}, &scope{}
	for _, u := range using {
		x, l, r := all[u.left], all[u.left].Expr, all[u.right].Expr
		switch kind {
		case Right:
			x = all[u.right]
		case Full:
			t, _ := common(l.Type(), r.Type()) // they were compared
			l, r, _ = both(l, r, t)
			x.Expr = &Call{Name: "coalesce", Args: []Expr{l, r}, Of: t}
		}
		x.Name = s.names[u.left].Name
		p.Items = append(p.Items, x)
		out.names = append(out.names, named{Column: table.Column{Name: x.Name, Type: x.Type(), Optional: mayBeNull(x.Expr)}})
	}
	for i, c := range s.names {
		c.hidden = c.hidden || slices.ContainsFunc(using, func(u pair) bool { return u.left == i || u.right == i })
		p.Items, out.names = append(p.Items, all[i]), append(out.names, c)
	}
	return p, out
}

// met adds conditions that are no equality. For inner joins they are filters behind it. Of outer ones, those on the side that need not be there are filters
// before it: rows that don't meet them are no partners. The others are decided for each pair.
func (j *Join) met(rest []Expr, width int) Node {
	if j.Kind == Inner {
		return filtered(j, rest)
	}
	var pairs []Expr
	for _, c := range rest {
		left, right := false, false
		each(c, func(c *Column) { left, right = left || c.Index < width, right || c.Index >= width })
		switch {
		case j.Kind == Left && !left && right:
			j.Right = &Filter{j.Right, shifted(c, -width)}
		case j.Kind == Right && !right && left:
			j.Left = &Filter{j.Left, c}
		default:
			pairs = append(pairs, c)
		}
	}
	j.If = all(pairs)
	return j
}

// lateral reports whether a table may name columns of those before it.
func lateral(f parse.From) bool {
	switch f := f.(type) {
	case *parse.Derived:
		return f.Lateral
	case *parse.Function:
		return f.Name != "session" && !slices.Contains(windowNames[:], f.Name)
	case *parse.Join:
		return lateral(f.Left) || lateral(f.Right)
	}
	return false
}

// joinLateral joins a table with one that is computed for each of its rows.
func (p *planner) joinLateral(f *parse.Join, left Node, ls *scope) (Node, *scope, error) {
	if f.Using != nil || f.Natural {
		return nil, nil, parse.Errorf(f.Place, "join", "with LATERAL takes a condition").Instead("write ON")
	}
	around, level := p.around, p.level
	p.open(ls)
	p.around, p.level = ls, ls.level+1
	right, rs, err := p.relation(f.Right)
	p.around, p.level = around, level
	if err != nil {
		return nil, nil, err
	}
	if err := twice(f.Right, ls, rs); err != nil {
		return nil, nil, err
	}
	if kind := joinKinds[f.Kind]; kind != Inner && kind != Left {
		return nil, nil, parse.Errorf(f.Place, f.Kind, "is no join with a query that names columns of the other side").Instead("write LEFT JOIN LATERAL or JOIN LATERAL")
	}
	width := len(ls.names)
	s := p.open(&scope{names: append(slices.Clone(ls.names), rs.names...), refusing: "ON"})
	var on []Expr
	if f.On != nil {
		c, err := s.condition(f.On, "ON")
		if err != nil {
			return nil, nil, err
		}
		on = conjuncts(c)
		if len(on) == 1 && isTrue(on[0]) {
			on = nil
		}
	}
	// A function of the left side's columns needs no join.
	if e, ok := right.(*Each); ok && joinKinds[f.Kind] == Inner {
		if v, ok := e.Input.(*Values); ok && len(v.Of) == 0 && len(v.Rows) == 1 {
			over := *e
			over.Input, over.Of = left, nil
			for _, series := range e.Of {
				c := *series
				c.Args = nil
				for _, a := range series.Args {
					c.Args = append(c.Args, returned(a, ls.level))
				}
				over.Of = append(over.Of, &c)
			}
			return filtered(&over, on), s, nil
		}
	}
	same := func(e Expr) (Expr, error) { return e, nil }
	u, err := p.unnest(right, left, ls.level, true, same)
	if err != nil {
		return nil, nil, err
	}
	j, err := u.join(joinKinds[f.Kind], left, same)
	if err != nil {
		return nil, nil, err
	}
	j.Place = f.Place
	columns := j.Columns()
	for i := range s.names {
		s.names[i].Column.Optional = columns[i].Optional
	}
	return &Project{Input: j.met(on, width), Items: itself(columns)[:len(s.names)]}, s, nil
}

func isTrue(e Expr) bool {
	c, ok := e.(*Const)
	return ok && c.Of.Kind == table.Bool && !c.Null() && c.Value.Bools[0]
}

// shifted is an expression whose columns stand at other places.
func shifted(e Expr, by int) Expr {
	return change(e, func(e Expr) (Expr, bool) {
		c, ok := e.(*Column)
		if !ok {
			return e, false
		}
		moved := *c
		moved.Index += by
		return &moved, true
	})
}

// conjuncts are the parts between which there is AND.
func conjuncts(e Expr) []Expr {
	if c, ok := e.(*Call); ok && c.Name == "and" {
		return append(conjuncts(c.Args[0]), conjuncts(c.Args[1])...)
	}
	return []Expr{e}
}

// sides are those of an equality between the first width columns and the others, the second one counted from there. They are nil where it is none.
func sides(e Expr, width int) (left, right Expr) {
	c, ok := e.(*Call)
	if !ok || c.Name != "=" {
		return nil, nil
	}
	of := func(e Expr) (left, right bool) {
		each(e, func(c *Column) { left, right = left || c.Index < width, right || c.Index >= width })
		return left, right
	}
	al, ar := of(c.Args[0])
	bl, br := of(c.Args[1])
	switch {
	case al && !ar && br && !bl:
		return c.Args[0], shifted(c.Args[1], -width)
	case ar && !al && bl && !br:
		return c.Args[1], shifted(c.Args[0], -width)
	}
	return nil, nil
}

// equal adds a pair of keys.
func (j *Join) equal(left, right Expr) error {
	t, ok := common(left.Type(), right.Type())
	if !ok || t.Kind == table.JSON {
		return mismatch(j.Place, "=", left, right, "cast one of them")
	}
	left, right, err := both(left, right, plain(t))
	j.LeftKeys, j.RightKeys = append(j.LeftKeys, left), append(j.RightKeys, right)
	return err
}

// product joins tables with commas between them, by the equalities of the WHERE: each time the first table that has one with those before, or else the next one. It
// returns the conditions that are left.
func (p *planner) product(all []parse.From, n Node, s *scope, conditions []parse.Expr) (Node, *scope, []parse.Expr, error) {
	for len(all) > 0 {
		if lateral(all[0]) {
			var err error
			f := &parse.Join{Place: all[0].At(), Kind: "cross", Right: all[0]}
			if n, s, err = p.joinLateral(f, n, s); err != nil {
				return nil, nil, nil, err
			}
			all = all[1:]
			continue
		}
		together := slices.IndexFunc(all, lateral)
		if together < 0 {
			together = len(all)
		}
		var err error
		if n, s, conditions, err = p.tables(all[:together], n, s, conditions); err != nil {
			return nil, nil, nil, err
		}
		all = all[together:]
	}
	return n, s, conditions, nil
}

// part is one of several tables.
type part struct {
	Node
	from, to int // its columns among those of all tables
}

func (p *planner) tables(all []parse.From, first Node, s *scope, conditions []parse.Expr) (Node, *scope, []parse.Expr, error) {
	parts := []part{{first, 0, len(s.names)}}
	whole := p.open(&scope{names: slices.Clone(s.names), refusing: "WHERE"})
	for _, f := range all {
		n, t, err := p.relation(f)
		if err != nil {
			return nil, nil, nil, err
		}
		if err := twice(f, whole, t); err != nil {
			return nil, nil, nil, err
		}
		parts = append(parts, part{n, len(whole.names), len(whole.names) + len(t.names)})
		whole.names = append(whole.names, t.names...)
	}
	equalities, taken := map[int]*Call{}, map[int]bool{}
	for i, c := range conditions {
		if b, ok := c.(*parse.Binary); ok && b.Op == "=" && !parse.HasQuery(c) {
			if x, err := whole.condition(c, "WHERE"); err == nil { // else it is told where all tables are known
				if e, ok := x.(*Call); ok && e.Name == "=" { // (a, b) = (c, d) is no single one
					equalities[i] = e
				}
			}
		}
	}
	n, places := parts[0].Node, map[int]int{}
	for i := range parts[0].to {
		places[i] = i
	}
	joined := func(e Expr) bool {
		some, all := false, true
		each(e, func(c *Column) {
			_, ok := places[c.Index]
			some, all = true, all && ok
		})
		return some && all
	}
	for left := parts[1:]; len(left) > 0; {
		next, j := 0, &Join{}
		for i, t := range left {
			j = &Join{Place: all[0].At(), Left: n, Right: t.Node}
			for k := range conditions {
				if equalities[k] == nil {
					continue
				}
				a, b := equalities[k].Args[0], equalities[k].Args[1]
				if only(a, t.from, t.to) {
					a, b = b, a
				}
				if joined(a) && only(b, t.from, t.to) {
					taken[k] = true
					j.LeftKeys, j.RightKeys = append(j.LeftKeys, moved(a, places)), append(j.RightKeys, shifted(b, -t.from))
				}
			}
			if next = i; j.LeftKeys != nil {
				break
			}
		}
		if j.LeftKeys == nil {
			next = 0
			j = &Join{Place: all[0].At(), Left: n, Right: left[0].Node, LeftKeys: one(), RightKeys: one()}
		}
		width, t := len(n.Columns()), left[next]
		for c := t.from; c < t.to; c++ {
			places[c] = width + c - t.from
		}
		n, left = j, slices.Delete(slices.Clone(left), next, next+1)
	}
	var rest []parse.Expr
	for i, c := range conditions {
		if !taken[i] {
			rest = append(rest, c)
		}
	}
	// In the order in which the tables are written.
	columns := n.Columns()
	order := &Project{Input: n}
	for i, c := range whole.names {
		order.Items = append(order.Items, Item{&Column{Index: places[i], Name: c.Name, Of: c.Type, Optional: columns[places[i]].Optional}, c.Name})
	}
	return order, whole, rest, nil
}

// twice refuses a table that has the name of another one.
func twice(f parse.From, s, t *scope) error {
	for _, r := range t.names {
		if r.table != "" && slices.ContainsFunc(s.names, func(l named) bool { return l.table == r.table }) {
			return parse.Errorf(f.At(), r.table, "is the name of two tables").Instead("give one another name: %s AS other", r.table)
		}
	}
	return nil
}
