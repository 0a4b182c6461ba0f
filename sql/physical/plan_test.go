package physical_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

func count(p *physical.Plan, kind physical.Kind) (n int) {
	for _, o := range p.Operators {
		if o.Kind == kind {
			n++
		}
	}
	return n
}

func TestProperties(t *testing.T) {
	const counts = "(SELECT k, count(*) AS n FROM clicks GROUP BY k)"
	ranked := func(function string) string {
		return "(SELECT k, s, " + function + "() OVER (PARTITION BY k ORDER BY v) AS n FROM changes) r"
	}
	for text, want := range map[string]string{
		"SELECT k FROM small":                              "bounded append keys=[] distribution={0 []}",
		"SELECT count(*) FROM small":                       "bounded append keys=[[]] distribution={2 []}",
		"SELECT DISTINCT k, s FROM clicks":                 "unbounded append keys=[[0 1]] distribution={1 [0 1]}",
		"SELECT n, k FROM " + counts + " c":                "unbounded retract keys=[[1]] distribution={1 [1]}",
		"SELECT n, k + 0 * n FROM " + counts + " c":        "unbounded retract keys=[] distribution={0 []}",
		"SELECT k, count(*) FROM small GROUP BY ROLLUP(k)": "bounded append keys=[] distribution={0 []}",

		"SELECT k, s FROM " + ranked("row_number") + " WHERE n = 1":     "unbounded retract keys=[[0]] distribution={1 [0]}",
		"SELECT k, s, n FROM " + ranked("row_number") + " WHERE n <= 3": "unbounded retract keys=[[0 2]] distribution={1 [0]}",
		"SELECT k, s FROM " + ranked("rank") + " WHERE n = 1":           "unbounded retract keys=[] distribution={1 [0]}",

		"SELECT a.k, b.n FROM " + counts + " a LEFT JOIN " + counts + " b ON a.n = b.k": "unbounded retract keys=[[0]] distribution={0 []}",
		"SELECT a.k, b.n FROM " + counts + " a LEFT JOIN " + counts + " b ON a.k = b.n": "unbounded retract keys=[] distribution={1 [0]}",
		"SELECT a.k, b.k FROM " + counts + " a JOIN " + counts + " b ON a.n = b.n":      "unbounded retract keys=[[0 1]] distribution={0 []}",
		"SELECT a.k, b.n FROM " + counts + " a FULL JOIN " + counts + " b ON a.k = b.k": "unbounded retract keys=[] distribution={0 []}",
		"SELECT * FROM " + counts + " a UNION ALL SELECT * FROM " + counts + " b":       "unbounded retract keys=[] distribution={0 []}",
	} {
		p := compiled(t, compile.Options{}, query{text: text})
		o, bounded := p.Sinks()[0], "bounded"
		if o.Unbounded {
			bounded = "unbounded"
		}
		if got := fmt.Sprintf("%s %s keys=%v distribution=%v", bounded, o.Changelog, o.UniqueKeys, o.Distribution); got != want {
			t.Errorf("%s\ngot  %s\nwant %s\n%s", text, got, want, p.Explain())
		}
	}
}

func TestSharing(t *testing.T) {
	const totals = "WITH c AS (SELECT k, sum(v) AS total, max(s) AS s, count(*) AS n FROM clicks GROUP BY k) "
	for _, c := range []struct {
		texts             string
		scans, aggregates int
	}{
		{totals + "SELECT a.total, b.s FROM c a JOIN c b ON a.n = b.k", 1, 1},
		{totals + "SELECT total FROM c; " + totals + "SELECT s FROM c WHERE n > 1", 1, 1},
		// Each reference keeps its pushed-down predicate.
		{totals + "SELECT total FROM c WHERE k = 1 UNION ALL SELECT total FROM c WHERE k = 2", 1, 2},
		// Without an aggregate call the result is append-only, which sharing must not change.
		{totals + "SELECT k FROM c; " + totals + "SELECT k, n FROM c", 1, 2},
		{"SELECT k FROM clicks; SELECT count(*) FROM " + tumble + " GROUP BY window_end; SELECT s FROM views", 2, 0},
		{"SELECT k FROM large; SELECT s FROM large", 1, 0},
		{"SELECT k FROM large WHERE v = 1; SELECT s FROM large WHERE v = 2", 2, 0},
		// One call of a volatile function has one value, but two calls are independent.
		{"WITH c AS (SELECT k, count(*) FROM clicks WHERE random() < 0.5 GROUP BY k) SELECT * FROM c UNION ALL SELECT * FROM c", 1, 1},
		{"SELECT k, count(*) FROM clicks WHERE random() < 0.5 GROUP BY k UNION ALL " +
			"SELECT k, count(*) FROM clicks WHERE random() < 0.5 GROUP BY k", 1, 2},
	} {
		var queries []query
		for text := range strings.SplitSeq(c.texts, ";") {
			queries = append(queries, query{text: text})
		}
		p := compiled(t, compile.Options{Checkpoints: true, Sharing: physical.ShareEqual}, queries...)
		if count(p, physical.TableScan) != c.scans || count(p, physical.GroupAggregate) != c.aggregates {
			t.Errorf("%s\nwant %d scans and %d group aggregations:\n%s", c.texts, c.scans, c.aggregates, p.Explain())
		}
	}
}

// With checkpoints, operators that are written separately have separate state, so that they can be edited separately.
func TestSharingOfState(t *testing.T) {
	const sums = "SELECT k, sum(v) FROM clicks GROUP BY k"
	text := "WITH c AS (" + sums + ") SELECT * FROM c UNION ALL SELECT * FROM c UNION ALL " + sums
	for want, o := range map[int]compile.Options{
		1: {}, 2: {Checkpoints: true}, 3: {Checkpoints: true, Sharing: physical.ShareNothing},
	} {
		if p := compiled(t, o, query{text: text}); count(p, physical.TableScan) != 1 || count(p, physical.GroupAggregate) != want {
			t.Errorf("want 1 scan and %d group aggregations:\n%s", want, p.Explain())
		}
	}
}

// nestedCTEs returns a query in which each of some CTEs references the previous one twice.
func nestedCTEs(depth int, table string) string {
	text := "WITH c0 AS (SELECT k, sum(v) AS v FROM " + table + " GROUP BY k)"
	for i := range depth {
		text += fmt.Sprintf(", c%d AS (SELECT a.k, a.v + b.v AS v FROM c%d a FULL JOIN c%[2]d b ON a.k = b.v)", i+1, i)
	}
	return text + fmt.Sprintf(" SELECT * FROM c%d", depth)
}

// The binder expands each reference to a CTE. The plan is linear in the number of CTEs, and the work of planning is
// about linear in the number of references.
func TestNestedCTEs(t *testing.T) {
	for _, table := range []string{"clicks", "large"} {
		allocations := func(depth int) float64 {
			return testing.AllocsPerRun(1, func() {
				p := compiled(t, compile.Options{}, query{text: nestedCTEs(depth, table)})
				if len(p.Operators) > 5*depth || count(p, physical.TableScan) != 1 {
					t.Errorf("%d CTEs have the plan\n%s", depth, p.Explain())
				}
				if lines := strings.Count(p.Explain(), "\n"); lines > 12*depth {
					t.Errorf("EXPLAIN has %d lines for %d CTEs", lines, depth)
				}
			})
		}
		if few, many := allocations(6), allocations(10); many > 2*16*few {
			t.Errorf("%s: 16 times the references take %.0f times the allocations", table, many/few)
		}
		q, err := parse.ParseQuery(nestedCTEs(60, table))
		if err != nil {
			t.Fatal(err)
		}
		_, err = compile.Compile(t.Context(), newCatalog(), []compile.Statement{{Query: q}}, compile.Options{})
		if err == nil || !strings.Contains(err.Error(), "more than 10000") {
			t.Errorf("%s: 60 nested CTEs: %v", table, err)
		}
	}
}
