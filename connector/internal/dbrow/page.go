package dbrow

import (
	"context"
	"sync"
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

// Gate delays the change stream until a checkpoint has passed through the job after the snapshot. Otherwise a snapshot
// row could still be in flight, and arrive after the changes to that row.
type Gate struct {
	begun chan struct{}
	once  sync.Once
}

// NewGate returns a closed gate.
func NewGate() *Gate { return &Gate{begun: make(chan struct{})} }

// Open opens the gate. It is called when a checkpoint completes.
func (g *Gate) Open() { g.once.Do(func() { close(g.begun) }) }

// Wait waits until the gate is open.
func (g *Gate) Wait(ctx context.Context) error {
	select {
	case <-g.begun:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// logReader is a reader with all that a log's can do.
type logReader[T any] interface {
	operator.Reader[flow.Change[T]]
	operator.EpochReader
	operator.FetchReader
	operator.PlaceReader
}

// Together keeps the two changes of an update within one batch; otherwise a sink without transactions would briefly
// show the row as deleted. r must be a reader of a [connector.Source].
func Together[T any](r operator.Reader[flow.Change[T]]) operator.Reader[flow.Change[T]] {
	return &together[T]{logReader: r.(logReader[T])}
}

type together[T any] struct {
	logReader[T]
	second operator.Records[flow.Change[T]]
}

func (r *together[T]) Read(into *operator.Records[flow.Change[T]], limit int) (operator.Status, error) {
	status, err := r.logReader.Read(into, max(limit-1, 1))
	n := len(into.Values)
	if err != nil || n == 0 || into.Values[n-1].Kind != flow.UpdatedFrom {
		return status, err
	}
	r.second = operator.Records[flow.Change[T]]{}
	status, err = r.logReader.Read(&r.second, 1)
	for i := range r.second.Values {
		into.Append(r.second.Values[i], r.second.Time(i))
	}
	into.Bytes += r.second.Bytes
	return status, err
}
