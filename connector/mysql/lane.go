package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// copying is a lane in reading.
type copying struct {
	*source
	*feed
	at    lane
	table *relation
	row   image
	texts dbrow.Texts
	size  int // of the page, in bytes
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
	if s.pushdown.Filters() { // The conditions depend on the types of the columns.
		s, err = s.resolve(ctx, c, log)
	} else {
		s, err = s.identify(ctx, c)
	}
	if err == nil {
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

const (
	beginSnapshot = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"
	briefLockWait = "SET SESSION lock_wait_timeout = 1"
)

// lockMetadata returns a statement that takes a table's metadata lock. A consistent snapshot does not hide DDL: without the lock, a
// table that is swapped or truncated before its first query would appear empty.
func lockMetadata(n name) string { return "SELECT 1 FROM " + n.String() + " LIMIT 0" }

// beginSnapshot begins a reader's transaction and takes the metadata locks of its tables.
func (s *source) beginSnapshot(ctx context.Context, c *session, at *lane) error {
	statements := []string{briefLockWait, beginSnapshot}
	for _, p := range at.Parts {
		statements = append(statements, lockMetadata(s.tables[p.Table].name))
	}
	err := c.do(ctx, slices.Compact(statements)...)
	if hasCode(err, 1205) { // DDL is queued after the enumerator's lock.
		return connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: errConcurrentDDL})
	}
	return err
}

// next begins to read the next part. There is one.
func (c *copying) next(ctx context.Context) error {
	p := c.at.Parts[0]
	q := selection{table: c.tables[p.Table]}
	sql := q.table.query() + c.pushdown.Clauses(p.Where, q.translate)
	columns, err := c.query(ctx, sql, q.parameters...)
	if err == nil {
		c.table, err = q.table.result(columns)
	}
	if err != nil {
		return c.failure("reading table "+q.table.name.String(), err)
	}
	return nil
}

// Read implements [cdc.Piece].
func (c *copying) Read(ctx context.Context, to dbrow.To) (done bool, _ error) {
	defer c.within(ctx)()
	c.size = 0
	for end := c.at.Read + cdc.PageRows; c.at.Read < end && c.size < cdc.PageBytes; {
		b, err := c.answer()
		if isEnd(b) {
			c.at.Parts = c.at.Parts[1:]
			if len(c.at.Parts) == 0 {
				return true, nil
			}
			if err := c.next(ctx); err != nil {
				return false, err
			}
			continue
		}
		if err == nil {
			err = c.row.readResult(c.table.columns, b)
		}
		if err != nil {
			return false, c.failure("reading table "+c.table.name.String(), err)
		}
		c.at.Read++
		c.size += len(b)
		if err := c.table.put(to.Next(), c.row, &c.texts); err != nil {
			to.Refuse(c.table.badRecord(c.row, fmt.Sprintf("row %d of snapshot reader %d", c.at.Read, c.at.Number), c.at.Time, err))
		} else {
			to.Add(flow.Inserted, c.at.Time)
		}
	}
	return false, nil
}

func (c *copying) Position() (lane, int, int64) { return c.at, c.size, c.at.Estimate }

// deal distributes parts among up to n connections.
func deal[T any](parts []T, n int) [][]T {
	shares := make([][]T, min(n, len(parts)))
	for i, p := range parts {
		shares[i%n] = append(shares[i%n], p)
	}
	return shares
}

// partCount returns the number of parts that the table's size justifies.
func (f *foundTable) partCount() int { return int(min(f.size/partBytes, mostLanes*partsPerLane)) }

// divider returns the name and the type of the column by which the table is divided, or empty strings.
func (f *foundTable) divider() [2]string {
	if len(f.primary) > 0 {
		if c := f.column(strings.ToLower(f.primary[0])); c != nil {
			return [2]string{c.Name, c.Native}
		}
	}
	return [2]string{}
}

// parts divides a table into about n conditions on the first column of its primary key. Any boundaries give the same rows, provided
// that they are in the server's order.
func (f *foundTable) parts(ctx context.Context, c *session, n int) ([]string, error) {
	whole := []string{""}
	key := f.divider()[0]
	if n < 2 || key == "" {
		return whole, nil
	}
	key = quoted(key)
	stop := c.within(ctx)
	r, err := c.Execute("SELECT MIN(" + key + "), MAX(" + key + ") FROM " + nameOf(f.name).String())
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
		bounds, err = c.order(ctx, key, nameOf(f.name), prefixes(low, high, false), "QUOTE(CONVERT(k USING utf8mb4))")
	case octets:
		bounds, err = c.order(ctx, key, nameOf(f.name), prefixes(low, high, true), `CONCAT("x'", HEX(k), "'")`)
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
