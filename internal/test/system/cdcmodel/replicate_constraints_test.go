//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// unprivileged returns a replication whose target's user may not disable foreign keys, and a superuser's connection to the target.
func unprivileged(t *testing.T, name string) (*replication, *connection) {
	s := findServers(t)[postgres]
	db := s.createDatabase(t, fmt.Sprint(name, "_copy_", os.Getpid()))
	target := db.connect(t)
	target.do("GRANT ALL ON SCHEMA public TO pg_database_owner")
	to := db.destination(t)
	limited := db.url
	query := limited.Query()
	query.Set("role", "pg_database_owner")
	limited.RawQuery = query.Encode()
	to.options = fmt.Sprintf("connector = 'postgres', url = '%s'", &limited)
	return newReplication(t, s, name, to), target
}

func (r *replication) blockedNothing() {
	r.t.Helper()
	if strings.Contains(r.job.output(), "is not replicated") {
		r.t.Fatalf("a table was blocked:\n%s", r.job.output())
	}
}

func TestReplicationOrdersByForeignKeys(t *testing.T) {
	t.Parallel()
	r, target := unprivileged(t, "ordered")
	r.do(`CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (LIKE a INCLUDING ALL); CREATE TABLE c (LIKE a INCLUDING ALL)`)
	r.restart("", "")
	for _, table := range []string{"a", "b", "c"} {
		r.has(table)
	}
	target.do(`ALTER TABLE a ADD FOREIGN KEY (v) REFERENCES c; ALTER TABLE b ADD FOREIGN KEY (v) REFERENCES a ON DELETE CASCADE, ADD own int;
		ALTER TABLE c ADD FOREIGN KEY (v) REFERENCES c ON DELETE CASCADE`)
	r.do("INSERT INTO c VALUES (1, 1); INSERT INTO a VALUES (1, 1); INSERT INTO b VALUES (1, 1)")
	r.has("b", "id=1 own= v=1")
	target.do("UPDATE b SET own = 7") // A cascade would lose it.
	r.do("UPDATE c SET id = 2, v = 3; INSERT INTO c VALUES (3, 3); UPDATE a SET id = 2, v = 2; UPDATE b SET v = 2")
	r.has("b", "id=1 own=7 v=2")
	r.do("UPDATE c SET id = 4, v = 4 WHERE id = 3; UPDATE c SET v = 4")
	r.has("c", "id=2 v=4", "id=4 v=4")
	r.do("TRUNCATE a, b, c; INSERT INTO c VALUES (5, 5); INSERT INTO a VALUES (5, 5)")
	r.has("a", "id=5 v=5")
	r.has("b")
	r.blockedNothing()

	// The violation of a deferred key names the child, which this checkpoint does not write.
	target.do("ALTER TABLE a ALTER CONSTRAINT a_v_fkey DEFERRABLE")
	r.do("DELETE FROM c; INSERT INTO b VALUES (6, 5)")
	r.says("public.c is not replicated until", "a_v_fkey")
	r.has("b", "id=6 own= v=5")
}

func TestReplicationWithTargetConstraints(t *testing.T) {
	t.Parallel()
	servers := findServers(t)
	for kind, s := range servers {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			db := s.createDatabase(t, fmt.Sprint("constraints_", os.Getpid()))
			target := db.connect(t)
			r := newReplication(t, servers[postgres], "constraints_"+string(kind), db.destination(t))
			r.do(`CREATE TABLE a (id int, k int DEFAULT 0, v int, big text, PRIMARY KEY (id, k)); ALTER TABLE a ALTER big SET STORAGE EXTERNAL;
				CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1, 0, 1, repeat('x', 3000)), (2, 0, 2, 'y'), (3, 0, 3, 'z')`)
			big := "big=" + strings.Repeat("x", 3000)
			r.restart("", "")
			r.has("a", big+" id=1 k=0 v=1", "big=y id=2 k=0 v=2", "big=z id=3 k=0 v=3")
			target.do("CREATE UNIQUE INDEX by_v ON a (v)")
			target.do("ALTER TABLE a ADD own int, ADD CONSTRAINT small CHECK (id < 100)")
			target.do("UPDATE a SET own = id")

			// Rows exchange unique values, in the log, which omits the large value, and in a reload.
			r.do("UPDATE a SET v = 3 - v WHERE id < 3; UPDATE a SET id = 4 WHERE id = 3")
			r.has("a", big+" id=1 k=0 own=1 v=2", "big=y id=2 k=0 own=2 v=1", "big=z id=4 k=0 own= v=3")
			r.blockedNothing()
			r.job.signal(syscall.SIGTERM)
			r.do("ALTER TABLE a DROP big; UPDATE a SET v = 3 - v; DELETE FROM a WHERE id = 4")
			r.restart("", "'resync' = 'a'")
			r.has("a", "id=1 k=0 own=1 v=1", "id=2 k=0 own=2 v=2")
			r.blockedNothing()

			// A rejected row blocks its table, across a restart and a rename, until the target accepts it.
			r.do("INSERT INTO a VALUES (100, 0, 100); INSERT INTO b VALUES (1)")
			r.says("public.a is not replicated until", "small")
			r.has("b", "id=1")
			r.job.signal(os.Kill)
			r.do("DELETE FROM a WHERE id = 2; ALTER TABLE a RENAME v TO w; INSERT INTO b VALUES (2)")
			r.restart("", "")
			r.says("public.a is not replicated until")
			r.has("b", "id=1", "id=2")
			if n := target.value("SELECT sum(id) FROM a"); n != "3" || strings.Contains(r.job.output(), "is replicated again") {
				t.Fatalf("the blocked table has keys with the sum %s; the job's output:\n%s", n, r.job.output())
			}
			target.do("ALTER TABLE a DROP CONSTRAINT small")
			r.has("a", "id=1 k=0 own=1 w=1", "id=100 k=0 own= w=100")
			r.says("public.a is replicated again")
			r.do("DELETE FROM a WHERE id = 100")
			r.has("a", "id=1 k=0 own=1 w=1")
			checkIndex(target, db, "by_v")

			// A column is renamed while the table's definition blocks it.
			r.do("ALTER TABLE a REPLICA IDENTITY NOTHING; INSERT INTO b VALUES (3)")
			r.says("REPLICA IDENTITY")
			r.do("ALTER TABLE a RENAME w TO x; ALTER TABLE a REPLICA IDENTITY DEFAULT")
			r.has("a", "id=1 k=0 own=1 x=1")
			checkIndex(target, db, "by_v")
		})
	}
}
