//go:build integration

package database

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/postgres"
)

func TestReplicationInDatabase(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		name := fmt.Sprint("replicated_", rand.Uint32())
		for _, table := range []string{name, name + "_more"} {
			u.do("CREATE TABLE " + table + " (id int PRIMARY KEY)")
			t.Cleanup(func() { u.do("DROP TABLE " + table) })
			u.do("INSERT INTO " + table + " VALUES (1)")
		}
		s := newTestServer(t, withStreams(t), func(o *Options) {
			o.Drivers = append(o.Drivers, postgres.Driver(), postgres.ChangeDriver(), mysql.Driver(), mysql.ChangeDriver())
		})
		c := s.connect()
		c.exec("CREATE SECRET upstream AS '" + u.url + "'")
		c.exec("CREATE CATALOG shop WITH (connector = '" + u.connector + "', url = '${upstream}')")
		statement := "REPLICATE TABLES '" + name + "' FROM shop TO (connector = 'stream', format = 'json') WITH ('commit-interval' = '100 ms')"
		// A message that is sent twice would appear twice.
		awaitMessages := func(stream string, ids ...string) {
			t.Helper()
			c.exec("CREATE TABLE IF NOT EXISTS " + stream + " (id int) WITH (connector = 'stream')")
			c.eventually("SELECT id FROM "+stream, ids...)
		}
		c.exec(statement)
		c.exec(statement)
		c.noticed("already exists, skipping")
		awaitMessages(name, "1")
		c = s.restart()
		u.do("INSERT INTO " + name + " VALUES (2)")
		awaitMessages(name, "1", "2")
		c.eventually("SHOW JOBS", "replicate_to_stream|database|running|null")
		c.want("SELECT name FROM weir_catalog.objects WHERE kind = 'job' AND definition LIKE 'CREATE JOB % AS replicate %'", "replicate_to_stream")

		wider := strings.Replace(statement, name, name+"*", 1)
		const replace = "CREATE OR REPLACE JOB replicate_to_stream AS "
		c.fails(wider, "42710", replace)
		c.fails(replace+strings.Replace(wider, "'stream'", "'delta'", 1), "0A000", "another source, slot or target")
		c.exec(replace + wider)
		awaitMessages(name+"_more", "1")
		awaitMessages(name, "1", "2")

		c.fails("DROP CATALOG shop", "2BP01", "other objects depend on it")
		slots := "SELECT count(*) FROM pg_replication_slots WHERE slot_name LIKE 'weir_" + c.d.unique + "%'"
		if u.count != nil && u.count(slots) != 1 {
			t.Error("the job has no slot of its own")
		}
		c.exec("DROP CATALOG shop CASCADE")
		c.exec("UNDROP CATALOG shop")
		c.noticed("starts again with a snapshot")
		awaitMessages(name, "1", "1", "2", "2")
		c.exec("DROP JOB replicate_to_stream")
		c.want("SHOW JOBS")
		if err := c.d.server.ReleaseSlots(t.Context()); err != nil {
			t.Fatal(err)
		}
		if u.count != nil && u.count(slots) != 0 {
			t.Error("the slot remains")
		}
	})
}
