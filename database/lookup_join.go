package database

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// orderLookups puts the inputs that a plan looks up in processing time before the others, and counts them.
func orderLookups(v *metadata.Version, plan *physical.Plan) {
	lookedUp := map[metadata.ID]int{}
	seen := map[*physical.Operator]bool{}
	var mark func(o *physical.Operator)
	mark = func(o *physical.Operator) {
		if seen[o] {
			return
		}
		if scan, ok := o.Node.(*logical.Scan); ok {
			if input, ok := scan.Table.(*dataflow.Input); ok {
				lookedUp[metadata.ID(input.Relation)] = 1
			}
		}
		seen[o] = true
		for _, in := range o.Inputs {
			mark(in.From)
		}
	}
	for _, o := range plan.Operators {
		if o.Kind == physical.LookupJoin {
			mark(o.Inputs[1].From)
		}
	}
	slices.SortStableFunc(v.Inputs, func(a, b metadata.ID) int { return cmp.Compare(lookedUp[b], lookedUp[a]) })
	v.Lookups = len(lookedUp)
}

// isLookedUp reports whether a job looks up the rows of an input in processing time.
func isLookedUp(v *metadata.Version, input metadata.ID) bool {
	return slices.Contains(v.Inputs[:v.Lookups], input)
}

// awaitLookups is called before changes of an input are pushed. It lets the looked-up inputs take effect before the others, so that a
// row finds what its own epoch has written.
func (f *follower) awaitLookups(input metadata.ID) error {
	earlier := f.pushedLookup
	if f.pushedLookup = isLookedUp(f.version, input); earlier && !f.pushedLookup {
		return f.absorb()
	}
	return nil
}
