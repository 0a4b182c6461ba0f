package topn

import (
	"math"
	"math/bits"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// topNSpec configures a [topN].
type topNSpec struct {
	*logical.Rank
	// bounded selects emission at the end of the input.
	bounded bool
	// watermarkKeys, if any, select emission when the watermark closes a partition.
	watermarkKeys []logical.WatermarkKey
	// retracting indicates that the input retracts rows, so a row beyond the limit may enter the result later.
	retracting bool
	// monotonic indicates that each retracted row is replaced by one that sorts earlier, as with a running count in
	// descending order. A row that has been beyond the limit can then only return as a new input row.
	monotonic bool
}

// noLimit is greater than any rank, and leaves headroom for arithmetic.
const noLimit = math.MaxInt64 / 4

// incremental reports whether the operator emits changes of its result as they happen.
func (s *topNSpec) incremental() bool { return !s.bounded && len(s.watermarkKeys) == 0 }

// limit returns the highest rank in the result.
func (s *topNSpec) limit() int64 {
	if s.Limit == 0 {
		return noLimit
	}
	return min(s.Limit, noLimit)
}

// retention returns the highest rank that is stored.
func (s *topNSpec) retention() int64 {
	switch {
	case !s.retracting:
		return s.limit()
	case s.monotonic:
		// A batch may end between a retraction and its replacement. The reserve fills the vacancy until the next batch.
		return min(2*s.limit()+32, noLimit)
	}
	return noLimit
}

// maxUnindexedLimit is the highest limit for which dense ranks are found by skipping from one sort key to the next. It is
// part of the state format.
const maxUnindexedLimit = 16

// indexesPeers reports whether the distinct sort keys are stored too, to find any dense rank in O(log n).
func (s *topNSpec) indexesPeers() bool {
	return s.Name == "dense_rank" && (s.Limit > maxUnindexedLimit || s.Limit == 0 && s.incremental())
}

// states returns the operator's states.
func (s *topNSpec) states() []graph.State {
	states := append([]graph.State{opgraph.ValueState("rows", "[]string")}, ordered.States("ranking")...)
	if s.indexesPeers() {
		states = append(states, ordered.States("peers")...)
	}
	if len(s.watermarkKeys) > 0 {
		states = append(states, opgraph.TimerState)
	}
	return states
}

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
	partitionTypes []table.Type
	order          []sortkey.Column
	sortColumns    []bool          // for each column up to the last one in the order, whether it is in the order
	sortValues     *rowenc.Builder // of the current batch
	output         *base.ChangeBuilder
	pending        []pendingRank

	rows, peers *ordered.Multisets
	legacy      base.Lists // unsorted partitions in checkpoints of earlier releases; each is migrated on first access
	expiry      *base.Expiry

	partitions batchPartitions
	current    ranking
	changes    []rankChange // of the current partition that may affect the result
	scratch    []byte       // entries and search keys of the current partition
	displaced  string       // the least peer key that the changes push beyond the limit
	retracted  []rankedRow  // not yet emitted
	inserted   []rankedRow
}

func newTopN(spec topNSpec) *topN {
	types := logical.ColumnTypes(spec.Input.Columns())
	t := &topN{spec: spec, sortValues: rowenc.NewBuilder(types), output: base.NewChangeBuilder(logical.ColumnTypes(spec.Columns()))}
	t.CurrentWatermark = flow.MinTime
	t.current = ranking{ties: spec.Name != "row_number", dense: spec.Name == "dense_rank", indexed: spec.indexesPeers()}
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
	if t.legacy, err = base.OpenLists(ctx, "rows"); err != nil {
		return err
	}
	if t.rows, err = ordered.Open(ctx.State, ctx.Operator, "ranking"); err != nil {
		return err
	}
	if t.spec.indexesPeers() {
		if t.peers, err = ordered.Open(ctx.State, ctx.Operator, "peers"); err != nil {
			return err
		}
	}
	if len(t.spec.watermarkKeys) > 0 {
		return t.EventTime.OpenEventTime(ctx)
	}
	t.expiry, err = t.OpenExpiry(t, 0, t)
	if t.spec.expiresRows() {
		t.current.expiry = t.expiry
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
	t.rows.Prefetch(t.partitions.hashes)
	for p, first := range t.partitions.first {
		h := t.partitions.hashes[p]
		key := b.Values[first].Key
		if t.Timers != nil && !t.scheduleClose(h, key, first) {
			continue
		}
		t.expiry.Touch(h, key, base.WholeKey)
		t.seek(h, key)
		if err := t.update(b.Values, &sortValues, first); err != nil {
			return err
		}
	}
	if t.current.unmatched && t.ReadsCDC(0) {
		return t.Unmatched(0)
	}
	return t.flush()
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

// seek makes a partition the current one.
func (t *topN) seek(h flow.Hash, key string) {
	t.scratch = t.scratch[:0]
	t.current.rows = t.rows.Of(h, key)
	if t.peers != nil {
		t.current.peers = t.peers.Of(h, key)
	}
	if t.legacy.Len() == 0 {
		return
	}
	rows := t.legacy.Get(h, key)
	if rows == nil {
		return
	}
	decoder := rowenc.NewBuilder(t.sortValues.Types)
	for _, row := range rows {
		decoder.ReadSome(row, t.sortColumns)
		decoder.Rows++
		sortValues := decoder.Lend()
		t.scratch = sortkey.Append(t.scratch[:0], t.order, &sortValues, 0)
		t.current.add(t.finishEntry(0, row), 1)
	}
	t.legacy.Delete(h, key)
	t.truncate()
}

// finishEntry completes the entry whose sort key is at the end of the scratch buffer, from the offset start.
func (t *topN) finishEntry(start int, row string) string {
	t.scratch = sortkey.FinishEntry(t.scratch, len(t.scratch)-start, row)
	return rowenc.Lent(t.scratch[start:])
}

// concat joins two strings in the scratch buffer.
func (t *topN) concat(a, b string) string {
	start := len(t.scratch)
	t.scratch = append(append(t.scratch, a...), b...)
	return rowenc.Lent(t.scratch[start:])
}

// boundary returns a copy of the current partition's peer key at a rank, if the partition has that many.
func (t *topN) boundary(rank int64) (key string, ok bool) {
	if rank == noLimit {
		return "", false
	}
	key, ok = t.current.keyAt(rank)
	return t.concat(key, ""), ok
}

// truncate deletes the rows of the current partition that can no longer enter the result.
func (t *topN) truncate() {
	if key, ok := t.boundary(t.spec.retention()); ok {
		t.current.deleteFrom(t.concat(key, afterPeers))
	}
}

// update applies the rows that a batch has for the current partition.
func (t *topN) update(records []rowenc.Encoded, sortValues *table.Chunk, first int32) error {
	lastStored, stateFull := t.boundary(t.spec.retention())
	lastEmitted, resultFull := lastStored, stateFull
	if t.spec.retracting && t.spec.incremental() {
		lastEmitted, resultFull = t.boundary(t.spec.limit())
	}
	t.changes = t.changes[:0]
	modified := false
	for i := first; i >= 0; i = t.partitions.next[i] {
		start := len(t.scratch)
		row, n := rowenc.CutSign(records[i].Row)
		t.scratch = sortkey.Append(t.scratch, t.order, sortValues, int(i))
		if stateFull && rowenc.Lent(t.scratch[start:]) > lastStored { // the usual case needs no copy of the row
			t.scratch = t.scratch[:start]
			continue
		}
		entry := t.finishEntry(start, row)
		switch key := t.current.peerKey(entry); {
		case stateFull && key > lastStored:
		case !t.spec.incremental() || resultFull && key > lastEmitted:
			t.current.add(entry, n)
			modified = true
		default:
			t.changes = append(t.changes, rankChange{entry, row, n})
			modified = true
			continue
		}
		t.scratch = t.scratch[:start]
	}
	if !modified {
		return nil
	}
	t.displaced = ""
	relevant, err := t.emitChanges(consolidate(t.changes))
	if t.displaced != "" && !t.spec.retracting { // before the insertions, so that the pages do not grow
		t.current.deleteFrom(t.displaced)
	}
	for _, c := range relevant {
		t.current.rows.Expect(c.entry)
	}
	for _, c := range relevant {
		t.current.add(c.entry, c.count)
	}
	clear(t.changes)                                // they reference the batch
	if t.spec.retracting || !t.spec.incremental() { // otherwise the displaced rows were all that had to be deleted
		t.truncate()
	}
	return err
}

// emitPartition emits the result for the rows of one partition.
func (t *topN) emitPartition(rows *ordered.Set) error {
	c := t.current.scan(rows, "", 1, 0)
	limit := t.spec.limit()
	for ; c.Valid() && c.rank <= limit; c.next() {
		first, end := t.current.ranks(c.rank, c.Count(), limit)
		row := t.rowOf(c.Value())
		for rank := first; rank < end; rank++ {
			if err := t.emit(t.current.ranked(row, first, rank), false); err != nil {
				return err
			}
		}
	}
	return nil
}

// rowOf returns the row of a stored entry in a form that the output may reference.
func (t *topN) rowOf(entry string) string {
	_, row := sortkey.SplitEntry(entry)
	return t.output.Retain(row)
}

// emit appends a row to the output.
func (t *topN) emit(r rankedRow, retraction bool) error {
	if t.spec.Unnumbered {
		r.rank = 0 // a row that only moves must remain equal to the one that was emitted
	}
	if t.pending = append(t.pending, pendingRank{r, retraction}); len(t.pending) == eval.RowsPerChunk {
		return t.flush()
	}
	return nil
}

// pendingRank is an output row that has not been decoded yet.
type pendingRank struct {
	rankedRow
	retraction bool
}

// flush sends the output. Rows are decoded only now, so that each column is allocated once, with the exact size.
func (t *topN) flush() error {
	width := len(t.sortValues.Types)
	t.output.Expect(len(t.pending))
	ranks := make([]int64, len(t.pending))
	for i, p := range t.pending {
		t.output.Read(p.row, 0, width)
		t.output.EndRow(p.retraction)
		ranks[i] = p.rank
	}
	t.output.Columns[width].Integers = ranks
	t.pending = slices.Delete(t.pending, 0, len(t.pending))
	return t.Send(t.output.Take())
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
		t.seek(h, key)
		if err := t.emitPartition(&t.current.rows); err != nil {
			return now, err
		}
		t.current.clear()
	}
}

func (t *topN) EndInput(flow.Port) error { return base.EmitAtEnd(t, t.Task, t.emitResult) }

// emitResult emits and deletes all partitions of a bounded input.
func (t *topN) emitResult() error {
	if !t.spec.bounded || t.Stopped {
		return nil
	}
	t.migrateAll()
	if t.peers != nil {
		if err := t.peers.Drain(func(*ordered.Set) error { return nil }); err != nil {
			return err
		}
	}
	if err := t.rows.Drain(t.emitPartition); err != nil {
		return err
	}
	return t.flush()
}

var _ base.Replayer = (*topN)(nil)

// Replay emits the current result of an incremental Top-N again, as insertions.
func (t *topN) Replay() error {
	t.migrateAll()
	if err := t.rows.Each(t.emitPartition); err != nil {
		return err
	}
	return t.flush()
}

// migrateAll migrates the legacy partitions that have not been accessed.
func (t *topN) migrateAll() {
	for _, k := range t.legacy.Keys() {
		t.seek(k.Hash, k.Key)
		t.State.Step() // stay within the memory budget
	}
}

// batchPartitions groups the records of a batch by key, without allocating.
type batchPartitions struct {
	first  []int32     // for each partition, in order of appearance: its first record
	hashes []flow.Hash // for each partition
	next   []int32     // for each record: the next one of its partition, or -1

	last         []int32 // an open-addressing hash table of the partitions' last records, plus 1
	recordHashes []flow.Hash
}

func (p *batchPartitions) group(b *flow.Batch[rowenc.Encoded]) {
	p.recordHashes = slices.Grow(p.recordHashes[:0], len(b.Values))
	hashes := operator.HashesOf(b, base.HashRecords, p.recordHashes)
	p.first, p.hashes, p.next = p.first[:0], p.hashes[:0], eval.Sized(p.next, len(hashes))
	p.last = eval.Sized(p.last, 2<<bits.Len(uint(len(hashes))))
	clear(p.last)
	mask := flow.Hash(len(p.last) - 1)
	for i, h := range hashes {
		slot := h & mask
		for p.last[slot] != 0 && (hashes[p.last[slot]-1] != h || b.Values[p.last[slot]-1].Key != b.Values[i].Key) {
			slot = (slot + 1) & mask
		}
		if last := p.last[slot]; last != 0 {
			p.next[last-1] = int32(i)
		} else {
			p.first, p.hashes = append(p.first, int32(i)), append(p.hashes, h)
		}
		p.last[slot], p.next[i] = int32(i+1), -1
	}
}
