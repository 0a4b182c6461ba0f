package streamlog

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
)

// Reader reads records. It keeps the latest file open, so it is meant for one request, and must be closed.
type Reader struct {
	log    *Log
	file   *file
	handle vfs.File
}

// errReplaced means that a file was deleted after the lookup that led to it. A new lookup finds its replacement.
var errReplaced = errors.New("the file has been replaced")

// NewReader returns a reader.
func (l *Log) NewReader() *Reader { return &Reader{log: l} }

// Close releases the open file. The reader remains usable.
func (r *Reader) Close() {
	if r.file != nil {
		_ = r.handle.Close() // it was only read
		r.file, r.handle = nil, nil
	}
}

// use calls read with the open file. It records and logs any corruption.
func (r *Reader) use(f *file, read func(vfs.File) error) error {
	err := r.open(f)
	if err == nil {
		err = read(r.handle)
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, syscall.EIO) { // such as a bad sector
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	err = fmt.Errorf("reading %s: %w", r.log.path(f.Name), err)
	if errors.Is(err, ErrCorrupt) {
		var known bool
		r.log.inspect(func(*state) { known, f.corrupt = f.corrupt, true })
		if !known {
			r.log.o.Log.Error("a stream file is corrupt; restore it from a backup, or move consumers past the affected offsets", "err", err)
		}
	}
	return err
}

func (r *Reader) open(f *file) error {
	if r.file == f {
		return nil
	}
	r.Close()
	handle, err := r.log.o.FS.Open(r.log.path(f.Name))
	if errors.Is(err, fs.ErrNotExist) {
		err = errReplaced
		r.log.inspect(func(s *state) {
			if s.active == f || s.sealed[f.Name] == f {
				err = fmt.Errorf("%w: the file is missing", ErrCorrupt)
			}
		})
	}
	if err == nil {
		r.file, r.handle = f, handle
	}
	return err
}

func (r *Reader) readSeal(f *file) (spans []spanInfo, err error) {
	err = r.use(f, func(handle vfs.File) error {
		metadata, err := journal.ReadMetadata(handle, f.Size, f.Seal)
		if err != nil {
			return err
		}
		c, _, err := cutCommand(metadata)
		if err != nil {
			return err
		}
		if c.Seal == nil {
			return fmt.Errorf("%w: the entry at byte %d is not a seal", ErrCorrupt, f.Seal)
		}
		spans = c.Seal.Spans
		return nil
	})
	return spans, err
}

func (r *Reader) readIndex(s span) (index, error) {
	if s.index != nil {
		return s.index, nil
	}
	key := indexKey{s.file, s.IndexPosition}
	if x := r.log.indexes.get(key); x != nil {
		return x, nil
	}
	x := make(index, int(s.Batches)*locationSize)
	err := r.use(s.file, func(handle vfs.File) error {
		err := journal.ReadAt(handle, x, int64(s.IndexPosition))
		if err == nil && journal.Checksum(x) != s.IndexChecksum {
			err = fmt.Errorf("%w: checksum mismatch in the index of offsets %d to %d", ErrCorrupt, s.Start, s.End-1)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	r.log.indexes.put(key, x)
	return x, nil
}

// readBatch appends a verified batch to dst. After an error, dst has its old length.
func (r *Reader) readBatch(dst []byte, f *file, at location) ([]byte, error) {
	dst = slices.Grow(dst, int(at.size))
	data := dst[len(dst):][:at.size]
	err := r.use(f, func(handle vfs.File) error {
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
