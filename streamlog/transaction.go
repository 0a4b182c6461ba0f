package streamlog

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
)

// Write is the part of a [Transaction] that one sink has produced.
type Write struct {
	// Stream is matched by both its name and its ID.
	Stream Stream
	Sink   string
	// The transaction fails with [ErrConflict] unless the sink's marker is Expected. It then sets the marker to Next.
	Expected, Next Marker
}

// Transaction appends batches to several streams atomically, together with the commit markers of their sinks.
//
// A small transaction becomes one journal entry. A large one is spooled to a temporary file, and then written to
// segments, which one entry adds to the log. The segments contain their offsets, so other appends to the same streams
// wait while they are written.
//
// A Transaction is for one goroutine, and must be closed.
type Transaction struct {
	log     *Log
	writes  []Write
	batches []stagedBatch
	// buffer holds all batches, unless there is a spool.
	buffer    []byte
	spool     vfs.File
	spoolName string
	size      int64
}

type stagedBatch struct {
	write, partition int32
	position         int64
	size             uint32
	maxTimestamp     int64
}

const maxTransactionBatches = 1 << 20

// Begin starts a transaction of up to size bytes.
func (l *Log) Begin(writes []Write, size int64) (_ *Transaction, err error) {
	t := &Transaction{log: l, writes: writes}
	if size <= l.o.testing.maxInline {
		t.buffer = make([]byte, 0, size)
		return t, nil
	}
	room := (min(l.dir.Free(), l.store.Free()) - l.o.MinFree) / 2
	if l.o.Quota > 0 && l.o.Bucket == nil {
		room = min(room, l.o.Quota-l.Stats().DiskBytes)
	}
	if size > room {
		return nil, fmt.Errorf("%w: a commit of %d bytes must fit in streams.quota, and twice on the disk; delete records, or provide more space", ErrUnavailable, size)
	}
	t.spoolName = fileName(l.lastFile.Add(1), temporarySuffix)
	if t.spool, err = l.o.FS.Create(l.dir.Join(t.spoolName), vfs.WriteCategoryUnspecified); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if l.dir.Remove(t.spoolName) == nil { // an open file needs no name, except on Windows
		t.spoolName = ""
	}
	return t, nil
}

// Close discards the transaction's temporary data.
func (t *Transaction) Close() {
	if t.spool != nil {
		_ = t.spool.Close()
	}
	if t.spoolName != "" {
		_ = t.log.dir.Remove(t.spoolName)
	}
}

// Add validates and copies a batch for a partition of the stream of one write.
func (t *Transaction) Add(write int, partition int32, data []byte) error {
	b, maxTimestamp, err := t.log.validate(t.writes[write].Stream.Name, data)
	switch {
	case err != nil:
		return err
	case b.Producer().ID >= 0:
		return fmt.Errorf("%w: a batch of a job must not have a producer id", batch.ErrInvalid)
	case len(t.batches) == maxTransactionBatches:
		return fmt.Errorf("%w: a commit may have %d batches; take checkpoints more often", batch.ErrInvalid, maxTransactionBatches)
	}
	t.batches = append(t.batches, stagedBatch{int32(write), partition, t.size, uint32(len(b)), maxTimestamp})
	t.size += int64(len(b))
	if t.spool == nil {
		t.buffer = append(t.buffer, b...)
	} else if _, err := t.spool.WriteAt(b, t.size-int64(len(b))); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

// Commit returns nil when the transaction is durable and visible. After an error, the markers reveal its outcome.
func (t *Transaction) Commit(ctx context.Context) error {
	l := t.log
	if err := l.awaitJobCommits(ctx); err != nil {
		return err
	}
	l.transactions.RLock()
	defer l.transactions.RUnlock()
	segments := segmentWriter{log: l, listed: map[string][]spanInfo{}}
	defer segments.close()
	l.mu.Lock()
	defer l.mu.Unlock()
	targets, err := t.awaitStreamsLocked(ctx)
	if err != nil {
		return err
	}
	c, err := t.planLocked(targets)
	if err != nil {
		return err
	}
	done := &Commit{done: make(chan struct{})}
	for _, st := range targets {
		st.transaction = done
		st.transactionTime = c.Time
		st.blocked = t.spool != nil
	}
	defer func() {
		for _, st := range targets {
			st.transaction = nil
			st.blocked = false
		}
		done.finish(nil)
	}()
	if t.spool == nil {
		for _, staged := range t.batches {
			st := targets[staged.write]
			b := batch.Batch(t.buffer[staged.position:][:staged.size])
			p := st.partitions[staged.partition]
			l.enqueueLocked(st.policy, p, p.nextAppend(b, staged.maxTimestamp, c.Time), b)
		}
	} else if err := t.writeSegmentsLocked(ctx, targets, c, &segments); err != nil {
		return err
	}
	return l.awaitLocked(context.WithoutCancel(ctx), l.queueLocked(&command{Publish: c})) // the streams stay reserved until the outcome is known
}

// awaitStreamsLocked returns the stream of each write, when no other transaction is using any of them.
func (t *Transaction) awaitStreamsLocked(ctx context.Context) ([]*stream, error) {
	for {
		targets, err := t.streamsLocked(ctx)
		busy := slices.IndexFunc(targets, func(st *stream) bool { return st.transaction != nil })
		if err != nil || busy < 0 {
			return targets, err
		}
		if err := t.log.awaitLocked(ctx, targets[busy].transaction); err != nil {
			return nil, err
		}
	}
}

func (t *Transaction) streamsLocked(ctx context.Context) (targets []*stream, err error) {
	if err := t.log.awaitDefinitionsLocked(ctx); err != nil {
		return nil, err
	}
	for _, w := range t.writes {
		st, err := t.log.mu.state.matching(w.Stream)
		if err != nil {
			return nil, err
		}
		targets = append(targets, st)
	}
	return targets, nil
}

// planLocked checks the markers and the limits, and chooses the append time of all batches.
func (t *Transaction) planLocked(targets []*stream) (*publication, error) {
	l := t.log
	c := &publication{Time: l.appendTimeLocked()}
	added := 0
	for i, w := range t.writes {
		stored, exists := targets[i].markers[w.Sink]
		if stored.Marker != w.Expected {
			return nil, fmt.Errorf("%w: the commit marker of %.300q in stream %q has changed", ErrConflict, w.Sink, w.Stream.Name)
		}
		if !exists {
			added++
		}
		c.Time, c.Markers = max(c.Time, stored.time()+1), append(c.Markers, markerChange{targets[i].Number, w.Sink, w.Next})
	}
	for _, b := range t.batches {
		st, p, err := l.mu.state.lookup(Partition{targets[b.write].Name, b.partition})
		if err == nil {
			err = l.admitLocked(st, p, appendOp{producer: batch.NoProducer, location: location{size: b.size}})
		}
		if err != nil {
			return nil, err
		}
		_, latest := p.tail()
		c.Time = max(c.Time, latest)
	}
	evicted, err := l.mu.state.evictMarkers(added)
	c.Markers = append(evicted, c.Markers...)
	return c, err
}

// spooledPartition is the part of a large transaction that goes to one partition.
type spooledPartition struct {
	end     storedOffset
	policy  policy
	batches []stagedBatch
}

// writeSegmentsLocked adds the spooled batches to a publication. It releases the lock while it writes.
func (t *Transaction) writeSegmentsLocked(ctx context.Context, targets []*stream, c *publication, w *segmentWriter) error {
	l := t.log
	spooled := map[*partition]*spooledPartition{}
	for _, b := range t.batches {
		st := targets[b.write]
		p := st.partitions[b.partition]
		if spooled[p] == nil {
			end, _ := p.tail()
			spooled[p] = &spooledPartition{end: storedOffset{Partition: p.id, Offset: end}, policy: st.policy}
		}
		spooled[p].batches = append(spooled[p].batches, b)
	}
	l.mu.Unlock()
	var err error
	for _, p := range spooled {
		if err == nil {
			err = t.copyPartition(ctx, p, c.Time, w)
			c.Ends = append(c.Ends, p.end)
		}
	}
	if err == nil {
		err = w.seal()
	}
	l.measureFreeSpace()
	l.mu.Lock()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if _, err := t.streamsLocked(ctx); err != nil {
		return err
	}
	c.Files = w.sealed
	l.mu.pending.applied = append(l.mu.pending.applied, func(s *state) {
		l.mu.stats.WrittenBytes += w.attach(s)
		signal(l.rolled)
	})
	return nil
}

func (t *Transaction) copyPartition(ctx context.Context, p *spooledPartition, appendTime int64, w *segmentWriter) error {
	for _, staged := range p.batches {
		w.batch = slices.Grow(w.batch[:0], int(staged.size))[:staged.size]
		if err := cmp.Or(ctx.Err(), t.log.ctx.Err(), journal.ReadAt(t.spool, w.batch, staged.position)); err != nil {
			return err
		}
		b, _, err := batch.Cut(w.batch)
		if err != nil {
			return err
		}
		at := location{offset: p.end.Offset, count: b.Count(), size: staged.size, maxTimestamp: staged.maxTimestamp, appendTime: appendTime}
		at.stamp(b, p.policy)
		if err := w.add(span{spanInfo: spanInfo{Partition: p.end.Partition}}, at); err != nil {
			return err
		}
		p.end.Offset = at.end()
	}
	return nil
}
