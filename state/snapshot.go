package state

import (
	"context"
	"io"

	"github.com/weirflow/weir/flow"
)

// Form is the storage format of a snapshot. Its values are persisted.
type Form uint8

const (
	// FormPortable is a single file that every store can write and read. Savepoints use it. See docs/format.
	FormPortable Form = 1
	// FormLSM consists of the native files of an LSM tree. It is incremental: files that have not changed since the
	// last snapshot are not written again.
	FormLSM Form = 2
)

// String returns "portable" or "lsm".
func (f Form) String() string {
	switch f {
	case FormPortable:
		return "portable"
	case FormLSM:
		return "lsm"
	}
	return "unknown form"
}

// Snapshot is the contents of a store at a barrier.
type Snapshot interface {
	// Form returns the format of the files: the requested one, or FormPortable if the store supports no other.
	Form() Form
	// States lists the states in the snapshot.
	States() []Stored
	// Write writes all files of the snapshot. It is called once, on any goroutine except the task's, and blocks while
	// it needs the task to call Step.
	Write(ctx context.Context, to Files) error
	// Close releases the snapshot, whether or not it was written. It may be called from any goroutine; a concurrent
	// Write then returns an error.
	Close()
}

// Stored describes a state within a snapshot.
type Stored struct {
	Descriptor Descriptor
	Schema     Schema
}

// Files receives the files of a snapshot. Names are unique within a snapshot.
type Files interface {
	// Create creates a file, which becomes part of the snapshot when Close returns nil.
	Create(name string) (io.WriteCloser, error)
	// Link adds an immutable file from the local disk. A name refers to the same content in every snapshot of this
	// store and in the snapshot that it was restored from, so the content need not be stored twice. The file may be
	// removed once Link has returned. The file has not been synced: an implementation that retains a hard link must
	// sync it to survive a power failure.
	Link(name, path string) error
}

// Saved is a snapshot, or a part of one, that a store restores from.
type Saved struct {
	Form Form
	// KeyGroups is the range that the snapshot covers: that of the task that wrote it.
	KeyGroups flow.KeyGroupRange
	// Operators lists the operators whose states are restored; nil means all.
	Operators []flow.OperatorID
	Files     SavedFiles
}

// Takes reports whether an operator's states are to be restored.
func (s *Saved) Takes(op flow.OperatorID) bool {
	if s.Operators == nil {
		return true
	}
	for _, o := range s.Operators {
		if o == op {
			return true
		}
	}
	return false
}

// SavedFiles reads the files of a snapshot. All data that it returns has been verified against the checksums stored
// with the snapshot.
type SavedFiles interface {
	Names() []string
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Fetch places a file at path, which must not exist. It creates a hard link if storage is on the same file system,
	// and a copy otherwise. The file must not be modified.
	Fetch(ctx context.Context, name, path string) error
}

// Linker is a Store that can reuse files of the snapshots that it was restored from.
type Linker interface {
	// Linked returns the reused files after Restore. The file that the store's snapshots link under the name As, until
	// they link another file under that name, is already stored as Name in the snapshot with index From in the argument
	// of Restore.
	Linked() []Linked
}

// Linked is a restored file that a store reuses.
type Linked struct {
	From     int
	Name, As string
}
