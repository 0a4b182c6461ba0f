package lsm

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

const (
	// bucketBits limits a changelog to 64 buckets. It is a part of the format.
	bucketBits = 6
	// Pebble's log format splits a record at the boundaries of pages, and gives each piece a header.
	logPage, logHeader = 32 << 10, 7
)

// buckets divides the key groups of a changelog into ranges. Each block has entries of one bucket, so a merge can take
// one bucket at a time: it needs little memory, and its output is in key order.
type buckets struct {
	groups flow.KeyGroupRange
	shift  int
}

func bucketsOf(groups flow.KeyGroupRange) buckets {
	return buckets{groups, max(bits.Len(uint(max(groups.Len()-1, 0)))-bucketBits, 0)}
}

func (b buckets) len() int               { return (b.groups.Len()-1)>>b.shift + 1 }
func (b buckets) of(g flow.KeyGroup) int { return int(g-b.groups.First) >> b.shift }

// logFile is the changelog of one cut. Only refs changes once the file is complete.
type logFile struct {
	savedFile
	path               string
	blocks             [][]logBlock // by bucket, oldest first
	entries, deletions int64
	refs               atomic.Int32 // the changelog, and the snapshots that have yet to hand the file over
}

// logBlock locates one record, which is a batch of entries.
type logBlock struct {
	start, end int64  // including headers and padding
	crc        uint32 // of the batch
}

// release removes the files that nothing else refers to.
func release(fs vfs.FS, files []*logFile) {
	for _, f := range files {
		if f.refs.Add(-1) == 0 {
			_ = fs.Remove(f.path) // What remains is removed with the store.
		}
	}
}

// wrap names the file in an error.
func (f *logFile) wrap(err error) error { return fmt.Errorf("changelog file %s: %w", f.Name, err) }

// read returns the batch of a block, in the memory of buf if that is large enough.
func (b logBlock) read(from io.ReaderAt, buf []byte) ([]byte, error) {
	size := int(b.end - b.start)
	buf = slices.Grow(buf[:0], size)[:size]
	if n, err := from.ReadAt(buf, b.start); n < size {
		return nil, damaged(fmt.Errorf("reading the block at offset %d: %w", b.start, err))
	}
	batch := buf[:0]
	for at := 0; at < size; {
		n := min(logPage-int((b.start+int64(at))%logPage), size-at)
		if n > logHeader {
			batch = append(batch, buf[at+logHeader:at+n]...)
		}
		at += n
	}
	if crc32.Checksum(batch, castagnoli) != b.crc {
		return nil, fmt.Errorf("%w: the block at offset %d has a wrong checksum", state.ErrCorrupt, b.start)
	}
	return batch, nil
}

// appendLogEntry appends an entry to a batch, or a deletion if value is nil.
func appendLogEntry(batch []byte, g flow.KeyGroup, id uint16, key, value []byte) []byte {
	kind := pebble.InternalKeyKindSet
	if value == nil {
		kind = pebble.InternalKeyKindDelete
	}
	batch = binary.AppendUvarint(append(batch, byte(kind)), uint64(prefixSize+len(key)))
	batch = append(appendPrefix(batch, g, id), key...)
	if value == nil {
		return batch
	}
	return appendBytes(batch, value)
}

var errLogEntry = fmt.Errorf("%w: a block has an invalid entry", state.ErrCorrupt)

// nextLogEntry decodes the first of some entries. The key includes its prefix, and is nil if the entry is invalid.
// Pebble's decoder is not used, because it reads beyond the end of invalid input.
func nextLogEntry(entries []byte) (key, value, rest []byte) {
	key, rest = cutBytes(entries[1:])
	if len(key) < prefixSize {
		return nil, nil, nil
	}
	kind := pebble.InternalKeyKind(entries[0])
	if kind == pebble.InternalKeyKindDelete {
		return key, nil, rest
	}
	value, rest = cutBytes(rest)
	if value == nil || kind != pebble.InternalKeyKindSet {
		return nil, nil, nil
	}
	return key, value, rest
}

// cutBytes decodes what appendBytes wrote. The value is nil if b is too short.
func cutBytes(b []byte) (value, rest []byte) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil
	}
	return b[n:][:size], b[n:][size:]
}

func groupOf(key []byte) flow.KeyGroup { return flow.KeyGroup(binary.BigEndian.Uint16(key)) }

// index verifies a file of a snapshot, and locates its blocks.
func (f *logFile) index(ctx context.Context, from io.Reader, b buckets) error {
	sum := crc32.New(castagnoli)
	records := record.NewReader(io.TeeReader(from, sum), 0)
	f.blocks = make([][]logBlock, b.len())
	var batch bytes.Buffer
	for start := int64(0); start < f.Size; start = records.Offset() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		batch.Reset()
		r, err := records.Next()
		if err == nil {
			_, err = batch.ReadFrom(r)
		}
		if err != nil {
			return damaged(fmt.Errorf("reading the block at offset %d of %d: %w", start, f.Size, err))
		}
		if batch.Len() <= batchrepr.HeaderLen {
			return errLogEntry
		}
		key, _, _ := nextLogEntry(batch.Bytes()[batchrepr.HeaderLen:])
		if key == nil || !b.groups.Contains(groupOf(key)) {
			return errLogEntry
		}
		i := b.of(groupOf(key))
		f.blocks[i] = append(f.blocks[i], logBlock{start, records.Offset(), crc32.Checksum(batch.Bytes(), castagnoli)})
	}
	if sum.Sum32() != f.CRC32C {
		return fmt.Errorf("%w: its checksum is not the one in %s", state.ErrCorrupt, metaFile)
	}
	return nil
}
