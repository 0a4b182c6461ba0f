package rows

import (
	"encoding/binary"
	"fmt"
	"sort"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// read returns the row of a record. If it is not in memory, cache allows its blocks to be loaded.
func (l *Log) read(g flow.KeyGroup, p position, cache bool) string {
	s := l.find(g, p)
	if s == nil {
		return ""
	}
	l.reads++
	if b := s.blocks[p.offset/blockSize]; b != nil {
		b.used = true
		if row := parseRecord(b.data[p.offset%blockSize:], p, b.loaded); row != nil {
			return stringOf(row)
		}
	}
	record := l.allocate(int(min(p.weight(), s.size-p.offset)))
	if !s.copyBlocks(record, p.offset) {
		f := s.fileAt(p.offset)
		record = record[:min(int64(len(record)), f.start+f.Size-p.offset)]
		if !l.dir.read(f, record, p.offset-f.start) {
			return ""
		}
		if cache && l.dir.admits() {
			s.load(p.offset, p.offset+int64(len(record)))
		}
	}
	row := parseRecord(record, p, p.offset < s.written)
	if row == nil {
		f := s.fileAt(p.offset)
		l.fail(f.wrap(fmt.Errorf("%w: the row at offset %d has a wrong checksum", state.ErrCorrupt, p.offset-f.start)))
	}
	return stringOf(row)
}

// parseRecord returns the row of the record at the start of data, or nil if it is incomplete or damaged.
func parseRecord(data []byte, p position, verify bool) []byte {
	if len(data) <= checksumSize {
		return nil
	}
	size, n := binary.Uvarint(data[checksumSize:])
	if n <= 0 || size <= maxInline || size > uint64(len(data)-checksumSize-n) {
		return nil
	}
	row := data[checksumSize+n:][:size]
	if verify && checksum(p, row) != le.Uint32(data) {
		return nil
	}
	return row
}

// allocate returns memory that is never reused.
func (l *Log) allocate(n int) []byte {
	const arenaSize = 8 << 10
	if n > arenaSize/4 {
		return make([]byte, n)
	}
	if n > cap(l.arena)-len(l.arena) {
		l.arena = make([]byte, 0, arenaSize)
	}
	l.arena = l.arena[:len(l.arena)+n]
	return l.arena[len(l.arena)-n:]
}

// copyBlocks fills dst with the bytes from an offset on, and returns false if some of them are not in memory.
func (s *segment) copyBlocks(dst []byte, offset int64) bool {
	for len(dst) > 0 {
		b := s.blocks[offset/blockSize]
		if b == nil {
			return false
		}
		n := copy(dst, b.data[offset%blockSize:])
		dst = dst[n:]
		offset += int64(n)
	}
	return true
}

// fileAt returns the file with an offset that has been written.
func (s *segment) fileAt(offset int64) *file {
	return s.files[sort.Search(len(s.files), func(i int) bool { return s.files[i].start > offset })-1]
}

// load caches the blocks with the bytes in [from, to).
func (s *segment) load(from, to int64) {
	for number := from / blockSize; number*blockSize < to; number++ {
		if s.blocks[number] != nil {
			continue
		}
		offset := number * blockSize
		data := make([]byte, min(blockSize, s.size-offset))
		for rest := data; len(rest) > 0; {
			f := s.fileAt(offset)
			n := min(int64(len(rest)), f.start+f.Size-offset)
			if !s.log.dir.read(f, rest[:n], offset-f.start) {
				return
			}
			rest = rest[n:]
			offset += n
		}
		b := s.addBlock(number, data)
		b.loaded = true
		s.log.cache(b)
	}
	s.log.dir.trim()
}

func (s *segment) addBlock(number int64, data []byte) *block {
	if s.blocks == nil {
		s.blocks = map[int64]*block{}
	}
	b := &block{data: data, segment: s, number: number}
	s.blocks[number] = b
	return b
}

// memory includes the structures that refer to the block.
func (b *block) memory() int64 { return int64(cap(b.data)) + 160 }

// cache accounts for a complete block, and allows its eviction.
func (l *Log) cache(b *block) {
	l.memory += b.memory()
	if l.dir != nil {
		l.dir.memory += b.memory()
		b.cached = l.dir.blocks.PushBack(b)
	}
}

func (l *Log) evict(b *block) {
	l.memory -= b.memory()
	if l.dir != nil {
		l.dir.memory -= b.memory()
		l.dir.blocks.Remove(b.cached)
	}
	delete(b.segment.blocks, b.number)
	if len(b.segment.blocks) == 0 {
		b.segment.blocks = nil // A map does not shrink.
	}
}
