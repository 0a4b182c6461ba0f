package logical

import "github.com/weirflow/weir/table"

// ExtremumFilter may leave out each row whose value is beaten by that of another row with the same keys; NULL neither beats nor is beaten. It stands before a join with the
// greatest or least value of these very rows, where such a row has no partner and so need not be kept, and before a step that wants the first row of each partition.
type ExtremumFilter struct {
	Input   Node
	Keys    []Expr
	Value   Expr
	Minimum bool // values win
	// Size, unless it is 0, is that of tumbling windows of the column Time, which are one more key. A row at the first moment of its window stays, as it
	// may be joined with the one before.
	Size int64
	Time int
}

// Columns are those of the input.
func (n *ExtremumFilter) Columns() []table.Column { return n.Input.Columns() }
func (n *ExtremumFilter) Children() []*Node       { return []*Node{&n.Input} }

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
