package mysql

import (
	"context"
	"slices"

	"github.com/weirflow/weir/connector/internal/replica"
)

// Reselect implements [replica.Log]. The binlog omits no values.
func (*databaseLog) Reselect(context.Context, *replica.Definition, [][]replica.Value, func(int, []replica.Value)) error {
	return replica.Unready("the binlog has whole rows")
}

// Snapshot implements [replica.Log].
func (l *databaseLog) Snapshot(ctx context.Context, d *replica.Definition, after [][]byte, limit int) (replica.Chunk, error) {
	t := l.tables[d.Name]
	if t == nil || l.catalog != nil {
		return nil, replica.Unready("the job has not read the binlog up to the last DDL statement")
	}
	d = t.definition
	c := &databaseChunk{chunk: chunk{table: nameOf(t.Name), selected: d.Columns, key: d.Key, parts: t.parts, exact: !t.locked || len(d.Key) == 0}}
	c.relation.bound = d
	for i := range d.Columns {
		c.relation.to = append(c.relation.to, i)
	}
	if t.chunkable() {
		c.limit = limit
		c.after = after
	}
	if err := l.openChunk(ctx, &c.chunk); err != nil {
		return nil, l.unready(c.table, err)
	}
	t.locked = true
	if len(t.Key) == 0 {
		t.copied = new(l.mark)
	}
	return c, nil
}

// chunkable reports whether a condition can select the rows after a key.
func (t *replicatedTable) chunkable() bool {
	return len(t.Key) > 0 && !slices.ContainsFunc(t.definition.Key, func(i int) bool {
		return !isComparable(t.Columns[i].DataType, t.Columns[i].Stored.Charset)
	})
}

// databaseChunk implements [replica.Chunk].
type databaseChunk struct {
	chunk
	relation relation
	text     rowBuffer
}

func (c *databaseChunk) Next(ctx context.Context) ([]replica.Value, error) {
	if size, err := c.next(ctx); size == 0 {
		return nil, err
	}
	err := c.text.set(&c.relation, c.row)
	return c.text.values, err
}
