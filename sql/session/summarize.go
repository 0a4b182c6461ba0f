package session

import (
	"context"
	"fmt"
	"strconv"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// statistics are the columns of SUMMARIZE. Their expressions apply to a column's values in a form that can be compared,
// or to its numbers.
var statistics = []struct{ name, expr string }{
	{"min", "min(%[1]s)::text"},
	{"max", "max(%[1]s)::text"},
	{"distinct", "count(DISTINCT %[1]s)"},
	{"avg", "avg(%[2]s)"},
	{"std", "stddev(%[2]s)"},
	{"count", "count(%[1]s)"},
	{"nulls", "count(*) - count(%[1]s)"},
}

// summarize runs SUMMARIZE: one aggregation computes all statistics, and each column then becomes a row.
func (n *Session) summarize(ctx context.Context, s *parse.Summarize, to Output) error {
	input, err := bind.Unsorted(ctx, s.Query, n)
	if err != nil {
		return err
	}
	if logical.HasUnboundedInput(input) {
		return parse.Errorf(s.Place, "summarize", "needs all rows, but reads an unbounded table").
			Instead("set 'scan.bounded.mode' = 'latest-offset' on the table")
	}
	result, err := n.collect(ctx, "summary", summaryQuery(s, input.Columns()))
	if err != nil {
		return err
	}
	columns := []table.Column{{Name: "column", Type: table.Text.Of()}, {Name: "type", Type: table.Text.Of()}}
	if err := to.Begin(append(columns, result.columns[:len(statistics)]...)); err != nil {
		return err
	}
	for _, all := range result.chunks {
		for i, c := range input.Columns() {
			row := []table.Vector{{Texts: []string{c.Name}}, {Texts: []string{c.Type.Declaration()}}}
			if err := to.Rows(&table.Chunk{Rows: all.Rows, Columns: append(row, all.Columns[i*len(statistics):][:len(statistics)]...)}); err != nil {
				return err
			}
		}
	}
	return to.End()
}

func summaryQuery(s *parse.Summarize, columns []table.Column) *parse.Query {
	from := &parse.Derived{Place: s.Place, Query: s.Query}
	q := &parse.Select{Place: s.Place, From: []parse.From{from}}
	for i, c := range columns {
		name := "c" + strconv.Itoa(i)
		value, number := name, "NULL::float8"
		switch k := c.Type.Kind; {
		case k == table.Bool, k == table.UUID, k >= table.Array:
			value += "::text"
		case k <= table.Decimal:
			number = name + "::float8"
		}
		from.Columns = append(from.Columns, name)
		for _, of := range statistics {
			q.Items = append(q.Items, parse.Item{Name: of.name, Expr: parse.Template(fmt.Sprintf(of.expr, value, number), s.Place)})
		}
	}
	return &parse.Query{Place: s.Place, Body: q}
}
