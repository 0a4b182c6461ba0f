package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sql/physical"
)

const tumblingRows = "TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '10' SECOND))"

// TestTimeColumnsDropNoRows adds a late row and one without a time to queries that use the event time, but no window.
func TestTimeColumnsDropNoRows(t *testing.T) {
	const numbered = "SELECT k FROM (SELECT *, row_number() OVER (PARTITION BY k, ts ORDER BY %s) AS n FROM e) x WHERE n = 1"
	for name, c := range map[string]struct {
		query      string
		appendOnly bool
		null       bool // whether the result has the row without a time
	}{
		"distinct":      {"SELECT k FROM (SELECT DISTINCT k, ts FROM e) x", true, true},
		"union":         {"SELECT k FROM (SELECT k, ts FROM e UNION SELECT k, ts FROM e) x", true, true},
		"group by":      {"SELECT max(k) FROM e GROUP BY ts", false, true},
		"shifted":       {"SELECT max(k) FROM e GROUP BY ts + INTERVAL '1' HOUR", false, true},
		"date_trunc":    {"SELECT max(k) FROM e GROUP BY date_trunc('second', ts)", false, true},
		"top-n":         {fmt.Sprintf(numbered, "v DESC"), false, true},
		"over":          {"SELECT DISTINCT max(k) OVER (PARTITION BY ts) FROM e", false, true},
		"deduplication": {fmt.Sprintf(numbered, "ts"), true, true},
		"first arrival": {fmt.Sprintf(numbered, "proctime()"), true, true},
		"inner join":    {"SELECT a.k FROM e a JOIN (SELECT DISTINCT ts FROM e) b ON a.ts = b.ts GROUP BY a.k", true, false},
		"left join":     {"SELECT DISTINCT a.k FROM e a LEFT JOIN e b ON a.ts = b.ts", false, true},
	} {
		t.Run(name, func(t *testing.T) {
			j, into := newLiveJob(t), updating
			if c.appendOnly {
				into = appending
			}
			text := j.source("e", timedColumns) + into("k text") + c.query
			j.add("e", timedRow("a", 1, 10), timedRow("b", 1, 20))
			j.start(text, 2)
			j.await("a", "b")
			j.start(text, 1)
			j.add("e", `{"k":"none"}`, timedRow("a", 1, 10), timedRow("late", 1, 5))
			want := []string{"a", "b", "late"}
			if c.null {
				want = append(want, "none")
			}
			j.await(want...)
		})
	}
}

// TestOverUpdatesItsPartition changes the results of earlier rows with a late row, across a restart.
func TestOverUpdatesItsPartition(t *testing.T) {
	j := newLiveJob(t)
	text := j.source("e", timedColumns) + updating("k text, previous text") + "SELECT k, lag(k) OVER (PARTITION BY ts ORDER BY v) FROM e"
	j.add("e", timedRow("a", 1, 10), timedRow("c", 3, 10), timedRow("d", 4, 10), timedRow("z", 1, 60))
	j.start(text, 2)
	j.await("a|NULL", "c|a", "d|c", "z|NULL")
	j.start(text, 1)
	before := len(j.changes())
	j.add("e", timedRow("b", 2, 10))
	j.await("a|NULL", "b|a", "c|b", "d|c", "z|NULL")
	if changes := j.changes()[before:]; len(changes) != 3 {
		t.Errorf("the late row causes the changes %q, want one insertion and one update", changes)
	}
}

// TestWindowsCloseAfterTimeKeys expects the watermark to pass through operators whose keys include the event time.
func TestWindowsCloseAfterTimeKeys(t *testing.T) {
	for _, input := range []string{
		"SELECT DISTINCT k, ts FROM e",
		"SELECT k, ts, count(*) AS n FROM e GROUP BY k, ts HAVING count(*) > 0",
		"SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY k, ts ORDER BY v) AS n FROM e) x WHERE n = 1",
		"SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY k) AS n FROM e) x WHERE n = 1",
		"SELECT DISTINCT k, ts, sum(v) OVER (PARTITION BY k, ts) FROM e",
		"SELECT DISTINCT a.k, a.ts FROM e a LEFT JOIN e b ON a.ts = b.ts AND a.k = b.k",
	} {
		j := newLiveJob(t)
		j.add("e", timedRow("a", 2, 1), timedRow("a", 1, 1), timedRow("b", 1, 9), timedRow("c", 1, 12), timedRow("d", 1, 30))
		j.start(j.source("e", timedColumns)+"CREATE VIEW input AS "+input+";"+appending("w timestamp, n bigint")+
			"SELECT window_end, count(*) FROM "+strings.Replace(tumblingRows, "TABLE e", "TABLE input", 1)+" GROUP BY window_end", 2)
		j.await("00:00:10|2", "00:00:20|1")
		j.stop()
	}
}

// TestGroupingByOnTimeColumnStaysAppendOnly groups by a time that an interval join has freed of late and NULL values.
func TestGroupingByOnTimeColumnStaysAppendOnly(t *testing.T) {
	j := newLiveJob(t)
	j.add("e", timedRow("a", 1, 1), timedRow("a", 1, 2), `{"k":"a"}`, timedRow("z", 1, 60))
	j.start(j.source("e", timedColumns)+appending("ts timestamp, n bigint")+
		"SELECT a.ts, count(*) FROM e a JOIN e b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '5' SECOND GROUP BY a.ts", 2)
	j.await("00:00:01|2", "00:00:02|1")
}

// TestGroupingByPaddedWindow groups by a window of the right side of an outer join, which is NULL for unmatched rows.
func TestGroupingByPaddedWindow(t *testing.T) {
	j := newLiveJob(t)
	j.add("e", timedRow("a", 1, 1), timedRow("b", 2, 2), timedRow("z", 2, 60))
	j.start(j.source("e", timedColumns)+updating("w timestamp, n bigint")+"WITH w AS (SELECT * FROM "+tumblingRows+") "+
		"SELECT b.window_end, count(*) FROM w a LEFT JOIN w b ON a.window_end = b.window_end AND a.v = b.v - 1 GROUP BY b.window_end", 2)
	j.await("00:00:10|1", "NULL|1")
}

func TestAppendOnlySinkNamesTheWindowToWrite(t *testing.T) {
	for query, remedy := range map[string]string{
		"SELECT max(k) FROM e GROUP BY ts":                                                             "DESCRIPTOR(ts), INTERVAL '1' SECOND",
		"SELECT max(k) FROM e GROUP BY date_trunc('minute', ts)":                                       "DESCRIPTOR(ts), INTERVAL '1' MINUTE",
		"SELECT k FROM (SELECT *, rank() OVER (PARTITION BY ts ORDER BY v) AS n FROM e) x WHERE n = 1": "PARTITION BY window_start, window_end",
		"SELECT lag(k) OVER (PARTITION BY ts ORDER BY v) FROM e":                                       "PARTITION BY window_start, window_end",
		"SELECT a.k FROM e a LEFT JOIN e b ON a.ts = b.ts":                                             "BETWEEN",
		"SELECT k FROM e WHERE ts > now() - INTERVAL '1' HOUR":                                         "proctime()",
	} {
		j := newLiveJob(t)
		j.rejects(j.source("e", timedColumns)+appending("k text")+query, remedy)
	}
}

// TestLateRowsAreReported sends three late rows, which a pre-aggregation combines, to each operator that drops rows.
func TestLateRowsAreReported(t *testing.T) {
	const windows = "WITH w AS (SELECT * FROM " + tumblingRows + ") "
	const versions = "k text, v int, ts timestamp, PRIMARY KEY (k) NOT ENFORCED, WATERMARK FOR ts AS ts"
	for operator, query := range map[string]string{
		"WindowAggregate": windows + "SELECT max(k) FROM w GROUP BY window_end",
		"SessionWindow":   "SELECT k FROM e GROUP BY k, SESSION(ts, INTERVAL '5' SECOND)",
		"WindowTopN":      windows + "SELECT k FROM (SELECT *, rank() OVER (PARTITION BY window_end ORDER BY v) AS n FROM w) x WHERE n <= 2",
		"WindowOver":      windows + "SELECT max(k) OVER (PARTITION BY window_end) FROM w",
		"WindowJoin": windows + "SELECT w.k FROM w LEFT JOIN " + strings.Replace(tumblingRows, "TABLE e", "TABLE r", 1) +
			" x ON w.window_end = x.window_end AND w.k = x.k",
		"IntervalJoin": "SELECT e.k FROM e LEFT JOIN r ON e.k = r.k AND r.ts BETWEEN e.ts AND e.ts + INTERVAL '1' SECOND",
		"TemporalJoin": "SELECT e.k FROM e LEFT JOIN r FOR SYSTEM_TIME AS OF e.ts ON e.k = r.k",
	} {
		t.Run(operator, func(t *testing.T) {
			j := newLiveJob(t)
			j.add("e", timedRow("a", 1, 1), timedRow("b", 1, 30))
			j.add("r", timedRow("z", 1, 1000))
			j.start(j.source("e", timedColumns)+j.source("r", versions)+appending("k text")+query, 1)
			j.await("a")
			j.add("e", timedRow("late", 1, 2), timedRow("late", 1, 2), timedRow("late", 1, 3), timedRow("c", 1, 60))
			j.await("a", "b")
			j.stop()
			last := len(j.notes) - 1
			if last < 0 || !strings.Contains(j.notes[last], operator) || !strings.Contains(j.notes[last], "3 late rows") {
				t.Errorf("the notes are %q, want 3 late rows of %s", j.notes, operator)
			}
		})
	}
}

// TestLateRowsAreReportedWhileRunning expects one report for each interval in which the count grows, and a final one.
// The count includes the subtasks of an attempt that has failed.
func TestLateRowsAreReportedWhileRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var notes []string
		s, registry := &Session{Options: Options{Say: func(note string) { notes = append(notes, strings.Split(note, ";")[0]) }}}, &obs.Registry{}
		window := &physical.Operator{Kind: physical.WindowAggregate, StateID: "group", Properties: physical.Properties{Unbounded: true}}
		finish := s.reportDroppedRows(&physical.Plan{Operators: []*physical.Operator{window}}, registry, droppedReportInterval)
		for _, late := range []int64{0, 1, 0, 4} {
			registry.Operator(&obs.Task{}, "group", "WindowAggregate", "group", 0).Late.Add(late)
			time.Sleep(droppedReportInterval)
			synctest.Wait()
		}
		finish()
		want := []string{"1 late row dropped so far", "5 late rows dropped so far", "5 late rows dropped in this run"}
		if !slices.Equal(notes, want) {
			t.Errorf("the reports are %q, want %q", notes, want)
		}
	})
}

// TestResultsOfBoundedOperatorsAreNotLate applies windows to operators that emit their rows at the end of their input.
// They must not pass the final watermark on before these rows.
func TestResultsOfBoundedOperatorsAreNotLate(t *testing.T) {
	const times = "CREATE VIEW times AS SELECT n, TIMESTAMP '2026-01-01' + n * INTERVAL '1' SECOND AS ts FROM generate_series(0, 9) g (n);"
	const sessions = "SELECT count(*) FROM (%s) x GROUP BY SESSION(ts, INTERVAL '5' SECOND)"
	for _, input := range []string{
		"SELECT DISTINCT ts FROM times",
		"SELECT ts FROM times ORDER BY n LIMIT 10",
		"SELECT ts FROM (SELECT ts, rank() OVER (PARTITION BY n % 2 ORDER BY n) AS r FROM times) ranked WHERE r <= 5",
		"SELECT max(ts) OVER (PARTITION BY n) AS ts FROM times",
		"SELECT a.ts FROM times a FULL JOIN times b ON a.n = b.n",
	} {
		got, err := ask(t, times+fmt.Sprintf(sessions, input), Session{Options: Options{Parallelism: 2}})
		if err != nil || !slices.Equal(got, []string{"10"}) {
			t.Errorf("%s: the sessions have %q rows, want 10: %v", input, got, err)
		}
		// A job with checkpoints has other operators. In the union, the stream's watermark is far ahead.
		j := newLiveJob(t)
		j.add("e", timedRow("z", 1, 9999))
		j.start(times+j.source("e", timedColumns)+appending("n bigint")+
			fmt.Sprintf(sessions, "("+input+") UNION ALL SELECT ts FROM e"), 2)
		j.await("10")
		j.stop()
	}
}

// TestBoundedInsertEndsWithLatestWindow expects a backfill to leave a keyed table as the streaming job would.
func TestBoundedInsertEndsWithLatestWindow(t *testing.T) {
	j := newLiveJob(t)
	j.start(`CREATE VIEW e AS SELECT n % 20 AS k, n / 20 AS v, TIMESTAMP '2026-01-01' + n / 20 * INTERVAL '1' MINUTE AS ts
		FROM generate_series(0, 199) g (n);`+updating("k int, v int, PRIMARY KEY (k) NOT ENFORCED")+
		"SELECT k, x FROM (SELECT k, max(v) AS v FROM "+tumblingRows+" GROUP BY k, window_end) w JOIN generate_series(0, 9) g (x) ON v = x", 3)
	<-j.ended
	rows := j.rows()
	if j.err != nil || len(rows) != 20 || slices.ContainsFunc(rows, func(row string) bool { return !strings.HasSuffix(row, "|9") }) {
		t.Errorf("the table has %q, want the value 9 for 20 keys: %v", rows, j.err)
	}
}

// TestKeyedSinkEndsWithLatestWindow writes a backlog of ten windows for each of 20 keys to a table with one row per
// key.
func TestKeyedSinkEndsWithLatestWindow(t *testing.T) {
	const minutes = "TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '1' MINUTE))"
	const growing = "TABLE(CUMULATE(TABLE e, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '10' MINUTE))"
	const ranked = "(SELECT *, rank() OVER (PARTITION BY window_end ORDER BY v) AS n FROM c) x"
	const counts = "WITH c AS (SELECT k, window_end, max(v) AS v FROM " + minutes + " GROUP BY k, window_start, window_end) "
	for name, c := range map[string]struct {
		query  string
		sorted bool // whether the sink receives all windows
	}{
		"aggregate":        {counts + "SELECT k, v FROM c", true},
		"window selected":  {counts + "SELECT k, extract(minute FROM window_end) - 1 FROM c WHERE v >= 0", true},
		"cumulate":         {"SELECT k, max(v) FROM " + growing + " GROUP BY k, window_start, window_end", true},
		"window top-n":     {counts + "SELECT k, v FROM " + ranked + " WHERE n <= 20", true},
		"window join":      {counts + "SELECT a.k, b.v FROM c a JOIN c b ON a.k = b.k AND a.window_end = b.window_end", true},
		"full window join": {counts + "SELECT a.k, b.v FROM c a FULL JOIN c b ON a.k = b.k AND a.window_end = b.window_end", false},
		"join with values": {counts + "SELECT k, x FROM (SELECT k, v FROM c) s JOIN generate_series(0, 9) g (x) ON v = x", true},
		"join with stream": {counts + "SELECT s.k, v FROM (SELECT DISTINCT k FROM e) d JOIN (SELECT k, v FROM c) s ON d.k = s.k", false},
		"union":            {counts + "SELECT k, v FROM c WHERE v % 2 = 0 UNION ALL SELECT k, v FROM c WHERE v % 2 = 1", true},
	} {
		t.Run(name, func(t *testing.T) {
			j := newLiveJob(t)
			var backlog, want []string
			for i := range 20 * 20 {
				backlog = append(backlog, timedRow(fmt.Sprint("k", i%20), i/40, i/20*30))
			}
			for k := range 20 {
				want = append(want, fmt.Sprintf("k%d|9", k))
			}
			j.add("e", append(backlog, timedRow("z", 0, 9999))...)
			j.start(j.source("e", timedColumns)+updating("k text, v int, PRIMARY KEY (k) NOT ENFORCED")+c.query, 3)
			if c.sorted {
				j.until("all windows", func() bool { return j.results.Len() == 200 })
			}
			j.await(want...)
			byKey := map[string][]string{}
			for _, change := range j.changes() {
				if key, v, inserted := strings.Cut(change, "|"); inserted {
					byKey[key] = append(byKey[key], v)
				}
			}
			for key, windows := range byKey {
				if !slices.IsSorted(windows) {
					t.Fatalf("the windows of %s arrived in the order %q", key, windows)
				}
			}
		})
	}
}
