package lake

import (
	"encoding/binary"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// GenerationBytes bounds the memory that the changes of a generation take.
const GenerationBytes = 64 << 20

// ChangeWriter is the writer of a changelog sink. It keeps the latest change of each key. At a checkpoint it writes the rows
// that exist to data files, and all changed keys to key files, which supersede the older rows with those keys.
//
// If the changes of a checkpoint do not fit in memory, they are written in several parts, its generations. The keys of a
// generation also supersede the rows of the generations before it.
type ChangeWriter[T any] struct {
	// Data and Keys write the two kinds of files, each generation into its [GenerationFolder].
	Data, Keys operator.Writer[T]
	Generation int
	// Partition, if set, names the partition of a row.
	Partition func(T) string
	// Check rejects a row. A row that is not whole, such as a deletion, needs only its key.
	Check func(row unsafe.Pointer, whole bool) error
	// Encode returns the committable.
	Encode func(Changes) ([]byte, error)

	keys  []RowField
	codec *codec.Type // nil if T has none, so that only its own size counts
	rows  []T
	there []bool // the row was not deleted
	at    map[string]int
	key   []byte
	bytes int
	// next has the count and the mark of the next committable, which is sent even without files if it is marked.
	next Changes
}

// Changes is what a [ChangeWriter] has prepared for a checkpoint. A Delta sink stores it; see docs/format/file.md.
type Changes struct {
	// Data and Keys are the committables of package file.
	Data  []byte `msgpack:"data,omitempty"`
	Keys  []byte `msgpack:"keys,omitempty"`
	Count int64  `msgpack:"changes,omitempty"`
	// Complete is set in the first committable of a writer that has received the whole result.
	Complete resync.Completeness `msgpack:"complete,omitempty"`
}

// NewChangeWriter returns a writer whose exported fields the caller must set.
func NewChangeWriter[T any](ctx *operator.WriterContext, columns table.Schema, key []string) *ChangeWriter[T] {
	w := &ChangeWriter[T]{at: map[string]int{}, next: Changes{Complete: resync.CompletenessOf(ctx)}}
	for _, name := range key {
		w.keys = append(w.keys, FieldOf(reflect.TypeFor[T](), columns, name))
	}
	w.codec, _ = codec.Of(reflect.TypeFor[T]())
	return w
}

// Write implements operator.Writer.
func (w *ChangeWriter[T]) Write(b *flow.Batch[flow.Change[T]]) error {
	for i := range b.Values {
		c := &b.Values[i]
		if err := w.Check(unsafe.Pointer(&c.Row), c.Kind.There()); err != nil {
			return err
		}
		w.keep(&c.Row, c.Kind.There())
	}
	w.next.Count += int64(len(b.Values))
	if w.bytes < GenerationBytes {
		return nil
	}
	err := w.flush()
	w.Generation++
	return err
}

// keep makes a change the latest one of its key.
func (w *ChangeWriter[T]) keep(row *T, there bool) {
	w.key = w.key[:0]
	for i := range w.keys {
		from := len(w.key)
		w.key, _ = w.keys[i].AppendTo(append(w.key, 0, 0, 0, 0), unsafe.Pointer(row))
		binary.LittleEndian.PutUint32(w.key[from:], uint32(len(w.key)-from))
	}
	if w.codec != nil {
		w.bytes += w.codec.MemSize(unsafe.Pointer(row), 1)
	} else {
		w.bytes += int(unsafe.Sizeof(*row))
	}
	if at, ok := w.at[string(w.key)]; ok {
		w.rows[at] = *row
		w.there[at] = there
		return
	}
	w.bytes += len(w.key) + 64
	w.at[string(w.key)] = len(w.rows)
	w.rows, w.there = append(w.rows, *row), append(w.there, there)
}

// cluster makes the rows of each partition adjacent. Only some files are open at a time, so each row might otherwise get its own.
func (w *ChangeWriter[T]) cluster() {
	partitions := map[string][]int{}
	for i, row := range w.rows {
		name := w.Partition(row)
		partitions[name] = append(partitions[name], i)
	}
	rows := make([]T, 0, len(w.rows))
	there := make([]bool, 0, len(w.rows))
	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		for _, i := range partitions[name] {
			rows = append(rows, w.rows[i])
			there = append(there, w.there[i])
		}
	}
	w.rows = rows
	w.there = there
}

// flush writes the changes that are in memory.
func (w *ChangeWriter[T]) flush() error {
	if len(w.rows) == 0 {
		return nil
	}
	if w.Partition != nil {
		w.cluster()
	}
	if err := w.Keys.Write(&flow.Batch[T]{Values: w.rows}); err != nil {
		return err
	}
	there := w.rows[:0]
	for i, row := range w.rows {
		if w.there[i] {
			there = append(there, row)
		}
	}
	if err := w.Data.Write(&flow.Batch[T]{Values: there}); err != nil {
		return err
	}
	clear(w.rows)
	clear(w.at)
	w.rows = w.rows[:0]
	w.there = w.there[:0]
	w.bytes = 0
	return nil
}

// Idle implements operator.Writer.
func (w *ChangeWriter[T]) Idle() error { return nil }

// Prepare implements operator.Writer.
func (w *ChangeWriter[T]) Prepare(b flow.Barrier) (_ []byte, err error) {
	if err := w.flush(); err != nil {
		return nil, err
	}
	c := Changes{Count: w.next.Count, Complete: w.next.Complete.At(b)}
	w.next = Changes{}
	w.Generation = 0
	if c.Data, err = w.Data.Prepare(b); err != nil {
		return nil, err
	}
	if c.Keys, err = w.Keys.Prepare(b); err != nil || c.Data == nil && c.Keys == nil && c.Complete == 0 {
		return nil, err
	}
	return w.Encode(c)
}

// Tick implements operator.Writer.
func (w *ChangeWriter[T]) Tick(now flow.Time) error {
	return errors.Join(w.Data.Tick(now), w.Keys.Tick(now))
}

// Close implements operator.Writer.
func (w *ChangeWriter[T]) Close() error { return errors.Join(w.Data.Close(), w.Keys.Close()) }

// GenerationFolder returns the directory of a generation's files. The first generation has none.
func GenerationFolder(n int) string {
	if n == 0 {
		return ""
	}
	return "part-" + strconv.Itoa(n)
}

// GenerationOf returns the generation of a file, from its relative path.
func GenerationOf(name string) int {
	folder, _, nested := strings.Cut(name, "/")
	number, ok := strings.CutPrefix(folder, "part-")
	n, err := strconv.Atoi(number)
	if !nested || !ok || err != nil {
		return 0
	}
	return n
}
