package graph

import (
	"fmt"

	"github.com/weirflow/weir/flow"
)

// changes refuses ports that would get changes of kinds which they don't take, and names the operator that makes
// them.
func (v *validator) changes(i int) {
	o := v.g.Operators[i]
	for _, e := range v.t.in[i] {
		takes := o.Inputs[e.id.Port].Takes
		if takes == 0 {
			continue
		}
		from, brings := v.origin(e, takes, map[int]bool{})
		if from != nil {
			v.operator(o, fmt.Sprintf("accepts only %s, but %s can send other kinds of change: it emits %s", takes, from, brings),
				"write to a sink that accepts them, or filter them out upstream")
		}
	}
}

// origin finds upstream of an edge the operator that may send other kinds than takes.
func (v *validator) origin(e edgeEnd, takes flow.Changes, seen map[int]bool) (*Operator, flow.Changes) {
	from := v.g.Operators[e.from]
	if e.edge.Output < 0 || int(e.edge.Output) >= len(from.Outputs) {
		return nil, 0
	}
	out := from.Outputs[e.edge.Output]
	if out.Changes&^takes != 0 {
		return from, out.Changes
	}
	if !out.Passes || seen[e.from] {
		return nil, 0
	}
	seen[e.from] = true
	for _, up := range v.t.in[e.from] {
		if o, brings := v.origin(up, takes, seen); o != nil {
			return o, brings
		}
	}
	return nil, 0
}
