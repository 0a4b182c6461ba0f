package block

import (
	"sync"
	"unsafe"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// pageBytes is the size of a page, whatever its values are, so that any column can reuse it.
const pageBytes = 32 << 10

type page [pageBytes / 8]uint64

var freePages = sync.Pool{New: func() any { return new(page) }}

// element is a type without pointers.
type element interface {
	bool | byte | uint16 | int32 | int64 | float64 | textRef | table.Number | table.Span
}

func perPage[T element]() int { return pageBytes / int(unsafe.Sizeof(*new(T))) }

// allocate returns an empty slice with a capacity of n, or a page if n is more than a small part of one.
func allocate[T element](n int) []T {
	if n <= perPage[T]()/8 {
		return make([]T, 0, n)
	}
	return unsafe.Slice((*T)(unsafe.Pointer(freePages.Get().(*page))), perPage[T]())[:0]
}

// recycle makes the memory of a slice available to other columns, if it is a page.
func recycle[T element](s []T) {
	if cap(s) != perPage[T]() {
		return
	}
	p := (*page)(unsafe.Pointer(unsafe.SliceData(s)))
	if vector.Poisoning() {
		for i := range p {
			p[i] = 0xdddddddddddddddd
		}
	}
	freePages.Put(p)
}

// array is a sequence of values in pages. Only a first page that is still small grows by copying.
type array[T element] struct{ pages [][]T }

// extend appends between 1 and n undefined values, and returns them.
func (a *array[T]) extend(n int) []T {
	if len(a.pages) == 0 {
		a.pages = append(a.pages, allocate[T](n))
	} else if len(a.pages[len(a.pages)-1]) == perPage[T]() {
		a.pages = append(a.pages, allocate[T](perPage[T]()))
	}
	last := &a.pages[len(a.pages)-1]
	from := len(*last)
	to := min(from+n, perPage[T]())
	if to > cap(*last) {
		*last = append(allocate[T](2*to), *last...)
	}
	*last = (*last)[:to]
	return (*last)[from:]
}

func (a *array[T]) appendRows(values []T, rows []int32) {
	for len(rows) > 0 {
		to := a.extend(len(rows))
		for i, row := range rows[:len(to)] {
			to[i] = values[row]
		}
		rows = rows[len(to):]
	}
}

func (a *array[T]) appendZeros(n int) {
	for n > 0 {
		to := a.extend(n)
		clear(to)
		n -= len(to)
	}
}

func (a *array[T]) at(row int32) T {
	size := pageBytes / uint32(unsafe.Sizeof(*new(T)))
	return a.pages[uint32(row)/size][uint32(row)%size]
}

func (a *array[T]) gather(to []T, rows []int32) {
	size := pageBytes / uint32(unsafe.Sizeof(*new(T)))
	pages := a.pages
	to = to[:len(rows)]
	for i, row := range rows {
		to[i] = pages[uint32(row)/size][uint32(row)%size]
	}
}

func (a *array[T]) bytes() int64 {
	if len(a.pages) == 1 {
		return int64(cap(a.pages[0])) * int64(unsafe.Sizeof(*new(T)))
	}
	return int64(len(a.pages)) * pageBytes
}

// drain passes each page to a function, if it is not nil, and empties the array.
func (a *array[T]) drain(each func([]T)) {
	for _, p := range a.pages {
		if each != nil {
			each(p)
		}
		recycle(p)
	}
	a.pages = nil
}

type integer interface{ uint16 | int32 | int64 }

func appendConverted[To, From integer](a *array[To], values []From) {
	for len(values) > 0 {
		to := a.extend(len(values))
		for i, x := range values[:len(to)] {
			to[i] = To(x)
		}
		values = values[len(to):]
	}
}

func gatherConverted[To, From integer](a *array[From], to []To, rows []int32) {
	size := pageBytes / uint32(unsafe.Sizeof(From(0)))
	pages := a.pages
	to = to[:len(rows)]
	for i, row := range rows {
		to[i] = To(pages[uint32(row)/size][uint32(row)%size])
	}
}
