package optimize

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// anyTable is a catalog in which every name is a table with the columns k, v, s and at. Tables whose names begin with
// "stream" are unbounded, and have a watermark on at.
type anyTable struct{}

type goldenTable struct{ unbounded bool }

func (t goldenTable) Properties() table.Properties { return table.Properties{Unbounded: t.unbounded} }

func (goldenTable) Statistics(...string) table.Statistics  { return table.Statistics{} }
func (goldenTable) Supports(table.Predicate) table.Support { return table.Inexact }

func (t goldenTable) Schema() table.Schema {
	s := table.Schema{Columns: []table.Column{{Name: "k", Type: table.Int32.Of(), Optional: true}, {Name: "v", Type: table.Int32.Of(), Optional: true},
		{Name: "s", Type: table.Text.Of(), Optional: true}, {Name: "at", Type: table.Timestamp.Of()}}}
	if t.unbounded {
		s.Time = "at"
	}
	return s
}

func (anyTable) Table(_ context.Context, name []string) (logical.Table, error) {
	return goldenTable{strings.HasPrefix(name[0], "stream")}, nil
}

func (anyTable) Files(context.Context, string, map[string]table.Kind) (logical.Table, error) {
	return goldenTable{}, nil
}

func (anyTable) View([]string) *parse.CreateView { return nil }

// TestRules runs testdata/RULE for each rule. A case shows the plan after the first application of the rule, or says
// that the rule did not change it.
func TestRules(t *testing.T) {
	for _, r := range rules {
		if _, err := os.Stat(filepath.Join("testdata", r.name)); err != nil {
			t.Errorf("the rule %s needs a golden file: %v", r.name, err)
		}
	}
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			q, err := parse.ParseQuery(d.Input)
			if err != nil {
				t.Fatal(err)
			}
			n, err := bind.Query(t.Context(), q, anyTable{})
			if err != nil {
				t.Fatal(err)
			}
			var key []int
			if d.HasArg("keyed") { // The first column is the primary key of the sink.
				key = []int{0}
			}
			before, result := logical.Explain(n), ""
			_, err = Apply(n, Options{Now: time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC), SinkKey: key, SinkRetracts: true, Trace: func(rule string, n logical.Node) {
				after := logical.Explain(n)
				if rule == filepath.Base(path) && result == "" {
					if result = after; after == before {
						result = "unchanged\n"
					}
				}
				before = after
			}})
			if result == "" && err != nil {
				return "error: " + err.Error()
			} else if result == "" {
				t.Fatalf("there is no rule named %s", filepath.Base(path))
			}
			return result
		})
	})
}
