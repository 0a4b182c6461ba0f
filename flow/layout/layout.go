// Package layout handles values whose types are unknown at compile time, using only their size and the positions of
// their pointers.
//
// Go compiles generic code again for each type argument, in the package that uses it. Code that only stores, moves or
// clears values avoids that cost by taking addresses and a [Type]. Package operator explains why this matters.
//
// A [Type] is the memory layout of a Go type. A [Slice] is the header of a []T for any T.
//
// Invariants:
//
//  1. An address passed to a method of a Type points to a value of that type, or to as many consecutive values as the
//     call specifies.
//  2. Memory that a Type allocates has that type for the garbage collector too.
//
// Types are immutable, and may be used from any goroutine.
package layout

import (
	"reflect"
	"sync"
	"unsafe"
)

// Type is the memory layout of a Go type.
type Type struct {
	// Size is the size of a value in bytes.
	Size uintptr
	// Pointerless says that the garbage collector finds no pointer in a value.
	Pointerless bool
	// pointers has a bit for each word of a value that is a pointer, the lowest for the first.
	pointers uint64
	// words says that values are best moved word by word: they are whole words, not more than
	// there are bits, and, if they could be moved as plain memory, few.
	words bool
	slice reflect.Type
}

// Slice is a slice header.
type Slice struct {
	Data     unsafe.Pointer
	Len, Cap int
}

// types holds *Type by reflect.Type.
var types sync.Map

// Of is the layout of a type.
func Of(t reflect.Type) *Type {
	if known, ok := types.Load(t); ok {
		return known.(*Type)
	}
	l := &Type{Size: t.Size(), Pointerless: true, slice: reflect.SliceOf(t)}
	l.mark(t, 0)
	l.words = t.Size()%word == 0 && t.Size()/word <= 64 && (!l.Pointerless || t.Size()/word <= few)
	known, _ := types.LoadOrStore(t, l)
	return known.(*Type)
}

const word = unsafe.Sizeof(uintptr(0))

// few is up to how many words are moved faster one by one than by a call.
const few = 6

// mark notes the pointers of a part at an offset.
func (l *Type) mark(t reflect.Type, at uintptr) {
	pointers := uintptr(0)
	switch t.Kind() {
	case reflect.Array:
		for i := range t.Len() {
			l.mark(t.Elem(), at+uintptr(i)*t.Elem().Size())
			if l.Pointerless {
				return // and so are the others
			}
		}
	case reflect.Struct:
		for i := range t.NumField() {
			l.mark(t.Field(i).Type, at+t.Field(i).Offset)
		}
	case reflect.Pointer, reflect.UnsafePointer, reflect.Map, reflect.Chan, reflect.Func, reflect.String, reflect.Slice:
		pointers = 1
	case reflect.Interface:
		pointers = 2
	}
	for i := range pointers {
		l.Pointerless = false
		l.pointers |= 1 << (at/word + i)
	}
}

// Strings returns the offsets of the strings in a value of type t. It does not follow pointers.
func Strings(t reflect.Type) []uintptr { return appendStrings(nil, t, 0) }

func appendStrings(offsets []uintptr, t reflect.Type, at uintptr) []uintptr {
	switch t.Kind() {
	case reflect.String:
		return append(offsets, at)
	case reflect.Array:
		for i := range t.Len() {
			offsets = appendStrings(offsets, t.Elem(), at+uintptr(i)*t.Elem().Size())
		}
	case reflect.Struct:
		for i := range t.NumField() {
			offsets = appendStrings(offsets, t.Field(i).Type, at+t.Field(i).Offset)
		}
	}
	return offsets
}

// At returns the address of value i of the array at p. It is always computed from the first value, because an address
// past the last one could point into free memory, which would crash the garbage collector.
func (l *Type) At(p unsafe.Pointer, i int) unsafe.Pointer { return unsafe.Add(p, uintptr(i)*l.Size) }

// Make makes n values, all zero.
func (l *Type) Make(n int) unsafe.Pointer {
	if l.Pointerless {
		// Memory without pointers has no type: words give the alignment. One at least, as a
		// slice without elements is not a nil slice.
		return unsafe.Pointer(unsafe.SliceData(make([]uint64, max(1, (uintptr(n)*l.Size+7)/8))))
	}
	return reflect.MakeSlice(l.slice, n, n).UnsafePointer()
}

// Set copies the value at src to dst.
func (l *Type) Set(dst, src unsafe.Pointer) {
	if !l.words {
		l.Copy(dst, src, 1)
		return
	}
	pointers := l.pointers
	for at := uintptr(0); at < l.Size; at += word {
		// A pointer must be stored as one, for the garbage collector to hear of it.
		if pointers&1 != 0 {
			*(*unsafe.Pointer)(unsafe.Add(dst, at)) = *(*unsafe.Pointer)(unsafe.Add(src, at))
		} else {
			*(*uintptr)(unsafe.Add(dst, at)) = *(*uintptr)(unsafe.Add(src, at))
		}
		pointers >>= 1
	}
}

// Copy copies n values, which may overlap.
func (l *Type) Copy(dst, src unsafe.Pointer, n int) {
	if l.Pointerless {
		size := uintptr(n) * l.Size
		copy(unsafe.Slice((*byte)(dst), size), unsafe.Slice((*byte)(src), size))
		return
	}
	to, from := Slice{dst, n, n}, Slice{src, n, n}
	reflect.Copy(l.of(&to), l.of(&from))
}

// Clear makes n values zero.
func (l *Type) Clear(p unsafe.Pointer, n int) {
	if n != 1 || !l.words {
		l.clearAll(p, n)
		return
	}
	pointers := l.pointers
	for at := uintptr(0); at < l.Size; at += word {
		if pointers&1 != 0 {
			*(*unsafe.Pointer)(unsafe.Add(p, at)) = nil
		} else {
			*(*uintptr)(unsafe.Add(p, at)) = 0
		}
		pointers >>= 1
	}
}

// Forget clears n values that will not be read again, if they contain pointers, so that the memory they reference can
// be freed.
func (l *Type) Forget(p unsafe.Pointer, n int) {
	if !l.Pointerless {
		l.Clear(p, n)
	}
}

func (l *Type) clearAll(p unsafe.Pointer, n int) {
	if l.Pointerless {
		clear(unsafe.Slice((*byte)(p), uintptr(n)*l.Size))
		return
	}
	s := Slice{p, n, n}
	l.of(&s).Clear()
}

// of is the slice with a header.
func (l *Type) of(s *Slice) reflect.Value {
	return reflect.NewAt(l.slice, NoEscape(unsafe.Pointer(s))).Elem()
}

// Grow increases the capacity of a slice for n more values, as slices.Grow does.
func (l *Type) Grow(s *Slice, n int) {
	if n > s.Cap-s.Len {
		l.grow(s, n)
	}
}

func (l *Type) grow(s *Slice, n int) {
	room := max(s.Len+n, 2*s.Cap)
	if s.Cap > wide {
		room = max(s.Len+n, s.Cap+(s.Cap+3*wide)/4)
	}
	data := l.Make(room)
	if s.Len > 0 {
		l.Copy(data, s.Data, s.Len)
	}
	s.Data = data
	s.Cap = room
}

// wide is from how many values on a slice grows by less than the double.
const wide = 256

// NoEscape hides p from escape analysis, so that a caller's value may stay on its
// stack. It is right only where nothing that is called keeps p, and the caller keeps the
// value alive until it has been used.
//
// The address must never be a plain number while something is called: the stack may
// move then, and the number with it go stale. The race detector calls something at
// each access to memory, so that the number must not be in memory either. If the function
// were inlined, the compiler could schedule a call between its two conversions.
//
//go:noinline
//go:nosplit
//go:norace
//go:nocheckptr
func NoEscape(p unsafe.Pointer) unsafe.Pointer {
	return unsafe.Add(unsafe.Pointer(nil), uintptr(p))
}
