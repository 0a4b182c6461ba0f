package logical

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/table"
)

// HashBuild is a build stage of a bounded query. It returns the rows of its input and also collects them in a hash
// table, of which every executor gets a copy. Expressions refer to the table by its number: see [Call].Build.
//
// As the right input of a join, it makes that join a broadcast hash join. Rules do not change its columns.
type HashBuild struct {
	// Number identifies the stage within a job, and is at least 1. Nodes with the same number are equal.
	Number int
	Input  Node
	// Key lists the key columns. A scalar subquery has none.
	Key []int
	// KeysOnly indicates that only runtime filters read the hash table, which therefore omits the other columns.
	KeysOnly bool
}

// Subquery attaches the build stage of a scalar subquery to a plan. It returns the rows of Input.
type Subquery struct {
	Build Node // a [*HashBuild]
	Input Node
}

// The names of the calls that read a build stage.
const (
	// RuntimeFilter is true if its arguments may be a key of the hash table. It can be true for other keys, so it never
	// replaces a join. It occurs only as a conjunct of a filter.
	RuntimeFilter = "runtime_filter"
	// SubqueryValue is a column of the stage's only row, or NULL if there is no row. Its argument is the column's index.
	// It occurs only in filters and projections.
	SubqueryValue = "subquery_value"
)

// BuildsOf returns the sorted numbers of the build stages that some expressions read.
func BuildsOf(all ...Expr) (numbers []int) {
	for _, e := range all {
		Visit(e, func(e Expr) {
			if c, ok := e.(*Call); ok && c.Build != 0 {
				numbers = append(numbers, c.Build)
			}
		})
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// Broadcast reports whether the join probes the hash table of a build stage.
func (n *Join) Broadcast() bool {
	build, ok := n.Right.(*HashBuild)
	return ok && !build.KeysOnly
}

// Columns returns the columns of the input.
func (n *HashBuild) Columns() []table.Column { return n.Input.Columns() }

// Children returns the input.
func (n *HashBuild) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *HashBuild) Describe() string {
	switch {
	case len(n.Key) == 0:
		return fmt.Sprintf("HashBuild stage=%d scalar subquery", n.Number)
	case n.KeysOnly:
		return fmt.Sprintf("HashBuild stage=%d key=[%s] keys only", n.Number, ColumnNames(n.Columns(), n.Key))
	}
	return fmt.Sprintf("HashBuild stage=%d key=[%s]", n.Number, ColumnNames(n.Columns(), n.Key))
}

// Columns returns the columns of the input.
func (n *Subquery) Columns() []table.Column { return n.Input.Columns() }

// Children returns the build stage and the input.
func (n *Subquery) Children() []*Node { return []*Node{&n.Build, &n.Input} }

// Describe implements [Node].
func (*Subquery) Describe() string { return "Subquery" }
