package join

import (
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// rowLog is an input log of chunks, which any subtask may replay. Its InputLog is nil in a job without checkpoints.
type rowLog struct {
	*recordstore.InputLog
	types   []table.Type
	encoder base.RecordEncoder
}

func openRowLog(ctx *operator.Context, checkpoints bool, types []table.Type) (rowLog, error) {
	log, err := recordstore.OpenInputLog(ctx, checkpoints)
	return rowLog{InputLog: log, types: types, encoder: base.NewRecordEncoder(types, nil, base.MatchingKey)}, err
}

func (l *rowLog) enabled() bool { return l.InputLog != nil }

func (l *rowLog) add(c *table.Chunk) { l.Append(0, l.encoder.Encode(c, nil), nil) }

// replay lends all rows to a function.
func (l *rowLog) replay(to func(*table.Chunk) error) error {
	if !l.enabled() {
		return nil
	}
	decoder := block.NewDecoder(l.types)
	return l.Replay(func(_ int, records []rowenc.Encoded) error { return decoder.Records(records, to) })
}

// newQueue returns a queue for rows that must wait. name describes the operator in memory reports.
func newQueue(ctx *operator.Context, name string) *block.Queue {
	return block.NewQueue(spillDir(ctx), mempool.Reserve(ctx.Task.Context(), name, ""))
}
