//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/table"
)

const twoTables = "CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1, 0); INSERT INTO b VALUES (0)"

func TestReplicationIsolatesTargetErrors(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ damage, change, cause, remedy string }{
		"column":    {damage: "ALTER TABLE a DROP v", cause: `"v"`},
		"table":     {damage: "DROP TABLE a", cause: "does not exist"},
		"rows":      {damage: "DELETE FROM a", cause: "emptied"},
		"privilege": {"REVOKE ALL ON a FROM pg_database_owner", "", "lacks a privilege", "GRANT ALL ON a TO pg_database_owner"},
		"ddl":       {"CREATE MATERIALIZED VIEW m AS SELECT v FROM a", "ALTER TABLE a ALTER v TYPE bigint;", "depends on", "DROP MATERIALIZED VIEW m"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, target := unprivileged(t, "isolated_"+name)
			r.do(twoTables)
			r.restart("", "")
			r.has("a", "id=1 v=0")
			target.do(c.damage)
			r.do(c.change + "INSERT INTO a VALUES (2, 2); UPDATE b SET id = 1")
			r.says("public.a is not replicated until", c.cause)
			r.has("b", "id=1")
			if c.remedy != "" {
				r.restart("", "")
				r.says(c.cause) // The reload fails too.
				target.do(c.remedy)
			}
			r.has("a", "id=1 v=0", "id=2 v=2")
		})
	}
}

func TestReplicationRestoresLakeColumns(t *testing.T) {
	t.Parallel()
	for format, options := range map[string]string{"iceberg": "", "delta": ", 'delta.columnMapping.mode' = 'name'"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			r := newReplication(t, findServers(t)[postgres], "restored_"+format, lakeDestination(t, format, "public"))
			r.to.options += options
			r.do(twoTables)
			r.restart("", "")
			r.has("a", "id=1 v=0")
			alter := iceberg.AlterTable
			if format == "delta" {
				alter = delta.AlterTable
			}
			d := connector.Define("a", table.Schema{}, map[string]string{"path": r.to.dir + "/public/a"})
			if err := alter(t.Context(), d, []evolve.Change{{Kind: evolve.DropColumn, Column: table.Column{Name: "v"}}}); err != nil {
				t.Fatal(err)
			}
			r.do("INSERT INTO a VALUES (2, 2); UPDATE b SET id = 1")
			r.says("public.a is not replicated until")
			r.has("b", "id=1")
			r.job.signal(os.Kill)
			r.restart("", "")
			r.has("a", "id=1 v=0", "id=2 v=2")
		})
	}
}

func TestReplicationRenamesInBlockedMySQLTable(t *testing.T) {
	t.Parallel()
	s := findServers(t)[mariadb]
	db := s.createDatabase(t, fmt.Sprint("renamed_copy_", os.Getpid()))
	target := db.connect(t)
	r := newReplication(t, s, "renamed", db.destination(t))
	for statement := range strings.SplitSeq(twoTables, ";") {
		r.do(statement)
	}
	r.job.sql = fmt.Sprintf("REPLICATE ALL TABLES FROM (connector = 'mysql', url = '%s') TO (%s)", &r.source.url, r.to.options)
	r.job.start(1)
	r.has("a", "id=1 v=0")
	target.do("CREATE INDEX by_v ON a (v)")
	r.do("ALTER TABLE a ADD CONSTRAINT fk FOREIGN KEY (v) REFERENCES b (id) ON DELETE CASCADE")
	r.says("a is not replicated until")
	r.do("ALTER TABLE a RENAME COLUMN v TO w")
	r.do("INSERT INTO b VALUES (1)")
	r.has("b", "id=0", "id=1")
	r.job.signal(syscall.SIGTERM)
	r.do("ALTER TABLE a CHANGE w x int")
	r.do("ALTER TABLE a DROP FOREIGN KEY fk")
	r.job.start(1)
	r.has("a", "id=1 x=0")
	checkIndex(target, db, "by_v")

	target.do("ALTER TABLE a DROP x")
	r.do("INSERT INTO a VALUES (2, 2)")
	r.has("a", "id=1 x=0", "id=2 x=2")
}

// TestUpsertReaderAfterKeyChange has earlier keys that the reader decodes to present ones.
func TestUpsertReaderAfterKeyChange(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	weir := program.Path(t, "cmd/weir")
	for name, c := range map[string]struct{ format, key string }{"json": {"json", "text"}, "avro": {"avro-confluent", "bigint"}} {
		t.Run(name, func(t *testing.T) {
			options := fmt.Sprintf("address = '%s', format = '%s', 'key.format' = '%[2]s'", a.url, c.format)
			to := destination{options: "connector = 'stream', partitions = '3', " + options, read: func(stream string) ([]string, error) {
				if live, err := a.compacted(t, stream); len(live) != 3 {
					return []string{"", fmt.Sprint(len(live), " keys")}, err
				}
				return queryRows(weir, fmt.Sprintf("CREATE TABLE t (id %s PRIMARY KEY) WITH (connector = 'upsert-stream', stream = '%s', %s, "+
					"'scan.bounded.mode' = 'latest-offset'); SELECT * FROM t", c.key, stream, options))
			}}
			r := newReplication(t, findServers(t)[postgres], "rekeyed_"+name, to)
			r.do("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2), (3)")
			r.restart("", "'table-name' = '{table}_"+name+"'")
			r.has("a_"+name, "id=1", "id=2", "id=3")
			r.do("ALTER TABLE a ALTER id TYPE " + c.key + "; UPDATE a SET id = '4' WHERE id = '3'")
			r.has("a_"+name, "id=1", "id=2", "id=4")
		})
	}
}
