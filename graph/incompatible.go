package graph

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
)

// Role says what the value of an attribute means for what the operator has kept.
type Role string

const (
	// Does is of what the operator makes of its records: what it has kept with one value is of no use with another.
	Does Role = "does"
	// Reads is of what a source reads: its positions are in that. The value is names with commas between them, which may be
	// patterns as those of path.Match, and folders.
	Reads Role = "reads"
)

// StateOfSides is the kind of a state that keeps the records of each input apart.
const StateOfSides = "join"

// incompatible says why n can't go on from what o has kept, as far as that does not depend on where they stand; nil: it can.
func incompatible(o, n *Operator) *problem {
	if (o.Kind == KindSource) != (n.Kind == KindSource) || keepsSides(o) && keepsSides(n) && o.Kind != n.Kind {
		return startsOver(fmt.Sprintf("its kind was %q, and the state of that kind cannot be restored", o.Kind), "change the kind back")
	}
	for _, a := range o.Attrs {
		b := n.attr(a.Key)
		switch {
		case b == nil && a.Role == Does && o.Kind != n.Kind:
			return startsOver(fmt.Sprintf("its kind was %q, and the state of that kind cannot be restored", o.Kind), "change the kind back")
		case b == nil && a.Role == Does:
			return startsOver(fmt.Sprintf("its %s was %q and is unnamed now", a.Key, a.Value),
				"if it is unchanged, set that name in the Name field of its Aggregator")
		case b != nil && a.Value != b.Value && (a.Role == Does || b.Role == Does):
			return startsOver(fmt.Sprintf("its %s was %q and is %q now, so its state cannot be restored", a.Key, a.Value, b.Value),
				"change it back")
		}
	}
	if o.Kind == KindSource {
		return readsOther(o, n)
	}
	return nil
}

// startsOver is a problem of an operator that has to begin anew, unless it is changed back.
func startsOver(what, back string) *problem {
	return &problem{Error: Error{What: what, Do: back + ", or start the operator with empty state (--allow-dropped-state)"}, droppable: true, startsOver: true}
}

func (o *Operator) attr(key string) *Attr {
	if i := slices.IndexFunc(o.Attrs, func(a Attr) bool { return a.Key == key }); i >= 0 {
		return &o.Attrs[i]
	}
	return nil
}

func keepsSides(o *Operator) bool {
	return slices.ContainsFunc(o.States, func(s State) bool { return s.Kind == StateOfSides })
}

// readsOther says why a source can't go on from the positions of another one.
func readsOther(o, n *Operator) *problem {
	common := slices.ContainsFunc(o.Attrs, func(a Attr) bool { return n.attr(a.Key) != nil })
	reads := func(a Attr) bool { return a.Role == Reads }
	if !common && len(o.Attrs) > 0 && len(n.Attrs) > 0 && (slices.ContainsFunc(o.Attrs, reads) || slices.ContainsFunc(n.Attrs, reads)) {
		return startsOver("it was a different kind of source, whose read positions cannot be restored", "change it back")
	}
	for _, b := range n.Attrs {
		a := o.attr(b.Key)
		if b.Role != Reads || a == nil {
			continue
		}
		was, is := names(a.Value), names(b.Value)
		gone := slices.DeleteFunc(slices.Clone(was), func(name string) bool { return covered(name, is) })
		switch {
		case !o.Unbounded && n.Unbounded:
			return startsOver(fmt.Sprintf("it started a bounded read of the %s %q, but the source is unbounded now", a.Key, a.Value), "make it bounded again")
		case !o.Unbounded && !slices.Equal(was, is):
			return startsOver(fmt.Sprintf("it started a bounded read of the %s %q, but specifies %q now", a.Key, a.Value, b.Value), "change it back")
		case o.Unbounded && len(gone) > 0:
			p := startsOver(fmt.Sprintf("it has read the %s %q, but this program specifies %q", a.Key, strings.Join(gone, ","), b.Value), "")
			p.Do = "read the previous input again, or drop its read positions (--allow-dropped-state)"
			p.startsOver = false
			return p
		}
	}
	return nil
}

func names(value string) []string {
	all := strings.Split(value, ",")
	for i := range all {
		all[i] = path.Clean(all[i])
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// covered reports whether all that name may stand for is among those. A star in name is matched as any other letter is.
func covered(name string, among []string) bool {
	return slices.ContainsFunc(among, func(s string) bool {
		ok, err := path.Match(s, name)
		return s == name || ok && err == nil || path.Dir(name) == s
	})
}

// swapped finds an input whose records were those of another one.
func (c *comparer) swapped(o, n *Operator) *problem {
	if !keepsSides(o) || len(o.Inputs) != len(n.Inputs) {
		return nil
	}
	was, is := make([][]string, len(o.Inputs)), make([][]string, len(o.Inputs))
	for p := range o.Inputs {
		was[p], is[p] = c.behind(c.was, o, p), c.behind(c.is, n, p)
	}
	for p := range is {
		if slices.Equal(is[p], was[p]) || len(is[p]) == 0 {
			continue
		}
		if q := slices.IndexFunc(was, func(w []string) bool { return slices.Equal(w, is[p]) }); q >= 0 {
			return startsOver(fmt.Sprintf("its %s was the %s, and each input has its own state", portName(n, p), portName(n, q)), "swap them back")
		}
	}
	return nil
}

// behind are the outlets that a port's records come from: the nearest ones of operators that both graphs have.
func (c *comparer) behind(in map[flow.OperatorID]*Operator, o *Operator, port int) []string {
	var out []string
	seen := map[flow.OperatorID]bool{}
	for edges := slices.Clone(o.Inputs[port].Edges); len(edges) > 0; {
		e := edges[len(edges)-1]
		edges = edges[:len(edges)-1]
		if c.was[e.From] != nil && c.is[e.From] != nil {
			out = append(out, fmt.Sprintf("%d of %s", e.Output, e.From))
			continue
		}
		if from := in[e.From]; from != nil && !seen[e.From] {
			seen[e.From] = true
			for i := range from.Inputs {
				edges = append(edges, from.Inputs[i].Edges...)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
