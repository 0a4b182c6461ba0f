package mysql

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/dbrow"
)

// about is what a server says of itself.
type about struct {
	mariadb bool
	ids     bool // it gives ids to transactions
	server  string
	// settings are those that a log needs to be read; "" for those that the server does not know.
	settings map[string]string
	// fold says that the names of tables are the same in large and small letters.
	fold bool
	// now is the server's time when it was asked, in seconds since 1970.
	now int64
	// collations are the character sets of the server's collations.
	collations map[uint64]string
}

func (a *about) same(x, y string) bool { return x == y || a.fold && strings.EqualFold(x, y) }

// canonical returns the form of a name that is equal for all its spellings.
func (a *about) canonical(n name) name {
	if a.fold {
		return name{strings.ToLower(n.database), strings.ToLower(n.table)}
	}
	return n
}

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
	if hasCode(err, 1054) {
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
	a.now, err = c.clock(ctx)
	return a, err
}

// clock returns the server's time, in seconds since 1970.
func (c *session) clock(ctx context.Context) (int64, error) {
	now, err := c.one(ctx, "SELECT UNIX_TIMESTAMP()")
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(now, 10, 64)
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

// startPosition returns the end of the binlog as the first position of a job.
func (c *session) startPosition(ctx context.Context, a *about) (p place, err error) {
	if p, err = c.position(ctx, a); err == nil {
		p.Time, err = c.clock(ctx)
	}
	return p, err
}

// logStatus is the newest file of the log, its end, and the databases that are alone in it, or left out.
func (c *session) logStatus(ctx context.Context) ([]string, error) {
	rows, err := c.ask(ctx, "SHOW BINARY LOG STATUS")
	if hasCode(err, 1064) { // as it is called from version 8.2 on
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

// logs rejects a server whose log lacks changes of the tables: a replica may not log what it is sent, and databases may be left out. Who may not see the latter is not told.
func (s *source) logs(ctx context.Context, c *session, databases ...string) error {
	if set := s.about.settings; set["read_only"] != "OFF" && (set["log_slave_updates"] == "OFF" || set["log_replica_updates"] == "OFF") {
		return userFailure("the server is read_only and does not log the changes that it receives as a replica: enable log_replica_updates (log_slave_updates in MariaDB) and restart it, or read from its primary")
	}
	status, err := c.logStatus(ctx)
	if hasCode(err, 1227) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, database := range databases {
		if hidden(status[2], status[3], func(name string) bool { return s.about.same(name, database) }) {
			return userFailure("the server omits changes of the database %s from its binlog; change its settings binlog_do_db and binlog_ignore_db, and restart it", quoted(database))
		}
	}
	return nil
}

// hidden reports whether a database is not in the log: others are alone in it, or it is left out.
func hidden(alone, out string, is func(string) bool) bool {
	return alone != "" && !slices.ContainsFunc(strings.Split(alone, ","), is) || slices.ContainsFunc(strings.Split(out, ","), is)
}

// identify returns a copy of the source with the properties of its server.
func (s *source) identify(ctx context.Context, c *session) (_ *source, err error) {
	s = new(*s)
	if s.about, err = c.about(ctx); err == nil && !s.about.mariadb {
		// MySQL caches the size of a table for a day. Very old versions do not know the setting.
		_ = c.do(ctx, "SET SESSION information_schema_stats_expiry = 0")
	}
	return s, err
}

// resolve returns a copy of the source with its tables as the server has them now.
func (s *source) resolve(ctx context.Context, c *session, log *slog.Logger) (*source, error) {
	defer warnIfSlow(log)()
	s, err := s.identify(ctx, c)
	s.tables = slices.Clone(s.tables)
	for i := 0; i < len(s.tables) && err == nil; i++ {
		s.tables[i], err = s.look(ctx, c, *s.tables[i])
	}
	return s, err
}

// checkDistinct returns an error if two names refer to one table, because only one of them would get its changes.
func (s *source) checkDistinct() error {
	seen := map[name]bool{}
	for _, t := range s.tables {
		n := s.about.canonical(t.name)
		if seen[n] {
			return userFailure("the source names table %v twice, but can read it only once: use the same name for both", t.name)
		}
		seen[n] = true
	}
	return nil
}

// warnIfSlow logs a warning about the catalog unless the returned function is called soon.
func warnIfSlow(log *slog.Logger) (done func() bool) {
	const message = "mysql: waiting for the tables' definitions; DDL may hold or await a metadata lock (see SHOW PROCESSLIST)"
	return time.AfterFunc(3*time.Second, func() { log.Warn(message) }).Stop
}

// look completes a table with its present definition, and checks that its fields can be read.
func (s *source) look(ctx context.Context, c *session, t sourceTable) (_ *sourceTable, err error) {
	if t.found, err = findTable(ctx, c, t.name); err != nil {
		return nil, err
	}
	t.name = nameOf(t.found.name)
	t.types = map[string]string{}
	for _, column := range t.found.all {
		t.types[strings.ToLower(column.Name)] = column.dataType
		if column.virtual && !s.bounded && t.reads(column.Name) {
			return nil, userFailure("column %q of table %v cannot be read from the binlog: it is a virtual generated column; "+
				"%s, or make it STORED", column.Name, t.name, t.Exclusion())
		}
	}
	if i := slices.IndexFunc(t.Fields, func(f dbrow.Field) bool { return t.types[strings.ToLower(f.Column)] == "" }); i >= 0 && t.SQL() {
		return nil, userFailure("table %v has no column %q that the user may read; correct the name, or %s", t.name, t.Fields[i].Column, t.Exclusion())
	}
	defer c.within(ctx)()
	r, err := c.Execute(t.query() + " LIMIT 0") // This also checks the privileges.
	if err != nil {
		return nil, fmt.Errorf("reading table %v: %w", t.name, err)
	}
	t.columns = nil
	for _, f := range r.Fields {
		t.columns = append(t.columns, resultColumn(f))
	}
	if _, err := t.result(t.columns); err != nil {
		return nil, err
	}
	return &t, s.capture(ctx, c, &t)
}

// capture reads the definition from which a CDC source tracks a table.
func (s *source) capture(ctx context.Context, c *session, t *sourceTable) error {
	if s.bounded {
		return nil
	}
	if t.found.kind != baseTable {
		reader := "mysql.Table"
		if t.SQL() {
			reader = "connector = 'mysql'"
		}
		return userFailure("%v has the table type %s, whose changes cannot be captured; use %s to read its current contents", t.name, t.found.kind, reader)
	}
	err := s.track(ctx, c, t.found, t.captured())
	if t.found.problem != nil {
		return userFailure("the changes of table %v cannot be captured, because %w", t.name, t.found.problem)
	}
	t.tracked = t.found.tracked
	return err
}

// query returns the query for the fields of all rows.
func (t *sourceTable) query() string {
	return "SELECT " + quotedAll(dbrow.Columns(t.Fields)) + " FROM " + t.name.String()
}
