package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// dropUpdateBefore turns a retraction stream into upserts without state: it drops each retraction that is directly
// followed by a row with the same key. The key must be unique, and both rows of an update must be in the same chunk.
type dropUpdateBefore struct {
	base.Operator[table.Chunk]
	compare func(c *table.Chunk, a, b int32) int
}

func newDropUpdateBefore(columns []table.Column, key []int) *dropUpdateBefore {
	keys := make([]logical.SortKey, len(key))
	for i, c := range key {
		keys[i].Column = c
	}
	return &dropUpdateBefore{compare: eval.CompareBy(keys, logical.ColumnTypes(columns))}
}

func (d *dropUpdateBefore) Inlet(flow.Port) any { return d }

func (d *dropUpdateBefore) Receive(b *flow.Batch[table.Chunk]) error {
	for _, c := range b.Values {
		d.Count(&c)
		if c.Gone != nil {
			rows := eval.Selection(&c)
			c.Chosen = make([]int32, 0, len(rows))
			for i, row := range rows {
				replaced := c.Gone[row] && i+1 < len(rows) && !c.Gone[rows[i+1]] && d.compare(&c, row, rows[i+1]) == 0
				if !replaced {
					c.Chosen = append(c.Chosen, row)
				}
			}
		}
		if err := d.Send(c); err != nil {
			return err
		}
	}
	return nil
}
