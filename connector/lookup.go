package connector

import (
	"context"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// LookupTable is a [Table] that can find rows by the values of some columns, for lookup joins.
type LookupTable interface {
	// Lookup returns a client that reads the given columns for one subtask. It connects when it is first used.
	Lookup(task *operator.ReaderContext, columns []string) Lookup
}

// Lookup reads the current rows of a table. It belongs to one goroutine.
type Lookup interface {
	// Read passes to emit the rows that satisfy all conditions, and possibly others. It may be called again after an error.
	Read(ctx context.Context, conditions []table.Condition, emit func(*table.Chunk) error) error
	Close() error
}
