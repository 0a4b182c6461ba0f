package parquet

import "sync"

// blockBytes is the size of the blocks of a large column chunk. It holds several pages of the usual size.
const blockBytes = 4*pageBytes + pageBytes/2

// freeBlocks passes blocks on to later row groups and files, because fresh memory costs more than filling it.
var freeBlocks = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// pageBuffer holds the compressed pages of a column chunk. It grows by adding blocks, so pages are never moved.
type pageBuffer struct {
	pages [][]byte
	bytes int

	free   []byte   // the rest of the current block
	blocks [][]byte // of which the first ones are in use
	used   int
}

// room returns an empty slice with a capacity of at least n bytes, for the next page.
func (b *pageBuffer) room(n int) []byte {
	if len(b.free) >= n {
		return b.free[:0]
	}
	if b.used == len(b.blocks) {
		b.blocks = append(b.blocks, nil)
	}
	switch size := n + max(n/4, b.bytes); {
	case len(b.blocks[b.used]) >= n:
	case size >= blockBytes/3 && n <= blockBytes:
		b.blocks[b.used] = freeBlocks.Get().(*[blockBytes]byte)[:]
	default:
		b.blocks[b.used] = make([]byte, size)
	}
	b.free = b.blocks[b.used]
	b.used++
	return b.free[:0]
}

// add adds the page out[from:]. out was appended to the result of room, and may have outgrown it.
func (b *pageBuffer) add(out []byte, from int) {
	b.pages = append(b.pages, out[from:])
	b.bytes += len(out)
	b.free = b.free[min(len(out), len(b.free)):]
}

// reset forgets the pages, and keeps only the small blocks.
func (b *pageBuffer) reset() {
	for i, block := range b.blocks {
		if len(block) == blockBytes {
			freeBlocks.Put((*[blockBytes]byte)(block))
		}
		if len(block) >= blockBytes {
			b.blocks[i] = nil
		}
	}
	*b = pageBuffer{blocks: b.blocks}
}
