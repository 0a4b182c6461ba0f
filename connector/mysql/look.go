package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

var errNoTable = errors.New("there is no table to read")

// about is what a server says of itself.
type about struct {
	mariadb bool
	ids     bool // it gives ids to transactions
	server  string
	// settings are those that a log needs to be read; "" for those that the server does not know.
	settings map[string]string
	// fold says that the names of tables are the same in large and small letters.
	fold bool
	// now is the server's time when it was asked.
	now flow.Time
	// collations are the character sets of the server's collations.
	collations map[uint64]string
}

func (a *about) same(x, y string) bool { return x == y || a.fold && strings.EqualFold(x, y) }

const wanted = "'version', 'log_bin', 'binlog_format', 'binlog_row_image', 'binlog_row_metadata', 'binlog_row_value_options', 'gtid_mode', 'server_id', 'server_uuid', 'lower_case_table_names', 'read_only', 'log_slave_updates', 'log_replica_updates', " +
	"'explicit_defaults_for_timestamp'"

func (c *session) about(ctx context.Context) (a about, err error) {
	rows, err := c.ask(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name IN ("+wanted+")")
	if err != nil {
		return a, err
	}
	a.settings = map[string]string{}
	for _, r := range rows {
		a.settings[strings.ToLower(r[0])] = r[1]
	}
	a.mariadb = strings.Contains(a.settings["version"], "MariaDB")
	a.ids = a.mariadb || a.settings["gtid_mode"] == "ON"
	a.fold = a.settings["lower_case_table_names"] != "0"
	a.server = "mysql " + a.settings["server_uuid"]
	if a.mariadb {
		a.server = "mariadb " + a.settings["server_id"]
	}
	// Newer versions of MariaDB have ids of collations in the one table, and MySQL in the other.
	rows, err = c.ask(ctx, "SELECT ID, CHARACTER_SET_NAME FROM information_schema.COLLATION_CHARACTER_SET_APPLICABILITY WHERE ID IS NOT NULL")
	if my, ok := errors.AsType[*gomysql.MyError](err); ok && my.Code == 1054 {
		rows, err = c.ask(ctx, "SELECT ID, CHARACTER_SET_NAME FROM information_schema.COLLATIONS WHERE ID IS NOT NULL")
	}
	if err != nil {
		return a, err
	}
	a.collations = map[uint64]string{}
	for _, r := range rows {
		id, err := strconv.ParseUint(r[0], 10, 64)
		if err != nil {
			return a, err
		}
		a.collations[id] = r[1]
	}
	now, err := c.one(ctx, "SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS SIGNED)")
	if err == nil {
		var micros int64
		micros, err = strconv.ParseInt(now, 10, 64)
		a.now = flow.Time(micros)
	}
	return a, err
}

// check says what a server lacks whose log is to be read, and how to get it.
func (a *about) check() error {
	set := a.settings
	for _, c := range []struct {
		wrong bool
		says  string
	}{
		{set["log_bin"] != "ON", "binary logging is disabled on the server, but change data capture requires it: start the server with log_bin, or enable backups on a managed service"},
		{set["binlog_row_metadata"] == "", "the server is " + set["version"] + ", but change data capture requires at least MySQL 8.0.1 or MariaDB 10.5; reading a table once works with any version"},
		{set["binlog_format"] != "" && !strings.EqualFold(set["binlog_format"], "ROW"), "the server logs statements instead of rows: run SET GLOBAL binlog_format = ROW, and reconnect its clients"},
		{!strings.EqualFold(set["binlog_row_image"], "FULL"), "the server logs partial rows: run SET GLOBAL binlog_row_image = FULL, and reconnect its clients"},
		{!strings.EqualFold(set["binlog_row_metadata"], "FULL"), "the binlog does not contain column names, so it could not be read reliably after a table is altered: run SET GLOBAL binlog_row_metadata = FULL"},
		{set["binlog_row_value_options"] != "", "the server logs partial JSON updates: run SET GLOBAL binlog_row_value_options = '', and reconnect its clients"},
	} {
		if c.wrong {
			return userFailure("%s (also add the setting to the server's configuration, so that it persists)", c.says)
		}
	}
	return nil
}

// position is how far the server's log goes.
func (c *session) position(ctx context.Context, a *about) (p place, err error) {
	p.Server = a.server
	switch {
	case a.mariadb:
		p.GTID, err = c.one(ctx, "SELECT @@GLOBAL.gtid_binlog_pos")
		return p, err
	case a.ids:
		p.GTID, err = c.one(ctx, "SELECT @@GLOBAL.gtid_executed")
		p.GTID = strings.ReplaceAll(p.GTID, "\n", "")
		return p, err
	}
	status, err := c.logStatus(ctx)
	if err != nil {
		return p, fmt.Errorf("querying the current binlog position: %w", err)
	}
	p.File = status[0]
	p.Offset, err = strconv.ParseUint(status[1], 10, 64)
	return p, err
}

// logStatus is the newest file of the log, its end, and the databases that are alone in it, or left out.
func (c *session) logStatus(ctx context.Context) ([]string, error) {
	rows, err := c.ask(ctx, "SHOW BINARY LOG STATUS")
	if my, ok := errors.AsType[*gomysql.MyError](err); ok && my.Code == 1064 { // as it is called from version 8.2 on
		rows, err = c.ask(ctx, "SHOW MASTER STATUS")
	}
	if err == nil && (len(rows) == 0 || len(rows[0]) < 4) {
		err = errShort
	}
	if err != nil {
		return nil, err
	}
	return rows[0], nil
}

// logs refuses a server whose log lacks changes of the tables: a replica may not log what it is sent, and databases may be left out. Who may not see the latter is not told.
func (s *source) logs(ctx context.Context, c *session) error {
	if set := s.about.settings; set["read_only"] != "OFF" && (set["log_slave_updates"] == "OFF" || set["log_replica_updates"] == "OFF") {
		return userFailure("the server is read_only and does not log the changes that it receives as a replica: enable log_replica_updates (log_slave_updates in MariaDB) and restart it, or read from its primary")
	}
	status, err := c.logStatus(ctx)
	if my, ok := errors.AsType[*gomysql.MyError](err); ok && my.Code == 1227 {
		return nil
	}
	if err != nil {
		return err
	}
	for _, t := range s.tables {
		if hidden(status[2], status[3], func(name string) bool { return s.about.same(name, t.name.database) }) {
			return userFailure("the server omits changes of the database %s from its binlog; change its settings binlog_do_db and binlog_ignore_db, and restart it", quoted(t.name.database))
		}
	}
	return nil
}

// hidden reports whether a database is not in the log: others are alone in it, or it is left out.
func hidden(alone, out string, is func(string) bool) bool {
	return alone != "" && !slices.ContainsFunc(strings.Split(alone, ","), is) || slices.ContainsFunc(strings.Split(out, ","), is)
}

// resolve is the source with its tables as the server has them now.
func (s *source) resolve(ctx context.Context, c *session, log *slog.Logger) (*source, error) {
	defer warnIfSlow(log, "mysql: waiting for the tables' definitions; DDL may hold or await a metadata lock (see SHOW PROCESSLIST)")()
	found := *s
	var err error
	if found.about, err = c.about(ctx); err != nil {
		return s, err
	}
	if !found.about.mariadb {
		// MySQL says for a day how large a table was when it was asked first. Very old ones do not know the setting.
		_ = c.do(ctx, "SET SESSION information_schema_stats_expiry = 0")
	}
	found.tables = make([]*sourceTable, len(s.tables))
	for i, t := range s.tables {
		if found.tables[i], err = t.look(ctx, c, s.database, !s.bounded); err != nil {
			return s, err
		}
		if s.bounded {
			continue
		}
		t = found.tables[i]
		if slices.ContainsFunc(found.tables[:i], func(other *sourceTable) bool {
			return found.about.same(other.name.database, t.name.database) && found.about.same(other.name.table, t.name.table)
		}) {
			return s, userFailure("the source names table %v twice, but can read it only once: use the same name for both", t.name)
		}
		if t.definition, err = found.describe(ctx, c, t, t.name); err != nil {
			return s, err
		}
		if err := s.checkCascades(t); err != nil {
			return s, err
		}
	}
	return &found, nil
}

// warnIfSlow logs a warning unless the returned function is called soon.
func warnIfSlow(log *slog.Logger, message string) (done func() bool) {
	return time.AfterFunc(3*time.Second, func() { log.Warn(message) }).Stop
}

// look asks for a table, and says why it can't be read. followed is for those whose log is read.
func (t *sourceTable) look(ctx context.Context, c *session, database string, followed bool) (*sourceTable, error) {
	found := *t
	if found.name.database == "" {
		found.name.database = database
	}
	of := "TABLE_SCHEMA = " + textOf(found.name.database) + " AND TABLE_NAME = " + textOf(found.name.table)
	rows, err := c.ask(ctx, "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE, DATA_LENGTH, ENGINE, (SELECT TRANSACTIONS FROM information_schema.ENGINES AS e WHERE e.ENGINE = t.ENGINE), "+
		"TABLE_ROWS FROM information_schema.TABLES AS t WHERE "+of)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, userFailure("table %v does not exist, or the user has no privileges on it; create it first, correct the name, or GRANT SELECT on it", found.name)
	}
	r := rows[0]
	found.name = name{r[0], r[1]}
	found.kind = r[2]
	found.size, _ = strconv.ParseInt(r[3], 10, 64) // views have none
	found.rows, _ = strconv.ParseInt(r[6], 10, 64)
	switch {
	case !followed:
	case found.kind != "BASE TABLE":
		reader := "mysql.Table"
		if t.SQL() {
			reader = "connector = 'mysql'"
		}
		return nil, userFailure("%v has the table type %s, whose changes cannot be captured; use %s to read its current contents",
			found.name, found.kind, reader)
	case r[5] != "YES":
		return nil, userFailure("table %v uses the engine %s, which has no transactions, so a consistent snapshot is not possible; run ALTER TABLE %[1]v ENGINE = InnoDB", found.name, r[4])
	}
	if err := found.inspectColumns(ctx, c, followed); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(t.Fields, func(f dbrow.Field) bool { return !found.there[strings.ToLower(f.Column)] }); i >= 0 && t.SQL() {
		return nil, userFailure("table %v has no column %q that the user may read; correct the name, or %s",
			found.name, t.Fields[i].Column, t.Exclusion())
	}
	columns, err := found.try(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("reading table %v: %w", found.name, err)
	}
	for i, f := range t.Fields {
		if _, err := readingOf(&t.Table, f, &columns[i]); err != nil {
			return nil, userFailure("column %q of table %v: %w", f.Column, found.name, err)
		}
	}
	found.columns = columns
	return &found, nil
}

// selected are the columns of the fields, in SQL.
func (t *sourceTable) selected() string {
	list := make([]string, len(t.Fields))
	for i, f := range t.Fields {
		list[i] = f.Column
	}
	return quotedAll(list)
}

// try reads no row of the table, and so finds out whether the user may, and what the columns are.
func (t *sourceTable) try(ctx context.Context, c *session) ([]column, error) {
	defer c.within(ctx)()
	r, err := c.Execute("SELECT " + t.selected() + " FROM " + t.name.String() + " LIMIT 0")
	if err != nil {
		return nil, err
	}
	columns := make([]column, len(r.Fields))
	for i, f := range r.Fields {
		columns[i] = resultColumn(f)
	}
	return columns, nil
}
