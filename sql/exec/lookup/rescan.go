package lookup

import (
	"context"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/engine/tablescan"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// Rescan returns a client that opens a bounded table again for each query, and reads all of it.
func Rescan(task *operator.ReaderContext, open func(context.Context) (operator.Source[table.Chunk], error)) connector.Lookup {
	return &rescan{task: *task, open: open}
}

type rescan struct {
	task operator.ReaderContext
	open func(context.Context) (operator.Source[table.Chunk], error)
	// digest identifies the splits that were read last.
	digest uint64
}

// unchanged reports whether the table still has the splits that were read last. After an error it reports false.
func (r *rescan) unchanged(ctx context.Context) bool {
	source, err := r.open(ctx)
	if err != nil {
		return false
	}
	digest, err := tablescan.Digest(ctx, source)
	return err == nil && digest == r.digest
}

func (*rescan) Close() error { return nil }

func (r *rescan) Read(ctx context.Context, _ []table.Condition, emit func(*table.Chunk) error) (err error) {
	source, err := r.open(ctx)
	if err != nil {
		return err
	}
	r.digest, err = tablescan.Read(ctx, r.task, source, eval.RowsPerChunk, emit)
	return err
}
