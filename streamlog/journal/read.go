package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
)

// ReadAt fills b. A file that ends too early is corrupt.
func ReadAt(f io.ReaderAt, b []byte, position int64) error {
	n, err := f.ReadAt(b, position)
	if n == len(b) {
		return nil
	}
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: the file ends before byte %d", ErrCorrupt, position+int64(len(b)))
	}
	return err
}

// reader reads the parts of entries. Its results are valid until its next call.
type reader struct {
	file io.ReaderAt
	size int64
	// window holds the file's bytes from the position start, so that small entries share a system call.
	window []byte
	start  int64
}

const readAhead = 16 << 10

func (r *reader) read(position, n int64) ([]byte, error) {
	if position+n > r.size {
		return nil, fmt.Errorf("%w: the file ends before byte %d", ErrCorrupt, position+n)
	}
	if position < r.start || position+n > r.start+int64(len(r.window)) {
		size := int(min(n+readAhead, r.size-position))
		r.start, r.window = position, slices.Grow(r.window[:0], size)[:size]
		if err := ReadAt(r.file, r.window, position); err != nil {
			r.window = nil
			return nil, err
		}
	}
	return r.window[position-r.start:][:n], nil
}

func (r *reader) header(position int64) (header, error) {
	b, err := r.read(position, HeaderSize)
	if err != nil {
		return header{}, err
	}
	h, ok := parseHeader(b, position)
	if !ok {
		return h, fmt.Errorf("%w: invalid entry header at byte %d", ErrCorrupt, position)
	}
	return h, nil
}

func (r *reader) verified(position int64, size, checksum uint32) ([]byte, error) {
	b, err := r.read(position, int64(size))
	if err == nil && Checksum(b) != checksum {
		err = fmt.Errorf("%w: checksum mismatch in the %d bytes from byte %d", ErrCorrupt, size, position)
	}
	return b, err
}

func (r *reader) metadata(h header) ([]byte, error) {
	return r.verified(h.metadataAt(), h.metadataSize, h.metadataChecksum)
}

// verify checks the payload and the metadata of an entry.
func (r *reader) verify(h header) error {
	if _, err := r.verified(h.position+HeaderSize, h.payloadSize, h.payloadChecksum); err != nil {
		return err
	}
	_, err := r.metadata(h)
	return err
}

// hasHeaderFrom reports whether a valid header begins at or after the position.
func (r *reader) hasHeaderFrom(position int64) (bool, error) {
	for position+HeaderSize <= r.size {
		b, err := r.read(position, HeaderSize)
		if err != nil {
			return false, err
		}
		if _, ok := parseHeader(b, position); ok {
			return true, nil
		}
		rest := r.window[position-r.start+1:]
		skip := bytes.IndexByte(rest, magic[0])
		if skip < 0 {
			skip = len(rest)
		}
		position += 1 + int64(skip)
	}
	return false, nil
}

// ReadMetadata returns the metadata of the entry at a position, in a file of the given size.
func ReadMetadata(f io.ReaderAt, size, position int64) ([]byte, error) {
	r := reader{file: f, size: size}
	h, err := r.header(position)
	if err != nil {
		return nil, err
	}
	return r.metadata(h)
}

// Replay calls apply with the position and the metadata of each complete entry, and returns a writer that appends after
// them. torn reports that an incomplete entry follows, which the writer will overwrite. The metadata is valid during
// the call. A corrupt payload in a complete entry is no error here, so that it affects only those who read it.
func Replay(f File, size int64, apply func(position int64, metadata []byte) error) (w *Writer, torn bool, err error) {
	r := reader{file: f, size: size}
	w = NewWriter(f, 0)
	for w.size < size {
		h, err := r.header(w.size)
		if errors.Is(err, ErrCorrupt) {
			if followed, scanErr := r.hasHeaderFrom(w.size + 1); scanErr != nil {
				err = scanErr
			} else if !followed {
				return w, true, nil
			}
		}
		if err != nil {
			return nil, false, err
		}
		followed, err := r.hasHeaderFrom(h.end())
		if err == nil && h.isEndMarker() {
			if !followed {
				break
			}
			err = fmt.Errorf("%w: the write of the entry at byte %d was lost", ErrCorrupt, h.position)
		}
		if err == nil && !followed {
			if err = r.verify(h); errors.Is(err, ErrCorrupt) {
				return w, true, nil
			} else if err == nil {
				err = r.rewrite(f, h)
			}
		}
		if err != nil {
			return nil, false, err
		}
		metadata, err := r.metadata(h)
		if err == nil {
			err = apply(h.position, metadata)
		}
		if err != nil {
			return nil, false, err
		}
		w.size = h.end()
	}
	return w, false, nil
}

// rewrite makes the last entry durable. It may exist only in the page cache, because its writer was killed before the
// sync or because the sync failed.
func (r *reader) rewrite(f File, h header) error {
	b, err := r.read(h.position, h.end()-h.position)
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(b, h.position); err != nil {
		return err
	}
	return f.SyncData()
}
