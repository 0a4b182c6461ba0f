package evolve

import "github.com/weirflow/weir/sql/physical"

// Build stages tie operators together in ways that their inputs do not show: a runtime filter or a subquery value decides
// which rows a scan emits, and the scan's position is only valid together with that stage. A statement with stages
// therefore keeps its state as a whole or not at all. It is bounded, so in the second case it can start again.

// stagedComponents maps each operator that is connected to a build stage, other than a sink, to a representative of its
// connected component.
func stagedComponents(p *physical.Plan) map[*physical.Operator]*physical.Operator {
	parent := map[*physical.Operator]*physical.Operator{}
	stages := map[int]*physical.Operator{}
	find := func(o *physical.Operator) *physical.Operator {
		for parent[o] != nil {
			o = parent[o]
		}
		return o
	}
	join := func(o, with *physical.Operator) {
		if a, b := find(o), find(with); a != b {
			parent[a] = b
		}
	}
	for _, o := range p.Operators {
		for _, in := range o.Inputs {
			join(o, in.From)
		}
		for _, number := range o.Await {
			join(o, stages[number])
		}
		if o.Kind == physical.HashBuild {
			stages[o.Stage()] = o
		}
	}
	staged := map[*physical.Operator]bool{}
	components := map[*physical.Operator]*physical.Operator{}
	for _, o := range stages {
		staged[find(o)] = true
	}
	for _, o := range p.Operators {
		if root := find(o); staged[root] && !isSink(o) {
			components[o] = root
		}
	}
	return components
}

// stageSignatures returns a hash for each operator in a component with stages. It covers the position of the operator
// and the whole component, so that two signatures are equal only if the components differ in nothing but names.
func stageSignatures(p *physical.Plan, l lineage) map[*physical.Operator]hash {
	components := stagedComponents(p)
	sizes := map[*physical.Operator]int{}
	position := map[*physical.Operator]int{}
	shapes := map[*physical.Operator]hash{}
	for _, o := range p.Operators {
		root := components[o]
		if root == nil {
			continue
		}
		position[o] = sizes[root]
		sizes[root]++
		inputs := mapped(o.Inputs, func(in physical.Input) int { return position[in.From] })
		shapes[root] = hashOf(shapes[root], o.Kind, o.Await, o.StagesRead(), inputs, unionOf(l[o]))
	}
	signatures := map[*physical.Operator]hash{}
	for o, root := range components {
		signatures[o] = hashOf(shapes[root], position[o])
	}
	return signatures
}
