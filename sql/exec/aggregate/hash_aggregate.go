package aggregate

import (
	"errors"
	"runtime"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// hashAggregate is the final phase of a bounded aggregation. It merges blocks, and emits the groups at the end of its
// input. In a job with checkpoints it also appends the blocks to an input log.
type hashAggregate struct {
	base.Operator[table.Chunk]
	spec        *hashSpec
	checkpoints bool
	mergers     []*blockMerger // by tag; nil after the end of the input
	// deferred has the accumulators of spec.deferred for the groups that are about to be emitted.
	deferred *accumulator.Set
	records  *recordReader // nil if the input has blocks
	routes   []string      // the record key of each key group

	log      *recordstore.InputLog
	legacy   legacyGroups
	restored bool
	// compacted is the size of the log after its last compaction.
	compacted int64

	hashes    []flow.Hash
	rows, ids []int32
	output    []table.Vector
}

func (a *hashAggregate) Open(ctx *operator.Context) error {
	if err := a.Operator.Open(ctx); err != nil {
		return err
	}
	env := mergeEnv{ctx: ctx.Task.Context(), dir: spillfile.Dir{FS: ctx.Batch.FS, Path: ctx.Batch.Dir}, limits: &a.spec.limits,
		keyGroups: ctx.MaxParallelism}
	a.routes = recordstore.KeyGroupKeys(ctx.MaxParallelism)
	sets, err := a.spec.newSets()
	if err != nil {
		return err
	}
	a.mergers = []*blockMerger{newBlockMerger(env, sets[0], a.emitGroups)}
	for _, set := range sets[1:] {
		m := newBlockMerger(env, set, a.aggregateValues)
		if len(a.spec.Keys) == 0 {
			m.workers = runtime.GOMAXPROCS(0)
		}
		a.mergers = append(a.mergers, m)
	}
	a.mergers[0].values = a.mergers[1:]
	if a.spec.form == receivesRecords {
		a.records = newRecordReader(a.spec, a.mergers[0])
	}
	if a.deferred, err = accumulator.New(a.spec.callsAt(a.spec.deferred), accumulator.Options{Context: env.ctx, Dir: env.dir}); err != nil {
		return err
	}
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
	if a.log != nil {
		a.appendToLog(b.Values...)
	}
	return a.add(b.Values)
}

func (a *hashAggregate) appendToLog(records ...rowenc.Encoded) {
	a.hashes = base.HashRecords(records, a.hashes[:0])
	a.log.Append(0, records, a.hashes)
}

// restore rebuilds the groups from the log, once.
func (a *hashAggregate) restore() error {
	if a.restored || a.log == nil || a.Restored == 0 {
		return nil
	}
	a.restored = true
	a.legacy.migrate(a.log, len(a.spec.Aggregates), len(a.spec.Keys) == 0)
	return a.log.Replay(func(_ int, records []rowenc.Encoded) error { return a.add(records) })
}

func (a *hashAggregate) add(records []rowenc.Encoded) error {
	if a.records != nil {
		return a.records.read(records)
	}
	for _, r := range records {
		keyGroup := int(flow.KeyGroupOf(base.HashKey(r.Key), len(a.routes)))
		if r.Key != a.routes[keyGroup] {
			return errors.New("the aggregation has received a record of another plan: start the job with empty state")
		}
		tag, _ := blockHead(r.Row)
		if err := a.mergers[tag].receive(keyGroup, r.Row); err != nil {
			return err
		}
	}
	return nil
}

func (a *hashAggregate) Barrier(flow.Barrier) (_ []byte, err error) {
	if a.log != nil {
		err = a.compactLog()
	}
	a.log.Flush()
	return nil, err
}

// logCompaction is how many times larger than the groups the log may grow before the groups replace it.
const logCompaction = 4

func (a *hashAggregate) compactLog() error {
	mergers := slices.DeleteFunc(slices.Clone(a.mergers), func(m *blockMerger) bool { return !a.spec.hasBlocks(m.groups.tag) })
	var size int64
	for _, m := range mergers {
		size += m.size()
	}
	if len(mergers) == 0 || a.log.Appended() <= logCompaction*max(size, a.compacted) {
		return nil
	}
	a.log.Clear()
	defer func() { a.compacted = a.log.Appended() }()
	if a.records != nil {
		return a.records.export(func(r rowenc.Encoded) error {
			a.appendToLog(r)
			return nil
		})
	}
	for _, m := range mergers {
		err := m.export(func(keyGroup int, block string) error {
			a.appendToLog(rowenc.Encoded{Key: a.routes[keyGroup], Row: block})
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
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
	if len(a.spec.Keys) == 0 {
		if a.log.MarkFinished() {
			return nil
		}
		a.mergers[0].groups.find(nil, eval.FirstRows[:1], false) // Without GROUP BY there is a group even if there are no rows.
	}
	if err := a.mergers[0].finish(); err != nil {
		return err
	}
	return a.Close() // The job may run for much longer.
}

// aggregateValues adds a set of values to the deferred aggregates of their groups.
func (a *hashAggregate) aggregateValues(values *groupSet) (err error) {
	a.deferred.Grow(a.mergers[0].groups.table.Len())
	for from, to := range inChunks(values.table.Len()) {
		columns := values.table.Keys(from, to)
		rows := eval.FirstRows[:to-from]
		switch {
		case !values.list:
			err = a.aggregateDistinct(values, from, columns, rows)
		case a.records != nil:
			err = a.records.mergeDeferred(a.deferred, columns)
		default:
			err = a.deferred.Update(columns[1:], rows, a.ownersOf(columns, rows))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ownersOf returns the groups of some values.
func (a *hashAggregate) ownersOf(columns []*table.Vector, rows []int32) []int32 {
	a.ids = eval.Sized(a.ids, len(rows))
	owners := columns[0].Integers
	for i, row := range rows {
		a.ids[i] = int32(owners[row])
	}
	return a.ids
}

func (a *hashAggregate) aggregateDistinct(values *groupSet, from int, columns []*table.Vector, rows []int32) error {
	marks, _, err := values.states.Finish(from)
	for bit := 0; bit < len(values.members) && err == nil; bit++ {
		some := a.marked(marks, bit, rows)
		err = a.deferred.UpdateDistinct(slices.Index(a.spec.deferred, values.members[bit]), columns[1], some, a.ownersOf(columns, some))
	}
	return err
}

// marked returns the distinct values that a member of their set has to add: see [hashSpec.markCalls].
func (a *hashAggregate) marked(marks []*table.Vector, bit int, rows []int32) []int32 {
	if len(marks) == 0 {
		return rows
	}
	a.rows = eval.Sized(a.rows, len(rows))
	n := 0
	for _, row := range rows {
		a.rows[n] = row
		n += int(uncounted(marks, int(row)) >> bit & 1)
	}
	return a.rows[:n]
}

// uncounted returns the bits of the members whose filter a value has passed, and whose accumulator lacks it.
func uncounted(marks []*table.Vector, row int) int64 {
	if len(marks) > 1 {
		return marks[0].Integers[row] &^ marks[1].Integers[row]
	}
	return marks[0].Integers[row]
}

func (a *hashAggregate) emitGroups(groups *groupSet) error {
	defer a.deferred.Reset()
	a.deferred.Grow(groups.table.Len())
	a.output = eval.Sized(a.output, len(a.spec.Keys)+len(a.spec.Aggregates))
	results := a.output[len(a.spec.Keys):]
	for from := 0; from < groups.table.Len(); {
		deferred, n, err := a.deferred.Finish(from) // Only these can make a chunk shorter.
		if err != nil {
			return err
		}
		merged, _, err := groups.states.Finish(from)
		if err != nil {
			return err
		}
		for i, v := range groups.table.Keys(from, from+n) {
			a.output[i] = *v
		}
		for i, v := range deferred {
			results[a.spec.deferred[i]] = *v
		}
		for i, v := range merged {
			results[a.spec.merged[i]] = *v
		}
		if err := a.Lend(table.Chunk{Rows: n, Columns: a.output}); err != nil {
			return err
		}
		from += n
	}
	return nil
}

func (a *hashAggregate) Close() error {
	for _, m := range a.mergers {
		m.close()
	}
	if a.deferred != nil {
		a.deferred.Free()
	}
	clear(a.output)
	a.mergers = nil
	a.records = nil
	return nil
}
