//go:build integration

package database

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"testing"

	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
)

// TestTargetsAheadOfRestore restores replications and a sink into a database, all of which have written a row since the backup.
func TestTargetsAheadOfRestore(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		name := fmt.Sprint("ahead_", rand.Uint32())
		for _, table := range []string{name, name + "_copy"} {
			u.do("CREATE TABLE " + table + " (id int PRIMARY KEY)")
			t.Cleanup(func() { u.do("DROP TABLE " + table) })
		}
		lake := t.TempDir()
		schema := "/public"
		if address, err := url.Parse(u.url); err == nil && u.connector == "mysql" {
			schema = address.Path
		}
		external := "connector = 'stream', format = 'json', address = '" + streamtest.Start(t).URL + "'"
		m := &backupSimulation{random: rand.New(rand.NewPCG(0, 0)), events: newEventStream(t)}
		m.testServer = newTestServer(t, func(o *Options) {
			o.Drivers = append(o.Drivers, postgres.Driver(), postgres.ChangeDriver(), mysql.Driver(), mysql.ChangeDriver(), delta.Driver(), iceberg.Driver())
		}, withStreamServer(m.events.Server))
		defer m.detach()
		m.newRepository()
		c := m.connect()
		c.exec("CREATE SECRET upstream AS '" + u.url + "'")
		server := "connector = '" + u.connector + "', url = '${upstream}'"
		c.exec("CREATE CATALOG shop WITH (" + server + ")")
		targets := []string{server + ", 'table-name' = '" + name + "_copy'", external + ", stream = '" + name + "'"}
		c.exec("CREATE TABLE t (id int) APPEND ONLY; CREATE SINK copied FROM t WITH (" + targets[0] + ")")
		replicate := func(target string) {
			c.exec("REPLICATE TABLES '" + name + "' FROM shop TO (" + target + ") WITH ('commit-interval' = '100 ms')")
		}
		replicate(external)
		for _, kind := range []string{"delta", "iceberg"} {
			target := fmt.Sprintf("connector = '%[1]s', path = '%[2]s/%[1]s", kind, lake)
			replicate(target + "'")
			targets = append(targets, target+schema+"/"+name+"'")
		}
		insert := func(id string) {
			u.do("INSERT INTO " + name + " VALUES (" + id + ")")
			c.exec("INSERT INTO t VALUES (" + id + ")")
			for i, target := range targets {
				c.eventually(fmt.Sprintf("CREATE TABLE IF NOT EXISTS target%[1]d (id int) WITH (%[2]s); SELECT max(id) FROM target%[1]d", i, target), id)
			}
		}
		insert("1")
		insert("2")
		m.backUp(func() {})
		c = m.restart() // The markers get a later attempt than the backup has.
		insert("3")
		c = m.restore(1)
		c.eventually("SELECT CASE WHEN error LIKE '%ahead of the backup%' THEN state ELSE name || error END FROM weir_catalog.objects WHERE kind IN ('job', 'sink')",
			"retrying", "retrying", "retrying", "retrying")
		c.exec("DROP CATALOG shop CASCADE")
		c.must(m.ReleaseSlots(t.Context()))
	})
}
