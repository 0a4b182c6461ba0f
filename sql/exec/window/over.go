package window

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// checkpointedOver evaluates window functions in a job with checkpoints. It stores the rows of each partition in keyed
// state, and emits them when its input ends. See sortedOver for other jobs.
type checkpointedOver struct {
	base.Operator[table.Chunk]
	*windowFunctions
	rows   base.Lists
	hashes []flow.Hash
}

func newCheckpointedOver(n *logical.Over) *checkpointedOver {
	w := &checkpointedOver{}
	w.windowFunctions = newWindowFunctions(n, w.Send)
	return w
}

func (w *checkpointedOver) Open(ctx *operator.Context) (err error) {
	if err := w.Operator.Open(ctx); err != nil {
		return err
	}
	w.open(ctx)
	w.rows, err = base.OpenLists(ctx, "rows")
	return err
}

func (w *checkpointedOver) Inlet(flow.Port) any { return w }

func (w *checkpointedOver) Receive(b *flow.Batch[rowenc.Encoded]) error {
	w.Metrics.RecordsIn.Add(int64(len(b.Values)))
	if len(b.Values) == 0 {
		return nil
	}
	hashes := operator.HashesOf(b, base.HashRecords, w.hashes[:0])
	for i, h := range hashes {
		w.rows.Append(h, b.Values[i].Key, b.Values[i].Row)
	}
	// A partition is one value of the state, and so is in memory while it grows. Sampling one per batch finds the large
	// ones.
	return w.reserveFor(w.rows.Get(hashes[0], b.Values[0].Key))
}

// reserveFor estimates the size of a partition from a few of its rows.
func (w *checkpointedOver) reserveFor(rows []string) error {
	var bytes, sampled int
	for i := 0; i < len(rows); i += len(rows)/32 + 1 {
		bytes, sampled = bytes+len(rows[i]), sampled+1
	}
	return w.reserve(len(rows), int64(bytes/max(sampled, 1))*int64(len(rows)))
}

// partition emits the rows of one partition.
func (w *checkpointedOver) partition(rows []string) error {
	if err := w.reserveFor(rows); err != nil {
		return err
	}
	return w.evaluate(rows, false)
}

// Watermark holds back event time until the result has been emitted.
func (w *checkpointedOver) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (w *checkpointedOver) EndInput(flow.Port) error { return base.EmitAtEnd(w, w.Task, w.emitResult) }

// emitResult emits the rows of all partitions, and removes them from the state.
func (w *checkpointedOver) emitResult() error {
	if w.Stopped {
		return nil
	}
	if err := w.rows.Take(func(_ flow.Hash, _ string, rows []string) error { return w.partition(rows) }); err != nil {
		return err
	}
	return w.flush()
}

func (w *checkpointedOver) Close() error {
	w.close()
	return nil
}
