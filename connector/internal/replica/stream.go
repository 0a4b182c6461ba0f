package replica

import (
	"context"
	"errors"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/flow"
)

const (
	// pageBytes is the size at which a page ends with its transaction. At twice that size it ends within it.
	pageBytes = 1 << 20
	// maxIncomplete is the number of rows whose omitted values are queried together.
	maxIncomplete = 128
	// gather is how long a change waits for others. Each page has a position, which includes all definitions.
	gather = 20 * time.Millisecond
	// manyTables is the number of tables from which positions are deferred; see [stream.defers].
	manyTables = 64
	// maxUrgent is the number of reloads for which a checkpoint is held back.
	maxUrgent = 4
	// urgentWait is how long a checkpoint is held back for a table that cannot be queried yet, as after a restart.
	urgentWait = 5 * time.Second

	idleWait, busyWait = cdc.IdleWait, cdc.BusyWait
)

// stream is the [cdc.Adapter] of a replication.
type stream struct {
	*reading
	Log
	tracker *Tracker
	at      position

	core cdc.Stream
	// urgent counts the urgent reloads since the last transaction boundary.
	urgent int
	// deferred counts the pages since the last position that could have had one.
	deferred int
	// silencedAt is the field Bytes of a position after the last row of all muted tables.
	silencedAt int64
	sweep      *sweep
	// swept indicates that the log has paused since all its rows were committed.
	swept bool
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
	if err = s.core.Advance(ctx); err == nil {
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
	if s.at.Inside = s.core.InWindow() || s.InTransaction() || s.tracker.urgent > 0 || s.defers(); !s.at.Inside {
		s.deferred = 0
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
	if s.deferred == 0 || bytes >= pageBytes {
		s.progress.Report(s.tracker.progress())
	}
	return nil
}

// defers reports whether a page goes without a position, because more of many small tables are about to be loaded. Encoding all
// definitions after each of them would take quadratic time.
func (s *stream) defers() bool {
	t := s.tracker
	if len(t.tables) < manyTables || t.encoded != "" || s.deferred >= len(t.tables)/8 || s.unsealed.Load() > aheadBytes {
		return false
	}
	s.deferred++
	now := time.Now()
	for _, c := range t.tables {
		if c.awaitsSnapshot() && !now.Before(c.pace.Retry) {
			return true
		}
	}
	return false
}

// Fill implements [cdc.Adapter].
func (s *stream) Fill() cdc.Fill {
	switch t := s.tracker; {
	case t.bytes >= 2*pageBytes || len(t.incomplete) >= maxIncomplete:
		return cdc.Overfull
	case t.bytes >= pageBytes || t.urgent > 0 && !s.core.InWindow():
		return cdc.Full
	}
	return cdc.Partial
}

// Empty implements [cdc.Adapter].
func (s *stream) Empty() bool { return s.tracker.Empty() }

// Plan implements [cdc.Adapter].
func (s *stream) Plan(ctx context.Context) (p cdc.Plan, err error) {
	t := s.tracker
	watching := t.watchTarget(s.task, s.settled.Load())
	next, waiting := t.nextSnapshot(time.Now())
	if s.job.Target.topics != nil {
		if p.Busy, err = s.advanceSweep(ctx, next == nil); p.Busy || err != nil {
			return p, err
		}
		t.probeObstacles(time.Now())
		next, waiting = t.nextSnapshot(time.Now())
	}
	p.Wait = idleWait
	if waiting {
		p.Wait = busyWait
	} else if watching {
		p.Wait = pollInterval / 4
	}
	if t.urgent > 0 && s.urgent >= maxUrgent {
		t.relax()
	} else if next != nil && (next.urgent || t.urgent == 0) {
		p.Urgent = next.urgent
		p.Begin = func(ctx context.Context) (cdc.ReadChunk, error) { return s.begin(ctx, next) }
	}
	return p, nil
}

func (s *stream) begin(ctx context.Context, c *Captured) (cdc.ReadChunk, error) {
	if ready, err := s.prepareSweep(ctx, c); !ready || err != nil {
		return nil, err
	}
	limit := c.pace.Limit(s.tracker.ChunkRows)
	chunk, err := s.Snapshot(ctx, c.definition, c.Cursor, limit)
	if waited, postponed := c.pace.Postpone(err, c.Name.String(), s.tracker.log); postponed {
		c.setUrgent(c.urgent && waited <= urgentWait)
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if c.urgent {
		s.urgent++
	}
	if chunk.Whole() {
		limit = 0
	}
	to := c.beginChunk(limit)
	return func(ctx context.Context) (bool, error) {
		defer chunk.Watch(ctx)()
		for s.tracker.bytes < pageBytes {
			row, err := chunk.Next(ctx)
			if err != nil {
				return false, err
			}
			if row == nil {
				to.end()
				return true, nil
			}
			to.add(row)
		}
		return false, nil
	}, nil
}
