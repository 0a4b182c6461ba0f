//go:build integration

package upgrade

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/jackc/pgx/v5"
)

// onEachServer runs a test on each database server, with empty tables. The jobs of these tests have no archives, because
// a position in a log is valid only on the server that it was read from.
func onEachServer(t *testing.T, old, now version, test func(d database, old, now version)) {
	name := fmt.Sprintf("upgrade_%d", rand.Int64())
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		server := servers(t, "WEIR_POSTGRES")[0]
		ctx := context.WithoutCancel(t.Context()) // the cleanup needs the connection
		conn, err := pgx.Connect(ctx, server)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close(ctx) })
		d := database{t, "postgres", server, name, ", slot = '" + name + "'", func(s string) error { _, err := conn.Exec(ctx, s); return err }}
		d.createTables()
		d.do("ALTER TABLE %s REPLICA IDENTITY FULL")
		t.Cleanup(func() {
			d.do("SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots WHERE slot_name = '%s' AND active")
			d.do("SELECT pg_drop_replication_slot('%s'); DROP PUBLICATION %s")
		})
		test(d, old, now)
	})
	for _, server := range servers(t, "WEIR_MYSQL") {
		t.Run("mysql", func(t *testing.T) {
			t.Parallel()
			u, err := url.Parse(server)
			if err != nil {
				t.Fatal(err)
			}
			password, _ := u.User.Password()
			conn, err := client.Connect(u.Host, u.User.Username(), password, u.Path[1:])
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			d := database{t, "mysql", server, name, "", func(s string) error { _, err := conn.Execute(s); return err }}
			d.createTables()
			test(d, old, now)
		})
	}
}

func servers(t *testing.T, variable string) []string {
	urls := strings.Fields(os.Getenv(variable))
	if len(urls) == 0 {
		t.Fatalf("%s is not set; make integration sets it", variable)
	}
	return urls
}

// database is a server with a source table, and a target table whose name ends in _totals.
type database struct {
	t                     *testing.T
	connector, url, table string
	options               string // of a source, after a comma
	exec                  func(statement string) error
}

// do executes a statement, in which %s is the name of the source table.
func (d database) do(statement string) {
	d.t.Helper()
	if err := d.exec(strings.ReplaceAll(statement, "%s", d.table)); err != nil {
		d.t.Errorf("%s: %v", statement, err)
	}
}

func (d database) createTables() {
	d.do("CREATE TABLE %s (id int PRIMARY KEY, shop int, cents bigint)")
	d.do("CREATE TABLE %s_totals (shop int PRIMARY KEY, cents bigint)")
	d.t.Cleanup(func() { d.do("DROP TABLE %s, %s_totals") })
}

// resumeCDC kills a release's job with a CDC table, and resumes it with today's version.
func (d database) resumeCDC(old, now version) {
	w := workspace{d.t, old.weir, d.t.TempDir()}
	target := fmt.Sprintf("CREATE TABLE %s_totals (shop int, cents bigint, PRIMARY KEY (shop) NOT ENFORCED) WITH (connector = '%s', url = '%s', table = '%[1]s_totals');\n",
		d.table, d.connector, d.url)
	w.write("read.sql", target+"TABLE "+d.table+"_totals")
	w.write("job.sql", target+fmt.Sprintf("CREATE TABLE orders WITH (connector = '%s-cdc', url = '%s', table = '%s'%s);\n"+
		"INSERT INTO %[3]s_totals SELECT shop, sum(cents) FROM orders GROUP BY shop", d.connector, d.url, d.table, d.options))
	expect := func(job *sqlProcess, rows string) {
		job.await("the totals", func() string { return cmpRows(w.rows(), "shop,cents\n"+rows) })
	}

	d.do("INSERT INTO %s VALUES (1, 1, 10), (2, 1, 20), (3, 2, 30), (4, 3, 40)")
	job := w.start("job.sql")
	expect(job, "1,30\n2,30\n3,40\n")
	d.do("UPDATE %s SET cents = 11 WHERE id = 1")
	expect(job, "1,31\n2,30\n3,40\n")
	job.kill()

	// Nothing changes for shop 3 from here on: only a new snapshot would write its row again.
	d.do("DELETE FROM %s_totals WHERE shop = 3")
	d.do("UPDATE %s SET shop = 4 WHERE id = 2")
	d.do("DELETE FROM %s WHERE id = 3")
	w.weir = now.weir
	job = w.start("job.sql")
	expect(job, "1,11\n4,20\n")
	d.do("INSERT INTO %s VALUES (5, 1, 100)")
	expect(job, "1,111\n4,20\n")
}

// resumeReplication kills a release's REPLICATE job, and resumes it with today's version and then with the release again.
// The target is a table on the same server.
func (d database) resumeReplication(old, now version) {
	w := workspace{d.t, old.weir, d.t.TempDir()}
	d.t.Cleanup(func() { d.do("DROP TABLE IF EXISTS %s_copy") })
	server := fmt.Sprintf("connector = '%s', url = '%s'", d.connector, d.url)
	w.write("read.sql", fmt.Sprintf("CREATE TABLE copied WITH (%s, table = '%s_copy'); TABLE copied", server, d.table))
	w.write("job.sql", fmt.Sprintf("REPLICATE TABLES '%s' FROM (%s%s) TO (%[2]s) WITH ('table-name' = '{table}_copy')", d.table, server, d.options))
	expect := func(job *sqlProcess, rows string) {
		job.await("the copy", func() string { return cmpRows(w.rows(), rows) })
	}

	d.do("INSERT INTO %s VALUES (1, 1, 10), (2, 1, 20), (3, 2, 30), (4, 3, 40)")
	job := w.start("job.sql")
	expect(job, "id,shop,cents\n1,1,10\n2,1,20\n3,2,30\n4,3,40\n")
	d.do("UPDATE %s SET cents = 11 WHERE id = 1")
	expect(job, "id,shop,cents\n1,1,11\n2,1,20\n3,2,30\n4,3,40\n")
	job.kill()

	// Row 4 does not change in the source from here on: only a new snapshot would restore it in the target.
	d.do("UPDATE %s_copy SET cents = 0 WHERE id = 4")
	d.do("UPDATE %s SET id = 5 WHERE id = 2")
	d.do("DELETE FROM %s WHERE id = 3")
	w.weir = now.weir
	job = w.start("job.sql")
	expect(job, "id,shop,cents\n1,1,11\n4,3,0\n5,1,20\n")
	// The stored definition of the table tells a renamed column from a new one.
	d.do("ALTER TABLE %s RENAME COLUMN cents TO amount")
	d.do("INSERT INTO %s VALUES (6, 2, 60)")
	expect(job, "id,shop,amount\n1,1,11\n4,3,0\n5,1,20\n6,2,60\n")
	job.kill()

	d.do("DELETE FROM %s WHERE id = 1")
	w.weir = old.weir
	expect(w.start("job.sql"), "id,shop,amount\n4,3,0\n5,1,20\n6,2,60\n")
}
