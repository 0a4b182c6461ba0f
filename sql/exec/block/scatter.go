package block

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

const (
	// maxDirectLanes is the greatest number of lanes among which each chunk is divided by itself.
	maxDirectLanes = 8
	// scatterBytes bounds the memory of the collected rows, for which there is no reservation.
	scatterBytes = 1 << 20
	// scatterBytesPerRow is the size of a row's lane and of its position in the order of lanes.
	scatterBytesPerRow = 8
	// maxCollectedValues is the number of 32-bit values with which one chunk alone fills scatterBytes.
	maxCollectedValues = scatterBytes / 4
)

// Scatter divides rows among lanes, and emits the rows of each lane as frames, in their order. With many lanes, it first
// collects several chunks, because frames of a few rows would cost as much as encoding each row. It does not copy a
// chunk that has too many values to be collected with others.
type Scatter struct {
	emit      func(lane int, frame string) error
	encoder   *Encoder
	collected *Block
	width     int     // the number of stored columns
	lanes     []int32 // of the collected rows
	ends      []int32 // of each lane in order
	order     []int32
	buffers   Buffers
	frame     []byte
}

// NewScatter returns a scatter for some lanes. emit may retain the frames.
func NewScatter(types []table.Type, lanes int, emit func(lane int, frame string) error) *Scatter {
	s := &Scatter{emit: emit, encoder: NewEncoder(types), collected: New(types), ends: make([]int32, lanes)}
	for _, t := range types {
		if t.Kind != 0 {
			s.width++
		}
	}
	return s
}

// Add sends rows[i] to lanes[i].
func (s *Scatter) Add(columns []table.Vector, rows, lanes []int32) error {
	if len(s.ends) <= maxDirectLanes || len(rows)*s.width >= maxCollectedValues {
		if err := s.Flush(); err != nil {
			return err
		}
		s.sort(lanes)
		pick(s.order, rows, s.order)
		return s.emitLanes(func(rows []int32) []byte { return s.encoder.Append(s.frame[:0], columns, rows) })
	}
	s.collected.Append(columns, rows)
	s.lanes = append(s.lanes, lanes...)
	if s.collected.Bytes()+scatterBytesPerRow*int64(len(s.lanes)) < scatterBytes {
		return nil
	}
	return s.Flush()
}

// Flush emits the collected rows.
func (s *Scatter) Flush() error {
	if len(s.lanes) == 0 {
		return nil
	}
	defer s.collected.Reset()
	s.sort(s.lanes)
	s.lanes = s.lanes[:0]
	return s.emitLanes(func(rows []int32) []byte {
		c := s.collected.Gather(&s.buffers, rows)
		return s.encoder.Append(s.frame[:0], c.Columns, eval.Selection(&c))
	})
}

// sort is a counting sort of the indexes of lanes.
func (s *Scatter) sort(lanes []int32) {
	next := s.ends
	clear(next)
	for _, lane := range lanes {
		next[lane]++
	}
	start := int32(0)
	for lane, n := range next {
		next[lane] = start
		start += n
	}
	order := slices.Grow(s.order[:0], len(lanes))[:len(lanes)]
	for i, lane := range lanes {
		order[next[lane]] = int32(i)
		next[lane]++
	}
	s.order = order
}

func (s *Scatter) emitLanes(encode func(rows []int32) []byte) error {
	start := int32(0)
	for lane, end := range s.ends {
		for rows := range slices.Chunk(s.order[start:end], eval.RowsPerChunk) {
			s.frame = encode(rows)
			if err := s.emit(lane, string(s.frame)); err != nil {
				return err
			}
		}
		start = end
	}
	return nil
}
