package logical

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Rank numbers the rows of each partition in an order, from 1 on. The number stands behind the other columns.
type Rank struct {
	parse.Place
	Input Node
	// Name is row_number, rank or dense_rank: they differ in rows that are equal in the order.
	Name      string
	Partition []int // columns
	Keys      []SortKey
	// Limit is how many rows of a partition are wanted, those with the least numbers; 0: all.
	Limit int64
	// Unnumbered says that nobody looks at the numbers.
	Unnumbered bool
	// WindowKeys are the elements of Partition on which the partitions of a stream close: see [ChooseEmitModes].
	WindowKeys []WatermarkKey
	// KeepFirst numbers the rows of an append-only stream as they arrive, so that none is ever retracted.
	KeepFirst bool
}

// Columns are those of the input, and the number.
func (n *Rank) Columns() []table.Column {
	return append(slices.Clone(n.Input.Columns()), table.Column{Name: n.Name, Type: table.Int64.Of()})
}

func (n *Rank) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *Rank) Describe() string {
	s := "Rank " + n.Name + columnArgument("partition", n.Input, n.Partition...) + orderArgument(n.Input, n.Keys)
	if n.Limit > 0 {
		s += fmt.Sprintf(" limit=%d", n.Limit)
	}
	partitionKey := func(key int) string { return ColumnNames(n.Input.Columns(), n.Partition[key:key+1]) }
	return s + closesArgument(n.WindowKeys, partitionKey) + flag("keep_first", n.KeepFirst)
}
