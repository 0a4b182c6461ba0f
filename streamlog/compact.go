package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// runCompaction has its own goroutine, so that a long pass does not delay retention.
func (l *Log) runCompaction(ctx context.Context) {
	l.periodically(ctx, l.Compact, "stream compaction failed, and will be retried")
}

// Compact compacts the partitions that are due. If there are many aborted transactions, it also removes their records from
// other partitions, and it merges the closed ranges of those that have too many. The log calls it periodically.
func (l *Log) Compact(ctx context.Context) (err error) {
	l.compacting.Lock()
	defer l.compacting.Unlock()
	var due []compactionPlan
	defer l.inspect(func(*state) {
		l.mu.stats.CompactionFailure = err
		for _, plan := range due {
			plan.partition.compactingUntil = 0
		}
	})
	l.inspect(func(s *state) {
		for p := range s.streamPartitions() {
			if plan, ok := l.planCompactionLocked(p); ok {
				due = append(due, plan)
			}
		}
	})
	if slices.ContainsFunc(due, func(plan compactionPlan) bool { return plan.sealFirst }) {
		if err := l.sealActive(ctx); err != nil {
			return err
		}
	}
	// A partition that fails discards the uncommitted work for those before it, so the next run begins with it.
	slices.SortStableFunc(due, func(a, b compactionPlan) int {
		return b.partition.compactionFailed.Compare(a.partition.compactionFailed)
	})
	c := &compactor{reader: l.newBackgroundReader(), out: compactionWriter{log: l}}
	defer c.reader.Close()
	defer c.out.release()
	for _, plan := range due {
		failure := c.compact(ctx, plan.partition)
		if failure == nil {
			continue
		}
		c.out.release()
		if !isOvertaken(failure) {
			plan.partition.compactionFailed, err = time.Now(), cmp.Or(err, fmt.Errorf("compacting %s: %w", plan.name, failure))
		}
	}
	if failure := c.out.commit(ctx); !isOvertaken(failure) {
		err = errors.Join(err, failure)
	}
	return err
}

// isOvertaken reports whether compaction has ended because its records were deleted, or their partition has moved.
func isOvertaken(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrOutOfRange) || errors.Is(err, errReplaced) || errors.Is(err, ErrNotLeader)
}

func (l *Log) planCompactionLocked(p *partition) (compactionPlan, bool) {
	s := l.mu.state
	if s.partition(p.id) == nil || !p.leads() {
		return compactionPlan{}, false
	}
	now, _ := l.clock.read()
	return s.planCompaction(p, now, s.aborted > l.o.testing.maxAborted/8 && 2*len(p.txns.Aborted) >= s.aborted/s.partitions)
}

// compactor runs passes, one at a time.
type compactor struct {
	reader   *Reader
	out      compactionWriter
	rewriter batch.Rewriter
	data     []byte
}

// compactionPass is a plan in progress.
type compactionPass struct {
	*compactor
	compactionPlan
	cursor     cursor
	keys       *keyIndex
	tombstones bool // the dirty range has some
}

// compact runs passes over a partition until its dirty range has fitted into the index.
func (c *compactor) compact(ctx context.Context, p *partition) error {
	for l, keys := c.out.log, newKeyIndex(); ; keys.reset() {
		pass := &compactionPass{compactor: c, keys: keys}
		due := false
		l.inspect(func(*state) {
			if pass.compactionPlan, due = l.planCompactionLocked(p); due {
				pass.cursor = c.reader.cursorLocked(p)
				p.compactingUntil = max(p.compactingUntil, min(pass.horizon, p.AppendTime))
			}
		})
		if !due {
			return nil
		}
		full, err := pass.index(ctx)
		if err != nil || pass.byKey && pass.dirty.Start == pass.dirty.End && pass.expired == 0 {
			return err
		}
		if err := pass.rewrite(ctx); err != nil || !full && !pass.merges {
			return err
		}
		if err := c.out.commit(ctx); err != nil {
			return err
		}
	}
}

func (p *compactionPass) read(ctx context.Context, f *file, at location) (_ batch.Batch, err error) {
	p.data, err = p.reader.readBatch(p.data[:0], f, at)
	p.out.work += int64(at.size)
	return p.data, cmp.Or(ctx.Err(), err)
}

// index reads the keys of the dirty range. It shortens the range and the horizon to what it has read.
func (p *compactionPass) index(ctx context.Context) (full bool, err error) {
	c, latest := p.cursor, int64(0)
	c.offset, c.limit = p.dirty.Start, p.dirty.End
	err = c.each(func(f *file, at location) error {
		if at.appendTime > p.horizon {
			return errStop
		}
		b, err := p.read(ctx, f, at)
		if err != nil || b.Control() || b.Count() == 0 || c.aborted.contain(b) {
			return err
		}
		if full = !p.keys.fits(b, p.out.log.o.testing.maxKeys); full {
			return errStop
		}
		tombstones, err := p.keys.add(&p.rewriter.Decoder, b)
		p.tombstones = p.tombstones || tombstones
		latest = at.appendTime
		if err == nil && p.out.full() {
			err = p.out.commit(ctx) // the output for other partitions, which blocks maintenance
		}
		return err
	})
	p.dirty.End, p.horizon = c.offset, latest
	return full, err
}

// rewrite replaces whole spans in the order of their offsets, so that any prefix of its steps leaves a correct partition.
func (p *compactionPass) rewrite(ctx context.Context) error {
	for next := p.start; next < p.dirty.End; {
		if err := p.out.begin(ctx); err != nil {
			return err
		}
		done, err := p.rewriteSpans(ctx, next)
		if err != nil || done.End == 0 {
			return err
		}
		if err := p.cutReferences(done); err != nil {
			return err
		}
		step := compactionStep{Partition: p.partition.id, Range: rewrittenRange{Start: done.Start, End: done.End}, Horizon: p.horizon,
			tenure: p.cursor.tenure}
		if !p.merges {
			step.Purged = min(done.End, p.dirty.End)
		}
		if next = done.End; next >= p.dirty.End && p.byKey {
			step.Clean, step.Expired = p.dirty.End, p.expired
			if p.tombstones {
				step.TombstonesTime = -1
			}
		}
		if err := p.out.endStep(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// cutReferences keeps the parts of references that lie beside a rewritten range.
func (p *compactionPass) cutReferences(done Range) error {
	var partial []span
	var start int64
	p.out.log.inspect(func(*state) {
		start = p.partition.Start
		from, to := overlapping(p.partition.spans, done)
		for _, s := range p.partition.spans[from:to] {
			if s.pack != 0 && (max(s.Start, start) < done.Start || s.End > done.End) {
				partial = append(partial, s)
			}
		}
	})
	done.End = max(done.End, start)
	for _, s := range partial {
		if s.Start < start {
			if err := p.out.cuts.countGarbage(p.reader, s, Range{0, start}); err != nil {
				return err
			}
			s.Start = start
		}
		if err := p.out.cuts.cut(p.reader, s, done); err != nil {
			return err
		}
	}
	return nil
}

// rewriteSpans begins with the span that contains an offset, and returns the range that it has rewritten, if any.
func (p *compactionPass) rewriteSpans(ctx context.Context, from int64) (done Range, _ error) {
	c := p.cursor
	p.out.log.inspect(func(*state) { c.Start = p.partition.Start })
	for c.offset = max(from, c.Start); c.offset < p.dirty.End && (done.End == 0 || !p.out.full()); c.offset = done.End {
		s, err := c.nextSpan()
		if err != nil {
			return done, err
		}
		if done.End == 0 {
			done.Start = max(s.Start, c.Start)
			p.out.beginStep(p.partition.id, done.Start)
		}
		x, err := p.reader.readIndex(s)
		x = x.from(done.Start)
		for i := 0; i < x.len() && err == nil; i++ {
			err = p.rewriteBatch(ctx, s.file, x.at(i), done.Start)
		}
		done.End = s.End
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// rewriteBatch writes what remains of a batch from an offset on. It does not read a batch whose records are all superseded.
// As in Kafka, the last record of the partition remains, even if it is a marker or an expired tombstone.
func (p *compactionPass) rewriteBatch(ctx context.Context, f *file, at location, start int64) error {
	indexed, later := at.end() > p.dirty.Start && at.end() <= p.dirty.End, at.end() > p.dirty.End
	latest := p.keys.countLatest(Range{max(at.offset, start), at.end()})
	last := at.end() == p.cursor.End
	if indexed && latest == 0 && !last {
		return p.out.add(nil, at)
	}
	b, err := p.read(ctx, f, at)
	switch {
	case err != nil, indexed && latest == b.Count(), last && b.Control():
	case later, p.merges: // It may begin an open transaction, and committed reads must get that far.
		err = p.out.coverRemoved()
	case b.Control(), p.cursor.aborted.contain(b):
		b = nil
	default:
		b, at.maxTimestamp, err = p.rewriter.Filter(b, func(records []batch.Record) uint64 { return p.keep(records, start, indexed) })
	}
	if err != nil {
		return err
	}
	return p.out.add(b, at)
}

// keep returns a bit for each record, which is set if it remains.
func (p *compactionPass) keep(records []batch.Record, start int64, indexed bool) (kept uint64) {
	var superseded uint64
	if !indexed {
		superseded = p.keys.contains(records)
	}
	for i := range records {
		r := &records[i]
		tombstone := r.Key != nil && r.Value == nil
		expired := tombstone && r.Offset < min(p.expired, p.cursor.End-1)
		if tombstone && r.Offset == p.dirty.Start-1 && p.dirty.Start < p.dirty.End {
			p.tombstones = true // It may have outlasted its mark as the last record, and then needs a new one.
		}
		if r.Offset >= start && (indexed && p.keys.isLatest(r.Offset) || !indexed && !expired) {
			kept |= 1 << i
		}
	}
	return kept &^ superseded
}
