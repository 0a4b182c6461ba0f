package database

import "testing"

func TestDefinitionsKeepTheirDateStyle(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	dir := t.TempDir()
	c := s.connect()
	c.fails("SELECT '13/1/2024'::date", "22007", "SET DateStyle = 'ISO, DMY'")
	c.fails("SET DateStyle = 'German'", "22023", "ISO 8601")
	c.exec("SET DateStyle = European; SET DateStyle = ISO")
	c.want("SHOW DateStyle", "ISO, DMY")
	const view = "MATERIALIZED VIEW days AS SELECT s::date AS day, date '3/4/2024' AS fixed, count(*) FROM t GROUP BY 1"
	c.exec("CREATE TABLE t (s text, d date DEFAULT '1/2/2024'); INSERT INTO t VALUES ('5/1/2024', '6/1/2024'); CREATE " + view)
	c.exec("CREATE VIEW plain AS SELECT date '3/4/2024' AS a, '{3/4/2024}'::date[] AS b, ('{3/4/2024}'::timestamptz[])[1] AS c")
	c.exec("CREATE SOURCE files (s text, d AS s::date)" + monitored(dir, "json"))
	c.want("SELECT d FROM t", "2024-01-06")

	c = s.restart()
	c.want("SELECT '5/1/2024'::date", "2024-05-01")
	c.exec("DELETE FROM t; INSERT INTO t (s) VALUES ('7/1/2024')")
	c.want("SELECT s::date, d FROM t", "2024-07-01|2024-02-01")
	c.want("TABLE days", "2024-01-07|2024-04-03|1")
	c.want("VERIFY MATERIALIZED VIEW days")
	c.want("TABLE plain", "2024-04-03|{2024-04-03}|2024-04-03 00:00:00+00")
	writeFile(t, dir, "a.json", `{"s": "8/1/2024"}`)
	c.eventually("SELECT d FROM files", "2024-01-08")
	c.exec("REFRESH MATERIALIZED VIEW days FULL")
	c.want("TABLE days", "2024-01-07|2024-04-03|1")
	c.exec("BEGIN; DELETE FROM t")
	c.fails("TABLE days", "0A000", "another DateStyle")
	c.exec("ROLLBACK")
	c.exec("CREATE OR REPLACE " + view)
	c.noticed("SET DateStyle = 'ISO, DMY'")
	c.want("TABLE days", "2024-07-01|2024-03-04|1")
}
