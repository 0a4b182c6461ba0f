package iceberg

import (
	"errors"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

type changeSink[T any] struct{ written }

func (s *changeSink[T]) Info() operator.SinkInfo { return s.info(flow.AllChanges) }

// Writer returns a writer whose key files are equality delete files. Each generation gets a sequence number of its own.
func (s *changeSink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[flow.Change[T]], error) {
	if s.err != nil {
		return nil, s.err
	}
	to, err := s.w.target(ctx)
	if err != nil {
		return nil, err
	}
	w := lake.NewChangeWriter[T](ctx, s.w.columns, s.w.keys)
	w.Check, w.Encode = to.checkRequired, func(c lake.Changes) ([]byte, error) {
		p := to.committable
		p.Data = c.Data
		p.Deletes = c.Keys
		p.Changes = c.Count
		p.Complete = c.Complete
		return p.encode()
	}
	if len(to.parts) > 0 {
		w.Partition = folderOf[T](to.parts, nil)
	}
	if w.Data, err = fileWriter[T](to, ctx, rows, &w.Generation); err != nil {
		return nil, err
	}
	if w.Keys, err = fileWriter[T](to, ctx, equals, &w.Generation); err != nil {
		return nil, errors.Join(err, w.Data.Close())
	}
	return w, nil
}
