package session

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
)

// TestTopNOverAggregates compares streaming results with batch results. There are many more groups than a monotonic Top-N
// stores, and the leading groups change over time.
func TestTopNOverAggregates(t *testing.T) {
	const rows = `SELECT (n * n * 7 + n / 3) % (300 - n / 20) AS k, n % 2 AS p, nullif(n * 13 % 41 - 20, 4) AS v
		FROM generate_series(0, 2999) g (n)`
	stream, d := streamed(t, "t", rows+" ORDER BY n", "", 3)
	ranked := func(function, window string) string {
		return "SELECT * FROM (SELECT *, " + function + " OVER (" + window + ") AS r " +
			"FROM (SELECT k, p, count(*) AS n, sum(v) AS s, count(*) % 2 AS odd FROM t GROUP BY k, p) a) x WHERE r <= 4"
	}
	const counts = "SELECT k, count(*) AS n FROM t GROUP BY k"
	for _, c := range []struct {
		query     string
		monotonic bool
	}{
		{counts + " ORDER BY n DESC, k LIMIT 5", true},
		{counts + " ORDER BY n DESC, k LIMIT 5 OFFSET 3", true},
		{"SELECT count(*) AS n FROM t GROUP BY k ORDER BY n DESC LIMIT 5", true},
		{"SELECT k, count(DISTINCT v) AS n FROM t GROUP BY k ORDER BY n DESC, k LIMIT 5", true},
		{ranked("rank()", "PARTITION BY p ORDER BY n DESC"), true},
		{ranked("dense_rank()", "ORDER BY n DESC, s"), true},
		{counts + " ORDER BY n, k LIMIT 5", false},
		{counts + " ORDER BY -count(*) DESC, k LIMIT 5", false},
		{counts + " HAVING count(*) < 9 ORDER BY n DESC, k LIMIT 5", false},
		{"SELECT k, sum(v) AS s FROM t GROUP BY k ORDER BY s DESC, k LIMIT 5", false},
		{"SELECT k, count(*) FILTER (WHERE v > 18) AS n, sum(v) AS s FROM t GROUP BY k ORDER BY n DESC, s, k LIMIT 5", false},
		{"SELECT n, count(*) AS c FROM (" + counts + ") a GROUP BY n ORDER BY c DESC, n LIMIT 5", false},
		{ranked("rank()", "PARTITION BY odd ORDER BY n DESC"), false},
		{ranked("rank()", "PARTITION BY s ORDER BY n DESC"), false},
	} {
		want, err := ask(t, "CREATE VIEW t AS "+rows+"; "+c.query, Session{})
		slices.Sort(want)
		if err != nil || len(want) < 4 {
			t.Fatalf("%s\nover a table: %d rows, %v", c.query, len(want), err)
		}
		s := Session{Options: Options{Drivers: []connector.Driver{d}, Parallelism: 2}}
		s.testing.live, s.testing.node.BatchSize = true, 16
		if got, err := addedLive(t, stream+c.query, s); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s\n%v %s", c.query, err, difference(got, want))
		}
		lines, err := ask(t, stream+"EXPLAIN "+c.query, s)
		if plan := strings.Join(lines, "\n"); err != nil || strings.Contains(plan, "monotonic") != c.monotonic {
			t.Errorf("%s\nwant monotonic=%t: %v\n%s", c.query, c.monotonic, err, plan)
		}
	}
}
