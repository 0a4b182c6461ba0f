package database

import (
	"strings"
	"testing"
)

func TestLiteralsKeepTheZoneOfTheirDefinition(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	s.connect().exec(`SET TimeZone = 'America/New_York';
		CREATE TABLE t (at timestamptz DEFAULT '2026-07-01 08:00', note text DEFAULT '2026-07-01 08:00', times timestamptz[]);
		ALTER TABLE t ALTER times SET DEFAULT '{2026-01-01,NULL}';
		CREATE VIEW v AS SELECT 'é' AS e, at = '2026-07-01 08:00' AS same, at = ANY ('{"2026-07-01 08:00"}') AS among,
			timestamptz '20260101' AS fixed, extract(hour FROM at) AS h FROM t`)
	c := s.restart()
	c.want("INSERT INTO t DEFAULT VALUES RETURNING *", `2026-07-01 12:00:00+00|2026-07-01 08:00|{"2026-01-01 05:00:00+00",NULL}`)
	c.exec("CREATE MATERIALIZED VIEW m AS TABLE v")
	c.want("TABLE v UNION TABLE m", "é|true|true|2026-01-01 05:00:00+00|12")
}

func TestZoneOfAViewIsShown(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	const define = "CREATE OR REPLACE MATERIALIZED VIEW days AS SELECT at::date FROM t"
	c.exec("CREATE TABLE t (at timestamptz); SET TimeZone = 'Asia/Tokyo'; " + define)
	c.exec("RESET TimeZone")
	shown := c.exec("SHOW CREATE MATERIALIZED VIEW days")[0]
	if !strings.HasSuffix(shown, "/* TimeZone = 'Asia/Tokyo' */") {
		t.Errorf("the statement lacks the zone: %s", shown)
	}
	c.exec(define)
	c.noticed("from Asia/Tokyo to UTC")
}

func TestComputedColumnsKeepTheirSemantics(t *testing.T) {
	s, dir := newTestServer(t, inMemory(t)), t.TempDir()
	s.connect().exec("SET TimeZone = 'America/New_York'; " +
		"CREATE SOURCE s (n numeric, at timestamptz, root AS round(sqrt(n)), due AS (at + interval '1 week')::date)" + monitored(dir, "json"))
	c := s.restart()
	writeFile(t, dir, "1.json", `{"n": 6.25, "at": "2026-10-26 04:00:00Z"}`)
	c.eventually("SELECT root, due FROM s", "3|2026-11-02")
}

func TestOutdatedViewsHaveAWarning(t *testing.T) {
	c := openRevision0(t).connect()
	const outdated = "SELECT name FROM weir_catalog.objects WHERE warning LIKE '%earlier release%'"
	c.eventually(outdated, "grouped", "limited", "typed")
	c.exec("CREATE OR REPLACE MATERIALIZED VIEW limited AS SELECT id FROM (SELECT id FROM t ORDER BY id DESC) s LIMIT 1")
	c.want(outdated, "grouped", "typed")
}
