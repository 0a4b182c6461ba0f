package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
)

// DeleteStaleRows declares that a [ChangeSink] is the only writer of its table. When the job starts from empty state, its
// first checkpoint then deletes all rows whose keys it does not have. By default the sink does so only for a new CDC
// snapshot, and only if its own count of the rows shows that it wrote all of them.
func DeleteStaleRows() Option { return option(func(o *options) { o.staleRows = resync.Delete }) }

// KeepStaleRows declares that the table of a [ChangeSink] has other writers. The sink then deletes a row only when it
// receives its deletion, so rows that were deleted from the source before a new snapshot remain.
func KeepStaleRows() Option { return option(func(o *options) { o.staleRows = resync.Keep }) }

// markerTable implements [resync.Database]. A record is stored in the column nonce of a row of its own.
type markerTable struct {
	*connection
	table pgx.Identifier
}

func (t markerTable) read(ctx context.Context, name claim.Origin) (m claim.Mark, err error) {
	err = t.tx.QueryRow(ctx, "SELECT epoch, nonce FROM "+quoted(t.epochs)+" WHERE job = $1 AND sink = $2", name.Job, name.Operator).
		Scan(&m.Epoch, &m.Run)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return m, fmt.Errorf("reading table %s: %w", quoted(t.epochs), err)
	}
	return m, nil
}

func (t markerTable) Record(ctx context.Context, name claim.Origin) (string, error) {
	m, err := t.read(ctx, name)
	return m.Run, err
}

func (t markerTable) SetRecord(ctx context.Context, name claim.Origin, text string) error {
	return t.SetMarker(ctx, name, claim.Mark{Run: text})
}

func (t markerTable) MarkedEpoch(ctx context.Context, o claim.Origin) (flow.Epoch, error) {
	m, err := t.read(ctx, o)
	return m.Epoch, err
}

// HasRows uses the key's index, because a sequential scan would read all empty pages at the start of the table.
func (t markerTable) HasRows(ctx context.Context) (has bool, err error) {
	if _, err := t.tx.Exec(ctx, "SET LOCAL enable_seqscan = off"); err != nil {
		return false, err
	}
	err = t.tx.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+quoted(t.table)+")").Scan(&has)
	if err == nil {
		_, err = t.tx.Exec(ctx, "SET LOCAL enable_seqscan = DEFAULT")
	}
	return has, err
}
