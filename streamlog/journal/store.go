package journal

import (
	"context"
	"errors"
	"io"
)

// Errors of a [Store] that several machines share.
var (
	// ErrFenced means that another leader has taken over the store. It is permanent.
	ErrFenced = errors.New("another server has become the leader of the streams")
	// ErrUnreachable means that data cannot be read or written now, and that a retry may succeed.
	ErrUnreachable = errors.New("stream storage is unreachable")
)

// Store holds the files of a log: in a directory, on the disks of several machines, or in a bucket. It is safe for
// concurrent use.
type Store interface {
	// List returns the names of the files.
	List() ([]string, error)
	// Create returns a writer that replaces any file with the name. The file appears atomically with its first entry.
	Create(name string, durability Durability) Appender
	// Resume replays a file as [Replay] does, and returns a writer that appends to it.
	Resume(name string, apply func(position int64, metadata []byte) error) (Appender, error)
	// Open opens a file for reading. If the file is missing, Open or a read returns fs.ErrNotExist.
	Open(name string) (Handle, error)
	// Remove deletes a file, which must have no writer. A missing file is no error.
	Remove(name string) error
	// Free estimates how many more bytes fit, or returns NoMoreFiles.
	Free() int64
	// Confirm returns nil if no other leader had taken over the store when the call began.
	Confirm(ctx context.Context) error
}

// NoMoreFiles is the free space of a store that can create only the few files that deleting data needs.
const NoMoreFiles = -1 << 60

// Durability says when the entries of a file must be durable.
type Durability int

// With OnClose, a store may defer its work until [Appender.Close].
const (
	OnAppend Durability = iota
	OnClose
)

// Appender writes a file of a [Store]. Its methods are those of [Writer].
type Appender interface {
	Append(*Entry) error
	Size() int64
	MarkEnd() error
	Close() error
}

// Handle reads a file, for one goroutine. The caller verifies what it reads.
type Handle interface {
	io.ReaderAt
	io.Closer
}

// Replicated is a [Handle] of a file that has several copies.
type Replicated interface {
	// Reject reports that the latest read was corrupt. If it returns true, reading again uses another copy.
	Reject() bool
	// Scan reads the first size bytes, and takes each entry from a copy in which it is intact.
	Scan(size int64) io.Reader
}

// Scan returns a reader for the first size bytes of a file.
func Scan(f io.ReaderAt, size int64) io.Reader {
	if r, ok := f.(Replicated); ok {
		return r.Scan(size)
	}
	return io.NewSectionReader(f, 0, size)
}

// ScanRange is [Scan] from the position of an entry.
func ScanRange(f io.ReaderAt, from, end int64) io.Reader {
	if r, ok := f.(interface {
		ScanRange(from, end int64) io.Reader
	}); ok {
		return r.ScanRange(from, end)
	}
	return io.NewSectionReader(f, from, end-from)
}

// WriteFile creates a file with one entry.
func WriteFile(s Store, name string, e *Entry) error {
	w := s.Create(name, OnClose)
	return errors.Join(w.Append(e), w.Close())
}
