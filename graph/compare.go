package graph

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
)

// problem is of an operator of the new graph.
type problem struct {
	Error
	// droppable says that the operator can go on once state may be dropped; anew that it then takes nothing of what is
	// kept under its id.
	droppable, startsOver bool
	// id is the one that solves it, "" where it takes something else.
	id flow.OperatorID
}

// Compare says whether the operators of next can go on from what those of last have kept: whether each finds what is its
// own, and nothing else. kept tells of which operators of last there is anything. Both graphs have their ids. Where state may be
// dropped, which drop says, anew are the operators that take nothing of what is kept under their ids: it is not theirs. The
// error has an *[Error] for each problem, with the way out.
//
// State is found by id. A user's id is a promise, and holds as long as the operator does what it did. A derived one
// says where an operator stands: it changes with what is upstream, and goes to another operator that stands there now. So
// an operator of last whose state would not be taken by one that does the same is looked for in next. If there is one, the
// program is refused, whatever may be dropped, with the id that the operator has to be given. To rename the state instead
// would not do: the world outside knows sinks by their ids.
//
// What last does not say, as it is of an older release, is taken to be as it is in next. Of operators that are gone with all
// that is like them nothing is said: who has the state at hand knows what there is.
func Compare(last, next *Graph, kept func(flow.OperatorID) bool, drop bool) (anew []flow.OperatorID, err error) {
	var errs []error
	for range maxAdvice {
		c := newComparer(last, next, kept)
		c.stay()
		c.alike()
		c.move(drop)
		found := c.report()
		anew = nil
		if drop {
			for _, p := range found {
				if p.startsOver {
					anew = append(anew, p.Operator)
				}
			}
			found = slices.DeleteFunc(found, func(p problem) bool { return p.droppable })
		}
		// Ids behind an operator depend on its own: what one id mends need not be told of those behind it.
		at := slices.IndexFunc(found, func(p problem) bool { return p.id != "" })
		if at >= 0 {
			if g, err := next.withID(found[at].Operator, found[at].id); err == nil {
				next = g
				found = found[at : at+1]
			} else {
				at = -1
			}
		}
		for i := range found {
			errs = append(errs, &found[i].Error)
		}
		if at < 0 {
			break
		}
	}
	return anew, errors.Join(errs...)
}

// maxAdvice is how many ids are told at once.
const maxAdvice = 50

func byID(g *Graph) map[flow.OperatorID]*Operator {
	m := make(map[flow.OperatorID]*Operator, len(g.Operators))
	for _, o := range g.Operators {
		if o != nil && m[o.ID] == nil {
			m[o.ID] = o
		}
	}
	return m
}

// withID is the graph as it would be if the user had given an operator that id.
func (g *Graph) withID(op, id flow.OperatorID) (*Graph, error) {
	out := *g
	out.Operators = make([]*Operator, len(g.Operators))
	now := make(map[flow.OperatorID]flow.OperatorID, len(g.Operators))
	provisional := "#" // which no id begins with
	for slices.ContainsFunc(g.Operators, func(o *Operator) bool { return strings.HasPrefix(string(o.ID), provisional) }) {
		provisional += "#"
	}
	for i, o := range g.Operators {
		c := *o
		switch {
		case o.ID == op:
			c.ID = id
			c.UserID = true
		case !o.UserID:
			c.ID = flow.OperatorID(fmt.Sprintf("%s%d", provisional, i))
		}
		out.Operators[i] = &c
		now[o.ID] = c.ID
	}
	for _, o := range out.Operators {
		o.Inputs = slices.Clone(o.Inputs)
		for p := range o.Inputs {
			o.Inputs[p].Edges = slices.Clone(o.Inputs[p].Edges)
			for i := range o.Inputs[p].Edges {
				e := &o.Inputs[p].Edges[i]
				e.From = now[e.From]
			}
		}
	}
	return &out, out.AssignIDs()
}

// comparer compares once. Operators of last are called o, those of next n.
type comparer struct {
	last, next *Graph
	was, is    map[flow.OperatorID]*Operator
	kept       func(flow.OperatorID) bool
	// wrong are the operators of next that would take what is not theirs.
	wrong map[*Operator]*problem
	// unclear are those of last of which several in next may be the successor, or the other way round.
	unclear map[*Operator]bool
	found   []problem
}

func newComparer(last, next *Graph, kept func(flow.OperatorID) bool) *comparer {
	return &comparer{last: last, next: next, was: byID(last), is: byID(next), kept: kept,
		wrong: map[*Operator]*problem{}, unclear: map[*Operator]bool{}}
}

// stay looks at the operators whose id is still there.
func (c *comparer) stay() {
	for _, n := range c.next.Operators {
		o := c.was[n.ID]
		if o == nil || !c.kept(o.ID) {
			continue
		}
		p := incompatible(o, n)
		if p == nil {
			p = c.swapped(o, n)
		}
		if p != nil {
			c.wrong[n] = p
		}
	}
}

// alike finds operators whose derived ids tell nothing but their order, and of which there are more or fewer now. As many as
// before are taken to be the same: nothing tells them from those of a program that did not change.
func (c *comparer) alike() {
	was, is := map[string][]*Operator{}, map[string][]*Operator{}
	for _, o := range c.last.Operators {
		if n := c.is[o.ID]; !o.UserID && c.kept(o.ID) && (n == nil || !n.UserID) {
			place := string(content(o))
			was[place] = append(was[place], o)
		}
	}
	for _, n := range c.next.Operators {
		if !n.UserID {
			place := string(content(n))
			is[place] = append(is[place], n)
		}
	}
	for place, olds := range was {
		for _, o := range olds {
			n := c.is[o.ID]
			if n == nil || c.wrong[n] != nil {
				continue
			}
			more := func(m *Operator) bool { return c.was[m.ID] == nil && incompatible(o, m) == nil }
			fewer := func(m *Operator) bool { return c.is[m.ID] == nil && incompatible(m, n) == nil }
			if slices.ContainsFunc(is[place], more) || slices.ContainsFunc(olds, fewer) {
				c.unclear[o] = true
			}
		}
	}
}

// move looks for the operators whose state would be lost, or be taken by others.
func (c *comparer) move(drop bool) {
	var olds, news []*Operator
	for _, o := range c.last.Operators {
		if n := c.is[o.ID]; c.kept(o.ID) && (n == nil || c.wrong[n] != nil || c.unclear[o]) {
			olds = append(olds, o)
		}
	}
	for _, n := range c.next.Operators {
		o := c.was[n.ID]
		switch {
		case o == nil && n.UserID: // it was given an id to begin with
		case o == nil || c.wrong[n] != nil || c.unclear[o]:
			news = append(news, n)
		}
	}
	var gone []*Operator
	for len(olds) > 0 {
		o := olds[0]
		to := slices.DeleteFunc(slices.Clone(news), func(n *Operator) bool { return !c.same(o, n) })
		if len(to) == 0 {
			gone, olds = append(gone, o), olds[1:]
			continue
		}
		from := slices.DeleteFunc(slices.Clone(olds), func(m *Operator) bool { return m != o && !c.same(m, to[0]) })
		olds = slices.DeleteFunc(olds, func(m *Operator) bool { return slices.Contains(from, m) })
		news = slices.DeleteFunc(news, func(n *Operator) bool { return slices.Contains(to, n) })
		c.moved(from, to)
	}
	if !drop { // or else it is meant to be gone
		c.renamed(gone, news)
	}
}

// renamed guesses which operators have got another name, and with it another derived id: those that alone of all do the
// same with the same state.
func (c *comparer) renamed(gone, news []*Operator) {
	for _, o := range gone {
		may := func(o, n *Operator) bool {
			return c.was[n.ID] == nil && o.Kind == n.Kind && len(o.Inputs) == len(n.Inputs) && sameStates(o, n) && incompatible(o, n) == nil
		}
		to := slices.DeleteFunc(slices.Clone(news), func(n *Operator) bool { return !may(o, n) })
		if len(to) != 1 || c.is[o.ID] != nil || slices.ContainsFunc(gone, func(m *Operator) bool { return m != o && may(m, to[0]) }) {
			continue
		}
		c.refuse(to[0], o.ID, fmt.Sprintf("it is new, and the stateful operator %s was removed", o),
			fmt.Sprintf("if the operator was only renamed, give it the old id, sdk.ID(%q); otherwise drop the state (--allow-dropped-state)", string(o.ID)))
	}
}

// same reports whether n may be what o was, wherever they stand.
func (c *comparer) same(o, n *Operator) bool {
	return o.Kind == n.Kind && o.Name == n.Name && len(o.Inputs) == len(n.Inputs) && incompatible(o, n) == nil &&
		(o.ID != n.ID || c.wrong[n] == nil)
}

// moved tells operators whose state is under other ids than theirs which ids these are. The operators of each side are
// alike, and in the order in which they were added.
func (c *comparer) moved(from, to []*Operator) {
	for _, n := range to {
		delete(c.wrong, n)
	}
	if len(from) == len(to) {
		for i, n := range to {
			if from[i].ID != n.ID {
				c.under(n, from[i].ID)
			}
		}
		return
	}
	ids := make([]string, len(from))
	for i, o := range from {
		ids[i] = fmt.Sprintf("sdk.ID(%q)", string(o.ID))
	}
	do := "give the existing operator its previous id, " + ids[0]
	if len(ids) > 1 {
		do = "give each existing operator its previous id; in the order in which the previous version added them, the ids are " + strings.Join(ids, ", ")
	}
	what := fmt.Sprintf("it is one of %d identical operators and the previous version had %d, so the state cannot be mapped to them", len(to), len(from))
	if len(to) == 1 {
		what = fmt.Sprintf("the previous version had %d identical operators, so it is ambiguous whose state to restore", len(from))
	}
	c.refuse(to[0], "", what, do)
}

// under refuses n, whose state is under another id.
func (c *comparer) under(n *Operator, id flow.OperatorID) {
	what := fmt.Sprintf("its state is stored under the id %q, but this program derives a different id for it", string(id))
	has := c.is[id]
	if has != nil && has.UserID {
		c.refuse(n, "", what, fmt.Sprintf("give it that id, sdk.ID(%q), and give a different id to the operator that has it now", string(id)))
		return
	}
	c.refuse(n, id, what, fmt.Sprintf("give it that id, sdk.ID(%q), or any other id to start with empty state", string(id)))
}

func (c *comparer) refuse(n *Operator, id flow.OperatorID, what, do string) {
	twin := func(m *Operator) bool { return m != n && m.Kind == n.Kind && m.Name == n.Name }
	if at := slices.IndexFunc(n.Attrs, func(a Attr) bool { return a.Role != "" }); at >= 0 && slices.ContainsFunc(c.next.Operators, twin) {
		what = fmt.Sprintf("the one with %s %q: %s", n.Attrs[at].Key, n.Attrs[at].Value, what)
	}
	c.found = append(c.found, problem{id: id, Error: Error{Operator: n.ID, Name: n.Name, Kind: n.Kind, What: what, Do: do}})
}

// report returns the problems in the order of next.
func (c *comparer) report() []problem {
	for n, p := range c.wrong {
		p.Operator = n.ID
		p.Name = n.Name
		p.Kind = n.Kind
		c.found = append(c.found, *p)
	}
	at := make(map[flow.OperatorID]int, len(c.next.Operators))
	for i, n := range c.next.Operators {
		at[n.ID] = i
	}
	slices.SortStableFunc(c.found, func(a, b problem) int { return at[a.Operator] - at[b.Operator] })
	return c.found
}
