package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// changelog implements [cdc.RowLog].
type changelog struct {
	*walReader
	rows *decoder
	// barriers has the barrier of each table that is being adopted, by its [tableBaseline.membership].
	barriers map[string]uint32
}

func (s *source) openChangelog(ctx context.Context, from place, to *cdc.Changelog, task *operator.ReaderContext) (cdc.RowLog[place], error) {
	if from.Temporary != "" {
		s = new(*s)
		s.publication = from.Publication
		s.temporarySlot = true
	}
	w := s.newWatcher(from, task.Log)
	if err := replica.DecodeTables(from.Tables, &w.baselines); err != nil {
		return nil, cdc.Undecodable(err)
	}
	l := &changelog{walReader: newWALReader(w, from), barriers: map[string]uint32{}}
	l.rows = &decoder{pgoutput: &l.pgoutput, changelog: to, values: pgtype.NewMap(), xmin: &w.xmin}
	l.consumer = l.rows
	l.bytes = &to.Bytes
	return l, l.resume(ctx, task, func() (bool, error) { return l.inspect(ctx) })
}

// inspect checks and resolves the tables, and chooses the format of the stream.
func (l *changelog) inspect(ctx context.Context) (text bool, err error) {
	w := l.watcher
	if err := w.open(ctx, l.rows.changelog.Tables); err != nil {
		return false, err
	}
	if l.rows.types, err = typesSent(ctx, w.conn); err != nil {
		return false, err
	}
	all := *l.source
	all.tables = nil
	for i, b := range w.baselines {
		one := l.only(i)
		if !b.state.Pending { // It is found by its OID, whatever its name is now.
			one.tables[0].OID = int64(b.OID)
		}
		one, err = one.resolve(ctx, w.conn)
		if err := w.fail(b, err); err != nil {
			return false, err
		}
		if b.Sorting == nil { // Older positions lack it.
			b.Sorting = one.tables[0].sorting(b.Order)
		}
		all.tables = append(all.tables, one.tables[0])
	}
	all.keepPaddingOf(l.at, l.log)
	l.rows.tables = all.tables
	l.rows.text = all.needsText() || l.textStream.Load()
	return l.rows.text, nil
}

func (l *changelog) Position() (place, bool) {
	if !l.open {
		l.rows.saveBaselines()
	}
	return l.at, l.at.Read > 0
}

// Snapshot implements [cdc.Loader].
func (l *changelog) Snapshot(ctx context.Context, i, limit int) (cdc.Chunk, error) {
	w := l.watcher
	if _, err := w.conn.Exec(ctx, "SET lock_timeout = 100"); err != nil { // The other tables wait for a lock too.
		return nil, err
	}
	t, b, err := l.prepare(ctx, i)
	if _, err := w.conn.Exec(ctx, "RESET lock_timeout"); err != nil {
		return nil, err
	}
	if hasCode(err, "55P03", "40P01") {
		return nil, errLocked
	} else if err != nil {
		return nil, l.failure("inspecting table "+l.tables[i].configured, err)
	}
	rows := &typedChunk{table: t, to: l.rows.changelog}
	if b.state.Cursor != nil && !slices.Equal(b.Sorting, t.sorting(b.Order)) {
		return nil, b.keyAltered()
	}
	if b.Order != nil && slices.Equal(b.Order, t.chunkKey()) {
		rows.baseline = b
	} else { // A former key may no longer be unique.
		limit = 0
	}
	rows.chunk, err = l.openChunk(ctx, chunkRequest{table: b, barrier: l.barriers[b.membership()],
		list: t.selected(), binary: true, key: b.Order, after: b.state.Cursor, limit: limit, byColumn: !t.Readable})
	if err != nil {
		return nil, err
	}
	b.window = rows.snapshot
	if b.state.Pending {
		delete(l.barriers, b.membership())
		w.baselines[i] = b
		w.modified = true
		w.checkAgain()
		l.rows.tables[i] = t
		for _, r := range l.of {
			r.matched = r.matched && r.oid != b.OID && (r.baseline == nil || r.baseline.state != b.state)
		}
	}
	return rows, nil
}

// prepare resolves a table for a chunk. A pending table gets a new baseline.
func (l *changelog) prepare(ctx context.Context, i int) (_ *sourceTable, b *tableBaseline, err error) {
	conn := l.watcher.conn
	one := l.only(i)
	one.tables[0].trim = l.at.Trimmed
	if b = l.guard.baselines[i]; b.state.Pending {
		if b, err = l.adopt(ctx, one, b); err != nil {
			return nil, nil, err
		}
	}
	one.tables[0].OID = int64(b.OID)
	if one, err = one.resolveReadable(ctx, conn); err != nil {
		return nil, nil, err
	}
	if l.rows.text {
		one.tables[0].preferText()
	}
	if b.state.Pending {
		b.Order = one.tables[0].chunkKey()
		b.Sorting = one.tables[0].sorting(b.Order)
	}
	b.state.Estimate = one.tables[0].Rows
	return one.tables[0], b, nil
}

// membership changes if the publication may have omitted changes of the table.
func (b *tableBaseline) membership() string { return fmt.Sprintln(b.OID, b.Publication, b.Membership) }

// adopt validates and publishes the only table of a source, and returns its present baseline.
func (l *changelog) adopt(ctx context.Context, one *source, former *tableBaseline) (*tableBaseline, error) {
	conn := l.watcher.conn
	if err := l.Mark(ctx); err != nil {
		return nil, err
	}
	tables, _, err := one.describeTables(ctx, conn)
	if err == nil {
		_, err = one.resolveReadable(ctx, conn)
	}
	if err == nil {
		err = one.publish(ctx, conn, briefLockWait, tables...)
	}
	if err != nil {
		return nil, err
	}
	tables, seen, err := one.describePublished(ctx, conn)
	if err != nil {
		return nil, err
	}
	b := newBaseline(former.Configured, tables[0], dbrow.Columns(one.tables[0].Fields))
	b.state = former.state
	b.versions = tables[0].versions()
	b.adopted = l.mark
	for _, other := range l.guard.baselines {
		if other.OID == b.OID && !other.state.Pending {
			return nil, sameTable(other.Configured, b.Configured)
		}
	}
	if id := b.membership(); id != former.membership() && l.barriers[id] == 0 {
		l.barriers[id] = seen.xmax
	}
	return b, nil
}

// typedChunk implements [cdc.Chunk].
type typedChunk struct {
	*chunk
	table *sourceTable
	to    *cdc.Changelog
	texts dbrow.Texts
	// baseline is nil if the chunk has no limit.
	baseline *tableBaseline
	row      [][]byte
}

func (c *typedChunk) Next(ctx context.Context, at flow.Time) (_ bool, err error) {
	if c.row, err = c.next(ctx); c.row == nil {
		return false, err
	}
	c.to.Bytes += c.table.add(c.row, at, c.to.To, &c.texts, func() string { return "table " + c.name + ", a row of its snapshot" })
	return true, nil
}
