package codec

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow/layout"
)

// at is element k of the array at p. It is always computed from the start: a
// pointer behind the last element could point into memory that is free, which
// the garbage collector does not forgive.
func at(p unsafe.Pointer, k int, size uintptr) unsafe.Pointer {
	return unsafe.Add(p, uintptr(k)*size)
}

// makeElems allocates the array of a slice of n's type, all zero.
func (n *node) makeElems(count int) unsafe.Pointer {
	switch {
	case n.elemPlain:
		// Memory without pointers has no type: words give the alignment. One word
		// at least, as a slice without elements is not a nil slice.
		words := max(1, (uintptr(count)*n.elem.size+7)/8)
		return unsafe.Pointer(unsafe.SliceData(make([]uint64, words)))
	case n.elem.op == opString:
		return unsafe.Pointer(unsafe.SliceData(make([]string, count)))
	}
	return reflect.MakeSlice(n.typ, count, count).UnsafePointer()
}

// copyElems copies the first count elements of one array of a slice of n's type
// to another.
func (n *node) copyElems(dst, src unsafe.Pointer, count int) {
	to := &layout.Slice{Data: dst, Len: count, Cap: count}
	from := &layout.Slice{Data: src, Len: count, Cap: count}
	reflect.Copy(reflect.NewAt(n.typ, unsafe.Pointer(to)).Elem(), reflect.NewAt(n.typ, unsafe.Pointer(from)).Elem())
}

// zero clears the value at p.
func (n *node) zero(p unsafe.Pointer) {
	reflect.NewAt(n.typ, p).Elem().SetZero()
}
