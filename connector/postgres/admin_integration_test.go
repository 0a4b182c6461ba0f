//go:build integration

package postgres_test

import (
	"strings"
	"testing"
)

const (
	// inSchema publishes t without naming it.
	inSchema  = "CREATE PUBLICATION $name FOR TABLES IN SCHEMA $name WITH (publish_via_partition_root = true);"
	likeT     = "CREATE TABLE n (LIKE t INCLUDING ALL); ALTER TABLE n REPLICA IDENTITY FULL;"
	attachN   = "ALTER TABLE t ATTACH PARTITION n FOR VALUES FROM (300) TO (400);"
	createT4  = "CREATE TABLE t4 PARTITION OF t FOR VALUES FROM (400) TO (500);"
	enumTable = `CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TABLE t (id int PRIMARY KEY, v mood); ALTER TABLE t REPLICA IDENTITY FULL;
		INSERT INTO t VALUES (1, 'sad'), (2, 'ok');`
)

// TestHarmlessOperations runs operations that change no row that the job reads, both while it runs and while it is
// stopped. Each string is one transaction.
func TestHarmlessOperations(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		setup      string
		operations []string
	}{
		"rename and back": {plainTable, []string{"ALTER TABLE t RENAME TO o", "INSERT INTO o VALUES (4, 40)", "ALTER TABLE o RENAME TO t"}},
		"maintenance": {plainTable, []string{"UPDATE t SET v = v + 1", "VACUUM (FULL, FREEZE) t", "CLUSTER t USING t_pkey", "REINDEX TABLE t",
			"REINDEX INDEX CONCURRENTLY t_pkey"}},
		"columns that are not read": {plainTable, []string{"ALTER TABLE t ALTER x TYPE bigint USING x * 2", "ALTER TABLE t ADD y int DEFAULT 7",
			"ALTER TABLE t ADD z float8 DEFAULT random()", "INSERT INTO t VALUES (4, 40)", "ALTER TABLE t DROP x"}},
		"constraints and a rewrite": {plainTable, []string{"ALTER TABLE t ALTER v SET STATISTICS 10, ALTER v SET DEFAULT 0", "VACUUM FULL t"}},
		"identity and back": {plainTable, []string{
			"ALTER TABLE t REPLICA IDENTITY DEFAULT; INSERT INTO t VALUES (4, 40); ALTER TABLE t REPLICA IDENTITY FULL"}},
		"another published table": {plainTable, []string{
			likeT + "ALTER PUBLICATION $name ADD TABLE n; INSERT INTO n VALUES (9, 9); TRUNCATE n"}},
		"schema publication": {plainTable + inSchema, []string{"VACUUM FULL t"}},
		"new enum label":     {enumTable, []string{"ALTER TYPE mood ADD VALUE 'happy'", "INSERT INTO t VALUES (4, 'happy')"}},
		"maintenance of partitions": {partitioned, []string{"VACUUM (FULL, FREEZE) t", "CLUSTER t1 USING t1_pkey",
			"ALTER TABLE t2 RENAME TO second", "UPDATE t SET id = 102 WHERE id = 2"}},
		"new partitions": {partitioned, []string{
			createT4, "INSERT INTO t VALUES (401, 1)", "ALTER TABLE t4 REPLICA IDENTITY FULL", "UPDATE t SET v = 2 WHERE id IN (2, 401)",
			likeT, attachN,
			`CREATE TABLE t5 PARTITION OF t FOR VALUES FROM (500) TO (600) PARTITION BY HASH (id); ALTER TABLE t5 REPLICA IDENTITY FULL;
			CREATE TABLE t50 PARTITION OF t5 FOR VALUES WITH (MODULUS 1, REMAINDER 0); INSERT INTO t VALUES (501, 1)`}},
		"empty partition removed": {partitioned, []string{"TRUNCATE t3", "ALTER TABLE t DETACH PARTITION t3 CONCURRENTLY", "DROP TABLE t3"}},
	} {
		for _, mode := range []string{"running", "stopped"} {
			t.Run(name+"/"+mode, func(t *testing.T) {
				t.Parallel()
				s := newSchema(t, c.setup)
				j := s.job().start().follows()
				if mode == "stopped" {
					j.suspend()
				}
				s.do(c.operations...)
				s.do("DELETE FROM t WHERE id = 1; INSERT INTO t (id) VALUES (50)")
				if mode == "stopped" {
					j.start()
				}
				j.follows()
			})
		}
	}
}

// TestHarmfulOperations runs operations that bypass the WAL. The job must stop before it commits a later change, and the
// remedy in its message must work. Each operation is one transaction, so no check sees the state in its middle.
func TestHarmfulOperations(t *testing.T) {
	t.Parallel()
	const (
		narrow = "INSERT INTO t VALUES (4, 40); UPDATE t SET v = 0;"
		alter  = "'skip-alter' = 'true'"
		remove = "'skip-truncate' = 'true'"
	)
	for name, c := range map[string]struct{ setup, operation, cause, option string }{
		"truncate": {plainTable, "TRUNCATE t", "t was truncated", remove},
		"swap": {plainTable, likeT + "INSERT INTO n SELECT * FROM t; ALTER TABLE t RENAME TO o; ALTER TABLE n RENAME TO t",
			"was replaced by another table", ""},
		"drop and create": {plainTable, "DROP TABLE t;" + plainTable, "was replaced by another table", ""},
		"rewrite":         {plainTable, "ALTER TABLE t ALTER v TYPE int USING v * 100", `its column "v" was altered`, alter},
		"type changed in place": {plainTable + "ALTER TABLE t ALTER v TYPE timestamp USING '2020-01-01'",
			"SET TimeZone = 'UTC'; ALTER TABLE t ALTER v TYPE timestamptz", "changes the text of its values", alter},
		"column replaced": {plainTable, "ALTER TABLE t DROP v, ADD v int", "was replaced by another column", alter},
		"column renamed and back": {plainTable, "ALTER TABLE t RENAME v TO w; INSERT INTO t VALUES (4, 40); ALTER TABLE t RENAME w TO v",
			"had another name for a time", alter},
		"enum label renamed": {enumTable, "ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'", "RENAME VALUE", alter},
		"key replaced":       {plainTable, "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)", "the primary key of table", alter},
		"identity and back": {plainTable, "ALTER TABLE t REPLICA IDENTITY DEFAULT;" + narrow + "ALTER TABLE t REPLICA IDENTITY FULL",
			"without the whole old row", ""},
		"unlogged and back": {plainTable + inSchema, "ALTER TABLE t SET UNLOGGED; DELETE FROM t WHERE id = 1; ALTER TABLE t SET LOGGED",
			"unlogged for a time", remove},
		"inheritance child": {plainTable, "CREATE TABLE child () INHERITS (t); INSERT INTO child VALUES (9, 9)", "NO INHERIT", ""},
		"unpublished":       {plainTable, "ALTER PUBLICATION $name DROP TABLE t", "was removed from publication", alter},
		"unpublished and back": {plainTable, "ALTER PUBLICATION $name DROP TABLE t;" + narrow + "ALTER PUBLICATION $name ADD TABLE t",
			"was removed from publication", alter},
		"row filter and back": {plainTable, "ALTER PUBLICATION $name SET TABLE t WHERE (id > 9); INSERT INTO t VALUES (4, 40);" +
			"ALTER PUBLICATION $name SET TABLE t", "row filter or column list", alter},
		"column list and back": {plainTable, "ALTER PUBLICATION $name SET TABLE t (id); ALTER PUBLICATION $name SET TABLE t",
			"row filter or column list", alter},
		"publish flags and back": {plainTable, "ALTER PUBLICATION $name SET (publish = 'insert');" + narrow +
			"ALTER PUBLICATION $name SET (publish = 'insert, update, delete, truncate')", "was altered or replaced", alter},
		"schema and back": {plainTable + inSchema, "CREATE SCHEMA $name_2; ALTER TABLE t SET SCHEMA $name_2;" +
			"DELETE FROM $name_2.t WHERE id = 1; ALTER TABLE $name_2.t SET SCHEMA $name; DROP SCHEMA $name_2",
			"was removed from publication", alter},
		"partition truncated":          {partitioned, "TRUNCATE t2; INSERT INTO t VALUES (102, 1)", "t2 of table", remove},
		"partition filled and emptied": {partitioned, "INSERT INTO t VALUES (201, 1); TRUNCATE t3", "while its rows were changing", remove},
		"partition dropped":            {partitioned, "DROP TABLE t2", "was dropped or detached", remove},
		"partition created and dropped": {partitioned, createT4 + "INSERT INTO t VALUES (401, 1); DROP TABLE t4",
			"was dropped or detached", remove},
		"partition detached and back": {partitioned, "ALTER TABLE t DETACH PARTITION t2; UPDATE t2 SET v = 0;" +
			"ALTER TABLE t ATTACH PARTITION t2 FOR VALUES FROM (100) TO (200)", "was dropped or detached", remove},
		"partition attached": {partitioned, likeT + "INSERT INTO n VALUES (301, 1);" + attachN, "was attached", alter},
		"partition unlogged": {partitioned, "ALTER TABLE t3 SET UNLOGGED; INSERT INTO t VALUES (201, 1)", "SET LOGGED", ""},
		"partition with the default identity": {partitioned, createT4 + "INSERT INTO t VALUES (401, 1); DELETE FROM t WHERE id = 401",
			`without the old value of column "v"`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSchema(t, c.setup)
			j := s.sqlJob("v").start().follows()
			s.do(c.operation, "INSERT INTO t (id) VALUES (50)")
			j.fails(c.cause, c.option)
			// The stop must be permanent. This is also the case of an operation while the job is stopped.
			message := j.start().fails(c.cause, c.option)
			if s.count("journal WHERE id = 50") > 0 {
				t.Error("a change that follows the operation was committed")
			}
			if strings.Contains(message, ": run ") || strings.Contains(message, "; run ") {
				s.applyRemedy(message)
			}
			j.startFresh().follows()
			s.do("DELETE FROM t WHERE id = 50; INSERT INTO t (id) VALUES (51)")
			j.follows()
		})
	}
}

// TestSkipOptions continues after operations that the user has declared acceptable.
func TestSkipOptions(t *testing.T) {
	t.Parallel()
	s := newSchema(t, partitioned)
	j := s.sqlJob("v").start().follows()
	s.do("ALTER TABLE t ALTER v TYPE bigint", "INSERT INTO t VALUES (50, 5000000000)")
	j.fails("'skip-alter' = 'true'")
	j.options["skip-alter"] = "true"
	j.start().follows().logs("the job continues because of 'skip-alter'")
	j.suspend()

	// The option was needed only once.
	j.options = map[string]string{}
	s.do("DELETE FROM t WHERE id = 50")
	j.start().follows()
	s.do("CREATE TABLE removed AS TABLE t; DROP TABLE t2; TRUNCATE t; INSERT INTO t VALUES (51, 1)")
	j.fails("'skip-truncate' = 'true'")
	j.options["skip-truncate"], j.want = "true", "SELECT id, v::text FROM t UNION ALL SELECT id, v::text FROM removed"
	j.start().follows().logs("the job continues because of 'skip-truncate'")
}

// TestRenamedTable follows a table under its new name, also after a restart.
func TestRenamedTable(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable)
	j := s.job().start().follows()
	s.do("ALTER TABLE t RENAME TO o", "INSERT INTO o VALUES (4, 40)")
	j.want = "SELECT id, v::text FROM o"
	j.follows().logs("was renamed to")
	j.suspend()
	s.do("DELETE FROM o WHERE id = 1")
	j.start().follows()
	// No change follows, so only the check of an idle table can notice this.
	s.do("DROP TABLE o")
	j.fails("was dropped", "--fresh")
}

// TestEditedColumns edits the job so that it reads other columns.
func TestEditedColumns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ operation, cause string }{
		"nullable column":         {"ALTER TABLE t ADD s text; INSERT INTO t VALUES (4, 40); ALTER TABLE t ALTER s SET DEFAULT 'new'", ""},
		"column with a default":   {"ALTER TABLE t ADD s text DEFAULT 'old'; INSERT INTO t VALUES (4, 40, 4, NULL)", "lack the values"},
		"column that was written": {"ALTER TABLE t ADD s text; INSERT INTO t VALUES (4, 40, 4, 'missed')", "lack the values"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSchema(t, plainTable)
			j := s.sqlJob("v").start().follows()
			s.do(c.operation)
			j.follows().suspend()
			s.do("UPDATE journal SET v = NULL", "UPDATE t SET s = 'set' WHERE id = 1; DELETE FROM t WHERE id = 2")
			j.columns, j.want = []string{"id", "v", "s"}, "SELECT id, s FROM t"
			j.start()
			if c.cause != "" {
				j.fails(c.cause, "--fresh")
				j.startFresh()
			}
			j.follows()
		})
	}
	t.Run("renamed and dropped", func(t *testing.T) {
		t.Parallel()
		s := newSchema(t, plainTable)
		j := s.job()
		j.columns = []string{"id", "x", "v"}
		j.start().follows().suspend()
		s.do("UPDATE t SET v = 0 WHERE id = 1", "ALTER TABLE t RENAME v TO w; ALTER TABLE t DROP x", "UPDATE t SET w = 1 WHERE id = 2")
		j.start().fails(`column "v" of table`, `was renamed to "w"`)
		j.columns, j.want = []string{"id", "x", "w"}, "SELECT id, w::text FROM t"
		j.start().fails(`column "x" of table`, "was dropped")
		j.columns = []string{"id", "w"}
		j.start().follows()
	})
}

// TestChangedIdentity stops a job that relies on the default replica identity when another index becomes the identity.
func TestChangedIdentity(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+"ALTER TABLE t REPLICA IDENTITY DEFAULT, ALTER x SET NOT NULL; CREATE UNIQUE INDEX by_x ON t (x)")
	j := s.job().start().follows()
	s.do("ALTER TABLE t REPLICA IDENTITY USING INDEX by_x; DELETE FROM t WHERE id = 1")
	s.applyRemedy(j.fails(`without the old value of column "id"`, "--fresh"))
	j.startFresh().follows()
}

// TestUnpublishableTables checks that a table is rejected before the source has created anything, and that the remedy works.
func TestUnpublishableTables(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ setup, cause string }{
		"partitions with the default identity": {keyedRoot + partitions, "t3 REPLICA IDENTITY FULL"},
		"partitions without an identity":       {keylessRoot + partitions + "ALTER TABLE t ADD UNIQUE (id)", "t1 REPLICA IDENTITY FULL"},
		"future partitions without one":        {keylessRoot + partitions + fullPartitions, "in each new partition"},
		"deferrable key": {"CREATE TABLE t (id int PRIMARY KEY DEFERRABLE, v int); INSERT INTO t VALUES (1, 10), (2, 20)",
			"deferrable primary key"},
		"inheritance": {plainTable + "CREATE TABLE child () INHERITS (t)", "inheritance child"},
		"unlogged":    {plainTable + "ALTER TABLE t SET UNLOGGED", "SET LOGGED"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSchema(t, c.setup)
			j := s.job().start()
			message := j.fails(c.cause)
			if s.count(ownPublications)+s.count(ownSlots) > 0 {
				t.Error("the job has left a publication or a slot")
			}
			s.do("UPDATE t SET v = 3 WHERE id = 2")
			s.applyRemedy(message)
			if name == "partitions without an identity" {
				s.applyRemedy(j.start().fails("in each new partition"))
			}
			j.start().follows()
			s.do("UPDATE t SET v = 4 WHERE id = 2; DELETE FROM t WHERE id = 1")
			j.follows()
		})
	}
}

// TestNewPartitionWarning checks that the user hears of a partition's replica identity before it stops the job.
func TestNewPartitionWarning(t *testing.T) {
	t.Parallel()
	s := newSchema(t, partitioned)
	j := s.job().start().follows()
	s.do(createT4)
	j.logs("t4 REPLICA IDENTITY FULL")
}
