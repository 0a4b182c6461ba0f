package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
)

// stagedBatch is a valid batch that waits for its offsets.
type stagedBatch struct {
	// The stream of to is unknown until the transaction has looked up that of the write.
	write        int32
	to           partitionID
	size         uint32
	maxTimestamp int64
	// data is never modified. If it is nil, the batch is at a position of from.
	data     batch.Batch
	from     io.ReaderAt
	position int64
}

func newStagedBatch(partition int32, b batch.Batch, maxTimestamp int64) stagedBatch {
	return stagedBatch{to: partitionID{Index: partition}, size: uint32(len(b)), maxTimestamp: maxTimestamp, data: b}
}

var errUnreadable = errors.New("a batch of the commit cannot be read")

// copyTo returns a verified copy of the batch, for which it reuses the memory of buffer.
func (b *stagedBatch) copyTo(buffer []byte) (batch.Batch, error) {
	if b.data != nil {
		return append(buffer[:0], b.data...), nil
	}
	buffer = slices.Grow(buffer[:0], int(b.size))[:b.size]
	err := journal.ReadAt(b.from, buffer, b.position)
	if err == nil {
		_, _, err = batch.Cut(buffer)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w: %w", ErrUnavailable, errUnreadable, err)
	}
	return buffer, nil
}

// load sets data.
func (b *stagedBatch) load() (err error) {
	if b.data == nil {
		b.data, err = b.copyTo(nil)
	}
	return err
}

// localPart has the batches of a commit that this log appends: the root at the decision, and another shard at the order end.
type localPart struct {
	log     *Log
	kind    commitKind
	batches []stagedBatch
	size    int64
	// offsets receives the first offset of a recordsCommit in each partition.
	offsets map[int32]int64
}

func (part *localPart) add(b stagedBatch) {
	part.batches = append(part.batches, b)
	part.size += int64(b.size)
}

// isLarge reports whether batches go to segments. Those of the other kinds have arrived in one request, which fits in an entry.
func (l *Log) isLarge(kind commitKind, size int64) bool {
	return kind == sinkCommit && size > l.o.testing.maxInline
}

// queueLocked adds the batches and their publication to the pending entry. The caller has waited until no other transaction
// uses the streams, and has loaded the batches unless they are large. In that case the lock is released first, and
// recheck decides afterwards whether the commit may go on.
func (part *localPart) queueLocked(ctx context.Context, targets []*stream, c *publication, recheck func() error) error {
	l := part.log
	if l.isLarge(part.kind, part.size) {
		written := &Commit{done: make(chan struct{})}
		reserveStreams(targets, written, c.Time, true)
		err := part.writeSegmentsLocked(ctx, c, recheck)
		reserveStreams(targets, nil, 0, false)
		written.finish(nil)
		if err != nil {
			return err
		}
	} else {
		part.enqueueLocked(c.Time)
	}
	if len(c.Ends)+len(c.Markers) > 0 {
		l.queuePublicationLocked(targets, c)
	}
	return nil
}

func reserveStreams(targets []*stream, until *Commit, appendTime int64, blocked bool) {
	for _, st := range targets {
		st.transaction = until
		st.transactionTime = appendTime
		st.blocked = blocked
	}
}

// queuePublicationLocked reserves the streams until the state has the new markers and end offsets.
func (l *Log) queuePublicationLocked(targets []*stream, c *publication) {
	reserveStreams(targets, l.queueLocked(&command{Publish: c}), c.Time, len(c.Ends) > 0)
	l.mu.pending.applied = append(l.mu.pending.applied, func(*state) { reserveStreams(targets, nil, 0, false) })
}

func (part *localPart) enqueueLocked(appendTime int64) {
	l := part.log
	part.offsets = map[int32]int64{}
	for _, b := range part.batches {
		st := l.mu.state.streams[b.to.Stream]
		p := st.partitions[b.to.Index]
		op := p.nextAppend(b.data, b.maxTimestamp, appendTime)
		if _, ok := part.offsets[b.to.Index]; !ok && part.kind == recordsCommit {
			part.offsets[b.to.Index] = op.offset
		}
		if part.kind == copiesCommit {
			op.count = int32(b.data.End() - op.offset) // with the offsets between it and the batch before
			l.enqueueAsItIsLocked(p, op, b.data, LeaderEpoch)
		} else {
			l.enqueueLocked(st.policy, p, op, b.data)
		}
	}
}

// spooledPartition is the part of a large transaction that goes to one partition.
type spooledPartition struct {
	end     storedOffset
	policy  policy
	batches []stagedBatch
}

func (part *localPart) byPartitionLocked() (all []*spooledPartition) {
	byID := map[partitionID]*spooledPartition{}
	for _, b := range part.batches {
		if byID[b.to] == nil {
			st := part.log.mu.state.streams[b.to.Stream]
			end, _ := st.partitions[b.to.Index].tail()
			byID[b.to] = &spooledPartition{end: storedOffset{Partition: b.to, Offset: end}, policy: st.policy}
			all = append(all, byID[b.to])
		}
		byID[b.to].batches = append(byID[b.to].batches, b)
	}
	return all
}

// writeSegmentsLocked adds the batches to a publication, which the caller must queue. It releases the lock while it writes.
func (part *localPart) writeSegmentsLocked(ctx context.Context, c *publication, recheck func() error) error {
	l := part.log
	w := &segmentWriter{log: l, listed: map[string][]spanInfo{}}
	spooled := part.byPartitionLocked()
	err := l.whileUnlocked(func() error {
		defer l.measureFreeSpace()
		for _, p := range spooled {
			if err := p.copyTo(ctx, w, c.Time); err != nil {
				return err
			}
			c.Ends = append(c.Ends, p.end)
		}
		return w.seal()
	})
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	} else {
		err = recheck()
	}
	if err != nil {
		return l.whileUnlocked(func() error {
			w.discard()
			return err
		})
	}
	c.Files = w.sealed
	l.mu.pending.applied = append(l.mu.pending.applied, func(s *state) {
		l.mu.stats.WrittenBytes += w.attach(s)
		for _, b := range part.batches {
			if p := s.partition(b.to); p != nil {
				p.traffic.countWrite(int64(b.size))
			}
		}
		for _, name := range w.created {
			delete(l.mu.creating, name)
		}
		signal(l.rolled)
	})
	return nil
}

// whileUnlocked releases the lock during f.
func (l *Log) whileUnlocked(f func() error) error {
	l.mu.Unlock()
	defer l.mu.Lock()
	return f()
}

func (p *spooledPartition) copyTo(ctx context.Context, w *segmentWriter, appendTime int64) error {
	for _, staged := range p.batches {
		b, err := staged.copyTo(w.batch)
		if err := cmp.Or(ctx.Err(), w.log.ctx.Err(), err); err != nil {
			return err
		}
		w.batch = b
		at := location{offset: p.end.Offset, count: b.Count(), size: staged.size, maxTimestamp: staged.maxTimestamp, appendTime: appendTime}
		at.stamp(b, p.policy)
		if err := w.add(span{spanInfo: spanInfo{Partition: p.end.Partition}}, at); err != nil {
			return err
		}
		p.end.Offset = at.end()
	}
	return nil
}
