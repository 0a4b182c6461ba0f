package packed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/layout"
)

// Codec encodes batches of one record type. It is safe for concurrent use.
type Codec struct {
	layout  *layout.Type
	columns []column
	covered uintptr // the bytes of a record that belong to columns
}

// sharesStrings marks a record type whose consumers copy the strings that they retain. Each of its string columns is
// decoded with one allocation. For other types, a retained string would then keep the whole column in memory.
type sharesStrings interface{ SharesStrings() }

var codecs sync.Map // *codec.Type to *Codec

// Of returns the Codec of a type.
func Of(t *codec.Type) *Codec {
	if known, ok := codecs.Load(t); ok {
		return known.(*Codec)
	}
	c := &Codec{layout: t.Layout()}
	shared := t.Go().Implements(reflect.TypeFor[sharesStrings]())
	for _, leaf := range t.Leaves() {
		c.columns = append(c.columns, newColumn(leaf, c.layout.Size, shared))
		c.covered += leaf.Type.Layout().Size
	}
	codecs.Store(t, c)
	return c
}

const (
	// minRecords is the batch size from which the columns' headers pay off.
	minRecords = 4
	// maxMemory bounds the records, times and hashes of a batch, in bytes. The length of the input does not, because a
	// constant column has no bytes for its values.
	maxMemory = 4 << 20
)

// The ways in which a batch has its hashes.
const (
	noHashes = iota
	sentHashes
	derivedHashes // from the first column; each higher value stands for the next column
)

var errTruncated = errors.New("the data is truncated")

func (c *Codec) maxRecords() int { return maxMemory / (int(c.layout.Size) + 16) }

// Accepts reports whether a batch of so many records should be packed.
func (c *Codec) Accepts(records int) bool { return records >= minRecords && records <= c.maxRecords() }

// scratch is shared, because a process may have thousands of partitions, of which few are encoding at any moment.
var scratch = sync.Pool{New: func() any { return new([]uint64) }}

func borrowWords(n int) *[]uint64 {
	words := scratch.Get().(*[]uint64)
	*words = slices.Grow((*words)[:0], n)[:n]
	return words
}

func asWords(values []flow.Hash) []uint64 {
	return unsafe.Slice((*uint64)(unsafe.Pointer(unsafe.SliceData(values))), len(values))
}

// equalWords is slices.Equal for slices that are not empty, with the runtime's vectorised comparison.
func equalWords(a, b []uint64) bool {
	return unsafe.String((*byte)(unsafe.Pointer(&a[0])), 8*len(a)) == unsafe.String((*byte)(unsafe.Pointer(&b[0])), 8*len(b))
}

// Append appends a batch that [Codec.Accepts]. Like package codec, it panics with a [*codec.EncodeError] if a custom
// encoding fails.
func (c *Codec) Append(dst []byte, b *flow.Rows) []byte {
	words := borrowWords(b.Values.Len)
	defer scratch.Put(words)
	hashes := c.hashSource(b, *words)
	dst = binary.AppendUvarint(dst, uint64(b.Values.Len))
	dst = binary.AppendUvarint(dst, uint64(hashes<<1|min(len(b.Times), 1)))
	for i := range c.columns {
		dst = c.columns[i].append(dst, b.Values.Data, *words)
	}
	if len(b.Times) > 0 {
		dst = appendNumbers(dst, vectorOf(b.Times))
	}
	if hashes == sentHashes {
		dst = appendNumbers(dst, vectorOf(b.Hashes))
	}
	return dst
}

// hashSource decides how the decoder gets the hashes of a batch.
func (c *Codec) hashSource(b *flow.Rows, words []uint64) int {
	if len(b.Hashes) == 0 {
		return noHashes
	}
	for i := range c.columns {
		matches := func(n int) bool {
			return c.columns[i].hash(b.Values.Data, words[:n]) && equalWords(words[:n], asWords(b.Hashes[:n]))
		}
		if matches(minRecords) && matches(len(words)) {
			return derivedHashes + i
		}
	}
	return sentHashes
}

// Decode decodes all of src into an empty batch, which shares no memory with src afterwards. It rejects a batch whose
// records, without what they point to, take more than budget bytes. After an error, the batch must be discarded.
func (c *Codec) Decode(src []byte, b *flow.Rows, budget int) (err error) {
	count, countSize := binary.Uvarint(src)
	if countSize <= 0 {
		return errTruncated
	}
	extras, extrasSize := binary.Uvarint(src[countSize:])
	hashes := extras >> 1
	switch {
	case extrasSize <= 0:
		return errTruncated
	case count == 0 || count > uint64(c.maxRecords()):
		return fmt.Errorf("%d records, expected 1 to %d", count, c.maxRecords())
	case count*(uint64(c.layout.Size)+8*(extras&1+min(hashes, 1))) > uint64(budget):
		return fmt.Errorf("%d records do not fit into %d bytes", count, budget)
	case hashes >= uint64(derivedHashes+len(c.columns)):
		return fmt.Errorf("the key is column %d of %d", hashes-derivedHashes, len(c.columns))
	}
	src = src[countSize+extrasSize:]
	n := int(count)
	words := borrowWords(n)
	defer scratch.Put(words)
	c.layout.Grow(&b.Values, n)
	if c.covered < c.layout.Size {
		c.layout.Clear(b.Values.Data, n) // No column overwrites an omitted field.
	}
	b.Values.Len = n
	for i := range c.columns {
		if src, err = c.columns[i].read(src, b.Values.Data, *words); err != nil {
			return fmt.Errorf("column %d: %w", i, err)
		}
	}
	if extras&1 != 0 {
		b.Times = slices.Grow(b.Times, n)[:n]
		if src, err = readNumbers(src, vectorOf(b.Times)); err != nil {
			return fmt.Errorf("event times: %w", err)
		}
	}
	if src, err = c.readHashes(src, b, int(hashes)); err != nil {
		return fmt.Errorf("hashes: %w", err)
	}
	if len(src) > 0 {
		return fmt.Errorf("%d trailing bytes", len(src))
	}
	return nil
}

func (c *Codec) readHashes(src []byte, b *flow.Rows, source int) (rest []byte, err error) {
	if source == noHashes {
		return src, nil
	}
	b.Hashes = slices.Grow(b.Hashes, b.Values.Len)[:b.Values.Len]
	if source == sentHashes {
		return readNumbers(src, vectorOf(b.Hashes))
	}
	key := source - derivedHashes
	if !c.columns[key].hash(b.Values.Data, asWords(b.Hashes)) {
		return nil, fmt.Errorf("column %d cannot be a key", key)
	}
	return src, nil
}
