package state

import (
	"errors"

	"github.com/weirflow/weir/flow"
)

// View is a read-only view of a store at a barrier, which can be read while the store continues to change. Its methods
// may be called from any goroutine. After the view or its store is closed, reads return ErrViewClosed.
type View interface {
	MaxParallelism() int
	// KeyGroups returns the key groups that the store's task owned.
	KeyGroups() flow.KeyGroupRange
	// Each calls f, in key order, for the entries of a state in a key group whose serialized keys begin with prefix and
	// are not less than from, until f returns false. Keys and values are valid until f returns.
	Each(d Descriptor, g flow.KeyGroup, prefix, from []byte, f func(key, value []byte) bool) error
	Close()
}

// Viewer is a [Snapshot] that can be retained for reading.
type Viewer interface {
	// View must be called before Write. The view can be read once Write has returned without an error, and must be
	// closed whether or not the snapshot succeeds. It may use as much memory as the size of the snapshot.
	View() View
}

// RestoredViewer is a [Store] that provides a view of its restored contents.
type RestoredViewer interface {
	// RestoredView must be called after all states are registered. It returns nil if the store's contents differ from a
	// restored snapshot: nothing was restored, or the types of a state have changed.
	RestoredView() View
}

// ErrViewClosed indicates that a view can no longer be read.
var ErrViewClosed = errors.New("state: the checkpoint is no longer retained")
