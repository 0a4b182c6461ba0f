package logical

import "github.com/weirflow/weir/table"

// ExtremumFilter may drop any row whose value is less than that of another row with the same keys, or greater if
// Minimum is set. NULLs are ignored and always pass. It is an optimisation for the input of a top 1, and for rows that
// are joined with their own maximum or minimum: a dropped row could not be in the result, so it need not be stored.
type ExtremumFilter struct {
	Input   Node
	Keys    []Expr
	Value   Expr
	Minimum bool
	// Size, if not 0, is the size of tumbling windows over the column Time, which form one more key. A row at the start
	// of its window always passes, because it may also be joined with the previous window.
	Size int64
	Time int
}

// Columns returns the columns of the input.
func (n *ExtremumFilter) Columns() []table.Column { return n.Input.Columns() }

// Children returns the input.
func (n *ExtremumFilter) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *ExtremumFilter) Describe() string {
	extremum := "max"
	if n.Minimum {
		extremum = "min"
	}
	s := "ExtremumFilter" + argument(extremum, n.Value.String()) + argument("keys", List(n.Keys))
	if n.Size > 0 {
		s += columnArgument("time", n.Input, n.Time) + durationArgument("size", n.Size)
	}
	return s
}
