package timeorder

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Processor computes results from the ordered rows of one partition at a time. It may retain the strings that it is given.
type Processor interface {
	// Open declares further states. The processor writes its results to out.
	Open(ctx *operator.Context, out *Output) error
	// Load makes a partition the current one. stored is the result of Store, or "" for a new partition.
	Load(h flow.Hash, key, stored string)
	// Add processes the next rows, which are equal in all sort keys. Their time does not precede that of earlier rows.
	Add(peers []string, time flow.Time) error
	// Advance declares that all rows up to a time have been added. MaxTime is the end of the input.
	Advance(complete flow.Time) error
	// Store appends the state of the partition, if it has any. wake is the time for which it needs Advance, or [NoWake].
	Store(b []byte) (stored []byte, wake flow.Time)
	// Clear discards the state of the partition.
	Clear()
}

// NoWake indicates that a partition changes only when it gets a row.
const NoWake = flow.MinTime

// Output builds the result of a [Processor].
type Output struct {
	*base.ChangeBuilder
	send func(table.Chunk) error
}

// Emit completes a row, after a value has been appended to each column.
func (o *Output) Emit() error {
	o.EndRow(false)
	if o.Rows < eval.RowsPerChunk {
		return nil
	}
	return o.flush()
}

func (o *Output) flush() error { return o.send(o.Take()) }

// Spec describes the order of an operator's input.
type Spec struct {
	parse.Place
	Order logical.TimeOrder
	Keys  []logical.SortKey
	// NeedsTime indicates that the first key of a bounded input is a time, which the processor uses.
	NeedsTime bool
}

// Build adds b.Op as an operator that runs a processor. states are those that the processor declares.
func Build(b *opgraph.Builder, kind string, spec Spec, processor func() (Processor, error), states ...graph.State) ([]graph.Edge, error) {
	op := b.Op
	states = append(slices.Concat(states, ordered.States("buffer")), opgraph.TimerState,
		opgraph.ValueState("partitions", "timeorder.partition"), graph.State{Name: "wakes", Kind: "timers", Key: "string"})
	return opgraph.PartitionedOperator(b, kind, func() (*sequencer, error) {
		p, err := processor()
		return newSequencer(op, spec, p), err
	}, states...)
}
