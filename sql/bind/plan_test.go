package bind

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// Tables is a catalog of schemas. Files have the name of their table.
type Tables map[string]table.Schema

func (t Tables) Table(_ context.Context, name []string) (logical.Table, error) {
	s, ok := t[name[len(name)-1]]
	if !ok {
		return nil, fmt.Errorf("%w: %s", ErrNoTable, name)
	}
	return schemaOnly{s, strings.HasSuffix(name[len(name)-1], "_rows")}, nil
}

func (t Tables) Files(ctx context.Context, path string, _ map[string]table.Kind) (logical.Table, error) {
	return t.Table(ctx, []string{strings.TrimSuffix(path, ".csv")})
}

// View is the one over a stream's rows.
func (t Tables) View(name []string) *parse.CreateView {
	if _, ok := t[name[0]+"_rows"]; !ok {
		return nil
	}
	v, err := parse.Parse("create view " + name[0] + " as select * from " + name[0] + "_rows")
	if err != nil {
		panic(err)
	}
	return v[0].(*parse.CreateView)
}

// Watermark has the time of all streams in the column at.
func (t Tables) Watermark(v *parse.CreateView) *parse.Watermark {
	e, err := parse.Parse("select at - interval '5' second")
	if err != nil {
		panic(err)
	}
	return &parse.Watermark{Column: "at", As: e[0].(*parse.Query).Body.(*parse.Select).Items[0].Expr}
}

type schemaOnly struct {
	s       table.Schema
	endless bool
}

func (s schemaOnly) Schema() table.Schema                 { return s.s }
func (s schemaOnly) Properties() table.Properties         { return table.Properties{Unbounded: s.endless} }
func (schemaOnly) Statistics(...string) table.Statistics  { return table.Statistics{} }
func (schemaOnly) Supports(table.Predicate) table.Support { return table.Unsupported }

// TestPlans runs scripts. "table NAME" has a column in each line, with its type, and "not null"; "stream NAME" is a table without
// end, whose event time is in the column at. "plan" explains a query.
func TestPlans(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.HasSuffix(path, ".gob") {
			return // TestSavedForm's
		}
		all := Tables{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "table" || d.Cmd == "stream" {
				s, err := SchemaOf(d.Input)
				if err != nil {
					return err.Error()
				}
				if d.Cmd == "stream" {
					d.CmdArgs[0].Key += "_rows"
				}
				all[d.CmdArgs[0].Key] = s
				return ""
			}
			q, err := parse.ParseQuery(d.Input)
			if err != nil {
				return err.Error()
			}
			n, err := Query(t.Context(), q, all)
			if err != nil {
				return err.Error()
			}
			if n, err = optimize.Apply(n, optimize.Options{}); err != nil {
				return err.Error()
			}
			p, err := physical.Build([]physical.Output{{Node: n}}, physical.Options{})
			if err != nil {
				return err.Error()
			}
			notes := logical.Explain(n)
			for _, note := range p.Notes() {
				notes += "note: " + note + "\n"
			}
			if sink := p.Sinks()[0]; sink.Retracting() {
				what, _ := sink.RetractionCause()
				notes += "retractions are caused by " + what + "\n"
			}
			return notes
		})
	})
}

func SchemaOf(lines string) (s table.Schema, err error) {
	for line := range strings.Lines(lines) {
		name, kind, _ := strings.Cut(strings.TrimSpace(line), " ")
		kind, full := strings.CutSuffix(kind, " not null")
		trees, err := parse.Parse("select null::" + kind)
		if err != nil {
			return s, err
		}
		cast := trees[0].(*parse.Query).Body.(*parse.Select).Items[0].Expr.(*parse.Cast)
		t, err := TypeOf(cast.Type)
		if err != nil {
			return s, err
		}
		s.Columns = append(s.Columns, table.Column{Name: name, Type: t, Optional: !full})
	}
	return s, s.Validate()
}
