package dataflow

import (
	"cmp"

	"github.com/weirflow/weir/database/internal/metadata"
)

// Events summarises what has happened to the table of a source between two checkpoints. The fields apply in their order.
type Events struct {
	// Served is the request for which the job loads the table; see [metadata.Load].
	Served *int `msgpack:"served,omitempty"`
	// Begun indicates that the changes begin a snapshot.
	Begun bool `msgpack:"begun,omitempty"`
	// Void indicates that they, and all until the next snapshot, are incomplete. Cause may be nil.
	Void  bool              `msgpack:"void,omitempty"`
	Cause *metadata.Failure `msgpack:"cause,omitempty"`
	// Ended indicates that the snapshot is complete, unless it is void.
	Ended bool `msgpack:"ended,omitempty"`
	// Reload asks for a job that loads the table. So does Corrected, if the source is blocked.
	Reload    bool `msgpack:"reload,omitempty"`
	Corrected bool `msgpack:"corrected,omitempty"`
}

// add appends later events.
func (e *Events) add(next Events) {
	e.Served = cmp.Or(next.Served, e.Served)
	if next.Begun {
		*e = Events{Served: e.Served, Begun: true}
	}
	e.Void = e.Void || next.Void
	e.Cause = cmp.Or(next.Cause, e.Cause)
	e.Ended = e.Ended || next.Ended
	e.Reload = e.Reload || next.Reload
	e.Corrected = e.Corrected && !next.Void || next.Corrected
}

// Complete reports whether the changes are all rows of the table.
func (e *Events) Complete() bool { return e.Begun && e.Ended && !e.Void }

// Apply returns the state of a source after the events.
func (e *Events) Apply(l metadata.Load) metadata.Load {
	if e.Served != nil {
		l.Served = *e.Served
	}
	if e.Begun {
		l.Phase = metadata.Loading
	}
	if e.Void {
		l.Phase = metadata.Waiting
		l.Cause = cmp.Or(e.Cause, l.Cause)
	}
	if e.Ended && l.Phase == metadata.Loading {
		l.Phase = metadata.Following
		l.Cause = nil
	}
	if e.Begun || l.Phase != metadata.Loading {
		l.Staging = 0
	}
	switch {
	case l.Served != l.Requested: // These events are from an earlier job.
	case e.Reload, e.Corrected && l.Phase == metadata.Waiting && l.Cause != nil:
		l.Requested++
	case l.Phase == metadata.Following || e.Cause != nil:
		l.Awaited = false
	}
	return l
}
