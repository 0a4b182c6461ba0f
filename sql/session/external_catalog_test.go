//go:build integration

package session

import (
	"strings"
	"testing"
)

func TestDirectoryCatalog(t *testing.T) {
	for _, connector := range []string{"iceberg", "delta"} {
		lake := "CREATE CATALOG lake WITH ('type' = '" + connector + "', path = '" + t.TempDir() + "/');"
		insert := lake + "CREATE TABLE lake.sales.orders (id int); INSERT INTO lake.sales.orders VALUES "
		gives(t, insert+"(1), (2); CREATE TABLE lake.big WITH (connector = '"+connector+"') AS SELECT id * 10 AS id FROM lake.sales.orders")
		gives(t, lake+"SELECT o.id, big.id FROM lake.sales.orders o JOIN lake.big ON big.id = o.id * 10 ORDER BY 1", "1|10", "2|20")
		for statement, want := range map[string]string{
			"TABLE lake.absent":                        "absent",
			`TABLE lake."..".orders`:                   "is not the name of a directory",
			"INSERT INTO lake.big VALUES (1)":          "declare its columns",
			"CREATE TABLE lake.copy AS TABLE lake.big": "add WITH (connector = '" + connector + "')",
			"DROP CATALOG lake; TABLE lake.big":        "lake.big",
			lake:                                       "already the name of a catalog",
		} {
			gives(t, lake+statement, "error: "+want)
		}

		j, job := newLiveJob(t), lake+appending("id int")+"SELECT id FROM lake.sales.orders /*+ OPTIONS(follow = '10 ms') */"
		j.sources = withServers().Drivers
		j.start(job, 2)
		j.await("1", "2")
		j.stop()
		gives(t, insert+"(3)")
		j.start(job, 1)
		j.await("1", "2", "3")
		j.stop()
		other := "CREATE CATALOG lake WITH (connector = '" + connector + "', path = '" + t.TempDir() + "');"
		gives(t, strings.Replace(insert, lake, other, 1)+"(4)")
		j.rejects(strings.Replace(job, lake, other, 1), "--allow-dropped-state")
	}
	gives(t, "CREATE CATALOG c WITH (connector = 'kafka')", "error: set connector to one of")
	gives(t, "CREATE CATALOG c WITH (connector = 'iceberg')", "error: exactly one location")
}

func TestDatabaseCatalog(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		s := newSharedTables(t, d)
		a, _ := s.add("id int PRIMARY KEY", true)
		b, _ := s.add("id int PRIMARY KEY", true)
		shop := "CREATE CATALOG shop WITH (connector = '" + d.connector + "', url = '" + d.url + "');"
		gives(t, shop+"CREATE TABLE shop."+a+" (id int); INSERT INTO shop."+a+" VALUES (1), (2)")
		gives(t, shop+"SELECT sum(id) FROM shop."+a, "3")

		j := s.job()
		job := "CREATE CATALOG shop WITH (connector = '" + d.connector + "-cdc', url = '" + d.url + "', " + s.shared + ");" +
			updating("id int") + "SELECT id FROM shop." + a + " JOIN shop." + b + " USING (id)"
		d.do("INSERT INTO " + b + " VALUES (1)")
		j.start(job, 2)
		j.await("1")
		j.stop()
		d.do("INSERT INTO " + b + " VALUES (2)")
		j.start(job, 1)
		j.await("1", "2")
	})
}
