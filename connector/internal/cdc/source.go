package cdc

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver is what a database provides for a source of typed rows. S is the type of a position in a piece of a snapshot, and P that of
// a position in the log. A bounded source needs only the fields up to Pieces.
type Driver[S, P any] struct {
	Info operator.SourceInfo
	// Err reports invalid options.
	Err error
	// Enumerator returns the enumerator of the snapshot's pieces. For CDC it is [hybrid.Versioned], and has no pieces if
	// [Options.SkipsSnapshot]. wrap, which may be nil, is applied to the enumerator of both phases.
	Enumerator func() (pieces operator.Enumerator, wrap func(operator.Enumerator) operator.Enumerator)
	// Pieces returns the function with which one subtask opens its pieces.
	Pieces func(task *operator.ReaderContext) func(ctx context.Context, at S) (Piece[S], error)
	// OnDemand indicates that a subtask reads one piece at a time.
	OnDemand bool

	Options
	// Tables need only the fields Name and Table.
	Tables []Table
	// Start returns the position that follows the snapshot.
	Start func(table.Version) (P, error)
	// Fields returns the fields of a position that belong to this package. behind indicates that no checkpoint has followed the snapshot.
	Fields func(at *P) (loads *string, behind *bool)
	// Open reads the log after a position into a changelog.
	Open func(ctx context.Context, from P, to *Changelog, task *operator.ReaderContext) (RowLog[P], error)
	// Retention may be nil.
	Retention Retention
}

// Retention returns how many bytes of the log a source has not committed, and how many the server retains for it. The latter is -1
// if the server retains none yet.
type Retention func(ctx context.Context, task *operator.ReaderContext) (backlog, retained int64, err error)

// Backlog returns the backlog of a source with some progress.
func (r Retention) Backlog(ctx context.Context, task *operator.ReaderContext, c *obs.Capture) (b operator.Backlog, err error) {
	b.Capture = c
	if r != nil && task.Subtask == 0 { // The log is retained for the source as a whole, whichever subtask reads it.
		b.Amount, c.RetainedBytes, err = r(ctx, task)
	}
	if c.RetainedBytes >= 0 {
		b.Unit = obs.BacklogBytes
	}
	return b, err
}

// Piece is a part of a snapshot that one subtask reads.
type Piece[S any] interface {
	// Read adds a page of rows, and reports whether they are the last.
	Read(ctx context.Context, to dbrow.To) (done bool, _ error)
	// Position also returns the size of the last page, and the estimated rows of the whole snapshot.
	Position() (at S, bytes int, estimate int64)
	Close() error
}

// Rows returns the bounded source of a driver's snapshot.
func Rows[T, S, P any](d *Driver[S, P]) operator.Source[T] {
	return snapshot[T, S, P]{driver: d, info: d.Info, progress: &Progress{},
		to: func(p *connector.Page[T, S]) dbrow.To { return &dbrow.Rows[T, S]{Page: p} }}
}

type snapshot[T, S, P any] struct {
	driver   *Driver[S, P]
	info     operator.SourceInfo
	to       func(*connector.Page[T, S]) dbrow.To
	pieces   operator.Enumerator // or nil
	progress *Progress
}

func (s snapshot[T, S, P]) Info() operator.SourceInfo { return s.info }
func (s snapshot[T, S, P]) Validate() error           { return s.driver.Err }

func (s snapshot[T, S, P]) Enumerator() (operator.Enumerator, error) {
	if s.pieces == nil {
		s.pieces, _ = s.driver.Enumerator()
	}
	return s.pieces, s.driver.Err
}

func (s snapshot[T, S, P]) Reader(task *operator.ReaderContext) (operator.Reader[T], error) {
	open := s.driver.Pieces(task)
	return connector.Source[T, S]{Kind: s.info.Kind, Err: s.driver.Err,
		Open: func(ctx context.Context, from connector.Split[S]) (connector.Stream[T, S], error) {
			p, err := open(ctx, from.At)
			return pieceStream[T, S]{p, s.to, s.progress}, err
		}}.Reader(task)
}

type pieceStream[T, S any] struct {
	Piece[S]
	to       func(*connector.Page[T, S]) dbrow.To
	progress *Progress
}

func (s pieceStream[T, S]) Next(ctx context.Context, page *connector.Page[T, S]) (err error) {
	if page.Done, err = s.Read(ctx, s.to(page)); err == nil {
		var estimate int64
		page.Next, page.Bytes, estimate = s.Position()
		s.progress.ReadSnapshot(int64(len(page.Values)), estimate)
	}
	return err
}

// Changes returns the source that reads a driver's snapshot, and then its log.
func Changes[T, S, P any](d *Driver[S, P]) operator.Source[flow.Change[T]] {
	return changes[T, S, P]{d}
}

type changes[T, S, P any] struct{ driver *Driver[S, P] }

func (c changes[T, S, P]) Validate() error { return c.driver.Err }

func (c changes[T, S, P]) Info() operator.SourceInfo {
	info := c.driver.Info
	info.Unbounded = true
	info.Assign = operator.AssignSpread
	info.Changes = flow.AllChanges
	info.Transactional = true
	info.Snapshot = !c.driver.Incremental
	return info
}

func (c changes[T, S, P]) phases(pieces operator.Enumerator, loads string, progress *Progress) *hybrid.Source[flow.Change[T]] {
	first := snapshot[flow.Change[T], S, P]{driver: c.driver, info: c.Info(), pieces: pieces, progress: progress,
		to: func(p *connector.Page[flow.Change[T], S]) dbrow.To { return &dbrow.Changes[T, S]{Page: p} }}
	first.info.Unbounded = false
	if c.driver.OnDemand {
		first.info.Assign = operator.AssignOnDemand
	}
	return hybrid.New[flow.Change[T]](first, hybrid.After(func(_ context.Context, read table.Version) (operator.Source[flow.Change[T]], error) {
		return &logSource[T, S, P]{changes: c, read: read, loads: loads, progress: progress}, nil
	}))
}

func (c changes[T, S, P]) Enumerator() (operator.Enumerator, error) {
	initial := c.driver.newChangelog()
	for _, t := range initial.Tables {
		t.Reload()
		t.Pending = c.driver.SkipsSnapshot()
	}
	if err := initial.encode(); err != nil {
		return nil, fmt.Errorf("encoding the first position: %w", err)
	}
	pieces, wrap := c.driver.Enumerator()
	e, err := c.phases(pieces, initial.encoded, nil).Enumerator()
	if err == nil && wrap != nil {
		e = wrap(e)
	}
	return e, err
}

func (d *Driver[S, P]) newChangelog() *Changelog {
	c := &Changelog{options: d.Options, stream: Stream{Progress: &Progress{}}}
	for _, t := range d.Tables {
		t.of = c
		c.Tables = append(c.Tables, &t)
	}
	return c
}

func (c changes[T, S, P]) Reader(task *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	progress := &Progress{}
	r, err := c.phases(nil, "", progress).Reader(task)
	if err != nil {
		return nil, err
	}
	return reader[T]{r.(hybridReader[T]), progress, int64(len(c.driver.Tables)), c.driver.Retention, task}, nil
}

// hybridReader is a reader with the optional interfaces that package hybrid implements.
type hybridReader[T any] interface {
	pageReader[T]
	operator.QueueReader
	operator.BackfillReader
}

// reader reports the progress of one subtask.
type reader[T any] struct {
	hybridReader[T]
	progress  *Progress
	tables    int64
	retention Retention
	task      *operator.ReaderContext
}

// Committed implements [operator.EpochReader]. No checkpoint begins before the whole snapshot has been read, so this
// is how a subtask that gets no further split learns that the snapshot has finished.
func (r reader[T]) Committed(e flow.Epoch, splits []operator.Split) error {
	r.progress.endSnapshot()
	return r.hybridReader.Committed(e, splits)
}

// Backlog implements [operator.BacklogReader].
func (r reader[T]) Backlog(ctx context.Context) (operator.Backlog, error) {
	return r.retention.Backlog(ctx, r.task, r.progress.capture(r.tables))
}
