package logical

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Expand repeats each row for each grouping set. It appends all keys, which are NULL where the set lacks them, the
// number of the set, and whether the row is an input row. An empty grouping set gets one extra row that is not, so that
// its group exists even without input.
type Expand struct {
	parse.Place
	Input Node
	Keys  []Item
	// Sets has, for each grouping set, the positions of its keys.
	Sets [][]int
	// InitialRow makes the extra row of an empty set appear when a streaming job starts, not at the end of the input.
	InitialRow bool
}

// Columns returns the input's columns, the keys and the two markers.
func (n *Expand) Columns() []table.Column {
	columns := slices.Clone(n.Input.Columns())
	if n.Total() {
		columns = optional(columns, true)
	}
	return append(append(columns, optional(itemColumns(n.Keys), true)...), table.Column{Name: "set", Type: table.Int32.Of()},
		table.Column{Name: "there", Type: table.Bool.Of()})
}

// Total reports whether one of the grouping sets is empty.
func (n *Expand) Total() bool {
	return slices.ContainsFunc(n.Sets, func(set []int) bool { return len(set) == 0 })
}

func (n *Expand) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *Expand) Describe() string {
	var sets []string
	for _, set := range n.Sets {
		var keys []Expr
		for _, k := range set {
			keys = append(keys, n.Keys[k].Expr)
		}
		sets = append(sets, "("+List(keys)+")")
	}
	return "Expand" + argument("sets", strings.Join(sets, ", ")) + flag("initial_row", n.InitialRow)
}
