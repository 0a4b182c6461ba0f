package database

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// seeds returns a range of seeds, whose length is that of a variable if it is set. WEIR_SEED selects one.
func seeds(variable string, usual uint64) (from, to uint64) {
	if seed, err := strconv.ParseUint(os.Getenv("WEIR_SEED"), 10, 64); err == nil {
		return seed, seed + 1
	} else if n, err := strconv.ParseUint(os.Getenv(variable), 10, 64); err == nil {
		return 0, n
	}
	return 0, usual
}

// generator makes queries and changes over relations that all have the integer columns a, b and c.
type generator struct{ *rand.Rand }

func (g generator) choose(all ...string) string { return all[g.IntN(len(all))] }

func (g generator) value() string { return g.choose("0", "1", "2", "3", "4", "5", "NULL") }

func (g generator) query(relations []string, depth int) string {
	from := func() string {
		if depth > 0 && g.IntN(3) == 0 {
			return "(" + g.query(relations, depth-1) + ")"
		}
		return g.choose(relations...)
	}
	column := func() string { return g.choose("a", "b", "c") }
	aggregate := func() string {
		return g.choose("count(*)", "sum(c)", "min(b)", "max(c)", "count(DISTINCT b)", "sum(b) FILTER (WHERE c > 1)", "round(avg(c))") + "::int"
	}
	order := "ORDER BY " + column() + g.choose("", " DESC") + ", a, b, c"
	switch g.IntN(20) {
	case 0:
		return fmt.Sprintf("SELECT a, b + 1 AS b, coalesce(c, 0) AS c FROM %s x WHERE %s %s %s", from(), column(), g.choose("<", ">", "<>"), g.value())
	case 1, 2:
		return fmt.Sprintf("SELECT %[1]s AS a, %[2]s AS b, %[3]s AS c FROM %[4]s x GROUP BY x.%[1]s%[5]s", column(), aggregate(), aggregate(), from(),
			g.choose("", " HAVING count(*) > 1"))
	case 3:
		return fmt.Sprintf("SELECT %s AS a, %s AS b, %s AS c FROM %s x", aggregate(), aggregate(), aggregate(), from())
	case 4, 5, 6:
		return fmt.Sprintf("SELECT x.a, y.%s AS b, x.c FROM %s x %s JOIN %s y ON x.%s = y.%s%s", column(), from(), g.choose("", "LEFT", "RIGHT", "FULL"),
			from(), column(), column(), g.choose("", " AND x.b < y.c"))
	case 7:
		return fmt.Sprintf("SELECT * FROM %s x WHERE %s EXISTS (SELECT 1 FROM %s y WHERE y.%s = x.%s)", from(), g.choose("", "NOT"), from(), column(), column())
	case 8:
		return fmt.Sprintf("SELECT * FROM %s x WHERE %s %s IN (SELECT %s FROM %s y)", from(), column(), g.choose("", "NOT"), column(), from())
	case 9:
		return fmt.Sprintf("SELECT * FROM %s x %s SELECT * FROM %s y", from(), g.choose("UNION", "UNION ALL", "EXCEPT", "EXCEPT ALL", "INTERSECT"), from())
	case 10:
		return fmt.Sprintf("SELECT * FROM %s x %s LIMIT 3", from(), order)
	case 11:
		return fmt.Sprintf("SELECT a, b, n::int AS c FROM (SELECT *, %s() OVER (PARTITION BY a %s) AS n FROM %s x) y WHERE n <= %d",
			g.choose("row_number", "rank"), order, from(), 1+g.IntN(2))
	case 12:
		return fmt.Sprintf("SELECT DISTINCT a, b / 2 AS b, (c * 0.5)::int AS c FROM %s x", from())
	case 13:
		return fmt.Sprintf("SELECT a, b, count(*)::int AS c FROM %s x GROUP BY ROLLUP (a, b)", from())
	case 14:
		return fmt.Sprintf("SELECT a, b, (%s OVER (%s %s %s))::int AS c FROM %s x", g.choose("sum(c)", "lag(c)", "lead(b, 2)", "count(*)", "last_value(c)"),
			g.choose("", "PARTITION BY a"), order, g.choose("", "ROWS BETWEEN 1 PRECEDING AND UNBOUNDED FOLLOWING"), from())
	case 15:
		return fmt.Sprintf("SELECT x.a, y.b, y.c FROM %s x ASOF %s JOIN %s y ON %sx.%s %s y.b", from(), g.choose("", "LEFT"), from(),
			g.choose("", "x.a = y.a AND "), column(), g.choose("<", "<=", ">", ">="))
	case 17, 18: // The order of a subquery decides these.
		return fmt.Sprintf(g.choose("SELECT * FROM (%s) s LIMIT 3", "WITH s AS (%s) SELECT * FROM s WHERE b > 0 LIMIT 2 OFFSET 1",
			"SELECT a, (array_agg(b))[1] AS b, right(string_agg(abs(c)::text, ''), 3)::int AS c FROM (%s) s GROUP BY a",
			"SELECT a, b, (row_number() OVER ())::int AS c FROM (%s) s", "SELECT a, b, lag(c) OVER () AS c FROM (%s) s"),
			fmt.Sprintf("SELECT * FROM %s x %s%s", from(), order, g.choose("", " LIMIT 5")))
	case 16: // These fail on rows that no committed state has.
		return g.choose(
			fmt.Sprintf("SELECT a, b, (SELECT 60 / count(*) FROM (SELECT 1 FROM %s y UNION ALL SELECT 1) z)::int AS c FROM %s x", from(), from()),
			fmt.Sprintf("SELECT x.a, x.b, (60 / (1 + x.n - y.n))::int AS c FROM (SELECT a, max(b) AS b, count(*) AS n FROM %[1]s p GROUP BY a) x "+
				"JOIN (SELECT a, sum(1) AS n FROM %[1]s q GROUP BY a) y ON x.a = y.a", from()),
			fmt.Sprintf("SELECT x.a, sum(60 / (1 + x.n - y.n))::int AS b, 0 AS c FROM (SELECT a, count(*) AS n FROM %[1]s p GROUP BY a) x "+
				"JOIN (SELECT a, sum(1) AS n FROM %[1]s q GROUP BY a) y ON x.a = y.a AND 9 / (y.n - x.n + 2) > 0 GROUP BY x.a", from()),
			fmt.Sprintf("SELECT a, b, (SELECT c FROM keyed k WHERE k.a = x.b) AS c FROM %s x", from()))
	}
	return fmt.Sprintf("SELECT a, b, (SELECT max(c) FROM %s y WHERE y.a = x.a) AS c FROM %s x", from(), from())
}

func (g generator) change() string {
	target := g.choose("keyed", "bag")
	switch g.IntN(6) {
	case 0:
		return fmt.Sprintf("UPDATE %s SET b = %s, c = c + 1 WHERE %s = %s", target, g.value(), g.choose("a", "b"), g.value())
	case 1:
		return fmt.Sprintf("DELETE FROM %s WHERE %s %s %s", target, g.choose("a", "b", "c"), g.choose("=", "=", ">"), g.value())
	}
	var rows []string
	for range 1 + g.IntN(4) {
		rows = append(rows, fmt.Sprintf("(%d, %s, %s)", g.IntN(7), g.value(), g.value()))
	}
	return fmt.Sprintf("INSERT INTO %s VALUES %s ON CONFLICT DO NOTHING", target, strings.Join(rows, ", "))
}

// Views over tables and over each other must equal their queries, through changes, replacements and restarts.
func TestRandomViews(t *testing.T) {
	for seed, end := seeds("WEIR_RANDOM_VIEWS", 12); seed < end; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { testRandomViews(t, generator{rand.New(rand.NewPCG(seed, 38))}) })
	}
}

func testRandomViews(t *testing.T, g generator) {
	s := newTestServer(t, inMemory(t), func(o *Options) {
		o.testing.checkpointInterval, o.testing.sliceBytes = []time.Duration{time.Millisecond, time.Hour}[g.IntN(2)], 100
	})
	c, relations, queries := s.connect(), []string{"keyed", "bag"}, map[string]string{}
	c.exec("CREATE TABLE keyed (a int PRIMARY KEY, b int, c int); CREATE TABLE bag (a int, b int, c int)")
	var history []string
	defer func() {
		if t.Failed() {
			t.Log(strings.Join(history, ";\n"))
		}
	}()
	exec := func(text string) { history = append(history, text); c.exec(text) }
	define := func(i int) {
		queries[relations[i]] = g.query(relations[:i], 1)
		exec(fmt.Sprintf("SET parallelism = %d; CREATE OR REPLACE MATERIALIZED VIEW %s AS %s", 1+g.IntN(2), relations[i], queries[relations[i]]))
	}
	for range 30 {
		switch n := g.IntN(12); {
		case n < 3 && len(relations) < 8:
			relations = append(relations, fmt.Sprint("v", len(relations)))
			define(len(relations) - 1)
		case n == 3 && len(relations) > 2:
			define(2 + g.IntN(len(relations)-2))
		case n == 4:
			history, c = append(history, "-- restart"), s.restart()
		default:
			exec(g.change() + "; " + g.change())
		}
		for _, view := range relations[2:] {
			want := c.exec(queries[view])
			slices.Sort(want)
			c.want("TABLE "+view, want...)
		}
	}
}
