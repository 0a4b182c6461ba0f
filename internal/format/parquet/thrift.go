package parquet

import (
	"encoding/binary"
	"fmt"
	"math"
)

// The types of Thrift's compact protocol: github.com/apache/thrift, doc/specs/thrift-compact-protocol.md.
const (
	thriftTrue   = 1
	thriftFalse  = 2
	thriftByte   = 3
	thriftI16    = 4
	thriftI32    = 5
	thriftI64    = 6
	thriftDouble = 7
	thriftBinary = 8
	thriftList   = 9
	thriftSet    = 10
	thriftMap    = 11
	thriftStruct = 12
	thriftUUID   = 13
)

// maxThriftDepth bounds values within values that are passed over.
const maxThriftDepth = 32

// thriftReader reads the compact protocol. After the first error everything is zero, and fields end.
type thriftReader struct {
	b   []byte
	at  int
	err error
}

func (r *thriftReader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: "+format+" at byte %d of its metadata", append(append([]any{ErrDamaged}, args...), r.at)...)
		r.at = len(r.b)
	}
}

// take returns the next n bytes.
func (r *thriftReader) take(n uint64) []byte {
	if n > uint64(len(r.b)-r.at) {
		r.fail("%d bytes are missing", n-uint64(len(r.b)-r.at))
		return nil
	}
	b := r.b[r.at : r.at+int(n)]
	r.at += int(n)
	return b
}

func (r *thriftReader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *thriftReader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b[r.at:])
	if n <= 0 {
		r.fail("a number is truncated")
		return 0
	}
	r.at += n
	return v
}

// int reads a number of the type that the field's header said.
func (r *thriftReader) int(typ byte) int64 {
	switch typ {
	case thriftByte:
		return int64(int8(r.byte()))
	case thriftI16, thriftI32, thriftI64:
		v := r.uvarint()
		return int64(v>>1) ^ -int64(v&1)
	}
	r.fail("a number has the type %d", typ)
	return 0
}

// int32 is int for what must fit.
func (r *thriftReader) int32(typ byte) int32 {
	v := r.int(typ)
	if v != int64(int32(v)) {
		r.fail("%d is too large", v)
		return 0
	}
	return int32(v)
}

func (r *thriftReader) bool(typ byte) bool {
	if typ != thriftTrue && typ != thriftFalse {
		r.fail("a boolean has the type %d", typ)
	}
	return typ == thriftTrue
}

// binary returns a part of the input.
func (r *thriftReader) binary(typ byte) []byte {
	if typ != thriftBinary {
		r.fail("a string has the type %d", typ)
		return nil
	}
	return r.take(r.uvarint())
}

// fields calls f for each field of a struct; f reads its value.
func (r *thriftReader) fields(typ byte, f func(id int16, typ byte)) {
	if typ != thriftStruct {
		r.fail("a struct has the type %d", typ)
		return
	}
	id := int16(0)
	for r.err == nil {
		h := r.byte()
		if h == 0 {
			return
		}
		if delta := h >> 4; delta != 0 {
			id += int16(delta)
		} else {
			id = int16(r.int(thriftI16))
		}
		f(id, h&15)
	}
}

// list returns how many elements follow, and their type. Each takes a byte at least.
func (r *thriftReader) list(typ byte) (n int, elem byte) {
	if typ != thriftList && typ != thriftSet {
		r.fail("a list has the type %d", typ)
		return 0, 0
	}
	h := r.byte()
	size := uint64(h >> 4)
	if size == 15 {
		size = r.uvarint()
	}
	if size > uint64(len(r.b)-r.at) {
		r.fail("a list of %d elements is truncated", size)
		return 0, 0
	}
	return int(size), h & 15
}

// skip passes over a value.
func (r *thriftReader) skip(typ byte) { r.skipWithin(typ, maxThriftDepth) }

func (r *thriftReader) skipWithin(typ byte, depth int) {
	if depth == 0 {
		r.fail("values are nested too deeply")
		return
	}
	switch typ {
	case thriftTrue, thriftFalse:
	case thriftByte:
		r.take(1)
	case thriftI16, thriftI32, thriftI64:
		r.uvarint()
	case thriftDouble:
		r.take(8)
	case thriftUUID:
		r.take(16)
	case thriftBinary:
		r.take(r.uvarint())
	case thriftList, thriftSet:
		n, elem := r.list(typ)
		r.skipAll(n, elem, depth)
	case thriftMap:
		n := r.uvarint()
		if n == 0 {
			return
		}
		types := r.byte()
		for ; n > 0 && r.err == nil; n-- {
			r.skipAll(1, types>>4, depth)
			r.skipAll(1, types&15, depth)
		}
	case thriftStruct:
		r.fields(typ, func(_ int16, typ byte) { r.skipWithin(typ, depth-1) })
	default:
		r.fail("unknown type %d", typ)
	}
}

// skipAll passes over elements of a list or map, in which truth values take a byte.
func (r *thriftReader) skipAll(n int, elem byte, depth int) {
	if elem == thriftTrue || elem == thriftFalse {
		r.take(uint64(n))
		return
	}
	for ; n > 0 && r.err == nil; n-- {
		r.skipWithin(elem, depth-1)
	}
}

// thriftWriter appends the compact protocol.
type thriftWriter struct {
	b    []byte
	last []int16 // the id of the last field, of each struct that is open
}

func (w *thriftWriter) begin() { w.last = append(w.last, 0) }

func (w *thriftWriter) end() {
	w.b = append(w.b, 0)
	w.last = w.last[:len(w.last)-1]
}

func (w *thriftWriter) field(id int16, typ byte) {
	last := &w.last[len(w.last)-1]
	if delta := id - *last; delta > 0 && delta < 16 {
		w.b = append(w.b, byte(delta)<<4|typ)
	} else {
		w.b = append(w.b, typ)
		w.number(int64(id))
	}
	*last = id
}

func (w *thriftWriter) number(v int64) { w.b = binary.AppendVarint(w.b, v) }

func (w *thriftWriter) i32(id int16, v int32) {
	w.field(id, thriftI32)
	w.number(int64(v))
}

func (w *thriftWriter) i64(id int16, v int64) {
	w.field(id, thriftI64)
	w.number(v)
}

func (w *thriftWriter) bool(id int16, v bool) {
	if v {
		w.field(id, thriftTrue)
	} else {
		w.field(id, thriftFalse)
	}
}

func (w *thriftWriter) text(id int16, v string) {
	w.field(id, thriftBinary)
	w.bytes(v)
}

func (w *thriftWriter) bytes(v string) {
	w.b = binary.AppendUvarint(w.b, uint64(len(v)))
	w.b = append(w.b, v...)
}

// nested begins a field that is a struct; end closes it.
func (w *thriftWriter) nested(id int16) {
	w.field(id, thriftStruct)
	w.begin()
}

// empty is a field that is a struct without fields.
func (w *thriftWriter) empty(id int16) {
	w.nested(id)
	w.end()
}

// list begins a field that is a list. Its elements follow: numbers by number, structs between
// begin and end.
func (w *thriftWriter) list(id int16, elem byte, n int) {
	w.field(id, thriftList)
	if n < 15 {
		w.b = append(w.b, byte(n)<<4|elem)
		return
	}
	w.b = append(w.b, 15<<4|elem)
	w.b = binary.AppendUvarint(w.b, uint64(min(n, math.MaxInt32)))
}
