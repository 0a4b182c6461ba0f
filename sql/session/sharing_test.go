package session

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/sql/parse"
)

// TestSharedResults checks that a CTE that is evaluated once gives each of its references the rows that the reference
// gets alone. The references read different columns, in different orders.
func TestSharedResults(t *testing.T) {
	t.Chdir("testdata")
	const orders, people = "'orders.jsonl' o", "'people.csv' p"
	ctes := []string{
		"SELECT id AS a, person AS b, id % 7 AS c, length(note) AS d FROM " + orders,
		"SELECT person AS a, count(*) AS b, max(id) FILTER (WHERE note IS NULL) AS c, count(DISTINCT note) AS d FROM " + orders +
			" WHERE id > 3 GROUP BY person",
		"SELECT o.id AS a, p.age AS b, length(o.note) AS c, length(p.city) AS d FROM " + orders + " LEFT JOIN " + people +
			" ON o.person = p.id AND p.age > o.id % 90",
		"SELECT o.id AS a, p.age AS b, o.id AS c, p.id + o.id AS d FROM " + orders + " FULL JOIN " + people + " ON o.person = p.id",
		"SELECT id AS a, id AS b, age AS c, 1 AS d FROM " + people + " UNION ALL SELECT id, person, person, length(note) FROM " + orders,
		"SELECT id AS a, age AS b, length(city) AS c, length(name) AS d FROM " + people +
			" WHERE id IN (SELECT person FROM " + orders + ")",
		"SELECT id AS a, n AS b, age AS c, length(city) AS d FROM (SELECT *, row_number() OVER (PARTITION BY city ORDER BY id) AS n FROM " +
			people + ") r WHERE n < 4",
		"SELECT x + x AS a, x AS b, y * y AS c, x + y AS d FROM (SELECT id + 1 AS x, age + 1 AS y FROM " + people + ") e",
		"SELECT age % 3 AS a, id % 2 AS b, count(*) AS c, min(id) AS d FROM " + people + " GROUP BY ROLLUP (age % 3, id % 2)",
		"SELECT id AS a, i AS b, age AS c, length(name) AS d FROM " + people + ", generate_series(1, id % 3) g (i)",
	}
	references := [][]string{
		{"SELECT a, b FROM c", "SELECT d, c FROM c"},
		{"SELECT c, count(*) FROM c GROUP BY c", "SELECT b, b FROM c", "SELECT a + d, a FROM c"},
		{"SELECT a, d FROM c", "SELECT a, d FROM c", "SELECT count(*), 0 FROM c"},
	}
	rows := func(text string, streaming bool) ([]string, error) {
		if streaming {
			return added(t, text, Session{Options: Options{Parallelism: 2}})
		}
		return ask(t, text, Session{Options: Options{Parallelism: 2}})
	}
	shared := 0
	for _, cte := range ctes {
		with := "WITH c AS (" + cte + ") "
		for _, branches := range references {
			var want, tagged []string
			for i, branch := range branches {
				tagged = append(tagged, fmt.Sprintf("SELECT %d, * FROM (%s) b (x, y)", i, branch))
				alone, err := rows(with+tagged[i], false)
				if err != nil || len(alone) == 0 {
					t.Fatalf("%s: %d rows, %v", with+branch, len(alone), err)
				}
				want = append(want, alone...)
			}
			slices.Sort(want)
			text := with + strings.Join(tagged, " UNION ALL ")
			for _, streaming := range []bool{false, true} {
				got, err := rows(text, streaming)
				if streaming && strings.Contains(cte, "p.age > o.id") { // An outer join of streams supports only equalities.
					continue
				}
				slices.Sort(got)
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("%s\nas a stream: %t: %v %s", text, streaming, err, difference(got, want))
				}
			}
			if plan, _ := rows("EXPLAIN "+text, false); strings.Contains(strings.Join(plan, "\n"), "Reused @1") {
				shared++
			}
		}
	}
	if all := len(ctes) * len(references); shared < all*3/4 {
		t.Errorf("only %d of %d plans share an operator", shared, all)
	}
}

// All references to a CTE see the same values of a volatile function, however the optimizer has merged projections.
func TestSharedVolatile(t *testing.T) {
	got, err := ask(t, `WITH c AS (SELECT n + n AS n, random() AS r FROM (SELECT n + 1 AS n FROM generate_series(1, 1000) g (n)) s)
		SELECT count(*), count(DISTINCT r) FROM (SELECT r FROM c UNION ALL SELECT r + 0 * n FROM c UNION ALL SELECT r + 0 * n FROM c) u`,
		Session{})
	if err != nil || !slices.Equal(got, []string{"3000|1000"}) {
		t.Errorf("got %v, %v, want 3000|1000", got, err)
	}
	t.Chdir("testdata")
	for _, query := range []string{
		"WITH c AS (SELECT random() AS r) SELECT a.r = b.r FROM c a, c b",
		"WITH c AS (SELECT id, random() AS r FROM 'people.csv') SELECT bool_and(a.r = b.r) FROM c a JOIN c b ON a.id = b.id",
		"WITH c AS (SELECT id, random() AS r FROM 'people.csv') SELECT bool_and(a.r = b.r) FROM c a JOIN c b ON a.id = b.id WHERE a.id > 3",
		"WITH c AS (SELECT id FROM 'people.csv' WHERE random() < 0.5) SELECT count(*) = 0 FROM c WHERE id NOT IN (SELECT id FROM c)",
		"WITH c AS (SELECT random() AS r FROM 'people.csv') SELECT count(*) = 1 FROM c WHERE r = (SELECT max(r) FROM c)",
	} {
		if got, err := ask(t, query, Session{}); err != nil || !slices.Equal(got, []string{"true"}) {
			t.Errorf("%s: got %v, %v, want true\n%s", query, got, err, explained(t, &Session{}, "EXPLAIN "+query))
		}
	}
}

// An expression is computed once for all references, but not for rows that a CASE keeps from it.
func TestSharedExpressions(t *testing.T) {
	const with = "WITH c AS (SELECT n, md5(n::text) AS h FROM generate_series(0, 3) g (n)) "
	const query = with + `SELECT sum(x), count(h) FROM (SELECT CASE WHEN n > 0 THEN 6 / n END, h FROM c
		UNION ALL SELECT CASE WHEN n > 1 THEN 6 / n END, upper(h) FROM c) u (x, h)`
	if got := explained(t, &Session{}, query); got != "16|8" {
		t.Errorf("got %s, want 16|8", got)
	}
	if plan := explained(t, &Session{}, "EXPLAIN "+query); strings.Count(plan, "md5(") != 1 {
		t.Errorf("md5 is not computed once:\n%s", plan)
	}
}

// The references to a CTE use the value of a subquery that reads the same CTE, and so have to wait for it.
func TestSharedWithSubquery(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	q, err := parse.ParseQuery(`WITH c AS (SELECT n % 3 AS k, sum(n) AS v FROM generate_series(1, 6) g (n) GROUP BY 1),
		m AS (SELECT v + (SELECT max(v + 1) FROM c) AS v FROM c)
		SELECT sum(v) FROM (SELECT v FROM m UNION ALL SELECT 2 * v FROM m) u`)
	if err != nil {
		t.Fatal(err)
	}
	out := &rows{}
	if err := new(Session).Run(ctx, q, out); err != nil || !slices.Equal(out.got, []string{"153"}) {
		t.Errorf("got %v, %v, want 153", out.got, err)
	}
}
