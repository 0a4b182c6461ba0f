package api

import "encoding/json"

// StateInfo describes a queryable keyed state of a running job.
type StateInfo struct {
	// State is the name to use in requests: the operator's id, a slash, and the state's name. The operator's name can
	// replace its id, and either part alone is accepted if it is unambiguous.
	State        string `json:"state"`
	Operator     string `json:"operator"`
	OperatorName string `json:"operator_name"`
	Name         string `json:"name"`
	// Kind is value, list or map.
	Kind string `json:"kind"`
	// Key and Value are types, in a notation similar to Go: "{shop int64, day string}".
	Key   string `json:"key"`
	Value string `json:"value"`
	// MapKey is the key type of map state. Namespace is the type that distinguishes several values of one key, such as
	// windows.
	MapKey    string `json:"map_key,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	// Life is the TTL of values in microseconds, or 0 if they never expire.
	Life int64 `json:"life,omitempty"`
}

// StateList lists the states of a job.
type StateList struct {
	Items []StateInfo `json:"items"`
}

// The points in time at which keyed state can be read.
const (
	AtNow   = "now"   // the tasks' current values
	AtEpoch = "epoch" // the values as of the latest completed checkpoint
)

// StateQuery looks up keys in one or more states. With AtEpoch, all values come from the same checkpoint.
type StateQuery struct {
	// At is AtNow (the default) or AtEpoch.
	At  string     `json:"at,omitempty"`
	Get []StateGet `json:"get"`
}

// StateGet lists the keys to look up in one state.
type StateGet struct {
	State string `json:"state"`
	// Keys are encoded as in the response: a string as a JSON string, and a struct as an object with its fields.
	Keys []json.RawMessage `json:"keys"`
	// MapKeys and Namespaces select one value for each of Keys, if keys have several values.
	MapKeys    []json.RawMessage `json:"map_keys,omitempty"`
	Namespaces []json.RawMessage `json:"namespaces,omitempty"`
}

// KeyRange is a range of keys in the sort order of their type, with an inclusive lower bound and an exclusive upper
// bound. A string bound is written as plain text, and any other as JSON. An empty bound leaves that side open.
type KeyRange struct {
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

// StateAnswer holds state entries, and the point in time at which they were read.
type StateAnswer struct {
	Job     string `json:"job"`
	Attempt uint64 `json:"attempt"`
	// Epoch is the checkpoint from which all entries were read, or 0 if they are the tasks' current values.
	Epoch uint64 `json:"epoch,omitempty"`
	// Time is when the first task was queried, in microseconds since 1970.
	Time int64 `json:"time"`
	// States is in the order of the request.
	States []StateEntries `json:"states"`
	// Next is the cursor of the next page of a scan, or empty on the last page.
	Next string `json:"next,omitempty"`
}

// StateEntries holds the entries of one state for the requested keys. Keys without a value are omitted.
type StateEntries struct {
	Operator string       `json:"operator"`
	Name     string       `json:"name"`
	Kind     string       `json:"kind"`
	Entries  []StateEntry `json:"entries"`
}

// StateEntry is one value of a key. Struct fields appear under their names, bytes in base64, and times in RFC 3339.
type StateEntry struct {
	Key       json.RawMessage `json:"key"`
	MapKey    json.RawMessage `json:"map_key,omitempty"`
	Namespace json.RawMessage `json:"namespace,omitempty"`
	Value     json.RawMessage `json:"value"`
	// Expires is when the value expires, in RFC 3339.
	Expires string `json:"expires,omitempty"`
}

// StateMedia is the media type of StateCall and StateReply: msgpack, with keys and values in the encoding in which jobs
// store them. Package client uses it; other programs should use JSON.
const StateMedia = "application/vnd.weir.state"

// StateProtocol is the Upgrade protocol that carries StateCalls and StateReplies as frames instead of HTTP requests. A
// reply begins with one byte: 0, or 1 if an ErrorBody follows as JSON.
const StateProtocol = "weir-state"

// StateCall is the binary form of StateQuery, for one state and for programs that know its types.
type StateCall struct {
	At    string   `msgpack:"at,omitempty"`
	State string   `msgpack:"state"`
	Keys  [][]byte `msgpack:"keys"`
	// Parts holds one map key or namespace for each of Keys, or is empty.
	Parts [][]byte `msgpack:"parts,omitempty"`
	// Known is the Sum of the types that the caller has cached.
	Known string `msgpack:"known,omitempty"`
}

// StateReply is the response to a StateCall.
type StateReply struct {
	Attempt uint64 `msgpack:"attempt"`
	Epoch   uint64 `msgpack:"epoch,omitempty"`
	Time    int64  `msgpack:"time"`
	// Sum is a hash of the state's types. If it differs from the call's Known, Types holds the types: JSON with the
	// stored schemas of Key, Part and Value.
	Sum     string      `msgpack:"sum"`
	Types   []byte      `msgpack:"types,omitempty"`
	Entries []StateItem `msgpack:"entries"`
}

// StateItem is an entry in a StateReply.
type StateItem struct {
	// Key is the index of the key in the call.
	Key     int    `msgpack:"k"`
	Part    []byte `msgpack:"p,omitempty"`
	Value   []byte `msgpack:"v"`
	Expires int64  `msgpack:"x,omitempty"`
}
