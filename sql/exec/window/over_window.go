package window

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// windowOver evaluates window functions over an unbounded input. It buffers each partition until the watermark closes it.
type windowOver struct {
	base.Operator[table.Chunk]
	*windowFunctions
	rows          base.Lists
	hashes        []flow.Hash
	watermarkKeys []logical.WatermarkKey
	keys          []table.Type
	base.EventTime
}

func newWindowOver(n *logical.Over, op *physical.Operator) *windowOver {
	c := &windowOver{watermarkKeys: op.WatermarkKeys}
	c.windowFunctions = newWindowFunctions(n, c.Send)
	columns := n.Input.Columns()
	for _, p := range n.Partition {
		c.keys = append(c.keys, columns[p].Type)
	}
	return c
}

func (c *windowOver) Open(ctx *operator.Context) (err error) {
	if err := c.Operator.Open(ctx); err != nil {
		return err
	}
	c.open(ctx)
	if c.rows, err = base.OpenLists(ctx, "rows"); err != nil {
		return err
	}
	return c.EventTime.OpenEventTime(ctx)
}

func (c *windowOver) Inlet(flow.Port) any { return c }

func (c *windowOver) Receive(b *flow.Batch[rowenc.Encoded]) error {
	c.Metrics.RecordsIn.Add(int64(len(b.Values)))
	c.hashes = c.hashes[:0]
	for i, h := range operator.HashesOf(b, base.HashRecords, c.hashes) {
		p := &b.Values[i]
		at := base.ClosingWatermark(p.Key[1:], c.keys, c.watermarkKeys)
		if at <= c.CurrentWatermark {
			c.DropLate(1, at)
			continue
		}
		c.Timers.Add(h, p.Key, struct{}{}, at)
		applyChange(c.rows, h, *p)
	}
	return nil
}

// applyChange appends a row to the list of its partition, or removes its first copy if it is a retraction.
func applyChange(lists base.Lists, h flow.Hash, change rowenc.Encoded) {
	row, sign := rowenc.CutSign(change.Row)
	if sign > 0 {
		lists.Append(h, change.Key, strings.Clone(row))
		return
	}
	rows := lists.Get(h, change.Key)
	switch i := slices.Index(rows, row); {
	case i < 0:
	case len(rows) == 1:
		lists.Delete(h, change.Key)
	default:
		lists.Set(h, change.Key, slices.Concat(rows[:i], rows[i+1:]))
	}
}

// Watermark emits the partitions that have closed.
func (c *windowOver) Watermark(t flow.Time) (flow.Time, error) {
	c.CurrentWatermark = max(c.CurrentWatermark, t)
	for {
		h, key, _, _, due := c.Timers.Pop(t)
		if !due {
			return t, c.flush()
		}
		if rows := c.rows.Get(h, key); len(rows) > 0 {
			if err := c.evaluate(rows); err != nil {
				return t, err
			}
		}
		c.rows.Delete(h, key)
	}
}

func (c *windowOver) Close() error {
	c.close()
	return nil
}

// EndInput emits nothing, because the final watermark has closed all partitions.
func (*windowOver) EndInput(flow.Port) error { return nil }
