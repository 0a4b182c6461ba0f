package window

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// If only the result at each barrier counts, the records after the first holdAfter are evaluated together at the next
// barrier, or after maxHold microseconds. A backfill in any other order than that of the window would otherwise update a
// running sum of all earlier rows with each batch.
const (
	holdAfter = eval.RowsPerChunk
	maxHold   = 5_000_000
)

// streamOver evaluates window functions over an unbounded input whose partitions never close. It first applies a batch
// to the stored rows, and then evaluates the rows that these changes affect. Each row is stored with the results that
// were emitted for it, so a retraction repeats them exactly, whatever the rounding of a second evaluation would be.
type streamOver struct {
	base.Operator[table.Chunk]
	evaluator *windowFunctions
	functions []*streamFunction
	output    *base.ChangeBuilder

	store     state.Store
	partition *storedPartition
	reach     reach
	// unsorted has the partitions that an earlier release has stored as lists, until they next change.
	unsorted base.Lists
	// keepsLists indicates that such a release may restore the next checkpoint: see over_migrate.go.
	keepsLists bool
	expiry     *base.Expiry // of partitions

	changed changedPartitions
	// holds allows the evaluation to wait for the next barrier. records counts those since the last one.
	holds   bool
	records int
	// unstepped is the number of rows that have been loaded since the last step of the store.
	unstepped int

	// Scratch memory.
	hashes   []flow.Hash
	spans    []span
	entries  []string // of the loaded rows
	computed []byte
}

func newStreamOver(op *physical.Operator, holds bool) *streamOver {
	n := op.Node.(*logical.Over)
	s := &streamOver{evaluator: newWindowFunctions(n, nil), partition: newStoredPartition(n), holds: holds,
		output: base.NewChangeBuilder(logical.ColumnTypes(n.Columns()))}
	for j, f := range n.Functions {
		s.functions = append(s.functions, newStreamFunction(f, s.evaluator.aggregates[j], op.Inputs[0].From))
	}
	s.reach = newReach(s.partition, s.functions, op.Inputs[0].From)
	s.changed.reset()
	return s
}

func (s *streamOver) Open(ctx *operator.Context) (err error) {
	if err := s.Operator.Open(ctx); err != nil {
		return err
	}
	s.store = ctx.State
	s.evaluator.open(ctx)
	if s.unsorted, err = base.OpenLists(ctx, "rows"); err != nil {
		return err
	}
	if s.partition.allRows, err = ordered.Open(ctx.State, ctx.Operator, partitionState); err != nil {
		return err
	}
	if s.partition.allPeers, err = ordered.Open(ctx.State, ctx.Operator, peersState); err != nil {
		return err
	}
	s.exportLists(ctx.Operator)
	s.expiry, err = s.OpenExpiry(s, 0, s)
	return err
}

func (s *streamOver) Inlet(flow.Port) any { return s }

func (s *streamOver) Receive(b *flow.Batch[rowenc.Encoded]) error {
	s.Metrics.RecordsIn.Add(int64(len(b.Values)))
	hold := s.holds && s.records >= holdAfter
	if len(s.changed.all) == 0 {
		s.keepsLists = s.exports()
		if hold {
			s.Task.WakeAt(s, s.Task.Now()+maxHold)
		}
	}
	s.records += len(b.Values)
	for i, h := range operator.HashesOf(b, base.HashRecords, s.hashes[:0]) {
		if err := s.apply(h, b.Values[i]); err != nil {
			return err
		}
	}
	if hold && s.changed.bytes < maxChangedBytes {
		return nil
	}
	return s.evaluateChanges()
}

// apply inserts or deletes a row. It retracts a deleted row at once, and so before the row that replaces it is emitted.
func (s *streamOver) apply(h flow.Hash, change rowenc.Encoded) error {
	s.partition.use(h, change.Key)
	changed, fresh := s.changed.partition(h, change.Key)
	if fresh {
		if err := s.migrate(h, change.Key); err != nil {
			return err
		}
	}
	if s.keepsLists {
		applyChange(s.unsorted, h, change)
	}
	row, sign := rowenc.CutSign(change.Row)
	if sign > 0 {
		s.changed.add(changed, s.partition.insert(row))
		return nil
	}
	entry := s.partition.find(row)
	if entry == "" { // It has expired.
		return nil
	}
	stored := decodeStoredRow(s.output.Retain(entry))
	s.partition.change(stored, -1)
	s.changed.add(changed, stored.key)
	return s.emitUpdate(stored, "")
}

// evaluateChanges brings the results of all partitions up to date.
func (s *streamOver) evaluateChanges() error {
	for i := range s.changed.all {
		p := &s.changed.all[i]
		s.partition.use(p.hash, p.key)
		s.reach.size = s.partition.len()
		if s.reach.size == 0 {
			s.expiry.Forget(p.hash, p.key, base.WholeKey)
			continue
		}
		s.expiry.Touch(p.hash, p.key, base.WholeKey)
		var err error
		if s.keepsLists {
			err = s.updateAll(s.emitUpdate)
		} else {
			s.spans = s.changed.spans(p, &s.reach, s.spans)
			err = s.update(s.spans)
		}
		if err != nil {
			return err
		}
	}
	s.changed.reset()
	return s.Send(s.output.Take())
}

// emitUpdate retracts a row with its stored results, and emits it with others. Either may be missing.
func (s *streamOver) emitUpdate(r storedRow, computed string) error {
	if s.output.Rows+2 > eval.RowsPerChunk { // A DropUpdateBefore needs both rows of an update in one chunk.
		if err := s.Send(s.output.Take()); err != nil {
			return err
		}
	}
	s.emit(r.row, r.computed, true)
	s.emit(r.row, s.output.Retain(computed), false)
	return nil
}

func (s *streamOver) emit(row, computed string, retraction bool) {
	if computed == "" {
		return
	}
	width := len(s.evaluator.types)
	s.output.Read(row, 0, width)
	for j := range s.functions {
		var result string
		result, _, computed = cutComputed(computed)
		s.output.Read(result, width+j, 1)
	}
	s.output.EndRow(retraction)
}

// Barrier evaluates the changes that were held back.
func (s *streamOver) Barrier(flow.Barrier) ([]byte, error) {
	s.records = 0
	return nil, s.evaluateChanges()
}

// EndInput evaluates the changes that were held back.
func (s *streamOver) EndInput(flow.Port) error { return s.evaluateChanges() }

// ProcessingTime evaluates the changes that were held back, and deletes expired partitions.
func (s *streamOver) ProcessingTime(now flow.Time) error {
	if err := s.evaluateChanges(); err != nil {
		return err
	}
	return s.Operator.ProcessingTime(now)
}

func (s *streamOver) Close() error {
	s.evaluator.close()
	return nil
}

var _ base.Expirer = (*streamOver)(nil)

func (s *streamOver) StoredKeys() []base.HashedKey {
	return append(s.unsorted.Keys(), base.KeysOfSets(s.partition.allRows)...)
}

func (*streamOver) EachMember(_ flow.Hash, _ string, f func(string)) { f(base.WholeKey) }

func (s *streamOver) Expire(h flow.Hash, key, _ string) error {
	s.unsorted.Delete(h, key)
	s.partition.use(h, key)
	s.partition.rows.Clear()
	s.partition.peers.Clear()
	return nil
}
