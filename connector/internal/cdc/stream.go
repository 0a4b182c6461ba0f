package cdc

import (
	"context"
	"errors"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
)

// Log is a connection to the log of a database. It passes the changes to the tables of an adapter.
type Log interface {
	// Next handles one message. It reports false if none has arrived until the deadline, or if the page should be handed over first.
	Next(ctx context.Context, deadline time.Time) (bool, error)
	// Watch makes Next return when ctx ends, until stop is called.
	Watch(ctx context.Context) (stop func())
	InTransaction() bool
	// CommitTime is that of the last transaction.
	CommitTime() flow.Time
	// Mark sets the mark to the present end of the log. Reached reports whether everything before the mark has been read.
	Mark(ctx context.Context) error
	Reached() bool
	// Rest releases what has been kept for the next chunk.
	Rest()
	Close() error
}

// Unready is the reason why a table cannot be queried at present.
type Unready string

func (u Unready) Error() string { return string(u) }

// ErrInside makes the job restart from its last checkpoint, because the log cannot be opened at the position of the last page.
var ErrInside = connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true,
	Cause: errors.New("the connection was lost within a transaction or a snapshot")})

// Adapter collects a page of records, and knows which tables await a snapshot.
type Adapter interface {
	Empty() bool
	Fill() Fill
	// Plan is called only outside transactions and windows.
	Plan(ctx context.Context) (Plan, error)
}

// Fill says when a page must end.
type Fill uint8

// The levels of a page.
const (
	Partial  Fill = iota // it ends when no more changes are available
	Full                 // it ends with its transaction
	Overfull             // it ends at once
)

// Plan is the next step of an adapter.
type Plan struct {
	// Busy indicates that the adapter has used the page itself.
	Busy bool
	// Wait is how long the page may wait for its first message.
	Wait time.Duration
	// Begin, if set, begins a chunk and sets the mark behind all transactions that the chunk sees. It returns nil if the chunk is
	// postponed. Unless Urgent is set, it is not called before the log has caught up.
	Begin  func(ctx context.Context) (ReadChunk, error)
	Urgent bool
}

// ReadChunk fills the page with rows of a chunk, and reports whether they are its last.
type ReadChunk func(ctx context.Context) (done bool, _ error)

const (
	// IdleWait is how long a page waits for its first message, and BusyWait the same while a table awaits a snapshot.
	IdleWait, BusyWait = 10 * time.Second, 100 * time.Millisecond
	// A chunk begins when the log has reached a mark that is at most recentMark old, so that its window is short. A job that
	// always lags more than that begins it after maxMarks.
	recentMark = 5 * time.Second
	maxMarks   = 3
)

// Stream alternates between the log and the chunks of snapshots.
type Stream struct {
	Log      Log
	Adapter  Adapter
	Progress *Progress
	// Gather is how long a change waits for others.
	Gather time.Duration

	chunk ReadChunk // nil between chunks
	// marked indicates that the log has not reached the mark of markedAt, and window that this is the mark of a chunk.
	marked, window bool
	markedAt       time.Time
	marks          int // since the last chunk
}

// InWindow reports whether a chunk has begun, and the log has not yet reached its moment.
func (s *Stream) InWindow() bool { return s.window }

// ChangeTime returns the commit time of the current transaction, or the time at which the current chunk began.
func (s *Stream) ChangeTime() flow.Time {
	if s.chunk != nil {
		return flow.TimeOf(s.markedAt)
	}
	return s.Log.CommitTime()
}

// Advance reads one page of a chunk or of the log.
func (s *Stream) Advance(ctx context.Context) (err error) {
	s.Progress.BeginPage()
	changes := 0
	defer func() { s.Progress.EndPage(s.Log.CommitTime(), changes) }()
	plan := Plan{Wait: IdleWait}
	if !s.window && !s.Log.InTransaction() {
		if plan, err = s.Adapter.Plan(ctx); plan.Busy || err != nil {
			return err
		}
		if err := s.schedule(ctx, plan); err != nil {
			return err
		}
	}
	if s.chunk != nil {
		done, err := s.chunk(ctx)
		if done {
			s.chunk = nil
		}
		return err
	}
	if !s.Adapter.Empty() {
		plan.Wait = 0
	}
	if s.Log.InTransaction() {
		changes = 1 // The lag grows although the commit time stays the same.
	}
	err = s.readLog(ctx, plan.Wait)
	if s.reached() {
		s.marked = false
		s.window = false
	}
	return err
}

func (s *Stream) reached() bool { return s.marked && !s.Log.InTransaction() && s.Log.Reached() }

// schedule begins a chunk, or the wait for the end of the log that precedes it.
func (s *Stream) schedule(ctx context.Context, plan Plan) (err error) {
	if plan.Wait > retryWait {
		s.Log.Rest()
	}
	switch {
	case plan.Begin == nil:
		return nil
	case plan.Urgent:
	case s.marked:
		return nil
	case time.Since(s.markedAt) > recentMark && s.marks < maxMarks:
		s.marked = true
		s.markedAt = time.Now()
		s.marks++
		return s.Log.Mark(ctx)
	}
	if s.chunk, err = plan.Begin(ctx); s.chunk != nil {
		s.marked = true
		s.window = true
		s.markedAt = time.Now()
		s.marks = 0
	}
	return err
}

// readLog reads until the page is full, or ends at a transaction boundary for which something waits.
func (s *Stream) readLog(ctx context.Context, wait time.Duration) error {
	if s.reached() {
		return nil
	}
	defer s.Log.Watch(ctx)()
	continued := s.Log.InTransaction()
	deadline := time.Now().Add(wait)
	for first := true; ; first = false {
		if more, err := s.Log.Next(ctx, deadline); err != nil || !more {
			return err
		}
		if first {
			deadline = time.Now().Add(s.Gather)
		}
		switch fill := s.Adapter.Fill(); {
		case fill == Overfull:
			return nil
		case s.Log.InTransaction():
		case continued || fill == Full || s.reached():
			return nil
		}
	}
}
