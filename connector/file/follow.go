package file

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/zeebo/xxh3"
)

// Follow tails growing files, such as logs, and makes the source unbounded. Every d it checks for appended lines and
// for new files. A line is read once its line ending has been written.
//
// A file that is renamed, as in log rotation, continues to be read as long as it stays in its directory. A file that is
// deleted is read to its end. A path such as "logs/app.log" also finds files that were renamed to names such as
// app.log.1 or app.log-20260101 while the job was not running, but not files that already had such names when the job
// first started. A truncated file is read again from its beginning. Lines written just before the truncation may be
// lost, and a warning is logged, so prefer rotation by renaming (with logrotate, avoid copytruncate). Compressed files
// are skipped: they are assumed to be rotated files that have already been read.
//
// After a restart, reading resumes at the saved position, even if the file has been renamed. If a file with unread
// lines no longer exists, the job fails; with [IgnoreChanged] it continues without those lines.
//
// All files are read concurrently and kept open; use [Watch] for files that are complete. CSV records must not contain
// line breaks, as with [SingleLine].
func Follow(d time.Duration) LineOption {
	return func(s *settings) {
		s.follow = d
		if d == 0 {
			s.follow = -1
		}
		s.singleLine = true
	}
}

// identity tells a followed file from others, whatever its name is.
type identity struct {
	// Node is its number in the file system.
	Node uint64 `msgpack:"node"`
	// Head is how many of its first bytes Sum is of: a file that has others was truncated, or has got the number of
	// one that was removed.
	Head int64  `msgpack:"head"`
	Sum  uint64 `msgpack:"xxh3"`
}

// maxHead is the most that is looked at of a file's beginning.
const maxHead = 1024

// identify reads the beginning of a file of a size.
func identify(f io.ReaderAt, node uint64, size int64) (identity, error) {
	id := identity{Node: node, Head: min(size, maxHead)}
	var err error
	id.Sum, err = sumOf(f, id.Head)
	return id, err
}

// begins reports whether a file begins as it did.
func (id identity) begins(f io.ReaderAt, size int64) (bool, error) {
	if size < id.Head {
		return false, nil
	}
	sum, err := sumOf(f, id.Head)
	return sum == id.Sum, err
}

func sumOf(f io.ReaderAt, n int64) (uint64, error) {
	b := make([]byte, n)
	got, err := f.ReadAt(b, 0)
	if errors.Is(err, io.EOF) {
		err = nil // it was truncated just now, which the sum says
	}
	if err != nil {
		return 0, fmt.Errorf("reading the beginning: %w", err)
	}
	return xxh3.Hash(b[:got]), nil
}
