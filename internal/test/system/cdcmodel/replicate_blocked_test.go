//go:build integration

package cdcmodel

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestReplicationOfBadValues(t *testing.T) {
	servers := findServers(t)
	for kind, to := range map[string]destination{"iceberg": lakeDestination(t, "iceberg", "public"),
		"mariadb": servers[mariadb].createDatabase(t, fmt.Sprint("bad_values_", os.Getpid())).destination(t)} {
		t.Run(kind, func(t *testing.T) {
			r := newReplication(t, servers[postgres], "bad_values_"+kind, to)
			r.do("CREATE TABLE a (id int PRIMARY KEY, due date); INSERT INTO a VALUES (1, '2030-01-02'), (2, 'infinity'); CREATE TABLE b (id int PRIMARY KEY)")
			r.restart("", "")
			r.says(`column "due"`, `id = "2"`, "'text-columns' = 'public.a.due'", "'bad-values.null-columns' = 'public.a.due'")
			r.do("UPDATE a SET due = '2031-01-31' WHERE id = 2")
			r.has("a", "due=2030-01-02 id=1", "due=2031-01-31 id=2")
			r.do("UPDATE a SET due = '-infinity' WHERE id = 1; DELETE FROM a WHERE id = 2; INSERT INTO b VALUES (1)")
			r.has("b", "id=1")
			r.has("a", "due=2030-01-02 id=1", "due=2031-01-31 id=2")
			r.restart("", "'bad-values.null-columns' = 'public.a.due'")
			r.has("a", "due= id=1")
			r.restart("", "'text-columns' = 'public.a.due'")
			r.has("a", "due=-infinity id=1")
			r.restart("", "'bad-values' = 'null'")
			r.has("a", "due= id=1")
		})
	}
}

func betweenPostgres(t *testing.T, name string) *replication {
	s := findServers(t)[postgres]
	return newReplication(t, s, name, s.createDatabase(t, fmt.Sprint(name, "_copy_", os.Getpid())).destination(t))
}

func TestReplicationBlocksOneTable(t *testing.T) {
	r := betweenPostgres(t, "blocks")
	r.do("CREATE TABLE a (id int PRIMARY KEY, v int); INSERT INTO a VALUES (1, 1), (2, 2); CREATE TABLE b (id int PRIMARY KEY)")
	r.restart("", "'scan.newly-added-table.enabled' = 'false'")
	r.has("a", "id=1 v=1", "id=2 v=2")
	unpublished := func() {
		if !await(func() bool { return len(r.do("SELECT FROM pg_publication_tables WHERE tablename = 'a'")) == 0 }) {
			t.Fatalf("the table is still published; the job's output:\n%s", r.job.output())
		}
	}
	r.do("ALTER TABLE a DROP CONSTRAINT a_pkey; INSERT INTO b VALUES (1)")
	r.says("public.a is not replicated until")
	r.has("b", "id=1")
	unpublished()
	r.do("DELETE FROM a WHERE id = 1")
	r.do("ALTER TABLE a ADD PRIMARY KEY (id, v)")
	r.has("a", "id=2 v=2")
	r.restart("EXCEPT 'a'", "")
	unpublished()
}

func TestReplicationOfInvalidBytes(t *testing.T) {
	s := findServers(t)[postgres]
	db := s.createDatabase(t, fmt.Sprint("ascii_", os.Getpid()), "ENCODING SQL_ASCII LOCALE 'C' TEMPLATE template0")
	r := &replication{db.connect(t), newJob(t, ""), db, lakeDestination(t, "iceberg", "public")}
	r.do(`CREATE DOMAIN area AS box; CREATE TABLE a (id int PRIMARY KEY, v text); CREATE TABLE b (id int PRIMARY KEY, boxes area[]);
		INSERT INTO a VALUES (1, 'é')`)
	r.restart("", "")
	r.has("a", "id=1 v=é")
	r.do(`INSERT INTO a VALUES (2, convert_from('\xe9', 'SQL_ASCII')); INSERT INTO b VALUES (1, '{(1,1),(0,0);(2,2),(1,1)}')`)
	r.says("public.a is not replicated until", `"\xe9"`)
	r.has("b", "boxes={(1,1),(0,0);(2,2),(1,1)} id=1")
	r.restart("", "'bad-values.null-columns' = 'a.v'")
	r.has("a", "id=1 v=é", "id=2 v=")
}

// TestReplicationOfOrdinarySchemas follows the advice of a dry run for tables like those of Rails and Odoo.
func TestReplicationOfOrdinarySchemas(t *testing.T) {
	r := betweenPostgres(t, "ordinary")
	r.do(`CREATE TABLE links (a int NOT NULL, b int NOT NULL, UNIQUE (a, b)); CREATE TABLE whole (LIKE links INCLUDING ALL);
		ALTER TABLE whole REPLICA IDENTITY FULL; INSERT INTO whole VALUES (1, 1), (2, 2); INSERT INTO links TABLE whole;
		CREATE TABLE events (LIKE links INCLUDING ALL) PARTITION BY LIST (a); CREATE TABLE events0 PARTITION OF events DEFAULT;
		CREATE TABLE actions (id int PRIMARY KEY); CREATE TABLE windows (PRIMARY KEY (id)) INHERITS (actions);
		INSERT INTO actions VALUES (1); INSERT INTO windows VALUES (2);
		CREATE EXTENSION citext; CREATE TABLE settings (id int); ALTER EXTENSION citext ADD TABLE settings;
		CREATE TABLE "User" ("ID" int PRIMARY KEY, mail text, password text, twice int GENERATED ALWAYS AS (2 * "ID") STORED);
		INSERT INTO "User" VALUES (21, 'a@b', 'secret')`)
	const lower = "'lower-case-names' = 'true'"
	const options = lower + ", 'exclude-columns' = 'User.password', 'hash-columns' = '*.mail'"
	r.restart("", options, "--dry-run")
	r.stops("2 tables cannot be replicated", "public.whole is replicated to whole, with the key (a, b)", "USING INDEX", "the extension citext")
	if len(r.do("SELECT FROM pg_publication")) > 0 {
		t.Error("the dry run has created a publication")
	}
	for _, m := range suggestedSQL.FindAllStringSubmatch(strings.ReplaceAll(r.job.output(), `", "`, `","`), -1) {
		r.do(m[1])
	}
	r.restart("", "'exclude-columns' = 'users.password'")
	r.stops("no column to exclude or hash matches users.password")
	r.restart("", options+", 'table-name' = 'c_{table}'")
	r.says("public.settings is left out")
	r.has("c_actions", "id=1")
	r.has("c_windows", "id=2")
	r.has("c_whole", "a=1 b=1", "a=2 b=2")
	r.do(`DELETE FROM whole WHERE a = 1; DELETE FROM links WHERE a = 2; ALTER TABLE "User" ALTER twice DROP EXPRESSION`)
	r.has("c_whole", "a=2 b=2")
	r.has("c_links", "a=1 b=1")
	r.has("c_user", fmt.Sprintf("id=21 mail=%x twice=42", sha256.Sum256([]byte("a@b"))))
	r.do(`ALTER TABLE "User" RENAME password TO digest`)
	r.says("public.User is not replicated until", "User.password")
	r.restart("", lower+", 'table-name' = 'c_{table}', 'exclude-columns' = 'User.digest'")
	r.has("c_user", "id=21 mail=a@b twice=42")
	r.restart("", lower+", 'table-name' = 'c_{table}'")
	r.has("c_user", "digest=secret id=21 mail=a@b twice=42")
}

func TestReplicationBlocksMySQLTables(t *testing.T) {
	servers := findServers(t)
	r := newReplication(t, servers[mysql], "blocks", servers[postgres].createDatabase(t, fmt.Sprint("from_mysql_", os.Getpid())).destination(t))
	for _, name := range []string{"a", "_a_new", "_whats_new"} {
		r.do("CREATE TABLE " + name + " (id int PRIMARY KEY)")
		r.do("INSERT INTO " + name + " VALUES (1), (2)")
	}
	r.job.sql = fmt.Sprintf("REPLICATE ALL TABLES FROM (connector = 'mysql', url = '%s') TO (%s)", &r.source.url, r.to.options)
	r.job.start(1)
	r.says("_a_new is left out")
	r.has("a", "id=1", "id=2")
	r.do("ALTER TABLE a ADD CONSTRAINT fk FOREIGN KEY (id) REFERENCES _whats_new (id) ON DELETE CASCADE")
	r.says("a is not replicated until")
	r.do("DELETE FROM _whats_new WHERE id = 1")
	r.has("_whats_new", "id=2")
	r.do("ALTER TABLE a DROP FOREIGN KEY fk")
	r.has("a", "id=2")
	r.do("SET SESSION explicit_defaults_for_timestamp = 0, SESSION timestamp = 1000000000, SESSION sql_mode = ''")
	r.do("ALTER TABLE a ADD ts timestamp")
	r.has("a", "id=2 ts="+servers[postgres].connect(t).value("SELECT to_timestamp(1000000000)"))
	r.do("UPDATE a SET ts = 0")
	r.says(`column "ts" of table`)
	r.do("DELETE FROM a")
	r.has("a")
}
