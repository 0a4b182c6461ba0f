package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/table"
)

// lender is a source whose readers can reuse their memory.
type lender interface {
	operator.Source[table.Chunk]
	// LendingReader returns a reader that may return lent chunks, which are valid until its next call. It may also lend
	// chunks to the row filters that are marked by vector.Borrowing.
	LendingReader(*operator.ReaderContext) (operator.Reader[table.Chunk], error)
}

// lendingSource is a source whose readers lend.
type lendingSource struct{ lender }

func (s lendingSource) Reader(ctx *operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	return s.LendingReader(ctx)
}

// sourceOperator is everything that a task expects of the operator that [operator.NewSource] returns.
type sourceOperator interface {
	operator.SplitReceiver
	operator.SplitWaiter
	operator.Positioner
	operator.RecordPositioner
	operator.Failer
}

// lendingScan is a source operator whose chunks pass through a [base.ChunkOutlet].
type lendingScan struct {
	sourceOperator
	outlet base.ChunkOutlet
}

// newSource returns the operator of a source, which lends its chunks if it can and they need no timestamps.
func newSource(cfg operator.SourceConfig[table.Chunk]) operator.Operator {
	src, lends := cfg.Source.(lender)
	if !lends || cfg.Watermark.Timestamp != nil || src.Info().Unbounded {
		return operator.NewSource(cfg)
	}
	cfg.Source = lendingSource{src}
	return &lendingScan{operator.NewSource(cfg).(sourceOperator), base.ChunkOutlet{Out: new(operator.Output[table.Chunk])}}
}

func (s *lendingScan) Outlet(o flow.Outlet) operator.Attacher {
	if o == 0 {
		return &s.outlet
	}
	return s.sourceOperator.Outlet(o)
}

func (s *lendingScan) Open(ctx *operator.Context) error {
	if err := s.sourceOperator.Outlet(0).Attach(s); err != nil {
		return err
	}
	return s.sourceOperator.Open(ctx)
}

// Receive takes the chunks of the reader.
func (s *lendingScan) Receive(b *flow.Batch[table.Chunk]) error {
	for _, c := range b.Values {
		if err := s.outlet.Send(c); err != nil {
			return err
		}
	}
	return nil
}
