package exec

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// currentWatermark appends the latest watermark to each row.
type currentWatermark struct {
	chunkMap
	lag, watermark flow.Time
}

func (b *build) currentWatermark(n *logical.CurrentWatermark) ([]graph.Edge, error) {
	lag := flow.Time(b.Op.Inputs[0].From.WatermarkDelay(n.Column))
	return opgraph.Stateless(b.Builder, "current watermark", func() (*currentWatermark, error) {
		w := &currentWatermark{lag: lag, watermark: flow.MinTime}
		w.apply = w.appendWatermark
		return w, nil
	})
}

func (w *currentWatermark) appendWatermark(c *table.Chunk) (table.Chunk, error) {
	var v table.Vector
	if w.watermark == flow.MinTime {
		v = eval.NullVector(table.Timestamp.Of(), c.Rows)
	} else {
		v.Integers = slices.Repeat([]int64{int64(w.watermark.Plus(-w.lag))}, c.Rows)
	}
	out := *c
	out.Columns = append(slices.Clip(c.Columns), v)
	return out, nil
}

func (w *currentWatermark) Watermark(t flow.Time) (flow.Time, error) {
	if t < flow.MaxTime { // The final watermark is not a valid timestamp.
		w.watermark = t
	}
	return t, nil
}
