package database

import (
	"context"
	"errors"
	"testing"
)

func TestStorageParametersAreIgnored(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	for _, statement := range []string{
		"CREATE TABLE t (a int) WITH (fillfactor=100, autovacuum_enabled=off, toast.vacuum_truncate='false', oids=false, retention='1 d')",
		"CREATE TABLE u (a int) APPEND ONLY WITH (fillfactor=100)", "CREATE TABLE w WITH (fillfactor=100) AS SELECT 1 AS a",
		"ALTER TABLE t SET (fillfactor=50)", "ALTER TABLE t RESET (fillfactor)", "ALTER TABLE t ADD PRIMARY KEY (a) WITH (fillfactor='70')",
		"CREATE INDEX ON t (a) WITH (fillfactor=70)", "CREATE MATERIALIZED VIEW v WITH (fillfactor=70) AS SELECT a FROM t",
	} {
		c.exec(statement)
		c.noticed("fillfactor has no effect")
	}
	c.want("SHOW CREATE TABLE t", "CREATE TABLE t (a integer NOT NULL, PRIMARY KEY (a)) WITH (retention = '24h0m0s')")
	c.fails("CREATE INDEX ON t (a) WITH (filfactor=70)", "22023", "filfactor")
}

func TestAddPrimaryKey(t *testing.T) {
	s := newTestServer(t)
	c := s.connect()
	c.exec("CREATE TABLE t (v text, id int); INSERT INTO t VALUES ('a', 1), ('a', 1), ('b', 2), ('c', NULL); CREATE VIEW plain AS SELECT * FROM t")
	const add = "ALTER TABLE ONLY public.t ADD CONSTRAINT t_pkey PRIMARY KEY (id)"
	c.fails(add, "23502", `"id"`)
	c.exec("DELETE FROM t WHERE id IS NULL")
	c.fails(add, "23505", "(id)=(1)")
	c.fails("ALTER TABLE t ADD PRIMARY KEY (missing)", "42703", "missing")
	c.exec("DELETE FROM t WHERE id = 1; CREATE MATERIALIZED VIEW m AS SELECT * FROM plain")
	c.fails(add, "0A000", "drop the materialized view")
	c.exec("DROP MATERIALIZED VIEW m; ALTER TABLE t ADD COLUMN later int")

	// Rollbacks restore the old layout.
	c.exec("BEGIN; " + add + "; ROLLBACK")
	c.exec("BEGIN; INSERT INTO t VALUES ('d', 4); SAVEPOINT p; " + add + "; ROLLBACK TO p; COMMIT")
	c.want("SELECT v, id FROM t WHERE v = 'd'", "d|4")

	c.exec("BEGIN; INSERT INTO t SELECT 'x', g FROM generate_series(100, 20099) g; DELETE FROM t WHERE id = 4; " + add)
	c.exec("INSERT INTO t VALUES ('e', 2) ON CONFLICT (id) DO UPDATE SET v = excluded.v; CREATE MATERIALIZED VIEW m AS SELECT count(*) AS n FROM t; COMMIT")
	for i := range 2 {
		c.want("SELECT v, id FROM plain WHERE id < 101", "e|2", "x|100")
		c.want("SELECT count(*) = (SELECT n FROM m), count(*) > 20000 FROM t", "true|true")
		c.fails("INSERT INTO t VALUES ('f', 2)", "23505", "t_pkey")
		c.fails(add, "42P16", "multiple primary keys")
		c.exec("INSERT INTO t VALUES ('g', $1)", []string{"30000", "30001"}[i])
		c = s.restart()
	}
	c.want("SELECT n FROM m", "20003")
	c.exec("BEGIN; CREATE TABLE fresh (a int); INSERT INTO fresh VALUES (1); ALTER TABLE fresh ADD PRIMARY KEY (a); COMMIT")
	c.want("SELECT a FROM fresh WHERE a = 1", "1")
}

func TestAddPrimaryKeyWithOtherSessions(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	a, b := s.connect(), s.connect()
	const add, reset = "ALTER TABLE t ADD PRIMARY KEY (id)", "DROP TABLE IF EXISTS t CASCADE; CREATE TABLE t (v int, id int); INSERT INTO t VALUES (0, 1)"
	for _, statement := range []string{"CREATE MATERIALIZED VIEW m AS SELECT * FROM t", "CREATE INDEX ON t (v)"} {
		for _, next := range []string{"COMMIT", "SELECT * FROM t"} {
			a.exec(reset)
			b.exec("BEGIN; " + statement)
			a.exec(add)
			b.fails(next, "40001", "another transaction")
			b.exec("ROLLBACK")
			b.want("SELECT * FROM t", "0|1")
		}
	}
	a.exec(reset)
	b.exec("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 FROM t")
	a.exec(add)
	b.fails("INSERT INTO t VALUES (5, 1); COMMIT", "40001", "another transaction")
	a.exec(reset)
	b.exec("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 FROM t; SAVEPOINT p")
	a.exec("INSERT INTO t VALUES (0, 2)")
	for _, statement := range []string{add, add, "DELETE FROM t"} {
		b.fails(statement, "40001", "concurrent update")
		b.exec("ROLLBACK TO p")
	}
	b.exec("ROLLBACK")
	a.exec("BEGIN; " + add)
	b.exec("CREATE INDEX i ON t (v)")
	a.fails("COMMIT", "0A000", "drop the index")
	a.exec("DROP INDEX i")

	reader := s.connect()
	reader.exec("BEGIN READ ONLY; SELECT 1 FROM t")
	b.exec("BEGIN; DECLARE s CURSOR FOR SUBSCRIBE t WITH (snapshot = false)")
	a.exec(add)
	b.fails("FETCH 1 FROM s", "72000", "subscribe without AFTER")
	reader.want("SELECT * FROM t WHERE v = 0", "0|1", "0|2")
	b.exec("ROLLBACK; BEGIN; DECLARE s CURSOR FOR SUBSCRIBE t WITH (snapshot = false)")
	a.exec("INSERT INTO t VALUES (7, 3)")
	if rows := b.exec("FETCH 1 FROM s"); len(rows) != 1 || rows[0][len(rows[0])-6:] != "|1|7|3" {
		t.Errorf("the new subscription has %q", rows)
	}
}

func TestCommitAfterRollbackOfDrop(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (a int)")
	c.exec("BEGIN; INSERT INTO t VALUES (1); SAVEPOINT p; DROP TABLE t; ROLLBACK TO p; COMMIT")
	c.want("SELECT a FROM t", "1")
}

func TestAlterDefault(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (id serial, a int DEFAULT 1); INSERT INTO t DEFAULT VALUES")
	c.exec("ALTER TABLE t ALTER COLUMN a SET DEFAULT 2 + 3; INSERT INTO t DEFAULT VALUES")
	c.exec("ALTER TABLE t ALTER a DROP DEFAULT; INSERT INTO t DEFAULT VALUES")
	c.want("SELECT * FROM t", "1|1", "2|5", "3|null")
	c.fails("ALTER TABLE t ALTER a SET DEFAULT 'x'", "22P02", "x")
	c.fails("ALTER TABLE t ALTER b DROP DEFAULT", "42703", `"b"`)
	c.fails("ALTER TABLE t ALTER id DROP DEFAULT", "0A000", "RESTART")
}

func TestIdentity(t *testing.T) {
	s := newTestServer(t)
	c := s.connect()
	c.exec("CREATE TABLE t (id smallint GENERATED ALWAYS AS IDENTITY, v int)")
	const next = "INSERT INTO t VALUES (DEFAULT, 0) RETURNING id"
	c.want(next, "1")
	c.exec("INSERT INTO t OVERRIDING SYSTEM VALUE VALUES (50, 0)")
	c.exec("ALTER TABLE t ALTER id RESTART WITH 51")
	c = s.restart()
	for _, statement := range []string{"INSERT INTO t VALUES (DEFAULT, 1), (5, 5)", "INSERT INTO t (v, id) SELECT 1, 2", "UPDATE t SET id = 7"} {
		c.fails(statement, "428C9", "GENERATED ALWAYS")
	}
	c.want(next, "51")
	c.exec("BEGIN; TRUNCATE t RESTART IDENTITY")
	c.want(next, "1")
	s.connect().fails("SET lock_timeout = 1; "+next, "55P03", "lock timeout")
	c.exec("ROLLBACK")
	c.want(next, "52")
	c.exec("TRUNCATE t RESTART IDENTITY; " + next)
	c.want(next, "2")
	c.exec("ALTER TABLE t ALTER id RESTART")
	c = s.restart()
	c.want(next, "1")
	c.exec("ALTER TABLE t ALTER id RESTART 32767")
	c.want(next, "32767")
	c.fails(next, "2200H", "maximum")
	c.fails("ALTER TABLE t ALTER id RESTART WITH 0", "22023", "between 1 and 32767")
	c.fails("ALTER TABLE t ALTER v RESTART", "55000", "not an identity column")
}

func TestCreateTableLike(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, v int DEFAULT 3); CREATE INDEX ON t (v)")
	c.exec("CREATE TABLE a (x text, LIKE t); CREATE TABLE b (x text, LIKE t INCLUDING ALL EXCLUDING DEFAULTS); CREATE TEMP TABLE d (LIKE t INCLUDING DEFAULTS)")
	c.want("SHOW CREATE TABLE a", "CREATE TABLE a (x text, id integer NOT NULL, v integer)")
	c.want("SHOW CREATE TABLE b", "CREATE TABLE b (x text, id integer GENERATED ALWAYS AS IDENTITY NOT NULL, v integer, PRIMARY KEY (id))")
	c.want("INSERT INTO d VALUES (1) RETURNING v", "3")
	c.want("SHOW INDEXES", "b_v_idx", "t_v_idx")
	c.fails("CREATE TABLE e (v int, LIKE t)", "42701", `"v"`)
	c.fails("CREATE TABLE e (x int PRIMARY KEY, LIKE t INCLUDING INDEXES)", "42P16", "primary keys")
}

func TestSelectForUpdate(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	a, b := s.connect(), s.connect()
	a.exec("CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE u (id int); INSERT INTO t VALUES (1, 0); CREATE VIEW w AS SELECT * FROM t")
	a.exec("BEGIN")
	a.exec("SELECT v FROM t WHERE id = $1 FOR UPDATE", "1") // It would otherwise be a lookup.
	b.fails("SELECT * FROM u, t FOR SHARE NOWAIT", "55P03", "NOWAIT")
	b.want("SELECT v FROM t LEFT JOIN u x USING (id) FOR NO KEY UPDATE OF x NOWAIT LIMIT 1", "0")
	done := make(chan []string)
	go func() { rows, _ := b.try(context.Background(), "SELECT v FROM t LIMIT 1 FOR UPDATE"); done <- rows }()
	s.connect().eventually("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'", "1")
	a.exec("UPDATE t SET v = 5; COMMIT")
	if rows := <-done; len(rows) != 1 || rows[0] != "5" {
		t.Errorf("the waiting query returned %q", rows)
	}
	a.fails("SELECT * FROM t FOR UPDATE OF u", "42P01", `"u"`)
	s.connectWith(ConnOptions{ReadOnly: true}).fails("SELECT * FROM t FOR UPDATE", "42501", "only read")
	for statement, remedy := range map[string]string{
		"SELECT * FROM w FOR UPDATE":                                    "FOR UPDATE OF",
		"SELECT * FROM (SELECT * FROM t) x FOR UPDATE":                  "FOR UPDATE OF",
		"SELECT * FROM t FOR UPDATE SKIP LOCKED":                        "remove SKIP LOCKED",
		"DELETE FROM t WHERE id = (SELECT id FROM t FOR UPDATE)":        "earlier in the transaction",
		"CREATE VIEW x AS SELECT * FROM t FOR UPDATE":                   "earlier in the transaction",
		"SELECT * INTO x FROM t":                                        "CREATE TABLE name AS",
		"WITH d AS (DELETE FROM t RETURNING *) SELECT * FROM d":         "statement of its own",
		"ALTER TABLE t ADD CONSTRAINT c UNIQUE (v)":                     "only constraints",
		"ALTER TABLE t ADD x int, ADD y int":                            "one statement for each",
		"CREATE TABLE x (a int GENERATED ALWAYS AS IDENTITY (START 5))": "RESTART WITH",
	} {
		if e := a.fails(statement, "0A000", remedy); e.Position == 0 {
			t.Errorf("%s: the error has no position", statement)
		}
	}
}

func TestRowComparison(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (a int, b text, PRIMARY KEY (b, a)); INSERT INTO t VALUES (1, 'a'), (2, 'a'), (0, 'b')")
	c.want("SELECT a FROM t WHERE (b, a) > ('a', 1) ORDER BY b, a", "2", "0")
	c.want("SELECT a FROM t WHERE (b, a) <= ('a', 2) AND a > 0", "1", "2")
	c.want("SELECT a FROM t WHERE (a, b) IN ((1, 'a'), (0, 'a'))", "1")
	c.want("SELECT (1, NULL) < (2, 0), (1, NULL) < (1, 0), (NULL, 1) < (1, 0), (2, NULL) < (1, 0), (1, 2, 3) >= (1, 2, 3), (1, 2, 3) > (1, 2, 3)",
		"true|null|null|false|true|false")
	if rows := c.exec("SELECT a FROM t WHERE (b, a) > ($1, $2)", "a", "2"); len(rows) != 1 || rows[0] != "0" {
		t.Errorf("the page is %q", rows)
	}
}

// whenBlocked runs a statement in the background, and returns when some sessions wait for locks. The function waits for its error.
func whenBlocked(s *testServer, c *testConn, text, waiting string) func() error {
	s.t.Helper()
	done := make(chan error, 1)
	go func() { _, err := c.try(context.Background(), text); done <- err }()
	s.connect().eventually("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'", waiting)
	return func() error { return <-done }
}

func TestAlterWaitsForInsertions(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	early, alter, late := s.connect(), s.connect(), s.connect()
	for statement, want := range map[string][]string{"ADD COLUMN d int DEFAULT 3": {"1|1|3", "2|0|3"}, "ADD PRIMARY KEY (id)": {"1|1", "2|0"}} {
		early.exec("DROP TABLE IF EXISTS t; CREATE TABLE t (id int, v int)")
		early.exec("BEGIN; INSERT INTO t VALUES (1, 0)")
		altered := whenBlocked(s, alter, "ALTER TABLE t "+statement, "1")
		inserted := whenBlocked(s, late, "INSERT INTO t VALUES (2, 0)", "2")
		early.exec("UPDATE t SET v = 1; COMMIT") // A holder does not queue behind those that wait for it.
		if err := errors.Join(altered(), inserted()); err != nil {
			t.Fatal(err)
		}
		early.want("SELECT * FROM t", want...)
	}

	early.exec("BEGIN; INSERT INTO t VALUES (3, 0)")
	alter.exec("BEGIN; INSERT INTO t VALUES (4, 0)")
	altered := whenBlocked(s, alter, "ALTER TABLE t ADD e int DEFAULT 1; COMMIT", "1")
	early.fails("ALTER TABLE t ADD f int DEFAULT 1", "40P01", "deadlock")
	if err := altered(); err != nil {
		t.Fatal(err)
	}

	// A request that is withdrawn lets those behind it proceed.
	early.exec("ROLLBACK; BEGIN; INSERT INTO t VALUES (5, 0)")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _, _ = alter.try(ctx, "ALTER TABLE t ADD f int DEFAULT 1") }()
	late.eventually("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'", "1")
	inserted := whenBlocked(s, late, "INSERT INTO t VALUES (6, 0)", "2")
	cancel()
	<-done
	if inserted() != nil {
		t.Fatal("the insertion has failed")
	}
}

func TestConcurrentInsertionsOfOneKey(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	a, b := s.connect(), s.connect()
	a.exec("CREATE TABLE t (v int, id int PRIMARY KEY)")
	for clause, code := range map[string]string{"": "23505", "ON CONFLICT DO NOTHING": "40001", "ON CONFLICT (id) DO UPDATE SET v = 9": "40001"} {
		for _, next := range []string{"COMMIT", "SELECT * FROM t"} {
			a.exec("TRUNCATE t")
			a.exec("BEGIN; INSERT INTO t VALUES (1, 3) " + clause)
			b.exec("INSERT INTO t VALUES (2, 4)")
			a.want("SELECT * FROM t", "1|3", "2|4")
			b.exec("INSERT INTO t VALUES (2, 3)")
			a.fails(next, code, "")
			a.exec("ROLLBACK")
		}
	}
}
