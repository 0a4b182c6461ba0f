package session

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// runWithin runs a statement with a new account in a pool, and returns the most that it has reserved.
func runWithin(t *testing.T, s *Session, pool *mempool.Pool, text string, to Output) (peak int64, err error) {
	all, err := parse.Parse(text)
	if err != nil {
		return 0, err
	}
	account := pool.Open(0)
	defer account.Close()
	err = s.Run(mempool.With(t.Context(), account), all[0], to)
	return account.Peak(), err
}

func askWithin(t *testing.T, s *Session, pool *mempool.Pool, text string) (got []string, peak int64, err error) {
	r := &rows{}
	peak, err = runWithin(t, s, pool, text, r)
	return r.got, peak, err
}

// An input of a billion rows shows that the query fails as soon as its memory is exhausted.
const hugeSeries = " FROM generate_series(1, 1000000000) g (n)"

func TestQueryThatCannotSpillFails(t *testing.T) {
	for query, want := range map[string][]string{
		"CREATE TABLE t AS SELECT n" + hugeSeries: {"the memory table t needs", "connector = 'file'"},
	} {
		s := Session{Options: Options{Memory: 8 << 20}}
		_, err := s.ask(t, query)
		if !errors.Is(err, mempool.ErrExhausted) {
			t.Errorf("%s: %v", query, err)
			continue
		}
		for _, text := range append(want, "increase --memory") {
			if !strings.Contains(err.Error(), text) {
				t.Errorf("%s: %q lacks %q", query, err, text)
			}
		}
	}
}

// TestSkewedJoin has a key with half of the rows of the hash table's side, which is several times the memory.
func TestSkewedJoin(t *testing.T) {
	const tables = `WITH a AS (SELECT CASE WHEN n <= 4 THEN 0 ELSE n END AS k, n * 50000::bigint AS n FROM generate_series(1, 400000) g (n)),
		b AS (SELECT CASE WHEN n % 2 = 0 THEN 0 ELSE n END AS k, n, max(repeat('x', 100) || n) AS s FROM generate_series(1, 200000) g (n) GROUP BY n) `
	const pairs = "SELECT count(*), count(a.n), sum(a.n), sum(b.n), sum(length(b.s)) FROM a "
	// With the residual condition, the rows of the hot key match only in the first block, in later ones, or in none.
	const residual = " a.k = b.k AND (b.n + length(least(b.s, 'y' || a.n)) - 100) / 1000 IN (a.n / 1000 - 50, a.n / 1000 - 60) AND a.n + 0 * b.n <> 150000"
	for _, query := range []string{
		pairs + "JOIN b ON a.k = b.k",
		pairs + "LEFT JOIN b ON" + residual,
		pairs + "FULL JOIN b ON" + residual,
		"SELECT count(*), sum(n) FROM a WHERE EXISTS (SELECT 1 FROM b WHERE" + residual + ")",
		"SELECT count(*), sum(n) FROM a WHERE NOT EXISTS (SELECT 1 FROM b WHERE" + residual + ")",
	} {
		want, most, err := askWithin(t, &Session{}, mempool.New(1<<30), tables+query)
		if err != nil || most < 20<<20 {
			t.Fatalf("%s has reserved %d bytes: %v", query, most, err)
		}
		got, peak, err := askWithin(t, &Session{}, mempool.New(4<<20), tables+query)
		if err != nil || !slices.Equal(got, want) || peak > 10<<20 {
			t.Errorf("%s returns %v in %d bytes, want %v: %v", query, got, peak, want, err)
		}
	}
}

// TestJoinsThatMustNotCompareAllPairs has billions of pairs with equal keys, and tables that exceed the memory.
func TestJoinsThatMustNotCompareAllPairs(t *testing.T) {
	const tables = `WITH t AS (SELECT n, CASE WHEN n % 2 = 0 THEN 0 ELSE n END AS k FROM generate_series(1, 200000) g (n)) `
	for query, want := range map[string]string{
		"SELECT count(*), count(a.n), count(b.n) FROM t a FULL JOIN t b ON a.n > b.n AND a.n <= b.n + 2": "399999|399998|399998",
		"SELECT count(*), count(a.n), count(b.n) FROM t a FULL JOIN t b ON a.k = b.k AND a.n % 2 = 1":    "300000|200000|200000",
		"SELECT count(*), count(a.n), count(b.n) FROM t a FULL JOIN t b ON a.k = b.k AND b.n % 2 = 1":    "300000|200000|200000",
		"SELECT count(*), count(b.n) FROM t a LEFT JOIN t b ON a.k = b.k AND a.n % 2 = 1":                "200000|100000",
		"SELECT count(*) FROM t a WHERE NOT EXISTS (SELECT 1 FROM t b WHERE a.k = b.k AND b.n > a.n)":    "100001",
		// The condition fails for a row of a that has no pair.
		"SELECT count(*), count(b.n) FROM t a LEFT JOIN t b ON a.n = b.n + 1 AND 2 / (a.n - 1) > 0": "200000|2",
	} {
		for _, limit := range []int64{4 << 20, 1 << 30} {
			if got, _, err := askWithin(t, &Session{}, mempool.New(limit), tables+query); err != nil || !slices.Equal(got, []string{want}) {
				t.Errorf("%s in %d bytes: got %v and %v, want %s", query, limit, got, err, want)
			}
		}
	}
}

// TestExistsWithHotKey has rows that the first candidate decides, rows that need a later one, and rows without a match.
func TestExistsWithHotKey(t *testing.T) {
	const query = `WITH t AS (SELECT n, CASE WHEN n % 2 = 0 THEN 0 ELSE n END AS k FROM generate_series(1, 10000) g (n))
		SELECT count(*) FROM t a WHERE NOT EXISTS (SELECT 1 FROM t b WHERE a.k = b.k AND `
	for condition, want := range map[string]string{"a.n < b.n": "5001", "a.n <> b.n": "5000", "a.n < b.n AND (a.n + b.n) % 100 = 0": "5026"} {
		if got, err := (&Session{}).ask(t, query+condition+")"); err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("%s: got %v and %v, want %s", condition, got, err, want)
		}
	}
}

// TestDistinctWithFewDuplicates has so few duplicates at a time that the values bypass their local deduplication.
func TestDistinctWithFewDuplicates(t *testing.T) {
	const query = `SELECT n % 2, count(DISTINCT n % 100000), count(DISTINCT n % 100000) FILTER (WHERE n % 4 < 2), count(DISTINCT 'v' || nullif(n % 100000, 7))
		FROM generate_series(1, 300000) g (n) GROUP BY 1 ORDER BY 1`
	got, err := (&Session{}).ask(t, query)
	if want := []string{"0|50000|25000|50000", "1|50000|25000|49999"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}

func TestMemoryTablesCountAgainstLaterStatements(t *testing.T) {
	s := Session{Options: Options{Memory: 8 << 20}} // Half of it is for reservations.
	const rows = " SELECT n FROM generate_series(1, 300000) g (n)"
	if _, err := s.ask(t, "CREATE TABLE t AS"+rows); err != nil {
		t.Fatal(err)
	}
	if _, err := s.ask(t, "INSERT INTO t"+rows); !errors.Is(err, mempool.ErrExhausted) {
		t.Fatal(err)
	}
	got, err := s.ask(t, "SELECT count(*) FROM t; DELETE FROM t WHERE n > 1; INSERT INTO t"+rows+"; SELECT count(*) FROM t")
	if err != nil || !slices.Equal(got, []string{"300000", "300001"}) {
		t.Fatal(got, err)
	}
}

// manySessions has a row in each of 30,000 session windows, whose state takes more than 20 MB.
const manySessions = `SESSION(TABLE (SELECT repeat('x', 700) || n AS k, TIMESTAMP '2020-01-01' AS at
	FROM generate_series(1, 30000) g (n)) PARTITION BY k, DESCRIPTOR(at), INTERVAL '1' MINUTE)`

// The size of generated input is unknown, so its state starts in memory.
func TestStateMovesToDisk(t *testing.T) {
	const query = "SELECT count(*) FROM " + manySessions
	for limit, want := range map[int64][]host.Backend{1 << 30: {host.Memory}, 8 << 20: {host.Memory, host.LSM}} {
		runner := &recordingRunner{Runner: fallbackRunner}
		got, peak, err := askWithin(t, &Session{Options: Options{Runner: runner}}, mempool.New(limit), query)
		if err != nil || !slices.Equal(got, []string{"30000"}) || !slices.Equal(runner.backends, want) {
			t.Errorf("in %d bytes: %v, %v, with the backends %v", limit, got, err, runner.backends)
		}
		if limit == 1<<30 && peak < 20e6 {
			t.Errorf("only %d bytes were reserved for 20 MB of rows", peak)
		}
	}
}

func TestInsertMovesItsStateToDisk(t *testing.T) {
	runner, written := &recordingRunner{Runner: fallbackRunner}, collect.New[connector.Message]()
	s := &Session{Options: Options{Runner: runner, Memory: 16 << 20, Drivers: []connector.Driver{collectingDriver(written)}}}
	const script = "CREATE TABLE out (n bigint) WITH (connector = 'collect'); INSERT INTO out SELECT count(*) FROM " + manySessions
	err := run(t.Context(), t, script, s)
	if got := messageValues(written); err != nil || !slices.Equal(got, []string{`{"n":30000}`}) || len(runner.backends) != 2 {
		t.Errorf("%v, %v, with the backends %v", got, err, runner.backends)
	}
}

type recordingRunner struct {
	host.Runner
	backends []host.Backend
}

func (r *recordingRunner) Run(ctx context.Context, p *graph.Plan, o host.Options) error {
	r.backends = append(r.backends, o.State.Backend)
	return r.Runner.Run(ctx, p, o)
}

// pausedRows blocks at its first chunk, while the query's sort still holds its memory.
type pausedRows struct {
	rows
	paused, resume chan struct{}
}

func (r *pausedRows) Rows(c *table.Chunk) error {
	if len(r.got) == 0 {
		close(r.paused)
		<-r.resume
	}
	return r.rows.Rows(c)
}

func TestConcurrentQueriesShareThePool(t *testing.T) {
	const sort = "SELECT n FROM generate_series(1, 300000) g (n) ORDER BY -n"
	pool := mempool.New(16 << 20)
	first := &pausedRows{paused: make(chan struct{}), resume: make(chan struct{})}
	check := func(got []string, err error) {
		if err != nil || len(got) != 300000 || got[0] != "300000" || got[299999] != "1" {
			t.Errorf("a sort has returned %d rows and %v", len(got), err)
		}
	}
	ended := make(chan error)
	go func() {
		_, err := runWithin(t, &Session{}, pool, sort, first)
		ended <- err
	}()
	select {
	case <-first.paused:
	case err := <-ended:
		t.Fatal(err)
	}
	if pool.Used() == 0 {
		t.Error("the first query holds no memory")
	}
	var others sync.WaitGroup
	others.Go(func() {
		if _, _, err := askWithin(t, &Session{}, pool, "CREATE TABLE t AS SELECT n"+hugeSeries); !errors.Is(err, mempool.ErrExhausted) {
			t.Errorf("the query that cannot spill: %v", err)
		}
	})
	for range 2 {
		others.Go(func() {
			got, peak, err := askWithin(t, &Session{}, pool, sort)
			check(got, err)
			if peak > pool.Limit()/2 {
				t.Errorf("a later query has reserved %d bytes, more than its share", peak)
			}
		})
	}
	others.Wait()
	close(first.resume)
	err := <-ended
	check(first.got, err)
}
