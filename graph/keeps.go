package graph

import "slices"

// Keeps reports whether an operator has something that a later version of the program goes on from: the positions of a
// source, state by key, output that a sink has not committed.
func (o *Operator) Keeps() bool {
	return o.Kind == KindSource || len(o.States) > 0 || o.Guarantee == ExactlyOnce
}

// Nameless lists the operators that keep something and have no id of the user's. What they keep is found again by where they
// stand: a changed program may not find it.
func (g *Graph) Nameless() []*Operator {
	return slices.DeleteFunc(slices.Clone(g.Operators), func(o *Operator) bool { return o.UserID || !o.Keeps() })
}

// KeepsAs reports whether the same operators keep the same in both graphs: whether they may be two versions of one program.
func (g *Graph) KeepsAs(last *Graph) bool {
	keepsNone := func(o *Operator) bool { return !o.Keeps() }
	was := slices.DeleteFunc(slices.Clone(last.Operators), keepsNone)
	is := slices.DeleteFunc(slices.Clone(g.Operators), keepsNone)
	return len(was) == len(is) && !slices.ContainsFunc(was, func(o *Operator) bool {
		n := g.Operator(o.ID)
		return n == nil || incompatible(o, n) != nil || !sameStates(o, n)
	})
}
