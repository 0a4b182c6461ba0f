package streamlog

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/streamlog/batch"
)

// Write is the part of a [Transaction] that one sink has produced.
type Write struct {
	// Stream is matched by both its name and its ID.
	Stream Stream
	Sink   string
	// The transaction fails with [ErrConflict] unless the sink's marker is Expected. It then sets the marker to Next.
	Expected, Next Marker
}

// commitKind says whose batches a commit has. The values are stored.
type commitKind uint8

const (
	// sinkCommit changes the markers of sinks.
	sinkCommit commitKind = iota
	// recordsCommit belongs to [Log.AppendRecords], which returns the offsets.
	recordsCommit
	// copiesCommit belongs to [Log.AppendCopies], whose batches keep their offsets.
	copiesCommit
)

// Transaction appends batches to several streams atomically, together with the commit markers of their sinks.
//
// A small transaction becomes one journal entry. A large one is spooled to a temporary file, and then written to
// segments, which one entry adds to the log. The segments contain their offsets, so other appends to the same streams
// wait while they are written. transaction_shards.go explains what happens to the batches for other shards.
//
// A Transaction belongs to the root, is for one goroutine, and must be closed.
type Transaction struct {
	log     *Log
	kind    commitKind
	writes  []Write
	batches []stagedBatch
	// buffer holds all batches, unless there is a spool.
	buffer  []byte
	spool   *spool
	uploads []namedUpload
	// count includes the batches of the uploads.
	count   int64
	relayed int64
	// after has the end offsets that a copiesCommit expects, and offsets receives the first offsets of a recordsCommit.
	after, offsets map[int32]int64
}

const maxTransactionBatches = 1 << 20

// Begin starts a transaction, to which [Transaction.Add] may add up to size bytes.
func (l *Log) Begin(writes []Write, size int64) (_ *Transaction, err error) {
	t := &Transaction{log: l, writes: writes}
	if size <= l.o.testing.maxInline {
		t.buffer = make([]byte, 0, size)
		return t, nil
	}
	if err := l.checkRoom(size, min(l.dir.Free(), l.store.Free())); err != nil {
		return nil, err
	}
	if t.spool, err = l.newSpool(); err != nil {
		return nil, err
	}
	return t, nil
}

// checkRoom admits a large commit, given the free disk space.
func (l *Log) checkRoom(size, free int64) error {
	room := (free - l.o.MinFree) / 2
	if l.o.Quota > 0 && l.o.Bucket == nil {
		l.inspect(func(*state) { room = min(room, l.o.Quota-l.quotaUsedLocked()) })
	}
	if size > room {
		return fmt.Errorf("%w: a commit of %d bytes must fit in streams.quota, and twice on the disk; delete records, or provide more space", ErrUnavailable, size)
	}
	return nil
}

// Close discards the transaction's temporary data.
func (t *Transaction) Close() { t.spool.close() }

// Add validates and copies a batch for a partition of the stream of one write.
func (t *Transaction) Add(write int, partition int32, data []byte) error {
	b, err := t.log.validateOutput(t.writes[write].Stream.Name, partition, data)
	if err != nil {
		return err
	}
	if err := t.countBatches(1); err != nil {
		return err
	}
	b.write = int32(write)
	if t.spool == nil {
		t.buffer = append(t.buffer, b.data...)
		b.data = t.buffer[len(t.buffer)-len(b.data):]
	} else if err := t.spool.store(&b); err != nil {
		return err
	}
	t.batches = append(t.batches, b)
	return nil
}

// validateOutput checks a batch of a job. The result refers to data.
func (l *Log) validateOutput(stream string, partition int32, data []byte) (stagedBatch, error) {
	b, maxTimestamp, err := l.validate(stream, data)
	if err == nil && b.Producer().ID >= 0 {
		err = fmt.Errorf("%w: a batch of a job must not have a producer id", batch.ErrInvalid)
	}
	return newStagedBatch(partition, b, maxTimestamp), err
}

func (t *Transaction) countBatches(n int64) error {
	if n > maxTransactionBatches-t.count {
		return fmt.Errorf("%w: a commit may have %d batches; take checkpoints more often", batch.ErrInvalid, maxTransactionBatches)
	}
	t.count += n
	return nil
}

// Relayed returns the size of the batches that Commit has sent from the root to other shards.
func (t *Transaction) Relayed() int64 { return t.relayed }

// Commit returns nil when the transaction is durable, and visible in all shards. After an error, the markers reveal its
// outcome: see [Log.AwaitCommits].
func (t *Transaction) Commit(ctx context.Context) error {
	if err := t.log.awaitJobCommits(ctx); err != nil {
		return err
	}
	return t.run(ctx)
}

// awaitStreamsLocked returns the stream of each write, when no other transaction is in the way.
func (t *Transaction) awaitStreamsLocked(ctx context.Context) ([]*stream, error) {
	for {
		targets, err := t.streamsLocked(ctx)
		busy := slices.IndexFunc(targets, func(st *stream) bool { return st.blocked || t.kind == sinkCommit && st.transaction != nil })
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

// planMarkersLocked compares the markers. It returns their changes, with the earliest append time that they allow.
func (t *Transaction) planMarkersLocked(targets []*stream) (*publication, error) {
	l := t.log
	c := &publication{Time: l.appendTimeLocked()}
	if t.kind != sinkCommit {
		return c, nil
	}
	added := 0
	for i, w := range t.writes {
		stored, exists := targets[i].markers[w.Sink]
		if stored.Marker != w.Expected {
			return nil, fmt.Errorf("%w: the commit marker of %.300q in stream %q has changed", ErrConflict, w.Sink, w.Stream.Name)
		}
		if !exists {
			added++
		}
		c.Time = max(c.Time, stored.time()+1)
		c.Markers = append(c.Markers, markerChange{targets[i].Number, w.Sink, w.Next})
	}
	evicted, err := l.mu.state.evictMarkers(added)
	c.Markers = append(evicted, c.Markers...)
	return c, err
}
