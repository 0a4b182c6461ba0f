package streamlog

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
)

// Reader reads records. It keeps the latest file open and has a time limit for the bucket, so it is meant for one
// request. It must be closed.
type Reader struct {
	// Committed makes reads end at the last stable offset.
	Committed bool
	// Local makes the read of a partition that another shard leads fail with [ErrNotLeader]. Otherwise it is forwarded.
	Local bool

	log    *Log
	file   *file
	handle journal.Handle
	// patience is what remains of bucketWait. For a background reader, the limit applies to each block instead.
	patience   time.Duration
	background bool
	// sparse means that the current read needs little data, and downloads small blocks.
	sparse bool
	// wanted is the number of bytes that the current read is likely to need from a closed range, and ahead has those received.
	wanted int
	ahead  remoteBatches
	// unreachable has the errors of the shards that have failed the reader.
	unreachable map[Shard]error
}

// errReplaced means that a file was deleted after the lookup that led to it. A new lookup finds its replacement.
var errReplaced = errors.New("the file has been replaced")

// NewReader returns a reader.
func (l *Log) NewReader() *Reader { return &Reader{log: l, patience: bucketWait} }

func (l *Log) newBackgroundReader() *Reader {
	return &Reader{log: l, background: true, wanted: remoteBytes}
}

// Close releases the open file. The reader remains usable.
func (r *Reader) Close() {
	if r.file != nil {
		_ = r.handle.Close() // it was only read
		r.file = nil
		r.handle = nil
	}
}

// use calls read with the open file. It records and logs any corruption.
func (r *Reader) use(f *file, read func(io.ReaderAt) error) error {
	err := r.open(f)
	if err == nil {
		err = read(r.handle)
	}
	for errors.Is(err, ErrCorrupt) && r.rejectCopy() {
		err = read(r.handle)
	}
	if err == nil {
		return nil
	}
	r.Close()
	if r.log.ctx.Err() != nil {
		return ErrClosed
	}
	name := r.log.path(f.Name)
	missing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrNoObject)
	var known bool
	r.log.inspect(func(s *state) {
		if f.Object != "" {
			name = "the object " + f.Object
			if f.Pack == nil && f.listedIn == nil {
				name += fmt.Sprintf(" (with its index %s)", r.log.path(f.indexName()))
			}
		}
		switch {
		case missing && !s.isCurrent(f):
			err = errReplaced
		case missing:
			err = fmt.Errorf("%w: the file is missing", ErrCorrupt)
		case errors.Is(err, syscall.EIO): // such as a bad sector
			err = fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		known = f.corrupt
		if errors.Is(err, ErrCorrupt) {
			s.markCorrupt(f)
		}
	})
	err = fmt.Errorf("reading %s: %w", name, err)
	if errors.Is(err, ErrCorrupt) {
		r.log.blocks.cache.evict(f) // another download may be correct
		if !known {
			r.log.o.Log.Error("a stream file is corrupt; restore it from a backup, or move consumers past the affected offsets", "err", err)
		}
	}
	return err
}

// tolerate returns nil for the errors after which maintenance continues with the next partition. Once the bucket has
// failed, the reader no longer waits for it.
func (r *Reader) tolerate(err error) error {
	switch {
	case errors.Is(err, ErrBucket):
		r.background = false
		r.patience = 0
	case !errors.Is(err, ErrCorrupt) && !errors.Is(err, errReplaced) && !errors.As(err, new(unavailableError)):
		return err
	}
	return nil
}

// rejectCopy reports whether the open file has another copy to try.
func (r *Reader) rejectCopy() bool {
	handle := r.handle
	if o, ok := handle.(*offloadedFile); ok {
		handle = o.index
	}
	copies, ok := handle.(journal.Replicated)
	return ok && copies.Reject()
}

// open tries the disk first. A file leaves the disk only after its object has been recorded.
func (r *Reader) open(f *file) error {
	if r.file == f {
		return nil
	}
	r.Close()
	handle, err := r.log.store.Open(f.Name)
	if err == nil {
		r.file = f
		r.handle = handle
		return nil
	}
	o := &offloadedFile{reader: r, file: f}
	r.log.inspect(func(*state) { o.info = f.fileInfo })
	if o.info.Object == "" || r.log.o.Bucket == nil { // a restored pack still names the objects of the original log
		return err
	}
	if index, err := r.log.store.Open(f.indexName()); err == nil {
		o.index = index
	}
	r.file = f
	r.handle = o
	return nil
}

// scan reads a file sequentially, in large requests.
func scan(f io.ReaderAt, size int64) io.Reader {
	return bufio.NewReaderSize(io.NewSectionReader(f, 0, size), int(min(size, scanBuffer)))
}

// copyFile verifies and copies the first size bytes of a file. It bypasses the cache.
func (r *Reader) copyFile(ctx context.Context, to io.Writer, f *file, size int64) error {
	return r.copyRange(ctx, to, f, 0, size)
}

// copyRange is copyFile for the entries between two positions.
func (r *Reader) copyRange(ctx context.Context, to io.Writer, f *file, from, end int64) error {
	return r.use(f, func(handle io.ReaderAt) error {
		if o, ok := handle.(*offloadedFile); ok {
			rest := io.NewSectionReader(object{ctx, r.log.o.Bucket, o.info.Object}, from, end-from)
			return journal.Copy(to, scan(rest, end-from), from, end)
		}
		return journal.Copy(to, journal.ScanRange(handle, from, end), from, end)
	})
}

// verify checks a sealed file. A bucket scrubs its own objects, and downloads cost money. Unless a read has failed,
// verify therefore checks only the index of an offloaded file, and that its object is complete.
func (r *Reader) verify(ctx context.Context, f *file) error {
	var whole bool
	r.log.inspect(func(*state) { whole = f.corrupt })
	err := r.use(f, func(handle io.ReaderAt) error {
		o, ok := handle.(*offloadedFile)
		if !ok {
			_, replicated := handle.(journal.Replicated) // the store scrubs each copy
			whole = whole || !replicated
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, bucketWait)
		defer cancel()
		if _, err := (object{ctx, r.log.o.Bucket, o.info.Object}).ReadAt(make([]byte, 1), f.Size-1); err != nil {
			return err
		}
		return journal.Copy(io.Discard, io.NewSectionReader(o, f.Seal, f.Size-f.Seal), f.Seal, f.Size)
	})
	if err != nil || !whole {
		return err
	}
	return r.copyFile(ctx, io.Discard, f, f.Size)
}

func (r *Reader) readSeal(f *file) ([]spanInfo, error) {
	c, err := r.readLastCommand(f)
	if err != nil {
		return nil, err
	}
	return c.Seal.Spans, nil
}

// readLastCommand returns the seal of a file, or the directory of a pack.
func (r *Reader) readLastCommand(f *file) (c *command, err error) {
	err = r.use(f, func(handle io.ReaderAt) error {
		metadata, err := journal.ReadMetadata(handle, f.Size, f.Seal)
		if err != nil {
			return err
		}
		c, _, err = cutCommand(metadata)
		if err != nil {
			return err
		}
		if f.Pack == nil && c.Seal == nil || f.Pack != nil && c.Directory == nil {
			return fmt.Errorf("%w: the entry at byte %d is not a seal", ErrCorrupt, f.Seal)
		}
		return nil
	})
	return c, err
}

// readIndex returns the locations of a span's offsets.
func (r *Reader) readIndex(s span) (index, error) {
	x, err := r.readWholeIndex(s)
	return x.within(s.offsets()), err
}

func (r *Reader) readWholeIndex(s span) (index, error) {
	if s.index != nil {
		return s.index, nil
	}
	key := cacheKey{s.file.Name, int64(s.IndexPosition), int64(s.Batches) * locationSize}
	if x := r.log.indexes.get(key); x != nil {
		return x, nil
	}
	defer func(sparse bool) { r.sparse = sparse }(r.sparse)
	r.sparse = !r.background // the index of an archived file is in its object
	x := make(index, key.size)
	err := r.use(s.file, func(handle io.ReaderAt) error {
		err := journal.ReadAt(handle, x, int64(s.IndexPosition))
		if err == nil && journal.Checksum(x) != s.IndexChecksum {
			err = fmt.Errorf("%w: checksum mismatch in the index of offsets %d to %d", ErrCorrupt, s.Start, s.End-1)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	r.log.indexes.put(key, x, len(x))
	return x, nil
}

// readBatch appends a verified batch to dst. After an error, dst has its old length.
func (r *Reader) readBatch(dst []byte, f *file, at location) ([]byte, error) {
	if f.remote != nil {
		return r.readRemoteBatch(dst, f.remote, at)
	}
	dst = slices.Grow(dst, int(at.size))
	data := dst[len(dst):][:at.size]
	err := r.use(f, func(handle io.ReaderAt) error {
		if err := journal.ReadAt(handle, data, int64(at.position)); err != nil {
			return err
		}
		if b, _, err := batch.Cut(data); err != nil || b.PrefixChecksum() != at.prefixChecksum {
			return fmt.Errorf("%w: checksum mismatch in the batch of offsets %d to %d, at byte %d", ErrCorrupt, at.offset, at.end()-1, at.position)
		}
		return nil
	})
	if err != nil {
		return dst, err
	}
	return dst[:len(dst)+len(data)], nil
}
