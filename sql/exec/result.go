package exec

import (
	"errors"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// ErrEnough ends a job whose result has reached its LIMIT. The failure of the job wraps it.
var ErrEnough = errors.New("exec: the query has all its rows")

// Result passes the rows of a job in this process to a function, as they arrive. It buffers nothing. It applies a LIMIT
// and OFFSET without ORDER BY, so that it can end the job early.
type Result struct {
	// Lends makes the function receive lent chunks with a selection vector, instead of copies.
	Lends bool

	limit *logical.Sort // nil if the plan has no Limit operator
	each  func(*table.Chunk) error

	mu struct {
		sync.Mutex       // serialises the calls of each
		received   int64 // rows, including those before the offset
	}
}

// ResultOf returns the result of a plan's sink. It calls each with one chunk after another, without a selection vector.
func ResultOf(sink *physical.Operator, each func(*table.Chunk) error) *Result {
	r := &Result{each: each}
	if in := sink.Inputs[0].From; in.Kind == physical.Limit {
		r.limit = in.Node.(*logical.Sort)
	}
	return r
}

// Target returns the target for the plan's sink.
func (r *Result) Target() Target {
	return func(b *build, rows []graph.Edge) error {
		return addSink(b, opgraph.ChunkType, rows, resultSink{r}, sinkInstance[table.Chunk](resultSink{r}))
	}
}

// add receives a chunk from one of the job's tasks.
func (r *Result) add(c *table.Chunk) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	rows := eval.Selection(c)
	width := len(c.Columns)
	complete := false
	if l := r.limit; l != nil {
		position := func(row int64) int64 { return min(max(row-r.mu.received, 0), int64(c.Len())) }
		width = l.Visible
		if l.Limit >= 0 {
			rows = rows[:position(l.Offset+l.Limit)]
		}
		rows = rows[position(l.Offset):]
		r.mu.received += int64(c.Len())
		complete = l.Limit >= 0 && r.mu.received >= l.Offset+l.Limit
	}
	if len(rows) > 0 {
		if err := r.each(r.part(c, rows, width)); err != nil {
			return err
		}
	}
	if complete {
		return ErrEnough
	}
	return nil
}

// part returns some rows of the first columns of a chunk.
func (r *Result) part(c *table.Chunk, rows []int32, width int) *table.Chunk {
	if r.Lends {
		return &table.Chunk{Rows: c.Rows, Chosen: rows, Columns: c.Columns[:width], Gone: c.Gone, Lent: true}
	}
	return compact(c, rows, width)
}

// compact copies some rows of the first columns of a chunk.
func compact(c *table.Chunk, rows []int32, width int) *table.Chunk {
	out := &table.Chunk{Rows: len(rows), Columns: make([]table.Vector, width)}
	for i := range out.Columns {
		out.Columns[i] = c.Columns[i].Pick(rows)
	}
	for i, row := range rows {
		if c.Back(int(row)) {
			if out.Gone == nil {
				out.Gone = make([]bool, len(rows))
			}
			out.Gone[i] = true
		}
	}
	return out
}

// resultSink writes to a Result. It commits nothing, because a failure of the job ends the query.
type resultSink struct{ r *Result }

// Info implements [operator.Sink].
func (s resultSink) Info() operator.SinkInfo { return operator.SinkInfo{Kind: "result"} }

// Writer implements [operator.Sink].
func (s resultSink) Writer(*operator.WriterContext) (operator.Writer[table.Chunk], error) {
	return resultWriter(s), nil
}

// Committer implements [operator.Sink].
func (resultSink) Committer(*operator.CommitterContext) (operator.Committer, error) { return nil, nil }

type resultWriter struct{ r *Result }

func (w resultWriter) Write(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		if err := w.r.add(&b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

// BorrowsChunks lets the sink receive lent chunks.
func (w resultWriter) BorrowsChunks() bool { return w.r.Lends }

func (resultWriter) Idle() error                          { return nil }
func (resultWriter) Prepare(flow.Barrier) ([]byte, error) { return nil, nil }
func (resultWriter) Tick(flow.Time) error                 { return nil }
func (resultWriter) Close() error                         { return nil }
