package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// copying is a lane in reading.
type copying struct {
	*source
	*feed
	at       lane
	table    *sourceTable
	columns  []column
	readings []*reading // of the columns
	value    value
	texts    dbrow.Texts
	size     int // of the page, in bytes
}

// copy has a lane take the snapshot with the others, and begin to read.
func (s *source) copy(ctx context.Context, at lane, log *slog.Logger) (*copying, error) {
	if at.Read > 0 {
		return nil, connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: errors.New("the connection that held the snapshot was lost, and the same snapshot cannot be taken again")})
	}
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	if s, err = s.resolve(ctx, c, log); err == nil {
		err = s.join(ctx, c, &at)
	}
	l := &copying{source: s, feed: newFeed(c), at: at}
	if err == nil {
		err = l.next(ctx)
	}
	if err != nil {
		return nil, errors.Join(s.failure("joining the snapshot", err), c.Close())
	}
	return l, nil
}

// prepareReader configures a connection that reads a snapshot. It lifts the timeouts, because the job may be backpressured.
func (s *source) prepareReader(ctx context.Context, c *session) error {
	limits := "SET SESSION net_write_timeout = 86400, SESSION wait_timeout = 86400, SESSION max_execution_time = 0"
	if s.about.mariadb {
		limits = "SET SESSION net_write_timeout = 86400, SESSION wait_timeout = 86400, SESSION max_statement_time = 0, SESSION idle_transaction_timeout = 0, SESSION idle_readonly_transaction_timeout = 0"
	}
	return c.do(ctx, limits, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
}

// join begins the lane's transaction, at the time of all others; see [snapshot].
func (s *source) join(ctx context.Context, c *session, at *lane) error {
	if err := s.prepareReader(ctx, c); err != nil {
		return err
	}
	if at.Gate == "" { // The only query locks the table's metadata first, and then takes its own snapshot.
		return c.do(ctx, "START TRANSACTION READ ONLY")
	}
	mine, gate := laneLock(at.Gate, at.Number), textOf(at.Gate)
	got, err := c.one(ctx, "SELECT GET_LOCK("+mine+", 0)")
	if err == nil && got == "1" {
		got, err = c.one(ctx, fmt.Sprintf("SELECT GET_LOCK(%s, %d)", gate, int(laneWait.Seconds())))
	}
	if err == nil && got != "1" {
		err = errors.New("the other snapshot connections were not established")
	}
	if err == nil {
		err = s.beginSnapshot(ctx, c, at)
	}
	if err == nil {
		got, err = c.one(ctx, fmt.Sprintf("SELECT IS_USED_LOCK(%s) IS NOT NULL, RELEASE_LOCK(%s), RELEASE_LOCK(%s)", textOf(at.Gate+".held"), gate, mine))
	}
	if err == nil && got != "1" { // whoever has locked the tables is gone
		err = connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: errors.New("the job has restarted in the meantime")})
	}
	return err
}

// beginSnapshot begins a reader's transaction and takes the metadata locks of its tables. A consistent snapshot does not
// hide DDL: without the locks, a table that is swapped or truncated before its first query would appear empty.
func (s *source) beginSnapshot(ctx context.Context, c *session, at *lane) error {
	statements := []string{"SET SESSION lock_wait_timeout = 1", "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"}
	for _, p := range at.Parts {
		statements = append(statements, "SELECT 1 FROM "+s.tables[p.Table].name.String()+" LIMIT 0")
	}
	err := c.do(ctx, slices.Compact(statements)...)
	if my, ok := errors.AsType[*gomysql.MyError](err); ok && my.Code == 1205 { // DDL is queued after the enumerator's lock.
		return connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: errConcurrentDDL})
	}
	return err
}

// next begins to read the next part. There is one.
func (c *copying) next(ctx context.Context) (err error) {
	p := c.at.Parts[0]
	c.table = c.tables[p.Table]
	q := selection{table: c.table}
	sql := "SELECT " + c.table.selected() + " FROM " + c.table.name.String() + c.pushdown.Clauses(p.Where, q.translate)
	if c.columns, err = c.query(ctx, sql, q.parameters...); err != nil {
		return err
	}
	if len(c.columns) != len(c.table.Fields) {
		return errShort
	}
	c.readings = make([]*reading, len(c.columns))
	for i, f := range c.table.Fields {
		if c.readings[i], err = readingOf(&c.table.Table, f, &c.columns[i]); err != nil {
			return userFailure("column %q of table %v: %w", f.Column, c.table.name, err)
		}
	}
	return nil
}

// pageRows is how many rows are handed on at once, and pageMemory of how many bytes: one row may be larger.
const (
	pageRows   = 2048
	pageMemory = 4 << 20
)

// read adds rows, and reports whether there are no more.
func (c *copying) read(ctx context.Context, to dbrow.To) (done bool, err error) {
	defer c.within(ctx)()
	c.size = 0
	for n := 0; n < pageRows && c.size < pageMemory; {
		b, err := c.answer()
		if err != nil {
			return false, c.failure("reading table "+c.table.name.String(), err)
		}
		if isEnd(b) {
			if c.at.Parts = c.at.Parts[1:]; len(c.at.Parts) == 0 {
				return true, nil
			}
			if err := c.next(ctx); err != nil {
				return false, c.failure("reading table "+c.table.name.String(), err)
			}
			continue
		}
		n++
		c.at.Read++
		c.size += len(b)
		if err := c.row(b, to); err != nil {
			raw := c.raw(b)
			to.Refuse(operator.BadRecord{Where: fmt.Sprintf("table %v, row %d of snapshot reader %d", c.table.name, c.at.Read, c.at.Number), Raw: raw[:min(len(raw), operator.MaxBadRaw)],
				Reason: err.Error(), Time: c.at.Time})
			continue
		}
		to.Add(flow.Inserted, c.at.Time)
	}
	return false, nil
}

// eachValue reads the values of a result's row into v, and calls do for those that are not NULL. The row begins with a zero byte
// and a bitmap of its NULLs, whose first two bits are unused.
func eachValue(columns []column, v *value, b []byte, do func(i int) error) (err error) {
	defer caught(&err)
	nulls, b := b[1:], b[1+(len(columns)+9)/8:]
	for i := range columns {
		if nulls[(i+2)/8]&(1<<((i+2)%8)) != 0 {
			continue
		}
		b = columns[i].result(v, b)
		if err := do(i); err != nil {
			return err
		}
	}
	return nil
}

func (c *copying) row(b []byte, to dbrow.To) error {
	record := to.Next()
	row := c.table.In(record)
	return eachValue(c.columns, &c.value, b, func(i int) error { return c.readings[i].put(record, row, &c.value, &c.texts) })
}

// raw is a row for people.
func (c *copying) raw(b []byte) (raw []byte) {
	_ = eachValue(c.columns, &c.value, b, func(i int) error {
		if len(raw) < operator.MaxBadRaw {
			raw = fmt.Appendf(raw, "%s=%q ", c.columns[i].name, c.value.text())
		}
		return nil
	})
	return raw
}

func (c *copying) Close() error { return c.feed.Close() }

// parts divides a table by the first column of its primary key, as conditions in SQL. The boundaries need not be good ones for the parts to be right, but in the
// server's order.
func (t *sourceTable) parts(ctx context.Context, c *session) ([]string, error) {
	whole := []string{""}
	n := int(min(t.size/partBytes, mostLanes*partsPerLane))
	if n < 2 {
		return whole, nil
	}
	key, err := c.one(ctx, "SELECT COLUMN_NAME FROM information_schema.STATISTICS WHERE INDEX_NAME = 'PRIMARY' AND SEQ_IN_INDEX = 1 AND TABLE_SCHEMA = "+
		textOf(t.name.database)+" AND TABLE_NAME = "+textOf(t.name.table))
	if err != nil || key == "" {
		return whole, err
	}
	key = quoted(key)
	stop := c.within(ctx)
	r, err := c.Execute("SELECT MIN(" + key + "), MAX(" + key + ") FROM " + t.name.String())
	stop()
	if err != nil || len(r.Values) == 0 {
		return whole, err
	}
	kind := resultColumn(r.Fields[0])
	low, err := r.GetString(0, 0)
	if err != nil {
		return whole, err
	}
	high, err := r.GetString(0, 1)
	if err != nil {
		return whole, err
	}
	var bounds []string
	switch kind.form {
	case signed, unsigned:
		bounds = between(low, high, n)
	case text:
		bounds, err = c.order(ctx, key, t.name, prefixes(low, high, false), "QUOTE(CONVERT(k USING utf8mb4))")
	case octets:
		bounds, err = c.order(ctx, key, t.name, prefixes(low, high, true), `CONCAT("x'", HEX(k), "'")`)
	}
	if len(bounds) == 0 || err != nil {
		return whole, err
	}
	parts := []string{key + " < " + bounds[0]}
	for i, b := range bounds[1:] {
		parts = append(parts, key+" >= "+bounds[i]+" AND "+key+" < "+b)
	}
	return append(parts, key+" >= "+bounds[len(bounds)-1]), nil
}

// between are the boundaries of n even parts of the numbers from low to high, as the server writes them.
func between(low, high string, n int) (bounds []string) {
	negative := strings.HasPrefix(low, "-")
	number := func(text string) (uint64, error) {
		if negative {
			v, err := strconv.ParseInt(text, 10, 64)
			return uint64(v), err
		}
		return strconv.ParseUint(text, 10, 64)
	}
	from, err := number(low)
	to, err2 := number(high)
	step := (to - from) / uint64(n)
	if err != nil || err2 != nil || step == 0 {
		return nil
	}
	for i := 1; i < n; i++ {
		at := from + uint64(i)*step
		if negative {
			bounds = append(bounds, strconv.FormatInt(int64(at), 10))
		} else {
			bounds = append(bounds, strconv.FormatUint(at, 10))
		}
	}
	return bounds
}

// prefixes are boundaries for texts or bytes: what they have in common at the beginning, with all that may follow.
func prefixes(low, high string, bytes bool) (bounds []string) {
	common := 0
	for common < min(len(low), len(high)) && low[common] == high[common] {
		common++
	}
	if bytes {
		for b := 8; b < 256; b += 8 {
			bounds = append(bounds, fmt.Sprintf("x'%x%02x'", low[:common], b))
		}
		return bounds
	}
	for common > 0 && common < len(low) && low[common]&0xc0 == 0x80 { // within a character
		common--
	}
	for _, r := range "0123456789abcdefghijklmnopqrstuvwxyz" {
		bounds = append(bounds, textOf(low[:common]+string(r)))
	}
	return bounds
}

// order has the server sort boundaries as it does the column, and leave out those that are the same there. form is how it gives them back.
func (c *session) order(ctx context.Context, key string, of name, bounds []string, form string) ([]string, error) {
	rows, err := c.ask(ctx, "SELECT "+form+" FROM (SELECT "+key+" AS k FROM "+of.String()+" WHERE FALSE UNION SELECT "+strings.Join(bounds, " UNION SELECT ")+") AS bounds ORDER BY k")
	if err != nil {
		return nil, err
	}
	sorted := make([]string, len(rows))
	for i, r := range rows {
		sorted[i] = r[0]
	}
	return sorted, nil
}
