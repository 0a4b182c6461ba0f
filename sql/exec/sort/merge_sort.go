package sort

import (
	"cmp"
	"errors"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/engine/sortop"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/table"
)

// errLimit ends a merge that has reached its limit.
var errLimit = errors.New("sort: the limit has been reached")

// mergeSort merges the runs of all tasks when its input ends, and emits the rows in order. In a job with checkpoints,
// the runs are in keyed state until then.
type mergeSort struct {
	base.Operator[table.Chunk]
	spec   *sortSpec
	stored sortop.Merger
	runs   *runs
	open   map[uint64]int // the index in runs for each sortop.Block.Run
	next   Emit
	read   int64 // rows in order
}

func (o *mergeSort) Open(ctx *operator.Context) error {
	o.runs = newRuns(ctx, o.spec.types, o.spec.keys)
	o.open = map[uint64]int{}
	o.next = func(c *table.Chunk) error { return o.Lend(*c) }
	if o.spec.rank != nil {
		o.next = newRanker(o.spec.rank, o.next).Add
	}
	return cmp.Or(o.Operator.Open(ctx), o.stored.Open(ctx, o.spec.checkpointed))
}

func (o *mergeSort) Inlet(flow.Port) any { return o }

func (o *mergeSort) Close() error {
	if o.runs == nil {
		return nil
	}
	return errors.Join(o.runs.close(), o.stored.Close())
}

func (o *mergeSort) Receive(b *flow.Batch[sortop.Block]) error {
	if o.spec.checkpointed {
		return o.stored.Receive(b)
	}
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for _, in := range b.Values {
		run, known := o.open[in.Run]
		if !known {
			run = o.runs.begin()
			o.open[in.Run] = run
		}
		o.runs.extend(run, len(in.Data))
		if err := o.runs.frames.Append(vector.String(in.Data)); err != nil {
			return err
		}
	}
	return nil
}

// Watermark holds back event time until the result has been emitted.
func (o *mergeSort) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (o *mergeSort) EndInput(flow.Port) error { return base.EmitAtEnd(o, o.Task, o.emitResult) }

// emitResult emits the rows. If the job was stopped before the end of its input, the runs stay in the state.
func (o *mergeSort) emitResult() error {
	if o.Stopped {
		return nil
	}
	if o.spec.checkpointed {
		return o.mergeStored()
	}
	err := o.runs.merge(func(c *table.Chunk) error {
		if o.read == o.spec.limit {
			return errLimit
		}
		return o.emit(c)
	})
	if errors.Is(err, errLimit) {
		return o.Close()
	}
	return err
}

// emit applies the offset and the limit to sorted rows.
func (o *mergeSort) emit(c *table.Chunk) error {
	rows := eval.Selection(c)
	end := min(int64(len(rows)), o.spec.limit-o.read)
	start := min(max(o.spec.offset-o.read, 0), end)
	o.read += end
	return o.next.Rows(c.Columns[:o.spec.visible], c.Rows, rows[start:end])
}
