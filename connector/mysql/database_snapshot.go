package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector/internal/replica"
)

// Mark implements [replica.Log].
func (l *databaseLog) Mark(ctx context.Context) error {
	c, err := l.session(ctx)
	if err == nil {
		l.mark, err = c.position(ctx, &l.source.about)
	}
	if err != nil {
		return l.source.failure("querying the end of the binlog", err)
	}
	return nil
}

func (l *databaseLog) Rest() {
	if l.side != nil {
		_ = l.side.Close() // It cannot fail.
	}
	if l.chunks != nil {
		_ = l.chunks.Close()
	}
	l.side = nil
	l.chunks = nil
}

// Reselect implements [replica.Log]. The binlog omits no values.
func (*databaseLog) Reselect(context.Context, *replica.Definition, [][]replica.Value, func(int, []replica.Value)) error {
	return replica.Unready("the binlog has whole rows")
}

// Snapshot implements [replica.Log].
func (l *databaseLog) Snapshot(ctx context.Context, d *replica.Definition, after []replica.Value, limit int) (replica.Chunk, error) {
	t := l.tables[d.Name]
	if t == nil || l.catalog != nil {
		return nil, replica.Unready("the job has not read the binlog up to the last DDL statement")
	}
	c, err := l.openChunk(ctx, t, after, limit)
	if err == nil {
		return c, nil
	}
	l.Rest() // That releases the locks.
	if _, unready := errors.AsType[replica.Unready](err); unready {
		return nil, err
	}
	switch {
	case hasCode(err, 1205, 1213):
		return nil, replica.Unready("a transaction that has written to it is open or prepared, or DDL is waiting for it " +
			"(see information_schema.INNODB_TRX and XA RECOVER)")
	case hasCode(err, 1054, 1146, 1412, 1615):
		return nil, replica.Unready("it is being altered: " + err.Error())
	case hasCode(err, 1044, 1142):
		return nil, userFailure("the user lacks a privilege: it needs SELECT and LOCK TABLES on database %s: %w", quoted(d.Name.Schema), err)
	}
	return nil, l.source.failure(fmt.Sprintf("reading table %v", nameOf(d.Name)), err)
}

func (l *databaseLog) openChunk(ctx context.Context, t *replicatedTable, after []replica.Value, limit int) (*databaseChunk, error) {
	s, d, n := l.source, t.definition, nameOf(t.Name)
	if l.chunks == nil {
		c, err := s.connect(ctx)
		if err != nil {
			return nil, err
		}
		l.chunks = newFeed(c)
		if err := s.prepareReader(ctx, c); err != nil {
			return nil, err
		}
		if err := c.do(ctx, "SET SESSION lock_wait_timeout = 1"); err != nil {
			return nil, err
		}
	}
	begin := []string{"START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY", "SELECT 1 FROM " + n.String() + " LIMIT 0"}
	var err error
	if !t.locked || len(d.Key) == 0 || !s.about.ids {
		err = l.beginLocked(ctx, t, begin)
	} else {
		err = l.beginUnlocked(ctx, begin)
	}
	if err != nil {
		return nil, err
	}
	c := &databaseChunk{feed: l.chunks, log: l, definition: d, whole: !t.chunkable()}
	names := make([]string, len(d.Columns))
	for i, column := range d.Columns {
		names[i] = column.Name
	}
	query := "SELECT " + quotedAll(names) + " FROM " + n.String()
	if !c.whole {
		query += keyRange(d, after, limit)
	}
	if c.columns, err = c.query(ctx, query); err == nil && len(c.columns) != len(names) {
		err = errShort
	}
	return c, err
}

// beginLocked begins the transaction of a chunk while writes to the table are blocked, so that it has an exact position.
func (l *databaseLog) beginLocked(ctx context.Context, t *replicatedTable, begin []string) error {
	holder, err := l.session(ctx)
	if err != nil {
		return err
	}
	err = holder.do(ctx, fmt.Sprintf("SET SESSION autocommit = 0, SESSION innodb_table_locks = ON, SESSION lock_wait_timeout = 1, "+
		"SESSION innodb_lock_wait_timeout = 1, SESSION wait_timeout = %d", lostWait), "LOCK TABLES "+nameOf(t.Name).String()+" READ")
	if err == nil {
		l.mark, err = holder.position(ctx, &l.source.about)
	}
	if err == nil {
		err = l.chunks.do(ctx, begin...)
	}
	if err == nil {
		err = holder.do(ctx, "UNLOCK TABLES", "SET SESSION autocommit = 1, SESSION wait_timeout = DEFAULT, SESSION lock_wait_timeout = DEFAULT")
	}
	if t.locked = err == nil; t.locked && len(t.Key) == 0 {
		t.copied = new(l.mark)
	}
	return err
}

// beginUnlocked begins the transaction of a chunk, and verifies that it sees all that has been read. The server sends a
// transaction before its storage engine has committed it.
func (l *databaseLog) beginUnlocked(ctx context.Context, begin []string) error {
	c, about := l.chunks.session, &l.source.about
	var visible, read place
	var err error
	if about.mariadb {
		if err = c.do(ctx, begin...); err == nil {
			visible, err = c.snapshotPosition(ctx)
		}
		read = l.lastCommit
	} else if visible, err = c.position(ctx, about); err == nil {
		read = l.binlog.log.now()
		err = c.do(ctx, begin...)
	}
	if err != nil {
		return err
	}
	if r, err := newReached(visible, about.mariadb); err != nil || !r.covers(read) {
		return errors.Join(replica.Unready("a logged transaction is not visible yet; it may be waiting for a semisynchronous replica"), err)
	}
	l.mark, err = c.position(ctx, about)
	return err
}

// snapshotPosition returns the position of the consistent snapshot of a MariaDB transaction.
func (c *session) snapshotPosition(ctx context.Context) (p place, _ error) {
	rows, err := c.ask(ctx, "SHOW STATUS LIKE 'binlog\\_snapshot\\_%'")
	for _, r := range rows {
		switch strings.ToLower(r[0]) {
		case "binlog_snapshot_file":
			p.File = r[1]
		case "binlog_snapshot_position":
			p.Offset, err = strconv.ParseUint(r[1], 10, 64)
		}
	}
	return p, err
}

// orderedTypes are compared with a literal in the order in which they are sorted.
var orderedTypes = strings.Fields("tinyint smallint mediumint int bigint decimal date datetime timestamp char varchar binary varbinary uuid")

// chunkable reports whether a condition can select the rows after a key.
func (t *replicatedTable) chunkable() bool {
	return len(t.Key) > 0 && !slices.ContainsFunc(t.definition.Key, func(i int) bool {
		c := &t.Columns[i]
		// Other character sets have codes that do not survive a conversion to UTF-8 and back.
		lossless := slices.Contains([]string{"", "binary", "ascii", "latin1", "utf8mb3", "utf8mb4"}, c.Stored.Charset)
		return !slices.Contains(orderedTypes, c.DataType) || !lossless
	})
}

// keyRange returns the clauses that select a chunk. The server would not use the index for a comparison of rows.
func keyRange(d *replica.Definition, after []replica.Value, limit int) string {
	var key, alternatives []string
	equal := ""
	for i, at := range d.Key {
		column := quoted(d.Columns[at].Name)
		key = append(key, column)
		if after != nil {
			value := string(appendValue(nil, d.Columns[at].Type.Kind, after[i]))
			alternatives = append(alternatives, equal+column+" > "+value)
			equal = equal + column + " = " + value + " AND "
		}
	}
	where := ""
	if after != nil {
		where = " WHERE " + strings.Join(alternatives, " OR ")
	}
	return fmt.Sprintf("%s ORDER BY %s LIMIT %d", where, strings.Join(key, ", "), limit)
}

// databaseChunk implements [replica.Chunk].
type databaseChunk struct {
	*feed
	log        *databaseLog
	definition *replica.Definition
	columns    []column
	whole      bool
	value      value
	row        rowBuffer
}

func (c *databaseChunk) Whole() bool                      { return c.whole }
func (c *databaseChunk) Watch(ctx context.Context) func() { return c.within(ctx) }

func (c *databaseChunk) Next(ctx context.Context) ([]replica.Value, error) {
	b, err := c.answer()
	if err == nil && isEnd(b) {
		if err = c.do(ctx, "COMMIT"); err == nil {
			return nil, nil
		}
	}
	if err == nil {
		c.row.reset(len(c.columns))
		err = eachValue(c.columns, &c.value, b, func(i int) error {
			c.row.set(i, &c.value, c.definition.Columns[i].Type.Kind)
			return nil
		})
	}
	if err != nil {
		return nil, c.log.source.failure(fmt.Sprintf("reading table %v", nameOf(c.definition.Name)), err)
	}
	return c.row.values, nil
}
