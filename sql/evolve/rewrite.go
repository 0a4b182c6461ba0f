package evolve

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// rewriter builds the plan that continues from the stored state. It modifies neither of the original plans.
type rewriter struct {
	*matcher
	Options
	result *Result
	built  map[*vertex]*physical.Operator
	// copies has the copies of each stateless operator. There are several if they have different inputs.
	copies map[*physical.Operator][]*physical.Operator
	ids    map[string]bool // that the new plan uses
}

func (m *matcher) rewrite(vertices []*vertex, o Options, result *Result) {
	r := &rewriter{matcher: m, Options: o, result: result, built: map[*vertex]*physical.Operator{},
		copies: map[*physical.Operator][]*physical.Operator{}, ids: map[string]bool{}}
	result.Plan = &physical.Plan{Checkpoints: m.next.Checkpoints}
	for _, v := range vertices {
		r.built[v] = r.vertex(v)
	}
	r.keepSharedSources(vertices)
	result.Plan.AssignSlices() // A stored aggregation keeps its layout, whichever the new plan has chosen.
	for _, o := range m.stored.Operators {
		if stateful(o) && !r.ids[o.StateID] {
			result.Dropped = append(result.Dropped, o.StateID)
		}
	}
}

func (r *rewriter) add(o *physical.Operator) *physical.Operator {
	r.ids[o.StateID] = true
	r.result.Plan.Operators = append(r.result.Plan.Operators, o)
	return o
}

// vertex adds a stateful operator and its stateless inputs, and returns the operator that has its output.
func (r *rewriter) vertex(v *vertex) *physical.Operator {
	o := *v.op
	o.Inputs = slices.Clone(o.Inputs)
	for i := range o.Inputs {
		edges := v.inputs[i]
		o.Inputs[i].From = r.stateless(o.Inputs[i].From, &edges)
	}
	o.Generation = 0
	o.Previous = nil
	switch {
	case v.stored != nil && isSink(v.op): // External systems know a sink by its id.
		o.StateID = v.stored.StateID
	case v.stored != nil && o.Kind == physical.UpsertMaterialize:
		o.StateID = v.stored.StateID
		o.Generation = v.stored.Generation
		o.Previous = v.stored.Previous
		o.StateTTL = v.ttl()
		if v.restart {
			o.Generation = r.Generation
			o.Previous = v.stored.Columns()
		}
	case v.restart, v.inserted:
		o.StateID = r.newID(v.op)
	case r.isStaged[v.op] != "": // It differs from the stored operator only in names.
		o.Blocks = v.stored.Blocks
		o.StateID = v.stored.StateID
	case !isSource(v.op):
		return r.graft(v, o.Inputs)
	case r.ids[v.stored.StateID]:
		o.StateID = r.newID(v.op)
		r.result.Copied[o.StateID] = v.stored.StateID
	default:
		o.StateID = v.stored.StateID
	}
	return r.add(&o)
}

// newID returns an id that no earlier version of the job has used.
func (r *rewriter) newID(o *physical.Operator) string {
	kind, _, _ := strings.Cut(o.StateID, "-")
	return fmt.Sprintf("%s-%sv%d-%d", kind, r.Prefix, r.Generation+1, len(r.result.Plan.Operators)+1)
}

// stateless returns a copy of the stateless operators that end in o. It consumes one edge for each branch of o.
func (r *rewriter) stateless(o *physical.Operator, edges *[]*edge) *physical.Operator {
	if stateful(o) {
		from := (*edges)[0].from
		*edges = (*edges)[1:]
		return r.built[from]
	}
	c := *o
	c.Inputs = slices.Clone(o.Inputs)
	for i := range c.Inputs {
		c.Inputs[i].From = r.stateless(c.Inputs[i].From, edges)
	}
	for _, other := range r.copies[o] {
		if slices.Equal(other.Inputs, c.Inputs) {
			return other
		}
	}
	r.copies[o] = append(r.copies[o], &c)
	return r.add(&c)
}

// graft adds the stored operator of a vertex, with projections from the new inputs and to the new output.
func (r *rewriter) graft(v *vertex, inputs []physical.Input) *physical.Operator {
	o := *v.stored
	o.Inputs = slices.Clone(o.Inputs)
	for i, in := range o.Inputs {
		o.Inputs[i].From = r.project(inputs[v.mapping.inputs[i]].From, v.mapping.in[i], in.From)
	}
	o.StateTTL = v.ttl()
	if v.replay {
		o.Generation = r.Generation
	}
	return r.project(r.add(&o), v.mapping.out, v.op)
}

// project returns an operator that has some columns of from, with the names and properties of like.
func (r *rewriter) project(from *physical.Operator, picked []int, like *physical.Operator) *physical.Operator {
	schema := from.Columns()
	node, all := &logical.Project{Input: &physical.Row{Schema: schema}}, logical.Identity(schema)
	unchanged := len(picked) == len(schema)
	for i, c := range like.Columns() {
		item := logical.Item{Expr: logical.NullOf(c.Type), Name: paddingName}
		if picked[i] >= 0 {
			item = logical.Item{Expr: all[picked[i]].Expr, Name: c.Name}
		}
		node.Items = append(node.Items, item)
		unchanged = unchanged && picked[i] == i
	}
	if unchanged && slices.EqualFunc(schema, node.Columns(), func(a, b table.Column) bool { return a.Name == b.Name }) &&
		slices.Equal(from.Watermarks, like.Watermarks) {
		return from
	}
	return r.add(&physical.Operator{Kind: physical.Project, Node: node, Inputs: []physical.Input{{From: from, Exchange: physical.Forward}},
		Parallelism: from.Parallelism, Properties: like.Properties})
}
