package optimize

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// anyTable is a catalog in which every name is a table with the columns k, v, s and at. Tables whose names begin with
// "stream" are unbounded, and have a watermark on at. Those named small, large and huge have statistics.
type anyTable struct{}

type goldenTable struct {
	unbounded bool
	rows      int64
}

func (t goldenTable) Properties() table.Properties { return table.Properties{Unbounded: t.unbounded} }

// Statistics reports that k is between 1 and 1000, and v between 1 and 100.
func (t goldenTable) Statistics(columns ...string) table.Statistics {
	s := table.Statistics{Rows: t.rows}
	for _, name := range columns {
		var c table.ColumnStatistics
		if high, ok := map[string]int64{"k": 1000, "v": 100}[name]; ok && t.rows > 0 {
			c.Min, c.Max = int64(1), high
		}
		s.Columns = append(s.Columns, c)
	}
	return s
}

// keyedGolden is the table "keyed", in which k is unique.
type keyedGolden struct{ goldenTable }

func (keyedGolden) EnforcedKey() []int { return []int{0} }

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
	if name[0] == "keyed" {
		return keyedGolden{}, nil
	}
	return goldenTable{strings.HasPrefix(name[0], "stream"), map[string]int64{"small": 1000, "large": 1e6, "huge": 1e10}[name[0]]}, nil
}

func (anyTable) Files(context.Context, string, map[string]table.Kind) (logical.Table, error) {
	return goldenTable{}, nil
}

func (anyTable) View([]string) *parse.CreateView { return nil }

// TestRules runs testdata/RULE for each rule. A case shows the plan after the first application of the rule, or says
// that the rule did not change it or was skipped.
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
			var zone string
			d.MaybeScanArgs(t, "zone", &zone)
			before, result := logical.Explain(n), ""
			_, err = Apply(n, Options{Now: time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC), SinkKey: key, TimeZone: zone, SinkRetracts: true,
				EmitOnClose: d.HasArg("close"), SinkAppends: d.HasArg("close"), Trace: func(rule string, n logical.Node) {
					after := logical.Explain(n)
					if rule == filepath.Base(path) && result == "" {
						result = after
						if after == before {
							result = "unchanged\n"
						}
					}
					before = after
				}})
			if result == "" && err != nil {
				return "error: " + err.Error()
			} else if result == "" && slices.ContainsFunc(rules, func(r rule) bool { return r.name == filepath.Base(path) && r.flags&batch != 0 }) {
				return "skipped\n"
			} else if result == "" {
				t.Fatalf("there is no rule named %s", filepath.Base(path))
			}
			return result
		})
	})
}
