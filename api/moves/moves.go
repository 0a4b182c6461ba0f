// Package moves has the HTTP API's types for moving the databases, or a job's checkpoints, to another storage.
//
// Invariant: a move is [Done] or [Cancelled] in the end, and never both.
//
// The types are plain values, which any goroutine may copy.
package moves

// Request describes a move. Sending it again returns the move that it has started.
type Request struct {
	// Job is empty for the databases.
	Job string `json:"job,omitempty"`
	To  string `json:"to"`
	// DeleteSource deletes the data at the old location after the move, except for its mark.
	DeleteSource bool `json:"delete_source,omitempty"`
	// Cancel abandons the move, unless the copy is already complete.
	Cancel bool `json:"cancel,omitempty"`
}

// Phase is the step that a move has reached.
type Phase string

const (
	// Copying does not disturb the writer.
	Copying Phase = "copying"
	// Finishing has stopped the writer, and copies the remainder.
	Finishing Phase = "finishing"
	// Deleting follows the switch to the new location.
	Deleting Phase = "deleting"
	// Done means that the new location is in use.
	Done Phase = "done"
	// Cancelled means that the old location remains in use.
	Cancelled Phase = "cancelled"
)

// Active reports whether a move has begun and not ended.
func (p Phase) Active() bool { return p != "" && p != Done && p != Cancelled }

// Progress is how far a move has come.
type Progress struct {
	Phase Phase `json:"phase"`
	// Bytes of the source's Total are in the destination.
	Bytes int64 `json:"bytes"`
	Total int64 `json:"total"`
	// Error is the reason why the last attempt has failed.
	Error string `json:"error,omitempty"`
}

// Move is a cluster's latest move. It is zero if there has been none.
type Move struct {
	Request  Request  `json:"request"`
	From     string   `json:"from"`
	Progress Progress `json:"progress"`
	// Started is in microseconds since 1970.
	Started int64 `json:"started"`
	// Revision counts the recorded changes of all moves.
	Revision uint64 `json:"revision"`
}
