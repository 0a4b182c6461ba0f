package sharedsource

import (
	"github.com/weirflow/weir/flow"
)

// Supervisor is the consumer of a scan that can replace the rows of its table. It lives in the job's process. Each subtask of the
// source calls it in the order of its output.
type Supervisor interface {
	// Awaited reports whether checkpoints must wait until the table is loaded or blocked, because its rows are in use.
	Awaited() bool
	// Rows announces a chunk.
	Rows(n int)
	// Event has a cause for [Blocked] and [BadValue].
	Event(subtask int, kind EventKind, cause error)
	Barrier(subtask int, epoch flow.Epoch)
	// Unread announces columns that the scan could read too, if its columns were inferred. Any goroutine may call it.
	Unread(columns []string)
}

// EventKind is what has happened to a table.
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
	// BadValue indicates that a row has been left out. The source does not load the table again by itself.
	BadValue
	// Corrected indicates that the table may have no bad values any more, if it had any.
	Corrected
)
