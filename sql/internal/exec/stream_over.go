package exec

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// complete is a windower over an input without end: a partition is sent when event time tells that all of its rows are there.
type complete struct {
	*windower
	closings []logical.WatermarkKey
	keys     []table.Type
	eventTime
}

func newComplete(n *logical.Over, op *physical.Operator) *complete {
	c := &complete{windower: newWindower(n), closings: op.WatermarkKeys}
	columns := n.Input.Columns()
	for _, p := range n.Partition {
		c.keys = append(c.keys, columns[p].Type)
	}
	return c
}

func (c *complete) Open(ctx *operator.Context) error {
	if err := c.windower.Open(ctx); err != nil {
		return err
	}
	return c.eventTime.start(ctx)
}

func (c *complete) Inlet(flow.Port) any { return c }

func (c *complete) Receive(b *flow.Batch[rowenc.Encoded]) error {
	c.Metrics.RecordsIn.Add(int64(len(b.Values)))
	c.hashes = c.hashes[:0]
	for i, h := range operator.HashesOf(b, c.hash, c.hashes) {
		p := &b.Values[i]
		at := closed(p.Key[1:], c.keys, c.closings)
		if at <= c.now {
			c.Metrics.Late.Add(1)
			continue
		}
		c.timers.Add(h, p.Key, struct{}{}, at)
		row, n := signed(p.Row)
		if n > 0 {
			c.rows.Append(h, p.Key, strings.Clone(row))
			continue
		}
		left := slices.Clone(c.rows.Get(h, p.Key))
		if i := slices.Index(left, row); i >= 0 {
			c.rows.Set(h, p.Key, slices.Delete(left, i, i+1))
		}
	}
	return nil
}

// Watermark sends the partitions that are complete.
func (c *complete) Watermark(t flow.Time) (flow.Time, error) {
	c.now = max(c.now, t)
	for {
		h, key, _, _, due := c.timers.Pop(t)
		if !due {
			return t, c.send(c.build.Take())
		}
		if rows := c.rows.Get(h, key); len(rows) > 0 {
			if err := c.partition(rows); err != nil {
				return t, err
			}
		}
		c.rows.Delete(h, key)
	}
}

// EndInput has nothing to send: all was.
func (*complete) EndInput(flow.Port) error { return nil }
