package iceberg

import (
	"errors"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/operator"
)

type changeSink[T any] struct{ written }

func (s *changeSink[T]) Info() operator.SinkInfo { return s.info(flow.AllChanges) }

// Writer makes the task's side.
func (s *changeSink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[flow.Change[T]], error) {
	if s.err != nil {
		return nil, s.err
	}
	to, err := s.w.target(ctx)
	if err != nil {
		return nil, err
	}
	w := &changeWriter[T]{newest: newNewest(s.w), to: to, complete: resync.CompletenessOf(ctx)}
	if w.data, err = fileWriter[T](to, ctx, rows, &w.newest.generation); err != nil {
		return nil, err
	}
	if w.deletes, err = fileWriter[T](to, ctx, equals, &w.newest.generation); err != nil {
		return nil, errors.Join(err, w.data.Close())
	}
	return w, nil
}

// changeWriter keeps the newest change of each key, and writes at the end of an epoch the rows that are there, and the keys of all: by these
// older rows are left out that have them.
//
// Where the changes of an epoch are more than fit in memory, they are written in several parts, its generations. The rows of one are older than the next one's
// deletions, which their sequence numbers tell.
type changeWriter[T any] struct {
	data, deletes operator.Writer[T]
	newest        *newest
	rows          []T
	to            *target
	// complete marks the next committable, which is then sent even without files.
	complete resync.Completeness
}

// newest tells which rows of a writer have which keys.
type newest struct {
	keys       []rowField
	codec      *codec.Type // nil if there is none, and so no size but the type's
	row        reflect.Type
	at         map[string]int
	there      []bool // and not deleted
	key        []byte
	bytes      int
	changes    int64
	generation int
}

// keepNewest bounds the bytes of a generation.
const keepNewest = 64 << 20

func newNewest(w *writing) *newest {
	n := &newest{row: w.row, at: map[string]int{}}
	n.codec, _ = codec.Of(w.row)
	for _, k := range w.keys {
		n.keys = append(n.keys, w.field(k))
	}
	return n
}

// place is where a changed row goes, of those that are there.
func (n *newest) place(row unsafe.Pointer, there bool, rows int) int {
	n.changes++
	n.key = n.key[:0]
	for i := range n.keys {
		from := len(n.key)
		n.key, _ = n.keys[i].appendTo(append(n.key, 0, 0, 0, 0), row)
		size := len(n.key) - from - 4
		n.key[from], n.key[from+1], n.key[from+2], n.key[from+3] = byte(size), byte(size>>8), byte(size>>16), byte(size>>24)
	}
	size := int(n.row.Size())
	if n.codec != nil {
		size = n.codec.MemSize(row, 1)
	}
	n.bytes += size
	if at, ok := n.at[string(n.key)]; ok {
		n.there[at] = there
		return at
	}
	n.bytes += len(n.key) + 64
	n.at[string(n.key)] = rows
	n.there = append(n.there, there)
	return rows
}

func (n *newest) clear() {
	clear(n.at)
	n.there, n.bytes = n.there[:0], 0
}

func (w *changeWriter[T]) Write(b *flow.Batch[flow.Change[T]]) error {
	for i := range b.Values {
		c := &b.Values[i]
		if err := w.to.checkRequired(unsafe.Pointer(&c.Row), c.Kind.There()); err != nil {
			return err
		}
		if at := w.newest.place(unsafe.Pointer(&c.Row), c.Kind.There(), len(w.rows)); at < len(w.rows) {
			w.rows[at] = c.Row
		} else {
			w.rows = append(w.rows, c.Row)
		}
	}
	if w.newest.bytes < keepNewest {
		return nil
	}
	err := w.write()
	w.newest.generation++
	return err
}

// write writes what is there.
func (w *changeWriter[T]) write() error {
	if len(w.rows) == 0 {
		return nil
	}
	if err := w.deletes.Write(&flow.Batch[T]{Values: w.rows}); err != nil {
		return err
	}
	there := w.rows[:0]
	for i, row := range w.rows {
		if w.newest.there[i] {
			there = append(there, row)
		}
	}
	if err := w.data.Write(&flow.Batch[T]{Values: there}); err != nil {
		return err
	}
	clear(w.rows)
	w.rows = w.rows[:0]
	w.newest.clear()
	return nil
}

func (w *changeWriter[T]) Idle() error { return nil }

func (w *changeWriter[T]) Prepare(b flow.Barrier) ([]byte, error) {
	if err := w.write(); err != nil {
		return nil, err
	}
	p := w.to.committable
	p.Changes, p.Complete, w.complete = w.newest.changes, w.complete.At(b), 0
	w.newest.changes, w.newest.generation = 0, 0
	var err error
	if p.Data, err = w.data.Prepare(b); err != nil {
		return nil, err
	}
	if p.Deletes, err = w.deletes.Prepare(b); err != nil || p.Data == nil && p.Deletes == nil && p.Complete == 0 {
		return nil, err
	}
	return p.encode()
}

func (w *changeWriter[T]) Tick(now flow.Time) error {
	return errors.Join(w.data.Tick(now), w.deletes.Tick(now))
}

func (w *changeWriter[T]) Close() error { return errors.Join(w.data.Close(), w.deletes.Close()) }
