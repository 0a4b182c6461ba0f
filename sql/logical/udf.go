package logical

import "github.com/weirflow/weir/table"

// Function is a user-defined function or aggregate.
type Function struct {
	Name string
	// Args are the parameters. If the argument of one that is not optional is NULL, a function returns NULL and an
	// aggregate skips the row.
	Args      []table.Column
	Result    table.Column
	Aggregate bool
	// Overloads are further signatures. Of those that need the fewest casts, the first is chosen.
	Overloads []*Function
	// ReturnsSet indicates that the result is an array, whose elements are the rows that the function returns.
	ReturnsSet bool
	// ChangesSession indicates that the function must run on the goroutine of its connection, and so not in a job.
	ChangesSession bool
	// Unavailable, if set, is the reason why this query cannot call the function.
	Unavailable string
	// Impl is the implementation, which package eval calls.
	Impl any
}

// PlanName returns the function's name in a plan, which cannot collide with a built-in name.
func (f *Function) PlanName() string { return "go." + f.Name }
