package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"sync"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
)

const (
	// maxDownloads is the number of blocks that may be in transit.
	maxDownloads = 16
	maxReadAhead = 8
	// smallBlocks is the number of small blocks in a large one.
	smallBlocks = 8
	// bucketWait is how long a Reader waits for the bucket in total. Kafka clients abandon a request after 30 seconds.
	// The download continues, so that a retry finds the block in the cache.
	bucketWait = 10 * time.Second
	// requestTimeout limits a request to the bucket other than an upload.
	requestTimeout = 2 * time.Minute
	// scanBuffer is the size of the requests that read a whole file.
	scanBuffer = 8 << 20
)

// object reads an offloaded file directly from the bucket.
type object struct {
	ctx    context.Context
	bucket Bucket
	name   string
}

// ReadAt implements io.ReaderAt.
func (o object) ReadAt(p []byte, position int64) (int, error) {
	ctx, cancel := context.WithTimeout(o.ctx, requestTimeout)
	defer cancel()
	switch err := o.bucket.Read(ctx, o.name, p, position); {
	case err == nil:
		return len(p), nil
	case errors.Is(err, ErrNoObject):
		return 0, cmp.Or(findMarker(ctx, o.bucket, path.Dir(o.name)), err)
	case errors.Is(err, ErrCorrupt):
		return 0, err
	default:
		return 0, bucketError(err)
	}
}

// bucketError does not wrap the cause, because the end of a connection must not be taken for the end of a file.
func bucketError(cause error) error { return fmt.Errorf("%w: %s", ErrBucket, cause.Error()) }

// blocks reads objects in aligned blocks through a cache. Readers of the same block share one request.
type blocks struct {
	ctx    context.Context
	bucket Bucket
	size   int64
	cache  *cache[[]byte]
	// slots has an element for each download.
	slots chan struct{}
	mu    struct {
		sync.Mutex
		downloads map[cacheKey]*download
	}
}

type download struct {
	done chan struct{}
	data []byte
	err  error
}

func newBlocks(ctx context.Context, o *Options) *blocks {
	b := &blocks{ctx: ctx, bucket: o.Bucket, size: o.testing.blockSize, cache: newCache[[]byte](o.BucketCache), slots: make(chan struct{}, maxDownloads)}
	b.mu.downloads = map[cacheKey]*download{}
	return b
}

// wait returns when all downloads have ended, and prevents new ones. The context must have ended.
func (b *blocks) wait() {
	for range maxDownloads {
		b.slots <- struct{}{}
	}
}

// keyAt returns the block that contains a position. A sparse read gets a small block unless the large one is cached:
// with a large block for each of its partitions, a consumer would evict them before it has read them.
func (b *blocks) keyAt(f *file, position int64, sparse bool) cacheKey {
	large := cacheKey{f.Name, position - position%b.size, b.size}
	small := b.size / smallBlocks
	if sparse && !b.cache.has(large) {
		return cacheKey{f.Name, position - position%small, small}
	}
	return large
}

// get returns a block, and subtracts the time that it has waited from patience.
func (b *blocks) get(key cacheKey, info fileInfo, patience *time.Duration) ([]byte, error) {
	b.readAhead(key, info)
	if data := b.cache.get(key); data != nil {
		return data, nil
	}
	ctx, cancel := context.WithTimeout(b.ctx, *patience)
	defer cancel()
	defer func(started time.Time) { *patience -= time.Since(started) }(time.Now())
	select {
	case b.slots <- struct{}{}:
		d := b.start(key, info)
		select {
		case <-ctx.Done():
		case <-d.done:
			return d.data, d.err
		}
	case <-ctx.Done():
	}
	return nil, fmt.Errorf("%w: the request has waited %s for it", ErrBucket, bucketWait)
}

// readAhead requests the blocks after one. The longer the run of cached blocks before it, the more it requests, so that
// reading a short span does not download other partitions. It leaves half of the slots to blocks that are needed now.
func (b *blocks) readAhead(key cacheKey, info fileInfo) {
	limit := min(maxReadAhead, int64(b.cache.capacity)/b.size/8)
	if key.size < b.size {
		limit = 1
	}
	for n := int64(1); n <= limit && b.cache.has(key.moved(-n-1)) && key.moved(n).position < info.Seal && len(b.slots) < maxDownloads/2; n++ {
		select {
		case b.slots <- struct{}{}:
			b.start(key.moved(n), info)
		default:
			return
		}
	}
}

// start takes over the caller's slot. It downloads a block unless that is cached or in transit.
func (b *blocks) start(key cacheKey, info fileInfo) *download {
	b.mu.Lock()
	defer b.mu.Unlock()
	if d := b.mu.downloads[key]; d != nil {
		<-b.slots
		return d
	}
	d := &download{done: make(chan struct{}), data: b.cache.get(key)}
	if d.data != nil {
		<-b.slots
		close(d.done)
		return d
	}
	b.mu.downloads[key] = d
	go func() {
		d.data = make([]byte, min(key.size, info.Size-key.position))
		if _, d.err = (object{b.ctx, b.bucket, info.Object}).ReadAt(d.data, key.position); d.err == nil {
			b.cache.put(key, d.data, len(d.data))
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.mu.downloads, key)
		close(d.done)
		<-b.slots
	}()
	return d
}

// offloadedFile reads batches from the bucket, and the seal from the index file. Without that file, it reads the seal
// from the bucket too.
type offloadedFile struct {
	reader *Reader
	file   *file
	info   fileInfo
	index  journal.Handle
	// block is the latest block, which begins at the position start.
	block []byte
	start int64
}

// ReadAt implements io.ReaderAt, for one goroutine.
func (o *offloadedFile) ReadAt(p []byte, position int64) (n int, err error) {
	if position >= o.info.Seal && o.index != nil {
		return o.index.ReadAt(p, journal.HeaderSize+position-o.info.Seal)
	}
	blocks := o.reader.log.blocks
	for n < len(p) {
		at := position + int64(n)
		if at >= o.info.Size {
			return n, io.EOF
		}
		if at < o.start || at >= o.start+int64(len(o.block)) {
			key := blocks.keyAt(o.file, at, o.reader.sparse)
			if o.reader.background {
				o.reader.patience = bucketWait
			}
			block, err := blocks.get(key, o.info, &o.reader.patience)
			if err != nil {
				return n, err
			}
			o.block = block
			o.start = key.position
		}
		n += copy(p[n:], o.block[at-o.start:])
	}
	return n, nil
}

// Close closes the index file.
func (o *offloadedFile) Close() error {
	if o.index == nil {
		return nil
	}
	return o.index.Close()
}
