package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
)

// TestLeaders asks streams for the rows with the greatest or least value, and wants what the same text gives over a table. Rows are left out early only where that is
// all that the text asks for. Values repeat, some are NULL, and each tenth row is at the first moment of a window.
func TestLeaders(t *testing.T) {
	const rows = `SELECT n AS id, n % 3 AS k, nullif(n * n % 23, 4) AS v, (n * 7 % 11)::text AS word, TIMESTAMP '2026-01-01' + n * INTERVAL '1' SECOND AS at FROM generate_series(0, 599) g (n)`
	stream, d := streamed(t, "t", rows+" ORDER BY 1", ", WATERMARK FOR at AS at - INTERVAL '4' SECOND", 3)
	const windows = "TABLE(TUMBLE(TABLE t, DESCRIPTOR(at), INTERVAL '10' SECOND))"
	of := func(best, where, on string) string {
		return fmt.Sprintf("SELECT t.id, m.ends FROM t JOIN (SELECT %s AS v, window_start AS starts, window_end AS ends FROM %s %s GROUP BY window_start, window_end) m ON %s", best, windows, where, on)
	}
	const within = " AND t.at BETWEEN m.ends - INTERVAL '10' SECOND AND m.ends"
	const counts = "WITH c AS (SELECT v, count(*) AS n, window_end FROM TABLE(HOP(TABLE t, DESCRIPTOR(at), INTERVAL '10' SECOND, INTERVAL '25' SECOND)) GROUP BY v, window_start, window_end) " +
		"SELECT c.* FROM (SELECT max(n) AS n, window_end FROM c GROUP BY window_end) m JOIN c ON c.window_end = m.window_end AND "
	for query, early := range map[string]bool{
		of("max(v)", "", "t.v = m.v"+within):                                                     true,
		of("min(word)", "", "t.word = m.v"+within):                                               true,
		of("max(v)", "", "t.v = m.v AND t.k = 1 AND t.at >= m.starts AND t.at < m.ends"):         true,
		of("max(v)", "WHERE k = 1", "t.v = m.v"+within):                                          false,
		of("max(v) FILTER (WHERE k = 1)", "", "t.v = m.v"+within):                                false,
		of("max(v) - 2", "", "t.v = m.v"+within):                                                 false,
		of("max(k)", "", "t.v = m.v"+within):                                                     false,
		of("max(v)", "", "t.v = m.v AND t.at BETWEEN m.starts AND m.ends + INTERVAL '5' SECOND"): false,
		of("max(v)", "", "t.v = m.v AND t.at BETWEEN m.starts - INTERVAL '5' SECOND AND m.ends"): false,
		counts + "c.n >= m.n": true,
		counts + "c.n <= m.n": false,
		"SELECT id FROM t JOIN (SELECT k, max(v) AS v FROM t GROUP BY k) m USING (k, v)":                                                             true,
		"SELECT id FROM t JOIN (SELECT k, max(v % (k + 5)) AS v FROM t GROUP BY k) m ON t.v % (t.k + 5) = m.v":                                       false,
		"SELECT id FROM (SELECT *, rank() OVER (PARTITION BY k ORDER BY v DESC) AS place FROM t) x WHERE place = 1":                                  true,
		"SELECT id FROM (SELECT *, row_number() OVER (PARTITION BY window_end ORDER BY v, id DESC) AS place FROM " + windows + ") x WHERE place = 1": true,
		"SELECT id FROM (SELECT *, rank() OVER (PARTITION BY k ORDER BY v) AS place FROM t) x WHERE place <= 20":                                     false,
	} {
		want, err := ask(t, "CREATE VIEW t AS "+rows+"; "+query, Session{})
		if err != nil || len(want) < 5 {
			t.Errorf("%s\nover a table: %d rows, %v", query, len(want), err)
			continue
		}
		slices.Sort(want)
		s := Session{Options: Options{Drivers: []connector.Driver{d}}}
		s.testing.live, s.testing.node.BatchSize = true, 16
		for s.Parallelism = 1; s.Parallelism <= 2; s.Parallelism++ {
			if got, err := addedLive(t, stream+query, s); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s\nwith parallelism %d: %v %s", query, s.Parallelism, err, difference(got, want))
			}
		}
		lines, err := ask(t, stream+"EXPLAIN "+query, s)
		if plan := strings.Join(lines, "\n"); err != nil || strings.Contains(plan, "ExtremumFilter") != early {
			t.Errorf("%s\nrows are left out early: %t, %v\n%s", query, !early, err, plan)
		}
	}
}
