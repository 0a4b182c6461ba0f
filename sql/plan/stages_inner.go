package plan

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/table"
)

// Inner joins that follow each other are run in any order. Their inputs make a tree whose root is the one with most rows, and in which each hangs on its largest neighbour:
// mostly the one that names its rows by their keys. All but the root are run ahead, from the leaves on.

// web is some inner joins. The columns of all inputs are numbered one behind the other.
type web struct {
	inputs  []*input
	columns []table.Column
	equal   [][2]Expr
	// rest are the other conditions, as long as they are applied nowhere.
	rest []Expr
	// needs are the columns that are wanted behind the join in which they come.
	needs []int
}

type input struct {
	part
	rows, share float64 // as guessed
	parent      *input
	// own is its key, and parents what that is equal to.
	own, parents []Expr
	ahead        ahead
	of           []int // the columns of the web that ahead has
}

// innerBelow reports whether a node is an inner join, or only leaves out rows and columns of one.
func innerBelow(n Node) bool {
	switch n := n.(type) {
	case *Join:
		return n.Kind == Inner
	case *Filter:
		return innerBelow(n.Input)
	case *Project:
		return !slices.ContainsFunc(n.Items, func(i Item) bool { _, ok := i.Expr.(*Column); return !ok }) && innerBelow(n.Input)
	}
	return false
}

// add takes a node apart, down to so many joins, and returns its columns.
func (w *web) add(n Node, depth int) (columns []Item) {
	if depth == 0 || !innerBelow(n) {
		in := &input{part: part{n, len(w.columns), len(w.columns) + len(n.Columns())}}
		in.rows, in.share = guess(n)
		w.inputs, w.columns = append(w.inputs, in), append(w.columns, n.Columns()...)
		return itself(w.columns)[in.from:]
	}
	switch n := n.(type) {
	case *Filter:
		columns = w.add(n.Input, depth)
		w.rest = append(w.rest, conjuncts(within(n.If, columns))...)
	case *Project:
		inner := w.add(n.Input, depth)
		for _, i := range n.Items {
			columns = append(columns, Item{within(i.Expr, inner), i.Name})
		}
	case *Join:
		left, right := w.add(n.Left, depth-1), w.add(n.Right, depth-1)
		for i := range n.LeftKeys {
			w.equal = append(w.equal, [2]Expr{within(n.LeftKeys[i], left), within(n.RightKeys[i], right)})
		}
		if columns = slices.Concat(left, right); n.If != nil {
			w.rest = append(w.rest, conjuncts(within(n.If, columns))...)
		}
	}
	return columns
}

// inputOf is the one that has all columns of an expression; nil if none has, or there are none.
func (w *web) inputOf(e Expr) *input {
	for _, in := range w.inputs {
		if only(e, in.from, in.to) {
			return in
		}
	}
	return nil
}

// webOf takes the joins of a node apart: all, unless a key is computed of several inputs, which have to be joined before.
func webOf(n Node) (w *web, columns []Item) {
	w = &web{}
	columns = w.add(n, -1)
	several := func(e Expr) bool { return w.inputOf(e) == nil && len(used(e)) > 0 }
	if slices.ContainsFunc(w.equal, func(e [2]Expr) bool { return several(e[0]) || several(e[1]) }) {
		w = &web{}
		columns = w.add(n, 1)
	}
	w.rest = slices.DeleteFunc(w.rest, func(e Expr) bool {
		c, ok := e.(*Call)
		if !ok || c.Name != "=" || c.Args[0].Type().Kind != c.Args[1].Type().Kind || c.Args[0].Type().Kind == table.JSON {
			return false
		}
		w.equal = append(w.equal, [2]Expr(c.Args))
		return true
	})
	return w, columns
}

// implied is what a condition with OR says of one input, whichever of its parts is true: nil if one of them says nothing.
func implied(e Expr, in *input) Expr {
	if only(e, in.from, in.to) {
		return e
	}
	c, ok := e.(*Call)
	if !ok || c.Name != "and" && c.Name != "or" {
		return nil
	}
	a, b := implied(c.Args[0], in), implied(c.Args[1], in)
	switch {
	case a != nil && b != nil:
		return &Call{Place: c.Place, Name: c.Name, Args: []Expr{a, b}, Of: c.Of}
	case c.Name == "or":
		return nil
	case a != nil:
		return a
	}
	return b
}

// harmless reports whether a condition only compares what is there, and so fails for no row.
func harmless(e Expr) bool {
	switch e := e.(type) {
	case *Column, *Const:
		return true
	case *Call:
		return slices.Contains([]string{"and", "or", "not", "=", "<>", "<", "<=", ">", ">=", "in", "is null"}, e.Name) && e.user == nil &&
			!slices.ContainsFunc(e.Args, func(a Expr) bool { return !harmless(a) })
	}
	return false
}

// narrow gives each input the conditions that follow for it from those on several.
func (w *web) narrow() {
	for _, in := range w.inputs {
		for _, c := range w.rest {
			if e := implied(c, in); e != nil && harmless(e) {
				in.Node = push(in.Node, conjuncts(shifted(e, -in.from)))
				in.rows, in.share = guess(in.Node)
			}
		}
	}
}

// tree gives each input its parent, and returns them with parents before their children.
func (w *web) tree() []*input {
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
			next, left[0].parent, left[0].own, left[0].parents = 0, root, one(), one()
		}
		order = append(order, left[next])
		left = slices.Delete(left, next, next+1)
	}
	for _, e := range w.equal {
		if c, ok := e[0].(*Const); !ok || c.Null() || c.String() != e[1].String() {
			w.rest = append(w.rest, &Call{Name: "=", Args: []Expr{e[0], e[1]}, Of: table.Bool.Of()})
		}
	}
	return order
}

// hang makes the equalities between two inputs the key of one, and reports whether there are any.
func (w *web) hang(in, parent *input) bool {
	w.equal = slices.DeleteFunc(w.equal, func(e [2]Expr) bool {
		if only(e[1], in.from, in.to) {
			e[0], e[1] = e[1], e[0]
		}
		if !only(e[0], in.from, in.to) || !only(e[1], parent.from, parent.to) {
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
func (s stages) inner(n Node, wanted []int) (Node, error) {
	w, columns := webOf(n)
	w.narrow()
	order := w.tree()
	for _, c := range wanted {
		w.needs = union(w.needs, used(columns[c].Expr))
	}
	w.needs = union(w.needs, Used(w.rest...))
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
		if !in.ahead.unique() || len(Used(in.own...)) == 0 {
			last, w.needs = append(last, in), union(w.needs, Used(in.parents...))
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
		at[c] = j.at[used(columns[c].Expr)[0]]
	}
	return spread(j.Node, at, n.Columns()), nil
}

// below joins an input with those of its children in which each row has one partner at most. All of them have been run.
func (s stages) below(w *web, in *input, order []*input) (*joins, error) {
	children := slices.DeleteFunc(slices.Clone(order), func(c *input) bool { return c.parent != in || len(Used(c.own...)) == 0 })
	slices.SortStableFunc(children, func(a, b *input) int { return cmp.Compare(a.left(), b.left()) })
	j := &joins{at: map[int]int{}}
	for c := in.from; c < in.to; c++ {
		j.at[c] = c - in.from
	}
	var have []Expr
	needs := union(w.needs, Used(in.own...))
	for _, c := range children {
		if needs = union(needs, Used(c.parents...)); c.left() < 0.7 || len(c.of) == 0 && c.ahead.rows != nil {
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
	Node
	at map[int]int // where the columns of the web are
}

func (j *joins) moved(all []Expr) []Expr {
	out := make([]Expr, len(all))
	for i, e := range all {
		out[i] = moved(e, j.at)
	}
	return out
}

func (j *joins) join(w *web, in *input) {
	width := len(j.Columns())
	j.Node = in.ahead.joined(Inner, j.Node, j.moved(in.parents))
	for i, c := range in.of {
		j.at[c] = width + i
	}
	j.filter(w)
}

// filter applies the conditions whose columns are there. One that may fail waits for all before it, which may be there to prevent that.
func (j *joins) filter(w *web) {
	var now, later []Expr
	for _, e := range w.rest {
		missing := slices.ContainsFunc(used(e), func(c int) bool { _, ok := j.at[c]; return !ok })
		if missing || len(later) > 0 && !harmless(e) {
			later = append(later, e)
		} else {
			now = append(now, e)
		}
	}
	j.Node, w.rest = filtered(j.Node, j.moved(now)), later
}
