package dbrow

import "unsafe"

// Event is a record of a supervised table that is not a row; see [Table.Supervised].
type Event struct {
	Kind       EventKind
	Generation int64
	// Err is the cause of [Blocked].
	Err error
}

// EventKind is the meaning of an [Event].
type EventKind uint8

const (
	// LoadBegun voids all earlier rows of the table. Those that follow replace them.
	LoadBegun EventKind = iota + 1
	// LoadEnded indicates that the rows since LoadBegun add up to the whole table.
	LoadEnded
	// Truncated deletes all rows of the table, as part of the current transaction.
	Truncated
	// Blocked indicates that no rows follow before the next LoadBegun. The last transaction of the table may be incomplete.
	Blocked
)

// Announce makes an empty record of SQL an event of the table.
func (t *Table) Announce(record unsafe.Pointer, e *Event) {
	*(*Held)(record) = Held{table: t.index, event: e}
}

// Event returns the event that the record has instead of a row, or nil.
func (h Held) Event() *Event { return h.event }
