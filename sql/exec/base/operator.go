package base

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Operator is embedded in every operator. It has the only output.
type Operator[Out any] struct {
	operator.Base
	transition
	cdcInputs
	stateTTL
	Out    operator.Output[Out]
	chunks ChunkOutlet // in front of Out, if that is an output of chunks
	// Stopped indicates that the job is stopping before the end of its input. An operator that needs all of its input
	// then emits nothing, and retains its state.
	Stopped    bool
	readsToEnd bool // bounded input is read to its end even then
	first      bool // the operator is the first of its chain
}

// Stop implements [operator.Stopper].
func (s *Operator[Out]) Stop() error { s.Stopped = !s.readsToEnd; return nil }

func (s *Operator[Out]) setReadToEnd() { s.readsToEnd = true }

// ReadToEnd makes the instances of an operator process their bounded input to its end even if the job is stopped.
func ReadToEnd(impl *operator.Impl) {
	instance := impl.New
	impl.New = func() operator.Operator {
		o := instance()
		if s, ok := o.(interface{ setReadToEnd() }); ok {
			s.setReadToEnd()
		}
		return o
	}
}

// Open implements [operator.Operator].
func (s *Operator[Out]) Open(ctx *operator.Context) error {
	if _, chunks := any(&s.Out).(*operator.Output[table.Chunk]); !chunks { // For chunks, Send counts the rows.
		s.Out.Metrics = ctx.Metrics
	}
	s.first = ctx.First
	s.ctx = ctx
	s.schedule(ctx.Task)
	return s.Base.Open(ctx)
}

// Outlet implements [operator.Operator].
func (s *Operator[Out]) Outlet(p flow.Outlet) operator.Attacher {
	if p != 0 {
		return nil
	}
	if out, ok := any(&s.Out).(*operator.Output[table.Chunk]); ok {
		s.chunks.Out = out
		return &s.chunks
	}
	return &s.Out
}

// Count adds the rows of a received chunk to the metrics. An exchange counts a chunk as one record, and so must the
// operator after it, or the record counts of a checkpoint would not reconcile.
func (s *Operator[Out]) Count(c *table.Chunk) {
	if s.first {
		s.Metrics.RecordsIn.Add(1)
	} else {
		s.Metrics.RecordsIn.Add(int64(c.Len()))
	}
}

// Send emits a chunk, unless it is empty. A lent chunk is copied unless all receivers borrow it.
func (s *Operator[Out]) Send(c table.Chunk) error {
	n := c.Len()
	if n == 0 {
		return nil
	}
	if err := s.Task.Context().Err(); err != nil { // One input row may produce millions.
		return err
	}
	s.Metrics.RecordsOut.Add(int64(n))
	s.chunks.Out = any(&s.Out).(*operator.Output[table.Chunk])
	return s.chunks.Send(c)
}

// Lend emits a chunk that has encoded vectors, or memory that will be reused.
func (s *Operator[Out]) Lend(c table.Chunk) error {
	c.Lent = true
	return s.Send(c)
}

// Borrowed reports whether a lent chunk would be sent without a copy.
func (s *Operator[Out]) Borrowed() bool { return s.chunks.Borrowed() }
