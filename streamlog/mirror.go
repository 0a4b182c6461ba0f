package streamlog

import (
	"context"
	"fmt"
	"math"

	"github.com/weirflow/weir/streamlog/batch"
)

// maxMirrorGap is the number of offsets that one call may leave without records. Each 2³¹ of them need an empty batch.
const maxMirrorGap = 1 << 46

// Copy has batches of another cluster's partition, with their own offsets.
type Copy struct {
	// After is the end offset that the partition must have. The offsets from there to the first batch have no records.
	After int64
	// Batches are in offset order. An empty one only advances the end offset.
	Batches []byte
}

// copiedBatch is a batch whose location includes the offsets between it and the one before.
type copiedBatch struct {
	batch.Batch
	location
}

func readOnly(stream string) error {
	return fmt.Errorf("%w: %q mirrors a topic of another cluster; write to that topic, or end the mirroring with weir stream mirror --promote",
		ErrReadOnly, stream)
}

// AppendCopies stores batches in some partitions of a mirror stream atomically, and returns when they are durable.
func (l *Log) AppendCopies(ctx context.Context, to Stream, copies map[int32]Copy) error {
	located, err := l.locateCopies(copies)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitStreamLocked(ctx, to.Name, l.awaitDefinitionsLocked); err != nil {
		return err
	}
	st, err := l.mu.state.matching(to)
	if err != nil {
		return err
	} else if !st.policy.mirrors {
		return fmt.Errorf("%w: stream %q is not a mirror, or has been promoted", ErrConflict, to.Name)
	} else if err := l.checkSpaceLocked(); err != nil {
		return err
	}
	for i, c := range copies {
		_, p, err := l.mu.state.lookup(Partition{to.Name, i})
		if err != nil {
			return err
		} else if end, _ := p.tail(); end != c.After {
			return fmt.Errorf("%w: %s ends at offset %d, and not at %d", ErrConflict, Partition{to.Name, i}, end, c.After)
		}
	}
	now := l.appendTimeLocked()
	for i, batches := range located {
		for _, b := range batches {
			p := st.partitions[i]
			_, latest := p.tail()
			b.appendTime = max(latest, now)
			position, _ := l.mu.pending.Add(b.Batch)
			l.recordAppendLocked(p, appendOp{kindAppend, p.id, batch.NoProducer, b.location}, position)
		}
	}
	return l.awaitLocked(ctx, l.requestCommitLocked())
}

// locateCopies validates batches, and gives them locations that cover every offset.
func (l *Log) locateCopies(copies map[int32]Copy) (map[int32][]copiedBatch, error) {
	decoder := <-l.decoders
	defer func() { l.decoders <- decoder }()
	located := map[int32][]copiedBatch{}
	skipped := int64(0)
	for i, c := range copies {
		next := max(c.After, 0)
		add := func(b batch.Batch, maxTimestamp int64) {
			b.Assign(b.Offset(), LeaderEpoch)
			at := location{offset: next, count: int32(b.End() - next), size: uint32(len(b)), maxTimestamp: maxTimestamp, prefixChecksum: b.PrefixChecksum()}
			located[i] = append(located[i], copiedBatch{b, at})
			next = b.End()
		}
		for data := c.Batches; len(data) > 0; {
			b, rest, err := batch.Cut(data)
			if err != nil {
				return nil, err
			}
			maxTimestamp, err := decoder.ValidateSparse(b)
			if err != nil {
				return nil, err
			} else if b.Offset() < next || b.Offset()-next > maxMirrorGap-skipped {
				return nil, fmt.Errorf("%w: offset %d cannot follow offset %d", batch.ErrInvalid, b.Offset(), next-1)
			}
			for skipped += b.Offset() - next; b.End()-next > math.MaxInt32; {
				add(batch.AppendEmpty(nil, next, int32(min(b.Offset()-next, math.MaxInt32))), noTimestamp)
			}
			add(b, maxTimestamp)
			data = rest
		}
	}
	return located, nil
}
