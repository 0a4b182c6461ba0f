package join

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state/rows"
	"github.com/weirflow/weir/table"
)

// joinCore is what the streaming joins have in common: it receives the rows of both sides, evaluates the residual
// condition and builds the output. Side 0 is the left input, and side 1 the right.
type joinCore struct {
	base.Operator[table.Chunk]
	base.EventTime
	kind    logical.JoinKind
	types   [2][]table.Type
	output  *base.ChangeBuilder
	pending []pendingPair
	// pendingBytes is the size of the pending rows, each of which may be a copy that was read from a file.
	pendingBytes int

	// An inner join filters its output chunks by the residual condition. The other kinds need its result for each pair.
	filter     eval.ChunkFunc
	residual   eval.Program         // nil if matching keys are sufficient, or if there is a filter
	candidate  *rowenc.Builder      // the pair for which residual is evaluated
	deferred   *base.DeferredErrors // of the residual condition, or nil
	hashes     []flow.Hash
	prefetched []*rows.Table // the tables in whose slice 0 each row looks for its key
}

func newJoinCore(j *logical.Join, residual logical.Expr) joinCore {
	c := joinCore{kind: j.Kind, types: [2][]table.Type{logical.ColumnTypes(j.Left.Columns()), logical.ColumnTypes(j.Right.Columns())},
		output: base.NewChangeBuilder(logical.ColumnTypes(j.Columns()))}
	c.CurrentWatermark = flow.MinTime
	switch {
	case residual == nil:
	case j.Kind == logical.Inner:
		c.filter = eval.Filter(eval.Must(eval.CompilePredicate(residual)))
	default:
		c.residual, c.candidate = eval.Must(eval.Compile(residual, false)), rowenc.NewBuilder(slices.Concat(c.types[0], c.types[1]))
	}
	return c
}

// reportTo makes the join report the pairs for which its residual condition fails, unless report is nil. They do not match.
func (c *joinCore) reportTo(j *logical.Join, report base.FailingRows) {
	if report == nil {
		return
	}
	c.deferred = base.NewDeferredErrors(slices.Concat(j.Left.Columns(), j.Right.Columns()), report)
	if c.filter != nil {
		c.filter = c.deferred.Wrap(c.filter)
	}
}

// Barrier reports the failing pairs, and stores the watermark.
func (c *joinCore) Barrier(b flow.Barrier) ([]byte, error) {
	if err := c.deferred.Settle(b); err != nil {
		return nil, err
	}
	return c.EventTime.Barrier(b)
}

// streamJoinInlet passes the rows of one side to a join.
type streamJoinInlet struct {
	core *joinCore
	side int
	join interface {
		// process handles one encoded row, which may be a retraction.
		process(side int, h flow.Hash, key, row string) error
	}
}

func (in *streamJoinInlet) Receive(b *flow.Batch[rowenc.Encoded]) error {
	c := in.core
	c.Metrics.RecordsIn.Add(int64(len(b.Values)))
	c.hashes = slices.Grow(c.hashes[:0], len(b.Values))
	hashes := operator.HashesOf(b, base.HashRecords, c.hashes)
	if s, ok := in.join.(*streamJoin); ok && s.groupsByKey(in.side, b.Values) {
		return s.insertBatch(in.side, b.Values, hashes)
	}
	for i, h := range hashes {
		if i%rows.PrefetchKeys == 0 && len(c.prefetched) > 0 {
			c.prefetch(b.Values[i:min(i+rows.PrefetchKeys, len(hashes))], hashes[i:])
		}
		if err := in.join.process(in.side, h, b.Values[i].Key, b.Values[i].Row); err != nil {
			return err
		}
	}
	return c.flush()
}

func (c *joinCore) prefetch(records []rowenc.Encoded, hashes []flow.Hash) {
	var keys [rows.PrefetchKeys]rows.Key
	for i := range records {
		keys[i] = rows.Key{Hash: hashes[i], Key: records[i].Key}
	}
	c.prefetchKeys(keys[:len(records)])
}

func (c *joinCore) prefetchKeys(keys []rows.Key) {
	for _, t := range c.prefetched {
		t.Prefetch(keys)
	}
}

// pendingPair is an output row that has not been decoded yet.
type pendingPair struct {
	left, right string
	retraction  bool
}

// flush sends the output. Rows are decoded only now, so that each column is allocated once, with the exact size.
func (c *joinCore) flush() error {
	if err := c.State.Err(); err != nil { // A row that could not be read would be emitted as NULLs.
		return err
	}
	c.output.Expect(len(c.pending))
	for _, p := range c.pending {
		c.appendSide(p.left, 0, len(c.types[0]))
		if !c.filtering() {
			c.appendSide(p.right, len(c.types[0]), len(c.types[1]))
		}
		c.output.EndRow(p.retraction)
	}
	c.pending = slices.Delete(c.pending, 0, len(c.pending))
	c.pendingBytes = 0
	chunk := c.output.Take()
	if c.filter == nil || chunk.Rows == 0 {
		return c.Send(chunk)
	}
	passed, err := c.filter(&chunk)
	if err != nil || passed.Len() == 0 {
		return err
	}
	return c.Send(passed)
}

// preserved reports whether the rows of a side are in the result if they have no match.
func (c *joinCore) preserved(side int) bool { return emitsAlone(c.kind, side, false) }

// filtering reports whether the join only filters its left side, as a semi or anti join does.
func (c *joinCore) filtering() bool { return c.kind == logical.Semi || c.kind == logical.Anti }

// leftRight puts a row of the given side and a row of the other side into the order of the output.
func leftRight(side int, row, other string) (left, right string) {
	if side == 0 {
		return row, other
	}
	return other, row
}

// matches reports whether a row and one of the other side satisfy the residual condition, or are left to the filter.
// copies is the number of such pairs that begin to exist, or 0 if an error cannot be deferred.
func (c *joinCore) matches(side int, row, other string, copies int64) (bool, error) {
	if c.residual == nil {
		return true, nil
	}
	if (row == noRow || other == noRow) && c.State.Err() != nil {
		return false, c.State.Err()
	}
	left, right := leftRight(side, row, other)
	c.candidate.Read(left, 0, len(c.types[0]))
	c.candidate.Read(right, len(c.types[0]), len(c.types[1]))
	c.candidate.Rows++
	chunk := c.candidate.Lend()
	v, err := c.residual(&chunk, nil)
	if err != nil && copies != 0 {
		return false, c.deferred.Defer(err, &chunk, 0, copies)
	}
	return err == nil && v.Bools[0] && !v.Null(0), err
}

// noRow stands for the missing side of an unmatched row.
const noRow = ""

// emit inserts n copies of a joined row, or retracts -n copies. The output references the bytes of both rows: see
// [base.ChangeBuilder.Retain].
func (c *joinCore) emit(side int, row, other string, n int64) error {
	left, right := leftRight(side, row, other)
	for range max(n, -n) {
		opensUpdate := n < 0 && (len(c.pending) == 0 || !c.pending[len(c.pending)-1].retraction)
		c.pending = append(c.pending, pendingPair{left, right, n < 0})
		c.pendingBytes += len(left) + len(right)
		if base.ChunkFull(len(c.pending), c.pendingBytes, opensUpdate) {
			if err := c.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *joinCore) appendSide(row string, column, width int) {
	if row == noRow {
		c.output.Nulls(column, width)
	} else {
		c.output.Read(row, column, width)
	}
}

// fireTimers calls fire for the key of each timer up to the watermark, and sends the output.
func (c *joinCore) fireTimers(watermark flow.Time, fire func(h flow.Hash, key string, at flow.Time) error) error {
	for {
		h, key, _, at, due := c.Timers.Pop(watermark)
		if !due {
			return c.flush()
		}
		if err := fire(h, key, at); err != nil {
			return err
		}
	}
}
