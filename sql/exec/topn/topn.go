package topn

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
	"github.com/weirflow/weir/table"
)

// topN computes row_number, rank or dense_rank per partition, optionally up to a limit. It stores each partition in
// sort order (see [ranking]), and has three ways to emit it: at the end of a bounded input, when the watermark closes
// the partition's window, or incrementally, as the net change of the result after each batch.
//
// The last row of the result is looked up once per partition and batch. An input row that sorts after it costs one
// comparison, plus an O(log n) update of the state if it may enter the result later.
type topN struct {
	base.Operator[table.Chunk]
	base.EventTime
	spec           topNSpec
	limit          int64 // see [topNSpec.limit]
	partitionTypes []table.Type
	order          []sortkey.Column
	sortColumns    []bool          // for each column up to the last one in the order, whether it is in the order
	sortValues     *rowenc.Builder // of the current batch
	output         *base.ChangeBuilder
	pending        []pendingRank
	pendingBytes   int

	expiry *base.Expiry
	// verifies indicates that a retraction beyond the result is compared with the stored row.
	verifies bool
	visited  int // rows, since the last step of the store

	partitions batchPartitions
	current    ranking
	changes    []rankChange // of the current partition that may affect the result
	scratch    []byte       // entries and search keys of the current partition

	oldRank, newRank    int64       // at the cursor, before and after the changes that are being merged
	retracted, inserted []rankedRow // not yet emitted
	queuedBytes         int         // of the rows that were added to them since they were last emitted
}

func newTopN(spec topNSpec) *topN {
	types := logical.ColumnTypes(spec.Input.Columns())
	t := &topN{spec: spec, sortValues: rowenc.NewBuilder(types), output: base.NewChangeBuilder(logical.ColumnTypes(spec.Columns()))}
	t.CurrentWatermark = flow.MinTime
	t.current = ranking{ties: spec.Name != "row_number", dense: spec.Name == "dense_rank"}
	t.limit = spec.limit()
	for _, c := range spec.Partition {
		t.partitionTypes = append(t.partitionTypes, types[c])
	}
	for _, k := range spec.Keys {
		t.order = append(t.order,
			sortkey.Column{Index: k.Column, Type: types[k.Column], Descending: k.Descending, NullsFirst: k.NullsFirst})
		t.sortColumns = append(t.sortColumns, make([]bool, max(k.Column+1-len(t.sortColumns), 0))...)
		t.sortColumns[k.Column] = true
	}
	return t
}

func (t *topN) Open(ctx *operator.Context) (err error) {
	if err := t.Operator.Open(ctx); err != nil {
		return err
	}
	r := &t.current
	if r.table, err = rows.Open(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: inputState}); err != nil {
		return err
	}
	r.cursor = r.table.Cursor()
	r.probe = r.table.Cursor()
	if t.spec.counted() {
		if r.ranks, err = ordered.Open(ctx.State, ctx.Operator, ranksState); err != nil {
			return err
		}
	}
	t.verifies = !t.spec.unique || t.spec.monotonic || t.ReadsCDC(0)
	ranks := ordered.States(ranksState)
	t.ExportRows(t.export, ranks[0].Name, ranks[1].Name)
	if err := t.migrate(ctx); err != nil {
		return err
	}
	if len(t.spec.watermarkKeys) > 0 {
		return t.EventTime.OpenEventTime(ctx)
	}
	t.expiry, err = t.OpenEntryExpiry(t, 0, t, t.migrateMember)
	if t.spec.expiresRows() {
		r.expiry = t.expiry
	}
	return err
}

func (t *topN) Inlet(flow.Port) any { return t }

func (t *topN) Receive(b *flow.Batch[rowenc.Encoded]) error {
	t.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		row, _ := rowenc.CutSign(b.Values[i].Row)
		t.sortValues.ReadSome(row, t.sortColumns)
		t.sortValues.Rows++
	}
	sortValues := t.sortValues.Lend()
	t.partitions.group(b)
	if t.current.ranks != nil {
		t.current.ranks.Prefetch(t.partitions.hashes)
	}
	for p, first := range t.partitions.first {
		if p%rows.PrefetchKeys == 0 {
			t.prefetch(b.Values, p)
		}
		h := t.partitions.hashes[p]
		key := b.Values[first].Key
		if t.Timers != nil && !t.scheduleClose(h, key, first) {
			continue
		}
		t.expiry.Touch(h, key, base.WholeKey)
		t.enter(rows.Key{Hash: h, Key: key})
		if err := t.update(b.Values, &sortValues, first); err != nil {
			return err
		}
	}
	if t.current.unmatched && t.ReadsCDC(0) && t.State.Err() == nil {
		return t.Unmatched(0)
	}
	return t.flush()
}

// prefetch announces the partitions of a batch that are updated next.
func (t *topN) prefetch(records []rowenc.Encoded, from int) {
	keys := make([]rows.Key, 0, rows.PrefetchKeys)
	for p := from; p < len(t.partitions.first) && len(keys) < cap(keys); p++ {
		keys = append(keys, rows.Key{Hash: t.partitions.hashes[p], Key: records[t.partitions.first[p]].Key})
	}
	t.current.table.Prefetch(keys)
}

// scheduleClose sets the timer of a partition's window. If the window is closed, it counts the partition's rows in the
// batch as late and returns false.
func (t *topN) scheduleClose(h flow.Hash, key string, first int32) bool {
	at := base.ClosingWatermark(key[1:], t.partitionTypes, t.spec.watermarkKeys)
	if at > t.CurrentWatermark {
		t.Timers.Add(h, key, struct{}{}, at)
		return true
	}
	for i := first; i >= 0; i = t.partitions.next[i] {
		t.DropLate(1, at)
	}
	return false
}

// enter makes a partition the current one.
func (t *topN) enter(k rows.Key) {
	t.scratch = t.scratch[:0]
	t.current.enter(k)
}

// finishChange completes the entry whose sort key is at the end of the scratch buffer, from the offset start.
func (t *topN) finishChange(start int, row string, count int64) rankChange {
	t.scratch = append(t.scratch, row...)
	return rankChange{rowenc.Lent(t.scratch[start:]), row, count}
}

// concat joins two strings in the scratch buffer.
func (t *topN) concat(a, b string) string {
	start := len(t.scratch)
	t.scratch = append(append(t.scratch, a...), b...)
	return rowenc.Lent(t.scratch[start:])
}

// boundary returns a string that is not less than the current partition's orders up to a rank, and less than its later
// entries. It returns false if the partition does not fill that rank.
func (t *topN) boundary(rank int64) (last string, full bool) {
	if rank == noLimit {
		return "", false
	}
	last, full = t.current.keyAt(rank)
	if t.current.ties {
		return t.concat(last, orderEnd), full
	}
	return t.concat(last, ""), full
}

// truncate deletes the rows of the current partition that can no longer enter the result.
func (t *topN) truncate() {
	if last, full := t.boundary(t.spec.retention()); full {
		t.current.deleteFrom(t.concat(last, ordered.Successor))
	}
}

// update applies the rows that a batch has for the current partition.
func (t *topN) update(records []rowenc.Encoded, sortValues *table.Chunk, first int32) error {
	retention := t.spec.retention()
	if retention == 1 && !t.current.ties {
		return t.updateFirst(records, sortValues, first)
	}
	var lastStored, lastEmitted string
	var stateFull, resultFull bool
	if t.spec.retracting || t.partitions.next[first] >= 0 { // A merge rejects a single insertion just as fast.
		lastStored, stateFull = t.boundary(retention)
	}
	if t.spec.retracting && t.spec.incremental() {
		lastEmitted, resultFull = t.boundary(t.limit)
	}
	storesOnly := !t.spec.incremental() && retention == noLimit
	t.changes = t.changes[:0]
	modified := false
	for i := first; i >= 0; i = t.partitions.next[i] {
		start := len(t.scratch)
		t.scratch = sortkey.Append(t.scratch, t.order, sortValues, int(i))
		if stateFull && rowenc.Lent(t.scratch[start:]) > lastStored { // The usual case needs no copy of the row.
			t.scratch = t.scratch[:start]
			continue
		}
		row, count := rowenc.CutSign(records[i].Row)
		switch c := t.finishChange(start, row, count); {
		case stateFull && c.entry > lastStored:
		case storesOnly || resultFull && c.entry > lastEmitted:
			t.current.add(c, t.verifies)
			modified = true
		default:
			t.changes = append(t.changes, c)
			modified = true
			continue
		}
		t.scratch = t.scratch[:start]
	}
	var err error
	if len(t.changes) > 0 {
		err = t.merge(consolidate(t.changes))
		clear(t.changes) // They reference the batch.
	}
	if modified && t.spec.retracting { // Otherwise the merge has deleted the displaced rows.
		t.truncate()
	}
	return err
}

// updateFirst is update for the first row of an append-only partition, whose state is one sort key and one position.
func (t *topN) updateFirst(records []rowenc.Encoded, sortValues *table.Chunk, first int32) error {
	t.scratch = sortkey.Append(t.scratch[:0], t.order, sortValues, int(first))
	sortKey := rowenc.Lent(t.scratch)
	row := records[first].Row
	for i := t.partitions.next[first]; i >= 0; i = t.partitions.next[i] {
		start := len(t.scratch)
		t.scratch = sortkey.Append(t.scratch, t.order, sortValues, int(i))
		if other := rowenc.Lent(t.scratch[start:]); other < sortKey || other == sortKey && records[i].Row < row {
			sortKey = other
			row = records[i].Row
		}
	}
	r := &t.current
	r.seek("")
	if r.valid {
		if r.cursor.Order() < sortKey || r.atPeer(sortKey) && r.cursor.Row() <= row {
			return nil
		}
		if t.spec.incremental() {
			if err := t.emit(rankedRow{r.cursor.Row(), 1}, true); err != nil {
				return err
			}
		}
		r.cursor.Delete()
	}
	r.cursor.Put(r.key, t.concat(sortKey, orderEnd), row, rows.Once())
	if !t.spec.incremental() {
		return nil
	}
	return t.emit(rankedRow{row, 1}, false)
}

// emitPartition emits the result of the current partition.
func (t *topN) emitPartition() error {
	r := &t.current
	var rank, preceding int64
	var sortKey string
	for r.seek(""); r.valid; r.next() {
		switch {
		case !r.ties:
			rank = preceding + 1
		case rank > 0 && r.atPeer(sortKey):
		case r.dense:
			rank++
			sortKey = r.peerKey()
		default:
			rank = preceding + 1
			sortKey = r.peerKey()
		}
		if rank > t.limit {
			break
		}
		copies := r.copies()
		preceding += copies
		first, end := t.numbers(rank, copies)
		row := r.cursor.Row()
		for number := first; number < end; number++ {
			if err := t.emit(t.ranked(row, first, number), false); err != nil {
				return err
			}
		}
		t.visit()
	}
	return nil
}

// visit is called for each row of a long scan, and keeps the state within its memory budget.
func (t *topN) visit() {
	const rowsPerStep = 1024
	t.visited++
	if t.visited == rowsPerStep {
		t.visited = 0
		t.State.Step()
		t.current.enter(t.current.key)
	}
}

// eachPartition makes each partition the current one and calls f, which may delete it.
func (t *topN) eachPartition(f func() error) error {
	c := t.current.table.Cursor()
	entered := false
	for ok := c.Scan(0); ok; ok = c.Next() {
		t.visit()
		k := c.Key()
		if entered && k.Key == t.current.key.Key {
			continue
		}
		entered = true
		k.Key = strings.Clone(k.Key)
		t.enter(k)
		if err := f(); err != nil {
			return err
		}
	}
	return nil
}

// closePartition emits and deletes the current partition.
func (t *topN) closePartition() error {
	if err := t.emitPartition(); err != nil {
		return err
	}
	t.current.clear()
	return nil
}

// Watermark emits and deletes the partitions whose windows have closed. Over a bounded input it holds back event
// time until the result has been emitted.
func (t *topN) Watermark(now flow.Time) (flow.Time, error) {
	if t.spec.bounded {
		return flow.MinTime, nil
	}
	t.CurrentWatermark = max(t.CurrentWatermark, now)
	if t.Timers == nil {
		return now, nil
	}
	for {
		h, key, _, _, due := t.Timers.Pop(now)
		if !due {
			return now, t.flush()
		}
		t.enter(rows.Key{Hash: h, Key: key})
		if err := t.closePartition(); err != nil {
			return now, err
		}
	}
}

func (t *topN) EndInput(flow.Port) error { return base.EmitAtEnd(t, t.Task, t.emitResult) }

// emitResult emits and deletes all partitions of a bounded input.
func (t *topN) emitResult() error {
	if !t.spec.bounded || t.Stopped {
		return nil
	}
	if err := t.eachPartition(t.closePartition); err != nil {
		return err
	}
	return t.flush()
}

var _ base.Replayer = (*topN)(nil)

// Replay emits the current result of an incremental Top-N again, as insertions.
func (t *topN) Replay() error {
	if err := t.eachPartition(t.emitPartition); err != nil {
		return err
	}
	return t.flush()
}
