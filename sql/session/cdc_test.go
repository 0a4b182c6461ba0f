//go:build integration

package session

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sharedTables are tables that a job reads from one source.
type sharedTables struct {
	database
	t      *testing.T
	shared string // the option that names the source
}

func newSharedTables(t *testing.T, d database) *sharedTables {
	name := fmt.Sprintf("shared_%d", rand.Uint32())
	if d.connector == "mysql" {
		return &sharedTables{d, t, "'shared-source' = '" + name + "'"}
	}
	t.Cleanup(func() {
		d.do("SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots WHERE slot_name = '" + name + "' AND active")
		d.do("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '" + name + "'; DROP PUBLICATION IF EXISTS " + name)
	})
	return &sharedTables{d, t, "slot = '" + name + "'"}
}

// add creates a table, and returns its name and the end of its definition, without the closing parenthesis.
func (s *sharedTables) add(columns string, fullIdentity bool) (name, with string) {
	name, options := s.table(s.t, columns)
	if s.connector == "postgres" && fullIdentity {
		s.do("ALTER TABLE " + name + " REPLICA IDENTITY FULL")
	}
	return name, " WITH (connector = '" + s.connector + "-cdc', " + options + ", " + s.shared
}

func (s *sharedTables) job() *liveJob {
	j := newLiveJob(s.t)
	j.sources = withServers().Drivers
	return j
}

// TestSharedSource moves money between two tables. Every checkpoint must have the same total, also across restarts.
func TestSharedSource(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		s := newSharedTables(t, d)
		a, withA := s.add("id int PRIMARY KEY, cents int", true)
		b, withB := s.add("id int PRIMARY KEY, note text, cents int", false)
		d.do("INSERT INTO " + a + " VALUES (1, 500), (2, 500)")
		d.do("INSERT INTO " + b + " VALUES (1, 'x', 0), (2, 'y', 0)")
		tables := "CREATE TABLE a" + withA + "); CREATE TABLE b (id int PRIMARY KEY, cents int)" + withB + ", 'changelog-mode' = 'upsert');"
		job := tables + updating("total bigint, moved bigint") + "SELECT sum(a.cents + b.cents), sum(b.cents) FROM a JOIN b USING (id)"
		j := s.job()
		for moved := 0; moved < 120; {
			j.start(job, 1+moved%3)
			j.await(fmt.Sprint("1000|", moved))
			for range 40 {
				moved++
				d.do("BEGIN")
				d.do(fmt.Sprintf("UPDATE %s SET cents = cents - 1 WHERE id = %d", a, 1+moved%2))
				d.do(fmt.Sprintf("UPDATE %s SET cents = cents + 1 WHERE id = %d", b, 1+moved%2))
				d.do("COMMIT")
				if rows := j.rows(); len(rows) != 1 || !strings.HasPrefix(rows[0], "1000|") {
					t.Fatalf("a checkpoint has the result %q", rows)
				}
			}
		}
		j.await("1000|120")
		j.stop()

		for edited, want := range map[string]string{
			strings.Replace(job, "'upsert'", "'upsert', 'skip-alter' = 'true'", 1): "differ in the option 'skip-alter'",
			strings.Replace(job, "'upsert'", "'upsert', 'bad-values' = 'null'", 1): "differ in the option 'bad-values'",
			strings.Replace(job, withB, withA, 1):                                  "has two different definitions",
		} {
			s.job().rejects(edited, "cannot share its source", want)
		}
	})
}

// TestSharedSourceEdits reorders, removes and adds the tables of a source.
func TestSharedSourceEdits(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		s, definitions, names := newSharedTables(t, d), "", map[string]string{}
		for _, alias := range []string{"a", "b", "c"} {
			name, with := s.add("id int PRIMARY KEY", true)
			names[alias], definitions = name, definitions+"CREATE TABLE "+alias+with+");"
			d.do("INSERT INTO " + name + " VALUES (0)")
		}
		j, allow, next := s.job(), false, 0
		j.configure = func(n *Session) { n.AllowDroppedState = allow }
		job := func(aliases ...string) string {
			var branches []string
			for _, alias := range aliases {
				branches = append(branches, fmt.Sprintf("SELECT '%s', id FROM %[1]s", alias))
			}
			return definitions + updating("k text PRIMARY KEY, id int") + strings.Join(branches, " UNION ALL ")
		}
		// run changes all tables while the job is stopped, and reports whether the job has then taken a new snapshot.
		run := func(aliases ...string) (snapshot bool) {
			j.stop()
			j.notes, next = nil, next+1
			for _, name := range names {
				d.do(fmt.Sprintf("UPDATE %s SET id = %d", name, next))
			}
			var want []string
			for _, alias := range aliases {
				want = append(want, fmt.Sprint(alias, "|", next))
			}
			j.start(job(aliases...), 2)
			j.until(fmt.Sprint(want), func() bool {
				rows := j.rows()
				return !slices.ContainsFunc(want, func(row string) bool { return !slices.Contains(rows, row) })
			})
			j.stop()
			return strings.Contains(strings.Join(j.notes, "\n"), "is read again")
		}
		run("a", "b")
		if run("b", "a") {
			t.Errorf("reordering has taken a snapshot: %q", j.notes)
		}
		j.rejects(job("b", "a", "c"), "is read again", "--allow-dropped-state") // The materializer needs all of its input.
		allow = true
		if !run("b", "a", "c") {
			t.Errorf("adding has taken no snapshot: %q", j.notes)
		}
		j.await("a|3", "b|3", "c|3")
	})
}

// TestSharedSourceRemoval removes the table whose scan holds the source's position. Another table then continues from it.
func TestSharedSourceRemoval(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		s := newSharedTables(t, d)
		a, withA := s.add("id int PRIMARY KEY", true)
		b, withB := s.add("id int PRIMARY KEY", true)
		d.do("INSERT INTO " + a + " VALUES (1)")
		d.do("INSERT INTO " + b + " VALUES (2)")
		const appended = ", 'changelog-mode' = 'append');"
		job := "CREATE TABLE a (id int)" + withA + appended + "CREATE TABLE b (id int)" + withB + appended + appending("id int")
		for _, tables := range []string{job, strings.Replace(job, "'append'", "'append', 'skip-alter' = 'true'", 1)} { // These cannot share.
			tables, _, _ = strings.Cut(tables, "CREATE TABLE o")
			gives(t, tables+"SELECT a.id + b.id FROM a, b LIMIT 1", "3")
		}
		j := s.job()
		j.start(job+"TABLE a UNION ALL TABLE b", 2)
		j.await("1", "2")
		j.stop()
		d.do("INSERT INTO " + b + " VALUES (3)")
		j.configure = func(n *Session) { n.AllowDroppedState = true }
		j.start(job+"TABLE b", 2)
		j.await("1", "2", "3") // A new snapshot would repeat 2.
	})
}

func TestChangeHistory(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		s := newSharedTables(t, d)
		name, with := s.add("id int PRIMARY KEY, v int", true)
		d.do("INSERT INTO " + name + " VALUES (1, 10)")
		const metadata = "kind text METADATA FROM 'row_kind', op_ts timestamptz METADATA, position text METADATA"
		history := "CREATE TABLE h (id int, v int, " + metadata + ")" + with + ", 'changelog-mode' = 'append');"
		j := s.job()
		j.start(history+appending("kind text, id int, v int, recent boolean, position text")+
			"SELECT kind, id, v, op_ts BETWEEN TIMESTAMPTZ '2020-01-01' AND TIMESTAMPTZ '2200-01-01', position FROM h", 1)
		j.await("+I|1|10|true|NULL")
		d.do("UPDATE " + name + " SET v = 11")
		d.do("DELETE FROM " + name)
		j.until("the deletion", func() bool { return len(j.changes()) == 4 })
		m := regexp.MustCompile(`^\+\+I\|1\|10\|true\|NULL \+-U\|1\|10\|true\|(\S+\d\S*) \+\+U\|1\|11\|true\|(\S+) \+-D\|1\|11\|true\|(\S+\d\S*)$`).
			FindStringSubmatch(strings.Join(j.changes(), " "))
		if m == nil || m[1] != m[2] || m[2] == m[3] {
			t.Errorf("the history is %q", j.changes())
		}
		t.Log(j.changes())

		for definition, want := range map[string]string{
			"(id int, " + metadata + ")" + with:                                 "must be 'upsert' or 'append'",
			"(id int, lsn text METADATA)" + with:                                "use one of row_kind, op_ts, position",
			"(id int)" + with + ", 'changelog-mode' = 'upsert'":                 "requires a primary key",
			"(id int PRIMARY KEY)" + with + ", 'changelog-mode' = 'append'":     "remove the primary key",
			"(id int PRIMARY KEY)" + with + ", 'changelog-mode' = 'retraction'": "must be 'all', 'upsert' or 'append'",
		} {
			gives(t, "CREATE TABLE h "+definition+"); TABLE h", "error: "+want)
		}
	})
}

// TestUpserts compares an upsert table with its source under random changes and restarts. In PostgreSQL the table has the default
// replica identity, and some values are stored out of line.
func TestUpserts(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		s, r := newSharedTables(t, d), rand.New(rand.NewPCG(36, 4))
		name, with := s.add("k varchar(5), id int, n int, body text, PRIMARY KEY (id, k)", false)
		with += ", 'changelog-mode' = 'upsert'"
		const columns = "CREATE TABLE t (k text, id int, n int, body text, size AS length(body), PRIMARY KEY (k, id) NOT ENFORCED)"
		query := ");" + updating("k text, id int, n int, size int") + "SELECT k, id, n, size FROM t"
		insert := func(id int) {
			d.do(fmt.Sprintf("INSERT INTO %s VALUES ('%c', %d, 0, repeat('x', %d))", name, 'a'+id%2, id, 10+id%3*3000))
		}
		j := s.job()
		if d.connector == "postgres" {
			d.do("ALTER TABLE " + name + " ALTER body SET STORAGE EXTERNAL")
			insert(1)
			gives(t, "CREATE TABLE t (k text, n int PRIMARY KEY)"+with+"); TABLE t", `error: the WAL identifies its rows by`)
			j.start(columns+with+query, 2)
			j.await("b|1|0|3010")
			d.do("UPDATE " + name + " SET n = 1")
			<-j.ended
			if !strings.Contains(fmt.Sprint(j.err), "add 'unchanged-values' = 'reselect'") {
				t.Fatalf("an unchanged value gives %v", j.err)
			}
			with += ", 'unchanged-values' = 'reselect'"
		}
		for round, next := 0, 2; round < 3; round++ {
			j.start(columns+with+query, 1+round)
			for range 60 {
				some := fmt.Sprintf(" WHERE id %% 7 = %d", r.IntN(7))
				switch r.IntN(8) {
				case 0, 1, 2:
					insert(next)
					next++
				case 3:
					d.do("DELETE FROM " + name + some)
				case 4:
					d.do("UPDATE " + name + " SET k = CASE k WHEN 'a' THEN 'b' ELSE 'a' END" + some)
				case 5:
					d.do(fmt.Sprintf("UPDATE %s SET body = repeat('y', %d)%s", name, r.IntN(6000), some))
				default:
					d.do("UPDATE " + name + " SET n = n + 1" + some)
				}
			}
			want, err := ask(t, fmt.Sprintf("CREATE TABLE t WITH (connector = '%s', url = '%s', table = '%s'); SELECT k, id, n, length(body) FROM t",
				d.connector, d.url, name), withServers())
			if err != nil || len(want) < 3 {
				t.Fatalf("the table has the rows %q: %v", want, err)
			}
			j.await(want...)
		}
	})
}

// TestStaleRowsAfterEdits removes a target and adds it again, and then reorders the statements before a fresh start.
func TestStaleRowsAfterEdits(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		const columns = "id int PRIMARY KEY"
		s := newSharedTables(t, d)
		a, withA := s.add(columns, true)
		b, withB := s.add(columns, true)
		_, copyOfA := s.table(t, columns)
		_, copyOfB := s.table(t, columns)
		d.do("INSERT INTO " + a + " VALUES (1), (2), (3)")
		d.do("INSERT INTO " + b + " VALUES (1), (2), (3), (4)")
		targets := fmt.Sprintf(`CREATE TABLE x (%s) WITH (connector = '%s', %s); CREATE TABLE y (%[1]s) WITH (connector = '%[2]s', %[4]s);
			CREATE TABLE z (%[1]s) WITH (connector = 'iceberg', path = '%[5]s');`, columns, d.connector, copyOfA, copyOfB, t.TempDir())
		const ofA, ofB = "INSERT INTO x TABLE a;", "INSERT INTO y TABLE b; INSERT INTO z TABLE b;"
		j := s.job()
		run := func(inserts, want string, fresh bool) {
			t.Helper()
			j.configure = func(n *Session) { n.Job, n.AllowDroppedState, n.Fresh = "copy", true, fresh }
			j.start("CREATE TABLE a"+withA+"); CREATE TABLE b"+withB+");"+targets+"EXECUTE STATEMENT SET BEGIN "+inserts+" END", 2)
			j.until("the sums "+want, func() bool {
				got, _ := ask(t, targets+"SELECT (SELECT sum(id) FROM x), (SELECT sum(id) FROM y), (SELECT sum(id) FROM z)", withServers())
				return strings.Contains(fmt.Sprint(got), want)
			})
			j.stop()
		}
		run(ofA+ofB, "6|10|10", false)
		d.do("DELETE FROM " + a + " WHERE id = 1")
		run(ofA, "5|10|10", false)
		d.do("DELETE FROM " + b + " WHERE id = 1")
		run(ofA+ofB, "5|9|9", false)
		d.do("DELETE FROM " + a + " WHERE id = 2")
		d.do("DELETE FROM " + b + " WHERE id = 2")
		run(ofB+ofA, "3|7|7", true)
		d.do("DELETE FROM " + b + " WHERE id = 3")
		run(ofA+ofB, "3|4|4", true)
	})
}

// TestSharedSourceAddition adds a table to a source, removes it, and adds it again. The other table is read only once.
func TestSharedSourceAddition(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		s := newSharedTables(t, d)
		a, withA := s.add("id int PRIMARY KEY", true)
		b, withB := s.add("id int PRIMARY KEY", true)
		d.do("INSERT INTO " + a + " VALUES (1)")
		d.do("INSERT INTO " + b + " VALUES (2)")
		const appended = ", 'changelog-mode' = 'append');"
		job := "CREATE TABLE a (id int)" + withA + appended + "CREATE TABLE b (id int)" + withB + appended + appending("id int")
		j := s.job()
		run := func(query string, want ...string) {
			j.start(job+query, 2)
			j.await(want...)
			j.stop()
		}
		run("TABLE a", "1")
		run("TABLE b UNION ALL TABLE a", "1", "2")
		d.do("INSERT INTO " + b + " VALUES (3)")
		j.configure = func(n *Session) { n.AllowDroppedState = true }
		run("TABLE b", "1", "2", "3")
		run("TABLE a UNION ALL TABLE b", "1", "1", "2", "3")
	})
}

// TestSharedSourceColumn reads another column of one table of a join. The keyed target must never lack the row meanwhile.
func TestSharedSourceColumn(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		s := newSharedTables(t, d)
		a, withA := s.add("id int PRIMARY KEY", true)
		b, withB := s.add("id int PRIMARY KEY", true)
		d.do("INSERT INTO " + a + " VALUES (1)")
		d.do("INSERT INTO " + b + " VALUES (1)")
		job := func(value string) string {
			return "CREATE TABLE a" + withA + "); CREATE TABLE b" + withB + ");" + updating("k text PRIMARY KEY, v int") +
				"SELECT 'k', " + value + " FROM (SELECT id, count(*)::int AS n FROM a GROUP BY id) AS c JOIN b USING (id)"
		}
		j := s.job()
		j.start(job("n"), 2)
		j.await("k|1")
		j.stop()
		d.do("ALTER TABLE " + b + " ADD v int DEFAULT 7")
		j.configure = func(n *Session) { n.AllowDroppedState = true }
		j.start(job("n + v"), 2)
		j.until("the new column", func() bool {
			rows := j.rows()
			if len(rows) == 0 {
				t.Fatal("a checkpoint has preceded the snapshot")
			}
			return slices.Equal(rows, []string{"k|8"})
		})
		j.stop()
		if notes := strings.Join(j.notes, "\n"); strings.Contains(notes, "because another table") {
			t.Errorf("the other table was read again: %s", notes)
		}
	})
}
