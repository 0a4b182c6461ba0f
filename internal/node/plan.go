package node

import (
	"errors"
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Build plans a graph for this process or its cluster, and refuses what could not run.
func Build(g *graph.Graph, o graph.PlanOptions) (*graph.Plan, error) {
	plan, err := graph.Build(g, o)
	if err != nil {
		return nil, err
	}
	return plan, CheckTypes(plan)
}

// CheckTypes refuses records that cannot be encoded on edges between tasks. Edges
// inside a chain may carry anything.
func CheckTypes(plan *graph.Plan) error {
	var errs []error
	for i := range plan.Chains {
		for _, out := range plan.Chains[i].Outputs {
			o := plan.Graph.Operator(out.From)
			if e, ok := o.Outputs[out.Output].Impl.(operator.Edge); ok {
				if err := e.Check(); err != nil {
					errs = append(errs, &graph.Error{Operator: o.ID, Name: o.Name, Kind: o.Kind,
						What: err.Error(), Do: "records that are sent between tasks must be serializable"})
				}
			}
		}
	}
	return errors.Join(errs...)
}

// Bounded reports whether all input of a graph has an end.
func Bounded(g *graph.Graph) bool {
	return !slices.ContainsFunc(g.Operators, func(o *graph.Operator) bool { return o.Unbounded })
}
