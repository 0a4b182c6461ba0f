package wire

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/shuffle/internal/packed"
)

// The columns of a batch, in the first byte of its body.
const (
	hasTimes  = 1 << 0
	hasHashes = 1 << 1
	isPacked  = 1 << 2 // excludes the other bits: package packed encodes the rest of the body
)

// batchCodec has the encodings of a partition's batches.
type batchCodec struct {
	*codec.Type
	packed *packed.Codec // nil if the consumer may be unable to read packed batches
}

func newBatchCodec(t *codec.Type) batchCodec { return batchCodec{Type: t, packed: packed.Of(t)} }

// packedIf returns the codec, restricted to msgpack rows unless the consumers support packed batches.
func (c batchCodec) packedIf(supported bool) batchCodec {
	if !supported {
		c.packed = nil
	}
	return c
}

// appendBody appends the uncompressed body of a batch.
func (c batchCodec) appendBody(dst []byte, b *flow.Rows) []byte {
	if c.packed != nil && c.packed.Accepts(b.Values.Len) {
		return c.packed.Append(append(dst, isPacked), b)
	}
	columns := byte(0)
	if len(b.Times) > 0 {
		columns |= hasTimes
	}
	if len(b.Hashes) > 0 {
		columns |= hasHashes
	}
	dst = c.AppendValues(append(dst, columns), b.Values.Data, b.Values.Len)
	dst = appendColumn(dst, b.Times)
	return appendColumn(dst, b.Hashes)
}

// encoded is the body of a batch's frame; it implements shuffle.Shared. Each sender that
// has queued it holds a share, until it was written.
type encoded struct {
	data   []byte
	flags  uint8
	sum    uint32
	charge uint32 // what it takes of the credit
	shares atomic.Int32
	// more is the rest of a batch that does not fit into a frame. It has a share of it.
	more *encoded
}

// maxKept is the size up to which the memory of a body is used again.
const maxKept = 1 << 20

var bodies = sync.Pool{New: func() any { return new(encoded) }}

// Release gives up a share.
func (e *encoded) Release() {
	if n := e.shares.Add(-1); n > 0 {
		return
	} else if n < 0 {
		panic("shuffle/wire: a batch was released too often")
	}
	if e.more != nil {
		e.more.Release()
		e.more = nil
	}
	if cap(e.data) > maxKept {
		e.data = nil
	}
	invariants.Bytes(e.data)
	e.data = e.data[:0]
	bodies.Put(e)
}

// maxCharge is the most that a batch takes of the credit.
const maxCharge = 1<<31 - 1

// encode makes the body of a batch, or several of them where limit is less than it has. bytes is
// what it takes of the credit, if that is not less than its memory and its body. The error is that
// of a record that cannot be encoded, or has more than limit bytes.
func encode(c batchCodec, z Compression, limit int, b *flow.Rows, bytes int) (e *encoded, err error) {
	e = bodies.Get().(*encoded)
	e.shares.Store(1)
	defer func() {
		if r := recover(); r != nil {
			bad, ok := r.(*codec.EncodeError)
			if !ok {
				panic(r) // Not one of ours: a user's marshaler has panicked.
			}
			e.Release()
			e = nil
			err = fmt.Errorf("shuffle/wire: a record: %w", bad)
		}
	}()
	data := c.appendBody(e.data[:0], b)
	e.data = data
	e.flags = uint8(None)
	if len(data) > limit {
		n := len(data)
		e.Release()
		if b.Values.Len > 1 {
			return encodeHalves(c, z, limit, b, bytes)
		}
		return nil, &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf(
			"shuffle/wire: a record has %d bytes, and no more than %d can be sent: split records that are so large, or allow larger frames", n, limit)}
	}
	e.charge = uint32(min(max(bytes, memory(c, b), len(data), 1), maxCharge))
	if z != None {
		small := bodies.Get().(*encoded)
		if out, ok := compress(z, small.data, data); ok {
			small.shares.Store(1)
			small.data = out
			small.flags = uint8(z)
			small.charge = e.charge
			e.Release()
			e = small
		} else {
			small.data = out
			bodies.Put(small)
		}
	}
	e.sum = crc32.Checksum(e.data, castagnoli)
	return e, nil
}

// encodeHalves is encode for a batch that does not fit into a frame.
func encodeHalves(c batchCodec, z Compression, limit int, b *flow.Rows, bytes int) (*encoded, error) {
	n, l := b.Values.Len, c.Layout()
	first, second := b.Part(l, 0, n/2), b.Part(l, n/2, n)
	e, err := encode(c, z, limit, &first, bytes/2)
	if err != nil {
		return nil, err
	}
	last := e
	for last.more != nil {
		last = last.more
	}
	if last.more, err = encode(c, z, limit, &second, bytes/2); err != nil {
		e.Release()
		return nil, err
	}
	return e, nil
}

// appendColumn appends 8 bytes for each value.
func appendColumn[V flow.Time | flow.Hash](dst []byte, col []V) []byte {
	if len(col) == 0 {
		return dst
	}
	at := len(dst)
	dst = append(dst, make([]byte, 8*len(col))...)
	for i, v := range col {
		binary.LittleEndian.PutUint64(dst[at+8*i:], uint64(v))
	}
	return dst
}

// memory is what a batch takes without what its values point to, as a local channel
// counts it.
func memory(c batchCodec, b *flow.Rows) int {
	return b.Values.Cap*int(c.Layout().Size) + 8*(cap(b.Times)+cap(b.Hashes))
}

// decode reads a body into a batch that is empty. charge is the credit that the batch has taken.
func decode(c batchCodec, body []byte, b *flow.Rows, charge int) (err error) {
	if len(body) > 0 && body[0] == isPacked {
		if err := c.packed.Decode(body[1:], b, charge); err != nil {
			return protocol("a packed batch: %v", err)
		}
		return nil
	}
	if len(body) == 0 || body[0]&^(hasTimes|hasHashes) != 0 {
		return protocol("a batch begins with %x", body[:min(1, len(body))])
	}
	columns, rest := body[0], body[1:]
	if rest, err = c.DecodeValues(rest, &b.Values); err != nil {
		return protocol("a batch: %v", err)
	}
	want := 0
	if columns&hasTimes != 0 {
		want += 8 * b.Values.Len
	}
	if columns&hasHashes != 0 {
		want += 8 * b.Values.Len
	}
	if len(rest) != want || b.Values.Len == 0 {
		return protocol("a batch of %d records has %d bytes after the records, expected %d", b.Values.Len, len(rest), want)
	}
	if columns&hasTimes != 0 {
		b.Times, rest = readColumn(b.Times, rest, b.Values.Len)
	}
	if columns&hasHashes != 0 {
		b.Hashes, _ = readColumn(b.Hashes, rest, b.Values.Len)
	}
	return nil
}

func readColumn[V flow.Time | flow.Hash](col []V, src []byte, n int) ([]V, []byte) {
	for i := range n {
		col = append(col, V(binary.LittleEndian.Uint64(src[8*i:])))
	}
	return col, src[8*n:]
}

// controlSize is the length of a control record's body.
const controlSize = 19

// appendControl appends the body of a control record.
func appendControl(dst []byte, c flow.Control) []byte {
	dst = append(dst, byte(c.Kind), byte(c.Barrier.Kind), 0)
	if c.Barrier.Unaligned {
		dst[len(dst)-1] = 1
	}
	t := c.Time
	if c.Kind == flow.ControlBarrier {
		t = c.Barrier.Clock
	}
	dst = binary.LittleEndian.AppendUint64(dst, uint64(t))
	return binary.LittleEndian.AppendUint64(dst, uint64(c.Barrier.Epoch))
}

// readControl reads what appendControl wrote.
func readControl(b []byte) (c flow.Control, err error) {
	if len(b) != controlSize {
		return c, protocol("a control record of %d bytes", len(b))
	}
	c = flow.Control{Kind: flow.ControlKind(b[0]), Time: flow.Time(binary.LittleEndian.Uint64(b[3:])),
		Barrier: flow.Barrier{Kind: flow.BarrierKind(b[1]), Unaligned: b[2] == 1, Epoch: flow.Epoch(binary.LittleEndian.Uint64(b[11:]))}}
	if c.Kind == flow.ControlBarrier {
		c.Time, c.Barrier.Clock = 0, c.Time
	}
	if c.Kind < flow.ControlWatermark || c.Kind > flow.ControlEnd || c.Barrier.Kind > flow.BarrierFinal || b[2] > 1 ||
		c.Kind != flow.ControlBarrier && c.Barrier != (flow.Barrier{}) || c.Kind != flow.ControlWatermark && c.Time != 0 {
		return flow.Control{}, protocol("a control record of % x", b)
	}
	return c, nil
}
