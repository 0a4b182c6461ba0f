package window

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/sort"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// sortedOver evaluates window functions in a job without checkpoints. It sorts its input, so that only one partition at a
// time has to fit in memory.
type sortedOver struct {
	base.Operator[table.Chunk]
	functions *windowFunctions
	input     *sort.PartitionSorter
	// rows and bytes measure the input so far, if it is a single partition.
	rows  int
	bytes int64
}

func newSortedOver(n *logical.Over) *sortedOver {
	o := &sortedOver{input: sort.NewPartitionSorter(n.Input.Columns(), n.Keys)}
	o.functions = newWindowFunctions(n, o.Send)
	return o
}

func (o *sortedOver) Open(ctx *operator.Context) error {
	o.functions.open(ctx)
	o.input.Open(ctx)
	return o.Operator.Open(ctx)
}

func (o *sortedOver) Inlet(flow.Port) any { return o }

func (o *sortedOver) Receive(b *flow.Batch[rowenc.Encoded]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	if len(o.functions.node.Partition) == 0 { // If the partition cannot fit, fail before the whole input is sorted.
		for i := range b.Values {
			o.rows++
			o.bytes = o.bytes + int64(len(b.Values[i].Row))
		}
		if err := o.functions.reserve(o.rows, o.bytes); err != nil {
			return err
		}
	}
	return o.input.Add(b)
}

// Watermark holds back event time until the result has been emitted.
func (o *sortedOver) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (o *sortedOver) EndInput(flow.Port) error { return base.EmitAtEnd(o, o.Task, o.emitResult) }

// emitResult emits the rows of all partitions.
func (o *sortedOver) emitResult() error {
	if o.Stopped {
		return nil
	}
	defer o.functions.close()
	var (
		arena     rowenc.Arena
		partition []string
		bytes     int64
	)
	err := o.input.Drain(func(first bool, _, row []byte) error {
		if first && len(partition) > 0 {
			if err := o.functions.evaluate(partition, true); err != nil {
				return err
			}
			partition = partition[:0]
			bytes = 0
		}
		partition = append(partition, arena.Copy(row))
		bytes = bytes + int64(len(row))
		return o.functions.reserve(len(partition), bytes)
	})
	if err == nil && len(partition) > 0 {
		err = o.functions.evaluate(partition, true)
	}
	if err != nil {
		return err
	}
	return o.functions.flush()
}

func (o *sortedOver) Close() error {
	o.functions.close()
	return o.input.Close()
}
