package streamlog

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/weirflow/weir/streamlog/batch"
)

// Blobs returns up to limit blobs whose keys have a prefix and are not less than from, in the order of their keys.
func (l *Log) Blobs(prefix, from string, limit int) (page []BlobInfo) {
	l.inspect(func(s *state) {
		s.blobs.byKey.AscendGreaterOrEqual(blobWithKey(max(prefix, from)), func(b blob) bool {
			if len(page) >= limit || !strings.HasPrefix(b.Key, prefix) {
				return false
			}
			page = append(page, b.info())
			return true
		})
	})
	return page
}

// ReadBlob returns the bytes of a blob from an offset to the end of their chunk, or none at the end of the blob. It uses
// the memory of buffer, which it grows if necessary. The blob may be replaced between two calls, so the caller compares the ids.
func (l *Log) ReadBlob(buffer *[]byte, key string, offset int64) (data []byte, _ BlobInfo, _ error) {
	r := l.NewReader()
	defer r.Close()
	for {
		var b blob
		var c cursor
		l.inspect(func(s *state) {
			b, _ = s.blobs.byKey.Get(blobWithKey(key))
			if b.chunks != nil {
				c = r.cursorLocked(b.chunks)
			}
		})
		if b.chunks == nil {
			return nil, BlobInfo{}, ErrNoBlob
		}
		c.offset = offset
		err := c.each(func(f *file, at location) (err error) {
			*buffer, err = r.readBatch((*buffer)[:0], f, at)
			if err == nil {
				data, err = chunkFrom(*buffer, at, offset)
			}
			return cmp.Or(err, errStop)
		})
		if !errors.Is(err, ErrNotFound) { // Otherwise the blob has just been replaced or deleted.
			return data, b.info(), err
		}
	}
}

// chunkFrom returns the value of a chunk's only record from an offset on. The record ends with one byte, its number of headers.
func chunkFrom(b batch.Batch, at location, offset int64) ([]byte, error) {
	if b.Count() != 1 || int(at.count) >= len(b)-batch.EmptySize || offset < at.offset {
		return nil, fmt.Errorf("%w: the batch at byte %d is not a chunk of %d bytes", ErrCorrupt, at.position, at.count)
	}
	end := int64(len(b) - 1)
	return b[end-(at.end()-offset) : end], nil
}
