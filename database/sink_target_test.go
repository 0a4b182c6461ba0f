//go:build integration

package database

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/postgres"
)

func withTargets(o *Options) {
	o.Drivers = append(o.Drivers, postgres.Driver(), mysql.Driver(), iceberg.Driver(), delta.Driver())
}

// newTarget creates a table, and returns its name and the options that write it.
func newTarget(t *testing.T, u upstream, columns string) (name, options string) {
	name = fmt.Sprint("target_", rand.Uint32())
	u.do("CREATE TABLE " + name + " (" + columns + ")")
	t.Cleanup(func() { u.do("DROP TABLE " + name) })
	return name, fmt.Sprintf("connector = '%s', url = '%s', table = '%s'", u.connector, u.url, name)
}

func TestSinkRefusesInexactKey(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		const collated, times, numbers, converts = "ignores case, accents or trailing spaces", "rounds times", "rounds values", "can convert"
		cases := [][3]string{{"text", "char(5)", collated}, {"numeric(6, 3)", "decimal(6, 2)", numbers}, {"numeric(6, 3)", "decimal(9, 4)", ""},
			{"timestamp", "date", times}, {"text", "int", converts}, {"text", "uuid", converts}, {"uuid", "uuid", ""}}
		if u.connector == "mysql" {
			cases = append(cases, [][3]string{{"text", "varchar(5)", collated}, {"text", "varchar(5) COLLATE utf8mb4_bin", collated},
				{"text", "varchar(5) COLLATE utf8mb4_nopad_bin", ""}, {"bytea", "varbinary(5)", ""}, {"int", "varchar(5)", ""},
				{"timestamp", "datetime", times}, {"timestamp", "datetime(6)", ""},
				{"bytea", "binary(4)", converts}, {"int", "year", converts}, {"float8", "double(9, 2)", numbers}, {"float8", "double", ""}}...)
		} else {
			domain := fmt.Sprint("domain_", rand.Uint32())
			u.do(fmt.Sprintf("CREATE DOMAIN %s AS numeric(5, 1); CREATE DOMAIN %[1]s_outer AS %[1]s", domain))
			t.Cleanup(func() { u.do("DROP DOMAIN " + domain + " CASCADE") })
			cases = append(cases, [][3]string{{"numeric(9, 2)", domain + "_outer", numbers}, {"numeric(9, 1)", domain + "_outer", ""},
				{"int", "numeric(5, -1)", numbers}, {"text", "inet", converts}, {"interval", "interval day", converts}, {"interval", "interval", ""},
				{"text[]", "varchar(1)[]", collated}, {"text[]", "text[]", ""}, {"numeric(9, 2)[]", domain + "[]", numbers}, {"int[]", "bigint[]", ""},
				{"numeric(9, 2)[]", "numeric(5, 1)[]", numbers}, {"timestamp[]", "timestamp(0)[]", times}, {"jsonb", "jsonb", "ignores white space"},
				{"text", "varchar(5)", ""}, {"timestamp", "timestamp(3)", times}, {"timestamp", "timestamp", ""}}...)
		}
		c := newTestServer(t, withTargets).connect()
		for _, tc := range cases {
			name, options := newTarget(t, u, "k "+tc[1]+" PRIMARY KEY, n int")
			c.exec("CREATE TABLE t (k " + tc[0] + " PRIMARY KEY, n int)")
			create := "CREATE SINK s FROM t WITH (" + options
			if tc[2] != "" {
				c.fails(create+")", dataError, tc[2])
				c.exec("CREATE TABLE target (k " + tc[0] + ", n int, PRIMARY KEY (k) NOT ENFORCED) WITH (" + options + ")")
				c.fails("CREATE SINK s INTO target FROM t", dataError, tc[2])
				c.exec("DROP TABLE target")
				create += ", 'inexact-key' = 'accept'"
			}
			c.exec(create + ")")
			if tc[0] == "text" && tc[2] == "" {
				c.exec("CREATE TABLE target (k text, n int) WITH (" + options + ")")
				c.exec("INSERT INTO t VALUES ('a', 1), ('A', 2), ('a ', 3), ('á', 4)")
				c.eventually("SELECT count(*) FROM target", "4")
				c.exec("DELETE FROM t WHERE n IN (2, 3)")
				c.eventually("SELECT k FROM target", "a", "á")
				u.do("ALTER TABLE " + name + map[string]string{"postgres": " ALTER k TYPE", "mysql": " MODIFY k"}[u.connector] + " char(5)" +
					map[string]string{"mysql": " COLLATE utf8mb4_bin"}[u.connector])
				c.exec("INSERT INTO t VALUES ('a ', 5)")
				c.eventually("SELECT state, error LIKE '%"+collated+"%' FROM weir_catalog.objects WHERE name = 's'", "retrying|true")
				c.want("SELECT n FROM target", "1", "4")
				c.exec("DROP TABLE target")
			}
			c.exec("DROP TABLE t CASCADE")
		}
	})
}

// Both servers remove the spaces that exceed a varchar, and MySQL also other white space.
func TestSinkRejectsTruncatedKey(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		collation, alter := "", " ALTER k TYPE "
		if u.connector == "mysql" {
			collation, alter = " COLLATE utf8mb4_nopad_bin", " MODIFY k "
		}
		name, options := newTarget(t, u, "k varchar(3)"+collation+" PRIMARY KEY, v varchar(1)")
		c := newTestServer(t, withTargets).connect()
		c.exec(`CREATE TABLE t (k text PRIMARY KEY, v text); INSERT INTO t VALUES ('é\', 'a '); CREATE TABLE target WITH (` + options + ")")
		c.exec("CREATE SINK s FROM t WITH (" + options + ", 'commit-interval' = '10 ms')")
		resize := func(n int) { u.do(fmt.Sprintf("ALTER TABLE %s%svarchar(%d)%s", name, alter, n, collation)) }
		stops := func(characters int) {
			t.Helper()
			c.eventually(fmt.Sprintf("SELECT state, error LIKE '%%has %d characters%%' FROM weir_catalog.objects WHERE name = 's'", characters), "retrying|true")
			c.want("SELECT * FROM target", `é\|a`)
		}

		c.exec(`INSERT INTO t VALUES ('é\  ', 'b')`)
		stops(4)
		c.exec("DELETE FROM t WHERE v = 'b'")
		c.exec("REFRESH SINK s")

		resize(2)
		c.exec(`INSERT INTO t VALUES ('é\ ', 'c')`)
		stops(3)
		resize(3)
		c.eventually("SELECT * FROM target", `é\ |c`, `é\|a`)

		// The column's new length changes a stored key, whose deletion would then miss it.
		if u.connector == "postgres" {
			c.exec("DELETE FROM t WHERE v = 'a '")
			c.eventually("SELECT v FROM target", "c")
			resize(2)
			c.exec("DELETE FROM t")
			c.eventually("SELECT state FROM weir_catalog.objects WHERE name = 's'", "retrying")
		}
	})
}

// Without the index, an upsert would add a second row for its key.
func TestSinkStopsIfKeyIndexIsDropped(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		name, options := newTarget(t, u, "k int PRIMARY KEY, n int")
		c := newTestServer(t, withTargets).connect()
		c.exec("CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1); CREATE TABLE target WITH (" + options + ")")
		c.exec("CREATE SINK s FROM t WITH (" + options + ", 'commit-interval' = '10 ms')")
		u.do("ALTER TABLE " + name + map[string]string{"postgres": " DROP CONSTRAINT " + name + "_pkey", "mysql": " DROP PRIMARY KEY"}[u.connector])
		c.exec("UPDATE t SET n = 2")
		c.eventually("SELECT state FROM weir_catalog.objects WHERE name = 's'", "retrying")
		c.want("SELECT * FROM target", "1|1")
	})
}

func TestNoticeOfColumnsReadAsText(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		other := map[string]string{"postgres": "inet", "mysql": "enum('b', 'a')"}[u.connector]
		_, options := newTarget(t, u, "k varchar(3) PRIMARY KEY, other "+other+", v text")
		c := newTestServer(t, withTargets).connect()
		c.exec("CREATE TABLE t WITH (" + options + ")")
		c.noticed("their own types: other (" + other[:4] + ")")
		c.want("SELECT * FROM t")
		if c.notices != nil {
			t.Errorf("a query repeats the notice: %q", c.notices)
		}
	})
}

func TestRefreshSink(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		name, options := newTarget(t, u, "k int PRIMARY KEY, n bigint")
		s := newTestServer(t, withTargets)
		c := s.connect()
		c.exec(`CREATE TABLE t (k int); INSERT INTO t VALUES (1), (2), (3);
			CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY k; CREATE TABLE target WITH (` + options + ")")
		c.exec("CREATE SINK s FROM v WITH (" + options + ", 'commit-interval' = '10 ms')")
		stops := func(cause string) {
			t.Helper()
			c.eventually("SELECT state, error LIKE '%"+cause+"%REFRESH SINK %s%' FROM weir_catalog.objects WHERE name = 's'", "retrying|true")
		}
		repairs := func(rows ...string) {
			t.Helper()
			c.exec("REFRESH SINK s")
			c.want("SELECT * FROM target ORDER BY k", rows...)
			c.eventually("SELECT state FROM weir_catalog.objects WHERE name = 's'", "ready")
		}

		u.do("TRUNCATE " + name)
		c.exec("INSERT INTO t VALUES (4)")
		stops("is empty")
		c.want("SELECT count(*) FROM target", "0")
		repairs("1|1", "2|1", "3|1", "4|1")

		// The deletion is among the changes that the statement discards.
		c.exec("INSERT INTO t VALUES (NULL); DELETE FROM t WHERE k = 1")
		stops("")
		if e := c.fails("REFRESH SINK s", dataError, "keeps trying to write its rows again"); strings.Contains(e.Message, "commit marker") ||
			strings.Contains(e.Message, "{Row:") {
			t.Errorf("the error has details of the job: %v", e)
		}
		c = s.restart()
		c.exec("DELETE FROM t WHERE k IS NULL")
		repairs("2|1", "3|1", "4|1")

		u.do("INSERT INTO " + name + " VALUES (9, 9)")
		c.fails("REFRESH SINK s", dataError, "s SET (…) with the table option 'stale-rows'")
		c.want("SELECT count(*) FROM target", "4")
		c.exec("ALTER SINK s SET ('stale-rows' = 'delete')")
		repairs("2|1", "3|1", "4|1")

		c = s.restart()
		c.exec("UPDATE t SET k = 2 WHERE k = 3")
		c.eventually("SELECT * FROM target", "2|2", "4|1")
		c.exec("ALTER SINK s SET ('stale-rows' = 'keep')")
		c.fails("REFRESH SINK s", "0A000", "cannot replace the rows")

		if u.connector == "mysql" {
			_, options = newTarget(t, u, "k int AUTO_INCREMENT PRIMARY KEY, n bigint")
			c.exec("INSERT INTO t VALUES (0)")
			c.fails("CREATE SINK generated FROM v WITH ("+options+")", dataError, "AUTO_INCREMENT")
		}
	})
}

func TestRefreshLakeSink(t *testing.T) {
	for _, connector := range []string{"iceberg", "delta"} {
		t.Run(connector, func(t *testing.T) {
			c := newTestServer(t, withTargets).connect()
			options := func() string { return fmt.Sprintf("connector = '%s', path = '%s'", connector, t.TempDir()) }
			keyed := options()
			c.exec("CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (1), (2); CREATE TABLE log (k int) APPEND ONLY")
			c.exec("CREATE SINK s FROM t WITH (" + keyed + ", 'commit-interval' = '1 h'); CREATE SINK appends FROM log WITH (" + options() + ")")
			c.exec("UPDATE t SET k = 3 WHERE k = 1")
			c.exec("REFRESH SINK s")
			c.exec("CREATE TABLE target WITH (" + keyed + ")")
			c.want("SELECT k FROM target ORDER BY k", "2", "3")
			c.fails("REFRESH SINK appends", "0A000", "cannot replace the rows")
		})
	}
}
