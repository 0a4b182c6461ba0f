package session

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// generator makes random queries over random tables, whose rows do not depend on chance: what both PostgreSQL and DuckDB would give.
type generator struct {
	*rand.Rand
	tables []randomTable
	names  int
}

type randomTable struct {
	name    string
	columns []randomColumn
}

type randomColumn struct{ name, kind string }

var randomKinds = []string{"integer", "bigint", "numeric(8,2)", "text", "boolean", "date", "timestamp", "double precision"}

// setup is SQL that creates the tables with their rows. The column id has each value once.
func (g *generator) setup() (statements []string) {
	for i := range 2 + g.IntN(2) {
		t := randomTable{name: fmt.Sprintf("t%d", i), columns: []randomColumn{{"id", "integer"}, {"k", "integer"}}}
		for j := range 2 + g.IntN(4) {
			t.columns = append(t.columns, randomColumn{fmt.Sprintf("c%d", j), randomKinds[g.IntN(len(randomKinds))]})
		}
		var columns, rows []string
		for _, c := range t.columns {
			columns = append(columns, c.name+" "+c.kind)
		}
		for id := range g.IntN(30) {
			row := []string{fmt.Sprint(id)}
			for _, c := range t.columns[1:] {
				row = append(row, g.literal(c.kind))
				if g.IntN(6) == 0 {
					row[len(row)-1] = "NULL"
				}
			}
			rows = append(rows, "("+strings.Join(row, ", ")+")")
		}
		statements = append(statements, fmt.Sprintf("CREATE TABLE %s (%s)", t.name, strings.Join(columns, ", ")))
		if rows != nil {
			statements = append(statements, fmt.Sprintf("INSERT INTO %s VALUES %s", t.name, strings.Join(rows, ", ")))
		}
		g.tables = append(g.tables, t)
	}
	return statements
}

func (g *generator) literal(kind string) string {
	switch kind {
	case "integer", "bigint":
		return fmt.Sprint(g.IntN(12) - 3)
	case "numeric(8,2)":
		return fmt.Sprintf("%d.%02d", g.IntN(9), g.IntN(4)*25)
	case "double precision":
		return fmt.Sprintf("%d.5::double precision", g.IntN(9))
	case "text":
		return []string{"'a'", "'b'", "'ab'", "'B'", "''", "'a%b'", "'c d'"}[g.IntN(7)]
	case "boolean":
		return []string{"true", "false"}[g.IntN(2)]
	case "date":
		return fmt.Sprintf("DATE '2024-0%d-1%d'", 1+g.IntN(3), g.IntN(10))
	}
	return fmt.Sprintf("TIMESTAMP '2024-01-0%d 1%d:30:00'", 1+g.IntN(9), g.IntN(10))
}

// from is a table with another name, whose columns are named by it.
type from struct {
	text    string
	columns []randomColumn
}

func (g *generator) table() from {
	t := g.tables[g.IntN(len(g.tables))]
	g.names++
	name := fmt.Sprintf("x%d", g.names)
	f := from{text: t.name + " AS " + name}
	for _, c := range t.columns {
		f.columns = append(f.columns, randomColumn{name + "." + c.name, c.kind})
	}
	return f
}

// value is an expression of a kind.
func (g *generator) value(of []randomColumn, kind string, depth int) string {
	var same []string
	for _, c := range of {
		if c.kind == kind {
			same = append(same, c.name)
		}
	}
	if depth <= 0 || g.IntN(3) == 0 {
		if len(same) > 0 && g.IntN(5) > 0 {
			return same[g.IntN(len(same))]
		}
		return g.literal(kind)
	}
	a, b := g.value(of, kind, depth-1), g.value(of, kind, depth-1)
	switch g.IntN(6) {
	case 0:
		return fmt.Sprintf("CASE WHEN %s THEN %s ELSE %s END", g.condition(of, depth-1), a, b)
	case 1:
		return fmt.Sprintf("coalesce(%s, %s)", a, b)
	case 2:
		return fmt.Sprintf("nullif(%s, %s)", a, b)
	}
	switch kind {
	case "integer", "bigint", "numeric(8,2)", "double precision":
		return fmt.Sprintf("(%s %s %s)", a, []string{"+", "-", "*"}[g.IntN(3)], b)
	case "text":
		return []string{fmt.Sprintf("(%s || %s)", a, b), fmt.Sprintf("upper(%s)", a), fmt.Sprintf("substring(%s, 1, 1)", a), fmt.Sprintf("replace(%s, 'a', 'xy')", a),
			fmt.Sprintf("lpad(%s, 3, '-')", a)}[g.IntN(5)]
	case "boolean":
		return g.condition(of, depth-1)
	}
	return a
}

func (g *generator) condition(of []randomColumn, depth int) string {
	kind := randomKinds[g.IntN(len(randomKinds))]
	if len(of) > 0 && g.IntN(4) > 0 {
		kind = of[g.IntN(len(of))].kind
	}
	a := g.value(of, kind, depth-1)
	if depth > 0 {
		switch g.IntN(8) {
		case 0:
			return fmt.Sprintf("(%s AND %s)", g.condition(of, depth-1), g.condition(of, depth-1))
		case 1:
			return fmt.Sprintf("(%s OR %s)", g.condition(of, depth-1), g.condition(of, depth-1))
		case 2:
			return fmt.Sprintf("(NOT %s)", g.condition(of, depth-1))
		case 3:
			return g.asking(of, kind, a, depth-1)
		}
	}
	switch g.IntN(5) {
	case 0:
		return fmt.Sprintf("(%s IS %sNULL)", a, []string{"", "NOT "}[g.IntN(2)])
	case 1:
		return fmt.Sprintf("(%s %sIN (%s, %s))", a, []string{"", "NOT "}[g.IntN(2)], g.value(of, kind, 0), g.literal(kind))
	}
	return fmt.Sprintf("(%s %s %s)", a, []string{"=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM"}[g.IntN(7)], g.value(of, kind, depth-1))
}

// asking is a condition with a query, which may name the columns around it.
func (g *generator) asking(of []randomColumn, kind, a string, depth int) string {
	t := g.table()
	both := append(slices.Clone(of), t.columns...)
	where := g.condition(both, depth)
	if len(of) > 0 && g.IntN(2) == 0 {
		where = fmt.Sprintf("%s = %s AND %s", t.columns[1].name, of[1].name, where)
	}
	switch g.IntN(4) {
	case 0:
		return fmt.Sprintf("(%s %sIN (SELECT %s FROM %s WHERE %s))", a, []string{"", "NOT "}[g.IntN(2)], g.value(t.columns, kind, 0), t.text, where)
	case 1:
		return fmt.Sprintf("((SELECT count(*) FROM %s WHERE %s) > %d)", t.text, where, g.IntN(3))
	case 2:
		return fmt.Sprintf("(%s > (SELECT max(%s) FROM %s WHERE %s))", g.value(of, "integer", 0), t.columns[g.IntN(2)].name, t.text, where)
	}
	return fmt.Sprintf("(%sEXISTS (SELECT 1 FROM %s WHERE %s))", []string{"", "NOT "}[g.IntN(2)], t.text, where)
}

// query is one whose rows may come in any order.
func (g *generator) query() string {
	f := g.table()
	if g.IntN(2) == 0 {
		other := g.table()
		kind := []string{"", "LEFT", "RIGHT", "FULL"}[g.IntN(4)]
		on := fmt.Sprintf("%s = %s", f.columns[1].name, other.columns[g.IntN(2)].name)
		if g.IntN(3) == 0 {
			on += " AND " + g.condition(append(slices.Clone(f.columns), other.columns...), map[bool]int{true: 1}[kind == ""]) // queries stand only in inner ones
		}
		f.text += fmt.Sprintf(" %s JOIN %s ON %s", kind, other.text, on)
		f.columns = append(f.columns, other.columns...)
	}
	where := ""
	if g.IntN(2) == 0 {
		where = " WHERE " + g.condition(f.columns, 2)
	}
	pick := func() randomColumn { return f.columns[g.IntN(len(f.columns))] }
	switch g.IntN(5) {
	case 0: // groups
		keys := []string{pick().name, pick().name}
		by := strings.Join(keys, ", ")
		if g.IntN(3) == 0 {
			by = []string{"ROLLUP", "CUBE"}[g.IntN(2)] + " (" + by + ")"
		}
		having := ""
		if g.IntN(3) == 0 {
			having = " HAVING count(*) > 1"
		}
		return fmt.Sprintf("SELECT %s, count(*), count(DISTINCT %s), min(%s), max(%s) FILTER (WHERE %s), sum(%s) FROM %s%s GROUP BY %s%s", strings.Join(keys, ", "), pick().name,
			f.columns[0].name, f.columns[1].name, g.condition(f.columns, 1), g.value(f.columns, "integer", 1), f.text, where, by, having)
	case 1: // windows
		order := f.columns[0].name
		for _, c := range f.columns[1:] {
			if strings.HasSuffix(c.name, ".id") {
				order += ", " + c.name
			}
		}
		over := fmt.Sprintf("(PARTITION BY %s ORDER BY %s)", pick().name, order)
		frame := fmt.Sprintf("(ORDER BY %s ROWS BETWEEN %d PRECEDING AND %d FOLLOWING)", order, g.IntN(3), g.IntN(3))
		return fmt.Sprintf("SELECT %s, sum(%s) OVER %s, lag(%s) OVER %s, row_number() OVER %s, max(%s) OVER %s, count(*) OVER %s FROM %s%s", order, f.columns[1].name, over, pick().name, over,
			over, f.columns[1].name, frame, frame, f.text, where)
	case 2: // sets
		other := g.table()
		kind := randomKinds[g.IntN(len(randomKinds))]
		return fmt.Sprintf("SELECT %s, %s FROM %s%s %s SELECT %s, %s FROM %s", f.columns[1].name, g.value(f.columns, kind, 1), f.text, where,
			[]string{"UNION", "UNION ALL", "INTERSECT", "INTERSECT ALL", "EXCEPT", "EXCEPT ALL"}[g.IntN(6)], other.columns[1].name, g.value(other.columns, kind, 0), other.text)
	case 3: // a value that a query gives
		t := g.table()
		return fmt.Sprintf("SELECT %s, (SELECT %s(%s) FROM %s WHERE %s) FROM %s%s", pick().name, []string{"count", "min", "sum"}[g.IntN(3)], t.columns[g.IntN(2)].name, t.text,
			g.condition(append(slices.Clone(f.columns), t.columns...), 1), f.text, where)
	}
	distinct := []string{"", "DISTINCT "}[g.IntN(2)]
	return fmt.Sprintf("SELECT %s%s, %s FROM %s%s", distinct, pick().name, g.value(f.columns, randomKinds[g.IntN(len(randomKinds))], 2), f.text, where)
}

// TestGroupsInMemory compares an aggregation that bypasses pre-aggregation, in memory and spilled, with one that cannot
// bypass it because it has a DISTINCT aggregate.
func TestGroupsInMemory(t *testing.T) {
	const query = `SELECT (n * 7919 % 90001)::numeric(9,2) / 4 AS k, CASE WHEN n % 4 > 0 THEN (n % 3)::text END AS t, count(*), sum(n), sum(nullif(n % 5, 0)), min(n::text), max(n / 4.0),
		avg(n::double precision) FILTER (WHERE n % 3 = 0), bool_and(n % 2 = 0), min(100 / (n % 10)) FILTER (WHERE n % 10 > 0) FROM generate_series(1, 120000) g (n) GROUP BY 1, 2`
	disk := Session{Options: Options{Parallelism: 1}}
	disk.testing.disk, disk.Memory = true, 400_000
	want, err := ask(t, strings.Replace(query, "sum(n)", "sum(DISTINCT n)", 1), disk)
	slices.Sort(want)
	if err != nil || len(want) < 100_000 {
		t.Fatal(len(want), err)
	}
	for _, s := range []Session{{Options: Options{Parallelism: 2}}, disk} {
		got, err := ask(t, query, s)
		slices.Sort(got)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%d groups, %d wanted: %v %s", len(got), len(want), err, difference(got, want))
		}
	}
}

// TestJoinsInParts joins more rows than fit in memory, of which many have one key, and expects the result of a join in memory.
func TestJoinsInParts(t *testing.T) {
	const tables = `WITH a AS (SELECT CASE WHEN n % 5 = 0 THEN 7 ELSE nullif(n, 11) END AS k, repeat('x', n % 90) AS pad FROM generate_series(1, 60000) g (n)),
		b AS (SELECT 3 * n - 2 AS k, n FROM generate_series(1, 30000) g (n)) `
	for _, query := range []string{
		"SELECT count(*), count(a.k), sum(n), sum(length(pad)) FROM a FULL JOIN b ON a.k = b.k",
		"SELECT count(*), sum(n), sum(length(pad)) FROM a LEFT JOIN b ON a.k = b.k AND length(pad) > n % 70",
		"SELECT count(*), sum(n) FROM b WHERE NOT EXISTS (SELECT 1 FROM a WHERE a.k = b.k)",
	} {
		want, err := ask(t, tables+query, Session{})
		if err != nil {
			t.Fatal(err)
		}
		for _, broadcast := range []int64{1, 1 << 30} { // a partitioned join, and a broadcast join whose build side is spilled
			s := Session{Options: Options{Parallelism: 2, Memory: 200_000}}
			s.testing.disk, s.testing.broadcast = true, broadcast
			if got, err := ask(t, tables+query, s); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: %v %v, want %v", query, got, err, want)
			}
		}
	}
}

// randomSeed returns WEIR_SEED, which make properties sets to a new number, or else the test's fixed seed.
func randomSeed(t *testing.T, fixed uint64) uint64 {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("WEIR_SEED"), fmt.Sprint(fixed)), 10, 64)
	if err != nil {
		t.Fatalf("WEIR_SEED: %v", err)
	}
	t.Logf("WEIR_SEED=%d", seed)
	return seed
}

// TestRandom expects random queries to return the same rows with one task and with two, with the optimizer's rules and
// without, in memory and on disk. Queries that fail alike everywhere, or return no rows, do not count as compared.
func TestRandom(t *testing.T) {
	seed, rounds := randomSeed(t, 21), uint64(8)
	if os.Getenv("WEIR_SEED") != "" {
		rounds = 100
	}
	var compared, empty, failed uint64
	for n := range rounds {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, n))}
		plain := Session{Options: Options{Parallelism: 2}}
		plain.testing.plain = true
		disk := Session{Options: Options{Parallelism: 1}}
		disk.testing.disk, disk.testing.broadcast = true, []int64{0, 1, 300, 900}[n%4]
		sessions := []*Session{{Options: Options{Parallelism: 1}}, {Options: Options{Parallelism: 2}}, &plain, &disk}
		setup := strings.Join(g.setup(), "; ")
		for _, s := range sessions {
			if _, err := s.ask(t, setup); err != nil {
				t.Fatalf("seed %d, %d: %s\n%v", seed, n, setup, err)
			}
		}
		for range 10 {
			query := g.query()
			var first []string
			var firstErr error
			for i, s := range sessions {
				got, err := s.ask(t, query)
				if err != nil {
					got = []string{err.Error()} // such as a number that is out of range
				}
				slices.Sort(got)
				if i == 0 {
					first, firstErr = got, err
				} else if !slices.Equal(got, first) {
					t.Fatalf("seed %d, %d: %s;\n%s\nin session %d: %s", seed, n, setup, query, i, difference(got, first))
				}
			}
			switch {
			case firstErr != nil:
				failed++
			case len(first) == 0:
				empty++
			default:
				compared++
			}
		}
	}
	t.Logf("%d queries returned the same rows, %d no rows, and %d the same error", compared, empty, failed)
	if compared < 6*rounds || failed > rounds {
		t.Error("too few results were compared: want rows from 60 % of the queries, and errors from at most 10 %")
	}
}
