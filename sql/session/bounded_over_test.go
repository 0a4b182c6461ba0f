package session

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/internal/base/mempool"
)

// The only partition is several times as large as the memory pool.
func TestWindowPartitionSpills(t *testing.T) {
	const query = `SELECT count(*) FROM (SELECT n, s, lag(s, 40000, s) OVER w AS earlier, ntile(2) OVER w AS half, max(s) OVER () AS last,
			min(n) OVER (w RANGE 30000 PRECEDING) AS low, count(DISTINCT s) OVER w AS seen
		FROM (SELECT n, lpad(n::text, 200) AS s FROM generate_series(1, 60000) g (n)) t WINDOW w AS (ORDER BY n)) q
		WHERE earlier::int = (n - 1) % 40000 + 1 AND half = (n - 1) / 30000 + 1 AND last::int = 60000 AND low = greatest(n - 30000, 1) AND seen = n`
	for _, state := range []string{"", t.TempDir()} {
		written := collect.New[connector.Message]()
		s := &Session{Options: Options{Parallelism: 2, Memory: 8 << 20, State: state, Drivers: []connector.Driver{collectingDriver(written)}}}
		err := run(t.Context(), t, "CREATE TABLE out (n bigint) WITH (connector = 'collect'); INSERT INTO out "+query, s)
		if got := messageValues(written); err != nil || !slices.Equal(got, []string{`{"n":60000}`}) {
			t.Errorf("with the state %q: %v, %v", state, got, err)
		}
	}
}

func TestWindowResultsExceedTheMemory(t *testing.T) {
	const query = `SELECT sum(length(s)) FROM (SELECT string_agg('0123456789', '') OVER (ORDER BY n) AS s FROM generate_series(1, 1000) g (n)) t`
	if got, _, err := askWithin(t, &Session{}, mempool.New(2<<20), query); err != nil || !slices.Equal(got, []string{"5005000"}) {
		t.Error(got, err)
	}
}

// Each pair of functions must give the results that they give in queries of their own.
func TestWindowsShareAnExchange(t *testing.T) {
	s := &Session{Options: Options{Parallelism: 3}}
	ask := func(format string, args ...any) []string {
		got, err := s.ask(t, fmt.Sprintf(format, args...))
		if err != nil {
			t.Fatal(args, err)
		}
		return got
	}
	ask("CREATE TABLE t AS SELECT n, nullif(n %% 7, 0) AS a, n %% 3 AS b, n * 31 %% 50 AS c FROM generate_series(1, 500) g (n)")
	for _, c := range []struct {
		first, second string
		exchanges     int
	}{
		{"rank() OVER (PARTITION BY a ORDER BY c)", "dense_rank() OVER (PARTITION BY a ORDER BY c)", 1},
		{"rank() OVER (ORDER BY c)", "dense_rank() OVER (ORDER BY c)", 1},
		{"rank() OVER (ORDER BY c)", "sum(n) OVER (ORDER BY c)", 1},
		{"rank() OVER (ORDER BY c)", "row_number() OVER (ORDER BY c)", 1},
		{"rank() OVER (PARTITION BY a, b ORDER BY c, n)", "sum(n) OVER (PARTITION BY b, a ORDER BY c)", 1},
		{"rank() OVER (PARTITION BY a ORDER BY c)", "sum(n) OVER (PARTITION BY a ORDER BY c DESC)", 1},
		{"rank() OVER (PARTITION BY a ORDER BY c)", "sum(n) OVER (PARTITION BY a, b ORDER BY c)", 1},
		{"rank() OVER (PARTITION BY a ORDER BY c)", "sum(n) OVER (PARTITION BY a)", 1},
		{"sum(n) OVER (PARTITION BY a, b)", "max(n) OVER (PARTITION BY b, a)", 1},
		{"rank() OVER (PARTITION BY a % 2 ORDER BY -c)", "sum(n) OVER (PARTITION BY a % 2 ORDER BY -c)", 1},
		{"rank() OVER (PARTITION BY a ORDER BY c)", "sum(n) OVER (PARTITION BY b ORDER BY c)", 2},
	} {
		const join = "SELECT n, x, y FROM (SELECT n, %s AS x FROM t) l JOIN (SELECT n, %s AS y FROM t) r USING (n) ORDER BY n"
		if got, want := ask("SELECT n, %s, %s FROM t ORDER BY n", c.first, c.second), ask(join, c.first, c.second); !slices.Equal(got, want) {
			t.Errorf("%v: %s", c, difference(got, want))
		}
		if plan := strings.Join(ask("EXPLAIN SELECT %s, %s FROM t", c.first, c.second), "\n"); strings.Count(plan, "Exchange") != c.exchanges {
			t.Errorf("want %d exchanges in\n%s", c.exchanges, plan)
		}
	}
}

// The NULLs and the NaN are in a file whose other values are beyond the threshold.
func TestLimitRestrictsTheScan(t *testing.T) {
	s := &Session{Options: Options{Parallelism: 1}}
	dir := t.TempDir()
	for i, rows := range []string{
		"SELECT n, n AS i, n::float8 AS f FROM generate_series(1, 30000) g (n)",
		"SELECT -n AS n, nullif(n, 100) AS i, CASE WHEN n = 101 THEN 'NaN' ELSE n::float8 END AS f FROM generate_series(100, 200) g (n)",
	} {
		if _, err := s.ask(t, fmt.Sprintf("COPY (%s) TO '%s'", rows, filepath.Join(dir, fmt.Sprint(i, ".parquet")))); err != nil {
			t.Fatal(err)
		}
	}
	query := fmt.Sprintf("SELECT n FROM '%s' ORDER BY ", filepath.Join(dir, "*.parquet"))
	for order, want := range map[string]string{
		"i": "1 2", "i NULLS FIRST": "-100 1", "i DESC": "-100 30000", "i DESC NULLS LAST": "30000 29999", "f DESC NULLS LAST": "-101 30000", "n": "-200 -199",
	} {
		if got, err := s.ask(t, query+order+" LIMIT 2"); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %v and %v, want %s", order, got, err, want)
		}
	}
	plan, err := s.ask(t, "EXPLAIN ANALYZE "+query+"i LIMIT 2")
	_, scan, _ := strings.Cut(strings.Join(plan, "\n"), "TableScan")
	_, scan, _ = strings.Cut(scan, "rows=")
	var scanned int
	if _, scanErr := fmt.Sscan(scan, &scanned); err != nil || scanErr != nil || scanned > 15000 {
		t.Errorf("the scan has emitted %d rows: %v, %v, %q", scanned, err, scanErr, plan)
	}
}
