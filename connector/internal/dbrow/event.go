package dbrow

import (
	"unsafe"

	"github.com/weirflow/weir/internal/engine/sharedsource"
)

// Event is a record of a supervised table that is not a row; see [Table.Supervised].
type Event struct {
	Kind       EventKind
	Generation int64
	// Err is the cause of [Blocked].
	Err error
}

// EventKind is the meaning of an [Event].
type EventKind = sharedsource.EventKind

// The events of a log.
const (
	LoadBegun = sharedsource.LoadBegun
	LoadEnded = sharedsource.LoadEnded
	Truncated = sharedsource.Truncated
	Blocked   = sharedsource.Blocked
)

// Announce makes an empty record of SQL an event of the table.
func (t *Table) Announce(record unsafe.Pointer, e *Event) {
	*(*Held)(record) = Held{table: t.index, event: e}
}

// Event returns the event that the record has instead of a row, or nil.
func (h Held) Event() *Event { return h.event }
