package parquet

import (
	"math/bits"
	"slices"
	"sync"
	"unsafe"
	"weak"

	"github.com/weirflow/weir/internal/base/vector"
)

// maxPooled bounds the bytes of the unused buffers of each kind in the process.
const maxPooled = 32 << 20

// pool has the buffers that no reader uses. Fresh memory costs more in page faults than decoding a page into it does.
type pool struct {
	words freeList[uint64]
	texts freeList[string]
}

// sharedPool is referred to strongly only by a [Memory], so the garbage collector frees it when no file is being read.
var sharedPool struct {
	sync.Mutex
	weak.Pointer[pool]
}

type freeList[T any] struct {
	mu      sync.Mutex
	buffers [][]T // by ascending length
	total   int   // elements
}

func (l *freeList[T]) searchLocked(n int) int {
	i, _ := slices.BinarySearchFunc(l.buffers, n, func(b []T, n int) int { return len(b) - n })
	return i
}

func (l *freeList[T]) removeLocked(i int) []T {
	b := l.buffers[i]
	l.buffers = slices.Delete(l.buffers, i, i+1)
	l.total -= len(b)
	return b
}

// get returns a buffer of at least n elements, or nil.
func (l *freeList[T]) get(n int) []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := l.searchLocked(n); i < len(l.buffers) && len(l.buffers[i])/4 <= n {
		return l.removeLocked(i)
	}
	return nil
}

// put adds a buffer, and drops the largest ones if the list is full.
func (l *freeList[T]) put(b []T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buffers = slices.Insert(l.buffers, l.searchLocked(len(b)), b)
	l.total += len(b)
	for l.total > maxPooled/int(unsafe.Sizeof(b[0])) {
		l.removeLocked(len(l.buffers) - 1)
	}
}

// borrowed has the buffers that a [Memory] has taken from a free list, by their addresses.
type borrowed[T any] struct {
	from    *freeList[T]
	buffers map[unsafe.Pointer][]T
	erase   func([]T)
}

// replace returns a buffer of at least n elements, and releases the one at old if there is one.
func (b *borrowed[T]) replace(old unsafe.Pointer, n int) []T {
	b.release(old)
	// Lengths are rounded up, so that a buffer also fits the next page or selection.
	n = max(n, 32)
	step := 1 << bits.Len(uint(n-1))
	if n > 4096 {
		step /= 8
	}
	buffer := b.from.get(n)
	if buffer == nil {
		buffer = make([]T, (n+step-1)/step*step)
	}
	b.buffers[unsafe.Pointer(&buffer[0])] = buffer
	return buffer
}

func (b *borrowed[T]) release(at unsafe.Pointer) {
	if buffer := b.buffers[at]; buffer != nil {
		delete(b.buffers, at)
		b.erase(buffer)
		b.from.put(buffer)
	}
}

// Memory provides the buffers of the columns that one goroutine reads, from a bounded pool that all readers share. A nil
// Memory allocates them.
type Memory struct {
	words   borrowed[uint64]
	texts   borrowed[string]
	scratch scratch
}

// scratch has the buffers that a column uses only during a call, so that the columns of a [Memory] can share them.
type scratch struct {
	compressed []byte
	dictionary []byte
	present    []byte
	codes      []uint32
}

// NewMemory returns a Memory without buffers.
func NewMemory() *Memory {
	sharedPool.Lock()
	defer sharedPool.Unlock()
	p := sharedPool.Value()
	if p == nil {
		p = new(pool)
		sharedPool.Pointer = weak.Make(p)
	}
	return &Memory{
		words: borrowed[uint64]{&p.words, map[unsafe.Pointer][]uint64{}, poison},
		texts: borrowed[string]{&p.texts, map[unsafe.Pointer][]string{}, func(b []string) { clear(b) }},
	}
}

// poison overwrites a released buffer in builds with invariants.
func poison(b []uint64) {
	if vector.Poisoning() {
		for i := range b {
			b[i] = 0xdddddddddddddddd
		}
	}
}

// Release returns all buffers to the pool. The Memory, its columns and their values must not be used afterwards.
func (m *Memory) Release() {
	if m == nil {
		return
	}
	for at := range m.words.buffers {
		m.words.release(at)
	}
	for at := range m.texts.buffers {
		m.texts.release(at)
	}
}

// Scalar is a type without pointers.
type Scalar interface {
	bool | byte | int32 | uint32 | int64 | float32 | float64 | Moment
}

// Resize gives *s n undefined elements, and returns it. It may release the memory that *s had.
func Resize[T Scalar](m *Memory, s *[]T, n int) []T {
	if m != nil && (*s == nil || cap(*s) < n) {
		words := (n*int(unsafe.Sizeof((*s)[0])) + 7) / 8
		*s = cast[T](m.words.replace(unsafe.Pointer(unsafe.SliceData(*s)), words))
	}
	*s = sized(*s, n)
	return *s
}

// ResizeTexts is [Resize] for strings.
func ResizeTexts(m *Memory, s *[]string, n int) []string {
	if m != nil && (*s == nil || cap(*s) < n) {
		*s = m.texts.replace(unsafe.Pointer(unsafe.SliceData(*s)), n)
	}
	*s = sized(*s, n)
	return *s
}

// cast reinterprets the memory of a slice.
func cast[To, From Scalar | uint64](s []From) []To {
	var to To
	n := uintptr(len(s)) * unsafe.Sizeof(s[0]) / unsafe.Sizeof(to)
	if n == 0 {
		return nil
	}
	return unsafe.Slice((*To)(unsafe.Pointer(&s[0])), n)
}
