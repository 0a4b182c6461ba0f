package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// frameUnion is a union that receives frames, and lends their rows.
type frameUnion struct {
	base.Operator[table.Chunk]
	decoder *block.Decoder
}

// useFrames turns the graph operator of a union into a frameUnion, if the job allows that.
func (b *build) useFrames(o *graph.Operator) {
	if b.Checkpoints || b.Unbounded || b.Op.Retracting() {
		return
	}
	types := logical.ColumnTypes(b.Op.Columns())
	b.AsFrames(o, types)
	o.Impl = &operator.Impl{New: func() operator.Operator { return &frameUnion{decoder: block.NewDecoder(types)} }}
}

func (u *frameUnion) Inlet(flow.Port) any { return u }

func (u *frameUnion) Receive(b *flow.Batch[rowenc.Encoded]) error {
	u.Metrics.RecordsIn.Add(int64(len(b.Values)))
	return u.decoder.Records(b.Values, func(c *table.Chunk) error { return u.Send(*c) })
}
