package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/cdc"
)

// chunkRequest describes a chunk of a table that is loaded while the WAL is read.
type chunkRequest struct {
	table *tableBaseline
	// barrier is the next transaction id after the table was published, or 0. The publication may omit changes of earlier
	// transactions, so the chunk must see them.
	barrier uint32
	list    string // of the SELECT
	binary  bool
	// The chunk has up to limit rows whose key follows after. If limit is 0, it has all of them, in any order.
	key   []string
	after [][]byte
	limit int
	// byColumn indicates that the user may read only some columns, which is not enough for LOCK TABLE.
	byColumn bool
}

// relation returns the table as a query names it, without its inheritance children.
func (b *tableBaseline) relation() string {
	if b.partition(b.OID) != nil {
		return "ONLY " + b.Name
	}
	return b.Name
}

// query returns the query for some columns of the rows that follow the key r.after, which is its parameters.
func (r *chunkRequest) query(list string) string {
	condition := "true"
	if r.after != nil {
		condition = compareKey(r.key, ">")
	}
	return "SELECT " + list + " FROM " + r.table.relation() + " WHERE " + condition
}

// compareKey returns the comparison of some columns with as many parameters.
func compareKey(key []string, operator string) string {
	list := make([]string, len(key))
	for i := range key {
		list[i] = "$" + strconv.Itoa(i+1)
	}
	return fmt.Sprintf("(%s) %s (%s)", names(key), operator, strings.Join(list, ", "))
}

// chunkSnapshot says which transactions a chunk sees.
type chunkSnapshot struct {
	seen xidSnapshot
	// The snapshots of a standby do not list the running transactions. There a chunk sees those that commit before the LSN
	// before. It sees none that commit after the LSN after.
	standby       bool
	before, after uint64
}

// sees reports whether the chunk, which may be nil, reflects a transaction. On a standby that may be uncertain.
func (s *chunkSnapshot) sees(t transaction) (seen, certain bool) {
	switch {
	case s == nil || uint64(t.commit) > s.after:
		return false, true
	case s.standby && uint64(t.commit) < s.before:
		return true, true
	}
	seen = s.seen.includes(t.xid)
	return seen, !s.standby || !seen || int32(t.xid-s.seen.xmin) < 0
}

const uncertainChunk = "the standby has replayed a change of it at the moment of its snapshot"

// chunk is a chunk that is being read.
type chunk struct {
	reader   *walReader
	snapshot *chunkSnapshot
	name     string
	lanes    []*feed // that have its transaction
	rows     cdc.Lane
}

func (l *walReader) Rest() {
	if l.stopLanes != nil {
		for _, f := range l.lanes {
			_ = f.Conn().SetDeadline(time.Unix(1, 0))
		}
		l.stopLanes()
		l.stopLanes = nil
	}
	for _, f := range l.lanes {
		_ = f.Close(context.Background()) // It has no open transaction that matters.
	}
	l.lanes = nil
}

const errLocked = cdc.Unready("another session has locked the table")

// unready converts the errors that concurrent DDL causes.
func (l *walReader) unready(doing string, err error) error {
	switch {
	case err == nil:
		return nil
	case hasCode(err, "55P03", "40P01"):
		return errLocked
	case hasCode(err, "42P01", "3F000", "42703", "42501", "42809", "42883", "22P02"):
		l.watcher.checkAgain()
		return cdc.Unready("the server reports: " + err.Error())
	}
	if _, ok := errors.AsType[cdc.Unready](err); ok {
		return err
	}
	return l.failure(doing, err)
}

// openChunk begins to read a chunk, and sets the mark.
func (l *walReader) openChunk(ctx context.Context, r chunkRequest) (*chunk, error) {
	if len(l.unseen) > 0 {
		l.watcher.owed = max(l.watcher.owed, 1)
		return nil, cdc.Unready("a committed transaction is not visible yet; it may be waiting for a synchronous standby")
	}
	if err := l.openLanes(ctx, 1); err != nil {
		l.Rest()
		return nil, err
	}
	c := &chunk{reader: l, name: r.table.Name, lanes: l.lanes[:1]}
	if err := c.begin(ctx, &r); err != nil {
		if _, failed := l.lanes[0].do(ctx, "ROLLBACK"); failed != nil {
			l.Rest()
		}
		return nil, l.unready("reading table "+c.name, err)
	}
	start := c.startKeyRanges
	if r.limit == 0 {
		start = c.startPageRanges
	}
	lanes, err := start(ctx, r)
	if err != nil {
		l.Rest()
		return nil, l.unready("reading table "+c.name, err)
	}
	c.rows, l.stopLanes = cdc.Merge(lanes, r.limit > 0)
	return c, nil
}

// openLanes opens up to n connections, and at least one.
func (l *walReader) openLanes(ctx context.Context, n int) error {
	for len(l.lanes) < n {
		f, err := l.dial(ctx, "")
		if hasCode(err, "53300") && len(l.lanes) > 0 {
			return nil
		} else if err != nil {
			return err
		}
		l.lanes = append(l.lanes, f)
		if err := l.watcher.checkSameServer(ctx, f); err != nil {
			return err
		}
		// The other tables wait for a lock too.
		if _, err := f.do(ctx, disableTimeouts(false)+"; SET lock_timeout = 100; SET jit = off; SET row_security = off; "+l.settings); err != nil {
			return l.failure("connecting", err)
		}
	}
	return nil
}

// versionsQuery selects the snapshot, and the OID and the versions of the columns of the table with a name.
const versionsQuery = `SELECT pg_current_snapshot(), attrelid, string_agg(attnum || ':' || xmin, ',' ORDER BY attnum) FROM pg_attribute
	WHERE attrelid = to_regclass(%s) AND attnum > 0 AND NOT attisdropped GROUP BY attrelid`

// versions returns what versionsQuery selects for a table in this state.
func (t *tableState) versions() string {
	var list []string
	for _, c := range t.Columns {
		list = append(list, strconv.Itoa(c.Num)+":"+c.Version)
	}
	return strings.Join(list, ",")
}

// lock returns statements that lock the table. They select a row only if the table was rewritten after the snapshot.
func (r *chunkRequest) lock() string {
	if r.byColumn {
		return lockStatement(r.table.relation()) + rewrittenQuery + " HAVING count(*) > 0; "
	}
	return "LOCK TABLE " + r.table.relation() + " IN ACCESS SHARE MODE; "
}

// begin begins the chunk's transaction. The lock precedes the snapshot, to which a table that is rewritten later would appear empty.
func (c *chunk) begin(ctx context.Context, r *chunkRequest) error {
	l := c.reader
	s := &chunkSnapshot{standby: l.watcher.standby}
	c.snapshot = s
	if s.standby {
		if err := l.Mark(ctx); err != nil {
			return err
		}
		s.before = l.mark
	}
	got, err := c.lanes[0].do(ctx, beginSnapshot+r.lock()+fmt.Sprintf(versionsQuery, literal(c.name)))
	if err != nil {
		return err
	}
	if len(got) != 3 || got[1] != strconv.FormatUint(uint64(r.table.OID), 10) || got[2] != r.table.versions {
		l.watcher.checkAgain()
		return cdc.Unready("the table is being altered")
	}
	if s.seen, err = parseXIDSnapshot(got[0]); err != nil {
		return err
	}
	if r.barrier != 0 && int32(s.seen.xmin-r.barrier) < 0 {
		return cdc.Unready(fmt.Sprintf("transaction %d began before the table was published, and is still open "+
			"(see backend_xid in pg_stat_activity)", s.seen.xmin))
	}
	err = l.Mark(ctx)
	s.after = l.mark
	return err
}

// widen lets up to n connections share the chunk's snapshot.
func (c *chunk) widen(ctx context.Context, r *chunkRequest, n int) error {
	l := c.reader
	if n = min(n, l.loading.Lanes()); n < 2 {
		return nil
	}
	if err := l.openLanes(ctx, n); err != nil {
		return err
	}
	c.lanes = l.lanes[:min(n, len(l.lanes))]
	got, err := c.lanes[0].do(ctx, "SELECT pg_export_snapshot()")
	for i := 1; i < len(c.lanes) && err == nil; i++ {
		_, err = c.lanes[i].do(ctx, importSnapshot(strings.Join(got, ""))+r.lock())
	}
	return err
}

// startKeyRanges gives each connection an equal number of rows. The first chunk has one connection, because most tables end in it.
func (c *chunk) startKeyRanges(ctx context.Context, r chunkRequest) (lanes []cdc.Lane, err error) {
	if r.after != nil {
		err = c.widen(ctx, &r, r.limit)
	}
	order := " ORDER BY " + names(r.key)
	for i := 0; err == nil; i++ {
		share := (r.limit + i) / len(c.lanes)
		lanes = append(lanes, c.lanes[i].nextRow)
		err = c.lanes[i].query(ctx, fmt.Sprintf("%s%s LIMIT %d", r.query(r.list), order, share), r.after, r.binary)
		if err != nil || i+1 == len(c.lanes) {
			break
		}
		query := fmt.Sprintf("%s%s OFFSET %d LIMIT 1", r.query(names(r.key)), order, share-1)
		last := c.lanes[i+1].ExecParams(ctx, query, r.after, nil, nil, nil).Read()
		if last.Err != nil || len(last.Rows) == 0 {
			return lanes, last.Err
		}
		r.after = last.Rows[0]
	}
	return lanes, err
}

// lanePages is the least number of pages that justifies a connection.
const lanePages = 128

// startPageRanges gives each connection the same range of pages in all partitions.
func (c *chunk) startPageRanges(ctx context.Context, r chunkRequest) (lanes []cdc.Lane, _ error) {
	pages := 0
	if c.reader.loading.Lanes() > 1 {
		got, err := c.lanes[0].do(ctx, fmt.Sprintf("SELECT greatest(pg_relation_size(%d::oid), max(pg_relation_size(relid))) / %d "+
			"FROM pg_partition_tree(%[1]d::oid)", r.table.OID, pageBytes))
		if err != nil {
			return nil, err
		}
		pages, _ = strconv.Atoi(strings.Join(got, "")) // Any number gives the same rows.
	}
	err := c.widen(ctx, &r, pages/lanePages)
	ranges := piece{}.split(int64(pages), int64(pages/len(c.lanes)+1))
	for i := 0; i < len(ranges) && err == nil; i++ {
		query := r.query(r.list)
		if len(ranges) > 1 {
			query += " AND " + ranges[i].pages()
		}
		lanes = append(lanes, c.lanes[i].nextRow)
		err = c.lanes[i].query(ctx, query, r.after, r.binary)
	}
	return lanes, err
}

func (c *chunk) Watch(ctx context.Context) func() {
	stop := context.AfterFunc(ctx, func() {
		for _, f := range c.lanes {
			_ = f.Conn().SetDeadline(time.Unix(1, 0))
		}
	})
	return func() { stop() }
}

// next returns a row that is valid until the next call, or nil after the last.
func (c *chunk) next(ctx context.Context) ([][]byte, error) {
	row, err := c.rows()
	if errors.Is(err, io.EOF) {
		c.reader.stopLanes()
		c.reader.stopLanes = nil
		err = nil
		for i := 0; i < len(c.lanes) && err == nil; i++ {
			_, err = c.lanes[i].do(ctx, "COMMIT")
		}
	}
	if err != nil {
		return nil, c.reader.failure("reading table "+c.name, err)
	}
	return row, nil
}

// literal returns a string constant.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(text) + "'"
}
