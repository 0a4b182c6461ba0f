package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
)

// chunk is a part of a table that is loaded while the binlog is read. The consumer sets the fields up to exact.
type chunk struct {
	table    name
	selected []replica.Column
	// The chunk has up to limit rows whose key follows after. If limit is 0, it has all of them, in any order.
	key   []int
	after [][]byte
	limit int
	parts int // see [foundTable.partCount]
	// exact makes the chunk see no change of its table after the mark, and wait for prepared XA transactions.
	exact bool

	reader  *binlogReader
	lanes   []*feed // that have a transaction
	rows    cdc.Lane
	columns []column
	row     image
	count   int
	// divided indicates that rows has several ranges of keys.
	divided bool
}

// unready releases all locks after an error, and converts those that concurrent statements cause.
func (l *binlogReader) unready(n name, err error) error {
	l.Rest()
	_, unready := errors.AsType[cdc.Unready](err)
	_, classified := errors.AsType[*flow.Failure](err)
	switch {
	case unready || classified:
		return err
	case hasCode(err, 1205, 1213):
		return cdc.Unready("a transaction that has written to it is open or prepared, or DDL is waiting for it " +
			"(see information_schema.INNODB_TRX and XA RECOVER)")
	case hasCode(err, 1054, 1146, 1412, 1615):
		return cdc.Unready("it is being altered: " + err.Error())
	}
	return l.failure(fmt.Sprintf("reading table %v", n), err)
}

// connectReader opens a connection for snapshots, unless it is open.
func (l *binlogReader) connectReader(ctx context.Context, f **feed) error {
	if *f != nil {
		return nil
	}
	c, err := l.connect(ctx)
	if err != nil {
		return err
	}
	*f = newFeed(c)
	return cmp.Or(l.prepareReader(ctx, c), c.do(ctx, briefLockWait))
}

// openChunk begins to read a chunk, and sets the mark. The first of several has one connection, because most tables end in it.
func (l *binlogReader) openChunk(ctx context.Context, c *chunk) error {
	c.reader = l
	n := 1
	if c.limit == 0 {
		n = max(c.parts, 1)
	} else if c.after != nil {
		n = c.limit
	}
	for i := range min(n, l.loading.Lanes()) {
		if err := l.connectReader(ctx, &l.lanes[i]); i > 0 && l.lanes[i] == nil && hasCode(err, 1040, 1203, 1226) {
			break // The server allows no more connections.
		} else if err != nil {
			return err
		}
		c.lanes = append(c.lanes, l.lanes[i])
	}
	begin := c.beginUnlocked
	if c.exact || !l.about.ids {
		begin = c.beginLocked
	}
	if err := begin(ctx); err != nil {
		return err
	}
	if c.limit == 0 {
		return c.startParts(ctx)
	}
	return c.startRanges(ctx, len(c.lanes))
}

func (c *chunk) onAllLanes(ctx context.Context, statements ...string) (err error) {
	for i := 0; i < len(c.lanes) && err == nil; i++ {
		err = c.lanes[i].do(ctx, statements...)
	}
	return err
}

// beginLocked begins the transactions while writes to the table are blocked.
func (c *chunk) beginLocked(ctx context.Context) error {
	holder, err := c.reader.session(ctx)
	if err == nil {
		err = holder.lockTables(ctx, 1, c.table)
	}
	if err == nil {
		err = cmp.Or(c.reader.Mark(ctx), c.onAllLanes(ctx, beginSnapshot, lockMetadata(c.table)))
	}
	if err != nil {
		return err
	}
	return holder.do(ctx, "UNLOCK TABLES", "SET SESSION autocommit = 1, SESSION wait_timeout = DEFAULT, SESSION lock_wait_timeout = DEFAULT")
}

// beginUnlocked begins the transactions, and verifies that the first sees all that has been read. The server sends a transaction
// before its storage engine has committed it.
func (c *chunk) beginUnlocked(ctx context.Context) (err error) {
	l := c.reader
	var visible place
	read := l.lastCommit
	if !l.about.mariadb {
		read = l.now()
		visible, err = c.lanes[0].position(ctx, &l.about)
	}
	if err == nil {
		err = c.onAllLanes(ctx, beginSnapshot, lockMetadata(c.table))
	}
	if err == nil && l.about.mariadb {
		visible, err = c.lanes[0].snapshotPosition(ctx)
	}
	if err != nil {
		return err
	}
	if r, err := newReached(visible, l.about.mariadb); err != nil || !r.covers(read) {
		return errors.Join(cdc.Unready("a logged transaction is not visible yet; it may be waiting for a semisynchronous replica"), err)
	}
	return l.Mark(ctx)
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

// follows returns the condition for the rows after a key, which may be nil. The server would not use the index for a comparison of rows.
func (c *chunk) follows(key [][]byte) string {
	var alternatives []string
	equal := ""
	for i, text := range key {
		column := c.selected[c.key[i]]
		value := string(appendValue(nil, column.Type.Kind, replica.Value{State: replica.Present, Text: text}))
		alternatives = append(alternatives, equal+quoted(column.Name)+" > "+value)
		equal += quoted(column.Name) + " = " + value + " AND "
	}
	return "(" + cmp.Or(strings.Join(alternatives, " OR "), "TRUE") + ")"
}

// startParts divides all remaining rows among the connections, as the initial snapshot does.
func (c *chunk) startParts(ctx context.Context) error {
	parts := []string{""}
	if len(c.lanes) > 1 {
		f, err := findTable(ctx, c.lanes[0].session, c.table) // The key cannot change any more.
		if err == nil {
			parts, err = f.parts(ctx, c.lanes[0].session, c.parts)
		}
		if err != nil {
			return err
		}
	}
	var clauses []string
	for _, share := range deal(parts, len(c.lanes)) {
		clauses = append(clauses, c.follows(c.after)+" AND ("+cmp.Or(strings.Join(share, " OR "), "TRUE")+")")
	}
	return c.start(ctx, clauses)
}

// startRanges gives up to n connections equal shares of the rows that the chunk lacks.
func (c *chunk) startRanges(ctx context.Context, n int) error {
	var names, clauses []string
	for _, i := range c.key {
		names = append(names, c.selected[i].Name)
	}
	key := quotedAll(names)
	left := c.limit - c.count
	from := c.follows(c.after)
	for share := left / n; len(clauses) < n-1; left -= share {
		last, err := c.queryKey(ctx, fmt.Sprintf("SELECT %s FROM %v WHERE %s ORDER BY %[1]s LIMIT %[4]d, 1", key, c.table, from, share-1))
		if err != nil {
			return err
		} else if last == nil {
			break
		}
		clauses = append(clauses, from+" AND NOT "+c.follows(last)+" ORDER BY "+key)
		from = c.follows(last)
	}
	c.divided = len(clauses) > 0
	return c.start(ctx, append(clauses, fmt.Sprintf("%s ORDER BY %s LIMIT %d", from, key, left)))
}

// queryKey returns the key that a query selects, or nil.
func (c *chunk) queryKey(ctx context.Context, query string) (key [][]byte, _ error) {
	defer c.Watch(ctx)()
	columns, err := c.lanes[0].query(ctx, query)
	for err == nil {
		var b []byte
		if b, err = c.lanes[0].answer(); err != nil || isEnd(b) {
			break
		}
		err = c.row.readResult(columns, b)
		for i, at := range c.key {
			key = append(key, c.row[i].appendAs(nil, c.selected[at].Type.Kind))
		}
	}
	return key, err
}

// start runs one query for each WHERE clause.
func (c *chunk) start(ctx context.Context, clauses []string) (err error) {
	var names []string
	for _, column := range c.selected {
		names = append(names, column.Name)
	}
	var lanes []cdc.Lane
	for i, f := range c.lanes[:len(clauses)] {
		c.columns, err = f.query(ctx, "SELECT "+quotedAll(names)+" FROM "+c.table.String()+" WHERE "+clauses[i])
		if err != nil || len(c.columns) != len(names) {
			return cmp.Or(err, errShort)
		}
		packet := make([][]byte, 1)
		lanes = append(lanes, func() (_ [][]byte, err error) {
			if packet[0], err = f.answer(); err == nil && isEnd(packet[0]) {
				err = io.EOF
			} else if errors.Is(err, io.EOF) { // A lost connection is not the end of the rows.
				err = io.ErrUnexpectedEOF
			}
			return packet, err
		})
	}
	c.rows, c.reader.stopLanes = cdc.Merge(lanes, c.limit > 0)
	return nil
}

func (c *chunk) Watch(ctx context.Context) func() {
	stop := context.AfterFunc(ctx, func() {
		for _, f := range c.lanes {
			_ = f.SetDeadline(time.Unix(1, 0))
		}
	})
	return func() { stop() }
}

// Whole reports whether the chunk has all remaining rows.
func (c *chunk) Whole() bool { return c.limit == 0 }

// Key returns the key of the current row, or nil if the chunk is whole.
func (c *chunk) Key() (key [][]byte) {
	if !c.Whole() {
		for _, i := range c.key {
			key = append(key, c.row[i].appendAs([]byte{}, c.selected[i].Type.Kind))
		}
	}
	return key
}

// next reads a row, and returns its size, or 0 after the last. Unless the chunk is exact, its connections see different moments, so
// their ranges may have more or fewer rows than planned. next evens that out, because a chunk below its limit ends the table.
func (c *chunk) next(ctx context.Context) (int, error) {
	packet, err := c.rows()
	for err == nil && c.count == c.limit && !c.Whole() {
		packet, err = c.rows()
	}
	size := 0
	if err == nil {
		c.count++
		size = len(packet[0])
		err = c.row.readResult(c.columns, packet[0])
	} else if errors.Is(err, io.EOF) {
		c.reader.stopLanes()
		if !c.divided || c.count == c.limit {
			err = c.onAllLanes(ctx, "COMMIT")
		} else {
			c.after = c.Key() // The first range is never empty, and merged rows remain valid.
			if err = c.startRanges(ctx, 1); err == nil {
				return c.next(ctx)
			}
		}
	}
	if err != nil {
		return 0, c.reader.failure(fmt.Sprintf("reading table %v", c.table), err)
	}
	return size, nil
}
