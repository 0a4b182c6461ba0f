package join

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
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
