package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestJoinRules compares random chains of joins, with predicates that do and do not reject NULLs, with the same queries
// when the optional rules are off.
func TestJoinRules(t *testing.T) {
	r := rand.New(rand.NewPCG(31, 4))
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	tables := []string{"a", "b", "c"}
	var setup string
	for _, name := range tables {
		var rows []string
		for range 9 {
			rows = append(rows, fmt.Sprintf("(%s, %s)", pick("null", "1", "2", "3", "4", "5"), pick("null", "1", "2", "3")))
		}
		setup += fmt.Sprintf("CREATE TABLE %s (k int, v int); INSERT INTO %s VALUES %s;", name, name, strings.Join(rows, ", "))
	}
	predicate := func(visible int) string {
		column := func() string { return pick(tables[:visible]...) + pick(".k", ".k", ".v") }
		x, y := column(), column()
		return pick(x+" > 1", "3 >= "+x, x+" IN (1, 2, null)", x+" IS NULL", x+" IS NOT NULL", "coalesce("+x+", 2) = 1 + 1", "NOT "+x+" = 2",
			"("+x+" = 2 OR "+y+" > 2)", x+" IS DISTINCT FROM 3", "greatest("+x+", "+y+") > 1", "2 IN ("+x+", "+y+")",
			"CASE WHEN "+x+" IS NULL THEN 1 = 1 ELSE "+y+" > 1 END", x+" <= "+y)
	}
	optimized, plain := Session{Options: Options{Parallelism: 1}}, Session{Options: Options{Parallelism: 1}}
	plain.testing.plain = true
	for _, s := range []*Session{&optimized, &plain} {
		if _, err := s.ask(t, setup); err != nil {
			t.Fatal(err)
		}
	}
	const queries = 300
	withRows := 0
	for range queries {
		query := "SELECT * FROM a"
		for i := 1; i < len(tables); i++ {
			query += fmt.Sprintf(" %s JOIN %s ON %s.k = %s.k", pick("", "LEFT", "RIGHT", "FULL"), tables[i], pick(tables[:i]...), tables[i])
			query += pick("", " AND "+predicate(i+1))
		}
		query += " WHERE " + predicate(3) + pick("", "", " AND "+predicate(3), " AND NOT EXISTS (SELECT 1 FROM a x WHERE x.k = b.k AND x.k > 2)")
		got, err := optimized.ask(t, query)
		want, plainErr := plain.ask(t, query)
		slices.Sort(got)
		slices.Sort(want)
		if err != nil || plainErr != nil || !slices.Equal(got, want) {
			t.Fatalf("%s\n%s\n%v, %v: %s", setup, query, err, plainErr, difference(got, want))
		}
		withRows += min(len(want), 1)
	}
	if withRows < queries/2 {
		t.Errorf("only %d of %d queries had rows", withRows, queries)
	}
}
