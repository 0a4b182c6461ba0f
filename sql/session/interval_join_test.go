package session

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
)

// TestNear joins two streams by how near their times are, and wants what the same text gives over files. No row is taken back, and nothing grows.
func TestNear(t *testing.T) {
	streams, d := nexmark(t)
	b, err := os.ReadFile("testdata/nexmark.sql")
	if err != nil {
		t.Fatal(err)
	}
	files := strings.ReplaceAll(string(b), "'events.parquet'", "'testdata/events.parquet'")
	const soon = "b.happened BETWEEN a.happened + INTERVAL '1' SECOND AND a.happened + INTERVAL '10' SECOND"
	for _, query := range []string{
		"SELECT a.id, b.price FROM auction a JOIN bid b ON a.id = b.auction AND " + soon,
		"SELECT a.id, b.price FROM auction a, bid b WHERE a.id = b.auction AND b.happened - a.happened < INTERVAL '20' SECOND AND a.happened <= b.happened AND b.price > a.reserve * 1000",
		"SELECT a.id, b.price FROM auction a LEFT JOIN bid b ON a.id = b.auction AND b.price > 20000000 AND " + soon,
		"SELECT a.id, b.price FROM auction a RIGHT JOIN bid b ON a.id = b.auction AND " + soon,
		"SELECT a.id, b.price FROM auction a FULL JOIN bid b ON a.id = b.auction AND " + soon,
		"SELECT a.id FROM auction a WHERE EXISTS (SELECT 1 FROM bid b WHERE a.id = b.auction AND b.price > 50000000 AND " + soon + ")",
		"SELECT a.id FROM auction a WHERE NOT EXISTS (SELECT 1 FROM bid b WHERE a.id = b.auction AND " + soon + ")",
		"SELECT b.price, p.name FROM bid b LEFT JOIN person p ON p.happened > b.happened - INTERVAL '2' SECOND AND p.happened < b.happened",
		"SELECT window_end, count(*), sum(price) FROM TABLE(TUMBLE(TABLE (SELECT b.happened AS at, b.price FROM auction a JOIN bid b ON a.id = b.auction AND " + soon +
			"), DESCRIPTOR(at), INTERVAL '10' SECOND)) GROUP BY window_start, window_end",
	} {
		want, err := ask(t, files+query, Session{})
		if err != nil || len(want) < 10 {
			t.Errorf("%s\nover files: %d rows, %v", query, len(want), err)
			continue
		}
		slices.Sort(want)
		for _, parallelism := range []int{1, 2} {
			s := Session{Options: Options{Parallelism: parallelism, Drivers: []connector.Driver{d}}}
			s.testing.live = true
			got, err := ask(t, streams+query, s)
			slices.Sort(got)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s\nwith parallelism %d: %v %s", query, parallelism, err, difference(got, want))
				break
			}
		}
		s := Session{Options: Options{Drivers: []connector.Driver{d}}}
		s.testing.live = true
		if plan, err := ask(t, streams+"EXPLAIN "+query, s); err != nil || strings.Contains(strings.Join(plan, "\n"), "note:") {
			t.Errorf("%v %s", err, strings.Join(plan, "\n"))
		}
	}
}
