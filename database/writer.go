package database

import (
	"context"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// writer collects the changes of one statement to a table. The statement does not see them.
type writer struct {
	r      *resolver
	table  *metadata.Object
	layout *zset.Layout
	buffer *zset.Buffer
	count  int64
	// returning computes the RETURNING clause, whose rows returned has. Both are nil without one.
	returning *rowProgram
	returned  *zset.Buffer
}

func (r *resolver) newWriter(ctx context.Context, o *metadata.Object, s *parse.Modify) (w *writer, err error) {
	w = &writer{r: r, table: o, layout: layoutOf(o, &o.Version)}
	w.buffer = zset.NewBuffer(w.layout, r.d.dir)
	if s.Returning == nil {
		return w, nil
	}
	if w.returning, err = r.compileRow(ctx, returningQuery(s), "RETURNING"); err != nil {
		return nil, err
	}
	w.returned = zset.NewBuffer(&zset.Layout{Types: logical.ColumnTypes(w.returning.columns), Append: true}, r.d.dir)
	return w, nil
}

func returningQuery(s *parse.Modify) *parse.Query {
	return &parse.Query{Place: s.Place, Body: &parse.Select{Place: s.Place, Items: s.Returning, From: []parse.From{s.Target}}}
}

// add inserts the selected rows of a chunk that has all columns, or retracts them.
func (w *writer) add(ctx context.Context, c *table.Chunk, weight int64) error {
	for i, column := range w.table.Columns {
		if v := &c.Columns[i]; weight > 0 && column.NotNull && v.Nulls != nil && slices.ContainsFunc(eval.Selection(c), func(row int32) bool { return v.Nulls[row] }) {
			return Errorf("23502", "null value in column %q of relation %q violates not-null constraint", column.Name, w.table.Name)
		}
	}
	return eval.EachRow(c.Chosen, c.Rows, func(row int) error { return w.buffer.AddRow(ctx, c, row, weight) })
}

// affected counts the selected rows of a chunk, and computes their RETURNING clause.
func (w *writer) affected(ctx context.Context, c *table.Chunk) error {
	w.count += int64(c.Len())
	if w.returning == nil || c.Len() == 0 {
		return nil
	}
	returned, err := w.returning.run(c)
	if err != nil {
		return err
	}
	return w.returned.AddChunk(ctx, &returned)
}

// finish adds the changes to the transaction, unless there is an error, which it returns.
func (w *writer) finish(ctx context.Context, err error) error {
	defer w.buffer.Close()
	if err != nil {
		return err
	}
	changes, err := w.buffer.Seal(ctx)
	if err != nil {
		return err
	}
	return w.r.conn.txn.write(w.r.snapshot, w.table, changes)
}

// rowProgram computes a select list from the columns of the relations in FROM.
type rowProgram struct {
	columns []table.Column
	run     eval.ChunkFunc
}

// compileRow compiles a query without clauses other than FROM, which names stored relations.
func (r *resolver) compileRow(ctx context.Context, q *parse.Query, clause string) (*rowProgram, error) {
	plan, err := r.bind(ctx, q)
	if err != nil {
		return nil, err
	}
	project, ok := plan.(*logical.Project)
	if !ok {
		project = &logical.Project{Input: plan, Items: logical.Identity(plan.Columns())}
	}
	body := q.Body.(*parse.Select)
	scans := 0
	plain := true
	logical.Walk(project.Input, func(n logical.Node) {
		switch n := n.(type) {
		case *logical.Project: // A join may have one that changes nothing.
			plain = plain && len(n.Items) == len(n.Input.Columns())
			for i, item := range n.Items {
				column, ok := item.Expr.(*logical.Column)
				plain = plain && ok && column.Index == i
			}
		case *logical.Scan:
			scans++
		case *logical.Join, *logical.Values:
		default:
			plain = false
		}
	})
	if !plain || scans != len(body.From) || slices.ContainsFunc(body.Items, func(i parse.Item) bool { return parse.HasQuery(i.Expr) }) {
		return nil, errorAt(q.Place, "0A000", "%s cannot have subqueries, aggregates or set-returning functions", clause)
	}
	items, err := r.querySession().Evaluable(project)
	if err != nil {
		return nil, err
	}
	run, err := eval.CompileProjection(items)
	return &rowProgram{plan.Columns(), run}, err
}
