package plan

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/table"
)

// Leaders may leave out each row whose value is beaten by that of another row with the same keys; NULL neither beats nor is beaten. It stands before a join with the
// greatest or least value of these very rows, where such a row has no partner and so need not be kept, and before a step that wants the first row of each partition.
type Leaders struct {
	Input Node
	Keys  []Expr
	Value Expr
	Least bool // values win
	// Size, unless it is 0, is that of tumbling windows of the column Time, which are one more key. A row at the first moment of its window stays, as it
	// may be joined with the one before.
	Size int64
	Time int
}

// Columns are those of the input.
func (n *Leaders) Columns() []table.Column { return n.Input.Columns() }
func (n *Leaders) inputs() []*Node         { return []*Node{&n.Input} }

func (n *Leaders) describe() string {
	s := "greatest "
	if n.Least {
		s = "least "
	}
	if s += n.Value.String() + " so far"; len(n.Keys) > 0 {
		s += " of each " + exprs(n.Keys)
	}
	if n.Size > 0 {
		s += fmt.Sprintf(" in %s by %s#%d", table.Span{Micros: n.Size}, n.Columns()[n.Time].Name, n.Time)
	}
	return s
}

// led puts Leaders before the steps over streams that ask for the rows with the greatest or least value of their group.
func led(n Node, behind []Expr) {
	var conditions []Expr
	if f, ok := n.(*Filter); ok {
		conditions = conjuncts(f.If)
	}
	for _, in := range n.inputs() {
		led(*in, conditions)
	}
	if r, ok := n.(*Rank); ok && r.Most == 1 && len(r.Keys) > 0 && appends(r.Input) {
		columns := itself(r.Input.Columns())
		l := &Leaders{Input: r.Input, Value: columns[r.Keys[0].Column].Expr, Least: !r.Keys[0].Descending}
		for _, c := range r.Partition {
			l.Keys = append(l.Keys, columns[c].Expr)
		}
		r.Input = l
	}
	j, ok := n.(*Join)
	if !ok || j.Now || j.Kind != Inner && j.Kind != Semi {
		return
	}
	conditions = slices.Clone(behind)
	if j.If != nil {
		conditions = append(conditions, conjuncts(j.If)...)
	}
	for i, left := range j.LeftKeys {
		conditions = append(conditions, &Call{Name: "=", Args: []Expr{left, shifted(j.RightKeys[i], len(j.Left.Columns()))}})
	}
	for side, rows := range j.inputs() {
		if l := leadersOf(j, side, conditions); l != nil {
			*rows = l
			return
		}
	}
}

// appends reports whether there may always be more rows, and none is taken back.
func appends(n Node) bool {
	s, err := StreamsOf(n)
	return err == nil && s.Of(n).Endless && !s.Of(n).Changes
}

// contest is a join of rows with groups of which they are members.
type contest struct {
	rows, members origin
	side          int // of the rows
	width         int // of the left side
	group         *Group
	columns       []Item // of the other side, over those of the group
	conditions    []Expr // over both sides
}

// leadersOf is the step for one side of a join whose pairs meet some conditions; nil where each of its rows may have a partner.
func leadersOf(j *Join, side int, conditions []Expr) *Leaders {
	rows := *j.inputs()[side]
	c := contest{side: side, width: len(j.Left.Columns()), conditions: conditions}
	if c.group, c.columns = groupBelow(*j.inputs()[1-side]); c.group == nil || !appends(rows) {
		return nil
	}
	var known, also bool
	c.rows, known = originOf(rows)
	if c.members, also = originOf(c.group.Input); !known || !also || !c.rows.among(&c.members) {
		return nil
	}
	l := &Leaders{Input: rows}
	for i, a := range c.group.Aggregates {
		if sign := map[string]string{"max": ">=", "min": "<="}[a.Name]; sign != "" && a.Filter == nil && l.Value == nil {
			l.Value, l.Least = c.compared(len(c.group.Keys)+i, a.Arg, sign), a.Name == "min"
		}
	}
	if l.Value == nil {
		return nil
	}
	window := c.window(l)
	for i, k := range c.group.Keys {
		if own := c.compared(i, k.Expr, "="); own != nil {
			l.Keys = append(l.Keys, own)
		} else if !slices.Contains(window, c.members.of(k.Expr).String()) {
			return nil
		}
	}
	return l
}

// groupBelow is the group whose rows a node has, or some of them, and the node's columns over those of the group.
func groupBelow(n Node) (*Group, []Item) {
	switch n := n.(type) {
	case *Group:
		return n, itself(n.Columns())
	case *Filter:
		return groupBelow(n.Input)
	case *Project:
		g, below := groupBelow(n.Input)
		if g == nil {
			return nil, nil
		}
		items := slices.Clone(n.Items)
		for i := range items {
			items[i].Expr = within(items[i].Expr, below)
		}
		return g, items
	}
	return nil, nil
}

// on is an expression over both sides as one over a side; nil where it has columns of the other.
func (c *contest) on(side int, e Expr) Expr {
	switch {
	case side == 0 && only(e, 0, c.width):
		return e
	case side == 1 && only(e, c.width, 1<<30):
		return shifted(e, -c.width)
	}
	return nil
}

// compared finds what a row has where a member of a group has of, if a condition wants that to be equal to a column of the group, or to stand to it as sign says.
func (c *contest) compared(column int, of Expr, sign string) Expr {
	signs := [2]string{sign, map[string]string{">=": "<=", "<=": ">="}[sign]}
	for _, e := range c.conditions {
		call, ok := e.(*Call)
		if !ok || len(call.Args) != 2 {
			continue
		}
		for i, sign := range signs {
			own, other := c.on(c.side, call.Args[i]), c.on(1-c.side, call.Args[1-i])
			if own == nil || other == nil || call.Name != "=" && call.Name != sign {
				continue
			}
			if at, ok := within(other, c.columns).(*Column); ok && at.Index == column && c.rows.of(own).String() == c.members.of(of).String() {
				return own
			}
		}
	}
	return nil
}

// window tells l the tumbling windows that the groups are of, if the conditions want a row's time between the start and the end of its partner. It returns the
// origins of their columns.
func (c *contest) window(l *Leaders) (columns []string) {
	var w *Windows
	walk(c.group.Input, func(n Node) {
		if of, ok := n.(*Windows); ok && w == nil {
			w = of
		}
	})
	if w == nil || w.Kind != Tumble {
		return nil
	}
	o, _ := originOf(w) // that of the members has it
	for _, column := range o.columns[len(w.Input.Columns()):] {
		columns = append(columns, column.Expr.String())
	}
	at, least, most := 0, int64(-farthest), int64(farthest) // behind the start
	for _, e := range c.conditions {
		of, from, to, ok := apart(e, c.width)
		if !ok || c.rows.columns[of[c.side]].Expr.String() != o.columns[w.Column].Expr.String() {
			continue
		}
		if c.side == 1 {
			from, to = -to, -from
		}
		key, by, ok := shift(c.columns[of[1-c.side]].Expr)
		if !ok || key >= len(c.group.Keys) {
			continue
		}
		if i := slices.Index(columns, c.members.of(c.group.Keys[key].Expr).String()); i >= 0 {
			by += []int64{0, w.Size, w.Size - 1000}[i]
			at, least, most = of[c.side], max(least, from+by), min(most, to+by)
		}
	}
	if least < 0 || most > w.Size {
		return nil
	}
	l.Size, l.Time = w.Size, at
	return columns
}
