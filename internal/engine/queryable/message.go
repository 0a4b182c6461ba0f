package queryable

import (
	"sync"

	"github.com/weirflow/weir/flow/codec"
)

// Request is what a caller asks an executor. Fields that an executor does not know are passed over.
type Request struct {
	// Attempt is the one that the caller knows; 0 for Tell, which asks for it.
	Attempt uint64 `msgpack:"attempt,omitempty"`
	// Within is how long the caller waits, in microseconds.
	Within int64 `msgpack:"within,omitempty"`
	// Tell asks for the job's plan, and for the states of the tasks that run here.
	Tell bool `msgpack:"tell,omitempty"`
	// At is the epoch that is asked for: Now, Newest, or one by its number.
	At int64 `msgpack:"at,omitempty"`
	// Hold keeps the epoch for that long, in microseconds.
	Hold int64 `msgpack:"hold,omitempty"`
	Gets []Get `msgpack:"gets,omitempty"`
	Scan *Scan `msgpack:"scan,omitempty"`
}

// What [Request] At may be beside an epoch.
const (
	Now    = int64(0)
	Newest = int64(-1)
)

// Get asks a task for keys of one state, as they are stored.
type Get struct {
	Chain    string   `msgpack:"chain"`
	Subtask  int      `msgpack:"subtask"`
	Operator string   `msgpack:"operator"`
	Name     string   `msgpack:"name"`
	Keys     [][]byte `msgpack:"keys"`
	// Parts are of the keys, where one part of each is asked for: a namespace or a map's key.
	Parts [][]byte `msgpack:"parts,omitempty"`
}

// Scan asks a task for entries of a state in the order of key groups, and there of stored keys.
type Scan struct {
	Chain    string `msgpack:"chain"`
	Subtask  int    `msgpack:"subtask"`
	Operator string `msgpack:"operator"`
	Name     string `msgpack:"name"`
	// Group and After are behind which entry to begin.
	Group int    `msgpack:"group,omitempty"`
	After []byte `msgpack:"after,omitempty"`
	Limit int    `msgpack:"limit"`
	// From and To are stored keys: only those from From on and before To are wanted.
	From []byte `msgpack:"from,omitempty"`
	To   []byte `msgpack:"to,omitempty"`
}

// Reply is an executor's answer.
type Reply struct {
	// Problem is why there is none; Text says it for people.
	Problem Problem `msgpack:"problem,omitempty"`
	Text    string  `msgpack:"text,omitempty"`
	Attempt uint64  `msgpack:"attempt,omitempty"`
	// Epoch is the one that the entries are of, 0 for now; Time is when they were read, in microseconds.
	Epoch uint64 `msgpack:"epoch,omitempty"`
	Time  int64  `msgpack:"time,omitempty"`
	Plan  *Plan  `msgpack:"plan,omitempty"`
	// Entries are those of Gets, in their order, or of Scan.
	Entries []Entry `msgpack:"entries,omitempty"`
	// Strays are keys that another task owns.
	Strays []Stray `msgpack:"strays,omitempty"`
	// More says that a scan of the task is not at its end, and Group and After behind which entry it goes on.
	More  bool   `msgpack:"more,omitempty"`
	Group int    `msgpack:"group,omitempty"`
	After []byte `msgpack:"after,omitempty"`
}

// Problem is a kind of refusal.
type Problem string

// The kinds.
const (
	Moved    Problem = "moved"    // the attempt is over, or the task is elsewhere: ask anew who has it
	Busy     Problem = "busy"     // ask again in a moment
	Stalled  Problem = "stalled"  // the task is blocked in an operator: waiting for it is of no use
	Unkept   Problem = "unkept"   // the epoch is not kept, or not yet
	Epochs   Problem = "epochs"   // the job keeps none
	Invalid  Problem = "invalid"  // the request is wrong
	TooLarge Problem = "large"    // so is its answer
	Broken   Problem = "internal" // all else
)

// Entry is one entry of a state.
type Entry struct {
	// Get and Key are numbers of a Get and of a key in it.
	Get int `msgpack:"g,omitempty"`
	Key int `msgpack:"k,omitempty"`
	// Group and Stored are of an entry of a scan: its key with its part, as they are stored.
	Group   int    `msgpack:"n,omitempty"`
	Stored  []byte `msgpack:"s,omitempty"`
	Part    []byte `msgpack:"p,omitempty"`
	Value   []byte `msgpack:"v"`
	Expires int64  `msgpack:"x,omitempty"`
}

// Stray is a key that was asked of a task which does not own it.
type Stray struct {
	Get   int `msgpack:"g,omitempty"`
	Key   int `msgpack:"k,omitempty"`
	Group int `msgpack:"n,omitempty"`
}

// Plan is what an executor tells of its job.
type Plan struct {
	MaxParallelism int     `msgpack:"max_parallelism"`
	Chains         []Chain `msgpack:"chains"`
	// States are of the tasks that run here, each once.
	States []State `msgpack:"states"`
}

// Chain is the tasks that share operators.
type Chain struct {
	ID string `msgpack:"id"`
	// Operators are pairs of an id and a name.
	Operators [][2]string `msgpack:"operators"`
	// Places are the addresses of the executors of its subtasks; "" is the one that was asked.
	Places []string `msgpack:"places"`
}

// State is one that can be asked for.
type State struct {
	Chain    string `msgpack:"chain"`
	Operator string `msgpack:"operator"`
	Name     string `msgpack:"name"`
	// Schema is a state.Schema, as JSON.
	Schema []byte `msgpack:"schema"`
	// Layout is that of the graph.State.
	Layout string `msgpack:"layout,omitempty"`
	// OperatorKind is set with Layout. It is another name for a SQL operator.
	OperatorKind string `msgpack:"operator_kind,omitempty"`
}

var (
	requests = sync.OnceValue(codecOf[Request])
	replies  = sync.OnceValue(codecOf[Reply])
)

// codecOf cannot fail: the types are ours, and plain.
func codecOf[T any]() *codec.Codec[T] {
	c, err := codec.For[T]()
	if err != nil {
		// The type is ours, and plain.
		panic(err)
	}
	return c
}
