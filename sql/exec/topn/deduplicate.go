package topn

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// deduplicate numbers the rows of each partition in the order of their arrival, and emits those within the limit. It
// stores only a count for each partition, and never retracts a row.
type deduplicate struct {
	base.Operator[table.Chunk]
	limit  int64 // 0: no limit
	counts *state.Cells[string, struct{}, int64]
	expiry *base.Expiry
	output *rowenc.Builder
	hashes []flow.Hash
}

func newDeduplicate(n *logical.Rank) *deduplicate {
	return &deduplicate{limit: n.Limit, output: rowenc.NewBuilder(logical.ColumnTypes(n.Columns()))}
}

func (d *deduplicate) Open(ctx *operator.Context) (err error) {
	if err := d.Operator.Open(ctx); err != nil {
		return err
	}
	d.counts, err = state.NewCells[string, struct{}, int64](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "counts"})
	if err == nil {
		d.expiry, err = d.OpenExpiry(d, 0, d)
	}
	return err
}

func (d *deduplicate) Inlet(flow.Port) any { return d }

func (d *deduplicate) Receive(b *flow.Batch[rowenc.Encoded]) error {
	d.Metrics.RecordsIn.Add(int64(len(b.Values)))
	d.hashes = d.hashes[:0]
	hashes := operator.HashesOf(b, base.HashRecords, d.hashes)
	width := len(d.output.Types) - 1
	for i, in := range b.Values {
		count, _ := d.counts.Next(i, hashes, in.Key, struct{}{})
		if d.limit > 0 && *count >= d.limit {
			continue
		}
		*count++
		d.expiry.Touch(hashes[i], in.Key, base.WholeKey)
		d.output.Read(in.Row, 0, width)
		numbers := &d.output.Columns[width]
		numbers.Integers = append(numbers.Integers, *count)
		d.output.Rows++
	}
	return d.Send(d.output.Take())
}
