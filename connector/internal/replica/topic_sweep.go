package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/spillfile"
)

// sweep deletes the keys of a topic that a reload has not written: those of rows that have disappeared, and those with an
// earlier encoding. Only the topic knows them. Deleting all keys before the reload would be simpler, but consumers would then see
// an empty table.
//
//  1. The table is muted. When its rows have been committed, the end offsets of the topic are stored, and the reload begins.
//  2. When the reload has ended, the log pauses until all rows have been committed.
//  3. The topic is read, and its keys are spilled to buckets, of which one is in memory at a time.
//  4. Each key that has a value before the stored offsets, and no message after them, gets a tombstone.
//
// A restart repeats the steps from 2 on.
type sweep struct {
	table *Captured
	// unread has the earlier ranges of all partitions before the later ones, because a key moves when partitions are added.
	unread  []Range
	buckets []keyBucket
	spill   spillfile.File
}

// keyBucket has keys, each followed by a value that is [Present] if its message is an earlier row.
type keyBucket struct {
	blocks []spillfile.Block
	open   []byte
}

const (
	sweepBuckets = 1024
	bucketBytes  = 16 << 10
	// sweepOffsets is the number of offsets that are read for one page.
	sweepOffsets = 256 << 10
)

// sweeps reports whether a reload deletes the keys of the rows that the source has lost.
func (j *Job) sweeps() bool { return j.Target.topics != nil && !j.Source.SkipTruncate }

// prepareSweep performs step 1 if a chunk would begin a reload. It reports whether the chunk may be read.
func (s *stream) prepareSweep(ctx context.Context, c *Captured) (ready bool, _ error) {
	t := s.tracker
	if t.Target.topics == nil || c.Pending != Reload || c.isSignal() || len(c.definition.Key) == 0 || !c.Muted {
		return true, nil
	}
	wanted := c.Stale || t.Overwrite && t.sweeps()
	if wanted && (t.silenced || s.settled.Load() < s.silencedAt) {
		c.retry = time.Now().Add(busyWait)
		return false, nil
	}
	name := c.targetName().String()
	ranges, err := t.Target.topics.Ranges(ctx, name)
	if err != nil {
		return false, err
	}
	c.Sweep = nil
	switch own := slices.Contains(t.state.OwnTopics, name); {
	case !slices.ContainsFunc(ranges, func(r Range) bool { return r.Start < r.End }):
		if !own {
			t.state.OwnTopics = append(t.state.OwnTopics, name)
			t.encoded = ""
		}
	case wanted && !own && !t.Overwrite:
		return false, failure("loading table %s again would delete all other keys from %s, which may have those of another writer. "+
			"If the job is its only writer, restart the job with %s; otherwise give the job its own topics with %s",
			c.Name, name, t.option("'stale-rows' = 'delete'", "DeleteStaleRows"), t.option("'table-name'", "TableName"))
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
	case w.buckets == nil:
		s.swept = true
		err = w.plan(ctx)
	case len(w.unread) > 0:
		err = w.read(ctx)
	default:
		err = w.emit()
	}
	if err != nil && (ctx.Err() != nil || flow.FailureOf(err).Retryable) {
		return true, err
	}
	if err != nil {
		t.log.Warn(fmt.Sprintf("%s keeps the keys that table %s no longer has: %v. Correct that, and %s", w.table.Table.Target, w.table.Name,
			err, t.Reloading(w.table.Name)))
	}
	if err != nil || len(w.buckets) == 0 {
		w.table.Stale = false
		w.table.Sweep = nil
		t.encoded = ""
		s.endSweep()
	}
	return true, nil
}

func (s *stream) endSweep() {
	if s.sweep != nil {
		_ = s.sweep.spill.Close() // It has no data that matters.
		s.sweep = nil
	}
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
	w.buckets = make([]keyBucket, sweepBuckets)
	return err
}

func (w *sweep) read(ctx context.Context) error {
	r := w.unread[0]
	w.unread = w.unread[1:]
	earlier := r.Start < w.boundary(r.Partition)
	return w.table.tracker.Target.topics.Read(ctx, w.table.Table.Target.String(), r, func(key, value []byte) error {
		if key == nil {
			return nil
		}
		var stale Value
		if earlier && value != nil {
			stale.State = Present
		}
		b := &w.buckets[xxh3.Hash(key)%sweepBuckets]
		b.open = appendValue(appendValue(b.open, Value{Present, key}), stale)
		if len(b.open) < bucketBytes {
			return nil
		}
		block, err := w.spill.Append(b.open)
		b.blocks = append(b.blocks, block)
		b.open = b.open[:0]
		return err
	})
}

// emit emits a page of tombstones.
func (w *sweep) emit() (err error) {
	t := w.table.tracker
	for ; len(w.buckets) > 0 && t.bytes < pageBytes; w.buckets = w.buckets[1:] {
		b := &w.buckets[0]
		stale := map[string]bool{}
		for i := range len(b.blocks) + 1 {
			data := b.open
			if i < len(b.blocks) {
				data, err = w.spill.Read(b.blocks[i], nil)
			}
			var entry [2]Value
			for len(data) > 0 && err == nil {
				data, err = decodeRow(entry[:], data)
				stale[asString(entry[0].Text)] = entry[1].State == Present
			}
			if err != nil {
				return err
			}
		}
		maps.DeleteFunc(stale, func(_ string, is bool) bool { return !is })
		for key := range stale {
			t.emit(w.table.ID, erase, []byte(key))
		}
	}
	return nil
}
