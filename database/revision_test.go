package database

import (
	"archive/zip"
	"os"
	"testing"
)

// openRevision0 opens a database that a release without revisions of the SQL semantics has written, with these statements:
//
//	SET TimeZone = 'America/New_York';
//	CREATE TABLE t (id int PRIMARY KEY, n numeric, doc jsonb, at timestamptz, owner int, skip int[]);
//	INSERT INTO t VALUES (1, 6.25, '[1]', '2026-10-26', NULL, '{}');
//	CREATE MATERIALIZED VIEW typed AS SELECT id, round(sqrt(n)) AS root, doc || '[0]' AS doc FROM t;
//	CREATE MATERIALIZED VIEW grouped AS SELECT owner <> ALL (skip) AS other, array_remove(ARRAY[n], 6.250) AS rest,
//		(at + interval '1 week')::date AS due, count(*) FROM t GROUP BY 1, 2, 3;
//	CREATE MATERIALIZED VIEW limited AS SELECT id FROM (SELECT id FROM t ORDER BY id DESC) s LIMIT 1;
//	INSERT INTO t VALUES (2, 6.25, '[2]', '2026-10-26', NULL, '{}');
func openRevision0(t *testing.T) *testServer {
	return newTestServer(t, func(o *Options) {
		archive, err := zip.OpenReader("testdata/revision0.zip")
		if err != nil {
			t.Fatal(err)
		}
		defer archive.Close()
		if err := os.CopyFS(o.Location, archive); err != nil {
			t.Fatal(err)
		}
	})
}

func TestViewsKeepTheirRevision(t *testing.T) {
	s := openRevision0(t)
	c := s.connect()
	c.want("SELECT * FROM grouped", "null|{6.25}|2026-11-01|2")
	c.exec("DELETE FROM t WHERE id = 1")
	check := func() {
		t.Helper()
		c.want("SELECT * FROM typed", "2|2|[2][0]")
		c.want("SELECT * FROM grouped", "null|{6.25}|2026-11-01|1")
		c.want("SELECT * FROM limited", "2")
	}
	check()
	for _, view := range []string{"typed", "grouped", "limited"} {
		c.want("VERIFY MATERIALIZED VIEW " + view)
		c.exec("REFRESH MATERIALIZED VIEW " + view + " FULL")
	}
	check()
	c = s.restart()
	check()
}
