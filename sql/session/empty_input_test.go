package session

import (
	"slices"
	"testing"
)

// latestRows is a view of the table e that has the latest row of each k, unless its v is NULL. It retracts the others.
const latestRows = `CREATE VIEW latest AS SELECT k, v, seq FROM
	(SELECT *, row_number() OVER (PARTITION BY k ORDER BY seq DESC) AS n FROM e) numbered WHERE n = 1 AND v IS NOT NULL;`

func TestGlobalAggregateEmitsItsRowOnce(t *testing.T) {
	for name, c := range map[string]struct {
		query string
		after []string
	}{
		"global": {"SELECT count(*), sum(v) FROM latest", []string{"1|7"}},
		"rollup": {"SELECT count(*), sum(v) FROM latest GROUP BY ROLLUP (k)", []string{"1|7", "1|7"}},
	} {
		t.Run(name, func(t *testing.T) {
			j := newLiveJob(t)
			// The second branch shows that a run has processed input.
			text := j.source("e", "k text, v int, seq int") + j.source("marks", "n int") + latestRows +
				updating("n bigint, total bigint") + c.query + " UNION ALL SELECT -1, -1 FROM marks"
			rows := []string{"0|NULL"}
			for _, parallelism := range []int{2, 3, 1} {
				j.add("marks", "{}")
				rows = append(rows, "-1|-1")
				j.start(text, parallelism)
				j.await(rows...)
			}
			marks := slices.DeleteFunc(rows, func(row string) bool { return row != "-1|-1" })
			j.add("e", `{"k":"a","v":7,"seq":1}`)
			j.await(slices.Concat(marks, c.after)...)
			if got := j.changes(); len(got) != len(marks)+2+len(c.after) {
				t.Errorf("the changes are %q, want one insertion and one retraction of the initial row", got)
			}
			j.start(text, 2)
			j.add("e", `{"k":"a","v":null,"seq":2}`)
			j.await(append(marks, "0|NULL")...)
		})
	}
}

func TestAggregatesOfNoRowsInSubqueries(t *testing.T) {
	for query, want := range map[string][]string{
		"SELECT * FROM (SELECT count(*) total FROM e) t, (SELECT count(*) errors FROM e WHERE v >= 500) x":                       {"2|0"},
		"SELECT v, (SELECT count(*) FROM e WHERE v >= 500) FROM e":                                                               {"200|0", "201|0"},
		"SELECT v, 1 FROM e WHERE v NOT IN (SELECT v FROM e WHERE v >= 500)":                                                     {"200|1", "201|1"},
		"SELECT v, 1 FROM e WHERE v > ALL (SELECT v FROM e WHERE v >= 500)":                                                      {"200|1", "201|1"},
		"SELECT 1, 2 FROM e WHERE v >= 500 HAVING count(*) = 0":                                                                  {"1|2"},
		"SELECT count(*), grouping(k) FROM e WHERE v >= 500 GROUP BY CUBE (k)":                                                   {"0|1"},
		"SELECT count(*), CASE WHEN count(*) = 0 THEN -1 ELSE 100 / count(*) END FROM e WHERE v >= 500":                          {"0|-1"},
		"SELECT 1, 100 * errors / total FROM (SELECT count(*) total FROM e) t, (SELECT count(*) errors FROM e WHERE v >= 500) x": {"1|0"},
	} {
		j := newLiveJob(t)
		j.add("e", `{"k":"a","v":200}`, `{"k":"b","v":201}`)
		j.start(j.source("e", "k text, v int")+updating("a bigint, b bigint")+query, 2)
		j.await(want...)
		j.stop()
	}
}

// TestInitialRowDoesNotDivideByZero expects an aggregate whose count is a divisor to wait for input, instead of
// failing.
func TestInitialRowDoesNotDivideByZero(t *testing.T) {
	for _, query := range []string{
		"SELECT 100 * count(*) FILTER (WHERE v >= 500) / count(*) FROM e",
		"SELECT 100 * count(*) FILTER (WHERE v >= 500) / count(*) FROM e GROUP BY GROUPING SETS ((), ()) HAVING true LIMIT ALL",
		"SELECT n * 50 / (SELECT count(*) FROM e) FROM (SELECT 2 AS n FROM marks) m",
	} {
		j := newLiveJob(t)
		j.add("marks", "{}")
		j.start(j.source("e", "v int")+j.source("marks", "n int")+updating("percent bigint")+
			"SELECT DISTINCT * FROM ("+query+") q (p) WHERE p IS NOT NULL UNION ALL SELECT -1 FROM marks", 1)
		j.await("-1")
		j.add("e", `{"v":200}`, `{"v":500}`)
		j.await("-1", "50")
		j.stop()
	}
}

func TestFloatSumRecoversFromRetractedOutliers(t *testing.T) {
	j := newLiveJob(t)
	text := j.source("e", "k int, v text, seq int") + latestRows + updating("total text, mean text, once text") +
		"SELECT sum(v::double precision), avg(v::double precision), sum(DISTINCT v::double precision) FROM latest"
	j.add("e", `{"k":1,"v":"20","seq":1}`, `{"k":2,"v":"1e18","seq":1}`, `{"k":3,"v":"1e300","seq":1}`)
	j.start(text, 2)
	j.await("1e+300|3.3333333333333335e+299|1e+300")
	j.add("e", `{"k":2,"v":"Infinity","seq":2}`)
	j.await("Infinity|Infinity|Infinity")
	j.start(text, 1)
	j.add("e", `{"k":3,"v":"NaN","seq":2}`)
	j.await("NaN|NaN|NaN")
	j.add("e", `{"k":2,"v":"10","seq":3}`, `{"k":3,"v":null,"seq":3}`)
	j.await("30|15|30")
}

// TestScalarSubqueryOverUpdates replaces the only row of a scalar subquery, which must not count as a second row.
func TestScalarSubqueryOverUpdates(t *testing.T) {
	j := newLiveJob(t)
	j.add("e", `{"k":"a","v":1,"seq":1}`)
	j.start(j.source("e", "k text, v int, seq int")+latestRows+updating("v int")+"SELECT (SELECT v FROM latest WHERE k = 'a')", 2)
	j.await("1")
	j.add("e", `{"k":"a","v":2,"seq":2}`)
	j.await("2")
}
