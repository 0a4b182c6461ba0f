package rows

import (
	"container/list"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

const (
	// A record is a checksum, the length of the row (uvarint), the row, and zeros up to a multiple of alignment.
	checksumSize = 4
	alignment    = 4

	maxSegment = alignment << 24
	maxSlots   = 1 << 16
	blockSize  = 16 << 10

	// maxUnwritten bounds what a barrier has to write for a table. Until then, rows may die without having been written.
	maxUnwritten = 8 << 20
)

var castagnoli = sync.OnceValue(func() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) })

// Log is the segments of one table. A store holds it from the restore on, whether or not the table is declared.
type Log struct {
	dir        *Directory // nil with the memory backend
	groups     flow.KeyGroupRange
	minSegment int64

	segments []*segment   // oldest first
	slots    [][]*segment // The segments of a slot have disjoint key groups.
	current  *segment     // receives new rows; may be nil
	tail     *block       // the last block of current, unless that is full

	live      int64 // the sum of the segments' own weights
	unwritten int64 // bytes that are in no file
	memory    int64 // of the blocks, except for tail
	arena     []byte

	// unexamined is the weight that has been added or released since the last search for segments to rewrite.
	unexamined int64
	released   int  // rows since the last step
	fragmented bool // there may be files to concatenate
	merge      *merge

	appends, reads int64
}

// segment is a sequence of records.
type segment struct {
	Usage
	log           *Log
	size, written int64
	files         []*file
	blocks        map[int64]*block // by offset ÷ blockSize
	doomed        bool             // the running sweep moves its rows
}

// Usage says which entries refer to a segment. Weights are the sizes of records, rounded up to their size classes.
type Usage struct {
	Slot uint16 `msgpack:"slot"`
	// The key groups from First to End use the slot for this segment.
	First flow.KeyGroup `msgpack:"first"`
	End   flow.KeyGroup `msgpack:"end"`
	// Total is the weight of all records, and Live that of those which have not been released.
	Total int64 `msgpack:"total"`
	Live  int64 `msgpack:"live"`
	// Foreign estimates the part of Live that rescaling has given to other tasks.
	Foreign int64 `msgpack:"foreign"`
}

// own estimates the weight of the records that the task refers to.
func (u *Usage) own() int64 { return max(u.Live-u.Foreign, 0) }

type block struct {
	data    []byte
	loaded  bool // from a file, so its records must be verified
	used    bool // since the cache last considered evicting it
	segment *segment
	number  int64
	cached  *list.Element
}

func recordSize(row string) int { return checksumSize + (bits.Len(uint(len(row)))+6)/7 + len(row) }

// checksum depends on the position, so that a record in the wrong place is detected too.
func checksum(p position, row []byte) uint32 {
	return crc32.Update(uint32(p.offset)^bits.Reverse32(uint32(p.slot))^1, castagnoli(), row)
}

// segmentSize is the size at which a segment ends. It grows with the table, so that a large table has few files, and a
// small one little garbage.
func (l *Log) segmentSize() int64 { return min(max(l.live/8, l.minSegment), maxSegment) }

// append adds a record.
func (l *Log) append(row string) position {
	if l.current == nil {
		l.startSegment()
	}
	s := l.current
	p := position{slot: int(s.Slot), offset: s.size, class: classOf(recordSize(row))}
	var sum uint32
	if l.dir != nil {
		sum = checksum(p, bytesOf(row))
	}
	l.addRecord(sum, row)
	s.Total += p.weight()
	s.Live += p.weight()
	l.live += p.weight()
	l.unwritten += s.size - p.offset
	l.appends++
	if s.size >= l.segmentSize() {
		l.endSegment()
	}
	if l.dir != nil && p.offset/blockSize != s.size/blockSize {
		l.writeDownTo(maxUnwritten)
		l.dir.trim()
	}
	return p
}

// addRecord adds the bytes of a record to the current segment.
func (l *Log) addRecord(sum uint32, row string) {
	size := (recordSize(row) + alignment - 1) &^ (alignment - 1)
	if b := l.tail; b != nil && len(b.data)+size < min(cap(b.data), blockSize) {
		start := len(b.data)
		b.data = b.data[:start+size] // The spare capacity is zero, as the padding must be.
		record := b.data[start:]
		le.PutUint32(record, sum)
		n := binary.PutUvarint(record[checksumSize:], uint64(len(row)))
		copy(record[checksumSize+n:], row)
		l.current.size += int64(size)
		return
	}
	var header [checksumSize + binary.MaxVarintLen64]byte
	var padding [alignment]byte
	le.PutUint32(header[:], sum)
	l.extend(binary.AppendUvarint(header[:checksumSize], uint64(len(row))))
	l.extend(bytesOf(row))
	l.extend(padding[:size-recordSize(row)])
}

// extend adds bytes to the current segment.
func (l *Log) extend(data []byte) {
	for s := l.current; len(data) > 0; {
		if l.tail == nil {
			l.tail = s.addBlock(s.size/blockSize, make([]byte, 0, min(l.live, l.segmentSize(), blockSize)))
		}
		n := min(len(data), blockSize-len(l.tail.data))
		l.tail.data = append(l.tail.data, data[:n]...)
		s.size += int64(n)
		data = data[n:]
		if len(l.tail.data) == blockSize {
			l.endBlock()
		}
	}
}

func (l *Log) endBlock() {
	if l.tail != nil {
		l.cache(l.tail)
		l.tail = nil
	}
}

func (l *Log) startSegment() {
	slot := 0
	for slot < len(l.slots) && len(l.slots[slot]) > 0 {
		slot++
	}
	if slot == maxSlots {
		l.fail(errors.New("a task has reached the limit of 65,536 segments of rows, or about 4 TB, for one input: raise the parallelism"))
	}
	l.current = &segment{Usage: Usage{Slot: uint16(slot), First: l.groups.First, End: l.groups.End}}
	l.add(l.current)
}

func (l *Log) add(s *segment) {
	for len(l.slots) <= int(s.Slot) {
		l.slots = append(l.slots, nil)
	}
	s.log = l
	l.slots[s.Slot] = append(l.slots[s.Slot], s)
	l.segments = append(l.segments, s)
	l.live += s.own()
	l.unexamined += l.minSegment
}

func (l *Log) endSegment() {
	s := l.current
	l.endBlock()
	l.current = nil
	switch {
	case s.Live == 0:
		l.remove(s)
	case s.written > 0: // Its file must not stay open.
		s.write()
	}
}

// find returns the segment of a position. If there is none, it fails the store and returns nil.
func (l *Log) find(g flow.KeyGroup, p position) *segment {
	if p.slot < len(l.slots) {
		for _, s := range l.slots[p.slot] {
			if g >= s.First && g < s.End && p.offset < s.size {
				return s
			}
		}
	}
	l.fail(fmt.Errorf("%w: no row file of key group %d has offset %d of segment %d", state.ErrCorrupt, g, p.offset, p.slot))
	return nil
}

func (l *Log) fail(err error) {
	if l.dir == nil {
		panic("state/rows: the index does not match the rows in memory: " + err.Error())
	}
	l.dir.fail(err)
}

// release records that a record is dead.
func (l *Log) release(g flow.KeyGroup, p position) {
	s := l.find(g, p)
	if s == nil {
		return
	}
	l.live -= min(s.own(), p.weight())
	s.Live -= p.weight()
	l.unexamined += p.weight()
	l.released++
	if s.Live == 0 && s != l.current {
		l.remove(s)
	}
}

// remove deletes a segment to which no entry refers.
func (l *Log) remove(s *segment) {
	if l.merge != nil && l.merge.segment == s {
		l.merge.to.discard()
		l.merge = nil
	}
	for _, b := range s.blocks {
		l.evict(b)
	}
	for _, f := range s.files {
		f.discard()
	}
	same := func(other *segment) bool { return other == s }
	l.segments = slices.DeleteFunc(l.segments, same)
	l.slots[s.Slot] = slices.DeleteFunc(l.slots[s.Slot], same)
	l.live -= s.own()
	l.unwritten -= s.size - s.written
}

// writeDownTo writes the oldest segments until at most n bytes are in no file.
func (l *Log) writeDownTo(n int64) {
	for i := 0; i < len(l.segments) && l.unwritten > n; i++ {
		l.segments[i].write()
	}
}

// Close deletes all segments. Their files remain while a snapshot refers to them.
func (l *Log) Close() {
	l.endBlock()
	l.current = nil
	for len(l.segments) > 0 {
		l.remove(l.segments[0])
	}
}

// Size returns the memory of the blocks, and the size of the files.
func (l *Log) Size() state.Size {
	size := state.Size{Memory: l.memory}
	for _, s := range l.segments {
		size.Disk += s.written
	}
	return size
}
