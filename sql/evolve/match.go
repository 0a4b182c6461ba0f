package evolve

import (
	"slices"

	"github.com/weirflow/weir/sql/physical"
)

// vertex is a stateful operator of the new plan, together with the stored operator that it continues. An operator has
// several vertices if its consumers continue from separate stored operators, which the new plan would have shared.
type vertex struct {
	op     *physical.Operator
	stored *physical.Operator // nil if there is no match
	// mapping is nil for a source or a sink, and if stored computes something else.
	mapping *mapping
	// inputs has, for each input of op, the edge of each of its branches.
	inputs [][]*edge

	// inserted indicates a new buffer on a branch that continues. It can start empty, and has no stored operator.
	inserted bool

	restart bool // it starts with empty state; a sink needs all of its input again
	replay  bool // it keeps its state, and re-emits its result
	// restartsWithOthers indicates a scan that restarts only because of the source that it shares.
	restartsWithOthers bool
}

// edge is a branch of a vertex's input.
type edge struct {
	from *vertex
	// continued indicates that the stored consumer has received the earlier rows of from on a corresponding branch.
	continued bool
}

func (v *vertex) edges() []*edge { return slices.Concat(v.inputs...) }

func isSource(o *physical.Operator) bool { return len(o.Inputs) == 0 }
func isSink(o *physical.Operator) bool   { return o.Kind == physical.SinkKind }

// mapping describes how a stored operator computes the output of a new one.
type mapping struct {
	// inputs has, for each input of the stored operator, the index of the new operator's input.
	inputs []int
	// in has, for each column of these inputs, the column of the new input, or -1 if it is padded with NULL.
	in [][]int
	// out has, for each column of the new operator, the column of the stored one.
	out []int
}

// A stored operator may have an input column that the new query no longer reads. It is padded with NULL. Its lineage
// equals no other, so whatever is computed from it never matches again.
const padding hash = "padding"

// paddingName is the name of such a column.
const paddingName = "$removed"

// matcher pairs the stateful operators of two plans.
type matcher struct {
	stored, next *physical.Plan
	was, is      lineage
	// wasStaged and isStaged are the stageSignatures of both plans.
	wasStaged, isStaged map[*physical.Operator]hash
	vertices            map[*physical.Operator][]*vertex // by operator of next
	owner               map[*physical.Operator]*vertex   // by operator of stored
}

// match returns the vertices of next, in topological order. It works from the sinks to the sources, because a consumer
// tells apart stored operators that compute the same rows but have reached different positions.
func match(stored, next *physical.Plan) (*matcher, []*vertex) {
	m := &matcher{stored: stored, next: next, was: lineageOf(stored), is: lineageOf(next),
		vertices: map[*physical.Operator][]*vertex{}, owner: map[*physical.Operator]*vertex{}}
	m.wasStaged, m.isStaged = stageSignatures(stored, m.was), stageSignatures(next, m.is)
	m.matchSinks()
	for _, sources := range []bool{false, true} {
		for _, o := range slices.Backward(next.Operators) {
			if stateful(o) && isSource(o) == sources && m.vertices[o] == nil {
				m.matchAnywhere(o)
			}
		}
	}
	var all []*vertex
	for _, o := range next.Operators {
		for _, v := range m.vertices[o] {
			for i, in := range o.Inputs {
				for k, e := range v.inputs[i] {
					if e.from == nil {
						e.from = m.vertices[m.is[in.From][k].origin][0]
					}
				}
			}
			all = append(all, v)
		}
	}
	return m, all
}

// matchSinks pairs the sinks that write to the same place. If there are several, their inputs and names decide.
func (m *matcher) matchSinks() {
	for _, same := range []func(n, o *physical.Operator) bool{
		func(n, o *physical.Operator) bool { return m.is.of(n).rows == m.was.of(o).rows },
		func(n, o *physical.Operator) bool { return n.Sink.Table == o.Sink.Table },
		func(_, _ *physical.Operator) bool { return true },
	} {
		for _, n := range m.next.Sinks() {
			for _, o := range m.stored.Sinks() {
				if m.vertices[n] == nil && m.owner[o] == nil && n.Identity == o.Identity && same(n, o) {
					m.add(n, o, nil)
				}
			}
		}
	}
}

// matchAnywhere adds the vertex of an operator whose consumers have no stored counterpart.
func (m *matcher) matchAnywhere(n *physical.Operator) {
	if n.Sink == nil {
		for _, owned := range []bool{false, true} {
			for _, o := range m.stored.Operators {
				if stateful(o) && (m.owner[o] != nil) == owned && m.pair(n, o) != nil {
					return
				}
			}
		}
	}
	m.add(n, nil, nil)
}

// pair returns the vertex in which n continues from o, or nil if it cannot. Several sources can continue from one,
// because its positions can be copied.
func (m *matcher) pair(n, o *physical.Operator) *vertex {
	if i := slices.IndexFunc(m.vertices[n], func(v *vertex) bool { return v.stored == o }); i >= 0 {
		return m.vertices[n][i]
	}
	same := m.is.of(n).rows == m.was.of(o).rows
	switch {
	case isSource(n) && same:
		return m.add(n, o, nil)
	case n.Kind == physical.WindowOrder && o.Kind != n.Kind:
		return m.insert(n, o)
	case m.owner[o] != nil:
	case same:
		if mapping := m.mapping(n, o); mapping != nil {
			return m.add(n, o, mapping)
		}
	case n.Kind == physical.UpsertMaterialize && o.Kind == n.Kind && primaryKey(n) == primaryKey(o):
		return m.add(n, o, nil) // It needs the stored keys to delete the old rows.
	}
	return nil
}

// insert returns the vertex of a buffer whose input continues from o, or nil if it does not.
func (m *matcher) insert(n, o *physical.Operator) *vertex {
	branches := m.is[n.Inputs[0].From]
	if len(branches) != 1 {
		return nil
	}
	from := m.pair(branches[0].origin, o)
	if from == nil {
		return nil
	}
	v := &vertex{op: n, inserted: true, inputs: [][]*edge{{{from: from, continued: true}}}}
	m.vertices[n] = append(m.vertices[n], v)
	return v
}

// add creates a vertex, and pairs the operators upstream of it.
func (m *matcher) add(n, o *physical.Operator, mapping *mapping) *vertex {
	v := &vertex{op: n, stored: o, mapping: mapping}
	m.vertices[n] = append(m.vertices[n], v)
	if o != nil && m.owner[o] == nil {
		m.owner[o] = v
	}
	for i, in := range n.Inputs {
		var stored []branch
		switch {
		case mapping != nil:
			stored = m.was[o.Inputs[slices.Index(mapping.inputs, i)].From]
		case o != nil:
			stored = m.was[o.Inputs[i].From]
		}
		v.inputs = append(v.inputs, m.matchBranches(m.is[in.From], stored))
	}
	return v
}

// matchBranches pairs the branches of one input, beginning with those that have changed least.
func (m *matcher) matchBranches(next, stored []branch) []*edge {
	edges := mapped(next, func(branch) *edge { return &edge{} })
	taken := make([]bool, len(stored))
	nextIDs, storedIDs := mapped(next, branch.id), mapped(stored, branch.id)
	for _, similar := range []func(n, o int) bool{
		func(n, o int) bool {
			return nextIDs[n] == storedIDs[o] && indexes(next[n].columns, stored[o].columns) != nil
		},
		func(n, o int) bool { return nextIDs[n] == storedIDs[o] },
		func(_, _ int) bool { return true },
	} {
		for n, e := range edges {
			for o := 0; o < len(stored) && !e.continued; o++ {
				if !taken[o] && similar(n, o) {
					e.from = m.pair(next[n].origin, stored[o].origin)
					e.continued, taken[o] = e.from != nil, e.from != nil
				}
			}
		}
	}
	return edges
}

// indexes returns the position in all of each wanted column, or nil if one is missing.
func indexes(wanted, all columns) []int {
	out := make([]int, len(wanted))
	for i, c := range wanted {
		if i < len(all) && all[i] == c {
			out[i] = i
		} else if out[i] = slices.Index(all, c); out[i] < 0 {
			return nil
		}
	}
	return out
}

// mapping returns how o computes the output of n from the inputs of n, or nil if it cannot.
func (m *matcher) mapping(n, o *physical.Operator) *mapping {
	if o.Sliced && n.Slicing() == nil {
		return nil
	}
	order := make([]int, len(n.Inputs))
	for i := range order {
		order[i] = i
	}
	if found := m.mappingWith(n, o, order); found != nil || !symmetric(n) {
		return found
	}
	return m.mappingWith(n, o, []int{1, 0})
}

func (m *matcher) mappingWith(n, o *physical.Operator, order []int) *mapping {
	found, next, inputs := &mapping{inputs: order}, m.is.inputs(n), m.was.inputs(o)
	for i := range inputs {
		from := next[order[i]]
		if from.rows != inputs[i].rows {
			return nil
		}
		inputs[i].columns = slices.Clone(inputs[i].columns)
		in := indexes(inputs[i].columns, from.columns)
		if in == nil {
			if o.Inputs[i].From.Retracting() { // A padded retraction would not find its stored row.
				return nil
			}
			in = mapped(inputs[i].columns, func(c hash) int { return slices.Index(from.columns, c) })
		}
		for c, at := range in {
			if at < 0 {
				inputs[i].columns[c] = padding
			}
		}
		found.in = append(found.in, in)
	}
	// Nothing that the new query uses may depend on a padded column.
	got, want := output(o, inputs), m.is.of(n)
	if found.out = indexes(want.columns, got.columns); found.out == nil || got.rows != want.rows {
		return nil
	}
	return found
}
