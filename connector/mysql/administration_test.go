//go:build integration

package mysql

import (
	"cmp"
	"reflect"
	"strings"
	"testing"
)

const (
	threeRows  = "; INSERT INTO t (id, v) VALUES (1, 10), (2, 20), (3, 30)"
	plainTable = "CREATE TABLE t (id int PRIMARY KEY, v int, other int)" + threeRows
	rangeTable = "CREATE TABLE t (id int PRIMARY KEY, v int) PARTITION BY RANGE (id) " +
		"(PARTITION p0 VALUES LESS THAN (2), PARTITION p1 VALUES LESS THAN (1000))" + threeRows
	decimalTable = "CREATE TABLE t (id int PRIMARY KEY, v decimal(10,4)); INSERT INTO t VALUES (1, 1.2345)"
	textTable    = "CREATE TABLE t (id int PRIMARY KEY, v varchar(10)) CHARSET latin1; INSERT INTO t VALUES (1, 'Käse'), (2, NULL)"
	partitioned  = "CREATE TABLE a (id int PRIMARY KEY, v int, other int) PARTITION BY RANGE (id) (PARTITION p VALUES LESS THAN (1)"
	parentTable  = "CREATE TABLE parent (id int PRIMARY KEY); "
	ghostCutOver = "; | INSERT IGNORE INTO _t_gho (id, v) SELECT id, v FROM t; RENAME /* gh-ost */ TABLE t TO _t_del, _t_gho TO t"
	statements   = "SET SESSION binlog_format = STATEMENT; "
	lenient      = "SET SESSION sql_mode = ''; "
)

// operation is something that the owner of a database does to the table t.
type operation struct {
	name, setup, script string
	only                string // "mariadb" or "mysql"

	// The job must stop with this text, and must offer this option if it is not empty.
	stops string
	skip  skipOption
	// repair makes the table capturable again.
	repair string
}

func eachOperation(t *testing.T, all []operation, test func(*testing.T, *replicaJob, operation)) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		for _, op := range all {
			if op.only != "" && !strings.HasSuffix(t.Name(), op.only) {
				continue
			}
			t.Run(op.name, func(t *testing.T) {
				r := newOwner(t).replicate("t")
				r.run(cmp.Or(op.setup, plainTable))
				check(t, r.snapshot())
				test(t, r, op)
			})
		}
	})
}

// replaceRows retracts every row, which leaves a remainder if a value has changed unnoticed.
const replaceRows = "SET SESSION binlog_format = ROW; DELETE FROM t; INSERT INTO t (id, v) VALUES (1, 1)"

func TestHarmlessOperations(t *testing.T) {
	eachOperation(t, []operation{
		{name: "maintenance", script: "OPTIMIZE TABLE t; ANALYZE TABLE t; REPAIR TABLE t; FLUSH TABLES t; ALTER TABLE t FORCE; " +
			"ALTER TABLE t ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT 'truncate t', ALGORITHM = COPY; FLUSH BINARY LOGS; | FLUSH BINARY LOGS"},
		{name: "indexes", script: "CREATE UNIQUE INDEX i ON t (v); DROP INDEX i ON t; ALTER TABLE t ADD KEY (v), ADD CHECK (v > 0); " +
			"ALTER TABLE t DROP PRIMARY KEY, ADD PRIMARY KEY (id, v); ALTER TABLE t ALTER v SET DEFAULT 5"},
		{name: "other columns", script: "ALTER TABLE t ADD x int NOT NULL DEFAULT 7 FIRST, MODIFY other varchar(3); " +
			"ALTER TABLE t RENAME COLUMN x TO y, DROP other, CHANGE v V int AFTER y"},
		{name: "other objects", script: "CREATE TABLE u LIKE t; TRUNCATE u; CREATE VIEW w AS SELECT * FROM t; ALTER TABLE u ADD t int; " +
			"CREATE TRIGGER g AFTER DELETE ON t FOR EACH ROW DELETE FROM u; CREATE TABLE IF NOT EXISTS t (x int); " +
			"CREATE TABLE s SELECT * FROM t; ALTER TABLE s ADD FOREIGN KEY (id) REFERENCES t (id) ON DELETE CASCADE; " +
			"/*!99999 TRUNCATE t */ /*!50000 DROP VIEW w */; CREATE TABLE T LIKE t; DROP TABLE T"},
		{name: "wider integer", script: "ALTER TABLE t MODIFY v bigint; | ALTER TABLE t MODIFY v bigint unsigned NOT NULL"},
		{name: "wider decimal", setup: decimalTable, script: lenient + "ALTER TABLE t MODIFY v decimal(20,4)"},
		{name: "wider string", setup: textTable, script: lenient + "ALTER TABLE t MODIFY v varchar(300); | " +
			"ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin; | ALTER TABLE t MODIFY v text"},
		{name: "more labels", setup: "CREATE TABLE t (id int PRIMARY KEY, v enum('1', 'it''s')); INSERT INTO t VALUES (1, 'it''s')",
			script: `ALTER TABLE t MODIFY v enum('1', 'new', 'it\'s')`},
		{name: "partitions", setup: rangeTable, script: "ALTER TABLE t ADD PARTITION (PARTITION p2 VALUES LESS THAN (2000)); " +
			"ALTER TABLE t REORGANIZE PARTITION p0, p1 INTO (PARTITION p VALUES LESS THAN (1000)); ALTER TABLE t REBUILD PARTITION p, p2; " +
			"ALTER TABLE t PARTITION BY HASH (id) PARTITIONS 3; ALTER TABLE t COALESCE PARTITION 1; ALTER TABLE t REMOVE PARTITIONING"},
		{name: "restricting key", script: parentTable + "ALTER TABLE t ADD FOREIGN KEY (other) REFERENCES parent (id) ON DELETE RESTRICT"},
		{name: "gh-ost", script: "CREATE TABLE _t_gho LIKE t; | ALTER TABLE _t_gho MODIFY v bigint, ADD x int" + ghostCutOver},
		{name: "gh-ost widens a key",
			setup: "CREATE TABLE t (id int PRIMARY KEY, v varchar(9) UNIQUE) CHARSET utf8mb3 COLLATE utf8mb3_general_ci" + threeRows,
			script: "CREATE TABLE _t_gho LIKE t; ALTER TABLE _t_gho MODIFY v varchar(20), MODIFY id bigint; " +
				"ALTER TABLE _t_gho CONVERT TO CHARSET utf8mb4 COLLATE utf8mb4_general_ci" + ghostCutOver},
		{name: "gh-ost in two steps", script: "CREATE TABLE _t_gho LIKE t; INSERT INTO _t_gho SELECT * FROM t; " +
			"ALTER TABLE t RENAME _t_del; ALTER TABLE _t_gho RENAME t"},
		{name: "gh-ost begun before the snapshot", setup: plainTable + "; CREATE TABLE _t_gho LIKE t", script: "DO 1" + ghostCutOver},
		{name: "pt-online-schema-change", setup: textTable, script: "CREATE TABLE `__t_new` (`id` int NOT NULL, `v` varchar(10) DEFAULT NULL, " +
			"PRIMARY KEY (`id`)) ENGINE=InnoDB DEFAULT CHARSET=latin1; ALTER TABLE __t_new CONVERT TO CHARACTER SET utf8mb4; " +
			"INSERT INTO __t_new SELECT * FROM t; | RENAME TABLE weir_owned.t TO _t_old, weir_owned.__t_new TO t; DROP TABLE _t_old"},
		{name: "checksum in statement format", script: "CREATE TABLE sums (n int); " + statements + "REPLACE INTO sums SELECT SUM(v) FROM t"},
		{name: "statement settings", only: "mariadb", script: "SET STATEMENT lock_wait_timeout = 5 FOR ALTER TABLE t WAIT 3 MODIFY v bigint"},
	}, func(t *testing.T, r *replicaJob, op operation) {
		check(t, r.step(op.script+"; "+replaceRows))
		r.wantEqual()
	})
}

func TestUnloggedChanges(t *testing.T) {
	truncate, alter, cascades := skipTruncateOption, skipAlterOption, skipCascadesOption
	const removed, values, partition = "removed the table's rows", `values of the column "v"`, "rows of a partition"
	eachOperation(t, []operation{
		{name: "truncate", script: "TRUNCATE t", stops: removed, skip: truncate},
		{name: "executable comment", script: "/*!50000 TRUNCATE */ /* t2 */ `weir_owned` . t", stops: removed, skip: truncate},
		{name: "statement settings", only: "mariadb", script: "SET STATEMENT lock_wait_timeout = 5 FOR TRUNCATE TABLE t",
			stops: removed, skip: truncate},
		{name: "drop table", script: "DROP TABLE t; " + plainTable, stops: "dropped the table", skip: truncate},
		{name: "drop database", script: "DROP DATABASE weir_owned; CREATE DATABASE weir_owned; USE weir_owned; " + plainTable,
			stops: "dropped the table's database", skip: truncate},
		{name: "create or replace", only: "mariadb", script: "CREATE OR REPLACE TABLE t (id int, v int)", stops: "replaced", skip: truncate},
		{name: "swap", script: "CREATE TABLE n LIKE t; RENAME TABLE t TO o, n TO t", stops: "with `weir_owned`.`n`", skip: truncate},
		{name: "swap with an empty copy", script: "CREATE TABLE _t_new LIKE t; RENAME TABLE t TO _t_old, _t_new TO t",
			stops: "with `weir_owned`.`_t_new`", skip: truncate},
		{name: "gh-ost changes the collation of a key", stops: "duplicates", skip: truncate,
			setup:  "CREATE TABLE t (id int PRIMARY KEY, v varchar(9) COLLATE utf8mb4_bin UNIQUE); INSERT INTO t VALUES (1, 'a'), (2, 'A')",
			script: "CREATE TABLE _t_gho LIKE t; ALTER TABLE _t_gho MODIFY v varchar(9)" + ghostCutOver},
		{name: "rename and back", script: "ALTER TABLE t RENAME TO o; INSERT INTO o (id) VALUES (9); RENAME TABLE o TO t",
			stops: "renamed the table", skip: truncate},
		{name: "drop partition", setup: rangeTable, script: "ALTER TABLE t DROP PARTITION p0", stops: partition, skip: truncate},
		{name: "truncate partition", setup: rangeTable, script: "ALTER TABLE t TRUNCATE PARTITION p0, p1", stops: partition, skip: truncate},
		{name: "exchange own partition", setup: rangeTable, stops: partition, skip: truncate,
			script: "CREATE TABLE n (id int PRIMARY KEY, v int); ALTER TABLE t EXCHANGE PARTITION p0 WITH TABLE n"},
		{name: "exchange with a partition", stops: "exchanged", skip: truncate,
			script: partitioned + ", PARTITION q VALUES LESS THAN (9)); ALTER TABLE a EXCHANGE PARTITION q WITH TABLE t"},
		{name: "convert table", only: "mariadb", stops: "exchanged", skip: truncate,
			script: partitioned + "); ALTER TABLE a CONVERT TABLE t TO PARTITION q VALUES LESS THAN (9); " + plainTable},
		{name: "convert partition", only: "mariadb", setup: rangeTable, script: "ALTER TABLE t CONVERT PARTITION p0 TO TABLE n",
			stops: partition, skip: truncate},
		{name: "reorganise list", stops: "LIST partitions", skip: truncate,
			setup:  "CREATE TABLE t (id int PRIMARY KEY, v int) PARTITION BY LIST (id) (PARTITION p VALUES IN (1, 2, 3))" + threeRows,
			script: "ALTER TABLE t REORGANIZE PARTITION p INTO (PARTITION p VALUES IN (1, 2))"},
		{name: "discard tablespace", script: "ALTER TABLE t DISCARD TABLESPACE; DROP TABLE t; " + plainTable, stops: "DISCARD", skip: truncate},
		{name: "alter ignore", only: "mariadb", script: "UPDATE t SET v = 1; ALTER IGNORE TABLE t ADD UNIQUE (v)",
			stops: "ALTER IGNORE deletes", skip: truncate},
		{name: "gh-ost adds a unique index", stops: "new unique index", skip: truncate,
			script: "UPDATE t SET v = 1; CREATE TABLE _t_gho LIKE t; ALTER TABLE _t_gho ADD UNIQUE (v)" + ghostCutOver},

		{name: "smaller scale", setup: decimalTable, script: "ALTER TABLE t MODIFY v decimal(10,2)", stops: values, skip: alter},
		{name: "larger scale of a string field", setup: decimalTable, script: "ALTER TABLE t CHANGE v v decimal(12,6)",
			stops: values, skip: alter},
		{name: "narrowed after a restart", stops: values, skip: alter,
			script: "ALTER TABLE t MODIFY v bigint; UPDATE t SET v = 1 << 40; | " + lenient + "ALTER TABLE t MODIFY v int"},
		{name: "not null", setup: textTable, script: lenient + "ALTER TABLE t MODIFY v varchar(10) NOT NULL", stops: values, skip: alter},
		{name: "smaller character set", setup: textTable, script: lenient + "ALTER TABLE t CONVERT TO CHARSET ascii",
			stops: values, skip: alter},
		{name: "generated column", stops: `generated column "v"`, skip: alter,
			setup:  "CREATE TABLE t (id int PRIMARY KEY, x double, v int AS (x * 10) STORED); INSERT INTO t (id, x) VALUES (1, 1.2)",
			script: "ALTER TABLE t MODIFY x int", repair: "ALTER TABLE t MODIFY v int"},
		{name: "gh-ost rounds", setup: decimalTable, stops: values, skip: alter,
			script: "CREATE TABLE _t_gho LIKE t; ALTER TABLE _t_gho MODIFY v decimal(10,2)" + ghostCutOver},
		{name: "storage engine", script: "ALTER TABLE t ENGINE = MEMORY; ALTER TABLE t ENGINE = InnoDB", stops: "engine memory", skip: alter},
		{name: "unknown clause", only: "mariadb", script: "ALTER TABLE t ADD SYSTEM VERSIONING; ALTER TABLE t DROP SYSTEM VERSIONING",
			stops: "unknown", skip: alter},

		{name: "cascade", stops: "foreign key", skip: cascades, repair: "ALTER TABLE t DROP FOREIGN KEY k",
			script: parentTable + "ALTER TABLE t ADD CONSTRAINT k FOREIGN KEY (other) REFERENCES parent (id) ON DELETE CASCADE"},

		{name: "column added again", script: "ALTER TABLE t DROP v, ADD v int DEFAULT 7", stops: `dropped the column "v"`},
		{name: "columns swapped", script: "ALTER TABLE t CHANGE v other int, CHANGE other v int", stops: "renamed the column"},
		{name: "statement format", script: statements + "UPDATE t SET v = 1", stops: "binlog_format = ROW"},
		{name: "statement format through a view", script: "CREATE VIEW w AS SELECT * FROM t; " + statements + "DELETE FROM w", stops: "`w`"},
		{name: "statement format through a trigger", stops: "triggers of `u`",
			script: "CREATE TABLE u (n int); CREATE PROCEDURE p() DELETE FROM t; CREATE TRIGGER g AFTER INSERT ON u FOR EACH ROW CALL p(); " +
				statements + "INSERT INTO u VALUES (1)"},
		{name: "row image", script: "SET SESSION binlog_row_image = MINIMAL; UPDATE t SET v = 1; SET SESSION binlog_row_image = FULL",
			stops: "binlog_row_image"},
	}, func(t *testing.T, r *replicaJob, op operation) {
		wantError(t, r.step(op.script), op.stops, "`weir_owned`.`t`", "--fresh", op.skip.goName)
		if op.skip.option != nil {
			strict := *r.source
			op.skip.option().source(r.source)
			check(t, r.resume())
			if !r.logged.has("ignoring a statement") {
				t.Error("the skipped statement was not logged")
			}
			*r.source = strict
		}
		if op.repair != "" {
			r.run(op.repair)
		}
		check(t, r.snapshot())
		check(t, r.step(replaceRows))
		r.wantEqual()
	})
}

// TestClientSettings checks that a statement is read with its session's character set and sql_mode.
func TestClientSettings(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		for _, script := range [][2]string{
			{"SET NAMES latin1; TRUNCATE k\xe4se", "removed"},
			{"SET NAMES latin1; DROP TABLE k\xe4se; CREATE TABLE k\xe4se (id int, v int)", "dropped"},
			{`SET SESSION sql_mode = 'ANSI_QUOTES'; TRUNCATE "käse"`, "removed"},
			{`SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES'; ALTER TABLE käse COMMENT '\', MODIFY v tinyint`, "values"},
		} {
			r := newOwner(t).replicate("käse")
			r.run("CREATE TABLE käse (id int PRIMARY KEY, v int)")
			check(t, r.snapshot())
			wantError(t, r.step(script[0]), "`käse`", script[1])
		}
	})
}

// TestPositionWithoutSchema resumes from a position as earlier releases wrote it.
func TestPositionWithoutSchema(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		r := newOwner(t).replicate("t")
		r.run(decimalTable)
		check(t, r.snapshot())
		r.at = place{GTID: r.at.GTID, Server: r.at.Server}
		old := r.at
		r.run("INSERT INTO t VALUES (2, 2)")
		check(t, r.step("ALTER TABLE t MODIFY v decimal(12,4); | INSERT INTO t VALUES (3, 3)"))
		r.wantEqual()
		wantError(t, r.step("ALTER TABLE t MODIFY v decimal(12,2)"), "may round")
		// The catalog is newer than the statements, so it says nothing about the types before them.
		r.at = old
		wantError(t, r.resume(), "does not record", "decimal(12,4)", "mysql.SkipAlter")
	})
}

// TestNewlyCapturedColumn resumes with a column that the snapshot did not include.
func TestNewlyCapturedColumn(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		r := newOwner(t).replicate("t")
		r.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
		both := r.source
		r.source = newSource(r.url, false)
		r.source.addOne("t", reflect.TypeFor[struct{ ID int64 }]())
		check(t, r.snapshot())
		r.run("ALTER TABLE t ADD v int")
		r.source = both
		check(t, r.step("UPDATE t SET v = 1; | ALTER TABLE t MODIFY v bigint"))
		r.wantEqual()
		if !r.logged.has("columns that its snapshot did not include") {
			t.Error("the new column was not logged")
		}
	})
}

// TestCascadeVisibility checks that a user with the documented privileges sees a table's foreign keys.
func TestCascadeVisibility(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		o := newOwner(t)
		o.run(parentTable + "CREATE TABLE t (id int PRIMARY KEY, v int, FOREIGN KEY (v) REFERENCES parent (id) ON DELETE SET NULL); " +
			"GRANT SELECT ON t TO limited")
		defer o.run("REVOKE SELECT ON t FROM limited")
		limited := *o
		limited.url = strings.Replace(o.url, "weir:weir", "limited:limited", 1)
		wantError(t, limited.replicate("t").snapshot(), "by its foreign key `t_ibfk_1`")
	})
}

// TestSnapshotBlocksDDL checks that a table cannot be replaced between the snapshot and its first query.
func TestSnapshotBlocksDDL(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		r := newOwner(t).replicate("t")
		r.run(plainTable + "; CREATE TABLE _t_gho LIKE t; SET SESSION lock_wait_timeout = 1")
		reader := r.reconnect()
		check(t, r.takeSnapshot(func(s *source, at lane) error { return s.join(t.Context(), reader.session, &at) }))
		const swap = "RENAME TABLE t TO _t_del, _t_gho TO t"
		if err := r.do(t.Context(), swap); err == nil || !strings.Contains(err.Error(), "Lock wait timeout") {
			t.Errorf("got %v, want a lock wait timeout", err)
		}
		reader.run("COMMIT")
		r.run(swap)
	})
}

// TestBinlogReset resets the binlog, and lets the new one grow past the job's position.
func TestBinlogReset(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		r := newOwner(t).replicate("t")
		reset := map[bool]string{true: "RESET MASTER", false: "RESET BINARY LOGS AND GTIDS"}[r.mariadb]
		updates := strings.Repeat("; UPDATE t SET v = v + 1", 8)
		r.run(plainTable)
		for _, script := range []string{reset + updates, reset + "; UPDATE t SET v = 0; FLUSH BINARY LOGS" + updates} {
			r.run(reset + "; UPDATE t SET v = 1")
			check(t, r.snapshot())
			check(t, r.step("UPDATE t SET v = 2"))
			r.wantEqual()
			r.await("SELECT UNIX_TIMESTAMP() > " + r.at.version().After["time"])
			r.run(script)
			wantError(t, r.resume(), ErrGap.Error(), "binlog was reset", "--fresh")
		}
		// A rotation is not a reset, whether or not the job was running.
		check(t, r.snapshot())
		r.await("SELECT UNIX_TIMESTAMP() > " + r.at.version().After["time"])
		r.run("FLUSH BINARY LOGS" + updates)
		check(t, r.step("FLUSH BINARY LOGS"+updates))
		r.wantEqual()
		// The server ends a reader's connection when it resets the binlog.
		r.await("SELECT UNIX_TIMESTAMP() > " + r.at.version().After["time"])
		wantError(t, r.step(reset+strings.Repeat(updates, 5)), ErrGap.Error(), "--fresh")
	})
}

// TestFilePositions repeats the checks that depend on the form of the position, on a MySQL that assigns no GTIDs.
func TestFilePositions(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		r := newOwner(t).replicate("t")
		if r.mariadb {
			t.Skip("MariaDB always assigns GTIDs")
		}
		const mode = "SET GLOBAL gtid_mode = "
		r.run(mode + "ON_PERMISSIVE; " + mode + "OFF_PERMISSIVE; " + mode + "OFF")
		defer r.run(mode + "OFF_PERMISSIVE; " + mode + "ON_PERMISSIVE; " + mode + "ON")
		testXA(t, r)
		r.run("RESET BINARY LOGS AND GTIDS; FLUSH BINARY LOGS")
		check(t, r.snapshot())
		check(t, r.step("UPDATE t SET v = 2"))
		r.await("SELECT UNIX_TIMESTAMP() > " + r.at.version().After["time"])
		r.run("RESET BINARY LOGS AND GTIDS; FLUSH BINARY LOGS; UPDATE t SET v = 3; GRANT USAGE ON *.* TO limited; UPDATE t SET v = 4")
		wantError(t, r.resume(), "binlog was reset", "--fresh")
	})
}

// TestOtherServer resumes from the position of a server that no longer exists.
func TestOtherServer(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		r := newOwner(t).replicate("t")
		r.run(plainTable)
		check(t, r.snapshot())
		previous, foreign := "mysql 11111111-1111-1111-1111-111111111111", "11111111-1111-1111-1111-111111111111:1-5"
		if r.mariadb {
			previous, foreign = "mariadb 99", "99-99-5"
		}
		// A promoted replica has all transactions, in files of its own.
		r.at.Server, r.at.Time = previous, 1
		check(t, r.step("UPDATE t SET v = 1"))
		r.wantEqual()
		r.at.Server, r.at.GTID = previous, foreign
		wantError(t, r.resume(), ErrGap.Error(), previous, "--fresh")
	})
}
