package logical

import "github.com/weirflow/weir/table"

// Function is a function or an aggregate that a program brings. A plan with one can't be saved.
type Function struct {
	Name string
	// Args are what it takes. Where one that is not optional is NULL, a function is NULL, and an aggregate leaves out the row.
	Args      []table.Column
	Result    table.Column
	Aggregate bool
	// Impl is what computes it, for who runs the plan.
	Impl any
}

// PlanName is the name in a plan, which is none that the planner gives to calls of its own.
func (f *Function) PlanName() string { return "go." + f.Name }
