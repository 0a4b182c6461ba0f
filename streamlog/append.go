package streamlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
)

// Appended describes a batch that has its offsets. The batch is stored once Wait has returned nil.
type Appended struct {
	*Commit
	// Offset is that of the first record. Start is the partition's start offset.
	Offset, Start int64
	// AppendTime is the records' timestamp if the stream uses LogAppendTime, and otherwise -1.
	AppendTime int64
}

// Append validates a record batch, assigns its offsets and queues it for the next group commit. It blocks while the queue
// is full, and does not retain data. A retry of an idempotent producer gets the offsets of the original batch. The log
// must lead the partition.
func (l *Log) Append(ctx context.Context, to Partition, data []byte) (Appended, error) {
	return l.AppendInTxn(ctx, TxnProducer{}, to, data)
}

// AppendInTxn is like Append, and also accepts a transactional batch, whose header has the producer's epoch.
func (l *Log) AppendInTxn(ctx context.Context, by TxnProducer, to Partition, data []byte) (Appended, error) {
	result, err := l.tryAppend(ctx, by, to, data)
	switch {
	case errors.Is(err, errNotAdmitted):
		producer := batch.ProducerOf(data)
		by.ProducerEpoch = ProducerEpoch{producer.ID, producer.Epoch}
		err = l.awaitAdmission(ctx, by, []Partition{to})
	case errors.Is(err, ErrTxnEnding):
		l.mu.Lock()
		err = l.awaitTxnEndLocked(ctx, by.Name)
		l.mu.Unlock()
	default:
		return result, err
	}
	if err != nil {
		return Appended{}, err
	}
	return l.tryAppend(ctx, by, to, data)
}

func (l *Log) tryAppend(ctx context.Context, by TxnProducer, to Partition, data []byte) (Appended, error) {
	b, maxTimestamp, compressor, err := l.prepareProduced(ctx, to.Stream, data)
	defer l.releaseCompressor(compressor)
	if err != nil {
		return Appended{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitStreamLocked(ctx, to.Stream, l.awaitRoomLocked); err != nil {
		return Appended{}, err
	}
	st, p, err := l.mu.state.lookupLed(to)
	if err != nil {
		return Appended{}, err
	}
	op := p.nextAppend(b, maxTimestamp, p.staging.clock(l.appendTimeLocked()))
	var join *txn
	if b.Transactional() {
		op.kind = kindTransactional
		if join, err = l.joinTxnLocked(ctx, by, p, op); err != nil {
			return Appended{}, err
		}
	}
	original, duplicate, err := p.checkSequence(op, by.Version2 && b.Transactional())
	if err != nil {
		return Appended{}, err
	}
	if duplicate {
		op.offset, op.appendTime = original.Offset, original.AppendTime
	} else {
		if err := l.admitLocked(st, op.size); err != nil {
			return Appended{}, err
		}
		if err := l.admitProducerLocked(ctx, p, op.producer.ID); err != nil {
			return Appended{}, err
		}
		l.queueTxnLocked(join)
		l.enqueueLocked(st.policy, p, op, b)
	}
	// A duplicate waits too, because its original may be in flight.
	result := Appended{Commit: l.requestCommitLocked(), Offset: op.offset, Start: p.Start, AppendTime: -1}
	if st.policy.appendTime {
		result.AppendTime = op.appendTime
	}
	return result, nil
}

func (l *Log) appendTimeLocked() int64 {
	_, now := l.clock.read()
	return max(now, l.mu.settled+1)
}

// awaitStreamLocked returns nil when ready has done so, and no large transaction is blocking the stream.
func (l *Log) awaitStreamLocked(ctx context.Context, name string, ready func(context.Context) error) error {
	for {
		err := ready(ctx)
		st := l.mu.state.byName[name]
		if err != nil || st == nil || !st.blocked {
			return err
		}
		if err := l.awaitLocked(ctx, st.transaction); err != nil {
			return err
		}
	}
}

// AppendRecords stores records in several partitions of a stream atomically, and returns the offset of the first record
// of each when they are durable. It matches both the name and the ID of the stream.
func (l *Log) AppendRecords(ctx context.Context, to Stream, records map[int32][]batch.Record) (map[int32]int64, error) {
	batchSize := int(min(256<<10, l.Defaults().under(to.Config).policy().maxBatch))
	t := &Transaction{log: l, kind: recordsCommit, writes: []Write{{Stream: to}}}
	for _, i := range slices.Sorted(maps.Keys(records)) {
		for _, data := range batch.Pack(records[i], batchSize) {
			b, err := l.validateOutput(to.Name, i, data)
			if err != nil {
				return nil, err
			}
			t.batches = append(t.batches, b)
		}
	}
	err := t.run(ctx)
	return t.offsets, err
}

// tail returns the end offset and the latest append time, including the batches in flight.
func (p *partition) tail() (end, appendTime int64) {
	if n := len(p.inFlight); n > 0 {
		return p.inFlight[n-1].end(), p.inFlight[n-1].appendTime
	}
	return p.End, p.AppendTime
}

// stamp writes a location into the header of its batch.
func (at *location) stamp(b batch.Batch, policy policy) {
	b.Assign(at.offset, LeaderEpoch)
	if policy.appendTime {
		b.SetAppendTime(at.appendTime)
		at.maxTimestamp = at.appendTime
	}
	at.prefixChecksum = b.PrefixChecksum()
}

// nextAppend places a batch after the partition's batches in flight.
func (p *partition) nextAppend(b batch.Batch, maxTimestamp, now int64) appendOp {
	offset, latest := p.tail()
	return appendOp{kindAppend, p.id, b.Producer(), location{
		offset: offset, count: b.Count(), size: uint32(len(b)), maxTimestamp: maxTimestamp, appendTime: max(latest, now),
	}}
}

// admitLocked applies the limits to a batch.
func (l *Log) admitLocked(st *stream, size uint32) error {
	if err := st.checkBatchSize(size); err != nil {
		return err
	}
	return l.checkSpaceLocked()
}

func (st *stream) checkBatchSize(size uint32) error {
	if int64(size) > st.policy.maxBatch {
		return fmt.Errorf("%w: it has %d bytes, and max.message.bytes of stream %q is %d", batch.ErrTooLarge, size, st.Name, st.policy.maxBatch)
	}
	return nil
}

func (l *Log) enqueueLocked(policy policy, p *partition, op appendOp, b batch.Batch) {
	position, stored := l.mu.pending.Add(b)
	op.stamp(stored, policy)
	l.recordAppendLocked(p, op, position)
}

// enqueueAsItIsLocked leaves the offset and the timestamps in the header of a batch alone.
func (l *Log) enqueueAsItIsLocked(p *partition, op appendOp, b batch.Batch, leaderEpoch int32) {
	position, stored := l.mu.pending.Add(b)
	b = stored
	b.Assign(b.Offset(), leaderEpoch)
	op.prefixChecksum = b.PrefixChecksum()
	l.recordAppendLocked(p, op, position)
}

// recordAppendLocked adds the operation for a batch at a position of the pending entry.
func (l *Log) recordAppendLocked(p *partition, op appendOp, position int) {
	op.position = uint32(position)
	l.mu.pending.Metadata = op.appendTo(l.mu.pending.Metadata)
	p.inFlight = append(p.inFlight, op)
}

// checkSpaceLocked applies the limits on records. Commands are exempt, so that users can still delete data.
func (l *Log) checkSpaceLocked() error {
	if limit := l.o.testing.maxSpans; l.mu.state.spans >= limit {
		return fmt.Errorf("%w until its index, which has %d spans in memory, has been packed; if that does not happen, finish the upgrade "+
			"of all servers, or correct the error in the agent's log", ErrUnavailable, limit)
	}
	return l.checkDiskLocked()
}

// shortLocked reports whether records are rejected for lack of disk space.
func (l *Log) shortLocked() bool { return l.checkDiskLocked() != nil }

func (l *Log) checkDiskLocked() error {
	remedy := "delete streams or records, lower their retention"
	if l.mu.stats.BucketFailure != nil {
		remedy = "files cannot be offloaded, so correct the error about the bucket in the agent's log"
	}
	switch {
	case l.o.Quota > 0 && l.quotaUsedLocked() >= l.o.Quota:
		return fmt.Errorf("%w: it has reached its quota of %d bytes; %s, or raise streams.quota", ErrUnavailable, l.o.Quota, remedy)
	case l.mu.free <= journal.NoMoreFiles:
		return fmt.Errorf("%w: it has reached the limit on the number of its files; delete streams or records, or lower their retention", ErrUnavailable)
	case l.mu.free < l.o.MinFree:
		return fmt.Errorf("%w: the disk has less than %d bytes free (streams.min_free); %s, or free disk space", ErrUnavailable, l.o.MinFree, remedy)
	}
	return nil
}

func (l *Log) measureFreeSpace() {
	free := l.store.Free()
	l.inspect(func(*state) { l.mu.free = free })
}
