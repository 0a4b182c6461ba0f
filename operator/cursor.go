package operator

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Cursor tracks the record that an operator is processing, so that a panic in user code can be reported with that
// record. It costs one memory write per record.
//
//	Enter(&c, b)
//	for i := range b.Values {
//		c.I = i
//		...user code...
//	}
//	c.Leave()
//
// After a panic, Leave has not been called, and [Cursor.Failing] describes the record.
type Cursor struct {
	// I is the index in the batch of the record that is being handled.
	I     int
	batch *flow.Rows
	typ   reflect.Type // of its records
	seen  int64
	note  func() string
	whole bool // it is not known which record of the batch is in hand
}

// Enter begins a batch.
func Enter[T any](c *Cursor, b *flow.Batch[T]) {
	c.batch = flow.RowsOf(b)
	c.typ = reflect.TypeFor[T]()
	c.I = 0
}

// Leave ends the batch.
func (c *Cursor) Leave() {
	c.seen += int64(c.batch.Values.Len)
	c.batch = nil
}

// EnterNote begins work that is not a record, such as a timer. note is called to describe it after a failure. LeaveNote
// ends it.
func (c *Cursor) EnterNote(note func() string) { c.note = note }

// LeaveNote ends what EnterNote began.
func (c *Cursor) LeaveNote() { c.note = nil }

// Failing describes the current record or timer, or returns "" if there is none.
func (c *Cursor) Failing() string {
	switch {
	case c.batch != nil && c.whole && c.batch.Values.Len > 1:
		return fmt.Sprintf("one of %d records", c.batch.Values.Len)
	case c.batch != nil && c.I < c.batch.Values.Len:
		v := Excerpt(fmt.Sprintf("%+v", reflect.NewAt(c.typ, unsafe.Add(c.batch.Values.Data, uintptr(c.I)*c.typ.Size())).Elem().Interface()), 200)
		s := fmt.Sprintf("record %d"+ofInput+"%s", c.seen+int64(c.I)+1, v)
		if t := c.batch.Time(c.I); t != flow.MinTime {
			s += " (time " + t.String() + ")"
		}
		return s
	case c.note != nil:
		return c.note()
	}
	return ""
}

// ofInput is between the number of a record and the record.
const ofInput = " of this subtask's input: "

// InHand strips the record number, which differs between attempts, from a result of [Cursor.Failing].
func InHand(failing string) string {
	if number, rec, ok := strings.Cut(failing, ofInput); ok && strings.HasPrefix(number, "record ") {
		return rec
	}
	return failing
}

// Number returns the record number, starting at 1, from a result of [Cursor.Failing], or 0 if that does not describe a
// record.
func Number(failing string) int64 {
	number, _, _ := strings.Cut(failing, ofInput)
	n, err := strconv.ParseInt(strings.TrimPrefix(number, "record "), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Failer is implemented by operators that can describe what they were processing when user code panicked.
type Failer interface{ Failing() string }

// Excerpt truncates s to at most n bytes for a message, and marks the result as truncated.
func Excerpt(s string, n int) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "") + fmt.Sprintf("… (%d bytes in all)", len(s))
}
