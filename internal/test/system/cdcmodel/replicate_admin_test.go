//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// replication is a REPLICATE of a PostgreSQL database, which a test edits and restarts.
type replication struct {
	*connection
	job    *job
	source *server
	to     destination
}

func newReplication(t *testing.T, s *server, name string, to destination) *replication {
	db := s.createDatabase(t, fmt.Sprintf("%s_%d", name, os.Getpid()))
	return &replication{db.connect(t), newJob(t, ""), db, to}
}

// restart runs the job with an EXCEPT clause and with options, either of which may be empty.
func (r *replication) restart(except, with string, flags ...string) {
	r.job.signal(syscall.SIGTERM)
	if with != "" {
		with = "WITH (" + with + ")"
	}
	r.job.sql = fmt.Sprintf("REPLICATE ALL TABLES %s FROM (connector = 'postgres', url = '%s', slot = '%s') TO (%s) %s",
		except, &r.source.url, r.source.database(), r.to.options, with)
	r.job.start(2, flags...)
}

// has waits until a table of the target has some rows, which are written as by rowTexts.
func (r *replication) has(table string, want ...string) {
	r.t.Helper()
	var got []string
	var err error
	equal := func() bool { return err == nil && slices.Equal(got[1:], want) }
	await(func() bool {
		got, err = r.to.read(table)
		if !equal() {
			throttle(r.t, 4)
		}
		return equal() || r.job.ended()
	})
	if !equal() {
		r.t.Fatalf("%s has %q (%v), want %q; the job's output:\n%s", table, got, err, want, r.job.output())
	}
}

// says waits until the running job has logged some texts.
func (r *replication) says(parts ...string) {
	r.t.Helper()
	for _, part := range parts {
		if !await(func() bool { return r.job.ended() || strings.Contains(r.job.output(), part) }) || r.job.ended() {
			r.t.Fatalf("the job has ended, or its output lacks %q:\n%s", part, r.job.output())
		}
	}
}

func (r *replication) stops(parts ...string) {
	r.t.Helper()
	if !await(r.job.ended) {
		r.t.Fatalf("the job has not stopped; its output:\n%s", r.job.output())
	}
	for _, part := range parts {
		if output := r.job.output(); !strings.Contains(output, part) {
			r.t.Fatalf("the job's output lacks %q:\n%s", part, output)
		}
	}
}

// TestReplicationAdministration follows the remedies of a replication's stops, for each target that has tables.
func TestReplicationAdministration(t *testing.T) {
	servers := findServers(t)
	for _, kind := range []string{"postgres", "mariadb", "iceberg", "delta"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			if s := servers[flavour(kind)]; s != nil {
				db := s.createDatabase(t, fmt.Sprint("administered_", os.Getpid()))
				c := db.connect(t)
				administer(newReplication(t, servers[postgres], "to_"+kind, db.destination(t)), func(table string) { c.do("DROP TABLE " + table) })
				return
			}
			to := lakeDestination(t, kind, "public")
			administer(newReplication(t, servers[postgres], "to_"+kind, to), func(table string) {
				if err := os.RemoveAll(filepath.Join(to.dir, "public", table)); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func administer(r *replication, drop func(table string)) {
	r.do("CREATE TABLE a (id int PRIMARY KEY, v int, w int); CREATE TABLE log (v int); CREATE TABLE other (v int); INSERT INTO a VALUES (1, 1, 1)")
	r.restart("", "")
	r.stops("2 tables cannot be replicated", "ALTER TABLE public.log REPLICA IDENTITY FULL", "public.other", "EXCEPT")
	r.do("ALTER TABLE log REPLICA IDENTITY FULL")
	r.restart("EXCEPT 'other'", "'schema.change.behavior' = 'exception'")
	r.has("a", "id=1 v=1 w=1")
	r.has("log")

	// A table without a key keeps its duplicates.
	r.do("INSERT INTO log VALUES (1), (1), (2)")
	r.has("log", "v=1", "v=1", "v=2")
	r.do("DELETE FROM log WHERE v = 2")
	r.has("log", "v=1", "v=1")

	r.do("ALTER TABLE a DROP w; INSERT INTO a VALUES (2, 2)")
	r.stops(`column "w" was dropped`, "'schema.change.behavior' = 'evolve'")
	r.has("a", "id=1 v=1 w=1")
	r.do("ALTER TABLE other ADD PRIMARY KEY (v); INSERT INTO other VALUES (7)")
	r.restart("", "'schema.change.behavior' = 'lenient'")
	r.has("a", "id=1 v=1 w=1", "id=2 v=2 w=")
	r.has("other", "v=7")

	drop("a")
	r.do("INSERT INTO a VALUES (3, 3); INSERT INTO log VALUES (3)")
	r.says("public.a is not replicated until", "public.a is replicated again")
	r.has("a", "id=1 v=1", "id=2 v=2", "id=3 v=3")
	r.has("log", "v=1", "v=1", "v=3")

	// A start from scratch replaces the job's own rows, whatever has happened to the source.
	r.job.signal(os.Kill)
	r.do("DELETE FROM a WHERE id = 1; ALTER TABLE a DROP CONSTRAINT a_pkey, ALTER v TYPE text, ADD PRIMARY KEY (v); TRUNCATE other")
	r.restart("", "", "--fresh")
	r.has("a", "id=2 v=2", "id=3 v=3")
	r.has("other")
	r.do("INSERT INTO log VALUES (4); UPDATE a SET id = 2")
	r.has("log", "v=1", "v=1", "v=3", "v=4")
	r.has("a", "id=2 v=2", "id=2 v=3")

	// Another job does so only if it is told to.
	r.job.signal(os.Kill)
	r.dropSlots(r.source.database())
	r.do("DROP PUBLICATION " + r.source.database() + "; DELETE FROM log WHERE v = 1")
	r.job = newJob(r.t, "")
	r.restart("", "", "--job", "second")
	r.stops("rows that this job has not written", "'stale-rows' = 'delete'")
	r.has("log", "v=1", "v=1", "v=3", "v=4")
	r.restart("", "'stale-rows' = 'delete'", "--job", "second")
	r.has("log", "v=3", "v=4")
}

func TestReplicationIntoPreparedTable(t *testing.T) {
	servers := findServers(t)
	db := servers[mariadb].createDatabase(t, fmt.Sprint("prepared_", os.Getpid()))
	r, target := newReplication(t, servers[postgres], "prepared", db.destination(t)), db.connect(t)
	r.do("CREATE TABLE a (id text PRIMARY KEY, n int, v numeric(5,2)); INSERT INTO a VALUES ('a', 1, 1.55), ('A', 2, 0)")
	target.do("CREATE TABLE a (id varchar(50) PRIMARY KEY, n bigint, v decimal(5,1), own int, INDEX (n))")
	r.restart("", "")
	r.stops(`column "id"`, "give it the type varchar(736) utf8mb4_nopad_bin")
	target.do("ALTER TABLE a MODIFY id varchar(736) COLLATE utf8mb4_nopad_bin")
	r.restart("", "")
	r.stops(`column "v"`, "give it the type decimal(5,2)")
	target.do("ALTER TABLE a MODIFY v decimal(5,2)")
	r.restart("", "")
	r.has("a", "id=A n=2 own= v=0.00", "id=a n=1 own= v=1.55")
}

// TestReplicationOfUnseenColumn has a column that exists only while the job is down, and whose name a later column has.
func TestReplicationOfUnseenColumn(t *testing.T) {
	servers := findServers(t)
	r := newReplication(t, servers[postgres], "unseen", servers[mysql].createDatabase(t, fmt.Sprint("unseen_", os.Getpid())).destination(t))
	r.do(`CREATE TABLE a (id int PRIMARY KEY, j jsonb, last int); ALTER TABLE a DROP last; INSERT INTO a VALUES (1, '1234567890123456789012.5')`)
	r.restart("", "")
	r.has("a", "id=1 j=1234567890123456789012.5")
	r.do("ALTER TABLE a DROP j, ADD v int; UPDATE a SET v = 2")
	r.has("a", "id=1 v=2")
	if strings.Contains(r.job.output(), "dropped again") {
		t.Errorf("a column that was dropped before the job began has caused a backfill:\n%s", r.job.output())
	}
	r.job.signal(syscall.SIGTERM)
	r.do("ALTER TABLE a ADD x int; UPDATE a SET x = 3")
	r.do("ALTER TABLE a DROP x, ADD x int; INSERT INTO a (id) VALUES (2)")
	r.restart("", "")
	r.has("a", "id=1 v=2 x=", "id=2 v= x=")
}

// TestReplicationAltersInstantly checks that MySQL does not rebuild a table, which would give it a new id.
func TestReplicationAltersInstantly(t *testing.T) {
	servers := findServers(t)
	db := servers[mysql].createDatabase(t, fmt.Sprint("instant_", os.Getpid()))
	r, target := newReplication(t, servers[postgres], "instant", db.destination(t)), db.connect(t)
	r.do("CREATE TABLE a (id int PRIMARY KEY, v int, w int); INSERT INTO a VALUES (1, 2, 3)")
	r.restart("", "")
	r.has("a", "id=1 v=2 w=3")
	id := "SELECT table_id FROM information_schema.innodb_tables WHERE name = '" + db.database() + "/a'"
	before := target.value(id)
	r.do("ALTER TABLE a ADD x int; UPDATE a SET x = 4")
	r.has("a", "id=1 v=2 w=3 x=4")
	r.do("ALTER TABLE a RENAME v TO u; UPDATE a SET x = 5")
	r.has("a", "id=1 u=2 w=3 x=5")
	r.do("ALTER TABLE a DROP w; UPDATE a SET x = 6")
	r.has("a", "id=1 u=2 x=6")
	if after := target.value(id); after != before {
		t.Errorf("the table's id has changed from %s to %s", before, after)
	}
}

// TestReplicationNoticesOtherWriters deletes rows from lake tables with their formats' own libraries.
func TestReplicationNoticesOtherWriters(t *testing.T) {
	servers := findServers(t)
	for format, script := range map[string]string{
		"delta": "import deltalake; deltalake.DeltaTable(sys.argv[1]).delete()",
		"iceberg": `import glob, os, shutil
from pyiceberg.catalog.sql import SqlCatalog
catalog = SqlCatalog("c", uri="sqlite:///:memory:")
catalog.create_namespace("n")
metadata = sys.argv[1] + "/metadata/v%d.metadata.json"
last = max(int(os.path.basename(p)[1:].split(".")[0]) for p in glob.glob(sys.argv[1] + "/metadata/v*.metadata.json"))
table = catalog.register_table("n.a", metadata % last)
table.delete()
shutil.copy(table.metadata_location.removeprefix("file://"), metadata % (last + 1))`,
	} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			r := newReplication(t, servers[postgres], "others_"+format, lakeDestination(t, format, "public"))
			r.do("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2)")
			r.restart("", "")
			r.has("a", "id=1", "id=2")
			r.job.signal(syscall.SIGTERM)
			out, err := exec.Command(os.Getenv("WEIR_LAKE"), "-c", "import sys\n"+script, filepath.Join(r.to.dir, "public", "a")).CombinedOutput()
			if err != nil {
				t.Fatalf("running the Python of WEIR_LAKE, which make integration sets: %v: %s", err, out)
			}
			r.do("INSERT INTO a VALUES (3)")
			r.restart("", "")
			r.stops("has changed", "'resync' = 'public.a'")
			r.restart("", "'resync' = 'public.a'")
			r.has("a", "id=1", "id=2", "id=3")
		})
	}
}
