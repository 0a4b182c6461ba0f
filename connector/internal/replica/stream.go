package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
)

const (
	// pageBytes is the size at which a page ends with its transaction. At twice that size it ends within it.
	pageBytes = 1 << 20
	// maxIncomplete is the number of rows whose omitted values are queried together.
	maxIncomplete = 128
	// gather is how long a change waits for others. Each page has a position, which includes all definitions.
	gather = 20 * time.Millisecond
	// idleWait is how long a page waits for its first message, and busyWait the same while a table awaits a snapshot.
	idleWait, busyWait = 10 * time.Second, 100 * time.Millisecond
	// A chunk begins when the log has reached a mark that is at most recentMark old, so that its window is short. A job that
	// always lags more than that begins it after maxMarks.
	recentMark = 5 * time.Second
	maxMarks   = 3
	// maxUrgent is the number of reloads for which a checkpoint is held back.
	maxUrgent = 4
	// urgentWait is how long a checkpoint is held back for a table that cannot be queried yet, as after a restart.
	urgentWait = 5 * time.Second
	// A table that cannot be queried is tried again after retryWait, and reported after each unreadyReport.
	retryWait, unreadyReport = 250 * time.Millisecond, 30 * time.Second
)

// stream alternates between the log and the chunks of snapshots.
type stream struct {
	*reading
	Log
	tracker *Tracker
	at      position

	chunk Chunk // nil between chunks
	copy  *chunkCopy
	// marked indicates that the log has not reached the mark of markedAt, and window that this is the mark of a chunk.
	marked, window bool
	markedAt       time.Time
	// marks counts the marks since the last chunk, and urgent the urgent reloads since the last transaction boundary.
	marks, urgent int
	lag           time.Duration
	// silencedAt is the field Bytes of a position after the last row of all muted tables.
	silencedAt int64
	sweep      *sweep
	// swept indicates that the log has paused since all its rows were committed.
	swept bool
}

// changeTime returns the commit time of the current transaction, or the time at which the current chunk began.
func (s *stream) changeTime() flow.Time {
	if s.chunk != nil {
		return flow.TimeOf(s.markedAt)
	}
	return s.CommitTime()
}

func (s *stream) Close() error {
	s.endSweep()
	return s.Log.Close()
}

// Next implements [connector.Stream].
func (s *stream) Next(ctx context.Context, page *connector.Page[Record, position]) (err error) {
	if !s.at.Inside {
		if err := s.awaitTarget(ctx); err != nil {
			return err
		}
	}
	s.tracker.page = ctx
	s.pausedAt.Store(0)
	defer func() { s.pausedAt.Store(int64(flow.TimeOf(time.Now()))) }()
	if err = s.advance(ctx); err == nil {
		err = s.tracker.complete(func(d *Definition, keys [][]Value, found func(int, []Value)) (bool, error) {
			err := s.Reselect(ctx, d, keys, found)
			if _, unready := errors.AsType[Unready](err); unready {
				return false, nil
			}
			return true, err
		})
	}
	if err != nil {
		return err
	}
	if s.at.Inside = s.chunk != nil || s.window || s.InTransaction() || s.tracker.urgent > 0; !s.at.Inside {
		s.urgent = 0
		if s.at.Log, err = s.Position(); err != nil {
			return err
		}
		if s.at.State, err = s.tracker.State(); err != nil {
			return err
		}
	}
	records, bytes := s.tracker.take()
	for _, r := range records {
		page.Append(r, flow.MinTime)
	}
	s.at.Bytes += int64(bytes)
	if s.tracker.silenced {
		s.tracker.silenced = false
		s.silencedAt = s.at.Bytes
	}
	s.unsealed.Add(int64(bytes))
	page.Next = s.at
	page.Bytes = bytes
	page.InTransaction = s.at.Inside
	if s.at.Inside {
		page.Next = position{Bytes: s.at.Bytes, Inside: true}
	} else {
		page.Bytes += 2 * (len(s.at.Log) + len(s.at.State)) // A page has the positions of its start and its end.
	}
	progress := s.tracker.progress()
	progress.Lag = s.lag
	s.publish(progress)
	return nil
}

func (s *stream) publish(p obs.Capture) {
	if last := s.progress.Load(); last == nil || *last != p {
		s.progress.Store(&p)
	}
}

// advance reads one page of a chunk or of the log.
func (s *stream) advance(ctx context.Context) error {
	wait := idleWait
	if s.chunk == nil && !s.window && !s.InTransaction() {
		next, waiting := s.tracker.nextSnapshot(time.Now())
		if s.job.Target.topics != nil {
			if busy, err := s.advanceSweep(ctx, next == nil); busy || err != nil {
				return err
			}
			s.tracker.probeObstacles(time.Now())
			next, waiting = s.tracker.nextSnapshot(time.Now())
		}
		if !waiting {
			s.Rest()
		}
		if err := s.schedule(ctx, next); err != nil {
			return err
		}
		if waiting {
			wait = busyWait
		}
	}
	if s.chunk != nil {
		return s.readChunk(ctx)
	}
	if !s.tracker.Empty() {
		wait = 0
	}
	err := s.readLog(ctx, wait)
	if s.marked && !s.InTransaction() && s.Reached() {
		s.marked, s.window = false, false
	}
	return err
}

// schedule begins a chunk of a table, which may be nil, or the wait for the end of the log that precedes it.
func (s *stream) schedule(ctx context.Context, c *Captured) error {
	if s.tracker.urgent > 0 && s.urgent >= maxUrgent {
		s.tracker.relax()
		return nil
	}
	switch {
	case c == nil:
		return nil
	case c.urgent:
	case s.marked || s.tracker.urgent > 0:
		return nil
	case time.Since(s.markedAt) > recentMark && s.marks < maxMarks:
		s.marked = true
		s.markedAt = time.Now()
		s.marks++
		return s.Mark(ctx)
	}
	if ready, err := s.prepareSweep(ctx, c); !ready || err != nil {
		return err
	}
	after, limit := c.chunkRange()
	chunk, err := s.Snapshot(ctx, c.definition, after, limit)
	if why, unready := errors.AsType[Unready](err); unready {
		s.postpone(c, why)
		return nil
	} else if err != nil {
		return err
	}
	if c.urgent {
		s.urgent++
	}
	if chunk.Whole() {
		limit = 0
	}
	s.chunk = chunk
	s.copy = c.beginChunk(limit)
	s.marked = true
	s.window = true
	s.markedAt = time.Now()
	s.marks = 0
	return nil
}

func (s *stream) postpone(c *Captured, why Unready) {
	now := time.Now()
	c.retry = now.Add(retryWait)
	if !c.unready.IsZero() && now.Sub(c.unready) > urgentWait {
		c.setUrgent(false)
	}
	if c.unready.IsZero() {
		c.unready = now
	} else if now.Sub(c.unready) > unreadyReport {
		c.unready = now
		s.tracker.log.Warn(fmt.Sprintf("the snapshot of table %s is waiting, because %s", c.Name, why))
	}
}

func (s *stream) readChunk(ctx context.Context) error {
	defer s.chunk.Watch(ctx)()
	for s.tracker.bytes < pageBytes {
		row, err := s.chunk.Next(ctx)
		if err != nil {
			return err
		}
		if row == nil {
			s.copy.end()
			s.chunk = nil
			s.copy = nil
			break
		}
		s.copy.add(row)
	}
	return nil
}

// readLog reads until the page is full, or ends at a transaction boundary for which something waits.
func (s *stream) readLog(ctx context.Context, wait time.Duration) error {
	t, continued := s.tracker, s.InTransaction()
	if !continued && s.marked && s.Reached() {
		return nil
	}
	defer s.Watch(ctx)()
	last := s.CommitTime()
	deadline := time.Now().Add(wait)
	defer func() {
		if s.CommitTime() != last {
			s.lag = max(time.Since(s.CommitTime().Std()), 0)
		} else if !s.InTransaction() && wait > 0 && !time.Now().Before(deadline) {
			s.lag = 0
		}
	}()
	for first := true; ; first = false {
		if more, err := s.Log.Next(ctx, deadline); err != nil || !more {
			return err
		}
		if first {
			deadline = time.Now().Add(gather)
		}
		switch {
		case t.bytes >= 2*pageBytes || len(t.incomplete) >= maxIncomplete:
			return nil
		case s.InTransaction():
		case continued || t.bytes >= pageBytes || t.urgent > 0 && !s.window || s.marked && s.Reached():
			return nil
		}
	}
}
