package plan

import (
	"slices"
	"strconv"

	"github.com/weirflow/weir/table"
)

// Counted is a table that knows about how many rows it has.
type Counted interface{ Rows() int64 }

// Held is the rows of a part of a plan, which are in memory and found by their key. A join whose right side reads them looks each left row up there.
type Held interface {
	Table
	Counted
	// Unique reports whether no two rows have one key.
	Unique() bool
}

// Hold runs a plan, and keeps its rows by some of their columns. It returns nil where there is no room for them: they are a side of an ordinary join then.
type Hold func(n Node, key []int) (Held, error)

// Among is what a call named "among" looks its arguments up in. It is true where a row has them for its key, and never NULL.
func (c *Call) Among() Held { return c.among }

// Staged runs the smaller side of each join ahead, and returns the plan that is left. The other side's rows then stay in their chain and in their columns. As it is known by then
// which keys have partners, that is a condition on the larger side, which goes down to its tables (Yannakakis, "Algorithms for acyclic database schemes", 1981).
// n is improved and has an end, and stays as it is.
func Staged(n Node, hold Hold) (Node, error) {
	n = pruned(n)
	n, err := stages{hold}.of(n, places(n))
	if err != nil {
		return nil, err
	}
	return pruned(n), nil
}

type stages struct{ hold Hold }

// places are those of all columns of a node.
func places(n Node) []int {
	all := make([]int, len(n.Columns()))
	for i := range all {
		all[i] = i
	}
	return all
}

// pruned is a copy of a plan that reads nothing which its columns don't need.
func pruned(n Node) Node {
	n, _ = prune(n, places(n))
	return n
}

// of is a node with the same columns, of which those that are not wanted may have no values.
func (s stages) of(n Node, wanted []int) (_ Node, err error) {
	if innerBelow(n) {
		return s.inner(n, wanted)
	}
	var needs []int
	switch n := n.(type) {
	case *Join:
		if n.Kind != Full {
			return s.outer(n, wanted)
		}
	case *Filter:
		needs = union(wanted, used(n.If))
	case *Project:
		for _, c := range wanted {
			needs = union(needs, used(n.Items[c].Expr))
		}
	case *Group:
		for _, k := range n.Keys {
			needs = union(needs, used(k.Expr))
		}
		for _, a := range n.Aggregates {
			needs = union(needs, Used(a.Arg, a.Filter))
		}
	}
	for _, in := range n.inputs() {
		of := needs
		if of == nil {
			of = places(*in)
		}
		if *in, err = s.of(*in, of); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// outer is for a join that is neither inner nor full.
func (s stages) outer(n *Join, wanted []int) (Node, error) {
	j, width := *n, len(n.Left.Columns())
	if j.Kind == Right {
		return s.of(turned(n), wanted)
	}
	var left, right []int
	for _, c := range union(wanted, Used(j.If)) {
		if c < width {
			left = append(left, c)
		} else {
			right = append(right, c-width)
		}
	}
	left = union(left, Used(j.LeftKeys...))
	if rowsOf(j.Left) < rowsOf(j.Right) && len(Used(j.LeftKeys...)) > 0 { // Most right rows may be nobody's partner.
		few, err := s.held(pruned(j.Left), left, j.LeftKeys) // of a copy, which is lost if it is too large
		if err != nil {
			return nil, err
		}
		if few.rows != nil {
			j.Left, j.Right = few.spread(j.Left.Columns()), push(j.Right, []Expr{few.has(j.RightKeys)})
		}
	}
	other, err := s.held(j.Right, right, j.RightKeys)
	if err != nil {
		return nil, err
	}
	switch has := other.has(j.LeftKeys); {
	case other.rows == nil:
	case j.Kind == Semi && j.If == nil:
		return s.of(push(j.Left, []Expr{has}), wanted)
	case j.Kind == Anti && j.If == nil:
		return s.of(push(j.Left, []Expr{&Call{Name: "not", Args: []Expr{has}, Of: has.Type()}}), wanted)
	case j.Kind == Semi:
		j.Left = push(j.Left, []Expr{has})
	}
	if j.Left, err = s.of(j.Left, left); err != nil {
		return nil, err
	}
	at := all2(places(j.Left))
	for i, c := range right {
		at[width+c] = width + i
	}
	out := other.joined(j.Kind, j.Left, j.LeftKeys)
	if j.If != nil {
		out.If = moved(j.If, at)
	}
	return spread(out, at, n.Columns()), nil
}

// turned is a right join as a left one.
func turned(n *Join) Node {
	at, left, right := map[int]int{}, len(n.Left.Columns()), len(n.Right.Columns())
	for c := range left + right {
		at[c] = (c + right) % (left + right)
	}
	j := &Join{Place: n.Place, Kind: Left, Left: n.Right, Right: n.Left, LeftKeys: n.RightKeys, RightKeys: n.LeftKeys}
	if n.If != nil {
		j.If = moved(n.If, at)
	}
	return spread(j, at, n.Columns())
}

// spread gives a node other columns: at says where each of these is in it. Those that are nowhere are NULL.
func spread(n Node, at map[int]int, columns []table.Column) Node {
	p, own := &Project{Input: n}, itself(n.Columns())
	for i, c := range columns {
		item := Item{nullOf(c.Type), c.Name}
		if from, ok := at[i]; ok {
			item.Expr = own[from].Expr
		}
		p.Items = append(p.Items, item)
	}
	return p
}

func nullOf(t table.Type) Expr {
	c := &Const{Value: table.NewVector(t.Kind.Store(), 1), Of: t}
	c.Value.SetNull(0, 1)
	return c
}

// ahead is a part of a plan that has been run, or was too large for that.
type ahead struct {
	rows Held  // nil if it was
	of   []int // which columns of the part its first ones are
	plan Node
	key  []int
}

// unique reports whether it is known that no two rows have one key.
func (a ahead) unique() bool { return a.rows != nil && a.rows.Unique() }

// held runs a node in stages, and keeps some of its columns.
func (s stages) held(n Node, wanted []int, keys []Expr) (ahead, error) {
	n, err := s.of(n, union(wanted, Used(keys...)))
	if err != nil {
		return ahead{}, err
	}
	return s.run(n, wanted, keys)
}

// run runs a node as it is.
func (s stages) run(n Node, wanted []int, keys []Expr) (ahead, error) {
	p, own := &Project{Input: n}, itself(n.Columns())
	for _, c := range wanted {
		p.Items = append(p.Items, own[c])
	}
	var key []int
	for _, k := range keys {
		if c, ok := k.(*Column); ok && slices.Contains(wanted, c.Index) {
			key = append(key, slices.Index(wanted, c.Index))
			continue
		}
		key, p.Items = append(key, len(p.Items)), append(p.Items, Item{Expr: k})
	}
	for i := range p.Items {
		p.Items[i].Name = strconv.Itoa(i) // A table's columns are read by their names.
	}
	rows, err := s.hold(pruned(p), key)
	return ahead{rows, wanted, p, key}, err
}

func (a ahead) scan() *Scan {
	n := &Scan{Name: "rows in memory", Table: a.rows}
	for i := range a.of {
		n.Of = append(n.Of, i)
	}
	return n
}

// spread reads the rows, with the columns of the part that they are of.
func (a ahead) spread(columns []table.Column) Node {
	at := map[int]int{}
	for i, c := range a.of {
		at[c] = i
	}
	return spread(a.scan(), at, columns)
}

// has is the condition that a row has a key.
func (a ahead) has(key []Expr) Expr {
	return &Call{Name: "among", Args: key, Of: table.Bool.Of(), among: a.rows}
}

// joined looks the rows of a node up.
func (a ahead) joined(kind JoinKind, left Node, key []Expr) *Join {
	j := &Join{Kind: kind, Left: left, Right: a.scan(), LeftKeys: key}
	if a.rows == nil {
		j.Right = a.plan
		for _, c := range a.key {
			j.RightKeys = append(j.RightKeys, itself(a.plan.Columns())[c].Expr)
		}
		return j
	}
	for _, k := range key {
		j.RightKeys = append(j.RightKeys, nullOf(k.Type())) // The table has its keys: nobody reads them.
	}
	return j
}

// kept is the share of rows that a condition is taken to leave, and unknownRows how many a table is taken to have that does not tell.
const (
	kept        = 0.2
	unknownRows = 1 << 20
)

// rowsOf guesses how many rows a node has.
func rowsOf(n Node) float64 {
	rows, share := guess(n)
	return rows * share
}

// guess is how many rows a node would have without conditions, and the share that these leave.
func guess(n Node) (rows, share float64) {
	switch n := n.(type) {
	case *Scan:
		if t, ok := n.Table.(Counted); ok {
			return float64(t.Rows()), 1
		}
		return unknownRows, 1
	case *Values:
		return float64(len(n.Rows)), 1
	case *Filter:
		rows, share = guess(n.Input)
		return rows, share * kept
	case *Project:
		return guess(n.Input)
	case *Each:
		rows, share = guess(n.Input)
		return max(10*rows, 1000), share
	case *Group:
		if rows, share = guess(n.Input); len(n.Keys) == 0 {
			return 1, 1
		}
		return rows / 2, share
	case *Join:
		rows, share = guess(n.Left)
		other, some := guess(n.Right)
		switch {
		case n.Kind == Semi || n.Kind == Anti:
			return rows, share * kept
		case len(Used(n.LeftKeys...)) == 0:
			return rows * other, share * some
		case n.Kind == Inner:
			return max(rows, other), share * some
		}
		return max(rows*share, other*some), 1
	}
	for _, in := range n.inputs() {
		rows += rowsOf(*in)
	}
	return rows, 1
}
