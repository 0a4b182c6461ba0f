package exec

import (
	"context"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/rowenc"
)

const (
	partitionBits  = 6
	partitionCount = 1 << partitionBits
	// maxPartitionDepth limits recursive partitioning. A partition that is still too large has only a few keys.
	maxPartitionDepth = 3
	// partitionBuffer is the number of bytes that partitions may hold without a reservation.
	partitionBuffer = 1 << 20
	recordsPerBatch = eval.RowsPerChunk
)

// partitions divide records by the hash of their key, in memory and in a spill file, so that an operator can process
// more data than fits in memory one partition at a time. See Shapiro, "Join processing in database systems with large
// main memories", 1986.
type partitions struct {
	// depth is the number of times that these records were partitioned before. It selects the bits of the hash.
	depth    int
	file     spillfile.File
	parts    [partitionCount]partition
	buffered int64 // bytes in memory
}

type partition struct {
	spilled []spillfile.Block
	tail    []byte
	// bytes and records count what was added.
	bytes, records int64
}

func newPartitions(ctx *operator.Context, depth int) *partitions {
	return &partitions{depth: depth, file: spillfile.File{Dir: spillfile.Dir{FS: ctx.Batch.FS, Path: ctx.Batch.Dir}}}
}

func appendRecord(b []byte, r *rowenc.Encoded) []byte {
	return rowenc.AppendText(rowenc.AppendText(b, r.Key), r.Row)
}

func cutRecord(s string) (r rowenc.Encoded, rest string) {
	r.Key, s = rowenc.CutText(s)
	r.Row, s = rowenc.CutText(s)
	return r, s
}

// add buffers a record. The caller must call trim after each batch.
func (p *partitions) add(h flow.Hash, r *rowenc.Encoded) {
	to := &p.parts[uint64(h)*0xd6e8feb86659fd93<<(partitionBits*p.depth)>>(64-partitionBits)]
	length, capacity := len(to.tail), cap(to.tail)
	to.tail = appendRecord(to.tail, r)
	to.bytes, to.records = to.bytes+int64(len(to.tail)-length), to.records+1
	p.buffered += int64(cap(to.tail) - capacity)
}

// addAll adds a batch and spills unless memory, which may be nil, grants what is buffered.
func (p *partitions) addAll(records []rowenc.Encoded, hashes []flow.Hash, memory *mempool.Reservation) error {
	for i := range records {
		if hashes == nil {
			p.add(hashText(records[i].Key), &records[i])
		} else {
			p.add(hashes[i], &records[i])
		}
	}
	return p.trim(memory)
}

// trim spills the buffered records unless memory, which may be nil, grants their size.
func (p *partitions) trim(memory *mempool.Reservation) error {
	if memory == nil && p.buffered <= partitionBuffer || memory != nil && memory.TryResize(p.buffered) {
		return nil
	}
	memory.Free()
	for i := range p.parts {
		part := &p.parts[i]
		if len(part.tail) == 0 {
			continue
		}
		block, err := p.file.Append(part.tail)
		if err != nil {
			return err
		}
		part.spilled, part.tail = append(part.spilled, block), nil
	}
	p.buffered = 0
	return nil
}

// read passes the records of a partition to a function, in the order in which they were added. The slice is valid only
// during the call, but its strings may be retained. Several goroutines may read at the same time.
func (p *partitions) read(ctx context.Context, index int, to func([]rowenc.Encoded) error) error {
	var records []rowenc.Encoded
	part := &p.parts[index]
	for i := range len(part.spilled) + 1 {
		block := part.tail
		if i < len(part.spilled) {
			var err error
			if block, err = p.file.Read(part.spilled[i], nil); err != nil {
				return err
			}
		}
		for rest := rowenc.Lent(block); rest != ""; {
			for records = records[:0]; rest != "" && len(records) < recordsPerBatch; {
				var r rowenc.Encoded
				r, rest = cutRecord(rest)
				records = append(records, r)
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := to(records); err != nil {
				return err
			}
		}
	}
	return nil
}

// drop releases the memory of a partition that has been processed.
func (p *partitions) drop(index int) {
	p.buffered -= int64(cap(p.parts[index].tail))
	p.parts[index] = partition{}
}

// close discards all records. It does nothing if p is nil.
func (p *partitions) close() {
	if p != nil {
		_ = p.file.Close() // The data is no longer needed.
		p.parts, p.buffered = [partitionCount]partition{}, 0
	}
}
