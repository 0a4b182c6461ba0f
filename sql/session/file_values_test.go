package session

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestIncompleteParquetStatistics reads a file of release 0.3.0. Its column n has 1, the greatest bigint and 5, and a
// stated maximum of 5. The column i numbers the rows.
func TestIncompleteParquetStatistics(t *testing.T) {
	for clause, want := range map[string][]string{
		"WHERE n > 5":                   {"2"},
		"WHERE n = 9223372036854775807": {"2"},
		"WHERE n <= 5 ORDER BY i":       {"1", "3"},
		"ORDER BY n DESC LIMIT 1":       {"2"},
	} {
		got, err := new(Session).ask(t, "SELECT i FROM 'testdata/greatest-0.3.0.parquet' "+clause)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v and %v, want %v", clause, got, err, want)
		}
	}
}

// TestFractionsInTextFiles compares the numbers that the readers parse with casts of their text.
func TestFractionsInTextFiles(t *testing.T) {
	for name, format := range map[string]struct{ header, row string }{
		"f.csv":   {"x,s\n", "%[1]s,s%[1]s\n"},
		"f.jsonl": {"", `{"x":%[1]s,"s":"s%[1]s"}` + "\n"},
	} {
		r := rand.New(rand.NewPCG(1, 1))
		var rows strings.Builder
		for range 5000 {
			fmt.Fprintf(&rows, format.row, fmt.Sprintf("%.*f", 1+r.IntN(20), 1000*r.NormFloat64()))
		}
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(format.header+rows.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := new(Session).ask(t, "SELECT count(*) FROM '"+path+"' WHERE x = substr(s, 2)::float8")
		if err != nil || !slices.Equal(got, []string{"5000"}) {
			t.Errorf("%s: got %v and %v, want 5000 equal values", name, got, err)
		}
	}
}
