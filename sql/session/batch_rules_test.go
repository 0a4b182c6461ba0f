package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// randomTables creates the tables a and b, whose columns have few values, and NULLs.
func randomTables(r *rand.Rand, rows int) (setup string) {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	for _, name := range []string{"a", "b"} {
		values := make([]string, rows)
		for i := range values {
			number := func() string {
				return pick("null", fmt.Sprint(r.IntN(9)), fmt.Sprint(r.IntN(9)-4), fmt.Sprint(r.IntN(30)))
			}
			values[i] = fmt.Sprintf("(%d, %s, %s, %s, %s, %s, %s)", i, pick("null", "0", "0", "1"), number(), number(),
				pick(number(), number(), "'NaN'::float8", "'-0'::float8", "'-Infinity'::float8"), pick(number(), "1.0", "1.00", "2.5"), pick("null", "''", "'a'", "'ab'", "'é'"))
		}
		setup += fmt.Sprintf("CREATE TABLE %[1]s (id int, k int, x int, y bigint, f float8, n numeric, s text); INSERT INTO %[1]s VALUES %s;",
			name, strings.Join(values, ", "))
	}
	return setup
}

// sameRows checks that two queries, each in its session, have the same rows in any order, and returns their number.
func sameRows(t *testing.T, s *Session, query string, reference *Session, referenceQuery string) int {
	t.Helper()
	got, err := s.ask(t, query)
	want, wantErr := reference.ask(t, referenceQuery)
	slices.Sort(got)
	slices.Sort(want)
	if err != nil || wantErr != nil || !slices.Equal(got, want) {
		t.Fatalf("%s\n%v, %v: %s", query, err, wantErr, difference(got, want))
	}
	return len(want)
}

// sessionsWith returns a session with broadcast joins, one with partitioned joins, and one without optional rules.
func sessionsWith(t *testing.T, setup string) (all [3]*Session) {
	t.Helper()
	for i := range all {
		all[i] = &Session{Options: Options{Parallelism: 2}}
		if _, err := all[i].ask(t, setup); err != nil {
			t.Fatal(err)
		}
	}
	all[1].testing.broadcast, all[2].testing.plain = -1, true
	return all
}

// TestNonEquiJoins compares range joins and null-safe joins with joins that cannot see through their conditions.
func TestNonEquiJoins(t *testing.T) {
	r := rand.New(rand.NewPCG(37, 1))
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	sessions := sessionsWith(t, randomTables(r, 200)) // A join builds its index only after some thousand pairs.
	condition := func() string {
		op, column := pick(" < ", " <= ", " > ", " >= ", " < ", " > ", " IS NOT DISTINCT FROM "), pick("x", "y", "f", "n", "s")
		return pick("a."+column+op+"b."+column, "b."+column+op+"a."+column, "a.x"+op+"b.y", "a.x BETWEEN b.x AND b.y", "b.y BETWEEN a.x AND a.x + 3",
			"a.y"+op+"b.x - 2", "b.x <> 0 AND a.x"+op+"20 / b.x", "a.x <> 0 AND 20 / a.x"+op+"b.x", "a.x <> b.x AND a.y"+op+"1 / (b.x - a.x)", "a.f"+op+"b.n")
	}
	const queries = 150
	withRows := 0
	for i := range queries {
		key, on := pick("", "a.k = b.k AND "), condition()+pick("", " AND "+condition(), " AND "+condition()+" AND "+condition())
		query := pick("SELECT a.id, b.id FROM a "+pick("", "", "LEFT", "RIGHT", "FULL")+" JOIN b ON %s", "SELECT a.id, b.s FROM a, b WHERE %s",
			"SELECT id FROM a WHERE "+pick("", "NOT")+" EXISTS (SELECT 1 FROM b WHERE %s)")
		if strings.Contains(query, "EXISTS") && strings.Contains(on, "/") {
			continue // The conditions of a correlated subquery are evaluated in any order.
		}
		opaque := key + "CASE WHEN " + on + " THEN 1 END = 1"
		withRows += min(sameRows(t, sessions[i%2], fmt.Sprintf(query, key+on), sessions[2], fmt.Sprintf(query, opaque)), 1)
	}
	if withRows < queries/2 {
		t.Errorf("only %d of %d queries had rows", withRows, queries)
	}
}

// TestPreaggregatedSets compares grouping sets with the same queries when the optional rules are off.
func TestPreaggregatedSets(t *testing.T) {
	sessions := sessionsWith(t, randomTables(rand.New(rand.NewPCG(37, 2)), 70))
	for _, sets := range []string{"ROLLUP (k, s)", "CUBE (k, s)", "GROUPING SETS ((k), (s), (k))", "GROUPING SETS ((), (k, s), ())", "ROLLUP ((k, s))"} {
		for _, where := range []string{"true", "id < 0", "x IS NULL"} {
			query := `SELECT k, s, grouping(k, s), count(*), count(x), sum(x), sum(y), round(sum(n), 2), sum(f), avg(x), round(avg(n), 9), avg(y::float8),
				min(s), max(f + 0), bool_or(x > 3), count(*) FILTER (WHERE x > 0 AND y > 0), avg(10 / x) FILTER (WHERE x <> 0),
				bit_xor(x), round(stddev(y + 1e6)::numeric, 5), round((var_pop(x) FILTER (WHERE y > 0))::numeric, 9), round(covar_samp(x, y)::numeric, 9)
				FROM a WHERE ` + where + " GROUP BY " + sets
			sameRows(t, sessions[0], query, sessions[2], query)
		}
	}
}

// TestSlidingFrames compares aggregates over frames that do not begin with the partition with correlated subqueries.
func TestSlidingFrames(t *testing.T) {
	sessions := sessionsWith(t, randomTables(rand.New(rand.NewPCG(37, 3)), 40))
	for _, bounds := range [][2]int{{-3, 0}, {-1, 1}, {2, 5}, {-9, -4}, {0, 0}, {0, 100}, {3, 2}} {
		bound := func(n int) string {
			return map[bool]string{true: fmt.Sprint(-n, " PRECEDING"), false: fmt.Sprint(n, " FOLLOWING")}[n < 0]
		}
		for _, call := range []string{"sum(x)", "count(y)", "min(s)", "string_agg(s, ','%s)"} {
			const rows = "WITH t AS (SELECT *, row_number() OVER (PARTITION BY id % 2 ORDER BY id) AS r FROM a) SELECT id, "
			frame := strings.Replace(call, "%s", "", 1) + " OVER (PARTITION BY id % 2 ORDER BY r ROWS BETWEEN " + bound(bounds[0]) + " AND " + bound(bounds[1]) + ")"
			subquery := fmt.Sprintf("(SELECT %s FROM t u WHERE u.id %% 2 = t.id %% 2 AND u.r - t.r BETWEEN %d AND %d)",
				strings.Replace(call, "%s", " ORDER BY r", 1), bounds[0], bounds[1])
			sameRows(t, sessions[0], rows+frame+" FROM t", sessions[0], rows+subquery+" FROM t")
		}
	}
}
