package dbrow

import (
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// To receives rows of any type.
type To interface {
	// Next returns an empty row of the type that the source was created with.
	Next() unsafe.Pointer
	// Add appends the row that Next returned, with its current values.
	Add(kind flow.ChangeKind, t flow.Time)
	// Undo removes the row that was added last.
	Undo()
	Refuse(rec operator.BadRecord)
}

// Changes fills a page with changes.
type Changes[T, P any] struct {
	Page   *connector.Page[flow.Change[T], P]
	change flow.Change[T]
}

// Next clears the row and returns it.
func (r *Changes[T, P]) Next() unsafe.Pointer {
	r.change = flow.Change[T]{}
	return unsafe.Pointer(&r.change.Row)
}

// Add appends the row with its kind of change.
func (r *Changes[T, P]) Add(kind flow.ChangeKind, t flow.Time) {
	r.change.Kind = kind
	r.Page.Append(r.change, t)
}

// Undo removes the last row of the page.
func (r *Changes[T, P]) Undo() { undo(&r.Page.Batch) }

// Refuse reports a row that cannot be read.
func (r *Changes[T, P]) Refuse(rec operator.BadRecord) { r.Page.Refuse(rec) }

// Rows fills a page with plain rows, without kinds of change.
type Rows[T, P any] struct {
	Page *connector.Page[T, P]
	row  T
}

// Next clears the row and returns it.
func (r *Rows[T, P]) Next() unsafe.Pointer {
	r.row = *new(T)
	return unsafe.Pointer(&r.row)
}

// Add appends the row.
func (r *Rows[T, P]) Add(flow.ChangeKind, flow.Time) { r.Page.Append(r.row, flow.MinTime) }

// Undo removes the last row of the page.
func (r *Rows[T, P]) Undo() { undo(&r.Page.Batch) }

// Refuse reports a row that cannot be read.
func (r *Rows[T, P]) Refuse(rec operator.BadRecord) { r.Page.Refuse(rec) }

func undo[T any](b *flow.Batch[T]) {
	n := len(b.Values) - 1
	b.Values = b.Values[:n]
	if len(b.Times) > 0 {
		b.Times = b.Times[:n]
	}
}
