package logical

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Expand gives each row once for each of some sets of keys. Behind the other columns stand all keys, which are NULL where the set lacks them, the number of
// the set, and whether there was a row: for a set without keys there is one more, as its group is there also of no rows.
type Expand struct {
	parse.Place
	Input Node
	Keys  []Item
	// Sets has for each set the keys that are in it.
	Sets [][]int
	// InitialRow makes the extra row of an empty set appear when a streaming job starts, not at the end of the input.
	InitialRow bool
}

// Columns are those of the input, the keys, and two more.
func (n *Expand) Columns() []table.Column {
	columns := slices.Clone(n.Input.Columns())
	if n.Total() {
		columns = optional(columns, true)
	}
	return append(append(columns, optional(itemColumns(n.Keys), true)...), table.Column{Name: "set", Type: table.Int32.Of()}, table.Column{Name: "there", Type: table.Bool.Of()})
}

// Total reports whether a set has no keys.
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
