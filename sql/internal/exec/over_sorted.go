package exec

import (
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/extsort"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/sql/internal/sortkey"
	"github.com/weirflow/weir/table"
)

// sortedOver evaluates window functions in a job without checkpoints. It sorts its input by partition and by the window's
// order, spilling if necessary, so that only one partition at a time has to fit in memory.
//
// An entry's key is 4 bytes of the partition's hash, the partition's key and the sort key. The hash spreads partitions with
// similar keys over the first radix passes. The value is the length of the first two parts, and the encoded row.
type sortedOver struct {
	step[table.Chunk]
	functions  *windowFunctions
	keys       []sortkey.Column
	isKey      []bool // for the input columns up to the last sort key
	decoder    *rowenc.Builder
	sorter     extsort.Sorter
	memory     *mempool.Reservation
	hashes     []flow.Hash
	key, value []byte
}

func newSortedOver(n *logical.Over) *sortedOver {
	o := &sortedOver{keys: sortColumnsOf(n.Keys, n.Input.Columns()), decoder: rowenc.NewBuilder(typesOf(n.Input.Columns()))}
	o.functions = newWindowFunctions(n, o.send)
	for _, k := range n.Keys {
		o.isKey = append(o.isKey, make([]bool, max(k.Column+1-len(o.isKey), 0))...)
		o.isKey[k.Column] = true
	}
	return o
}

func (o *sortedOver) Open(ctx *operator.Context) error {
	o.functions.open(ctx)
	o.memory = mempool.Reserve(ctx.Task.Context(), ctx.Name, "")
	o.sorter.Reserve, o.sorter.Dir = o.memory.TryResize, spillfile.Dir{FS: ctx.Batch.FS, Path: ctx.Batch.Dir}
	return o.step.Open(ctx)
}

func (o *sortedOver) Inlet(flow.Port) any { return o }

func (o *sortedOver) Receive(b *flow.Batch[rowenc.Encoded]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		o.decoder.ReadSome(b.Values[i].Row, o.isKey)
		o.decoder.Rows++
	}
	keys, ctx := o.decoder.Lend(), o.Task.Context()
	hashes := operator.HashesOf(b, packedHash, o.hashes[:0])
	for i := range b.Values {
		in := &b.Values[i]
		o.key = append(binary.BigEndian.AppendUint32(o.key[:0], uint32(uint64(hashes[i])*0x9e3779b97f4a7c15>>32)), in.Key...)
		o.value = append(binary.AppendUvarint(o.value[:0], uint64(len(o.key))), in.Row...)
		o.key = sortkey.Append(o.key, o.keys, &keys, i)
		if err := o.sorter.Add(ctx, o.key, o.value); err != nil {
			return err
		}
	}
	return nil
}

// EndInput emits the rows of all partitions.
func (o *sortedOver) EndInput(flow.Port) error {
	if o.stopped {
		return nil
	}
	entries, err := o.sorter.Sort(o.Task.Context())
	if err != nil {
		return err
	}
	var (
		arena stringArena
		rows  []string
		bytes int64
	)
	for {
		e, err := entries.Next()
		if err != nil {
			return err
		}
		var partition []byte
		var header int
		if e != nil {
			var length uint64
			length, header = binary.Uvarint(e.Value)
			partition = e.Key[:length]
		}
		if len(rows) > 0 && string(partition) != string(o.key) {
			if err := o.functions.evaluate(rows, true); err != nil {
				return err
			}
			rows, bytes = rows[:0], 0
		}
		if e == nil {
			break
		}
		if len(rows) == 0 {
			o.key = append(o.key[:0], partition...)
		}
		rows, bytes = append(rows, arena.copy(e.Value[header:])), bytes+int64(len(e.Value))
		if err := o.functions.reserve(len(rows), bytes); err != nil {
			return err
		}
	}
	if err := o.functions.flush(); err != nil {
		return err
	}
	return o.Close()
}

func (o *sortedOver) Close() error {
	o.functions.close()
	o.memory.Free()
	return o.sorter.Close()
}
