package join

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// sourceOperator is everything that a task expects of the operator that [operator.NewSource] returns.
type sourceOperator interface {
	operator.SplitReceiver
	operator.SplitWaiter
	operator.Positioner
	operator.RecordPositioner
	operator.Failer
}

// gatedSource is a source that reads nothing until some build stages are complete. It also withholds its splits from
// the reader, which might prefetch them and evaluate runtime filters.
type gatedSource struct {
	sourceOperator
	reader stageReader
	// readsToEnd reports that the source is read to its end even if the job is stopped.
	readsToEnd bool
	passing    bool
	withheld   []operator.Split
	checkpoint flow.Epoch
	wake       func()
}

// Gate returns a function that makes an instance of a source wait for some stages. whole reports that the source is
// read to its end even if the job is stopped.
func (all Stages) Gate(await []int, whole bool) (func(source operator.Operator) operator.Operator, error) {
	stages, err := all.byNumbers(await)
	return func(source operator.Operator) operator.Operator {
		if len(stages) == 0 {
			return source
		}
		s := &gatedSource{sourceOperator: source.(sourceOperator), readsToEnd: whole}
		s.reader.read(stages)
		return s
	}, err
}

func (s *gatedSource) Open(ctx *operator.Context) error {
	s.wake = ctx.Task.Wake
	s.reader.open(s.wake)
	return s.sourceOperator.Open(ctx)
}

func (s *gatedSource) AddSplit(split operator.Split) error {
	if s.passing {
		return s.sourceOperator.AddSplit(split)
	}
	s.withheld = append(s.withheld, split)
	return nil
}

func (s *gatedSource) Splits() ([]operator.Split, error) {
	splits, err := s.sourceOperator.Splits()
	splits = slices.Concat(splits, s.withheld)
	slices.SortFunc(splits, func(a, b operator.Split) int { return strings.Compare(a.ID, b.ID) })
	return splits, err
}

func (s *gatedSource) Barrier(b flow.Barrier) ([]byte, error) {
	s.checkpoint = b.Epoch
	if !s.passing {
		s.wake()
	}
	return s.sourceOperator.Barrier(b)
}

func (s *gatedSource) Stop() error {
	if err := s.sourceOperator.Stop(); err != nil || s.readsToEnd {
		return err
	}
	return s.pass()
}

func (s *gatedSource) pass() error {
	s.passing = true
	for ; len(s.withheld) > 0; s.withheld = s.withheld[1:] {
		if err := s.sourceOperator.AddSplit(s.withheld[0]); err != nil {
			return err
		}
	}
	return nil
}

func (s *gatedSource) Pull() (operator.Pulled, error) {
	if !s.passing {
		if !s.reader.ready(s.checkpoint) {
			return operator.Pulled{Status: operator.WaitForWake, Watermark: flow.MinTime}, nil
		}
		if err := s.pass(); err != nil {
			return operator.Pulled{}, err
		}
	}
	p, err := s.sourceOperator.Pull()
	if p.Ended {
		s.reader.finish()
	}
	return p, err
}

func (s *gatedSource) Close() error {
	defer s.reader.close()
	return s.sourceOperator.Close()
}

// rowBuffer stores its input until some build stages are complete. It takes the place of a gatedSource where the same
// rows also feed one of those stages. It must be the head of its chain, or it would hold up the end of that stage.
type rowBuffer struct {
	base.Operator[table.Chunk]
	checkpoints bool
	reader      stageReader
	types       []table.Type
	encoder     base.RecordEncoder
	stored      rowStore
	checkpoint  flow.Epoch
	// passing reports that the stored rows have been emitted, and ended that the input has ended.
	passing, ended bool
}

func newRowBuffer(types []table.Type, checkpoints bool) *rowBuffer {
	return &rowBuffer{checkpoints: checkpoints, types: types, encoder: base.NewRecordEncoder(types, nil, base.MatchingKey)}
}

func (b *rowBuffer) read(stages []*buildStage) { b.reader.read(stages) }

func (b *rowBuffer) Open(ctx *operator.Context) error {
	if err := b.Operator.Open(ctx); err != nil {
		return err
	}
	b.reader.open(b.wake)
	b.wake() // The stages may have ended before this task started.
	return b.stored.open(ctx, b.checkpoints, "the buffer of a subquery")
}

// wake may be called from any goroutine. It does not emit rows itself, because mail can run in the middle of a barrier.
func (b *rowBuffer) wake() {
	b.Task.Mail(func() error { b.Task.WakeAt(b, b.Task.Now()); return nil })
}

func (b *rowBuffer) Inlet(flow.Port) any { return b }

func (b *rowBuffer) Receive(batch *flow.Batch[table.Chunk]) (err error) {
	for i := 0; i < len(batch.Values) && err == nil; i++ {
		c := &batch.Values[i]
		b.Count(c)
		if b.passing {
			err = b.Send(*c)
		} else {
			err = b.stored.add(0, b.encoder.Encode(c, nil), nil)
		}
	}
	return err
}

// ProcessingTime emits the stored rows if the stages are complete.
func (b *rowBuffer) ProcessingTime(flow.Time) error {
	if b.passing || b.Stopped || !b.reader.ready(b.checkpoint) {
		return nil
	}
	b.passing = true
	b.reader.finish()
	rows := rowenc.NewBuilder(b.types)
	err := b.stored.drain(b.Task, func(records []rowenc.Encoded) error { return b.Send(rowenc.DecodeRows(rows, records)) })
	if err != nil || !b.ended {
		return err
	}
	return b.Task.Advance(b, flow.MaxTime)
}

func (b *rowBuffer) Barrier(barrier flow.Barrier) ([]byte, error) {
	b.stored.log.Flush()
	b.checkpoint = barrier.Epoch
	if !b.passing {
		b.wake()
	}
	return nil, nil
}

// Watermark holds back event time until the input has ended and all rows are emitted.
func (b *rowBuffer) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (b *rowBuffer) EndInput(flow.Port) error {
	b.ended = true
	if b.passing {
		return b.Task.Advance(b, flow.MaxTime)
	}
	return nil
}

// Holding implements [operator.Holder].
func (b *rowBuffer) Holding() bool { return !b.passing && !b.Stopped }

func (b *rowBuffer) Close() error {
	b.stored.reset()
	b.reader.close()
	return nil
}
