package sql_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sdk/sql"
)

type parityTotal struct {
	Parity int64 `table:",key"`
	Total  int64
}

// editedProgram runs successive versions of a program over a growing file of numbers, in a synctest bubble.
type editedProgram struct {
	t      *testing.T
	dir    string
	lines  string
	totals *collect.Sink[sdk.Change[parityTotal]]
}

func newEditedProgram(t *testing.T) *editedProgram {
	return &editedProgram{t: t, dir: t.TempDir(), totals: collect.New[sdk.Change[parityTotal]]()}
}

// run appends numbers to the input, and runs a version until it has checkpointed all of them.
func (e *editedProgram) run(allowDropped bool, build func(*sdk.Pipeline, *sdk.Stream[int64]), numbers ...int) error {
	e.t.Helper()
	input := filepath.Join(e.dir, "numbers")
	for _, n := range numbers {
		e.lines += fmt.Sprintln(n)
	}
	if err := os.WriteFile(input, []byte(e.lines), 0o600); err != nil {
		e.t.Fatal(err)
	}
	p := sdk.New("edited")
	lines := sdk.Read(p, file.Text(input, file.Follow(500*time.Millisecond)))
	build(p, sdk.TryMap(lines, func(line string) (int64, error) { return strconv.ParseInt(line, 10, 64) }))
	ctx, cancel := context.WithTimeout(e.t.Context(), 2500*time.Millisecond)
	defer cancel()
	err := run.Run(ctx, p, run.Options{Parallelism: 2,
		Durable: run.Durable{State: filepath.Join(e.dir, "state"), AllowDroppedState: allowDropped}})
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

func (e *editedProgram) totalsOf(table, text string) func(*sdk.Pipeline, *sdk.Stream[int64]) {
	return func(p *sdk.Pipeline, numbers *sdk.Stream[int64]) {
		sdk.Write(sql.Changes[parityTotal](p, text, sql.Table(table, numbers)), e.totals)
	}
}

func (e *editedProgram) want(err error, want map[int64]int64) {
	e.t.Helper()
	got := map[int64]int64{}
	for _, c := range e.totals.Results() {
		got[c.Row.Parity] = c.Row.Total
		if !c.Kind.There() {
			delete(got, c.Row.Parity)
		}
	}
	if err != nil || !maps.Equal(got, want) {
		e.t.Fatalf("got %v, %v; want %v", got, err, want)
	}
}

const parityTotals = "SELECT value % 2 AS parity, sum(value)::bigint AS total FROM numbers GROUP BY 1"

func TestEditedQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedProgram(t)
		e.want(e.run(false, e.totalsOf("numbers", parityTotals), 1, 2, 3), map[int64]int64{0: 2, 1: 4})
		renamed := "SELECT n % 2 AS parity, sum(n)::bigint AS total FROM (SELECT value AS n FROM renamed) r GROUP BY 1"
		e.want(e.run(false, e.totalsOf("renamed", renamed), 5), map[int64]int64{0: 2, 1: 9})
		e.want(e.run(false, e.totalsOf("numbers", parityTotals+" HAVING sum(value) > 5"), 1), map[int64]int64{1: 10})

		filtered := e.totalsOf("numbers", strings.Replace(parityTotals, "GROUP", "WHERE value > 0 GROUP", 1))
		if err := e.run(false, filtered, 4); !strings.Contains(fmt.Sprint(err), "misses the rows already read from numbers") {
			t.Fatalf("got %v, want a rejection", err)
		}
		e.want(nil, map[int64]int64{1: 10})
		e.want(e.run(true, filtered), map[int64]int64{0: 4})
		e.want(e.run(false, filtered, 6), map[int64]int64{0: 10})
	})
}

// The ids of a program's operators are derived from those upstream. They must not change with the queries.
func TestEditsKeepTheProgramsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, sums := newEditedProgram(t), collect.New[int64]()
		summed := func(text string) func(*sdk.Pipeline, *sdk.Stream[int64]) {
			return func(p *sdk.Pipeline, numbers *sdk.Stream[int64]) {
				distinct := sql.Query[int64](p, text, sql.Table("numbers", numbers))
				sdk.Write(sdk.Reduce(sdk.KeyBy(distinct, func(int64) int { return 0 }), func(a, b int64) int64 { return a + b }), sums)
			}
		}
		first, totals := summed("SELECT DISTINCT value FROM numbers"), e.totalsOf("numbers", parityTotals)
		e.want(e.run(false, func(p *sdk.Pipeline, s *sdk.Stream[int64]) { first(p, s); totals(p, s) }, 1, 2), map[int64]int64{0: 2, 1: 1})

		second := summed("SELECT v * 10 FROM (SELECT DISTINCT value AS v FROM numbers) d")
		totals = e.totalsOf("numbers", strings.Replace(parityTotals, "FROM numbers", "FROM numbers AS n", 1))
		e.want(e.run(false, func(p *sdk.Pipeline, s *sdk.Stream[int64]) { totals(p, s); second(p, s) }, 2, 3), map[int64]int64{0: 4, 1: 4})
		if got := sums.Results(); got[len(got)-1] != 1+2+30 {
			t.Errorf("the running sums are %v", got)
		}

		added := func(p *sdk.Pipeline, s *sdk.Stream[int64]) { totals(p, s); second(p, s); totals(p, s) }
		if err := e.run(false, added); !strings.Contains(fmt.Sprint(err), "--allow-dropped-state") {
			t.Errorf("a stateful query was added to a stream that has advanced: %v", err)
		}
	})
}

// The second query reads the result of the first.
func TestEditedChainOfQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedProgram(t)
		chain := func(text string) func(*sdk.Pipeline, *sdk.Stream[int64]) {
			return func(p *sdk.Pipeline, numbers *sdk.Stream[int64]) {
				e.totalsOf("numbers", parityTotals)(p, sql.Query[int64](p, text, sql.Table("raw", numbers)))
			}
		}
		e.want(e.run(false, chain("SELECT value FROM raw"), 1, 2), map[int64]int64{0: 2, 1: 1})
		e.want(e.run(false, chain("SELECT value * 3 FROM raw WHERE value < 9"), 1, 10), map[int64]int64{0: 2, 1: 4})
	})
}

// Two queries with the same text keep their own state when the program builds them in another order.
func TestReorderedQueriesWithOneText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedProgram(t)
		inOrder := func(text string, parities ...int64) func(*sdk.Pipeline, *sdk.Stream[int64]) {
			return func(p *sdk.Pipeline, numbers *sdk.Stream[int64]) {
				var totals [2]*sdk.Stream[sdk.Change[parityTotal]]
				for _, parity := range parities {
					some := sdk.Filter(numbers, func(n int64) bool { return n%2 == parity }, sdk.ID(fmt.Sprint("parity-", parity)))
					totals[parity] = sql.Changes[parityTotal](p, text, sql.Table("numbers", some))
				}
				sdk.Write(sdk.Union(totals[0], totals[1]), e.totals, sdk.ID("totals"))
			}
		}
		e.want(e.run(false, inOrder(parityTotals, 0, 1), 1, 2), map[int64]int64{0: 2, 1: 1})
		e.want(e.run(false, inOrder(parityTotals, 1, 0), 3, 4), map[int64]int64{0: 6, 1: 4})
		aliased := strings.Replace(parityTotals, "FROM numbers", "FROM numbers AS n", 1)
		e.want(e.run(false, inOrder(aliased, 0, 1), 5, 6), map[int64]int64{0: 12, 1: 9})
	})
}
