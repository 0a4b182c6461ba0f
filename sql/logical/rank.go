package logical

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Rank appends the rank of each row within its partition, counting from 1.
type Rank struct {
	parse.Place
	Input Node
	// Name is row_number, rank or dense_rank, which differ in how they treat ties.
	Name      string
	Partition []int // columns
	Keys      []SortKey
	// Limit is the greatest rank that is needed, or 0 if all are.
	Limit int64
	// Unnumbered reports that no downstream operator uses the rank.
	Unnumbered bool
	// WindowKeys are the elements of Partition on which the partitions of a stream close: see [ChooseEmitModes].
	WindowKeys []WatermarkKey
	// KeepFirst numbers the rows of an append-only stream as they arrive, so that none is ever retracted.
	KeepFirst bool
	TTL       TTLHint
}

// Columns returns the input's columns, followed by the rank.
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
