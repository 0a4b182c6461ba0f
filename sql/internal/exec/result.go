package exec

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// ErrEnough ends a job whose result has all the rows that its query asked for. It is wrapped by the failure that the run returns.
var ErrEnough = errors.New("exec: the query has all its rows")

// DefaultMemory is what the rows of a result may take that are to be sorted.
const DefaultMemory = 1 << 30

// Result has the rows of a query whose job runs in this process, and keeps nothing beyond it. It gives them in their order where there is one, and else as
// they come.
type Result struct {
	// Memory is what rows may take that wait to be sorted, in bytes. Default DefaultMemory.
	Memory int64

	sort  *logical.Sort // nil: neither order nor bounds
	types []table.Type
	each  func(*table.Chunk) error

	mu struct {
		sync.Mutex
		given int64 // rows, with those that Offset leaves out
		rows  *rowenc.Builder
		size  int64
	}
}

// ResultOf returns the result of a plan's sink. It calls each with one chunk after another, without a selection vector.
func ResultOf(sink *physical.Operator, each func(*table.Chunk) error) *Result {
	r := &Result{Memory: DefaultMemory, each: each}
	in := sink.Inputs[0].From
	if s, ok := in.Node.(*logical.Sort); ok {
		r.sort, in = s, in.Inputs[0].From
	}
	r.types = typesOf(in.Columns())
	r.mu.rows = rowenc.NewBuilder(r.types)
	return r
}

// Target takes the rows.
func (r *Result) Target() Target {
	return func(b *build, rows []graph.Edge) error { return addSink(b, chunkType, rows, resultSink{r}) }
}

// Finish is called when the job has ended. It gives the rows that have waited to be sorted.
func (r *Result) Finish() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sort == nil || len(r.sort.Keys) == 0 {
		return nil
	}
	c := r.mu.rows.Take()
	rows := r.sorted(&c)
	rows = rows[min(r.sort.Offset, int64(len(rows))):]
	for len(rows) > 0 {
		n := min(len(rows), eval.RowsPerChunk)
		if err := r.give(&c, rows[:n]); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}

// give hands on some rows, with the columns that are to be seen.
func (r *Result) give(c *table.Chunk, rows []int32) error {
	visible := len(c.Columns)
	if r.sort != nil {
		visible = r.sort.Visible
	}
	out := table.Chunk{Rows: len(rows), Columns: make([]table.Vector, visible)}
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
	return r.each(&out)
}

// add takes a chunk from one of the job's tasks.
func (r *Result) add(c *table.Chunk) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	rows := eval.Selection(c)
	if r.sort != nil && len(r.sort.Keys) > 0 {
		return r.keep(c, rows)
	}
	if s := r.sort; s != nil {
		skip := min(max(s.Offset-r.mu.given, 0), int64(len(rows)))
		r.mu.given += int64(len(rows))
		rows = rows[skip:]
		if s.Limit >= 0 {
			over := r.mu.given - s.Offset - s.Limit
			rows = rows[:max(int64(len(rows))-max(over, 0), 0)]
			if over >= 0 {
				if len(rows) > 0 {
					if err := r.give(c, rows); err != nil {
						return err
					}
				}
				return ErrEnough
			}
		}
	}
	if len(rows) == 0 {
		return nil
	}
	return r.give(c, rows)
}

// keep copies rows that are to be sorted.
func (r *Result) keep(c *table.Chunk, rows []int32) error {
	b := r.mu.rows
	for j := range c.Columns {
		from, to, store := &c.Columns[j], &b.Columns[j], r.types[j].Kind.Store()
		before := len(to.Texts)
		for _, i := range rows {
			at := to.Grow(store)
			if from.Null(int(i)) {
				to.SetNull(at, at+1)
				continue
			}
			eval.Copy(store, to, at, from, int(i))
			if store == table.InTexts {
				r.mu.size += int64(len(from.Texts[i]))
			}
		}
		table.Own(to.Texts[before:])
		r.mu.size += int64(len(rows)) * 16
	}
	b.Rows += len(rows)
	if most := r.sort.Limit + r.sort.Offset; r.sort.Limit >= 0 && int64(b.Rows) > 4*most+16*eval.RowsPerChunk {
		c := b.Take()
		first := r.sorted(&c)
		r.mu.size = 0
		return r.keep(&c, first)
	}
	if r.mu.size > r.Memory {
		return fmt.Errorf("the rows that ORDER BY sorts take more than %d MB: write LIMIT, or leave the order out", r.Memory>>20)
	}
	return nil
}

// sorted are the rows that are wanted of a chunk, in their order.
func (r *Result) sorted(c *table.Chunk) []int32 {
	rows := eval.AllRows(c.Rows)
	compare := eval.CompareBy(r.sort.Keys, r.types)
	slices.SortStableFunc(rows, func(a, b int32) int { return compare(c, a, b) })
	if r.sort.Limit >= 0 {
		rows = rows[:min(r.sort.Limit+r.sort.Offset, int64(len(rows)))]
	}
	return rows
}

// resultSink writes to a Result. Nothing is committed: a job that fails ends the query.
type resultSink struct{ r *Result }

// Info describes it.
func (s resultSink) Info() operator.SinkInfo { return operator.SinkInfo{Kind: "result"} }

// Writer makes the side of a task.
func (s resultSink) Writer(*operator.WriterContext) (operator.Writer[table.Chunk], error) {
	return resultWriter(s), nil
}

// Committer returns nil.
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

func (resultWriter) Idle() error                          { return nil }
func (resultWriter) Prepare(flow.Barrier) ([]byte, error) { return nil, nil }
func (resultWriter) Tick(flow.Time) error                 { return nil }
func (resultWriter) Close() error                         { return nil }
