package aggregate

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// hashAggregate is the final phase of a bounded aggregation. It merges partial results and emits the groups at the end
// of its input.
//
// The row of an input record is the length-prefixed spelling of its key, followed by an [eval.Partial] for each
// aggregate. For DISTINCT aggregates see distinctSet.
//
// When memory is full, the groups in memory are still updated, and the records of other groups are partitioned. Each
// partition is then aggregated in the same way. If accumulators can grow, the groups in memory are partitioned too.
type hashAggregate struct {
	base.Operator[table.Chunk]
	checkpoints bool
	keys        int
	aggregates  []*eval.AggregateFunction
	output      *rowenc.Builder
	memory      *mempool.Reservation
	hashes      []flow.Hash
	partial     eval.Partial

	groups   groupTable
	distinct distinctSet
	// full reports that no group or distinct value is added to memory until the current pass ends.
	full     bool
	overflow *recordstore.Partitions

	log      *recordstore.InputLog
	legacy   legacyGroups
	restored bool
}

func newHashAggregate(n *logical.Aggregate, checkpoints bool) *hashAggregate {
	a := &hashAggregate{checkpoints: checkpoints, keys: len(n.Keys), output: rowenc.NewBuilder(logical.ColumnTypes(n.Columns()))}
	for _, call := range n.Aggregates {
		a.aggregates = append(a.aggregates, eval.AggregateOf(call))
	}
	a.groups = newGroupTable(a.aggregates)
	a.distinct.sets = distinctSets(n.Aggregates)
	return a
}

func (a *hashAggregate) Open(ctx *operator.Context) (err error) {
	if err := a.Operator.Open(ctx); err != nil {
		return err
	}
	a.memory = mempool.Reserve(ctx.Task.Context(), "the hash aggregation", "")
	a.overflow = recordstore.NewPartitions(ctx, 0)
	if a.log, err = recordstore.OpenInputLog(ctx, a.checkpoints); err != nil || a.log == nil {
		return err
	}
	return a.legacy.open(ctx)
}

func (a *hashAggregate) Inlet(flow.Port) any { return a }

func (a *hashAggregate) Receive(b *flow.Batch[rowenc.Encoded]) error {
	a.Metrics.RecordsIn.Add(int64(len(b.Values)))
	if err := a.restore(); err != nil {
		return err
	}
	hashes := b.Hashes
	if len(hashes) != len(b.Values) {
		hashes = a.hashesOf(b.Values)
	}
	if a.log != nil {
		a.log.Append(0, b.Values, hashes)
	}
	return a.add(b.Values, hashes)
}

// hashesOf returns a slice that is valid until the next call.
func (a *hashAggregate) hashesOf(records []rowenc.Encoded) []flow.Hash {
	a.hashes = base.HashRecords(records, a.hashes[:0])
	return a.hashes
}

func (a *hashAggregate) addUnhashed(records []rowenc.Encoded) error {
	return a.add(records, a.hashesOf(records))
}

// restore rebuilds the groups from the log, once.
func (a *hashAggregate) restore() error {
	if a.restored || a.log == nil || a.Restored == 0 {
		return nil
	}
	a.restored = true
	a.legacy.migrate(a.log, len(a.aggregates), a.keys == 0)
	return a.log.Replay(func(_ int, records []rowenc.Encoded) error { return a.addUnhashed(records) })
}

func (a *hashAggregate) add(records []rowenc.Encoded, hashes []flow.Hash) error {
	for i, h := range hashes {
		if i%prefetchDistance == 0 {
			a.groups.prefetch(hashes[i:min(i+prefetchDistance, len(hashes))])
		}
		r := &records[i]
		spelling, row := rowenc.CutText(r.Row)
		id := a.groups.group(h, r.Key, spelling, !a.full)
		if id < 0 {
			a.overflow.Add(h, r)
			continue
		}
		for j, f := range a.aggregates {
			var err error
			row = a.partial.Read(row)
			switch {
			case f.Distinct && a.partial.Rows <= 0:
				err = a.addDistinct(id, j, &a.partial)
			case a.partial.Rows != 0:
				err = a.groups.merge(id, j, &a.partial)
			}
			if err != nil {
				return err
			}
		}
	}
	if err := a.countPending(); err != nil {
		return err
	}
	return a.reserve()
}

// reserve accounts for the memory in use, and starts to spill if it is refused.
func (a *hashAggregate) reserve() error {
	size := a.groups.size() + a.distinct.size()
	switch {
	case a.full || a.overflow.Depth() == recordstore.MaxPartitionDepth:
		a.memory.Set(size)
	case !a.memory.TryResize(size):
		a.full = true
		if a.groups.len() > 1 && slices.ContainsFunc(a.aggregates, retainsInput) {
			err := a.export(func(records []rowenc.Encoded) error { return a.overflow.AddAll(records, nil, nil) })
			a.clear()
			return err
		}
	}
	if err := a.distinct.trim(); err != nil {
		return err
	}
	return a.overflow.Trim(nil)
}

func (a *hashAggregate) clear() {
	a.groups = newGroupTable(a.aggregates)
	a.distinct.clear()
	a.memory.Free()
}

// export passes the contents of memory to a function as records from which add rebuilds them.
func (a *hashAggregate) export(to func([]rowenc.Encoded) error) error {
	var buf []byte
	var ends []int
	var records []rowenc.Encoded
	for i, total := 0, a.groups.len()+a.distinct.seen.len(); i < total; i++ {
		id := i
		name := ""
		bits := uint64(0)
		if i >= a.groups.len() {
			id, name, bits = a.distinct.entry(i - a.groups.len())
		}
		key, spelling := a.groups.get(id)
		buf = append(buf, key...)
		ends = append(ends, len(buf))
		buf = rowenc.AppendText(buf, spelling)
		if name != "" {
			buf = appendCounted(buf, len(a.aggregates), name, bits)
		} else {
			for j := range a.aggregates {
				buf = a.groups.load(id, j).Append(buf)
			}
		}
		ends = append(ends, len(buf))
		if len(buf) < recordstore.MinPartitionBytes && i < total-1 {
			continue
		}
		records = rowenc.SplitRecords(records[:0], buf, ends)
		if err := to(records); err != nil {
			return err
		}
		buf = buf[:0]
		ends = ends[:0]
	}
	return nil
}

// logCompaction is how many times larger than the groups the log may grow before the groups replace it.
const logCompaction = 4

func (a *hashAggregate) Barrier(flow.Barrier) (_ []byte, err error) {
	if a.log != nil && !a.full && a.log.Appended() > logCompaction*(a.groups.size()+a.distinct.size()) {
		a.log.Clear()
		err = a.export(func(records []rowenc.Encoded) error {
			a.log.Append(0, records, a.hashesOf(records))
			return nil
		})
	}
	a.log.Flush()
	return nil, err
}

// Watermark holds back event time until the result has been emitted.
func (a *hashAggregate) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (a *hashAggregate) EndInput(flow.Port) error { return base.EmitAtEnd(a, a.Task, a.emitResult) }

func (a *hashAggregate) emitResult() error {
	if a.Stopped {
		return nil
	}
	if err := a.restore(); err != nil {
		return err
	}
	a.log.Clear()
	if a.keys == 0 {
		if a.log.MarkFinished() {
			return nil
		}
		a.groups.group(base.HashKey(""), "", "", true) // Without GROUP BY there is a group even if there are no rows.
	}
	if err := a.finishPass(); err != nil {
		return err
	}
	return a.Send(a.output.Take())
}

// finishPass emits the groups in memory, and then those of each partition.
func (a *hashAggregate) finishPass() error {
	overflow := a.overflow
	defer overflow.Close()
	if err := a.finishDistinct(); err != nil {
		return err
	}
	if err := a.emitGroups(); err != nil {
		return err
	}
	for i := range recordstore.PartitionCount {
		if _, records := overflow.Size(i); records == 0 {
			continue
		}
		a.full, a.overflow = false, recordstore.NewPartitions(a.Context, overflow.Depth()+1)
		if err := overflow.Read(a.Task.Context(), i, a.addUnhashed); err != nil {
			return err
		}
		if err := a.finishPass(); err != nil {
			return err
		}
	}
	return nil
}

func (a *hashAggregate) emitGroups() error {
	defer a.clear()
	a.groups.slots = nil
	b := a.output
	for id := range a.groups.len() {
		key, spelling := a.groups.get(id)
		if spelling == "" {
			spelling = key
		}
		b.Read(spelling, 0, a.keys)
		for j, f := range a.aggregates {
			v := &b.Columns[a.keys+j]
			if err := f.Finish(a.groups.load(id, j), v, v.Grow(f.DataType.Kind.Store())); err != nil {
				return err
			}
		}
		b.Rows++
		if b.Rows == eval.RowsPerChunk {
			if err := a.Send(b.Take()); err != nil {
				return err
			}
		}
	}
	return a.Send(b.Take())
}

func (a *hashAggregate) Close() error {
	a.overflow.Close()
	a.clear()
	return nil
}
