package database

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestColumnCacheFollowsChanges compares aggregates with those of a range of all keys, which is not cached.
func TestColumnCacheFollowsChanges(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c, earlier, random := s.connect(), s.connect(), rand.New(rand.NewPCG(1, 2))
	const view = "MATERIALIZED VIEW v AS SELECT k / 3 AS k, n, name FROM t" // It has no unique key, and repeats rows.
	c.exec(`CREATE TABLE t (k int PRIMARY KEY, n int, name text);
		INSERT INTO t SELECT i, nullif(i / 6 % 7, 0), 'n' || i / 6 FROM generate_series(0, 11999, 2) AS g (i); CREATE ` + view)
	totals := func(c *testConn, where string) (all []string) {
		for _, relation := range []string{"t", "v"} {
			for _, items := range []string{"count(*)", "sum(k * n), count(n)", "sum(length(name) * k)"} {
				all = append(all, c.exec("SELECT "+items+" FROM "+relation+where)...)
			}
		}
		return all
	}
	earlier.exec("BEGIN READ ONLY")
	first := totals(earlier, "")
	for round := range 40 {
		k := random.IntN(12000)
		change := []string{
			fmt.Sprintf("INSERT INTO t VALUES (%d, %d, 'new') ON CONFLICT (k) DO UPDATE SET n = excluded.n", k, round),
			fmt.Sprintf("DELETE FROM t WHERE k BETWEEN %d AND %[1]d + 40", k),
			fmt.Sprintf("UPDATE t SET n = %d WHERE k %% 1024 = 0", round), // These are where the pieces begin.
			fmt.Sprintf("INSERT INTO t SELECT 20000 + 100 * %d + i, 1, 'last' FROM generate_series(0, 99) AS g (i)", round),
		}[round%4]
		switch round {
		case 20:
			change = "UPDATE t SET n = n + 1"
		case 25:
			change = "CREATE OR REPLACE " + view + " WHERE k <> 100"
		case 30:
			s.columns.limit = 400 << 10 // The images now evict each other.
		}
		c.exec(change)
		if got, want := totals(c, ""), totals(c, " WHERE k >= 0"); !slices.Equal(got, want) {
			t.Fatalf("after %s: got %q, want %q", change, got, want)
		}
		if round != 15 {
			continue
		}
		if got := totals(earlier, ""); !slices.Equal(got, first) {
			t.Fatalf("an earlier snapshot has %q, want %q", got, first)
		}
		for _, m := range s.columns.images {
			if len(m.segments) < 3 || slices.ContainsFunc(m.segments, func(s *segment) bool { return s.content.Load() == nil || s.content.Load() == uncached }) {
				t.Errorf("the %d segments of %s are not all cached", len(m.segments), m.name)
			}
		}
	}
	if n := len(s.columns.images); n == 0 || n >= 6 {
		t.Errorf("%d images remain", n)
	}
}
