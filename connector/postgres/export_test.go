package postgres

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// ErrKilled ends a commit as the death of its process would.
var ErrKilled = errKilled

// Step is called between the steps of a commit.
func Step(fn func(step string) error) Option {
	return option(func(o *options) { o.testing.step = fn })
}

// ReleasedPosition returns the second phase of a CDC source, at a position that has only an LSN.
func ReleasedPosition[T any](url, name, slot, lsn string) operator.Source[flow.Change[T]] {
	s := Changes[T](url, name, Slot(slot)).(*changes[T]).source
	return &logSource[T]{s, table.Version{After: table.Position{"": lsn}}}
}
