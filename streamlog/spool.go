package streamlog

import (
	"fmt"
	"io/fs"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

// spool is a temporary file for batches that have no offsets yet. It is safe for concurrent use.
type spool struct {
	dir journal.Dir
	// name is empty if the file has already been unlinked.
	name string

	mu struct {
		sync.Mutex
		// file is nil once the spool is closed.
		file vfs.File
		size int64
	}
}

func (l *Log) newSpool() (*spool, error) {
	s := &spool{dir: l.dir, name: fileName(l.lastFile.Add(1), temporarySuffix)}
	f, err := l.o.FS.Create(l.dir.Join(s.name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	s.mu.file = f
	if l.dir.Remove(s.name) == nil { // an open file needs no name, except on Windows
		s.name = ""
	}
	return s, nil
}

// store moves the data of a batch to the file.
func (s *spool) store(b *stagedBatch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := fs.ErrClosed
	if s.mu.file != nil {
		_, err = s.mu.file.WriteAt(b.data, s.mu.size)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	b.data = nil
	b.from = s
	b.position = s.mu.size
	s.mu.size += int64(b.size)
	return nil
}

func (s *spool) ReadAt(p []byte, position int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.file == nil {
		return 0, fs.ErrClosed
	}
	return s.mu.file.ReadAt(p, position)
}

// close deletes the file. The spool may be nil.
func (s *spool) close() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.file != nil {
		_ = s.mu.file.Close() // its contents are no longer needed
		s.mu.file = nil
	}
	if s.name != "" {
		_ = s.dir.Remove(s.name) // maintenance deletes what remains
	}
}
