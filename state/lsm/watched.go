package lsm

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// watched is a file system on which each error in reading a table is the store's. Pebble does not pass all of
// them on: Excise takes a table whose block it could not read for one without entries, and drops it.
type watched struct {
	vfs.FS
	s *Store
}

func (w watched) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := w.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return watchedFile{f, w.s}, nil
}

// Unwrap is the file system itself.
func (w watched) Unwrap() vfs.FS { return w.FS }

type watchedFile struct {
	vfs.File
	s *Store
}

func (f watchedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if err != nil && !errors.Is(err, io.EOF) {
		f.s.fail(f.s.wrap("reading a file", err))
	}
	return n, err
}
