package lsm

import (
	"bytes"
	"context"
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
	iter    sstable.Iterator
	buffers block.BufferPool
	filter  []byte // nil if the table has none
	bytes   int64
}

const (
	// pointBuffers is the number of buffers per table: two index blocks, and the current and the next data block.
	pointBuffers = 5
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
	t.options.CacheOpts.CacheHandle, t.options.CacheOpts.FileNum = s.env.blocks.NewHandle(), t.info.BackingSSTNum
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
	t.iter, err = t.reader.NewPointIter(ctx, sstable.IterOptions{
		FilterBlockSizeLimit: sstable.NeverUseFilterBlock,
		Env:                  sstable.ReadEnv{Block: block.ReadEnv{BufferPool: &t.buffers}},
		ReaderProvider:       sstable.MakeTrivialReaderProvider(t.reader),
	})
	return err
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
	kv := t.iter.SeekGE(key, 0)
	if kv == nil && t.iter.Error() != nil {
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
	if t.iter != nil {
		_ = t.iter.Close()
		t.buffers.Release()
	}
	if t.reader != nil {
		_ = t.reader.Close()
	}
	if cached := t.options.CacheOpts; cached.CacheHandle != nil {
		cached.CacheHandle.EvictFile(cached.FileNum)
		cached.CacheHandle.Close()
	}
	t.options, t.reader, t.iter, t.filter = sstable.ReaderOptions{}, nil, nil, nil
}
