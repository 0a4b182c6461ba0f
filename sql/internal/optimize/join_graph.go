package optimize

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// Inner joins that follow each other are run in any order. Their inputs make a tree whose root is the one with most rows, and in which each hangs on its largest neighbour:
// mostly the one that names its rows by their keys. All but the root are run ahead, from the leaves on.

// joinGraph is some inner joins. The columns of all inputs are numbered one behind the other.
type joinGraph struct {
	inputs  []*input
	columns []table.Column
	equal   [][2]logical.Expr
	// rest are the other conditions, as long as they are applied nowhere.
	rest []logical.Expr
	// needs are the columns that are wanted behind the join in which they come.
	needs []int
}

type input struct {
	logical.JoinInput
	rows, share float64 // as guessed
	parent      *input
	// own is its key, and parents what that is equal to.
	own, parents []logical.Expr
	ahead        ahead
	of           []int // the columns of the web that ahead has
}

// innerBelow reports whether a node is an inner join, or only leaves out rows and columns of one.
func innerBelow(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Join:
		return n.Kind == logical.Inner
	case *logical.Filter:
		return innerBelow(n.Input)
	case *logical.Project:
		return !slices.ContainsFunc(n.Items, func(i logical.Item) bool { _, ok := i.Expr.(*logical.Column); return !ok }) && innerBelow(n.Input)
	}
	return false
}

// add takes a node apart, down to so many joins, and returns its columns.
func (w *joinGraph) add(n logical.Node, depth int) (columns []logical.Item) {
	if depth == 0 || !innerBelow(n) {
		in := &input{JoinInput: logical.JoinInput{Node: n, From: len(w.columns), To: len(w.columns) + len(n.Columns())}}
		in.rows, in.share = estimate(n)
		w.inputs, w.columns = append(w.inputs, in), append(w.columns, n.Columns()...)
		return logical.Identity(w.columns)[in.From:]
	}
	switch n := n.(type) {
	case *logical.Filter:
		columns = w.add(n.Input, depth)
		w.rest = append(w.rest, logical.Conjuncts(logical.Substitute(n.Predicate, columns))...)
	case *logical.Project:
		inner := w.add(n.Input, depth)
		for _, i := range n.Items {
			columns = append(columns, logical.Item{Expr: logical.Substitute(i.Expr, inner), Name: i.Name})
		}
	case *logical.Join:
		left, right := w.add(n.Left, depth-1), w.add(n.Right, depth-1)
		for i := range n.LeftKeys {
			w.equal = append(w.equal, [2]logical.Expr{logical.Substitute(n.LeftKeys[i], left), logical.Substitute(n.RightKeys[i], right)})
		}
		if columns = slices.Concat(left, right); n.Residual != nil {
			w.rest = append(w.rest, logical.Conjuncts(logical.Substitute(n.Residual, columns))...)
		}
	}
	return columns
}

// inputOf is the one that has all columns of an expression; nil if none has, or there are none.
func (w *joinGraph) inputOf(e logical.Expr) *input {
	for _, in := range w.inputs {
		if logical.Within(e, in.From, in.To) {
			return in
		}
	}
	return nil
}

// joinGraphOf takes the joins of a node apart: all, unless a key is computed of several inputs, which have to be joined before.
func joinGraphOf(n logical.Node) (w *joinGraph, columns []logical.Item) {
	w = &joinGraph{}
	columns = w.add(n, -1)
	several := func(e logical.Expr) bool { return w.inputOf(e) == nil && len(logical.ColumnsOf(e)) > 0 }
	if slices.ContainsFunc(w.equal, func(e [2]logical.Expr) bool { return several(e[0]) || several(e[1]) }) {
		w = &joinGraph{}
		columns = w.add(n, 1)
	}
	w.rest = slices.DeleteFunc(w.rest, func(e logical.Expr) bool {
		c, ok := e.(*logical.Call)
		if !ok || c.Name != "=" || c.Args[0].Type().Kind != c.Args[1].Type().Kind || c.Args[0].Type().Kind == table.JSON {
			return false
		}
		w.equal = append(w.equal, [2]logical.Expr(c.Args))
		return true
	})
	return w, columns
}

// implied is what a condition with OR says of one input, whichever of its parts is true: nil if one of them says nothing.
func implied(e logical.Expr, in *input) logical.Expr {
	if logical.Within(e, in.From, in.To) {
		return e
	}
	c, ok := e.(*logical.Call)
	if !ok || c.Name != "and" && c.Name != "or" {
		return nil
	}
	a, b := implied(c.Args[0], in), implied(c.Args[1], in)
	switch {
	case a != nil && b != nil:
		return &logical.Call{Place: c.Place, Name: c.Name, Args: []logical.Expr{a, b}, DataType: c.DataType}
	case c.Name == "or":
		return nil
	case a != nil:
		return a
	}
	return b
}

// cannotFail reports whether a condition only compares what is there, and so fails for no row.
func cannotFail(e logical.Expr) bool {
	switch e := e.(type) {
	case *logical.Column, *logical.Const:
		return true
	case *logical.Call:
		return slices.Contains([]string{"and", "or", "not", "=", "<>", "<", "<=", ">", ">=", "in", "is null"}, e.Name) && e.UDF == nil &&
			!slices.ContainsFunc(e.Args, func(a logical.Expr) bool { return !cannotFail(a) })
	}
	return false
}

// narrow gives each input the conditions that follow for it from those on several.
func (w *joinGraph) narrow() {
	for _, in := range w.inputs {
		for _, c := range w.rest {
			if e := implied(c, in); e != nil && cannotFail(e) {
				in.Node = push(in.Node, logical.Conjuncts(logical.Shift(e, -in.From)))
				in.rows, in.share = estimate(in.Node)
			}
		}
	}
}

// tree gives each input its parent, and returns them with parents before their children.
func (w *joinGraph) tree() []*input {
	left := slices.Clone(w.inputs)
	slices.SortStableFunc(left, func(a, b *input) int { return cmp.Compare(b.rows, a.rows) })
	root := slices.MaxFunc(left, func(a, b *input) int { return cmp.Compare(a.rows*a.share, b.rows*b.share) })
	bySize, order := slices.Clone(left), []*input{root}
	left = slices.DeleteFunc(left, func(in *input) bool { return in == root })
	for len(left) > 0 {
		next := slices.IndexFunc(left, func(in *input) bool {
			return slices.ContainsFunc(bySize, func(parent *input) bool { return slices.Contains(order, parent) && w.hang(in, parent) })
		})
		if next < 0 { // All rows are partners.
			next, left[0].parent, left[0].own, left[0].parents = 0, root, logical.ConstantKey(), logical.ConstantKey()
		}
		order = append(order, left[next])
		left = slices.Delete(left, next, next+1)
	}
	for _, e := range w.equal {
		if c, ok := e[0].(*logical.Const); !ok || c.Null() || c.String() != e[1].String() {
			w.rest = append(w.rest, &logical.Call{Name: "=", Args: []logical.Expr{e[0], e[1]}, DataType: table.Bool.Of()})
		}
	}
	return order
}

// hang makes the equalities between two inputs the key of one, and reports whether there are any.
func (w *joinGraph) hang(in, parent *input) bool {
	w.equal = slices.DeleteFunc(w.equal, func(e [2]logical.Expr) bool {
		if logical.Within(e[1], in.From, in.To) {
			e[0], e[1] = e[1], e[0]
		}
		if !logical.Within(e[0], in.From, in.To) || !logical.Within(e[1], parent.From, parent.To) {
			return false
		}
		in.parent, in.own, in.parents = parent, append(in.own, e[0]), append(in.parents, e[1])
		return true
	})
	return in.parent != nil
}

// left is the share of an input's rows that are held.
func (in *input) left() float64 {
	if in.ahead.rows == nil {
		return 1
	}
	return float64(in.ahead.rows.Rows()) / max(in.rows, 1)
}

// inner is for a node that is innerBelow.
func (s stages) inner(n logical.Node, wanted []int) (logical.Node, error) {
	w, columns := joinGraphOf(n)
	w.narrow()
	order := w.tree()
	for _, c := range wanted {
		w.needs = logical.UnionOf(w.needs, logical.ColumnsOf(columns[c].Expr))
	}
	w.needs = logical.UnionOf(w.needs, logical.ColumnsUsed(w.rest...))
	// Rows with several partners, and inputs that are too large, are joined last, at the root: what is held stays as small as its input.
	var last []*input
	for _, in := range slices.Backward(order[1:]) {
		j, err := s.below(w, in, order)
		if err != nil {
			return nil, err
		}
		var held []int
		for _, c := range w.needs {
			if at, ok := j.at[c]; ok {
				held, in.of = append(held, at), append(in.of, c)
			}
		}
		if in.ahead, err = s.run(j.Node, held, j.moved(in.own)); err != nil {
			return nil, err
		}
		if !in.ahead.unique() || len(logical.ColumnsUsed(in.own...)) == 0 {
			last, w.needs = append(last, in), logical.UnionOf(w.needs, logical.ColumnsUsed(in.parents...))
		}
	}
	j, err := s.below(w, order[0], order)
	if err != nil {
		return nil, err
	}
	for _, in := range slices.Backward(last) {
		j.join(w, in)
	}
	at := map[int]int{}
	for _, c := range wanted {
		at[c] = j.at[logical.ColumnsOf(columns[c].Expr)[0]]
	}
	return spread(j.Node, at, n.Columns()), nil
}

// below joins an input with those of its children in which each row has one partner at most. All of them have been run.
func (s stages) below(w *joinGraph, in *input, order []*input) (*joins, error) {
	children := slices.DeleteFunc(slices.Clone(order), func(c *input) bool { return c.parent != in || len(logical.ColumnsUsed(c.own...)) == 0 })
	slices.SortStableFunc(children, func(a, b *input) int { return cmp.Compare(a.left(), b.left()) })
	j := &joins{at: map[int]int{}}
	for c := in.From; c < in.To; c++ {
		j.at[c] = c - in.From
	}
	var have []logical.Expr
	needs := logical.UnionOf(w.needs, logical.ColumnsUsed(in.own...))
	for _, c := range children {
		if needs = logical.UnionOf(needs, logical.ColumnsUsed(c.parents...)); c.left() < 0.7 || len(c.of) == 0 && c.ahead.rows != nil {
			have = append(have, c.ahead.has(j.moved(c.parents)))
		}
	}
	var wanted []int
	for _, c := range needs {
		if at, ok := j.at[c]; ok {
			wanted = append(wanted, at)
		}
	}
	var err error
	if j.Node, err = s.of(push(in.Node, have), wanted); err != nil {
		return nil, err
	}
	j.filter(w)
	for _, c := range children {
		if c.ahead.unique() && len(c.of) > 0 { // Without columns its condition is all.
			j.join(w, c)
		}
	}
	return j, nil
}

// joins are some inputs of a web, joined.
type joins struct {
	logical.Node
	at map[int]int // where the columns of the web are
}

func (j *joins) moved(all []logical.Expr) []logical.Expr {
	out := make([]logical.Expr, len(all))
	for i, e := range all {
		out[i] = logical.Remap(e, j.at)
	}
	return out
}

func (j *joins) join(w *joinGraph, in *input) {
	width := len(j.Columns())
	j.Node = in.ahead.joined(logical.Inner, j.Node, j.moved(in.parents))
	for i, c := range in.of {
		j.at[c] = width + i
	}
	j.filter(w)
}

// filter applies the conditions whose columns are there. One that may fail waits for all before it, which may be there to prevent that.
func (j *joins) filter(w *joinGraph) {
	var now, later []logical.Expr
	for _, e := range w.rest {
		missing := slices.ContainsFunc(logical.ColumnsOf(e), func(c int) bool { _, ok := j.at[c]; return !ok })
		if missing || len(later) > 0 && !cannotFail(e) {
			later = append(later, e)
		} else {
			now = append(now, e)
		}
	}
	j.Node, w.rest = logical.WithFilter(j.Node, j.moved(now)), later
}
