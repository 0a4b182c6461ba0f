package database

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDependencies(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec(`CREATE SCHEMA shop; SET search_path = shop; CREATE TABLE t (x int); INSERT INTO t VALUES (1);
		CREATE VIEW plain (y) AS WITH t AS (SELECT x + 1 AS x FROM t) SELECT * FROM t;
		CREATE MATERIALIZED VIEW v AS SELECT * FROM plain, shop.t; CREATE INDEX i ON v (y)`)
	c.fails("DROP TABLE t", "2BP01", "view shop.plain depends on table shop.t")
	c.fails("DROP TABLE v", "42809", "not a table")
	c.fails("DROP SCHEMA shop", "2BP01", "shop.t")
	c.fails("CREATE OR REPLACE VIEW plain AS SELECT 1 AS y", "2BP01", "materialized view shop.v")
	c.fails("CREATE TABLE v (x int)", "42P07", "already exists")
	// A stored query keeps its meaning.
	c.exec("ALTER TABLE t RENAME TO u; CREATE TABLE t (x text); ALTER TABLE u ADD COLUMN z int; ALTER TABLE u ADD w text NOT NULL DEFAULT 'w'")
	c = s.restart()
	c.exec("UPDATE shop.u SET x = 5; REFRESH MATERIALIZED VIEW shop.v FULL")
	c.want("TABLE shop.v", "6|5")
	c.want("TABLE weir.shop.u", "5|null|w")
	c.want("SHOW CREATE MATERIALIZED VIEW shop.v", "CREATE MATERIALIZED VIEW shop.v AS select * from shop.plain, shop.u as t")
	c.fails("ALTER TABLE shop.u ADD required int NOT NULL", "23502", "required")
	c.exec("DROP SCHEMA shop CASCADE PURGE")
	c.noticed("drop cascades to materialized view shop.v")
	c.want("SELECT name FROM weir_catalog.objects", "public")
	for _, stats := range c.d.peek().stats.All() {
		t.Errorf("the dropped relations have left %v", stats)
	}
}

// This is how dbt replaces a relation.
func TestSwapInTransaction(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c, reader := s.connect(), s.connect()
	c.exec("CREATE TABLE t AS SELECT 1 AS x; CREATE MATERIALIZED VIEW v AS SELECT x FROM t")
	c.exec("BEGIN; CREATE MATERIALIZED VIEW v_tmp AS SELECT x + 1 AS x FROM t; ALTER TABLE v RENAME TO v_old; ALTER TABLE v_tmp RENAME TO v")
	c.want("TABLE v", "2")
	reader.want("TABLE v", "1")
	c.exec("DROP MATERIALIZED VIEW IF EXISTS v_old CASCADE; COMMIT")
	reader.want("TABLE v", "2")
	c.exec("BEGIN; CREATE VIEW w AS TABLE v")
	reader.exec("DROP MATERIALIZED VIEW v")
	c.fails("COMMIT", "40001", "dropped")
}

func TestDatabasesAndTemporaryTables(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec("CREATE DATABASE other")
	c.exec("CREATE TEMP TABLE scratch AS SELECT 1 AS x")
	c.want("TABLE scratch", "1")
	s.connect().fails("TABLE scratch", "42P01", "scratch")
	s.connectWith(ConnOptions{Database: "other"}).exec("CREATE TABLE t (x int); CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM t")
	c = s.restart()
	c.eventually("SHOW SCHEMAS", "public")
	c.fails("TABLE t", "42P01", "t")
	other := s.connectWith(ConnOptions{Database: "other"})
	other.want("INSERT INTO t VALUES (1); COMMIT; TABLE v", "1")
	c.fails("DROP DATABASE other", "55006", "other users")
	other.Close()
	c.exec("DROP DATABASE other PURGE")
	if _, err := s.Connect(ConnOptions{Database: "other"}); err == nil || !strings.Contains(err.Error(), "does not exist") {
		t.Error(err)
	}
	for info := range s.storage.List(t.Context(), "") {
		if !strings.HasPrefix(info.Key, "databases/1/") {
			t.Errorf("%s is left", info.Key)
		}
	}
}

func TestReadOnlyConnectionsAndSecrets(t *testing.T) {
	s := newTestServer(t)
	dir := filepath.Join(t.TempDir(), "hidden-directory")
	writeFile(t, dir, "a.json", `{"x": 1}`)
	s.connect().exec(`CREATE SECRET place AS '` + dir + `';
		CREATE TABLE files (x int) WITH (connector = 'file', path = '${place}', format = 'json', 'source.monitor-interval' = '1 s');
		CREATE TABLE db (x int) WITH (connector = 'datagen', password = 'swordfish', url = 'postgres://me:swordfish@host/db');
		CREATE MATERIALIZED VIEW v AS SELECT x FROM files`)
	c := s.connectWith(ConnOptions{ReadOnly: true})
	c.eventually("TABLE v", "1")
	c.fails("DROP MATERIALIZED VIEW v", "42501", "only read")
	c.fails("SELECT * FROM '"+dir+"/a.json'", "42501", "only the objects")
	c.fails("SELECT * FROM db /*+ OPTIONS('url' = 'x') */", "42501", "only the objects")
	c.want("SELECT name FROM weir_catalog.objects WHERE definition ~ 'swordfish|hidden'")
	s.connect().fails("DROP SECRET place", "2BP01", "files")
	s.stop()
	err := filepath.WalkDir(filepath.Join(s.options.Location, "databases"), func(path string, _ fs.DirEntry, err error) error {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte("hidden-directory")) {
			t.Errorf("%s has the secret", path)
		}
		return err
	})
	s.start()
	if err != nil {
		t.Fatal(err)
	}
}

func TestErrorsHavePositions(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (x int)")
	for text, want := range map[string][2]string{
		"SELECT 'é',\n FROM t":                                  {"42601", ","},
		"CREATE MATERIALIZED VIEW v AS SELECT 'é', nope FROM t": {"42703", "nope"},
		"GRANT ALL ON t TO me":                                  {"0A000", "GRANT"},
		"CREATE TABLE u (x int UNIQUE)":                         {"0A000", "UNIQUE"},
		"UPDATE t SET x = 1 WHERE y = 2":                        {"42703", "y ="},
		"SELECT $1":                                             {"42P02", "$1"},
	} {
		if e := c.fails(text, want[0], ""); e.Position == 0 || !strings.HasPrefix(string([]rune(text)[e.Position-1:]), want[1]) {
			t.Errorf("%s: the error is at %d", text, e.Position)
		}
	}
	c.fails("CREATE MATERIALIZED VIEW v AS SELECT /*+ STATE_TTL('t' = '1 h') */ x, count(*) FROM t GROUP BY x", "0A000", "TTL")
}
