package spill

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math/bits"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/shuffle/internal/packed"
)

// numbers is how records that are made of numbers only are stored: column by column, each
// number by what it is more than the smallest one, in as few bytes as the largest takes. That is a
// tenth of the work of encoding records one by one, and mostly smaller.
type numbers struct {
	columns []packed.Number
	// shape tells types apart whose columns could be taken for each other.
	shape uint64
	buf   []uint64
}

const (
	// maxColumns is up to how many numbers a record may have.
	maxColumns = 32
	// maxRows is up to how many records a block has that is stored by columns: it may have no byte for some.
	maxRows = 1 << 16
)

// numbersOf is how records of t are stored by columns; nil where they hold anything else.
func numbersOf(t reflect.Type) *numbers {
	n, shape := &numbers{}, fnv.New64a()
	if !n.find(t, 0, func(s string) { _, _ = shape.Write([]byte(s)) }) || len(n.columns) == 0 {
		return nil
	}
	n.shape = shape.Sum64()
	return n
}

// find adds the columns of a part of the record.
func (n *numbers) find(t reflect.Type, at uintptr, tell func(string)) bool {
	c := packed.Number{Offset: at, Size: t.Size()}
	switch t.Kind() {
	case reflect.Struct:
		tell("{")
		for f := range t.Fields() {
			tell(f.Name + " ")
			if !n.find(f.Type, at+f.Offset, tell) {
				return false
			}
		}
		tell("}")
		return true
	case reflect.Array:
		tell(fmt.Sprintf("[%d]", t.Len()))
		for i := range t.Len() {
			if !n.find(t.Elem(), at+uintptr(i)*t.Elem().Size(), tell) {
				return false
			}
		}
		return true
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		tell(fmt.Sprintf("i%d ", c.Size))
		c.Signed = true
	case reflect.Bool, reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Float32, reflect.Float64:
		tell(fmt.Sprintf("%c%d ", t.Kind().String()[0], c.Size))
	default:
		return false
	}
	n.columns = append(n.columns, c)
	return len(n.columns) <= maxColumns
}

// appendTo appends the columns of count records.
func (n *numbers) appendTo(dst []byte, l *layout.Type, vals unsafe.Pointer, count int) []byte {
	n.buf = slices.Grow(n.buf[:0], count)[:count]
	for _, c := range n.columns {
		c.Load(n.buf, vals, l.Size)
		dst = pack(dst, n.buf, c.Signed)
	}
	return dst
}

// parse reads the columns of count records, which are added to values.
func (n *numbers) parse(src []byte, l *layout.Type, vals *layout.Slice, count int) (rest []byte, err error) {
	l.Grow(vals, count)
	n.buf = slices.Grow(n.buf[:0], count)[:count]
	for _, c := range n.columns {
		if src, err = unpack(src, n.buf); err != nil {
			return nil, err
		}
		c.Store(n.buf, l.At(vals.Data, vals.Len), l.Size)
	}
	vals.Len += count
	return src, nil
}

// pack appends numbers: the least, the bytes that each has, and by how much each is more.
func pack(dst []byte, vals []uint64, signed bool) []byte {
	flip := uint64(0)
	if signed {
		flip = 1 << 63 // what is negative is less
	}
	least, most := vals[0]^flip, vals[0]^flip
	for _, v := range vals {
		least, most = min(least, v^flip), max(most, v^flip)
	}
	width := (bits.Len64(most-least) + 7) / 8
	least ^= flip
	dst = append(binary.AppendVarint(dst, int64(least)), byte(width))
	if width == 0 {
		return dst
	}
	at, size := len(dst), len(vals)*width
	dst = slices.Grow(dst, size+8)
	to := dst[at : at+size+8]
	for i, v := range vals {
		// What is written too far is written over.
		binary.LittleEndian.PutUint64(to[i*width:], v-least)
	}
	return dst[:at+size]
}

// unpack reads as many numbers as there is room for in vals.
func unpack(src []byte, vals []uint64) (rest []byte, err error) {
	first, n := binary.Varint(src)
	if n <= 0 || n == len(src) || src[n] > 8 || int(src[n])*len(vals) > len(src)-n-1 {
		return nil, fmt.Errorf("%w: a column of %d numbers in %d bytes", ErrCorrupt, len(vals), len(src))
	}
	least, width := uint64(first), int(src[n])
	src = src[n+1:]
	if width == 0 {
		for i := range vals {
			vals[i] = least
		}
		return src, nil
	}
	mask := uint64(1)<<(8*width) - 1 // all ones for eight
	i := 0
	for ; i < len(vals) && i*width+8 <= len(src); i++ {
		vals[i] = binary.LittleEndian.Uint64(src[i*width:])&mask + least
	}
	for ; i < len(vals); i++ {
		var last [8]byte
		copy(last[:], src[i*width:(i+1)*width])
		vals[i] = binary.LittleEndian.Uint64(last[:]) + least
	}
	return src[len(vals)*width:], nil
}

// appendTimes and parseTimes do the same with the times of records.
func (n *numbers) appendTimes(dst []byte, times []flow.Time) []byte {
	return pack(dst, unsafe.Slice((*uint64)(unsafe.Pointer(unsafe.SliceData(times))), len(times)), true)
}

func (n *numbers) parseTimes(src []byte, times []flow.Time, count int) ([]flow.Time, []byte, error) {
	times = slices.Grow(times, count)
	at := len(times)
	times = times[:at+count]
	rest, err := unpack(src, unsafe.Slice((*uint64)(unsafe.Pointer(unsafe.SliceData(times[at:]))), count))
	return times, rest, err
}
