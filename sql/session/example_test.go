package session

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/parse"
)

// TestDashboard wants the example in SQL to have the rows of the same pipeline in Go.
func TestDashboard(t *testing.T) {
	t.Chdir("../..")
	text, err := os.ReadFile("examples/clickstream/dashboard.sql")
	if err != nil {
		t.Fatal(err)
	}
	all, err := parse.Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	s := &Session{Options: Options{Parallelism: 2}}
	var results []string
	for _, one := range all {
		if q, ok := one.(*parse.Query); ok {
			q.Limit = nil
		}
		var b bytes.Buffer
		if err := s.Run(t.Context(), one, Print(&b, "json")); err != nil {
			t.Fatal(err)
		}
		if b.Len() > 0 {
			results = append(results, b.String())
		}
	}
	for i, name := range []string{"minutes", "hours", "visits", "paths"} {
		want, err := os.ReadFile("examples/clickstream/testdata/golden/" + name + ".jsonl")
		if err != nil {
			t.Fatal(err)
		}
		if got, want := records(t, results[i]), records(t, string(want)); !slices.Equal(got, want) {
			t.Errorf("%s: %s", name, difference(got, want))
		}
	}
}

// records are lines of JSON, in an order, with times in one form.
func records(t *testing.T, lines string) (all []string) {
	for line := range strings.Lines(lines) {
		var v map[string]any
		if err := json.Unmarshal([]byte(line), &v); err != nil {
			t.Fatal(err)
		}
		for k, x := range v {
			if s, ok := x.(string); ok && strings.HasPrefix(s, "2026-") {
				v[k] = strings.NewReplacer("T", " ", "Z", "", "+00", "").Replace(s)
			}
		}
		all = append(all, fmt.Sprint(v))
	}
	slices.Sort(all)
	return all
}
