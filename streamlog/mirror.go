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

func readOnly(stream string) error {
	return fmt.Errorf("%w: %q mirrors a topic of another cluster; write to that topic, or end the mirroring with weir stream mirror --promote",
		ErrReadOnly, stream)
}

// AppendCopies stores batches in some partitions of a mirror stream atomically, and returns when they are durable.
func (l *Log) AppendCopies(ctx context.Context, to Stream, copies map[int32]Copy) error {
	batches, err := l.cutCopies(copies)
	if err != nil {
		return err
	}
	t := &Transaction{log: l, kind: copiesCommit, writes: []Write{{Stream: to}}, batches: batches, after: map[int32]int64{}}
	for i, c := range copies {
		t.after[i] = c.After
	}
	return t.run(ctx)
}

// checkEnd compares the end of a partition, including the batches in flight, with the one that a mirror expects, if any.
func (s *state) checkEnd(p *partition, after map[int32]int64) error {
	expected, ok := after[p.id.Index]
	if end, _ := p.tail(); ok && end != expected {
		return fmt.Errorf("%w: %s ends at offset %d, and not at %d", ErrConflict, s.nameOf(p.id), end, expected)
	}
	return nil
}

// cutCopies validates batches, and adds empty ones where a gap is too large for the location of the next batch.
func (l *Log) cutCopies(copies map[int32]Copy) (all []stagedBatch, _ error) {
	decoder := <-l.decoders
	defer func() { l.decoders <- decoder }()
	skipped := int64(0)
	for i, c := range copies {
		next := max(c.After, 0)
		add := func(b batch.Batch, maxTimestamp int64) {
			all = append(all, newStagedBatch(i, b, maxTimestamp))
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
	return all, nil
}
