// Package sharedsource lets several table scans of a SQL job read from one source. CDC tables use it to share a replication
// connection, so that a checkpoint has whole transactions of all of them.
package sharedsource

import (
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Source is implemented by the sources of such scans.
type Source interface {
	// Merge returns one source with the rows of all members, which include the receiver. Each of its chunks has passed
	// through [Tag]. Its positions do not depend on the order of the members. An error completes a sentence that begins
	// "the tables cannot share a source, because".
	Merge(members []operator.Source[table.Chunk]) (operator.Source[table.Chunk], error)
	// SetGeneration is called before the job runs. If the stored position has another generation of the scan's table, the source emits
	// all rows of that table again.
	SetGeneration(generation int)
	// Supervise is called before Merge. A problem of the scan's table then no longer fails the job.
	Supervise(Supervisor)
}

// Tag records the index of the member to which a chunk belongs, in an additional column.
func Tag(c table.Chunk, member int) table.Chunk {
	c.Columns = append(c.Columns, table.Vector{Integers: []int64{int64(member)}})
	return c
}

// Untag is the inverse of [Tag].
func Untag(tagged table.Chunk) (c table.Chunk, member int) {
	c, last := tagged, len(tagged.Columns)-1
	c.Columns = tagged.Columns[:last:last]
	return c, int(tagged.Columns[last].Integers[0])
}
