package cdc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// RowLog is a [Log] that feeds a [Changelog].
type RowLog[P any] interface {
	Log
	Loader
	// Position is also called within a transaction. It must then count the changes that have been emitted, so that the log skips them
	// after a reconnection. partial indicates that there are any.
	Position() (at P, partial bool)
	// Committed receives the position of a completed checkpoint. It is called from another goroutine.
	Committed(at P)
}

// gather is how long a change waits for others. A page of one would cost more than decoding it.
const gather = 2 * time.Millisecond

// logSource is the second phase of a source of changes.
type logSource[T, S, P any] struct {
	changes[T, S, P]
	read     table.Version
	loads    string
	progress *Progress
}

func (s *logSource[T, S, P]) source(r *logReader[T, S, P]) connector.Source[flow.Change[T], P] {
	return connector.Source[flow.Change[T], P]{Kind: s.driver.Info.Kind, Err: s.driver.Err, Endless: true, Transactional: true,
		Open: r.open, Committed: r.committed, List: func(context.Context) ([]connector.Split[P], error) {
			at, err := s.driver.Start(s.read)
			loads, behind := s.driver.Fields(&at)
			*loads = s.loads
			*behind = !s.driver.SkipsSnapshot()
			return []connector.Split[P]{{ID: "log", At: at}}, err
		}}
}

func (s *logSource[T, S, P]) Enumerator() (operator.Enumerator, error) {
	return s.source(nil).Enumerator()
}

func (s *logSource[T, S, P]) Reader(task *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	r := &logReader[T, S, P]{logSource: s, task: task, gate: make(chan struct{})}
	r.openGate = sync.OnceFunc(func() { close(r.gate) })
	inner, err := s.source(r).Reader(task)
	if err != nil {
		return nil, err
	}
	r.pageReader = inner.(pageReader[T])
	r.owes.Store(slices.ContainsFunc(s.driver.Tables, func(t Table) bool { return t.generation() != 0 }))
	return r, nil
}

type pageReader[T any] interface {
	operator.Reader[flow.Change[T]]
	operator.EpochReader
	operator.FetchReader
	operator.PlaceReader
}

// logReader is the reader of one subtask.
type logReader[T, S, P any] struct {
	pageReader[T]
	*logSource[T, S, P]
	task *operator.ReaderContext
	// gate delays the log until a checkpoint has followed the snapshot. Otherwise a change could overtake the snapshot's row.
	gate     chan struct{}
	openGate func()
	// owes holds checkpoints back while a table may have to be loaded before the first, until the pages do so.
	owes atomic.Bool
	mu   struct {
		sync.Mutex
		log       RowLog[P] // the one that was opened last
		committed P
	}
}

// Read keeps the two changes of an update in one batch. Otherwise a sink without transactions would briefly show the row as deleted.
func (r *logReader[T, S, P]) Read(into *operator.Records[flow.Change[T]], limit int) (operator.Status, error) {
	owes := r.owes.Load()
	status, err := r.pageReader.Read(into, max(limit-1, 1))
	if n := len(into.Values); err == nil && n > 0 && into.Values[n-1].Kind == flow.UpdatedFrom {
		var second operator.Records[flow.Change[T]]
		status, err = r.pageReader.Read(&second, 1)
		for i, change := range second.Values {
			into.Append(change, second.Time(i))
		}
		into.Bytes += second.Bytes
	}
	status.InTransaction = status.InTransaction || owes
	return status, err
}

func (r *logReader[T, S, P]) release() {
	if r.owes.Swap(false) {
		r.task.Wake()
	}
}

func (r *logReader[T, S, P]) committed(_ context.Context, splits []connector.Split[P]) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range splits {
		r.openGate()
		r.mu.committed = s.At
		if r.mu.log != nil {
			r.mu.log.Committed(s.At)
		}
	}
	return nil
}

func (r *logReader[T, S, P]) open(ctx context.Context, from connector.Split[P]) (_ connector.Stream[flow.Change[T], P], err error) {
	c := r.driver.newChangelog()
	loads, behind := r.driver.Fields(&from.At)
	if err := json.Unmarshal([]byte(cmp.Or(*loads, "{}")), &c.stored); err != nil {
		return nil, Undecodable(err)
	}
	if c.stored.Inside {
		return nil, ErrInside
	}
	s := &logStream[T, P]{changelog: c, fields: r.driver.Fields, release: r.release}
	s.to.Page = &s.early
	s.to.doubts = &c.doubts
	c.To = &s.to
	c.log = r.task.Log
	c.rows = func() int { return len(s.to.Page.Values) }
	for _, t := range c.Tables {
		t.Restore(t.Name)
	}
	if !c.holds() { // Otherwise the position has been restored, so a checkpoint has followed the snapshot.
		r.release()
		if *behind {
			s.gate = r.gate
		}
	}
	if s.log, err = r.driver.Open(ctx, from.At, c, r.task); err != nil {
		return nil, err
	}
	c.loader = s.log
	c.stream = Stream{Log: s.log, Adapter: c, Progress: r.progress, Gather: gather}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.log == nil { // The restored checkpoint has been committed.
		r.mu.committed = from.At
	}
	r.mu.log = s.log
	s.log.Committed(r.mu.committed)
	return s, nil
}

// Undecodable returns the error of a stored position that cannot be decoded.
func Undecodable(err error) error {
	return &flow.Failure{Domain: flow.DomainUser,
		Cause: flow.CodeStateUnusable.Wrap(fmt.Errorf("the position in the checkpoint cannot be decoded: %w", err), dbrow.Resnapshot)}
}

type logStream[T, P any] struct {
	log       RowLog[P]
	changelog *Changelog
	fields    func(*P) (*string, *bool)
	gate      <-chan struct{} // nil once it has opened
	release   func()
	to        doubtfulPage[T, P]
	// early has the events that precede the first page.
	early connector.Page[flow.Change[T], P]
}

func (s *logStream[T, P]) Close() error { return s.log.Close() }

func (s *logStream[T, P]) Next(ctx context.Context, page *connector.Page[flow.Change[T], P]) error {
	if s.gate != nil {
		select {
		case <-s.gate:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		s.gate = nil
	}
	if s.to.Page != &s.early { // The reader has the first page.
		s.release()
	}
	for i, event := range s.early.Values {
		page.Append(event, s.early.Time(i))
	}
	s.early.Reset()
	s.to.Page = page
	c := s.changelog
	if err := c.advance(ctx); err != nil {
		return err
	}
	s.to.finish()
	page.InTransaction = c.stored.Inside
	if !c.stored.Inside {
		page.Next, page.InTransaction = s.log.Position()
	}
	page.Bytes = c.Bytes
	loads, behind := s.fields(&page.Next)
	*loads = c.encoded
	*behind = false
	return nil
}
