package block

import (
	"context"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

const (
	// spillBytes is the size from which frames are written as one block. It is also the size up to which they stay in
	// memory without a reservation.
	spillBytes = 256 << 10
	// frameOverhead is the memory that a frame needs in addition to its bytes.
	frameOverhead = 32
)

// frameStore has lists of frames, each of which begins in the spill file and ends in memory.
type frameStore struct {
	file     spillfile.File
	lists    []frameList
	buffered int64
	joined   []byte
}

type frameList struct {
	spilled []spillfile.Block
	frames  []string
	rows    int64
}

func (s *frameStore) add(list int, frames string) {
	l := &s.lists[list]
	l.frames = append(l.frames, frames)
	s.buffered += int64(len(frames)) + frameOverhead
}

// trim spills all frames unless memory, which may be nil, grants their size.
func (s *frameStore) trim(memory *mempool.Reservation) error {
	if s.buffered <= spillBytes || memory != nil && memory.TryResize(s.buffered) {
		return nil
	}
	defer memory.Free()
	for i := range s.lists {
		l := &s.lists[i]
		for n, frame := range l.frames {
			s.joined = append(s.joined, frame...)
			if len(s.joined) < spillBytes && n+1 < len(l.frames) {
				continue
			}
			written, err := s.file.Append(s.joined)
			if err != nil {
				return err
			}
			l.spilled = append(l.spilled, written)
			s.joined = s.joined[:0]
		}
		l.frames = nil
	}
	s.buffered = 0
	return nil
}

// read lends the frames of a list to a function. With consume, it releases each frame in memory as it reads it.
func (s *frameStore) read(ctx context.Context, list int, consume bool, d *Decoder, each func(*table.Chunk) error) (err error) {
	l := &s.lists[list]
	for i := range len(l.spilled) + len(l.frames) {
		if err := ctx.Err(); err != nil {
			return err
		}
		var data string
		if at := i - len(l.spilled); at >= 0 {
			data = l.frames[at]
			if consume {
				l.frames[at] = ""
			}
		} else {
			if d.spilled, err = s.file.Read(l.spilled[i], d.spilled); err != nil {
				return err
			}
			data = vector.String(d.spilled)
		}
		if err := d.Each(data, each); err != nil {
			return err
		}
	}
	return nil
}

func (s *frameStore) close() {
	_ = s.file.Close() // The data is no longer needed.
	clear(s.lists)
	s.buffered = 0
	s.joined = nil
}

// Queue stores frames in their order, and spills them if its reservation is refused.
type Queue struct {
	store  frameStore
	memory *mempool.Reservation
}

// NewQueue returns an empty queue, which takes over the reservation.
func NewQueue(dir spillfile.Dir, memory *mempool.Reservation) *Queue {
	return &Queue{store: frameStore{file: spillfile.File{Dir: dir}, lists: make([]frameList, 1)}, memory: memory}
}

// Add retains some frames.
func (q *Queue) Add(frames string) error {
	q.store.add(0, frames)
	return q.store.trim(q.memory)
}

// Drain lends all frames to a function, and removes them.
func (q *Queue) Drain(ctx context.Context, d *Decoder, each func(*table.Chunk) error) error {
	defer q.Close()
	return q.store.read(ctx, 0, true, d, each)
}

// Close discards all frames. It does nothing if q is nil.
func (q *Queue) Close() {
	if q != nil {
		q.store.close()
		q.memory.Free()
	}
}

const (
	partitionBits = 6
	// PartitionCount is the number of [Partitions].
	PartitionCount = 1 << partitionBits
)

// Partitions divide rows by the hashes of their keys, so that an operator can process more data than fits in memory one
// partition at a time. See Shapiro, "Join processing in database systems with large main memories", 1986. They keep
// only a small buffer in memory, and need no reservation.
type Partitions struct {
	store   frameStore
	types   []table.Type
	depth   int
	scatter *Scatter // nil after Flush
	lanes   []int32
}

// NewPartitions returns empty partitions for rows that have been partitioned depth times before. The depth selects the
// bits of the hash, from the lowest on. An exchange uses the highest.
func NewPartitions(dir spillfile.Dir, types []table.Type, depth int) *Partitions {
	return &Partitions{store: frameStore{file: spillfile.File{Dir: dir}, lists: make([]frameList, PartitionCount)}, types: types, depth: depth}
}

// Depth returns the number of times that the rows were partitioned before.
func (p *Partitions) Depth() int { return p.depth }

// Add copies some rows, each of which has a hash.
func (p *Partitions) Add(columns []table.Vector, rows []int32, hashes []uint64) error {
	if p.scatter == nil {
		p.scatter = NewScatter(p.types, PartitionCount, p.addFrame)
	}
	p.lanes = eval.Sized(p.lanes, len(rows))
	for i := range p.lanes {
		p.lanes[i] = int32(hashes[i] >> (partitionBits * p.depth) % PartitionCount)
	}
	if err := p.scatter.Add(columns, rows, p.lanes); err != nil {
		return err
	}
	return p.store.trim(nil)
}

func (p *Partitions) addFrame(index int, frame string) error {
	p.store.add(index, frame)
	p.store.lists[index].rows += int64(frameRows(frame))
	return nil
}

// Flush completes the partitions, so that they can be read.
func (p *Partitions) Flush() error {
	if p.scatter != nil {
		if err := p.scatter.Flush(); err != nil {
			return err
		}
		p.scatter = nil
	}
	return p.store.trim(nil)
}

// Rows returns the number of rows in a partition.
func (p *Partitions) Rows(index int) int64 { return p.store.lists[index].rows }

// Read lends the rows of a partition to a function, in the order in which they were added.
func (p *Partitions) Read(ctx context.Context, index int, d *Decoder, each func(*table.Chunk) error) error {
	return p.store.read(ctx, index, false, d, each)
}

// Close discards all rows. It does nothing if p is nil.
func (p *Partitions) Close() {
	if p != nil {
		p.store.close()
		p.scatter = nil
	}
}
