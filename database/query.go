package database

import (
	"context"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

// query returns the result of a bounded query. The rows hold a reference to the resolver's snapshot.
func (r *resolver) query(ctx context.Context, n *session.Session, q *parse.Query) ([]table.Column, Rows, error) {
	p, err := n.Compile(ctx, q)
	if err != nil {
		return nil, nil, inPhase(err, bindError)
	} else if p.Unbounded() {
		return nil, nil, errorAt(q.Place, "0A000", "the query reads an unbounded table, and would never end").
			Instead("create it with CREATE SOURCE, or read it in a materialized view")
	}
	rows, err := runDirectly(ctx, p)
	if rows == nil && err == nil {
		rows = r.runJob(p, func(ctx context.Context, to session.Output) error { return n.RunPlan(ctx, p, to) })
	}
	if err != nil {
		return nil, nil, err
	}
	return p.Sinks()[0].Columns(), &heldRows{rows, r.snapshot.retain()}, nil
}

// heldRows are rows that need a snapshot.
type heldRows struct {
	Rows
	snapshot *snapshot
}

func (r *heldRows) Close() {
	r.Rows.Close()
	r.snapshot.release()
	r.snapshot = nil
}

// chunkRows are rows in memory.
type chunkRows struct{ chunks []*table.Chunk }

func (r *chunkRows) Next(context.Context) (*table.Chunk, error) {
	for len(r.chunks) > 0 {
		c := r.chunks[0]
		r.chunks = r.chunks[1:]
		if c.Rows > 0 {
			return c, nil
		}
	}
	return nil, nil
}

func (r *chunkRows) Close() { r.chunks = nil }

// jobRows are the rows of a job, which runs until they are closed and waits while nobody reads them.
type jobRows struct {
	ctx     context.Context
	cancel  context.CancelFunc
	chunks  chan *table.Chunk
	columns []table.Column
	err     error // valid once chunks is closed
}

// runJob starts a function that writes the rows of a plan, which may be nil.
func (r *resolver) runJob(p *physical.Plan, run func(context.Context, session.Output) error) *jobRows {
	if p != nil {
		for _, scan := range p.Scans() {
			if t, ok := scan.Table.(*storedTable); ok && t.pending != nil {
				t.pending = &pending{rows: t.pending.freeze(), shared: true}
			}
		}
	}
	rows := &jobRows{chunks: make(chan *table.Chunk, 1)}
	rows.ctx, rows.cancel = context.WithCancel(context.Background()) // Without the server's account, the query opens its own.
	go func() {
		defer close(rows.chunks)
		defer recoverAs(&rows.err)
		rows.err = run(rows.ctx, rows)
	}()
	return rows
}

// Begin implements [session.Output].
func (r *jobRows) Begin(columns []table.Column) error { r.columns = columns; return nil }

// End implements [session.Output].
func (*jobRows) End() error { return nil }

// Rows implements [session.Output].
func (r *jobRows) Rows(c *table.Chunk) error {
	if c.Rows == 0 {
		return nil
	}
	select {
	case r.chunks <- c:
		return nil
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

func (r *jobRows) Next(ctx context.Context) (*table.Chunk, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	select {
	case c, ok := <-r.chunks:
		if !ok {
			return nil, r.err
		}
		return c, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (r *jobRows) Close() {
	r.cancel()
	for range r.chunks { //nolint:revive // The job has ended when the channel is closed.
	}
}

// runInSession returns the small result of a statement that the session implements.
func (r *resolver) runInSession(ctx context.Context, n *session.Session, s parse.Statement, tag string) (*Result, error) {
	job := r.runJob(nil, func(ctx context.Context, to session.Output) error { return n.Run(ctx, s, to) })
	defer job.Close()
	rows := &chunkRows{}
	if err := drain(ctx, job, func(c *table.Chunk) error { rows.chunks = append(rows.chunks, c); return nil }); err != nil {
		return nil, inPhase(err, bindError)
	} else if job.columns == nil {
		return &Result{Tag: tag}, nil
	}
	return &Result{Tag: tag, Columns: job.columns, Rows: rows}, nil
}

// sliceOf returns the rows [from, to) of a chunk without a selection vector.
func sliceOf(c *table.Chunk, from, to int) *table.Chunk {
	if from == 0 && to == c.Rows {
		return c
	}
	rows := make([]int32, to-from)
	for i := range rows {
		rows[i] = int32(from + i)
	}
	return pick(c, rows, len(c.Columns))
}

// pick copies some rows of the first columns of a chunk.
func pick(c *table.Chunk, rows []int32, width int) *table.Chunk {
	out := &table.Chunk{Rows: len(rows), Columns: make([]table.Vector, width)}
	for i := range out.Columns {
		out.Columns[i] = c.Columns[i].Pick(rows)
	}
	return out
}
