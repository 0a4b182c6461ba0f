package batch

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/shuffle/spill"
)

// Sorted is the output of a Sorter.
type Sorted[T any] struct {
	codec   *codec.Codec[T]
	byHash  bool
	entries *extsort.Iterator
	err     error
}

// Next resets b and fills it with the next records in order, at most n. b is empty only at the end.
func (o *Sorted[T]) Next(ctx context.Context, b *flow.Batch[T], n int) error {
	b.Reset()
	if o.err == nil {
		o.err = ctx.Err()
	}
	for o.err == nil && len(b.Values) < n {
		e, err := o.entries.Next()
		if e == nil {
			o.err = sortError(err)
			break
		}
		at := len(b.Values)
		b.Values = append(b.Values, *new(T))
		t, value := cutTime(e.Value)
		rest, err := o.codec.Decode(value, &b.Values[at])
		if err == nil && len(rest) > 0 {
			err = fmt.Errorf("%d trailing bytes", len(rest))
		}
		if err != nil {
			b.Values = b.Values[:at]
			o.err = fmt.Errorf("operator/batch: %w: a sorted record: %w", spill.ErrCorrupt, err)
			break
		}
		b.Stamp(t)
		if o.byHash {
			b.Hashes = append(b.Hashes, flow.Hash(binary.BigEndian.Uint64(e.Key)))
		}
	}
	return o.err
}

// Close ends the output. The files belong to the Sorter, whose Close removes them.
func (o *Sorted[T]) Close() error {
	o.entries = &extsort.Iterator{}
	return nil
}
