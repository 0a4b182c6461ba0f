package lookup

import (
	"cmp"
	"context"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/table"
)

// Rescan returns a client that opens a bounded table again for each query, and reads all of it.
func Rescan(task *operator.ReaderContext, open func(context.Context) (operator.Source[table.Chunk], error)) connector.Lookup {
	return &rescan{*task, open}
}

type rescan struct {
	task operator.ReaderContext
	open func(context.Context) (operator.Source[table.Chunk], error)
}

func (*rescan) Close() error { return nil }

func (r *rescan) Read(ctx context.Context, _ []table.Condition, emit func(*table.Chunk) error) (err error) {
	source, err := r.open(ctx)
	if err != nil {
		return err
	}
	splits, err := source.Enumerator()
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, splits.Close()) }()
	s, task := &scan{ctx: ctx, emit: emit, woken: make(chan struct{}, 1)}, r.task
	task.Context, task.Wake = ctx, s.wake
	if s.reader, err = source.Reader(&task); err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, s.reader.Close()) }()
	for {
		found, err := splits.Discover(ctx)
		for i := 0; i < len(found.Splits) && err == nil; i++ {
			if err = s.readSplit(found.Splits[i]); err == nil {
				splits.Finished([]string{found.Splits[i].ID})
			}
		}
		if err != nil || found.Done {
			return err
		}
		if err := s.wait(); err != nil {
			return err
		}
	}
}

// scan drives a reader outside a source task.
type scan struct {
	ctx    context.Context
	reader operator.Reader[table.Chunk]
	emit   func(*table.Chunk) error
	woken  chan struct{}
}

func (s *scan) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// pollInterval is how soon a reader that waits for a time, and not for Wake, is called again.
const pollInterval = 20 * time.Millisecond

func (s *scan) wait() error {
	select {
	case <-s.woken:
	case <-time.After(pollInterval):
	case <-s.ctx.Done():
	}
	return s.ctx.Err()
}

func (s *scan) readSplit(split operator.Split) error {
	err := s.reader.Add(split)
	for done := false; !done && err == nil; {
		var read operator.Records[table.Chunk]
		var status operator.Status
		status, err = s.reader.Read(&read, eval.RowsPerChunk)
		for i := 0; i < len(read.Values) && err == nil; i++ {
			err = cmp.Or(s.emit(&read.Values[i]), s.ctx.Err())
		}
		if done = read.Done; status.Wait && !done && err == nil {
			err = s.wait()
		}
	}
	return err
}
