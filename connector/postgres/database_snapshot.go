package postgres

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/connector/internal/replica"
)

// Mark implements [replica.Log]. On a primary it commits a logical decoding message, which flushes the WAL. The end of
// the WAL would not do: an idle server may not send that far, and the flushed part lacks asynchronous commits.
func (l *databaseLog) Mark(ctx context.Context) error {
	query := "SELECT pg_logical_emit_message(true, 'weir', ''::text)::text"
	if l.catalog.standby {
		query = "SELECT pg_last_wal_replay_lsn()::text"
	}
	var text string
	if err := l.catalog.conn.QueryRow(ctx, query).Scan(&text); err != nil {
		return l.failure("marking the end of the WAL", err)
	}
	lsn, err := pglogrepl.ParseLSN(text)
	l.mark = uint64(lsn)
	return err
}

func (l *databaseLog) Rest() {
	if l.chunks != nil {
		_ = l.chunks.Close(context.Background()) // It has no open transaction that matters.
		l.chunks = nil
	}
}

// chunkSnapshot says which transactions a chunk sees.
type chunkSnapshot struct {
	seen xidSnapshot
	// The snapshots of a standby do not list the running transactions. There a chunk sees those that commit before the LSN
	// before. It sees none that commit after the LSN after.
	standby       bool
	before, after uint64
}

func (l *databaseLog) find(d *replica.Definition) *replicatedTable {
	for _, t := range l.catalog.tables {
		if t.Name == d.Name {
			return t
		}
	}
	return nil
}

// unready converts the errors that concurrent DDL causes.
func (l *databaseLog) unready(doing string, err error) error {
	switch {
	case err == nil:
		return nil
	case hasCode(err, "55P03", "40P01"):
		return replica.Unready("another session has locked the table")
	case hasCode(err, "42P01", "3F000", "42703", "42501", "42809", "42883", "22P02"):
		l.catalog.checkAgain()
		return replica.Unready("the server reports: " + err.Error())
	}
	if _, ok := errors.AsType[replica.Unready](err); ok {
		return err
	}
	return l.failure(doing, err)
}

// Snapshot implements [replica.Log].
func (l *databaseLog) Snapshot(ctx context.Context, d *replica.Definition, after []replica.Value, limit int) (replica.Chunk, error) {
	t := l.find(d)
	switch {
	case t == nil || !t.published:
		return nil, replica.Unready("a lock of another session keeps the table from being added to the publication")
	case len(l.unseen) > 0:
		l.catalog.owed = max(l.catalog.owed, 1)
		return nil, replica.Unready("a committed transaction is not visible yet; it may be waiting for a synchronous standby")
	case l.at.LSN < t.Changed:
		if err := l.Mark(ctx); err != nil {
			return nil, err
		}
		return nil, replica.Unready("the job has not read the WAL up to the last change of the table's definition")
	}
	if err := l.openChunks(ctx); err != nil {
		return nil, err
	}
	s, err := l.beginChunk(ctx, t)
	if err = l.unready("reading table "+t.Baseline.Name, err); err != nil {
		if _, failed := l.chunks.do(ctx, "ROLLBACK"); failed != nil {
			l.Rest()
		}
		return nil, err
	}
	c := &databaseChunk{log: l, feed: l.chunks, name: t.Baseline.Name, whole: len(d.Key) == 0, row: make([]replica.Value, len(d.Columns))}
	query := selectColumns(d, t.relation())
	parameters := make([][]byte, len(after))
	if c.whole {
		t.copied = s
	} else {
		key, list := keyComparison(d)
		if len(after) > 0 {
			query += fmt.Sprintf(" WHERE (%s) > (%s)", key, list)
		}
		query += fmt.Sprintf(" ORDER BY %s LIMIT %d", key, limit)
	}
	for i, v := range after {
		parameters[i] = append([]byte{}, v.Text...) // nil would be NULL
	}
	defer c.within(ctx)()
	to := c.Frontend()
	to.SendParse(&pgproto3.Parse{Query: query})
	to.SendBind(&pgproto3.Bind{Parameters: parameters})
	to.SendExecute(&pgproto3.Execute{})
	to.SendSync(&pgproto3.Sync{})
	if err := to.Flush(); err != nil {
		return nil, l.failure("reading table "+c.name, err)
	}
	return c, nil
}

func (l *databaseLog) openChunks(ctx context.Context) (err error) {
	if l.chunks != nil {
		return nil
	}
	if l.chunks, err = l.dial(ctx, ""); err != nil {
		return err
	}
	if err := l.catalog.checkSameServer(ctx, l.chunks); err != nil {
		return err
	}
	// The other tables wait for a lock too.
	settings := disableTimeouts(false) + "; SET lock_timeout = 100; SET jit = off; SET row_security = off; " + l.textSettings("SESSION") +
		"; SET " + l.catalog.encoding()
	if _, err := l.chunks.do(ctx, settings); err != nil {
		return l.failure("connecting", err)
	}
	return nil
}

// versionsQuery selects the snapshot, and the OID and the field versions of the [replicatedTable] with a name.
const versionsQuery = `SELECT pg_current_snapshot(), attrelid, string_agg(attnum || ':' || xmin, ',' ORDER BY attnum) FROM pg_attribute
	WHERE attrelid = to_regclass(%s) AND attnum > 0 AND NOT attisdropped GROUP BY attrelid`

// beginChunk begins the transaction of a chunk, and sets the mark. The lock precedes the snapshot, to which a table that is
// rewritten later would appear empty.
func (l *databaseLog) beginChunk(ctx context.Context, t *replicatedTable) (*chunkSnapshot, error) {
	s := &chunkSnapshot{standby: l.catalog.standby}
	name := t.Baseline.Name
	if s.standby {
		if err := l.Mark(ctx); err != nil {
			return nil, err
		}
		s.before = l.mark
	}
	got, err := l.chunks.do(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; LOCK TABLE "+t.relation()+" IN ACCESS SHARE MODE; "+
		fmt.Sprintf(versionsQuery, literal(name)))
	if err != nil {
		return nil, err
	}
	if len(got) != 3 || got[1] != strconv.FormatUint(uint64(t.Baseline.OID), 10) || got[2] != t.versions {
		l.catalog.checkAgain()
		return nil, replica.Unready("the table is being altered")
	}
	if s.seen, err = parseXIDSnapshot(got[0]); err != nil {
		return nil, err
	}
	if t.Barrier != 0 {
		if int32(s.seen.xmin-t.Barrier) < 0 {
			return nil, replica.Unready(fmt.Sprintf("transaction %d began before the table was published, and is still open "+
				"(see backend_xid in pg_stat_activity)", s.seen.xmin))
		}
		t.Barrier = 0
		l.catalog.modified = true
	}
	err = l.Mark(ctx)
	s.after = l.mark
	return s, err
}

// literal returns a string constant.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(text) + "'"
}

func selectColumns(d *replica.Definition, table string) string {
	list := make([]string, len(d.Columns))
	for i, c := range d.Columns {
		list[i] = quoted(pgx.Identifier{c.Name})
	}
	return "SELECT " + strings.Join(list, ", ") + " FROM " + table
}

// keyComparison returns the columns of the key, and as many parameters.
func keyComparison(d *replica.Definition) (key, parameters string) {
	columns, list := make([]string, len(d.Key)), make([]string, len(d.Key))
	for i, at := range d.Key {
		columns[i], list[i] = d.Columns[at].Name, "$"+strconv.Itoa(i+1)
	}
	return names(columns), strings.Join(list, ", ")
}

func setValues(row []replica.Value, texts [][]byte) {
	for i, text := range texts[:min(len(texts), len(row))] {
		row[i] = (replica.Value{})
		if text != nil {
			row[i] = replica.Value{State: replica.Present, Text: text}
		}
	}
}

// databaseChunk implements [replica.Chunk].
type databaseChunk struct {
	*feed
	log   *databaseLog
	name  string
	whole bool
	row   []replica.Value
}

func (c *databaseChunk) Whole() bool                      { return c.whole }
func (c *databaseChunk) Watch(ctx context.Context) func() { return c.within(ctx) }

func (c *databaseChunk) Next(ctx context.Context) ([]replica.Value, error) {
	for {
		message, err := c.ReceiveMessage(context.Background())
		switch message := message.(type) {
		case *pgproto3.DataRow:
			setValues(c.row, message.Values)
			return c.row, nil
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(message)
		case *pgproto3.ReadyForQuery:
			if _, err = c.do(ctx, "COMMIT"); err == nil {
				return nil, nil
			}
		}
		if err != nil {
			return nil, c.log.failure("reading table "+c.name, err)
		}
	}
}

// Reselect implements [replica.Log]. It sends the queries of all keys at once.
func (l *databaseLog) Reselect(ctx context.Context, d *replica.Definition, keys [][]replica.Value, found func(int, []replica.Value)) error {
	t := l.find(d)
	if t == nil {
		return replica.Unready("the table was dropped")
	}
	key, list := keyComparison(d)
	query := fmt.Sprintf("%s WHERE (%s) = (%s)", selectColumns(d, t.relation()), key, list)
	batch := &pgconn.Batch{}
	batch.ExecParams("SET LOCAL lock_timeout = 1000", nil, nil, nil, nil)
	batch.ExecParams("SET LOCAL "+l.catalog.encoding(), nil, nil, nil, nil)
	for _, values := range keys {
		parameters := make([][]byte, len(values))
		for i, v := range values {
			parameters[i] = append([]byte{}, v.Text...)
		}
		batch.ExecParams(query, parameters, nil, nil, nil)
	}
	results := l.catalog.conn.PgConn().ExecBatch(ctx, batch)
	row := make([]replica.Value, len(d.Columns))
	for i := -2; results.NextResult(); i++ {
		rows := results.ResultReader()
		for rows.NextRow() {
			setValues(row, rows.Values())
			found(i, row)
		}
		_, _ = rows.Close() // The results have its error.
	}
	return l.unready("querying large values of table "+t.Baseline.Name, results.Close())
}
