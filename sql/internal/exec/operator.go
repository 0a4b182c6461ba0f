package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// step is embedded in every operator. It has the only output.
type step[Out any] struct {
	operator.Base
	transition
	out   operator.Output[Out]
	batch flow.Batch[table.Chunk]
	// stopped indicates that the job is stopping before the end of its input. An operator that needs all of its input
	// then emits nothing, and retains its state.
	stopped bool
	whole   bool // bounded input is read to its end even then
	first   bool // the operator is the first of its chain
}

// Stop implements [operator.Stopper].
func (s *step[Out]) Stop() error { s.stopped = !s.whole; return nil }

func (s *step[Out]) hasWhole() { s.whole = true }

func (s *step[Out]) Open(ctx *operator.Context) error {
	if _, chunks := any(&s.out).(*operator.Output[table.Chunk]); !chunks { // For chunks, send counts the rows.
		s.out.Metrics = ctx.Metrics
	}
	s.first = ctx.First
	s.schedule(ctx.Task)
	return s.Base.Open(ctx)
}

func (s *step[Out]) Outlet(p flow.Outlet) operator.Attacher {
	if p == 0 {
		return &s.out
	}
	return nil
}

// count adds the rows of a received chunk to the metrics. An exchange counts a chunk as one record, and so must the
// operator after it, or the record counts of a checkpoint would not reconcile.
func (s *step[Out]) count(c *table.Chunk) {
	if s.first {
		s.Metrics.RecordsIn.Add(1)
	} else {
		s.Metrics.RecordsIn.Add(int64(c.Len()))
	}
}

// send emits a chunk, unless it is empty.
func (s *step[Out]) send(c table.Chunk) error {
	n := c.Len()
	if n == 0 {
		return nil
	}
	if err := s.Task.Context().Err(); err != nil { // One input row may produce millions.
		return err
	}
	s.Metrics.RecordsOut.Add(int64(n))
	s.batch.Values = append(s.batch.Values[:0], c)
	return any(&s.out).(*operator.Output[table.Chunk]).Send(&s.batch)
}

func typesOf(columns []table.Column) []table.Type {
	out := make([]table.Type, len(columns))
	for i, c := range columns {
		out[i] = c.Type
	}
	return out
}

var hashText = func() func(string) flow.Hash {
	h, err := keyhash.For[string]()
	if err != nil {
		panic("exec: strings have no hash function: " + err.Error())
	}
	return h
}()

// hashOf returns a function that hashes the keys of records.
func hashOf[T any](key func(*T) string) operator.HashFunc[T] {
	return func(vals []T, dst []flow.Hash) []flow.Hash {
		for i := range vals {
			dst = append(dst, hashText(key(&vals[i])))
		}
		return dst
	}
}

// union forwards the rows of all its inputs.
type union struct{ step[table.Chunk] }

func (u *union) Inlet(flow.Port) any { return u }

func (u *union) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		u.count(&b.Values[i])
		if err := u.send(b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

// filter selects the rows for which a predicate is true.
type filter struct {
	step[table.Chunk]
	is eval.Predicate
}

func newFilter(n *logical.Filter) (*filter, error) {
	p, err := eval.CompilePredicate(n.Predicate)
	return &filter{is: p}, err
}

func (f *filter) Inlet(flow.Port) any { return f }

func (f *filter) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := b.Values[i]
		f.count(&c)
		rows, err := f.is(&c, eval.Selection(&c))
		if err != nil {
			return err
		}
		if len(rows) < c.Len() {
			c.Chosen = append([]int32{}, rows...)
		}
		if err := f.send(c); err != nil {
			return err
		}
	}
	return nil
}

// project evaluates expressions.
type project struct {
	step[table.Chunk]
	items []eval.Program
}

func newProject(n *logical.Project) (*project, error) {
	p := &project{}
	for _, i := range n.Items {
		item, err := eval.Compile(i.Expr, true)
		if err != nil {
			return nil, err
		}
		p.items = append(p.items, item)
	}
	return p, nil
}

func (p *project) Inlet(flow.Port) any { return p }

func (p *project) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		p.count(c)
		to, err := p.of(c)
		if err != nil {
			return err
		}
		if err := p.send(to); err != nil {
			return err
		}
	}
	return nil
}

// of returns the projection of a chunk.
func (p *project) of(c *table.Chunk) (table.Chunk, error) {
	to := table.Chunk{Rows: c.Rows, Chosen: c.Chosen, Gone: c.Gone, Columns: make([]table.Vector, len(p.items))}
	for j, item := range p.items {
		v, err := item(c, c.Chosen)
		if err != nil {
			return to, err
		}
		to.Columns[j] = *v
	}
	return to, nil
}

// Computed returns a function that applies a projection to a chunk. Each task needs its own.
func Computed(n *logical.Project) (func(*table.Chunk) (table.Chunk, error), error) {
	p, err := newProject(n)
	if err != nil {
		return nil, err
	}
	return p.of, nil
}
