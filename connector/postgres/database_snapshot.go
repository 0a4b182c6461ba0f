package postgres

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/connector/internal/replica"
)

// Snapshot implements [replica.Log].
func (l *databaseLog) Snapshot(ctx context.Context, d *replica.Definition, after [][]byte, limit int) (replica.Chunk, error) {
	t := l.catalog.named(d.Name)
	switch {
	case t == nil || !t.published:
		return nil, replica.Unready("a lock of another session keeps the table from being added to the publication")
	case l.at.LSN < t.Changed:
		if err := l.Mark(ctx); err != nil {
			return nil, err
		}
		return nil, replica.Unready("the job has not read the WAL up to the last change of the table's definition")
	}
	list, key := selectList(d)
	if !t.divisible && after == nil {
		limit = 0
	}
	c, err := l.openChunk(ctx, chunkRequest{table: t.Baseline, barrier: t.Barrier, list: list, key: key,
		after: after, limit: limit})
	if err != nil {
		return nil, err
	}
	if t.Barrier != 0 {
		t.Barrier = 0
		l.catalog.modified = true
	}
	if key == nil {
		t.Baseline.window = c.snapshot
	}
	return &databaseChunk{c, limit == 0, make([]replica.Value, len(d.Columns))}, nil
}

// selectList returns the list of all columns, and the names of those of the key.
func selectList(d *replica.Definition) (list string, key []string) {
	columns := make([]string, len(d.Columns))
	for i, c := range d.Columns {
		columns[i] = c.Name
	}
	for _, at := range d.Key {
		key = append(key, columns[at])
	}
	return names(columns), key
}

func keyParameters(key []replica.Value) (texts [][]byte) {
	for _, v := range key {
		texts = append(texts, append([]byte{}, v.Text...)) // nil would be NULL
	}
	return texts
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
	*chunk
	whole bool
	row   []replica.Value
}

func (c *databaseChunk) Whole() bool { return c.whole }

func (c *databaseChunk) Next(ctx context.Context) ([]replica.Value, error) {
	texts, err := c.next(ctx)
	if texts == nil {
		return nil, err
	}
	setValues(c.row, texts)
	return c.row, nil
}

// Reselect implements [replica.Log]. It sends the queries of all keys at once.
func (l *databaseLog) Reselect(ctx context.Context, d *replica.Definition, keys [][]replica.Value, found func(int, []replica.Value)) error {
	t := l.catalog.named(d.Name)
	if t == nil {
		return replica.Unready("the table was dropped")
	}
	list, key := selectList(d)
	query := "SELECT " + list + " FROM " + t.Baseline.relation() + " WHERE " + compareKey(key, "=")
	batch := &pgconn.Batch{}
	batch.ExecParams("SET LOCAL lock_timeout = 1000", nil, nil, nil, nil)
	batch.ExecParams("SET LOCAL "+l.catalog.encoding(), nil, nil, nil, nil)
	for _, values := range keys {
		batch.ExecParams(query, keyParameters(values), nil, nil, nil)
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
