package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/vector/vectortest"
)

// joins is a query over three to five tables, with joins of all kinds between any two of them.
func (g *generator) joins() string {
	f := g.table()
	all := []from{f}
	for range 2 + g.IntN(3) {
		t := g.table()
		key := func(of from) string { return of.columns[g.IntN(2)].name }
		on := key(all[g.IntN(len(all))]) + " = " + key(t)
		f.columns = append(f.columns, t.columns...)
		switch g.IntN(8) {
		case 0:
			on += " AND " + key(all[g.IntN(len(all))]) + " = " + key(t)
		case 1:
			on += " AND " + g.condition(f.columns, 0)
		case 2:
			on = key(all[0]) + " + " + key(all[len(all)-1]) + " = " + key(t)
		case 3:
			kind := t.columns[len(t.columns)-1].kind
			on += " AND " + g.value(all[0].columns, kind, 0) + " = " + g.value(t.columns, kind, 0)
		}
		f.text += fmt.Sprintf(" %s JOIN %s ON %s", []string{"", "", "", "", "", "LEFT", "LEFT", "RIGHT", "FULL"}[g.IntN(9)], t.text, on)
		all = append(all, t)
	}
	pick := func() string { return f.columns[g.IntN(len(f.columns))].name }
	where := []string{"true", g.condition(f.columns, 1), fmt.Sprintf("%s AND %s OR %s AND %s", g.condition(all[0].columns, 0), g.condition(all[1].columns, 0),
		g.condition(all[0].columns, 0), g.condition(all[1].columns, 0)), g.asking(f.columns, "integer", all[1].columns[0].name, 0)}[g.IntN(4)]
	return fmt.Sprintf("SELECT %s, %s, count(*) FROM %s WHERE %s GROUP BY 1, 2", pick(), pick(), f.text, where)
}

// TestStages checks that joins return the same rows as written, reordered with broadcasts, and partitioned.
func TestStages(t *testing.T) {
	vectortest.Poison(t)
	const seed = 2112
	some := 0
	for n := range uint64(12) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, n))}
		sessions := []*Session{{Options: Options{Parallelism: 1}}, {Options: Options{Parallelism: 2}}, {Options: Options{Parallelism: 1}}}
		sessions[0].testing.plain, sessions[2].testing.broadcast = true, []int64{1, 400, 1000}[n%3]
		sessions[2].testing.disk = n%2 == 0
		setup := strings.Join(g.setup(), "; ")
		for _, s := range sessions {
			if _, err := s.ask(t, setup); err != nil {
				t.Fatalf("seed %d, %d: %s\n%v", seed, n, setup, err)
			}
		}
		for range 15 {
			query := g.joins()
			var want []string
			for i, s := range sessions {
				got, err := s.ask(t, query)
				slices.Sort(got)
				if i == 0 {
					want, some = got, some+min(len(got), 1)
				}
				if err != nil || !slices.Equal(got, want) {
					t.Fatalf("seed %d, %d: %s;\n%s\nin session %d: %v %s", seed, n, setup, query, i, err, difference(got, want))
				}
			}
		}
	}
	if some < 50 {
		t.Errorf("only %d queries had rows", some)
	}
}

// TestSifted compares conditions that the reader of Parquet applies with the same over a table in memory. Some columns have dictionaries, and all have NULLs.
func TestSifted(t *testing.T) {
	const rows = `SELECT n AS id, nullif(n % 50, 7) AS few, nullif(n * 7919 % 100003, 5) AS many, nullif((n % 300)::text, '9') AS word, (nullif(n % 1000, 3) / 4.0)::numeric(9,2) AS price,
		CASE WHEN n % 11 > 0 THEN n::text || ' green ' || n % 7 END AS note FROM generate_series(1, 20000) g (n)`
	s := &Session{Options: Options{Parallelism: 2}}
	if _, err := s.ask(t, fmt.Sprintf(`CREATE TABLE memory AS %s; CREATE TABLE file (id integer, few integer, many integer, word text, price numeric(9,2), note text)
		WITH (connector = 'file', path = '%[2]s', format = 'parquet'); INSERT INTO file TABLE memory; CREATE VIEW files AS SELECT * FROM '%[2]s'`, rows, t.TempDir())); err != nil {
		t.Fatal(err)
	}
	for _, where := range []string{
		"few = 3", "few IS NULL", "few <> 0 AND 100 / few > 10", "100 / few > 10", "many < 500 AND word LIKE '1%'", "price > 249.5", "price * 2 - few <= 0.125",
		"few < many AND word IN ('1', '22', NULL)", "NOT (few > 5 OR price IS NULL)", "note LIKE '%9 green%3'", "id = 4097 AND few > 0", "few > 100 AND 1 / (id - id) = 0",
		"many IN (SELECT id FROM memory WHERE few = 1)", "NOT EXISTS (SELECT 1 FROM memory m WHERE m.word = t.word AND m.id < 100)", "(word, few) IN (SELECT word, few FROM memory WHERE id < 9)",
		"id IN (SELECT id + 19999 FROM memory)", "id IN (SELECT 2 - id FROM memory)", "id IN (SELECT id FROM memory WHERE id < 0)", "id >= (SELECT max(id) FROM memory)",
	} {
		const query = "SELECT count(*), sum(id), count(word), sum(price), max(note) FROM %s t WHERE %s"
		want, wanted := s.ask(t, fmt.Sprintf(query, "memory", where))
		got, err := s.ask(t, fmt.Sprintf(query, "files ", where))
		if !slices.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wanted) || wanted != nil && where != "100 / few > 10" {
			t.Errorf("%s: %q, %v; want %q, %v", where, got, err, want, wanted)
		}
	}
}
