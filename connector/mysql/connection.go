package mysql

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// connection implements [txsink.Connection], for sinks and for replications.
type connection struct {
	*server
	*session // nil until it is needed, and after an error
	epochs   name
	log      *slog.Logger
	step     func(name string) error
	// replicates indicates a session that checks no foreign keys, and that is kept between transactions. That of a sink is not,
	// which drops its temporary tables.
	replicates bool
	used       time.Time
	// packet is max_allowed_packet, or 0 if the server has not been inspected since the last error.
	packet int
	// linked has the appliers of the transaction that wait for those of other tables; see [rounds].
	linked []*applier
	// stop ends the reports of the transaction's duration.
	stop func()
}

// callTimeout bounds the statements whose duration does not depend on the size of a checkpoint, and the commit of a sink.
const callTimeout = time.Minute

// qualified adds the database of the URL to a name without one.
func (s *server) qualified(n name) name { return name{cmp.Or(n.database, s.database), n.table} }

// listed is the condition for the rows of a table in information_schema.
func (n name) listed() string {
	return "TABLE_SCHEMA = " + textOf(n.database) + " AND TABLE_NAME = " + textOf(n.table)
}

// classified is like failure, for an error that may be nil.
func (s *server) classified(doing string, err error) error {
	if err == nil {
		return nil
	}
	return s.failure(doing, err)
}

func (c *connection) Begin(ctx context.Context, tables string) (err error) {
	c.linked = nil
	c.stop = dbrow.ReportSlow(ctx, dbrow.SlowCommit, func(_ context.Context, elapsed time.Duration) {
		c.log.Warn(fmt.Sprintf("mysql: still writing to %s after %v; SHOW PROCESSLIST shows whether the sink waits for a lock", tables, elapsed))
	})
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if time.Since(c.used) > pingInterval {
		c.hangUp()
	}
	if c.session == nil {
		if c.session, err = c.connect(ctx); err != nil {
			return err
		}
		err = c.prepare(ctx)
	}
	if err == nil {
		err = c.do(ctx, "START TRANSACTION")
	}
	if err == nil {
		err = c.step("begun")
	}
	return c.classified("writing to "+tables, err)
}

// prepare sets a session up, and creates the table of commit markers. If the job disappears, the server releases its locks within a minute.
func (c *connection) prepare(ctx context.Context) error {
	statements := []string{"SET SESSION wait_timeout = 60, SESSION innodb_lock_wait_timeout = 20"}
	if c.replicates { // Another transaction begins after DDL has committed one.
		statements = append(statements, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "SET SESSION autocommit = 0, "+
			"SESSION foreign_key_checks = 0, SESSION sql_mode = CONCAT(@@sql_mode, ',NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES')")
	}
	if err := cmp.Or(c.step("connected"), c.do(ctx, statements...)); err != nil || c.packet > 0 {
		return err
	}
	rows, err := c.ask(ctx, "SELECT @@max_allowed_packet, COUNT(*) FROM information_schema.TABLES WHERE "+c.epochs.listed())
	if err != nil {
		return err
	}
	if c.packet, err = strconv.Atoi(rows[0][0]); err != nil || rows[0][1] != "0" {
		return err
	}
	statement := "CREATE TABLE IF NOT EXISTS " + c.epochs.String() + epochColumns + " ENGINE = InnoDB"
	if err := c.do(ctx, statement); err != nil {
		return fmt.Errorf("creating the commit marker table; if the user lacks the privilege, have an administrator run %s: %w", statement, err)
	}
	return nil
}

// replicaMarkForm is the text of a replication's markers.
const replicaMarkForm = "%d %d %q"

func (c *connection) parseMark(o claim.Origin, text string) (m claim.Mark, exists bool, _ error) {
	if !c.replicates {
		return txsink.ParseMark(o, text)
	}
	n, _ := fmt.Sscanf(text, replicaMarkForm, &m.Attempt, &m.Epoch, &m.Run) // Another text is not the marker of a replication.
	return m, n == 3, nil
}

func (c *connection) Marker(ctx context.Context, o claim.Origin) (claim.Mark, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	text, err := c.one(ctx, "SELECT mark FROM "+c.epochs.String()+" WHERE name = "+textOf(o.String())+" FOR UPDATE")
	if err == nil {
		err = c.step("locked")
	}
	if err != nil {
		return claim.Mark{}, false, c.failure("reading the commit marker in table "+c.epochs.String(), err)
	}
	return c.parseMark(o, text)
}

func (c *connection) SetMarker(ctx context.Context, o claim.Origin, m claim.Mark) error {
	if c.replicates {
		return c.SetRecord(ctx, o, fmt.Sprintf(replicaMarkForm, m.Attempt, m.Epoch, m.Run))
	}
	return c.SetRecord(ctx, o, txsink.FormatMark(m))
}

func (c *connection) SetRecord(ctx context.Context, name claim.Origin, text string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := c.do(ctx, "INSERT INTO "+c.epochs.String()+" (name, mark) VALUES ("+textOf(name.String())+", "+textOf(text)+
		") ON DUPLICATE KEY UPDATE mark = VALUES(mark)")
	return c.classified("writing the commit marker to table "+c.epochs.String(), err)
}

func (c *connection) Commit(ctx context.Context) error {
	defer c.stop()
	if !c.replicates {
		defer c.hangUp()
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		ctx = limited
	}
	err := c.step("written")
	if err == nil {
		err = c.do(ctx, "COMMIT")
	}
	if err == nil {
		err = c.step("ended")
	}
	c.used = time.Now()
	return c.classified("committing", err)
}

func (c *connection) hangUp() {
	if c.session != nil {
		_ = c.session.Close() // It cannot fail.
		c.session = nil
	}
}

func (c *connection) Close() error {
	if c.stop != nil {
		c.stop()
	}
	c.hangUp()
	c.packet = 0
	return nil
}

func (*connection) Retry(err error, _ time.Duration) (time.Duration, bool) {
	return 0, isRetryable(err)
}

// References asks for each database separately, because MariaDB would otherwise open the tables of all.
func (c *connection) References(ctx context.Context, of []txsink.Name) (all []commitgroup.Reference, _ error) {
	if c.replicates {
		return nil, nil
	}
	// The case of names may differ from the server's; see lower_case_table_names.
	folded := func(database, table string) name { return name{strings.ToLower(database), strings.ToLower(table)} }
	sinks := map[name][]int{}
	tables := map[string][]string{}
	for i, table := range of {
		n := c.qualified(name{table.Schema, table.Table})
		sinks[folded(n.database, n.table)] = append(sinks[folded(n.database, n.table)], i)
		tables[n.database] = append(tables[n.database], textOf(n.table))
	}
	for database, names := range tables {
		rows, err := c.ask(ctx, "SELECT DISTINCT TABLE_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME FROM information_schema.KEY_COLUMN_USAGE"+
			" WHERE TABLE_SCHEMA = "+textOf(database)+" AND TABLE_NAME IN ("+strings.Join(names, ", ")+") AND REFERENCED_TABLE_NAME IS NOT NULL")
		if err != nil {
			return nil, c.failure("looking up the foreign keys of the tables", err)
		}
		for _, r := range rows {
			if folded(database, r[0]) == folded(r[1], r[2]) {
				continue
			}
			for _, child := range sinks[folded(database, r[0])] {
				for _, parent := range sinks[folded(r[1], r[2])] {
					all = append(all, commitgroup.Reference{Child: child, Parent: parent})
				}
			}
		}
	}
	return all, nil
}
