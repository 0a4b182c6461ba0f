//go:build integration

package database

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/postgres"
)

// upstream is a database whose changes are captured.
type upstream struct {
	connector, url string
	do             func(statement string)
	// count returns the number in the result of a query. It is nil for MySQL.
	count func(query string) int
}

func eachUpstream(t *testing.T, test func(*testing.T, upstream)) {
	check := func(t *testing.T, err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Run("postgres", func(t *testing.T) {
		u := upstream{connector: "postgres", url: os.Getenv("WEIR_POSTGRES")}
		if u.url == "" {
			t.Fatal("WEIR_POSTGRES is not set; see scripts/postgres/server")
		}
		conn, err := pgx.Connect(t.Context(), u.url)
		check(t, err)
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
		u.do = func(statement string) { _, err := conn.Exec(context.Background(), statement); check(t, err) }
		u.count = func(query string) (n int) { check(t, conn.QueryRow(t.Context(), query).Scan(&n)); return n }
		test(t, u)
	})
	t.Run("mysql", func(t *testing.T) {
		text, _, _ := strings.Cut(os.Getenv("WEIR_MYSQL"), " ")
		address, err := url.Parse(strings.TrimSpace(strings.Split(text, "\n")[0]))
		if text == "" || err != nil {
			t.Fatal("WEIR_MYSQL is not set; see scripts/mysql/server")
		}
		password, _ := address.User.Password()
		conn, err := client.Connect(address.Host, address.User.Username(), password, address.Path[1:])
		check(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		test(t, upstream{connector: "mysql", url: address.String(), do: func(statement string) { _, err := conn.Execute(statement); check(t, err) }})
	})
}

// Each transaction upstream moves money between two tables, in more rows than one read returns.
func TestSourceTransactionsAreWhole(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		const rows = 3000
		prefix := fmt.Sprintf("views_%d_", rand.Uint32())
		for _, name := range []string{"debits", "credits", "third", "totals"} {
			u.do("CREATE TABLE " + prefix + name + " (id int PRIMARY KEY, amount bigint)")
			t.Cleanup(func() { u.do("DROP TABLE " + prefix + name) })
			if u.connector == "postgres" {
				u.do("ALTER TABLE " + prefix + name + " REPLICA IDENTITY FULL")
			}
			if name != "totals" {
				var values []string
				for id := range rows {
					values = append(values, fmt.Sprintf("(%d, 0)", id))
				}
				u.do("INSERT INTO " + prefix + name + " VALUES " + strings.Join(values, ", "))
			}
		}
		s := newTestServer(t, func(o *Options) {
			o.Drivers = append(o.Drivers, postgres.Driver(), postgres.ChangeDriver(), mysql.Driver(), mysql.ChangeDriver())
		})
		with := func(connector, name string) string {
			return fmt.Sprintf(" WITH (connector = '%s', url = '${upstream}', table = '%s')", connector, prefix+name)
		}
		source := func(name string) string { return "CREATE SOURCE " + name + with(u.connector+"-cdc", name) }
		c := s.connect()
		c.exec("CREATE SECRET upstream AS '" + u.url + "';" + source("debits") + ";" + source("credits"))
		c.exec(`CREATE MATERIALIZED VIEW debited AS SELECT sum(amount) AS amount FROM debits;
			CREATE MATERIALIZED VIEW credited AS SELECT id % 2 AS id, sum(amount)::bigint AS amount FROM credits GROUP BY 1`)
		u.do("INSERT INTO " + prefix + "totals VALUES (7, 7)")
		c.exec("CREATE SINK totals FROM credited" + strings.TrimSuffix(with(u.connector, "totals"), ")") + ", 'stale-rows' = 'delete')")
		transfers := 0
		during := func(action func()) {
			var writing sync.WaitGroup
			writing.Go(func() {
				for range 4 { // MySQL's snapshot locks the tables in the order of their names, and another order could deadlock.
					for _, text := range []string{"BEGIN", "UPDATE %scredits SET amount = amount + 1", "UPDATE %sdebits SET amount = amount - 1", "COMMIT"} {
						u.do(strings.Replace(text, "%s", prefix, 1))
					}
				}
			})
			action()
			transfers += 4
			for done := false; !done; {
				at, err := c.d.await(t.Context(), func(*snapshot) (bool, error) { return true, nil })
				at.release()
				if err != nil {
					t.Fatal(err)
				}
				seen := len(c.notices)
				got := strings.Split(c.exec("SELECT -d.amount, (SELECT sum(amount) FROM credited) FROM debited d")[0], "|")
				stale := slices.ContainsFunc(c.notices[seen:], func(text string) bool { return strings.Contains(text, "source credits is b") })
				if got[0] != got[1] && !stale {
					t.Fatalf("a read has a part of a transaction: %q", got)
				}
				if done = !stale && got[0] == fmt.Sprint(transfers*rows); !done {
					select {
					case <-at.superseded:
					case <-t.Context().Done():
					}
				}
			}
			writing.Wait()
		}
		during(func() {})
		during(func() { c = s.restart() })
		during(func() { c.exec(source("third")) })
		during(func() { c.exec("CREATE SOURCE twice" + with(u.connector+"-cdc", "credits")) })
		c.want("SELECT (SELECT sum(amount) FROM twice) - (SELECT sum(amount) FROM credits)", "0")
		during(func() {
			c.exec("BEGIN; DROP SOURCE debits, credits, third CASCADE; ROLLBACK; DROP SOURCE third, twice")
		})
		during(func() { c.exec("REFRESH SOURCE debits") })
		// The job must never append a new snapshot to the rows that it has.
		alter := map[string]string{"postgres": "ALTER COLUMN amount TYPE ", "mysql": "MODIFY amount "}[u.connector]
		u.do("ALTER TABLE " + prefix + "credits " + alter + "int")
		during(func() { c = s.restart() })
		c.want("SELECT (SELECT count(*) FROM debits), count(*) FROM credits", fmt.Sprint(rows, "|", rows))
		u.do("ALTER TABLE " + prefix + "credits " + alter + "numeric(10, 2)")
		c = s.restart()
		c.eventually("SELECT name, state, error LIKE '%has the type numeric%' FROM weir_catalog.objects WHERE kind = 'source'",
			"credits|blocked|true", "debits|ready|null")
		during(func() {
			c.exec("ALTER SOURCE credits RENAME TO former;" + source("credits"))
			c.exec("CREATE OR REPLACE MATERIALIZED VIEW credited AS SELECT id % 2 AS id, sum(amount)::bigint AS amount FROM credits GROUP BY 1")
			c.exec("DROP SOURCE former")
		})
		during(func() {
			c.exec("CREATE OR REPLACE SECRET upstream AS '" + strings.Replace(u.url, "127.0.0.1", "localhost", 1) + "'")
			c.noticed("sink totals continues from its position")
		})
		during(func() { c.exec("CREATE SOURCE third" + with(u.connector+"-cdc", "third")) })
		c.eventually("SELECT name FROM weir_catalog.objects WHERE state NOT IN ('', 'ready')")
		c.exec("CREATE TABLE written" + with(u.connector, "totals"))
		c.eventually("SELECT w.id, w.amount = c.amount FROM written w LEFT JOIN credited c USING (id)", "0|true", "1|true")
		slots := "SELECT count(*) FROM pg_replication_slots WHERE slot_name LIKE 'weir_" + c.d.unique + "%'"
		if u.count != nil && u.count(slots) != 1 {
			t.Errorf("the sources have %d slots", u.count(slots))
		}
		c.exec("DROP SOURCE debits, credits CASCADE")
		u.do("UPDATE " + prefix + "third SET amount = 1")
		c.eventually("SELECT count(*), sum(amount) FROM third", fmt.Sprint(rows, "|", rows))
		c.exec("DROP SOURCE third")
		awaitDeletions(c)
		if u.count != nil && u.count(slots) != 0 {
			t.Error("the slot is left")
		}
	})
}

// A source must not round the values of a column that was widened upstream, nor hold up the other sources of its connection.
func TestWidenedColumnBlocksItsSource(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		changes := [][3]string{{"int", "bigint", "50000000000"}, {"decimal(5, 2)", "decimal(10, 4)", "1.2345"}}
		alter := "ALTER COLUMN a TYPE "
		if u.connector == "mysql" {
			alter = "MODIFY a "
			changes = append(changes, [3]string{"date", "datetime", "'2020-01-02 10:11:12'"}, [3]string{"float", "double", "1.23456789012"})
		} else {
			changes[1][1] = "numeric" // It does not rewrite the table.
		}
		c := newTestServer(t, func(o *Options) { o.Drivers = append(o.Drivers, postgres.ChangeDriver(), mysql.ChangeDriver()) }).connect()
		c.exec("CREATE SECRET upstream AS '" + u.url + "'")
		prefix := fmt.Sprintf("widened_%d_", rand.Uint32())
		source := func(name, table string) {
			c.exec(fmt.Sprintf("CREATE SOURCE %s WITH (connector = '%s-cdc', url = '${upstream}', table = '%s')", name, u.connector, prefix+table))
		}
		create := func(name, typ string) {
			u.do("CREATE TABLE " + prefix + name + " (id int PRIMARY KEY, a " + typ + ")")
			t.Cleanup(func() { u.do("DROP TABLE " + prefix + name) })
			if u.connector == "postgres" {
				u.do("ALTER TABLE " + prefix + name + " REPLICA IDENTITY FULL")
			}
			source(name, name)
		}
		create("other", "int")
		for i, change := range changes {
			name := fmt.Sprint("s", i)
			create(name, change[0])
			u.do("ALTER TABLE " + prefix + name + " " + alter + change[1])
			u.do("INSERT INTO " + prefix + name + " VALUES (1, " + change[2] + ")")
			u.do(fmt.Sprintf("INSERT INTO %sother VALUES (%d, 0)", prefix, i))
			c.eventually("SELECT name, state, replace(error, '\"', '') LIKE '%column a %type%' FROM weir_catalog.objects WHERE kind = 'source'",
				"other|ready|null", name+"|blocked|true")
			c.eventually("SELECT count(*) FROM other", fmt.Sprint(i+1))
			source("wider", name)
			c.want("SELECT a FROM wider", strings.Trim(change[2], "'"))
			c.exec("DROP SOURCE wider, " + name)
		}
		c.exec("DROP SOURCE other")
		awaitDeletions(c)
	})
}

// awaitDeletions returns when the jobs of dropped objects, and their slots, have been deleted.
func awaitDeletions(c *testConn) {
	c.d.mu.Lock()
	waits := slices.Collect(maps.Values(c.d.mu.deleting))
	c.d.mu.Unlock()
	for _, deleted := range waits {
		<-deleted
	}
}
