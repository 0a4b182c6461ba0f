package window

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// windowOrder emits the windows of each sink key in order.
//
// The windows of one key close in different tasks, whose output interleaves arbitrarily. Each of those tasks emits a
// window just before the watermark that closes it, so buffering a row until the merged watermark has passed its window
// restores the order, and delays it only by the skew between the tasks. Partitioning the aggregation by the key alone
// would not be enough: a join or a window Top-N after it partitions the rows by other columns.
type windowOrder struct {
	base.Operator[table.Chunk]
	node      *logical.WindowOrder
	watermark flow.Time
	// rows has the concatenated rows of each key, by the time at which their window closes.
	rows   *state.Cells[string, flow.Time, []byte]
	timers *state.Timers[string, struct{}]
	output *rowenc.Builder
	hashes []flow.Hash
}

func newWindowOrder(n *logical.WindowOrder) *windowOrder {
	return &windowOrder{node: n, watermark: flow.MinTime, output: rowenc.NewBuilder(logical.ColumnTypes(n.Columns()))}
}

func (o *windowOrder) Open(ctx *operator.Context) (err error) {
	if err := o.Operator.Open(ctx); err != nil {
		return err
	}
	o.rows, err = state.NewCells[string, flow.Time, []byte](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "buffered"})
	if err != nil {
		return err
	}
	o.timers, err = state.NewTimers[string, struct{}](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "ends"})
	return err
}

func (o *windowOrder) Inlet(flow.Port) any { return o }

func (o *windowOrder) Receive(b *flow.Batch[rowenc.Encoded]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	o.hashes = o.hashes[:0]
	for i, h := range operator.HashesOf(b, base.HashRecords, o.hashes) {
		in := &b.Values[i]
		window, ok := rowenc.IntegerIn(in.Row, o.output.Types, o.node.Column)
		closesAt := flow.Time(window).Plus(flow.Time(o.node.Lag))
		if !ok || closesAt <= o.watermark {
			if err := o.emit(in.Row); err != nil {
				return err
			}
			continue
		}
		rows, fresh := o.rows.Ref(h, in.Key, closesAt)
		*rows = append(*rows, in.Row...)
		if fresh {
			o.timers.Add(h, in.Key, struct{}{}, closesAt)
		}
	}
	return o.Send(o.output.Take())
}

// emit adds concatenated rows to the output.
func (o *windowOrder) emit(rows string) error {
	for rows != "" {
		rows = o.output.Read(rows, 0, len(o.output.Types))
		o.output.Rows++
		if o.output.Rows < eval.RowsPerChunk {
			continue
		}
		if err := o.Send(o.output.Take()); err != nil {
			return err
		}
	}
	return nil
}

// Watermark emits the windows that it has passed, earliest first.
func (o *windowOrder) Watermark(t flow.Time) (flow.Time, error) {
	o.watermark = t
	for {
		h, key, _, closesAt, due := o.timers.Pop(t)
		if !due {
			return t, o.Send(o.output.Take())
		}
		if rows := o.rows.Find(h, key, closesAt); rows != nil {
			if err := o.emit(string(*rows)); err != nil {
				return t, err
			}
			o.rows.Delete(h, key, closesAt)
		}
	}
}
