package logical

import (
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// ChangelogNormalize turns the upserts and deletions of an append-only input into the current row of each key.
type ChangelogNormalize struct {
	parse.Place
	Input Node
	Key   []int
	// Deleted, Partition and Time are the columns with a message's metadata. Within a partition, the row that arrives
	// later wins, and across partitions the one with the later time.
	Deleted, Partition, Time int
}

// Columns returns the columns of the input.
func (n *ChangelogNormalize) Columns() []table.Column { return n.Input.Columns() }

// Children returns the input.
func (n *ChangelogNormalize) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *ChangelogNormalize) Describe() string {
	return "ChangelogNormalize" + columnArgument("key", n.Input, n.Key...)
}
