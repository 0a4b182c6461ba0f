package database

import (
	"strings"
	"testing"
)

const readings = `CREATE TABLE readings (at timestamp, sensor int, value int, WATERMARK FOR at AS at - INTERVAL '5' SECOND) APPEND ONLY`

func TestAppendOnlyTable(t *testing.T) {
	s := newTestServer(t)
	c := s.connect()
	c.exec(readings + "; CREATE TABLE keyed (k int PRIMARY KEY, v int) APPEND ONLY")
	for _, text := range []string{"UPDATE keyed SET v = 1", "DELETE FROM keyed", "TRUNCATE keyed", "INSERT INTO keyed VALUES (1, 1) ON CONFLICT (k) DO UPDATE SET v = 2"} {
		c.fails(text, "42809", "append-only")
	}
	c.exec("INSERT INTO keyed VALUES (1, 1)")
	c.want("INSERT INTO keyed VALUES (1, 2), (2, 2) ON CONFLICT DO NOTHING", "INSERT 0 1")
	c.fails("CREATE TABLE t (at timestamp, WATERMARK FOR at AS at)", "0A000", "APPEND ONLY")
	c.fails("CREATE TABLE t (n int) APPEND ONLY WITH (connector = 'blackhole')", "0A000", "without a connector")
	c.fails("INSERT INTO readings VALUES (NULL, 1, 1)", "23502", "at")

	c.exec("INSERT INTO readings VALUES ('1960-01-01 00:00:10', 1, 1), ('1960-01-01 00:00:00', 1, 1)")
	c = s.restart()
	c.exec("INSERT INTO readings VALUES ('1960-01-01 00:00:05', 1, 1)")
	c.fails("INSERT INTO readings VALUES ('1960-01-01 00:01:00', 1, 1), ('1960-01-01 00:00:04.999999', 1, 1)", "23514", "watermark is at 1960-01-01 00:00:05")
	c.exec("INSERT INTO readings VALUES ('1960-01-01 00:00:05', 1, 1)")
	c.want("SELECT count(*) FROM readings", "4")

	shown := c.exec("SELECT definition FROM weir_catalog.objects WHERE name = 'readings'")[0]
	c.exec("DROP TABLE readings")
	c.exec(shown)
	c.want("SELECT definition FROM weir_catalog.objects WHERE name = 'readings'", shown)
	if !strings.HasSuffix(shown, "'00:00:05') APPEND ONLY") {
		t.Errorf("got %s", shown)
	}
}

func TestEmitOnWindowClose(t *testing.T) {
	s := newTestServer(t)
	c := s.connect()
	c.exec(readings)
	views := map[string]string{
		"totals (start, total)": "SELECT window_start, sum(value) FROM tumble(readings, at, INTERVAL '10' SECOND) GROUP BY window_start",
		"plain":                 "SELECT at, value FROM readings",
		"ranks": `SELECT at, rank() OVER w AS r, dense_rank() OVER w AS d, row_number() OVER w AS n FROM readings
			WINDOW w AS (PARTITION BY sensor ORDER BY at)`,
	}
	create := func(prefix string) {
		for name, query := range views {
			c.exec("CREATE MATERIALIZED VIEW " + prefix + name + " AS " + query + " EMIT ON WINDOW CLOSE")
		}
	}
	create("early_")
	c.exec(`INSERT INTO readings VALUES ('2026-01-01 00:00:02', 1, 1), ('2026-01-01 00:00:01', 1, 2), ('2026-01-01 00:00:01', 1, 4)`)
	c.want("TABLE early_plain")
	c.exec(`INSERT INTO readings VALUES ('2026-01-01 00:00:07', 1, 8)`)
	c.want("SELECT value FROM early_plain", "2", "4")
	c.want("TABLE early_totals")
	c = s.restart()
	c.exec(`INSERT INTO readings VALUES ('2026-01-01 00:00:02', 1, 16), ('2026-01-01 00:00:03', 2, 32), ('2026-01-01 00:00:15', 1, 64)`)
	create("late_")
	for _, prefix := range []string{"early_", "late_"} {
		c.want("TABLE "+prefix+"totals", "2026-01-01 00:00:00|63")
		c.want("SELECT sum(value) FROM "+prefix+"plain", "63")
		c.want("SELECT r, d, n FROM "+prefix+"ranks ORDER BY at, n", "1|1|1", "1|1|2", "3|2|3", "3|2|4", "1|1|1", "5|3|5")
		c.want("VERIFY MATERIALIZED VIEW " + prefix + "totals")
	}
	for _, query := range []string{"SELECT value FROM readings", "SELECT at, count(*) FROM readings GROUP BY at", "TABLE early_plain", "SELECT 1"} {
		c.fails("CREATE MATERIALIZED VIEW v AS "+query+" EMIT ON WINDOW CLOSE", "0A000", "EMIT ON WINDOW CLOSE")
	}
}

func TestFutureRowDoesNotCloseTable(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec("CREATE TABLE clicks" + timedColumns + " APPEND ONLY; INSERT INTO clicks VALUES ('2020-01-01 10:00')")
	c.exec(perMinute + "; CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM minutes")
	const mistyped = "INSERT INTO clicks VALUES (now() + INTERVAL '1 year')"
	c.fails(mistyped, "23514", "scan.watermark.max-future")
	c.exec("ALTER TABLE clicks SET ('scan.watermark.max-future' = '400 d'); " + mistyped)
	const correct = "INSERT INTO clicks VALUES ('2020-01-01 10:00:30'), ('2020-01-01 10:01'), ('2020-01-01 10:05')"
	c.fails(correct, "23514", "RESET WATERMARK")
	c.want("SELECT name FROM weir_catalog.objects WHERE warning LIKE '%RESET WATERMARK%'", "clicks", "minutes")
	c.exec("ALTER TABLE clicks RESET WATERMARK")
	c.want("TABLE total", "null")
	c = s.restart()
	c.fails("INSERT INTO clicks VALUES ('2020-01-01 09:00')", "23514", "is late")
	c.exec(correct)
	c.want("TABLE total", "3")
	c.want("VERIFY MATERIALIZED VIEW minutes")
}
