package recordstore

import (
	"context"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/rowenc"
)

const (
	partitionBits = 6
	// PartitionCount is the number of partitions.
	PartitionCount = 1 << partitionBits
	// MaxPartitionDepth limits recursive partitioning. A partition that is still too large has only a few keys.
	MaxPartitionDepth = 3
	// MinPartitionBytes is the size up to which a partition is not divided further. Small partitions may be processed
	// together, to keep chunks large.
	MinPartitionBytes = 256 << 10
	// PartitionBuffer is the number of bytes that partitions may hold without a reservation.
	PartitionBuffer = 1 << 20
	recordsPerBatch = eval.RowsPerChunk
	// blockBytes is the size at which a block is full. A spilled block is read whole, without a reservation.
	blockBytes = 512 << 10
)

// Partitions divide records by the hash of their key, in memory and in a spill file, so that an operator can process
// more data than fits in memory one partition at a time. See Shapiro, "Join processing in database systems with large
// main memories", 1986.
type Partitions struct {
	// depth is the number of times that these records were partitioned before. It selects the bits of the hash.
	depth    int
	file     spillfile.File
	parts    [PartitionCount]partition
	buffered int64 // bytes in memory
}

type partition struct {
	spilled []spillfile.Block
	full    [][]byte // blocks in memory
	tail    []byte
	// bytes and records count what was added.
	bytes, records int64
}

// NewPartitions returns empty partitions for records that have been partitioned depth times before.
func NewPartitions(ctx *operator.Context, depth int) *Partitions {
	return &Partitions{depth: depth, file: spillfile.File{Dir: spillfile.Dir{FS: ctx.Batch.FS, Path: ctx.Batch.Dir}}}
}

// Depth returns the number of times that the records were partitioned before.
func (p *Partitions) Depth() int { return p.depth }

// Size returns the number of bytes and of records that were added to a partition.
func (p *Partitions) Size(index int) (bytes, records int64) {
	return p.parts[index].bytes, p.parts[index].records
}

// Bytes returns the size of the memory and of the spill file that all partitions occupy.
func (p *Partitions) Bytes() int64 { return p.buffered + p.file.Size() }

func appendRecord(b []byte, r *rowenc.Encoded) []byte {
	return rowenc.AppendText(rowenc.AppendText(b, r.Key), r.Row)
}

func cutRecord(s string) (r rowenc.Encoded, rest string) {
	r.Key, s = rowenc.CutText(s)
	r.Row, s = rowenc.CutText(s)
	return r, s
}

// Add buffers a record. The caller must call Trim after each batch.
func (p *Partitions) Add(h flow.Hash, r *rowenc.Encoded) {
	to := &p.parts[uint64(h)*0xd6e8feb86659fd93<<(partitionBits*p.depth)>>(64-partitionBits)]
	length, capacity := len(to.tail), cap(to.tail)
	to.tail = appendRecord(to.tail, r)
	to.bytes, to.records = to.bytes+int64(len(to.tail)-length), to.records+1
	p.buffered += int64(cap(to.tail) - capacity)
	if len(to.tail) >= blockBytes {
		to.full = append(to.full, to.tail)
		to.tail = nil
	}
}

// AddAll adds a batch and spills unless memory, which may be nil, grants what is buffered.
func (p *Partitions) AddAll(records []rowenc.Encoded, hashes []flow.Hash, memory *mempool.Reservation) error {
	for i := range records {
		if hashes == nil {
			p.Add(base.HashKey(records[i].Key), &records[i])
		} else {
			p.Add(hashes[i], &records[i])
		}
	}
	return p.Trim(memory)
}

// Trim spills the buffered records unless memory, which may be nil, grants their size.
func (p *Partitions) Trim(memory *mempool.Reservation) error {
	if memory == nil && p.buffered <= PartitionBuffer || memory != nil && memory.TryResize(p.buffered) {
		return nil
	}
	memory.Free()
	for i := range p.parts {
		part := &p.parts[i]
		for _, data := range append(part.full, part.tail) {
			if len(data) == 0 {
				continue
			}
			block, err := p.file.Append(data)
			if err != nil {
				return err
			}
			part.spilled = append(part.spilled, block)
		}
		part.full = nil
		part.tail = nil
	}
	p.buffered = 0
	return nil
}

// Read passes the records of a partition to a function, in the order in which they were added. The slice is valid only
// during the call, but its strings may be retained. Several goroutines may read at the same time.
func (p *Partitions) Read(ctx context.Context, index int, to func([]rowenc.Encoded) error) error {
	var records []rowenc.Encoded
	part := &p.parts[index]
	for i := range len(part.spilled) + len(part.full) + 1 {
		block := part.tail
		if i < len(part.spilled) {
			var err error
			if block, err = p.file.Read(part.spilled[i], nil); err != nil {
				return err
			}
		} else if at := i - len(part.spilled); at < len(part.full) {
			block = part.full[at]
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

// Drop releases the memory of a partition that has been processed.
func (p *Partitions) Drop(index int) {
	for _, block := range append(p.parts[index].full, p.parts[index].tail) {
		p.buffered -= int64(cap(block))
	}
	p.parts[index] = partition{}
}

// Close discards all records. It does nothing if p is nil.
func (p *Partitions) Close() {
	if p != nil {
		_ = p.file.Close() // The data is no longer needed.
		p.parts = [PartitionCount]partition{}
		p.buffered = 0
	}
}
