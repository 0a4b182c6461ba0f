package flow

import (
	"unsafe"

	"github.com/weirflow/weir/flow/layout"
)

// Rows is an untyped view of a [Batch], with the same memory layout. Code that moves batches takes Rows, so that it is
// compiled once instead of once per record type.
type Rows struct {
	Values layout.Slice
	Times  []Time
	Hashes []Hash
}

// RowsOf returns the untyped view of b.
func RowsOf[T any](b *Batch[T]) *Rows { return (*Rows)(unsafe.Pointer(b)) }

// BatchOf returns the typed view of r. The caller must ensure that T is the correct type.
func BatchOf[T any](r *Rows) *Batch[T] { return (*Batch[T])(unsafe.Pointer(r)) }

// Time returns the event time of record i, or MinTime if it has none.
func (r *Rows) Time(i int) Time {
	if len(r.Times) == 0 {
		return MinTime
	}
	return r.Times[i]
}

// Reset empties the rows and keeps their memory. Values of type l that hold pointers are
// cleared, so that what they point to can be freed.
func (r *Rows) Reset(l *layout.Type) {
	if !l.Pointerless && r.Values.Len > 0 {
		l.Clear(r.Values.Data, r.Values.Len)
	}
	r.Truncate()
}

// Truncate empties the rows without clearing them.
func (r *Rows) Truncate() {
	r.Values.Len = 0
	r.Times = r.Times[:0]
	r.Hashes = r.Hashes[:0]
}

// Part returns the rows [from, to), which share memory with r. The range must not be empty.
func (r *Rows) Part(l *layout.Type, from, to int) Rows {
	p := Rows{Values: layout.Slice{Data: l.At(r.Values.Data, from), Len: to - from, Cap: to - from}}
	if len(r.Times) > 0 {
		p.Times = r.Times[from:to]
	}
	if len(r.Hashes) > 0 {
		p.Hashes = r.Hashes[from:to]
	}
	return p
}

// stamp gives the record added last its time.
func (r *Rows) stamp(t Time) {
	for len(r.Times) < r.Values.Len-1 {
		r.Times = append(r.Times, MinTime)
	}
	r.Times = append(r.Times, t)
}
