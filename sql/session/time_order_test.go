package session

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
)

// orderedEvents returns a table e, as a view and as a stream. Its rows are out of order but never late, and have ties.
func orderedEvents(t *testing.T, rows int) (view, stream string, d connector.Driver) {
	query := fmt.Sprintf(`SELECT i::int AS id, nullif(i * i %% 7, 0)::int AS k, CASE WHEN i * 13 %% 11 > 2 THEN (i * i * 31 %% 23)::int END AS v,
		chr((97 + i * 7 %% 26)::int) AS s, TIMESTAMP '2026-01-01' + (i / 4 + i * 5 %% 4 + i / 50 * 30) * INTERVAL '1' SECOND AS ts
		FROM generate_series(1, %d::bigint) g (i)`, rows)
	stream, d = streamed(t, "e", query+" ORDER BY id", ", WATERMARK FOR ts AS ts - INTERVAL '4' SECOND", 2)
	return "CREATE VIEW e AS " + query + ";", stream, d
}

// randomOver generates window functions that share a window in event-time order.
func randomOver(r *rand.Rand) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	total := r.IntN(3) > 0 // Otherwise there are peers, whose order must not matter.
	frame := func() string {
		unit := pick("RANGE", "GROUPS")
		if total {
			unit = pick("ROWS", "ROWS", "GROUPS")
		}
		bound := func(others ...string) string {
			offset := pick("0", "1", "2", "7")
			if unit == "RANGE" {
				offset = "INTERVAL '" + offset + "' SECOND"
			}
			return pick(append(others, offset+" PRECEDING", offset+" PRECEDING", "CURRENT ROW", offset+" FOLLOWING")...)
		}
		if r.IntN(8) == 0 {
			return ""
		}
		return unit + " BETWEEN " + bound("UNBOUNDED PRECEDING", "UNBOUNDED PRECEDING") + " AND " + bound("CURRENT ROW", "CURRENT ROW")
	}
	query := "SELECT id"
	for range 1 + r.IntN(4) {
		call := pick("count(*)", "sum(v)", "avg(v)", "min(s)", "max(v) FILTER (WHERE s > 'f')", "bit_xor(v)", "median(v)", "arg_max(s, id)",
			"count(DISTINCT v)", "sum(DISTINCT v)", "array_agg(DISTINCT v) FILTER (WHERE s > 'f')", "avg(v * INTERVAL '1 day')")
		if total && r.IntN(2) == 0 {
			call = pick("lag(v)", "lag(v, 3, -id)", "lead(v, 2)", "lead(s, -1, 'none')", "lag(v, 0)", "first_value(v)", "last_value(v)",
				"nth_value(v, 2)") + pick("", " IGNORE NULLS")
		} else if total && r.IntN(4) == 0 {
			call = "string_agg(s, '')"
		}
		query += ", " + call + " OVER (w " + frame() + ")"
	}
	return query + " FROM e WINDOW w AS (" + pick("", "PARTITION BY k") + " ORDER BY ts" + map[bool]string{true: ", id DESC"}[total] + ")"
}

// TestTimeOrderEqualsBatch expects the same rows over a stream as over a table.
func TestTimeOrderEqualsBatch(t *testing.T) {
	view, stream, d := orderedEvents(t, 150)
	queries := []string{
		"SELECT id, row_number() OVER w, lag(v) OVER w, sum(v) OVER (ORDER BY ts) FROM e WINDOW w AS (PARTITION BY k ORDER BY ts, id)",
		"SELECT sum(d) FROM (SELECT ts, v - lag(v) OVER (ORDER BY ts, id) AS d FROM e) GROUP BY TUMBLE(ts, INTERVAL '9' SECOND)",
		`SELECT window_end, count(*) - lag(count(*)) OVER (ORDER BY window_start) FROM TUMBLE(e, ts, INTERVAL '5' SECOND)
			GROUP BY window_start, window_end`,
		`SELECT count(*), sum(n) FROM e MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts, id MEASURES MATCH_ROWTIME() AS at, count(*) AS n
			PATTERN (a b+) WITHIN INTERVAL '5' SECOND DEFINE b AS v > PREV(v)) GROUP BY TUMBLE(at, INTERVAL '2' SECOND)`,
		`WITH m AS (SELECT * FROM e MATCH_RECOGNIZE (ORDER BY ts, id MEASURES a.id AS x, c.id AS y AFTER MATCH SKIP TO NEXT ROW
			PATTERN (a b*? c) DEFINE c AS c.v = a.v)) SELECT l.x, r.y FROM m l JOIN m r ON l.y = r.x`,
		"SELECT sum(d), avg(d) FROM (SELECT max(ts) - min(ts) AS d FROM e GROUP BY ROW(k, s > 'f')) t",
		"SELECT id FROM e WHERE current_watermark(ts) IS NULL OR ts > current_watermark(ts)",
		`SELECT a.id, b.id FROM TUMBLE(e, ts, INTERVAL '5' SECOND) a FULL JOIN TUMBLE(e, ts, INTERVAL '5' SECOND) b
			ON a.window_end = b.window_end AND a.v > b.v + 15`,
		"SELECT id FROM e a WHERE NOT EXISTS (SELECT 1 FROM e b WHERE b.v > a.v AND b.id > a.id)",
	}
	seed, count := randomSeed(t, 34), 60
	if os.Getenv("WEIR_SEED") != "" {
		count = 1000
	}
	for i := range count {
		queries = append(queries, randomOver(rand.New(rand.NewPCG(seed, uint64(i)))))
	}
	slow.Store(true)
	defer slow.Store(false)
	for i, query := range queries {
		want, err := ask(t, view+query, Session{})
		if err != nil || len(want) == 0 {
			t.Fatalf("%s\nhas %d rows over a table: %v", query, len(want), err)
		}
		s := Session{Options: Options{Parallelism: 1 + i%3, Drivers: []connector.Driver{d}}}
		s.testing.node.BatchSize, s.testing.compiled, s.testing.plain = 8, roundTrip, i%5 == 4
		got, err := addedLive(t, stream+query, s)
		slices.Sort(want)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("seed %d: %s\n%v %s", seed, query, err, difference(got, want))
		}
	}
}

// TestLongPartition has frames of many pages, and a buffer that is released in several parts.
func TestLongPartition(t *testing.T) {
	view, stream, d := orderedEvents(t, 10_000)
	query := "SELECT id, sum(v) OVER (w ROWS 3000 PRECEDING), lead(s, 700) OVER w FROM e WINDOW w AS (ORDER BY ts, id)"
	want, err := ask(t, view+query, Session{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := addedLive(t, strings.Replace(stream, "SECOND", "DAY", 1)+query, Session{Options: Options{Drivers: []connector.Driver{d}}})
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v %s", err, difference(got, want))
	}
}

// TestTimeOrderResumes restores each operator with another parallelism while it has buffered rows, and sends it a late one.
func TestTimeOrderResumes(t *testing.T) {
	for name, c := range map[string]struct{ query, first, then string }{
		"sort":        {"SELECT v FROM e ORDER BY ts", "+1 +3 +2", " +4 +5"},
		"over":        {"SELECT sum(v) OVER (PARTITION BY k ORDER BY ts ROWS 1 PRECEDING) FROM e", "+1 +4 +5", " +6 +9"},
		"distinct":    {"SELECT count(DISTINCT v % 2) OVER (PARTITION BY k ORDER BY ts ROWS 1 PRECEDING) FROM e", "+1 +1 +2", " +1 +2"},
		"lead":        {"SELECT lead(v) OVER (PARTITION BY k ORDER BY ts) FROM e", "+3 +2", " +4 +5"},
		"deduplicate": {"SELECT v FROM e QUALIFY row_number() OVER (PARTITION BY v > 3 ORDER BY ts) = 1", "+1", " +4"},
		"match": {"SELECT n FROM e MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts MEASURES a.v * 10 + b.v AS n PATTERN (a b) DEFINE b AS v > a.v)",
			"+13", " +24"},
	} {
		t.Run(name, func(t *testing.T) {
			j := newLiveJob(t)
			text := j.source("e", timedColumns) + appending("v int") + c.query
			j.add("e", timedRow("a", 3, 2), timedRow("a", 2, 2), timedRow("a", 1, 1), timedRow("a", 5, 10))
			j.start(text, 2)
			j.until(c.first, func() bool { return strings.Join(j.changes(), " ") == c.first })
			j.start(text, 3)
			j.add("e", timedRow("a", 100, 8), timedRow("a", 4, 9), timedRow("a", 6, 20))
			j.until(c.then, func() bool { return strings.Join(j.changes(), " ") == c.first+c.then })
			j.stop()
			if !strings.Contains(strings.Join(j.notes, "\n"), "1 late row") {
				t.Errorf("the notes are %q, want one about the late row", j.notes)
			}
		})
	}
}

func TestProcessingTimeOrder(t *testing.T) {
	j := newLiveJob(t)
	text := j.source("e", "k text, v int, at AS proctime()") + appending("x int, y int") + `
		SELECT lag(v) OVER w, sum(v) OVER (w RANGE INTERVAL '1' HOUR PRECEDING) FROM e WINDOW w AS (PARTITION BY k ORDER BY at) UNION ALL
		SELECT 0, n FROM e MATCH_RECOGNIZE (ORDER BY at MEASURES count(*) AS n PATTERN (a+) WITHIN INTERVAL '1' HOUR DEFINE a AS v > 0)`
	j.add("e", timedRow("a", 1, 0), timedRow("a", 2, 0))
	j.start(text, 1)
	j.await("NULL|1", "1|3")
	j.clockAhead = 2 * time.Hour
	j.start(text, 2)
	j.await("NULL|1", "1|3", "0|2")
	j.add("e", timedRow("a", 4, 0))
	j.await("NULL|1", "1|3", "0|2", "2|4")
}

func TestCurrentWatermark(t *testing.T) {
	j := newLiveJob(t)
	text := j.source("e", timedColumns) + appending("v int, late boolean") + "SELECT v, ts <= current_watermark(ts) FROM e"
	j.add("e", timedRow("a", 1, 10))
	j.start(text, 1)
	j.await("1|NULL")
	j.add("e", timedRow("a", 2, 8), timedRow("a", 3, 9))
	j.await("1|NULL", "2|true", "3|false")
}

func TestEditTimeOrder(t *testing.T) {
	j := newLiveJob(t)
	insert := j.source("e", timedColumns) + appending("x int, y int")
	const from = " FROM e WINDOW w AS (PARTITION BY k ORDER BY ts) UNION ALL SELECT x, y FROM e MATCH_RECOGNIZE (ORDER BY ts MEASURES "
	j.add("e", timedRow("a", 1, 1), timedRow("a", 2, 10))
	j.start(insert+"SELECT sum(v) OVER w, lag(v) OVER w"+from+"a.v AS x, b.v AS y PATTERN (a b) DEFINE a AS v > 0)", 1)
	j.await("1|NULL")
	j.start(insert+"SELECT lag(v) OVER w, sum(v) OVER w"+from+"q.v AS x, p.v AS y PATTERN (p q) DEFINE p AS v > 0)", 2)
	j.add("e", timedRow("a", 3, 20))
	j.await("1|NULL", "1|3", "2|1")
	j.rejects(insert+"SELECT lag(v, 2) OVER w, sum(v) OVER w"+from+"q.v AS x, p.v AS y PATTERN (p q) DEFINE p AS v > 1)",
		"previous TimeOver", "previous MatchRecognize")
}

func TestTimeOrderErrors(t *testing.T) {
	_, stream, d := orderedEvents(t, 20)
	for query, want := range map[string]string{
		"SELECT lag(v) OVER (ORDER BY id) FROM e":                                     "ascending time attribute",
		"SELECT lag(v) OVER (ORDER BY ts DESC) FROM e":                                "ascending time attribute",
		"SELECT lag(count(*)) OVER (ORDER BY ts) FROM e GROUP BY ts":                  "append-only",
		"SELECT lag(v, id) OVER (ORDER BY ts) FROM e":                                 "constant offset",
		"SELECT ntile(2) OVER (ORDER BY ts) FROM e":                                   "complete partitions",
		"SELECT sum(v) OVER (ORDER BY ts RANGE INTERVAL '1' MONTH PRECEDING) FROM e":  "without months",
		"SELECT sum(v) IGNORE NULLS OVER (ORDER BY ts) FROM e":                        "does not take IGNORE NULLS",
		"SELECT current_watermark(date_trunc('day', ts)) FROM e":                      "event-time column",
		"SELECT 1 FROM e a LEFT JOIN e b ON a.ts > current_watermark(b.ts)":           "join condition",
		"SELECT 1 FROM e MATCH_RECOGNIZE (ORDER BY id PATTERN (a) DEFINE a AS v > 0)": "ascending time attribute",
		"SELECT /*+ STATE_TTL('x' = '1 d') */ k, count(*) FROM e GROUP BY k":          "not a table in the FROM clause",
		"SELECT /*+ STATE_TTL('e' = '1 d') */ k FROM e":                               "move the hint",
		"SELECT /*+ STATE_TTL('e' = 'soon') */ DISTINCT k FROM e":                     "not a valid state TTL",
		"SELECT /*+ STATE_TTL('1 d') */ DISTINCT k FROM e":                            "hint is not valid",
		"SELECT DISTINCT k FROM e /*+ STATE_TTL('e' = '1 d') */":                      "directly after SELECT",
		"SET 'table.exec.state.ttl' = '-1 s'":                                         "at least 1 ms",
	} {
		if _, err := addedLive(t, stream+query, Session{Options: Options{Drivers: []connector.Driver{d}}}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\nthe error is %v, want %q", query, err, want)
		}
	}
}

// TestNamesAroundWindows resolves the names that queries for Flink use.
func TestNamesAroundWindows(t *testing.T) {
	view, _, _ := orderedEvents(t, 20)
	view += "CREATE VIEW `Seconds` AS SELECT window_start, window_time, count(*) AS n FROM TUMBLE(e, ts, INTERVAL '1' SECOND) GROUP BY 1, 2;"
	for query, want := range map[string]string{
		"SELECT window_start::time, sum(Seconds.n) FROM TUMBLE(Seconds, window_time, INTERVAL '1' HOUR) GROUP BY window_start": "00:00:00|20",
		"SELECT max(window_start)::time, sum(n) FROM Seconds GROUP BY TUMBLE(window_time, INTERVAL '1' HOUR)":                  "00:00:07|20",
		"SELECT count(id) FROM (SELECT e.* FROM HOP(e, ts, INTERVAL '1' HOUR, INTERVAL '2' HOUR) WHERE e.id = 1)":              "2",
		"SELECT count(e.id) FROM TUMBLE(e, ts, INTERVAL '1' HOUR) LEFT JOIN e ON false":                                        "0",
	} {
		if got, err := ask(t, view+query, Session{}); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s\ngot %q, %v; want %s", query, got, err, want)
		}
	}
}

func TestIgnoreNulls(t *testing.T) {
	got, err := ask(t, `SELECT lag(v, 1, 0) IGNORE NULLS OVER w, lead(v, 2 IGNORE NULLS) OVER w, last_value(v) IGNORE NULLS OVER w,
		nth_value(v, 2) IGNORE NULLS OVER w FROM (VALUES (1, NULL), (2, 5), (3, NULL), (4, 7)) t (i, v) WINDOW w AS (ORDER BY i) ORDER BY i`, Session{})
	if want := "0|7|NULL|NULL 0|NULL|5|NULL 5|NULL|5|NULL 5|NULL|7|7"; err != nil || strings.Join(got, " ") != want {
		t.Errorf("got %q, %v; want %s", got, err, want)
	}
}
