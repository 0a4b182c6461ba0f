package prefetch

import (
	"slices"
	"unsafe"
)

// hugePage is the size of a large page of memory, on amd64 and mostly on arm64.
const hugePage = 2 << 20

// Table makes a slice that is read at random. A large one gets large pages where the system has them: with small
// ones a look-up also waits for the processor to find its page, and the system is asked for each of them.
func Table[T any](n int) []T {
	t := make([]T, n)
	if n == 0 {
		return t
	}
	size := n * int(unsafe.Sizeof(t[0]))
	if size < 2*hugePage {
		return t
	}
	before := int(-uintptr(unsafe.Pointer(&t[0])) % hugePage)
	adviseHuge(unsafe.Slice((*byte)(unsafe.Pointer(&t[0])), size)[before:][:(size-before)/hugePage*hugePage])
	// The system would map each fresh page twice, to be read and to be written. In pieces, as the garbage collector waits for each.
	for piece := range slices.Chunk(t, 1024) {
		clear(piece)
	}
	return t
}
