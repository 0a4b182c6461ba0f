package replica

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/extsort"
)

// sweep deletes the keys of a topic that a reload has not written: those of rows that have disappeared, and those with an
// earlier encoding. Only the topic knows them. Deleting all keys before the reload would be simpler, but consumers would then see
// an empty table.
//
//  1. The table is muted. When its rows have been committed, the end offsets of the topic are stored, and the reload begins.
//  2. When the reload has ended, the log pauses until all rows have been committed.
//  3. The topic is read, and its keys are sorted.
//  4. Each key that has a value before the stored offsets, and no message after them, gets a tombstone if the job has
//     written that value, or if the user has declared that the topic has no other writer.
//  5. A consumer may decode an earlier encoding to a present key, as with 1 and "1", and delete that row. If the encoding may have
//     changed, a backfill therefore follows the commit of the tombstones, so that its messages have later timestamps.
//
// A restart repeats the steps from 2 on.
type sweep struct {
	table *Captured
	// unread has the earlier ranges of all partitions before the later ones, because a key moves when partitions are added.
	unread []Range
	// keys has the verdict on each message. It is nil before step 3, and sorted before step 4.
	keys   *extsort.Sorter
	sorted *extsort.Iterator
	next   *extsort.Entry
	// spared counts the keys whose last verdict is foreignKey.
	spared int
}

// The verdicts on messages.
const (
	currentKey byte = iota
	staleKey
	foreignKey
)

// sweepOffsets is the number of offsets that are read for one page.
const sweepOffsets = 256 << 10

// sweeps reports whether a reload deletes the keys of the rows that the source has lost.
func (j *Job) sweeps() bool { return j.Target.topics != nil && !j.Source.SkipTruncate }

// prepareSweep performs step 1 if a chunk would begin a reload. It reports whether the chunk may be read.
func (s *stream) prepareSweep(ctx context.Context, c *Captured) (ready bool, _ error) {
	t := s.tracker
	if t.Target.topics == nil {
		return c.preparePartitions(ctx)
	}
	t.state.Writer = cmp.Or(t.state.Writer, rand.Text()[:8])
	begins := c.Pending == Reload && !c.isSignal() && len(c.definition.Key) > 0 && c.Muted
	wanted := begins && (c.Stale || t.Overwrite && t.sweeps())
	if (wanted || c.Pending == Backfill) && (t.silenced || s.settled.Load() < s.silencedAt) {
		c.pace.Retry = time.Now().Add(busyWait)
		return false, nil
	}
	if !begins {
		return true, nil
	}
	name := c.targetName().String()
	ranges, err := t.Target.topics.Ranges(ctx, name)
	if err != nil {
		return false, err
	}
	c.Sweep = nil
	switch {
	case !slices.ContainsFunc(ranges, func(r Range) bool { return r.Start < r.End }):
	case wanted:
		for _, r := range ranges {
			c.Sweep = append(c.Sweep, r.End)
		}
	case !c.warned && t.sweeps():
		c.warned = true
		t.log.Warn(fmt.Sprintf("%s already has messages, and keeps the keys that table %s lacks; to delete those, add %s and %s",
			name, c.Name, t.option("'stale-rows' = 'delete'", "DeleteStaleRows"), t.Reloading(c.Name)))
	}
	return true, nil
}

// advanceSweep performs a part of the steps 2 to 4, and reports whether the log must wait. It begins a sweep only if idle is set.
func (s *stream) advanceSweep(ctx context.Context, idle bool) (busy bool, err error) {
	t := s.tracker
	for _, c := range t.tables {
		if idle && s.sweep == nil && c.Sweep != nil && c.definition != nil && !c.Muted && !c.Table.Loading {
			s.sweep = &sweep{table: c}
		}
	}
	w := s.sweep
	switch {
	case w == nil:
		s.swept = false
		return false, nil
	case !t.Empty():
		return true, nil
	case !s.swept && s.settled.Load() < s.at.Bytes:
		select {
		case <-s.released:
		case <-time.After(idleWait):
		case <-ctx.Done():
		}
		return true, context.Cause(ctx)
	case w.keys == nil:
		s.swept = true
		err = w.plan(ctx)
	case len(w.unread) > 0:
		err = w.read(ctx)
	default:
		err = w.emit(ctx)
	}
	if err != nil && (ctx.Err() != nil || flow.FailureOf(err).Retryable) {
		return true, err
	}
	if err != nil {
		t.log.Warn(fmt.Sprintf("%s keeps the keys that table %s no longer has: %v. Correct that, and %s", w.table.Table.Target, w.table.Name,
			err, t.Reloading(w.table.Name)))
	}
	if err != nil || w.sorted != nil && w.next == nil {
		w.table.Stale = false
		w.table.Rekeyed = false
		w.table.Sweep = nil
		t.encoded = ""
		s.endSweep()
	}
	return true, nil
}

func (s *stream) endSweep() {
	if s.sweep != nil && s.sweep.keys != nil {
		_ = s.sweep.keys.Close() // It has no data that matters.
	}
	s.sweep = nil
}

// boundary returns the offset at which the reload has begun in a partition.
func (w *sweep) boundary(partition int32) int64 {
	if int(partition) < len(w.table.Sweep) {
		return w.table.Sweep[partition]
	}
	return 0
}

func (w *sweep) plan(ctx context.Context) error {
	ranges, err := w.table.tracker.Target.topics.Ranges(ctx, w.table.Table.Target.String())
	add := func(partition int32, start, end int64) {
		for ; start < end; start += sweepOffsets {
			w.unread = append(w.unread, Range{partition, start, min(start+sweepOffsets, end)})
		}
	}
	for _, r := range ranges {
		if r.End < w.boundary(r.Partition) {
			return failure("the topic has lost messages during the reload")
		}
		add(r.Partition, r.Start, w.boundary(r.Partition))
	}
	for _, r := range ranges {
		add(r.Partition, max(r.Start, w.boundary(r.Partition)), r.End)
	}
	w.keys = newSorter()
	return err
}

func (w *sweep) read(ctx context.Context) error {
	r := w.unread[0]
	w.unread = w.unread[1:]
	earlier := r.Start < w.boundary(r.Partition)
	t := w.table.tracker
	return t.Target.topics.Read(ctx, w.table.Table.Target.String(), r, func(key, value, writer []byte) error {
		verdict := foreignKey
		switch {
		case key == nil:
			return nil
		case !earlier || value == nil:
			verdict = currentKey
		case t.Overwrite || string(writer) == w.table.Table.Writer:
			verdict = staleKey
		}
		return w.keys.Add(ctx, key, []byte{verdict})
	})
}

// emit emits a page of tombstones.
func (w *sweep) emit(ctx context.Context) (err error) {
	t := w.table.tracker
	if w.sorted == nil {
		if w.sorted, err = w.keys.Sort(ctx); err == nil {
			w.next, err = w.sorted.Next()
		}
	}
	var key []byte
	for w.next != nil && err == nil && t.bytes < pageBytes {
		key = append(key[:0], w.next.Key...)
		verdict := w.next.Value[0]
		w.next, err = w.sorted.Next()
		switch {
		case err != nil || w.next != nil && bytes.Equal(key, w.next.Key):
		case verdict == staleKey:
			t.emit(w.table.ID, erase, key)
			if w.table.Rekeyed {
				t.silenced = true
				w.table.Resync(Backfill, "consumers may take the tombstones of its earlier keys for deletions of its present rows")
			}
		case verdict == foreignKey:
			w.spared++
		}
	}
	if w.next == nil && w.spared > 0 {
		t.log.Warn(fmt.Sprintf("%s keeps %d keys that table %s lacks, because they may be those of another writer; if there is none, add %s and %s",
			w.table.Table.Target, w.spared, w.table.Name, t.option("'stale-rows' = 'delete'", "DeleteStaleRows"), t.Reloading(w.table.Name)))
	}
	return err
}
