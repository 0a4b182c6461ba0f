package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/streamlog/batch"
)

// forwardedRead runs one method of [Reader] in the shard that leads the partition.
const forwardedRead Method[readRequest, readReply] = "read"

const (
	// maxForwardedBytes bounds the batches of one reply, except for the last batch of a range.
	maxForwardedBytes = 2 * MaxBatch
	// firstRecordsBytes is what [Reader.Records] first requests from another shard. It cannot know how much its caller wants.
	firstRecordsBytes = 64 << 10
)

type readKind uint8

// The kinds are sent to other agents, so their values must not change.
const (
	readMeasure readKind = iota + 1
	readBatches
	readRange
	readDiverges
	readPrefetch
	readFirstAt
	readLatest
)

type readRequest struct {
	Partition         partitionID
	Kind              readKind
	Committed         bool
	Offset, End, Time int64
	Size              int
	Checksum          uint32
}

type readReply struct {
	Batches  []byte
	Extract  Extract
	Diverges bool
	Found    Timestamped
}

// lookupReadable accepts a partition whose release is not yet durable, because no other shard can have it before that.
func (s *state) lookupReadable(name Partition) (*stream, *partition, error) {
	st, p, err := s.lookup(name)
	if err == nil && p.foreign {
		return nil, nil, fmt.Errorf("%w of %s", ErrNotLeader, name)
	}
	return st, p, err
}

// idOf identifies a partition in a request, because its name may still mean another stream in a shard that lags.
func (l *Log) idOf(name Partition) (partitionID, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, p, err := l.mu.state.lookup(name)
	if err != nil {
		return partitionID{}, err
	}
	return p.id, nil
}

// ledName is the reverse of idOf for a partition that the log leads.
func (l *Log) ledName(id partitionID) (Partition, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.mu.state.partition(id); p == nil || p.foreign {
		return Partition{}, ErrNotLeader
	}
	return l.mu.state.nameOf(id), nil
}

// forwards reports whether a read that has failed here should be repeated in the leader.
func (r *Reader) forwards(err error) bool {
	return err != nil && !r.Local && errors.Is(err, ErrNotLeader)
}

func (r *Reader) forward(of Partition, q readRequest) (reply readReply, err error) {
	q.Committed = r.Committed
	q.Partition, err = r.log.idOf(of)
	if err != nil {
		return reply, err
	}
	leader, err := r.log.Leader(of)
	if err := cmp.Or(err, r.unreachable[leader.Shard]); err != nil {
		return reply, err
	}
	ctx, cancel := context.WithTimeout(r.log.ctx, remoteWait)
	defer cancel()
	reply, err = forwardedRead.CallLeader(ctx, r.log, of, q)
	if errors.Is(err, ErrNotLeader) || errors.Is(err, ErrUnreachable) || err != nil && ctx.Err() != nil {
		err = noLeader(of, err)
		r.markUnreachable(leader.Shard, err)
	}
	return reply, err
}

func noLeader(of Partition, cause error) error {
	return unavailableError{fmt.Errorf("%s has no leader at the moment; try again: %w", of, cause)}
}

func (l *Log) serveRead(ctx context.Context, q readRequest) (reply readReply, _ error) {
	name, err := l.ledName(q.Partition)
	if err != nil {
		return reply, err
	}
	r := l.NewReader()
	defer r.Close()
	r.Local = true
	r.Committed = q.Committed
	size := min(q.Size, maxForwardedBytes)
	switch q.Kind {
	case readMeasure:
		reply.Extract, err = r.Measure(name, q.Offset, size)
	case readBatches:
		reply.Batches, reply.Extract, err = r.Read(nil, name, q.Offset, size)
	case readRange:
		reply.Batches, err = r.ReadRange(nil, name, Range{q.Offset, q.End}, size)
	case readDiverges:
		reply.Diverges, err = r.Diverges(name, q.Offset, q.Checksum)
	case readPrefetch:
		err = r.Prefetch(name, q.Offset)
	case readFirstAt:
		reply.Found, err = r.FirstAt(name, q.Time)
	case readLatest:
		reply.Found, err = r.Latest(name)
	default:
		err = fmt.Errorf("a later release of Weir has asked for a read of kind %d; upgrade this agent", q.Kind)
	}
	if errors.Is(err, ErrOutOfRange) || q.Kind == readFirstAt || q.Kind == readLatest { // These depend on the latest records.
		err = cmp.Or(l.confirmLeader(ctx), err)
	}
	if _, gone := l.ledName(q.Partition); gone != nil { // The name may have meant a later stream.
		return readReply{}, gone
	}
	return reply, err
}

// confirmLeader makes the caller try again if the shard may have another owner.
func (l *Log) confirmLeader(ctx context.Context) error {
	if err := l.Confirm(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return nil
}

// forwardRecords is [Reader.Records] for a partition of another shard. It requests more the more its caller has accepted.
func (r *Reader) forwardRecords(from Partition, offset int64, visit func(batch.Record) bool) (next int64, _ error) {
	next = offset
	for size := firstRecordsBytes; ; size = min(4*size, remoteBytes) {
		reply, err := r.forward(from, readRequest{Kind: readRange, Offset: next, End: -1, Size: size})
		for data := reply.Batches; len(data) > 0 && err == nil; {
			var b batch.Batch
			b, data, err = batch.Cut(data)
			if err == nil {
				err = r.visitRecords(b, next, visit)
			}
			if err == nil {
				next = b.End()
			}
		}
		switch {
		case err != nil && next == offset && !errors.Is(err, errStop):
			return next, err
		case err != nil, len(reply.Batches) < size:
			return next, nil
		}
	}
}
