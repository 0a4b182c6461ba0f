package session

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/session/host"
)

// rowAt returns a row whose time is some way from now.
func rowAt(k string, fromNow time.Duration) string {
	return fmt.Sprintf(`{"k":%q,"at":%q}`, k, time.Now().Add(fromNow).UTC().Format(time.RFC3339Nano))
}

// TestTemporalFilter runs each filter now, and resumes it three days later with another parallelism.
func TestTemporalFilter(t *testing.T) {
	const day = 24 * time.Hour
	for condition, want := range map[string][2]string{
		"at > now() - INTERVAL '2' DAY":                           {"future recent soon", "future soon"},
		"now() - INTERVAL '2' DAY <= at":                          {"future recent soon", "future soon"},
		"now() - at < INTERVAL '2' DAY":                           {"future recent soon", "future soon"},
		"at + INTERVAL '2' DAY > current_timestamp":               {"future recent soon", "future soon"},
		"NOT (at::timestamp < localtimestamp - INTERVAL '2' DAY)": {"future recent soon", "future soon"},
		"at <= now()": {"old recent", "old recent soon"},
		"at BETWEEN now() - INTERVAL '2' DAY AND now()":                              {"recent", "soon"},
		"at::date >= current_date - 1 AND k <> 'future'":                             {"recent soon", "soon"},
		"current_date - at::date <= 1 AND k <> 'future'":                             {"recent soon", "soon"},
		"at IS NULL OR at > now()":                                                   {"future none soon", "future none"},
		"k = 'old' OR (at > now() AND k = 'soon')":                                   {"old soon", "old"},
		"at > date_trunc('day', now() + INTERVAL '1' MONTH) OR k = 'old' OR k = 'x'": {"future old", "future old"},
	} {
		t.Run(condition, func(t *testing.T) {
			j := newLiveJob(t)
			j.add("e", rowAt("old", -10*day), rowAt("recent", -time.Hour), rowAt("soon", 2*day+time.Hour),
				rowAt("future", 90*day), `{"k":"none"}`)
			text := j.source("e", "k text, at timestamptz") + updating("k text") + "SELECT k FROM e WHERE " + condition
			j.start(text, 2)
			j.await(strings.Fields(want[0])...)
			j.clockAhead = 3 * day
			j.start(text, 3)
			j.await(strings.Fields(want[1])...)
		})
	}
}

// TestTemporalFilterFollowsTheClock expects a row to enter and leave the result while the stream is silent.
func TestTemporalFilterFollowsTheClock(t *testing.T) {
	j := newLiveJob(t)
	j.start(j.source("e", "k text, at timestamptz")+updating("k text")+
		"SELECT k FROM e WHERE at <= now() AND (k = 'mark' OR at + k::interval > now())", 2)
	// On a busy machine a row can expire before it is read, so each attempt gives it more time.
	for lifetime := 100 * time.Millisecond; len(j.changes()) == 0; lifetime *= 4 {
		name, start := fmt.Sprint(lifetime.Milliseconds(), " ms"), time.Now()
		j.add("e", rowAt(name, lifetime))
		j.until("the end of the lifetime", func() bool {
			return len(j.changes()) >= 2 || time.Since(start) > 4*lifetime && len(j.changes()) == 0
		})
		got := j.changes()
		if len(got) > 0 && (got[0][0] != '+' || got[1] != "-"+got[0][1:] || got[0][1:] == name && time.Since(start) < 2*lifetime) {
			t.Fatalf("after %v the changes are %q", time.Since(start), got)
		}
	}
}

// TestTemporalFilterInJoins filters a stream, a retracting input and a file by the current time.
func TestTemporalFilterInJoins(t *testing.T) {
	for name, query := range map[string]string{
		"above the join": "SELECT e.k FROM e JOIN (SELECT DISTINCT k FROM e) d ON e.k = d.k WHERE e.at > now()",
		"having":         "SELECT k FROM e GROUP BY k HAVING max(at) > now()",
		"exists":         "SELECT k FROM e WHERE EXISTS (SELECT 1 FROM e x WHERE x.k = e.k AND x.at > now())",
		"bounded input":  "SELECT e.k FROM e JOIN (SELECT * FROM file WHERE at > now()) f ON e.k = f.k",
	} {
		t.Run(name, func(t *testing.T) {
			j := newLiveJob(t)
			rows := []string{rowAt("old", -time.Hour), rowAt("soon", time.Hour), rowAt("later", 3*time.Hour)}
			j.add("e", rows...)
			j.add("file.jsonl", rows...)
			text := fmt.Sprintf("CREATE TABLE file (k text, at timestamptz) WITH (connector = 'file', path = '%s');",
				filepath.Join(j.dir, "file.jsonl")) +
				j.source("e", "k text, at timestamptz") + updating("k text") + query
			for i, want := range [][]string{{"soon", "later"}, {"later"}, nil} {
				j.clockAhead = time.Duration(2*i) * time.Hour
				j.start(text, 1+i)
				j.await(want...)
			}
		})
	}
}

func TestUnmaintainableTimeIsRejected(t *testing.T) {
	const form = "now() - INTERVAL '1' HOUR"
	for query, remedy := range map[string]string{
		"SELECT k FROM e WHERE extract(hour FROM now()) < 12":                                            form,
		"SELECT k FROM e WHERE at <> now()":                                                              form,
		"SELECT k FROM e WHERE at < now() - INTERVAL '1' DAY OR at > now()":                              form,
		"SELECT k FROM e WHERE at > now() - v * INTERVAL '1' SECOND":                                     form,
		"SELECT k FROM e WHERE at::time > localtime":                                                     form,
		"SELECT k FROM e WHERE CASE WHEN v > 0 THEN at > now() END":                                      form,
		"SELECT k FROM e WHERE at > (SELECT now())":                                                      form,
		"SELECT max(k) FILTER (WHERE at > now()) FROM e":                                                 form,
		"SELECT a.k FROM e a LEFT JOIN (VALUES ('x')) b (k) ON a.k = b.k AND a.at > now()":               form,
		"SELECT a.k FROM (SELECT k, count(*) n FROM e GROUP BY k) a JOIN e b ON a.n + random() = b.v":    "select it as a column",
		"SELECT k FROM (SELECT k, random() r FROM e) a WHERE 0 < (SELECT count(*) FROM e WHERE v > a.r)": "write the subquery as a join",
	} {
		j := newLiveJob(t)
		j.rejects(j.source("e", "k text, v int, at timestamptz")+updating("k text")+query, remedy)
	}
}

func TestCurrentTimeIsEvaluatedForEachRow(t *testing.T) {
	j := newLiveJob(t)
	j.start(j.source("e", "v int, read_at AS CURRENT_TIMESTAMP")+appending("v int, read_at bigint, at bigint, same boolean")+
		"SELECT v, extract(epoch FROM read_at) * 1e6, extract(epoch FROM now()) * 1e6, now() = localtimestamp FROM e", 1)
	for v := range 2 {
		before := time.Now().UnixMicro()
		j.add("e", fmt.Sprintf(`{"v":%d}`, v))
		j.until("the row", func() bool { return len(j.changes()) > v })
		var readAt, at int64
		if _, err := fmt.Sscanf(j.changes()[v], "+%d|%d|%d|true", new(int), &readAt, &at); err != nil || min(readAt, at) < before {
			t.Fatalf("the row that was added at %d is %q: %v", before, j.changes()[v], err)
		}
	}
}

// TestRetractionsCarryVolatileValues retracts all rows after a restart, which must leave an empty result.
func TestRetractionsCarryVolatileValues(t *testing.T) {
	for name, c := range map[string]struct{ columns, query string }{
		"keyed sink": {"k text, at timestamptz, PRIMARY KEY (k) NOT ENFORCED", "SELECT k, proctime() FROM e GROUP BY k HAVING count(*) < 2"},
		"now":        {"k text, at timestamptz", "SELECT k, now() FROM latest"},
		"duplicates": {"r double precision", "SELECT random() FROM latest"},
		"filter":     {"k text", "SELECT k FROM latest WHERE random() < 0.7"},
		"subquery":   {"r double precision", "SELECT r FROM (SELECT random() AS r FROM latest) x WHERE r < 0.7"},
		"aggregate":  {"bucket int, r double precision", "SELECT (random() * 3)::int, max(random()) FROM latest GROUP BY 1"},
		"series":     {"n int", "SELECT generate_series(1, 1 + (random() * 3)::int) FROM latest"},
	} {
		t.Run(name, func(t *testing.T) {
			j := newLiveJob(t)
			text := j.source("e", "k text, v int, seq int") + latestRows + updating(c.columns) + c.query
			var inserted, deleted []string
			for k := range 40 {
				inserted = append(inserted, fmt.Sprintf(`{"k":"k%d","v":1,"seq":1}`, k))
				deleted = append(deleted, fmt.Sprintf(`{"k":"k%d","seq":2}`, k))
			}
			j.add("e", inserted...)
			j.start(text, 2)
			j.until("rows", func() bool { return len(j.rows()) > 0 })
			if name == "subquery" && slices.Max(j.rows()) >= "0.7" && !strings.Contains(slices.Max(j.rows()), "e-") {
				t.Errorf("the filter has passed %s: it has evaluated random() again", slices.Max(j.rows()))
			}
			j.start(text, 3)
			j.add("e", deleted...)
			j.await()
		})
	}
}

// TestEditsKeepTimeDependentState edits a query downstream of a temporal filter and of a stored now().
func TestEditsKeepTimeDependentState(t *testing.T) {
	j := newLiveJob(t)
	j.add("e", rowAt("a", time.Hour), rowAt("a", 3*time.Hour), rowAt("a", -time.Hour))
	text := j.source("e", "k text, at timestamptz") + updating("k text, n bigint, updated timestamptz, PRIMARY KEY (k) NOT ENFORCED") +
		"SELECT k, %s, now() FROM e WHERE at > now() GROUP BY k"
	run := func(count, want string) (updated string) {
		j.start(fmt.Sprintf(text, count), 2)
		j.until(want, func() (found bool) {
			updated, found = strings.CutPrefix(strings.Join(j.rows(), ""), want)
			return found
		})
		return updated
	}
	if before, after := run("count(*)", "a|2|"), run("10 * count(*)", "a|20|"); before != after {
		t.Errorf("the edit has changed the time of the row from %s to %s", before, after)
	}
	run("100 * count(*) + count(at)", "a|202|")
	j.clockAhead = 2 * time.Hour
	run("100 * count(*) + count(at)", "a|101|")
}

// TestBoundedQueryHasOneTime expects all calls of now() in a bounded query to return one value.
func TestBoundedQueryHasOneTime(t *testing.T) {
	got, err := ask(t, `SELECT count(DISTINCT at), bool_and(at = now() AND at::date = current_date AND at::timestamp = localtimestamp)
		FROM (SELECT now() AS at FROM generate_series(1, 20000) UNION ALL SELECT (SELECT current_timestamp)) x WHERE at <= now()`,
		Session{Options: Options{Parallelism: 2}})
	if want := []string{"1|t"}; err != nil || !slices.Equal(got, want) && !slices.Equal(got, []string{"1|true"}) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// TestBoundedJobKeepsItsTime stops a bounded job in the middle, and resumes it a day later.
func TestBoundedJobKeepsItsTime(t *testing.T) {
	definition, source := streamed(t, "numbers", "SELECT n FROM generate_series(1, 200) g (n)", "", 1)
	j := newLiveJob(t)
	j.sources = []connector.Driver{source}
	text := definition + appending("at timestamptz") + "SELECT now() FROM numbers"
	resting.Store(true)
	defer resting.Store(false)
	j.start(text, 1)
	j.until("the first rows", func() bool { return j.results.Len() > 0 })
	j.stop()
	if j.results.Len() == 200 {
		t.Fatal("the job was not stopped in the middle")
	}
	resting.Store(false)
	j.clockAhead = 24 * time.Hour
	j.start(text, 2)
	<-j.ended
	if rows := j.rows(); j.err != nil || len(rows) != 200 || rows[0] != rows[199] {
		t.Errorf("%d rows have the times %q: %v", len(rows), slices.Compact(rows), j.err)
	}
}

// TestStopEndsTemporalFilterOfBoundedInput stops a job in which a filter outlives its input, because a row is not due.
func TestStopEndsTemporalFilterOfBoundedInput(t *testing.T) {
	j := newLiveJob(t)
	sink := connector.Driver{Name: "results", Takes: flow.AllChanges,
		Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return j.results, nil }}
	text := j.source("e", "k text") + updating("k text") +
		"SELECT k FROM e UNION ALL SELECT k FROM (VALUES ('a', TIMESTAMP '2999-01-01')) v (k, at) WHERE at > now()"
	stop(t, text, []connector.Driver{sink}, host.State{Location: t.TempDir()}, func() {})
	if got := j.changes(); !slices.Equal(got, []string{"+a"}) {
		t.Errorf("the changes are %q, want only the insertion", got)
	}
}

// TestTimestampDiffFilter compares the temporal filter with the function itself, on both sides of zero.
func TestTimestampDiffFilter(t *testing.T) {
	events, source := streamed(t, "e", "SELECT i, now() + i * INTERVAL '12 hours' AS at FROM generate_series(-5, 5, 2) i", "", 1)
	s := Session{Options: Options{Drivers: []connector.Driver{source}}}
	for _, condition := range []string{"< 0", "<= 0", "> -1", ">= 1", "< -1", "> 1"} {
		query := events + "; SELECT i FROM e WHERE timestampdiff(DAY, now(), at) " + condition
		got, err := addedLive(t, query, s)
		want, batchErr := ask(t, query, s)
		slices.Sort(want)
		if err != nil || batchErr != nil || len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: the rows are %q, %v; want %q, %v", condition, got, err, want, batchErr)
		}
	}
}
