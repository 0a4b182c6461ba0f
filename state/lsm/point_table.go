package lsm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"
)

// pointTable is an SST that a [pointReader] reads.
type pointTable struct {
	info     pebble.SSTableInfo
	unusable bool

	// The remaining fields are set while the table is open.
	options sstable.ReaderOptions
	reader  *sstable.Reader
	iters   [pointIterators]pointIterator
	oldest  int // the index of the iterator that is reassigned next
	buffers block.BufferPool
	filter  []byte // nil if the table has none
	bytes   int64
}

// pointIterator is the iterator that one state uses, or none yet.
type pointIterator struct {
	state uint16
	sstable.Iterator
	sought []byte // the key of the last successful seek, or empty
}

// seek moves to the first entry that is not less than a key. Unless it is told that the key ascends, a table with a two-level index reads
// its current block again. The type of the flags is internal to Pebble, so it is inferred.
func seek[Flags interface{ EnableTrySeekUsingNext() Flags }, Entry any](
	seekGE func(sstable.Iterator, []byte, Flags) Entry, it *pointIterator, key []byte,
) Entry {
	var flags Flags
	if len(it.sought) > 0 && bytes.Compare(it.sought, key) <= 0 {
		flags = flags.EnableTrySeekUsingNext()
	}
	it.sought = append(it.sought[:0], key...)
	return seekGE(it.Iterator, key, flags)
}

const (
	// pointIterators is the number of states that have their own iterator on a table. A join alternates between those of its two sides.
	pointIterators = 4
	// pointBuffers is the number of buffers per table: two index blocks, the next data block, and the current one of each iterator.
	pointBuffers = 4 + pointIterators
	// largestPointBlock bounds those buffers. Tables with larger values are left to Pebble.
	largestPointBlock = 256 << 10
)

var errNotForPointReads = errors.New("the table has range deletions or large blocks")

// contains reports whether a key is within the table's bounds. The file of a virtual SST has other keys too.
func (t *pointTable) contains(key []byte) bool {
	if bytes.Compare(key, t.info.Smallest.UserKey) < 0 {
		return false
	}
	c := bytes.Compare(key, t.info.Largest.UserKey)
	return c < 0 || c == 0 && !t.info.Largest.IsExclusiveSentinel()
}

// open loads the filter and the index.
func (t *pointTable) open(s *Store) error {
	ctx := context.Background()
	f, err := s.fs.Open(s.fs.PathJoin(s.dirDB, t.info.BackingSSTNum.String()+".sst"))
	if err != nil {
		return err
	}
	t.options = s.dbOpts.MakeReaderOptions()
	t.options.CacheOpts.CacheHandle = s.env.blocks.NewHandle()
	t.options.CacheOpts.FileNum = t.info.BackingSSTNum
	readable, err := sstable.NewSimpleReadable(f)
	if err == nil {
		t.reader, err = sstable.NewReader(ctx, readable, t.options)
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	// Layout loads the index into the block cache. An iterator with a buffer pool reads from the cache, but adds nothing.
	layout, err := t.reader.Layout()
	if err != nil {
		return err
	}
	var largest uint64
	for _, h := range layout.Data {
		largest = max(largest, h.Length)
	}
	if largest > largestPointBlock || t.reader.Attributes.Intersects(sstable.AttributeRangeDels|sstable.AttributeBlobValues) {
		return errNotForPointReads
	}
	if h, ok := layout.FilterByName("fullfilter." + filterPolicy.Name()); ok {
		if t.filter, err = readFilter(ctx, t.reader, h); err != nil {
			return err
		}
	}
	t.bytes = int64(len(t.filter)) + int64(layout.TopIndex.Length) + pointBuffers*int64(max(largest, blockSize))
	t.buffers.Init(pointBuffers)
	return nil
}

// iterator returns the iterator of a state.
func (t *pointTable) iterator(state uint16) (_ *pointIterator, err error) {
	for i := range t.iters {
		if it := &t.iters[i]; it.state == state && it.Iterator != nil {
			return it, nil
		}
	}
	it := &t.iters[t.oldest]
	it.state = state
	t.oldest = (t.oldest + 1) % pointIterators
	if it.Iterator == nil {
		it.Iterator, err = t.reader.NewPointIter(context.Background(), sstable.IterOptions{
			FilterBlockSizeLimit: sstable.NeverUseFilterBlock,
			Env:                  sstable.ReadEnv{Block: block.ReadEnv{BufferPool: &t.buffers}},
			ReaderProvider:       sstable.MakeTrivialReaderProvider(t.reader),
		})
	}
	return it, err
}

// readFilter reads a filter block without caching it.
func readFilter(ctx context.Context, r *sstable.Reader, h block.Handle) ([]byte, error) {
	var buffers block.BufferPool
	buffers.Init(2)
	defer buffers.Release()
	b, err := r.BlockReader().Read(ctx, block.ReadEnv{BufferPool: &buffers}, nil, h, blockkind.Filter, func(*block.Metadata, []byte) error { return nil })
	if err != nil {
		return nil, err
	}
	defer b.Release()
	return bytes.Clone(b.BlockData()), nil
}

// get returns the newest version of a key in an open table.
func (t *pointTable) get(key []byte) ([]byte, lookupResult) {
	if t.filter != nil && !filterPolicy.MayContain(pebble.TableFilter, t.filter, key) {
		return nil, absent
	}
	it, err := t.iterator(binary.BigEndian.Uint16(key[2:]))
	if err != nil {
		return nil, unknown
	}
	kv := seek(sstable.Iterator.SeekGE, it, key)
	if kv == nil && it.Error() != nil {
		it.sought = nil
		return nil, unknown
	}
	if kv == nil || !bytes.Equal(kv.K.UserKey, key) {
		return nil, absent
	}
	kind := kv.Kind()
	if kind == pebble.InternalKeyKindDelete {
		return nil, deleted
	}
	if kind == pebble.InternalKeyKindSet || kind == pebble.InternalKeyKindSetWithDelete {
		if value, _, err := kv.Value(nil); err == nil {
			return value, found
		}
	}
	return nil, unknown
}

// close ignores errors, because the file was only read.
func (t *pointTable) close() {
	for _, it := range t.iters {
		if it.Iterator != nil {
			_ = it.Close()
		}
	}
	t.buffers.Release()
	if t.reader != nil {
		_ = t.reader.Close()
	}
	if cached := t.options.CacheOpts; cached.CacheHandle != nil {
		cached.CacheHandle.EvictFile(cached.FileNum)
		cached.CacheHandle.Close()
	}
	t.options = sstable.ReaderOptions{}
	t.reader = nil
	t.iters = [pointIterators]pointIterator{}
	t.filter = nil
}
