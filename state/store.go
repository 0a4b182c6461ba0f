package state

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
)

// Kind is the kind of a state. Its values are persisted.
type Kind uint8

const (
	KindValue  Kind = 1 // Cells
	KindList   Kind = 2 // Lists
	KindMap    Kind = 3 // Maps
	KindTimers Kind = 4 // Timers
)

// String returns the name of the kind as used in messages.
func (k Kind) String() string {
	switch k {
	case KindValue:
		return "value"
	case KindList:
		return "list"
	case KindMap:
		return "map"
	case KindTimers:
		return "timers"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Descriptor identifies a state. Operator and Name locate it when a modified program is restored from an earlier
// snapshot.
type Descriptor struct {
	Operator flow.OperatorID
	// Name is unique within the operator.
	Name string
	// Kind is set by the constructor: NewCells, NewLists, NewMaps, NewTimers.
	Kind Kind
	// Former is a previous name, which is used if a snapshot has no state called Name.
	Former string
}

// String returns a description of the form `value "name" of operator`.
func (d Descriptor) String() string { return fmt.Sprintf("%s %q of %s", d.Kind, d.Name, d.Operator) }

// Schema describes the types of a state's entries. It is stored with them, so that a program with different types can
// read them or report why it cannot.
type Schema struct {
	Kind      Kind
	Key       codec.Schema
	Namespace codec.Schema
	Value     codec.Schema
	// Settled indicates that keys contain floating-point numbers and that these are normalised: both zeros are stored
	// in one form, and so are all NaNs. Releases that did not set it stored them unnormalised.
	Settled bool `json:",omitempty"`
	// Told indicates that the schema marks every integer that is a duration, so an unmarked integer is not one.
	Told bool `json:",omitempty"`
	// Version is the user-defined version of the values, if the program sets one: see [MigrateVersion].
	Version int `json:",omitempty"`
	// Life is the TTL in microseconds, and Seen is the time up to which the program has treated values as expired. Both
	// are 0 if values never expire, and in data written by older releases.
	Life flow.Time `json:",omitempty"`
	Seen flow.Time `json:",omitempty"`
}

// Holds reports whether entries that were written with another schema are valid under this one without conversion.
func (s Schema) Holds(written Schema) bool {
	s, written = s.told(written.Told), written.told(written.Told)
	return s.Kind == written.Kind && s.Settled == written.Settled && s.Version == written.Version &&
		(s.Life == written.Life || written.Life == 0) && // nobody knows what it was
		s.Key.Holds(written.Key) && s.Namespace.Holds(written.Namespace) && s.Value.Holds(written.Value)
}

// told is the schema with each integer saying whether it is a duration, where that is known.
func (s Schema) told(known bool) Schema {
	if known {
		s.Key, s.Namespace, s.Value = s.Key.Numbered(), s.Namespace.Numbered(), s.Value.Numbered()
	}
	return s
}

var (
	// ErrRegistered is wrapped by the error of a constructor when the store already has a state with the same operator
	// and name.
	ErrRegistered = errors.New("state: declared twice")
	// ErrIncompatible is wrapped by the error of a constructor, or of Restore, when a snapshot holds the state with
	// types that are incompatible with the program's.
	ErrIncompatible = errors.New("state: snapshot has incompatible types")
	// ErrCorrupt is wrapped by the error of Restore when the data is not a snapshot, or is incomplete.
	ErrCorrupt = errors.New("state: snapshot is damaged")
)

// Store is a state backend: it holds the keyed state and timers of one task.
type Store interface {
	// MaxParallelism returns the number of key groups of the job.
	MaxParallelism() int
	// KeyGroups returns the key groups that the store's task owns.
	KeyGroups() flow.KeyGroupRange
	// Register adds a state to the store and loads its restored entries. The constructors call it, so operators do not
	// need to.
	Register(r Resident) error
	// Restore loads the store's key groups from snapshots, either immediately or lazily. It is called once, before the
	// first Register. After an error, only Close may be called.
	Restore(ctx context.Context, from []Saved) error
	// Freeze takes a snapshot at a barrier: the snapshot has the current contents of the states, regardless of later
	// modifications. Freeze returns immediately, and writes or encodes only a bounded amount of data. However, it
	// blocks while an earlier snapshot is neither written nor closed.
	Freeze(form Form) (Snapshot, error)
	// Step performs a bounded amount of deferred work, at most a few tens of microseconds, such as encoding frozen
	// entries or evicting. It reports whether more work is ready. The task calls it between batches, and repeatedly
	// when it is idle.
	Step() (more bool)
	// Notify sets a callback that the store calls, from any goroutine, when Step has work again after having had none.
	Notify(f func())
	// Unclaimed returns the restored states that have not been registered. They are included in later snapshots.
	Unclaimed() []Descriptor
	// Bytes returns the memory used by the states, excluding memory that keys and values point to.
	Bytes() int64
	// Err returns the first error that the store encountered. Calls on state do not return errors; the task checks Err
	// after each batch.
	Err() error
	Close() error
}

// Dropper is a Store that can drop restored states that were not registered.
type Dropper interface {
	// Drop removes an Unclaimed state, so that later snapshots do not include it.
	Drop(d Descriptor) error
}

// Sized is a Store that can report the state size of each operator. It is called from the goroutine of the store's
// task.
type Sized interface {
	Sizes() map[flow.OperatorID]Size
}

// Size is the size of states in bytes: in memory, as in [Store] Bytes, and on local disk. An entry can count towards
// both.
type Size struct{ Memory, Disk int64 }

// Resident is the store's view of a state: a set of serialized entries. An entry's key is the encoded key followed by
// the encoded namespace; for maps, the map key replaces the namespace. For timers, both are preceded by the time, as 8
// big-endian bytes with the sign bit inverted, so that timers sort by time. An entry's value is the encoded value; a
// list is one value; the value of a timer is its sequence number within its key group, or 0.
type Resident interface {
	Descriptor() Descriptor
	Schema() Schema
	// Bytes returns the memory used by the entries, excluding memory that keys and values point to.
	Bytes() int64
	// Freeze gives access to all entries by key group, until the next call on the state. It returns an error if a key
	// is outside groups.
	Freeze(maxParallelism int, groups flow.KeyGroupRange) (Frozen, error)
	// Loader returns a loader for entries that were written with the given schema, which may differ from the current
	// one.
	Loader(maxParallelism int, written Schema) (Loader, error)
}

// Frozen holds the entries of a state at one point in time.
type Frozen interface {
	// Each calls f for every entry of a key group, until f returns an error. Key and value are valid until f returns.
	Each(g flow.KeyGroup, f func(key, value []byte) error) error
}

// Loader puts entries into a state.
type Loader interface {
	// Load adds one entry. It does not retain key or value.
	Load(g flow.KeyGroup, key, value []byte) error
	// Done is called after the last entry.
	Done()
}
