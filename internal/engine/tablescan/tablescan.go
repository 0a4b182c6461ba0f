// Package tablescan reads a bounded table outside a source task, on the goroutine of its caller.
//
// Invariant: the enumerator and the reader are closed when a function returns.
package tablescan

import (
	"cmp"
	"context"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Digest returns a hash of the splits of a source.
func Digest(ctx context.Context, source operator.Source[table.Chunk]) (uint64, error) {
	return (&scan{ctx: ctx}).eachSplit(source, func(operator.Split) error { return nil })
}

// Read passes all chunks of a source to emit, and returns the [Digest] of what it has read. limit bounds each read.
func Read(ctx context.Context, task operator.ReaderContext, source operator.Source[table.Chunk], limit int,
	emit func(*table.Chunk) error,
) (digest uint64, err error) {
	s := &scan{ctx: ctx, limit: limit, emit: emit, woken: make(chan struct{}, 1)}
	task.Context = ctx
	task.Wake = s.wake
	if s.reader, err = source.Reader(&task); err != nil {
		return 0, err
	}
	digest, err = s.eachSplit(source, s.readSplit)
	return digest, cmp.Or(err, s.reader.Close())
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
	limit  int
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
		status, err = s.reader.Read(&read, s.limit)
		for i := 0; i < len(read.Values) && err == nil; i++ {
			err = cmp.Or(s.emit(&read.Values[i]), s.ctx.Err())
		}
		if done = read.Done; status.Wait && !done && err == nil {
			err = s.wait()
		}
	}
	return err
}
