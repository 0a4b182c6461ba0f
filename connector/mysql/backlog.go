package mysql

import (
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Reader returns the reader of one subtask, which reports its own progress.
func (c *changes[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	s := *c.source
	s.progress = &dbrow.Progress{}
	r, err := phases[T](&s).Reader(ctx)
	if err != nil {
		return nil, err
	}
	return dbrow.Measure(r, s.progress, len(s.tables)), nil
}

// estimatedRows returns the server's estimate of the rows of all tables, which must have been resolved.
func (s *source) estimatedRows() (rows int64) {
	for _, t := range s.tables {
		rows += t.rows
	}
	return rows
}
