package lookup

import (
	"cmp"
	"context"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// Rescan returns a client that opens a bounded table again for each query, and reads all of it.
func Rescan(task *operator.ReaderContext, open func(context.Context) (operator.Source[table.Chunk], error)) connector.Lookup {
	return &rescan{task: *task, open: open}
}

type rescan struct {
	task operator.ReaderContext
	open func(context.Context) (operator.Source[table.Chunk], error)
	// digest identifies the splits that were read last.
	digest uint64
}

// unchanged reports whether the table still has the splits that were read last. After an error it reports false.
func (r *rescan) unchanged(ctx context.Context) bool {
	source, err := r.open(ctx)
	if err != nil {
		return false
	}
	digest, err := (&scan{ctx: ctx}).eachSplit(source, func(operator.Split) error { return nil })
	return err == nil && digest == r.digest
}

func (*rescan) Close() error { return nil }

func (r *rescan) Read(ctx context.Context, _ []table.Condition, emit func(*table.Chunk) error) (err error) {
	source, err := r.open(ctx)
	if err != nil {
		return err
	}
	s := &scan{ctx: ctx, emit: emit, woken: make(chan struct{}, 1)}
	task := r.task
	task.Context = ctx
	task.Wake = s.wake
	if s.reader, err = source.Reader(&task); err != nil {
		return err
	}
	r.digest, err = s.eachSplit(source, s.readSplit)
	return cmp.Or(err, s.reader.Close())
}

// eachSplit discovers all splits of a source, and returns a hash of them.
func (s *scan) eachSplit(source operator.Source[table.Chunk], visit func(operator.Split) error) (digest uint64, err error) {
	splits, err := source.Enumerator()
	if err != nil {
		return 0, err
	}
	defer func() { err = cmp.Or(err, splits.Close()) }()
	for {
		found, err := splits.Discover(s.ctx)
		for i := 0; i < len(found.Splits) && err == nil; i++ {
			digest, err = xxh3.HashSeed(found.Splits[i].Data, digest), visit(found.Splits[i])
			if err == nil {
				splits.Finished([]string{found.Splits[i].ID})
			}
		}
		if err != nil || found.Done {
			return digest, err
		}
		if err := s.wait(); err != nil {
			return 0, err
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
