package optimize

import (
	"slices"
	"strconv"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// Hold runs a plan, and keeps its rows by some of their columns. It returns nil where there is no room for them: they are a side of an ordinary join then.
type Hold func(n logical.Node, key []int) (logical.BuildSide, error)

// BuildStages runs the smaller side of each join ahead, and returns the plan that is left. The other side's rows then stay in their chain and in their columns. As it is known by then
// which keys have partners, that is a condition on the larger side, which goes down to its tables (Yannakakis, "Algorithms for acyclic database schemes", 1981).
// n is improved and has an end, and stays as it is.
func BuildStages(n logical.Node, hold Hold) (logical.Node, error) {
	n = pruned(n)
	n, err := stages{hold}.of(n, logical.AllColumns(n))
	if err != nil {
		return nil, err
	}
	return pruned(n), nil
}

type stages struct{ hold Hold }

// of is a node with the same columns, of which those that are not wanted may have no values.
func (s stages) of(n logical.Node, wanted []int) (_ logical.Node, err error) {
	if innerBelow(n) {
		return s.inner(n, wanted)
	}
	var needs []int
	switch n := n.(type) {
	case *logical.Join:
		if n.Kind != logical.Full {
			return s.outer(n, wanted)
		}
	case *logical.Filter:
		needs = logical.UnionOf(wanted, logical.ColumnsOf(n.Predicate))
	case *logical.Project:
		for _, c := range wanted {
			needs = logical.UnionOf(needs, logical.ColumnsOf(n.Items[c].Expr))
		}
	case *logical.Aggregate:
		for _, k := range n.Keys {
			needs = logical.UnionOf(needs, logical.ColumnsOf(k.Expr))
		}
		for _, a := range n.Aggregates {
			needs = logical.UnionOf(needs, logical.ColumnsUsed(a.Arg, a.Filter))
		}
	}
	for _, in := range n.Children() {
		of := needs
		if of == nil {
			of = logical.AllColumns(*in)
		}
		if *in, err = s.of(*in, of); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// outer is for a join that is neither inner nor full.
func (s stages) outer(n *logical.Join, wanted []int) (logical.Node, error) {
	j, width := *n, len(n.Left.Columns())
	if j.Kind == logical.Right {
		return s.of(turned(n), wanted)
	}
	var left, right []int
	for _, c := range logical.UnionOf(wanted, logical.ColumnsUsed(j.Residual)) {
		if c < width {
			left = append(left, c)
		} else {
			right = append(right, c-width)
		}
	}
	left = logical.UnionOf(left, logical.ColumnsUsed(j.LeftKeys...))
	if rowsOf(j.Left) < rowsOf(j.Right) && len(logical.ColumnsUsed(j.LeftKeys...)) > 0 { // Most right rows may be nobody's partner.
		few, err := s.held(pruned(j.Left), left, j.LeftKeys) // of a copy, which is lost if it is too large
		if err != nil {
			return nil, err
		}
		if few.rows != nil {
			j.Left, j.Right = few.spread(j.Left.Columns()), push(j.Right, []logical.Expr{few.has(j.RightKeys)})
		}
	}
	other, err := s.held(j.Right, right, j.RightKeys)
	if err != nil {
		return nil, err
	}
	switch has := other.has(j.LeftKeys); {
	case other.rows == nil:
	case j.Kind == logical.Semi && j.Residual == nil:
		return s.of(push(j.Left, []logical.Expr{has}), wanted)
	case j.Kind == logical.Anti && j.Residual == nil:
		return s.of(push(j.Left, []logical.Expr{&logical.Call{Name: "not", Args: []logical.Expr{has}, DataType: has.Type()}}), wanted)
	case j.Kind == logical.Semi:
		j.Left = push(j.Left, []logical.Expr{has})
	}
	if j.Left, err = s.of(j.Left, left); err != nil {
		return nil, err
	}
	at := identityMap(logical.AllColumns(j.Left))
	for i, c := range right {
		at[width+c] = width + i
	}
	out := other.joined(j.Kind, j.Left, j.LeftKeys)
	if j.Residual != nil {
		out.Residual = logical.Remap(j.Residual, at)
	}
	return spread(out, at, n.Columns()), nil
}

// turned is a right join as a left one.
func turned(n *logical.Join) logical.Node {
	at, left, right := map[int]int{}, len(n.Left.Columns()), len(n.Right.Columns())
	for c := range left + right {
		at[c] = (c + right) % (left + right)
	}
	j := &logical.Join{Place: n.Place, Kind: logical.Left, Left: n.Right, Right: n.Left, LeftKeys: n.RightKeys, RightKeys: n.LeftKeys}
	if n.Residual != nil {
		j.Residual = logical.Remap(n.Residual, at)
	}
	return spread(j, at, n.Columns())
}

// spread gives a node other columns: at says where each of these is in it. Those that are nowhere are NULL.
func spread(n logical.Node, at map[int]int, columns []table.Column) logical.Node {
	p, own := &logical.Project{Input: n}, logical.Identity(n.Columns())
	for i, c := range columns {
		item := logical.Item{Expr: logical.NullOf(c.Type), Name: c.Name}
		if from, ok := at[i]; ok {
			item.Expr = own[from].Expr
		}
		p.Items = append(p.Items, item)
	}
	return p
}

// ahead is a part of a plan that has been run, or was too large for that.
type ahead struct {
	rows logical.BuildSide // nil if it was
	of   []int             // which columns of the part its first ones are
	plan logical.Node
	key  []int
}

// unique reports whether it is known that no two rows have one key.
func (a ahead) unique() bool { return a.rows != nil && a.rows.Unique() }

// held runs a node in stages, and keeps some of its columns.
func (s stages) held(n logical.Node, wanted []int, keys []logical.Expr) (ahead, error) {
	n, err := s.of(n, logical.UnionOf(wanted, logical.ColumnsUsed(keys...)))
	if err != nil {
		return ahead{}, err
	}
	return s.run(n, wanted, keys)
}

// run runs a node as it is.
func (s stages) run(n logical.Node, wanted []int, keys []logical.Expr) (ahead, error) {
	p, own := &logical.Project{Input: n}, logical.Identity(n.Columns())
	for _, c := range wanted {
		p.Items = append(p.Items, own[c])
	}
	var key []int
	for _, k := range keys {
		if c, ok := k.(*logical.Column); ok && slices.Contains(wanted, c.Index) {
			key = append(key, slices.Index(wanted, c.Index))
			continue
		}
		key, p.Items = append(key, len(p.Items)), append(p.Items, logical.Item{Expr: k})
	}
	for i := range p.Items {
		p.Items[i].Name = strconv.Itoa(i) // A table's columns are read by their names.
	}
	rows, err := s.hold(pruned(p), key)
	return ahead{rows, wanted, p, key}, err
}

func (a ahead) scan() *logical.Scan {
	n := &logical.Scan{Name: "rows in memory", Table: a.rows}
	for i := range a.of {
		n.Projection = append(n.Projection, i)
	}
	return n
}

// spread reads the rows, with the columns of the part that they are of.
func (a ahead) spread(columns []table.Column) logical.Node {
	at := map[int]int{}
	for i, c := range a.of {
		at[c] = i
	}
	return spread(a.scan(), at, columns)
}

// has is the condition that a row has a key.
func (a ahead) has(key []logical.Expr) logical.Expr {
	return &logical.Call{Name: "among", Args: key, DataType: table.Bool.Of(), BuildSide: a.rows}
}

// joined looks the rows of a node up.
func (a ahead) joined(kind logical.JoinKind, left logical.Node, key []logical.Expr) *logical.Join {
	j := &logical.Join{Kind: kind, Left: left, Right: a.scan(), LeftKeys: key}
	if a.rows == nil {
		j.Right = a.plan
		for _, c := range a.key {
			j.RightKeys = append(j.RightKeys, logical.Identity(a.plan.Columns())[c].Expr)
		}
		return j
	}
	for _, k := range key {
		j.RightKeys = append(j.RightKeys, logical.NullOf(k.Type())) // The table has its keys: nobody reads them.
	}
	return j
}

// defaultSelectivity is the share of rows that a condition is taken to leave, and unknownRows how many a table is taken to have that does not tell.
const (
	defaultSelectivity = 0.2
	unknownRows        = 1 << 20
)

// rowsOf guesses how many rows a node has.
func rowsOf(n logical.Node) float64 {
	rows, share := estimate(n)
	return rows * share
}

// estimate is how many rows a node would have without conditions, and the share that these leave.
func estimate(n logical.Node) (rows, share float64) {
	switch n := n.(type) {
	case *logical.Scan:
		if rows := logical.ProviderOf(n.Table).Statistics().Rows; rows > 0 {
			return float64(rows), 1
		}
		return unknownRows, 1
	case *logical.Values:
		return float64(len(n.Rows)), 1
	case *logical.Filter:
		rows, share = estimate(n.Input)
		return rows, share * defaultSelectivity
	case *logical.Project:
		return estimate(n.Input)
	case *logical.ProjectSet:
		rows, share = estimate(n.Input)
		return max(10*rows, 1000), share
	case *logical.Aggregate:
		if rows, share = estimate(n.Input); len(n.Keys) == 0 {
			return 1, 1
		}
		return rows / 2, share
	case *logical.Join:
		rows, share = estimate(n.Left)
		other, some := estimate(n.Right)
		switch {
		case n.Kind == logical.Semi || n.Kind == logical.Anti:
			return rows, share * defaultSelectivity
		case len(logical.ColumnsUsed(n.LeftKeys...)) == 0:
			return rows * other, share * some
		case n.Kind == logical.Inner:
			return max(rows, other), share * some
		}
		return max(rows*share, other*some), 1
	}
	for _, in := range n.Children() {
		rows += rowsOf(*in)
	}
	return rows, 1
}
