package database

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestLookupsEqualPlannedQueries runs each statement with parameters, and with the same values as literals.
func TestLookupsEqualPlannedQueries(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec(`CREATE TABLE t (a int, b int, name text, n int, at timestamp(0), PRIMARY KEY (a, b));
		INSERT INTO t SELECT i / 4, i % 4, (i % 5)::text, nullif(i % 6, 0), timestamp '2026-01-01' + i * interval '1 s' FROM generate_series(0, 19) AS g (i);
		CREATE INDEX ON t (name, n); CREATE INDEX ON t (n); CREATE INDEX ON t (at);
		CREATE MATERIALIZED VIEW repeated AS SELECT n, name FROM t, generate_series(1, 2);
		CREATE VIEW some_rows AS SELECT * FROM t WHERE n > 2`)
	for text, isLookup := range map[string]bool{
		"SELECT name FROM t WHERE a = $1 AND b = $2":                                        true,
		"SELECT * FROM t WHERE a >= $1 AND a < $2 ORDER BY a, b":                            true,
		"SELECT name FROM t WHERE a BETWEEN $1 AND $2 ORDER BY a DESC, b DESC LIMIT 5":      true,
		"SELECT b, n FROM t WHERE b > $2 AND a = $1 ORDER BY b LIMIT 2":                     true,
		"SELECT b FROM t WHERE a <= $1 AND a > $2 LIMIT 0":                                  true,
		"SELECT a, b FROM t WHERE name = $1 AND n > $2":                                     true,
		"SELECT n FROM t WHERE name = $1 AND n <= $2 ORDER BY n DESC":                       true,
		"SELECT a, b FROM t WHERE at > $1 AND at <= $2":                                     true,
		"SELECT * FROM repeated WHERE n >= $1 AND n <= $2":                                  true,
		"SELECT a, b FROM t WHERE a > $1 AND b = $2":                                        false,
		"SELECT a, b FROM t WHERE a > $1 AND a > $2":                                        false,
		"SELECT a, b FROM t WHERE a = $1 AND b <> $2":                                       false,
		"SELECT a, b FROM t WHERE a NOT BETWEEN $1 AND $2":                                  false,
		"SELECT a, b FROM t WHERE a BETWEEN $1 AND $2 ORDER BY a, b DESC":                   false,
		"SELECT a, b FROM t WHERE a BETWEEN $1 AND $2 ORDER BY a, b OFFSET 1":               false,
		"SELECT a FROM t WHERE a BETWEEN $1 AND $2 ORDER BY a FETCH FIRST 1 ROWS WITH TIES": false,
		"SELECT b FROM t WHERE a = $1 ORDER BY b LIMIT $2":                                  false,
		"SELECT * FROM some_rows WHERE a = $1 AND b = $2":                                   false,
	} {
		statements, err := c.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		values := []string{"0", "1", "3", "9"}
		if strings.Contains(text, "at >") {
			values = []string{"2026-01-01 00:00:01", "2026-01-01 00:00:02.6", "2026-01-01 00:00:07.6"}
		}
		for i := range len(values) * len(values) {
			x, y := values[i/len(values)], values[i%len(values)]
			got, err := c.run(t.Context(), statements[0], x, y)
			if err != nil || c.Sync(t.Context()) != nil {
				t.Fatal(text, err)
			}
			literal := func(value string) string {
				if len(value) == 1 && !strings.Contains(text, "name = $1") {
					return value
				}
				return fmt.Sprintf("'%s'", value)
			}
			want, err := c.try(t.Context(), strings.NewReplacer("$1", literal(x), "$2", literal(y)).Replace(text))
			if !strings.Contains(text, "ORDER BY") {
				slices.Sort(got)
				slices.Sort(want)
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s with %s and %s: got %q, want %q, %v", text, x, y, got, want, err)
			}
		}
		if got := statements[0].lookup.object != nil; got != isLookup {
			t.Errorf("%s: is a lookup: %t", text, got)
		}
	}
	c.exec("INSERT INTO t (a, b) SELECT 7, i FROM generate_series(1, 5000) AS g (i)")
	if rows := c.exec("SELECT b FROM t WHERE a = $1", "7"); len(rows) != 5000 {
		t.Errorf("%d rows, want 5000", len(rows))
	}
}
