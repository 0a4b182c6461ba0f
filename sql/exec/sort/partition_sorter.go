package sort

import (
	"context"
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// PartitionSorter sorts the input of one subtask by partition, and within each partition by some columns. It spills if
// necessary, and is not checkpointed.
//
// An entry's key is 4 bytes of the partition's hash, the partition's key and the sort key. The hash separates partitions
// with similar keys in the first radix pass. The value is the length of the first two parts, the length of all three, and
// the encoded row.
type PartitionSorter struct {
	// deterministic moves the row from the value to the end of the key, so that it breaks ties. See sortSpec.
	deterministic bool
	// intercept, if set, receives the rows instead of the sorter, and passes on those that must be sorted by calling put.
	intercept func(r keyedRow) error

	ctx        context.Context // of the task
	keys       []sortkey.Column
	isKey      []bool // for the input columns up to the last sort key
	decoder    *rowenc.Builder
	sorter     extsort.Sorter
	memory     *mempool.Reservation
	key, value []byte
}

// NewPartitionSorter returns a sorter for rows with some columns.
func NewPartitionSorter(input []table.Column, keys []logical.SortKey) *PartitionSorter {
	s := &PartitionSorter{keys: sortColumnsOf(keys, input), decoder: rowenc.NewBuilder(logical.ColumnTypes(input))}
	for _, k := range keys {
		s.isKey = append(s.isKey, make([]bool, max(k.Column+1-len(s.isKey), 0))...)
		s.isKey[k.Column] = true
	}
	return s
}

// Open prepares the sorter for a task.
func (s *PartitionSorter) Open(ctx *operator.Context) {
	s.ctx, s.memory = ctx.Task.Context(), mempool.Reserve(ctx.Task.Context(), ctx.Name, "")
	s.sorter.Reserve = s.memory.TryResize
	s.sorter.Dir = spillfile.Dir{FS: ctx.Batch.FS, Path: ctx.Batch.Dir}
}

// Add adds the records of a batch, whose keys are those of their partitions.
func (s *PartitionSorter) Add(b *flow.Batch[rowenc.Encoded]) error {
	for i := range b.Values {
		s.decoder.ReadSome(b.Values[i].Row, s.isKey)
		s.decoder.Rows++
	}
	keys := s.decoder.Lend()
	for i, hash := range operator.HashesOf(b, base.HashRecords, nil) {
		in := &b.Values[i]
		s.key = append(binary.BigEndian.AppendUint32(s.key[:0], uint32(uint64(hash)*0x9e3779b97f4a7c15>>32)), in.Key...)
		partitionLen := len(s.key)
		s.key = sortkey.Append(s.key, s.keys, &keys, i)
		r := keyedRow{partitionEnd: partitionLen, sortKeyEnd: len(s.key)}
		var err error
		s.key = append(s.key, in.Row...)
		r.data = s.key
		if s.intercept != nil {
			err = s.intercept(r)
		} else {
			err = s.put(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// keyedRow is a hash and a partition key, a sort key and an encoded row, concatenated.
type keyedRow struct {
	data                     []byte
	partitionEnd, sortKeyEnd int
}

func (r *keyedRow) sortKey() []byte { return r.data[r.partitionEnd:r.sortKeyEnd] }

// put copies a row into the sorter.
func (s *PartitionSorter) put(r keyedRow) error {
	s.value = binary.AppendUvarint(binary.AppendUvarint(s.value[:0], uint64(r.partitionEnd)), uint64(r.sortKeyEnd))
	if !s.deterministic {
		r.data, s.value = r.data[:r.sortKeyEnd], append(s.value, r.data[r.sortKeyEnd:]...)
	}
	return s.sorter.Add(s.ctx, r.data, s.value)
}

// Drain calls f for each row in order, and then releases the memory and the files. first is true for the first row of a
// partition. The slices are valid only during the call.
func (s *PartitionSorter) Drain(f func(first bool, sortKey, row []byte) error) error {
	entries, err := s.sorter.Sort(s.ctx)
	if err != nil {
		return err
	}
	var partition []byte
	for {
		e, err := entries.Next()
		if err != nil {
			return err
		}
		if e == nil {
			return s.Close()
		}
		partitionLen, n := binary.Uvarint(e.Value)
		keyLen, m := binary.Uvarint(e.Value[n:])
		row := e.Value[n+m:]
		first := string(e.Key[:partitionLen]) != string(partition)
		if s.deterministic {
			row = e.Key[keyLen:]
		}
		if first {
			partition = append(partition[:0], e.Key[:partitionLen]...)
		}
		if err := f(first, e.Key[partitionLen:keyLen], row); err != nil {
			return err
		}
	}
}

// Close releases the memory and the files.
func (s *PartitionSorter) Close() error {
	s.memory.Free()
	return s.sorter.Close()
}
