package optest

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// streamSchema is that of every table in [Planned].
var streamSchema = table.Schema{Time: "at", Columns: []table.Column{
	{Name: "k", Type: table.Int64.Of(), Optional: true},
	{Name: "n", Type: table.Int64.Of(), Optional: true},
	{Name: "v", Type: table.Int64.Of(), Optional: true},
	{Name: "at", Type: table.Timestamp.Of()},
}}

// streamCatalog has a stream of any name, and is that stream.
type streamCatalog struct {
	logical.Opaque
	bounded bool
}

func (streamCatalog) Schema() table.Schema           { return streamSchema }
func (c streamCatalog) Properties() table.Properties { return table.Properties{Unbounded: !c.bounded} }

func (c streamCatalog) Table(context.Context, []string) (logical.Table, error) { return c, nil }

func (streamCatalog) View([]string) *parse.CreateView { return nil }

func (streamCatalog) Files(context.Context, string, map[string]table.Kind) (logical.Table, error) {
	return nil, bind.ErrNoTable
}

// Planned returns the first operator of a kind in the plan of a query. Every table is a stream with the bigint columns
// k, n and v, and the event time at.
func Planned(t testing.TB, text string, kind physical.Kind) *physical.Operator {
	t.Helper()
	return streamCatalog{}.planned(t, text, kind)
}

// PlannedBounded is like [Planned], but the tables are bounded.
func PlannedBounded(t testing.TB, text string, kind physical.Kind) *physical.Operator {
	t.Helper()
	return streamCatalog{bounded: true}.planned(t, text, kind)
}

func (c streamCatalog) planned(t testing.TB, text string, kind physical.Kind) *physical.Operator {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	query, err := parse.ParseQuery(text)
	check(err)
	n, err := bind.Query(t.Context(), query, c)
	check(err)
	n, err = optimize.Apply(n, optimize.Options{})
	check(err)
	p, err := physical.Build([]physical.Output{{Node: n}}, physical.Options{Checkpoints: true})
	check(err)
	i := slices.IndexFunc(p.Operators, func(o *physical.Operator) bool { return o.Kind == kind })
	if i < 0 {
		t.Fatalf("%s has no %s:\n%s", text, kind, p.Explain())
	}
	return p.Operators[i]
}

// InputOf returns the input of an operator from [Planned] for encoded rows of its table. Only projections may precede
// the operator.
func InputOf(o *physical.Operator, rows ...string) table.Chunk {
	from := o.Inputs[0].From
	out := table.Chunk{Rows: len(rows)}
	if project, ok := from.Node.(*logical.Project); ok {
		in := InputOf(from, rows...)
		for _, item := range project.Items {
			program := eval.Must(eval.Compile(item.Expr, false))
			out.Columns = append(out.Columns, *eval.Must(program(&in, nil)))
		}
		return out
	}
	b := rowenc.NewBuilder(logical.ColumnTypes(streamSchema.Columns))
	for _, row := range rows {
		b.Read(row, 0, len(b.Types))
		b.Rows++
	}
	all := b.Take()
	for _, column := range from.Node.(*logical.Scan).Projection {
		out.Columns = append(out.Columns, all.Columns[column])
	}
	return out
}

// IntegerOrNull returns a value for [EncodeValues]: an integer below a limit, or sometimes NULL.
func IntegerOrNull(r *rand.Rand, limit int64) any {
	if r.IntN(6) == 0 {
		return nil
	}
	return r.Int64N(limit)
}
