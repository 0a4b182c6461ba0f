package session

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sql/session/host"
)

func setTTL(ttl string) string { return "SET 'table.exec.state.ttl' = '" + ttl + "';" }

// checkpoints waits until the running job has completed some more checkpoints.
func (j *liveJob) checkpoints(n int) {
	j.until("checkpoints", func() bool { n--; return n < 0 })
}

// resumeLater resumes a job after some time, and waits until its timers have fired.
func (j *liveJob) resumeLater(pause time.Duration, text string, parallelism int) {
	j.clockAhead += pause
	j.start(text, parallelism)
	j.checkpoints(2)
}

// TestEditTTL adds a TTL to a running job, and changes and removes it. Key a stays active, and key b expires.
func TestEditTTL(t *testing.T) {
	for name, c := range map[string]struct{ query, first, second, third string }{
		"aggregate": {"SELECT k, sum(v) FROM e GROUP BY k", "a|1 b|1", "a|3 b|1", "a|7 b|4"},
		"top":       {"SELECT k, v FROM e QUALIFY row_number() OVER (PARTITION BY k ORDER BY v % 2 = 0 DESC, v % 4 DESC) = 1", "a|1 b|1", "a|2 b|1", "a|2 b|4"},
		"first":     {"SELECT k, v FROM e QUALIFY row_number() OVER (PARTITION BY k ORDER BY proctime()) = 2", "", "a|2", "a|2"},
		"over":      {"SELECT k, sum(v) OVER (PARTITION BY k ORDER BY proctime()) FROM e", "a|1 b|1", "a|3 b|1", "a|7 b|4"},
		"join":      {"SELECT l.k, r.v FROM e l JOIN e r ON l.k = r.k AND l.v < r.v AND l.ts <= r.ts", "", "a|2", "a|4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newLiveJob(t)
			// The row of the key z shows how much input has been processed.
			text := j.source("e", timedColumns) + updating("k text, v int, PRIMARY KEY (k) NOT ENFORCED") + c.query +
				" UNION ALL SELECT 'z', count(*) FROM e"
			j.add("e", timedRow("a", 1, 0), timedRow("b", 1, 0))
			j.start(text, 1)
			j.await(strings.Fields(c.first + " z|2")...)
			j.resumeLater(24*time.Hour, setTTL("1 h")+text, 2)
			j.resumeLater(90*time.Minute, setTTL("2 h")+text, 1)
			j.add("e", timedRow("a", 2, 0))
			j.await(strings.Fields(c.second + " z|3")...)
			j.rejects(setTTL("1 min")+text, "from 2h0m0s to 1m0s", "--allow-dropped-state")
			j.resumeLater(time.Hour, setTTL("2 h")+text, 3)
			j.resumeLater(24*time.Hour, text, 2)
			j.add("e", timedRow("b", 4, 0), timedRow("a", 4, 0))
			j.await(strings.Fields(c.third + " z|5")...)
			j.stop()
			if notes := strings.Join(j.notes, "\n"); !strings.Contains(notes, "from none to 1h") || !strings.Contains(notes, "to none") {
				t.Errorf("the notes lack a change of the TTL:\n%s", notes)
			}
		})
	}
}

// TestRetractionOfExpiredState retracts rows that the operators downstream have forgotten.
func TestRetractionOfExpiredState(t *testing.T) {
	j := newLiveJob(t)
	text := setTTL("1 h") + j.source("e", timedColumns) + updating("k text, v int, PRIMARY KEY (k) NOT ENFORCED") + `
		WITH s AS (SELECT /*+ STATE_TTL('e' = '0') */ k, sum(v) AS v FROM e GROUP BY k HAVING sum(v) > 0)
		SELECT k, v FROM s UNION ALL
		SELECT 'min ' || k, min(v) + count(DISTINCT v) FROM s GROUP BY k UNION ALL
		(SELECT 'top', v FROM s ORDER BY v LIMIT 1)`
	j.add("e", timedRow("a", 1, 0))
	j.start(text, 2)
	j.await("a|1", "min a|2", "top|1")
	j.resumeLater(2*time.Hour, text, 1)
	j.add("e", timedRow("a", -1, 0))
	j.await("min a|2", "top|1")
	j.add("e", timedRow("a", 5, 0))
	j.await("a|5", "min a|6", "top|5")
}

// TestStateStaysFlat runs each operator for ten times the TTL, with new keys and with a key that stays active.
func TestStateStaysFlat(t *testing.T) {
	const rows = 200 // per half of the TTL
	j, registry, ahead := newLiveJob(t), &obs.Registry{}, new(atomic.Int64)
	j.configure = func(s *Session) {
		s.testing.node.Registry, s.testing.node.State.Backend = registry, host.Memory
		s.testing.node.Now = func() flow.Time { return flow.TimeOf(time.Now()) + flow.Time(ahead.Load()) }
	}
	j.start(setTTL("1 min")+j.source("e", "k text, v int, at AS proctime()")+updating("k text, v int, PRIMARY KEY (k, v) NOT ENFORCED")+`
		SELECT 'rows', count(*) FROM e UNION ALL
		SELECT 'join', l.v FROM e l LEFT JOIN e r ON l.k = r.k AND l.v < r.v - 9999 UNION ALL
		SELECT k, count(DISTINCT v) + floor(random()) FROM e GROUP BY k UNION ALL
		SELECT k, v FROM e QUALIFY row_number() OVER (PARTITION BY k ORDER BY at) = 1 UNION ALL
		SELECT k, v FROM e QUALIFY rank() OVER (PARTITION BY k ORDER BY v) = 1 UNION ALL
		(SELECT k, sum(v) FROM e GROUP BY k ORDER BY 2 DESC LIMIT 3) UNION ALL
		SELECT k, lead(v, 1, 0) OVER (PARTITION BY k ORDER BY at) FROM e UNION ALL
		SELECT * FROM e MATCH_RECOGNIZE (PARTITION BY k ORDER BY at MEASURES a.v AS v PATTERN (a+ b) DEFINE b AS v < PREV(v))`, 1)
	early := map[string]int64{}
	for round := range 20 {
		var lines []string
		for i := round * rows; i < (round+1)*rows; i++ {
			lines = append(lines, timedRow(fmt.Sprint(i*min(i%4, 1)), i, 0))
		}
		ahead.Add((31 * time.Second).Microseconds())
		j.add("e", lines...)
		last := fmt.Appendf(nil, `{"k":"rows","v":%d}`, (round+1)*rows)
		j.until(string(last), func() bool {
			return slices.ContainsFunc(j.results.Results(), func(m connector.Message) bool { return bytes.Equal(m.Value, last) })
		})
		for _, o := range registry.Operators() {
			id, size := o.ID, o.StateMemory.Load()
			if round < 5 {
				early[id] = max(early[id], size)
			} else if size > 2*early[id] {
				t.Fatalf("round %d: the state of %s has grown from %d to %d bytes", round, id, early[id], size)
			}
		}
	}
	maps.DeleteFunc(early, func(_ string, size int64) bool { return size == 0 })
	if len(early) < 10 {
		t.Errorf("the state of too few operators was measured: %v", early)
	}
}

func TestTTLHints(t *testing.T) {
	_, stream, d := orderedEvents(t, 1)
	for query, want := range map[string]string{
		"SELECT /*+ BROADCAST(a), STATE_TTL('a' = '1d', 'B' = '0', c = '5000') */ 1 FROM e a, e b, e c WHERE a.k = b.k AND b.v = c.v": "ttl(1h0m0s, 5s) ttl(24h0m0s, none)",
		"SELECT (SELECT /*+ STATE_TTL('b' = '2 min') */ max(v) FROM e b WHERE b.k = e.k) FROM e":                                      "ttl(1h0m0s, 1h0m0s) ttl(2m0s)",
		"SELECT 1 FROM e FULL JOIN (VALUES (1)) b (k) USING (k)":                                                                      "ttl(1h0m0s, none)",
		"SELECT count(*) FROM e GROUP BY TUMBLE(ts, INTERVAL '1' DAY)":                                                                "",
	} {
		s := Session{Options: Options{Drivers: []connector.Driver{d}}}
		s.testing.live = true
		plan, err := ask(t, setTTL("1 h")+stream+"EXPLAIN "+query, s)
		if got := regexp.MustCompile(`ttl\(.*?\)`).FindAllString(strings.Join(plan, "\n"), -1); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s\nhas %q, %v; want %s", query, got, err, want)
		}
	}
}

func TestScalarSubqueryDoesNotExpire(t *testing.T) {
	j := newLiveJob(t)
	text := "SET 'table.exec.state.ttl' = '1 h';" + j.source("a", "v int") + j.source("b", "v int") + updating("v int, n bigint") +
		"SELECT v, (SELECT count(*) FROM b) FROM a WHERE v > (SELECT avg(v) FROM b)"
	j.add("b", `{"v":1}`)
	j.add("a", `{"v":2}`)
	j.start(text, 1)
	j.await("2|1")
	j.clockAhead = 2 * time.Hour
	j.start(text, 1)
	<-j.committed
	j.add("a", `{"v":3}`)
	j.await("2|1", "3|1")
}
