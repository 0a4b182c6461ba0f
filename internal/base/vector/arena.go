package vector

import "unsafe"

// The bounds of the blocks of an arena, in bytes. A longer string has an allocation of its own.
const (
	smallestBlock = 16
	largestBlock  = 256 << 10
)

// maxReusedBlocks bounds the memory that an arena keeps for reuse.
const maxReusedBlocks = 32

// Arena allocates the bytes of strings in blocks. They are immutable unless [Arena.Reset] is called.
type Arena struct {
	free   []byte
	blocks [][]byte
	used   int // the number of blocks
}

// Alloc returns n undefined bytes.
func (a *Arena) Alloc(n int) []byte {
	if n > len(a.free) {
		if n > largestBlock/2 {
			return make([]byte, n)
		}
		a.nextBlock(n)
	}
	b := a.free[:n:n]
	a.free = a.free[n:]
	return b
}

func (a *Arena) nextBlock(n int) {
	for a.used < len(a.blocks) {
		a.free = a.blocks[a.used]
		a.used++
		if len(a.free) >= n {
			return
		}
	}
	size := smallestBlock
	if a.used > 0 {
		size = min(2*len(a.blocks[a.used-1]), largestBlock)
	}
	a.free = make([]byte, max(size, n))
	if a.used < maxReusedBlocks {
		a.blocks = append(a.blocks, a.free)
		a.used++
	}
}

// Clone returns a copy of s.
func (a *Arena) Clone(s string) string {
	b := a.Alloc(len(s))
	copy(b, s)
	return String(b)
}

// Reset invalidates all strings, and reuses their memory.
func (a *Arena) Reset() {
	if Poisoning() {
		for _, block := range a.blocks[:a.used] {
			fill(block, poisonByte)
		}
	}
	a.free = nil
	a.used = 0
}

// Release leaves the strings to the garbage collector. They stay valid, and later ones begin a new block.
func (a *Arena) Release() {
	clear(a.blocks)
	*a = Arena{blocks: a.blocks[:0]}
}

// String returns a string that shares the memory of b.
func String(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
