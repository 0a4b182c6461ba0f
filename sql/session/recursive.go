package session

import (
	"cmp"
	"context"
	"errors"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// maxIterations ends a recursion that would not.
const maxIterations = 10_000

// Evaluate implements [bind.Evaluator].
func (n *Session) Evaluate(ctx context.Context, plan logical.Node) ([]table.Chunk, error) {
	rows := &collector{}
	err := n.evaluate(ctx, plan, rows)
	return rows.chunks, err
}

func (n *Session) evaluate(ctx context.Context, plan logical.Node, to Output) error {
	if n.runner() == nil {
		return errors.New("WITH RECURSIVE, and PIVOT without IN (…), are not supported in a pipeline: compute the rows with weir sql")
	}
	p, err := n.compile(ctx, []compile.Statement{{Bound: plan}}, compile.Options{})
	if err != nil {
		return err
	}
	return n.runQuery(ctx, p, to, nil)
}

// Recurse implements [bind.Evaluator]. It runs one job for each iteration, and keeps the rows in memory. If only the
// columns of the query are needed, it runs nothing.
func (n *Session) Recurse(ctx context.Context, r *bind.Recursion) (logical.Table, error) {
	all := &exec.Stored{Of: r.Schema}
	switch {
	case n.compiling == nil:
		r.Skipped = true
		return all, nil
	case n.compiling.Checkpoints || n.Distributed:
		return nil, parse.Errorf(r.Place, r.Name, "is recursive, which the plan of a job with checkpoints or on a cluster cannot be").
			Instead("compute it first, with CREATE TABLE name AS WITH RECURSIVE …")
	}
	ctx, end := n.openAccount(ctx)
	defer end()
	rows := &collector{}
	reserved := &reservingOutput{Output: rows, memory: mempool.Reserve(ctx, "the recursive CTE "+r.Name, "end the recursion sooner with WHERE")}
	defer reserved.memory.Free()
	var to Output = reserved
	if r.Distinct {
		to = &distinctOutput{reservingOutput: reserved, columns: r.Schema.Columns, seen: map[string]struct{}{}}
	}
	plan := r.Anchor
	for range maxIterations + 1 {
		err := n.evaluate(ctx, plan, to)
		latest := &exec.Stored{Of: r.Schema, Chunks: rows.chunks[len(all.Chunks):]}
		all.Chunks = rows.chunks
		if err != nil || latest.Rows() == 0 {
			return all, cmp.Or(err, ctx.Err())
		}
		if plan, err = r.Step(latest); err != nil {
			return nil, err
		}
	}
	return nil, parse.Errorf(r.Place, r.Name, "has not ended after %d iterations", maxIterations).
		Instead("end the recursion with WHERE, use UNION without ALL if the data has cycles, or use generate_series")
}

// distinctOutput passes on the rows that it has not seen before.
type distinctOutput struct {
	*reservingOutput
	columns []table.Column
	seen    map[string]struct{}
}

func (o *distinctOutput) Rows(c *table.Chunk) error {
	const entryBytes = 48
	var key []byte
	var fresh []int32
	for row := range c.Rows {
		key = key[:0]
		for i := range c.Columns {
			if c.Columns[i].Null(row) {
				key = append(key, 0)
			} else {
				key = rowenc.AppendKey(append(key, 1), o.columns[i].Type, &c.Columns[i], row)
			}
		}
		if _, ok := o.seen[string(key)]; !ok {
			o.seen[string(key)] = struct{}{}
			fresh = append(fresh, int32(row))
			o.bytes = o.bytes + int64(len(key)) + entryBytes
		}
	}
	if fresh == nil {
		return nil
	}
	some := &table.Chunk{Rows: len(fresh)}
	for i := range c.Columns {
		some.Columns = append(some.Columns, c.Columns[i].Pick(fresh))
	}
	return o.reservingOutput.Rows(some)
}
