package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/parse"
)

// shuffledRows is the size of the table that shuffledTable defines, which takes about 5 MB in a sort.
const shuffledRows = 50_000

// shuffledTable has many chunks, so that several tasks read it. k has duplicates, and is NULL where n is a multiple of 100.
var shuffledTable = fmt.Sprintf(`CREATE TABLE t AS SELECT n, CASE WHEN n %% 100 > 0 THEN n * 7919 %% 1009 END AS k,
	'a long common prefix ' || n * 31 %% 977 AS s FROM generate_series(1, %d) g (n);`, shuffledRows)

type shuffledRow struct {
	n, k int // k is 1009 for NULL, which sorts last
	s    string
}

func sortedRows(compare func(a, b shuffledRow) int) []shuffledRow {
	all := make([]shuffledRow, shuffledRows)
	for i := range all {
		n := i + 1
		all[i] = (shuffledRow{n, n * 7919 % 1009, fmt.Sprint("a long common prefix ", n*31%977)})
		if n%100 == 0 {
			all[i].k = 1009
		}
	}
	slices.SortFunc(all, compare)
	return all
}

func TestSortSpills(t *testing.T) {
	s := &Session{Options: Options{Parallelism: 3}}
	if _, err := s.ask(t, shuffledTable); err != nil {
		t.Fatal(err)
	}
	var numbers, ranks, positions, lags []string
	byKey := sortedRows(func(a, b shuffledRow) int { return cmp.Or(b.k-a.k, cmp.Compare(a.s, b.s), b.n-a.n) })
	rank, dense := 0, 0
	for i, r := range byKey {
		previous := "NULL"
		if i == 0 || r.k != byKey[i-1].k {
			rank, dense = i+1, dense+1
		} else {
			previous = fmt.Sprint(byKey[i-1].n)
		}
		numbers, lags = append(numbers, fmt.Sprint(r.n)), append(lags, fmt.Sprint(r.n, "|", previous))
		positions = append(positions, fmt.Sprint(r.n, "|", i+2-rank))
		ranks = append(ranks, fmt.Sprint(r.n, "|", rank, "|", dense))
	}
	const order = " ORDER BY k DESC, s, n DESC"
	for query, want := range map[string][]string{
		"SELECT n FROM t" + order:                                                                     numbers,
		"SELECT n FROM t" + order + " LIMIT 7":                                                        numbers[:7],
		"SELECT n FROM t" + order + " LIMIT 0":                                                        nil,
		"SELECT n FROM t" + order + " LIMIT 0 OFFSET 5":                                               nil,
		"SELECT n FROM t" + order + " LIMIT 30000 OFFSET 5000":                                        numbers[5000:35000],
		"SELECT n FROM t" + order + " OFFSET 49990":                                                   numbers[49990:],
		"SELECT n FROM (SELECT * FROM t" + order + " OFFSET 100) q" + order:                           numbers[100:],
		"SELECT n FROM (SELECT * FROM t" + order + " LIMIT 5 OFFSET 2) q" + order:                     numbers[2:7],
		"SELECT n, rank() OVER (ORDER BY k DESC), dense_rank() OVER (ORDER BY k DESC) FROM t" + order: ranks,
		"SELECT n, row_number() OVER (PARTITION BY k ORDER BY s, n DESC) FROM t" + order:              positions,
		"SELECT n, lag(n) OVER (PARTITION BY k ORDER BY s, n DESC) FROM t" + order:                    lags,
	} {
		for _, limit := range []int64{1 << 20, 1 << 30} {
			got, peak, err := askWithin(t, s, mempool.New(limit), query)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s in %d bytes: %v, %s", query, limit, err, difference(got, want))
			}
			if peak > limit*3/2 || len(want) < 8 && strings.Contains(query, "LIMIT") && peak > 2<<20 {
				t.Errorf("%s in %d bytes has reserved %d bytes", query, limit, peak)
			}
		}
	}
}

// A limit on the rank must select the same rows as a filter that the optimizer cannot turn into a limit.
func TestRankWithLimit(t *testing.T) {
	s := &Session{Options: Options{Parallelism: 2}}
	if _, err := s.ask(t, shuffledTable); err != nil {
		t.Fatal(err)
	}
	for function, partitions := range map[string][]string{
		"row_number": {"PARTITION BY n % 7", "PARTITION BY s || repeat(n % 20 || '.', 50)"}, // The second overflows the cache of rows.
		"rank":       {"PARTITION BY n % 7", ""},
		"dense_rank": {"PARTITION BY s", ""},
	} {
		for _, partition := range partitions {
			query := fmt.Sprintf("SELECT n, r FROM (SELECT n, %s() OVER (%s ORDER BY k / 3 DESC NULLS LAST) AS r FROM t) q WHERE ",
				function, partition)
			want, _, err := askWithin(t, s, mempool.New(1<<30), query+"r * r <= 4 ORDER BY n")
			if err != nil || len(want) == 0 || len(want) == shuffledRows {
				t.Fatalf("%s: %d rows, %v", query, len(want), err)
			}
			if got, _, err := askWithin(t, s, mempool.New(1<<20), query+"r <= 2 ORDER BY n"); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: %v, %s", query, err, difference(got, want))
			}
		}
	}
}

func TestSortReportsAFailingDisk(t *testing.T) {
	t.Setenv("TMPDIR", "testdata/people.csv") // not a directory
	_, _, err := askWithin(t, &Session{}, mempool.New(1<<20), "SELECT n FROM generate_series(1, 1000000) g (n) ORDER BY -n")
	if err == nil || !strings.Contains(err.Error(), "spilling to testdata/people.csv") || !strings.Contains(err.Error(), "set TMPDIR") {
		t.Error(err)
	}
}

func TestInsertIsOrdered(t *testing.T) {
	var all []string
	for _, r := range sortedRows(func(a, b shuffledRow) int { return cmp.Or(a.k-b.k, a.n-b.n) }) {
		all = append(all, fmt.Sprintf(`{"n":"%d"}`, r.n)) // The order is not that of the converted values.
	}
	for suffix, want := range map[string][]string{"": all, " LIMIT 20 OFFSET 3": all[3:23]} {
		for _, state := range []string{"", t.TempDir()} {
			written := collect.New[connector.Message]()
			s := &Session{Options: Options{Parallelism: 3, State: state, Drivers: []connector.Driver{collectingDriver(written)}}}
			script := shuffledTable + "CREATE TABLE out (n text) WITH (connector = 'collect'); INSERT INTO out SELECT n FROM t ORDER BY k, n"
			if err := run(t.Context(), t, script+suffix, s); err != nil {
				t.Fatal(err)
			}
			if got := messageValues(written); !slices.Equal(got, want) {
				t.Errorf("%q with the state %q: %s", suffix, state, difference(got, want))
			}
		}
	}
}

func TestOrderedInsertResumes(t *testing.T) {
	const query = "SELECT n * 7919 % 1009 AS k, n FROM generate_series(1, 3000) g (n)"
	definition, source := streamed(t, "slow", query, "", 3)
	written, dir := collect.New[connector.Message](), t.TempDir()
	script := definition + "CREATE TABLE out (k bigint, n bigint) WITH (connector = 'collect');" +
		"INSERT INTO out SELECT * FROM slow ORDER BY k, n"
	defer resting.Store(false)
	for attempt, interrupted := range []bool{true, true, false} {
		ctx, cancel := context.WithCancel(t.Context())
		resting.Store(interrupted)
		var checkpoints atomic.Int64
		s := &Session{Options: Options{Parallelism: 3 - attempt, State: dir, Drivers: []connector.Driver{source, collectingDriver(written)}}}
		s.testing.node.Interval, s.testing.node.BatchSize = time.Millisecond, 4
		s.testing.node.Listener.Committed = func(flow.Barrier) {
			if interrupted && checkpoints.Add(1) == 5 {
				cancel()
			}
		}
		if err := run(ctx, t, script, s); errors.Is(err, context.Canceled) != interrupted || !interrupted && err != nil {
			t.Fatalf("attempt %d: %v", attempt, err)
		}
		cancel()
	}
	if got, want := messageValues(written), linesOf(t, query+" ORDER BY k, n", Session{}); len(want) != 3000 || !slices.Equal(got, want) {
		t.Error(difference(got, want))
	}
}

// A job of version 1 that has stored no plan resumes only if it is compiled to the same stateful operators again.
func TestVersion1InsertIsNotOrdered(t *testing.T) {
	s := &Session{Options: Options{Drivers: []connector.Driver{collectingDriver(collect.New[connector.Message]())}}}
	if err := run(t.Context(), t, "CREATE TABLE out (n bigint) WITH (connector = 'collect')", s); err != nil {
		t.Fatal(err)
	}
	all, err := parse.Parse("INSERT INTO out SELECT n FROM generate_series(1, 9) g (n) ORDER BY -n")
	if err != nil {
		t.Fatal(err)
	}
	for sorts, o := range map[bool]compile.Options{true: {Checkpoints: true}, false: version1Options()} {
		p, err := s.compileInserts(t.Context(), []*parse.Insert{all[0].(*parse.Insert)}, o)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(p.Explain(), "Sort") != sorts {
			t.Errorf("sorts: want %v in\n%s", sorts, p.Explain())
		}
	}
}

func collectingDriver(sink *collect.Sink[connector.Message]) connector.Driver {
	return connector.Driver{Name: "collect", Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return sink, nil }}
}

func messageValues(sink *collect.Sink[connector.Message]) (values []string) {
	for _, m := range sink.Results() {
		values = append(values, string(m.Value))
	}
	return values
}
