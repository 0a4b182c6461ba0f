package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

var joinKinds = map[string]logical.JoinKind{
	"inner": logical.Inner, "cross": logical.Inner, "left": logical.Left, "right": logical.Right, "full": logical.Full,
}

func (p *binder) join(f *parse.Join) (logical.Node, *scope, error) {
	left, ls, err := p.relation(f.Left)
	if err != nil {
		return nil, nil, err
	}
	if t, ok := f.Right.(*parse.Table); f.Nearest && (lateral(f.Right) || ok && p.isTemporal(t)) {
		return nil, nil, parse.Errorf(f.Place, "asof", "cannot be combined with LATERAL, a table function or FOR SYSTEM_TIME AS OF").
			Instead("join with a table or a subquery").WithState(parse.FeatureNotSupported)
	}
	if lateral(f.Right) {
		return p.joinLateral(f, left, ls)
	}
	if t, ok := f.Right.(*parse.Table); ok && p.isTemporal(t) {
		return p.joinAsOf(f, t, left, ls)
	}
	right, rs, err := p.relation(f.Right)
	if err != nil {
		return nil, nil, err
	}
	if f.Nearest {
		return p.joinNearest(f, left, right, ls, rs)
	}
	return p.joinBound(f, left, right, ls, rs, false)
}

// joinBound joins two bound tables. With now, the join is a lookup join.
func (p *binder) joinBound(f *parse.Join, left, right logical.Node, ls, rs *scope, now bool) (logical.Node, *scope, error) {
	if err := checkUniqueAlias(f.Right, ls, rs); err != nil {
		return nil, nil, err
	}
	j := &logical.Join{Place: f.Place, Kind: joinKinds[f.Kind], Left: left, Right: right, Lookup: now}
	if now && p.inDatabase() {
		a, err := logical.Analyze(left)
		j.RetractsLookups = err == nil && a.Of(left).Retracting
	}
	width := len(ls.names)
	s := p.open(&scope{names: append(slices.Clone(ls.names), rs.names...), clause: "ON"})
	using, err := p.using(f, j, ls, rs)
	if err != nil {
		return nil, nil, err
	}
	var rest []logical.Expr
	var asking []parse.Expr
	for _, part := range splitAnd(f.On) {
		if parse.HasQuery(part) {
			if j.Kind != logical.Inner {
				return nil, nil, parse.Errorf(part.At(), "", "a subquery in the condition of an outer join is not supported").
					Instead("join with the subquery first").WithState(parse.FeatureNotSupported)
			}
			asking = append(asking, part)
			continue
		}
		on, err := s.condition(part, "ON")
		if err != nil {
			return nil, nil, err
		}
		for _, c := range logical.Conjuncts(on) {
			l, r := equalityOperands(c, width)
			if l == nil {
				rest = append(rest, c)
			} else if err := addEquality(j, l, r); err != nil {
				return nil, nil, err
			}
		}
	}
	if len(j.LeftKeys) == 0 {
		j.LeftKeys, j.RightKeys = logical.ConstantKey(), logical.ConstantKey()
	}
	columns := j.Columns()
	for i := range s.names {
		s.names[i].Column.Optional = columns[i].Optional
	}
	n := addResidual(j, rest, width)
	if n, err = p.where(n, s, asking); err != nil || len(using) == 0 {
		return n, s, err
	}
	n, s = p.usingFirst(n, s, using, j.Kind, width)
	return n, p.open(s), nil
}

// usingColumn has the positions of a USING column on both sides.
type usingColumn struct{ left, right int }

// using adds the equalities of USING and NATURAL.
func (p *binder) using(f *parse.Join, j *logical.Join, ls, rs *scope) (pairs []usingColumn, err error) {
	names := f.Using
	if f.Natural {
		for _, l := range ls.names {
			sameName := func(r scopedColumn) bool { return strings.EqualFold(r.Name, l.Name) && !r.hidden }
			if !l.hidden && slices.ContainsFunc(rs.names, sameName) {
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
		if err := addEquality(j, l, r); err != nil {
			return nil, err
		}
		pairs = append(pairs, usingColumn{l.Index, len(ls.names) + r.Index})
	}
	return pairs, nil
}

// usingFirst puts each USING column first, once. The original columns are then found only by their qualified names.
func (p *binder) usingFirst(n logical.Node, s *scope, using []usingColumn, kind logical.JoinKind, width int) (logical.Node, *scope) {
	all := logical.Identity(n.Columns())
	project := &logical.Project{Input: n}
	out := &scope{}
	for _, u := range using {
		x := all[u.left]
		l := all[u.left].Expr
		r := all[u.right].Expr
		t, _ := p.resultType(l.Type(), r.Type())   // The join has compared them.
		if kind == logical.Full || !isInteger(t) { // The width of an integer changes no result.
			l, r, _ = convertBoth(l, r, t)
		}
		x.Expr = l
		switch kind {
		case logical.Right:
			x.Expr = r
		case logical.Full:
			x.Expr = &logical.Call{Name: "coalesce", Args: []logical.Expr{l, r}, DataType: t}
		}
		x.Name = s.names[u.left].Name
		project.Items = append(project.Items, x)
		out.names = append(out.names, scopedColumn{padded: s.names[u.left].padded,
			Column: table.Column{Name: x.Name, Type: x.Type(), Optional: logical.Nullable(x.Expr)}})
	}
	for i, c := range s.names {
		c.hidden = c.hidden || slices.ContainsFunc(using, func(u usingColumn) bool { return u.left == i || u.right == i })
		project.Items = append(project.Items, all[i])
		out.names = append(out.names, c)
	}
	return project, out
}

// addResidual adds the conditions that are not equalities. For an inner join they become a filter above it. For an
// outer join, those on the nullable side alone become filters below it, and the others form the residual predicate.
func addResidual(j *logical.Join, rest []logical.Expr, width int) logical.Node {
	if j.Kind == logical.Inner {
		return logical.WithFilter(j, rest)
	}
	var pairs []logical.Expr
	for _, c := range rest {
		left, right := false, false
		logical.VisitColumns(c, func(c *logical.Column) { left, right = left || c.Index < width, right || c.Index >= width })
		switch {
		case j.Kind == logical.Left && !left && right:
			j.Right = &logical.Filter{Input: j.Right, Predicate: logical.Shift(c, -width)}
		case j.Kind == logical.Right && !right && left:
			j.Left = &logical.Filter{Input: j.Left, Predicate: c}
		default:
			pairs = append(pairs, c)
		}
	}
	j.Residual = logical.And(pairs)
	return j
}

// lateral reports whether a table may refer to columns of the preceding tables.
func lateral(f parse.From) bool {
	switch f := f.(type) {
	case *parse.Derived:
		return f.Lateral
	case *parse.Function:
		return f.Name != "session" && !slices.Contains(logical.WindowNames[:], f.Name)
	case *parse.Join:
		return lateral(f.Left) || lateral(f.Right)
	}
	return false
}

// joinLateral joins a table with one that is evaluated for each of its rows.
func (p *binder) joinLateral(f *parse.Join, left logical.Node, ls *scope) (logical.Node, *scope, error) {
	if f.Using != nil || f.Natural {
		return nil, nil, parse.Errorf(f.Place, "join", "with LATERAL does not support USING or NATURAL").Instead("write ON").
			WithState(parse.FeatureNotSupported)
	}
	around, level := p.parent, p.level
	p.open(ls)
	p.parent = ls
	p.level = ls.level + 1
	right, rs, err := p.relation(f.Right)
	p.parent = around
	p.level = level
	if err != nil {
		return nil, nil, err
	}
	if err := checkUniqueAlias(f.Right, ls, rs); err != nil {
		return nil, nil, err
	}
	if kind := joinKinds[f.Kind]; kind != logical.Inner && kind != logical.Left {
		return nil, nil, parse.Errorf(f.Place, f.Kind, "is not allowed with a LATERAL subquery").
			Instead("write LEFT JOIN LATERAL or JOIN LATERAL")
	}
	width := len(ls.names)
	s := p.open(&scope{names: append(slices.Clone(ls.names), rs.names...), clause: "ON"})
	var on []logical.Expr
	if f.On != nil {
		c, err := s.condition(f.On, "ON")
		if err != nil {
			return nil, nil, err
		}
		on = logical.Conjuncts(c)
		if len(on) == 1 && isTrue(on[0]) {
			on = nil
		}
	}
	// A table function of the left side's columns needs no join.
	if e, ok := right.(*logical.ProjectSet); ok && joinKinds[f.Kind] == logical.Inner {
		if v, ok := e.Input.(*logical.Values); ok && len(v.Schema) == 0 && len(v.Rows) == 1 {
			over := *e
			over.Input = left
			over.Functions = nil
			for _, series := range e.Functions {
				c := *series
				c.Args = nil
				for _, a := range series.Args {
					c.Args = append(c.Args, uncorrelated(a, ls.level))
				}
				over.Functions = append(over.Functions, &c)
			}
			return logical.WithFilter(&over, on), s, nil
		}
	}
	same := func(e logical.Expr) (logical.Expr, error) { return e, nil }
	u, err := p.decorrelate(right, left, ls.level, true, same)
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
	return &logical.Project{Input: addResidual(j, on, width), Items: logical.Identity(columns)[:len(s.names)]}, s, nil
}

func isTrue(e logical.Expr) bool {
	c, ok := e.(*logical.Const)
	return ok && c.DataType.Kind == table.Bool && !c.Null() && c.Value.Bools[0]
}

// equalityOperands returns the operands of an equality between the first width columns and the others, or nil if e is
// not one. The columns of right are numbered from 0.
func equalityOperands(e logical.Expr, width int) (left, right logical.Expr) {
	c, ok := e.(*logical.Call)
	if !ok || c.Name != "=" {
		return nil, nil
	}
	of := func(e logical.Expr) (left, right bool) {
		logical.VisitColumns(e, func(c *logical.Column) { left, right = left || c.Index < width, right || c.Index >= width })
		return left, right
	}
	al, ar := of(c.Args[0])
	bl, br := of(c.Args[1])
	switch {
	case al && !ar && br && !bl:
		return c.Args[0], logical.Shift(c.Args[1], -width)
	case ar && !al && bl && !br:
		return c.Args[1], logical.Shift(c.Args[0], -width)
	}
	return nil, nil
}

// addEquality adds a pair of join keys.
func addEquality(j *logical.Join, left, right logical.Expr) error {
	left, right = equatable(left, right)
	t, ok := commonType(left.Type(), right.Type())
	if !ok || t.Kind == table.JSON || hasShape(left.Type()) || hasShape(right.Type()) {
		return operandMismatch(j.Place, "=", left, right, "cast one of them")
	}
	left, right, err := convertBoth(left, right, withoutModifiers(t))
	j.LeftKeys, j.RightKeys = append(j.LeftKeys, left), append(j.RightKeys, right)
	return err
}

// crossJoinList joins the tables of a comma-separated FROM list by the equalities in WHERE. It always takes the first
// table that has an equality with those joined so far, or else the next table. It returns the remaining conditions.
func (p *binder) crossJoinList(
	all []parse.From, n logical.Node, s *scope, conditions []parse.Expr,
) (logical.Node, *scope, []parse.Expr, error) {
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

func (p *binder) tables(
	all []parse.From, first logical.Node, s *scope, conditions []parse.Expr,
) (logical.Node, *scope, []parse.Expr, error) {
	parts := []logical.JoinInput{{Node: first, From: 0, To: len(s.names)}}
	whole := p.open(&scope{names: slices.Clone(s.names), clause: "WHERE"})
	for _, f := range all {
		n, t, err := p.relation(f)
		if err != nil {
			return nil, nil, nil, err
		}
		if err := checkUniqueAlias(f, whole, t); err != nil {
			return nil, nil, nil, err
		}
		parts = append(parts, logical.JoinInput{Node: n, From: len(whole.names), To: len(whole.names) + len(t.names)})
		whole.names = append(whole.names, t.names...)
	}
	equalities := map[int]*logical.Call{}
	taken := map[int]bool{}
	for i, c := range conditions {
		if b, ok := c.(*parse.Binary); ok && b.Op == "=" && !parse.HasQuery(c) {
			if x, err := whole.condition(c, "WHERE"); err == nil { // an error is reported later, when all tables are in scope
				if e, ok := x.(*logical.Call); ok && e.Name == "=" { // (a, b) = (c, d) is not a single equality
					equalities[i] = e
				}
			}
		}
	}
	n, places := parts[0].Node, map[int]int{}
	for i := range parts[0].To {
		places[i] = i
	}
	joined := func(e logical.Expr) bool {
		some, all := false, true
		logical.VisitColumns(e, func(c *logical.Column) {
			_, ok := places[c.Index]
			some, all = true, all && ok
		})
		return some && all
	}
	for left := parts[1:]; len(left) > 0; {
		next, j := 0, &logical.Join{}
		for i, t := range left {
			j = &logical.Join{Place: all[0].At(), Left: n, Right: t.Node}
			for k := range conditions {
				if equalities[k] == nil {
					continue
				}
				a, b := equalities[k].Args[0], equalities[k].Args[1]
				if logical.Within(a, t.From, t.To) {
					a, b = b, a
				}
				if joined(a) && logical.Within(b, t.From, t.To) {
					taken[k] = true
					j.LeftKeys, j.RightKeys = append(j.LeftKeys, logical.Remap(a, places)), append(j.RightKeys, logical.Shift(b, -t.From))
				}
			}
			next = i
			if j.LeftKeys != nil {
				break
			}
		}
		if j.LeftKeys == nil {
			next = 0
			j = &logical.Join{Place: all[0].At(), Left: n, Right: left[0].Node, LeftKeys: logical.ConstantKey(),
				RightKeys: logical.ConstantKey()}
		}
		width, t := len(n.Columns()), left[next]
		for c := t.From; c < t.To; c++ {
			places[c] = width + c - t.From
		}
		n = j
		left = slices.Delete(slices.Clone(left), next, next+1)
	}
	var rest []parse.Expr
	for i, c := range conditions {
		if !taken[i] {
			rest = append(rest, c)
		}
	}
	// The columns are in the order in which the tables were written.
	columns := n.Columns()
	order := &logical.Project{Input: n}
	for i, c := range whole.names {
		order.Items = append(order.Items, logical.Item{Expr: &logical.Column{Index: places[i], Name: c.Name, DataType: c.Type,
			Optional: columns[places[i]].Optional}, Name: c.Name})
	}
	return order, whole, rest, nil
}

// checkUniqueAlias rejects a table name that is already in scope.
func checkUniqueAlias(f parse.From, s, t *scope) error {
	for _, r := range t.names {
		if r.table != "" && slices.ContainsFunc(s.names, func(l scopedColumn) bool { return l.table == r.table }) {
			return parse.Errorf(f.At(), r.table, "is used as a table name more than once").Instead("add an alias: %s AS other", r.table).
				WithState(parse.DuplicateAlias)
		}
	}
	return nil
}
