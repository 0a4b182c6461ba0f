package session

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// TestPlans prints the batch and the streaming plan of each TPC-H and Nexmark query. Run it with -rewrite after a change
// to the optimizer, and review the difference. The commands are:
//
//	define          adds the CREATE statements of the input
//	plan [file=Q]   explains the query of the input, or the benchmark's Nexmark query Q
func TestPlans(t *testing.T) {
	datadriven.Walk(t, "testdata/plans", func(t *testing.T, path string) {
		definitions, queries := "", 0
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "define" {
				definitions += d.Input
				return ""
			}
			text, name := d.Input, ""
			if d.MaybeScanArgs(t, "file", &name) {
				b, err := os.ReadFile("../../bench/peers/flink/sql/" + name + ".sql")
				if err != nil {
					t.Fatal(err)
				}
				text = string(b)
			}
			queries++
			return "batch:\n" + goldenPlan(t, definitions, text, false) + "streaming:\n" + goldenPlan(t, definitions, text, true)
		})
		if queries != 22 {
			t.Errorf("%d queries were explained, want 22", queries)
		}
	})
}

// goldenPlan returns the indented plan of a query, or its error. It also checks that the plan can be stored.
func goldenPlan(t *testing.T, definitions, text string, streaming bool) string {
	s := &Session{Options: Options{Drivers: []connector.Driver{estimatedDriver(streaming)}}}
	s.testing.compiled = roundTrip
	if _, err := s.ask(t, definitions); err != nil {
		t.Fatal(err)
	}
	q, err := parse.ParseQuery(text)
	if err != nil {
		t.Fatal(err)
	}
	out := &rows{}
	if err := s.Run(t.Context(), &parse.Explain{Statement: q}, out); errors.Is(err, errRoundTrip) {
		t.Fatal(err)
	} else if err != nil {
		return "  error: " + err.Error() + "\n"
	}
	return "  " + strings.Join(out.got, "\n  ") + "\n"
}

// estimatedDriver is a connector whose tables have no rows, but report statistics. Like Parquet files, a bounded one
// applies predicates exactly. The option rows is the row count, ranges lists "column minimum maximum" separated by
// commas, and bounded makes a table bounded in a streaming plan too.
func estimatedDriver(streaming bool) connector.Driver {
	return connector.Driver{Name: "estimated", Open: func(_ context.Context, d *connector.Definition) (connector.Table, error) {
		options := d.Options("")
		t := &estimatedTable{schema: d.Schema, unbounded: streaming && options["bounded"] == "", ranges: map[string][2]any{}}
		var err error
		t.rows, err = strconv.ParseInt(options["rows"], 10, 64)
		for one := range strings.SplitSeq(options["ranges"], ",") {
			if f := strings.Fields(one); len(f) == 3 {
				kind := d.Schema.Columns[d.Schema.Find(f[0])].Type.Kind
				t.ranges[f[0]] = [2]any{boundOf(kind, f[1]), boundOf(kind, f[2])}
			}
		}
		return t, err
	}}
}

func boundOf(kind table.Kind, text string) any {
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return date
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("%q is neither a date nor an integer", text))
	}
	if kind == table.Decimal {
		return table.NumberOf(n)
	}
	return n
}

type estimatedTable struct {
	schema    table.Schema
	unbounded bool
	rows      int64
	ranges    map[string][2]any
}

func (t *estimatedTable) Schema() table.Schema { return t.schema }
func (t *estimatedTable) Properties() table.Properties {
	return table.Properties{Unbounded: t.unbounded}
}

func (t *estimatedTable) Supports(table.Predicate) table.Support {
	if t.unbounded {
		return table.Unsupported
	}
	return table.Exact
}

func (t *estimatedTable) Statistics(columns ...string) (s table.Statistics) {
	if t.unbounded {
		return s
	}
	s.Rows = t.rows
	for _, name := range columns {
		s.Columns = append(s.Columns, table.ColumnStatistics{Min: t.ranges[name][0], Max: t.ranges[name][1], NullsKnown: true})
	}
	return s
}

func (*estimatedTable) Scan([]string) operator.Source[table.Chunk] {
	return slice.Splits[table.Chunk]()
}

func (t *estimatedTable) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	return t.Scan(r.Columns)
}
