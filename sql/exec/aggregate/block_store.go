package aggregate

import (
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/sql/exec/grouptable"
	"github.com/weirflow/weir/sql/rowenc"
)

// blockStore holds the blocks of radix partitions in the order of their arrival, in memory and in a spill file.
type blockStore struct {
	radix
	partitions []blockPartition
	buffered   int64 // the size of the blocks in memory
	memory     *mempool.Reservation
	file       spillfile.File
	// compactAt is the value of buffered at which the blocks are merged next.
	compactAt int64
}

type blockPartition struct {
	spilled []spillfile.Block // Each has length-prefixed blocks.
	blocks  []string
	// buffered is the size of blocks, and bytes includes those that are spilled.
	buffered, bytes int64
	// groups and groupBytes are the totals of the blocks without their nested values.
	groups, groupBytes int64
}

const (
	// blockOverhead is the memory that a block needs besides its bytes.
	blockOverhead = 48
	// spillWrite is the number of bytes from which blocks are written and read together.
	spillWrite = 256 << 10
)

func (s *blockStore) add(partition int, block string) {
	p := &s.partitions[partition]
	p.blocks = append(p.blocks, block)
	s.count(p, block, 1)
}

func (s *blockStore) count(p *blockPartition, block string, sign int64) {
	_, groups := blockHead(block)
	size := sign * int64(len(block)+blockOverhead)
	s.buffered += size
	p.buffered += size
	p.bytes += size
	p.groups += sign * int64(grouptable.SectionRows(groups))
	p.groupBytes += sign * int64(len(groups))
}

// takeBuffered removes the blocks of a partition that are in memory, and returns them.
func (s *blockStore) takeBuffered(partition int) []string {
	p := &s.partitions[partition]
	blocks := p.blocks
	p.blocks = nil
	for _, block := range blocks {
		s.count(p, block, -1)
	}
	return blocks
}

func (s *blockStore) size() int64 { return s.buffered + s.file.Size() }

// spill moves all blocks to the file.
func (s *blockStore) spill() error {
	var data []byte
	for i := range s.partitions {
		p := &s.partitions[i]
		for k, block := range p.blocks {
			data = rowenc.AppendText(data, block)
			if len(data) < spillWrite && k < len(p.blocks)-1 {
				continue
			}
			written, err := s.file.Append(data)
			if err != nil {
				return err
			}
			p.spilled = append(p.spilled, written)
			data = data[:0]
		}
		p.blocks = nil
		p.buffered = 0
	}
	s.buffered = 0
	s.memory.Free()
	return nil
}

// read passes the blocks of a partition to a function, which may retain them. Several goroutines may read at once.
func (s *blockStore) read(p *blockPartition, to func(block string) error) error {
	for _, written := range p.spilled {
		data, err := s.file.Read(written, nil)
		for rest := rowenc.Lent(data); rest != "" && err == nil; {
			var block string
			block, rest = rowenc.CutText(rest)
			err = to(block)
		}
		if err != nil {
			return err
		}
	}
	for _, block := range p.blocks {
		if err := to(block); err != nil {
			return err
		}
	}
	return nil
}

// batches divides the partitions into runs. Each has some blocks, and is at most so large unless it has one partition.
func (s *blockStore) batches(bytes int64) (runs [][]*blockPartition) {
	var size int64
	for i := range s.partitions {
		p := &s.partitions[i]
		if p.bytes == 0 {
			continue
		}
		size += p.bytes
		if len(runs) == 0 || size > bytes {
			runs = append(runs, nil)
			size = p.bytes
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], p)
	}
	return runs
}

// drop discards the blocks of some partitions.
func (s *blockStore) drop(run []*blockPartition) {
	for _, p := range run {
		s.buffered -= p.buffered
		*p = blockPartition{}
	}
}

// reserve spills the blocks, unless they are at most so large or their memory is granted.
func (s *blockStore) reserve(freeBytes int64) error {
	if s.buffered <= freeBytes || s.memory.TryResize(s.buffered) {
		return nil
	}
	return s.spill()
}

func (s *blockStore) close() {
	_ = s.file.Close() // The data is no longer needed.
	s.memory.Free()
}
