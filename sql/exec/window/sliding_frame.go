package window

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/timeorder"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// slidingFrame evaluates one function of a [timeOver]. It stores an entry for each row that the function counts, for as
// long as a later frame can need it. An entry has the row's position in the unit of the frame, its row number, and its
// value or partial aggregate.
type slidingFrame struct {
	function *logical.WindowFunction
	column   int // of the output
	unit     int
	from, to logical.FrameBound

	// aggregate is nil for a function that returns the value of one row: the nth of its frame, from the end if negative.
	aggregate  *slidingAggregate
	nth        int64
	skipsNulls bool

	out     *timeorder.Output
	all     *ordered.Multisets
	entries ordered.Set // of the current partition
	scratch []byte

	// allCopies has the values in the frames of a DISTINCT aggregate, and is otherwise nil.
	allCopies *ordered.Multisets
	copies    ordered.Set
}

// entryKeyBytes is the size of the two numbers with which an entry starts.
const entryKeyBytes = 16

// newSlidingFrame returns the frame of a function. delayed indicates that rows are pushed before earlier ones are emitted.
func newSlidingFrame(w *logical.WindowFunction, column int, delayed bool) *slidingFrame {
	f := &slidingFrame{function: w, column: column, from: w.Frame.From, to: w.Frame.To, nth: w.Distance, skipsNulls: w.IgnoreNulls}
	switch distance, unbounded := max(w.Distance, -w.Distance), (logical.FrameBound{Unbounded: true}); {
	case w.IsOffset() && distance == 0:
		f.from = logical.FrameBound{}
		f.to = logical.FrameBound{}
		f.nth = 1
		f.skipsNulls = false
	case w.IsOffset() && w.LooksAhead():
		f.from = logical.FrameBound{Offset: 1}
		f.to = unbounded
		f.nth = distance
	case w.IsOffset():
		f.from = unbounded
		f.to = logical.FrameBound{Offset: -1}
		f.nth = -distance
	case w.Frame.Kind == "rows":
	case f.from.Column >= 0 || f.to.Column >= 0:
		f.unit = byTime
	default:
		f.unit = byGroup
	}
	if w.Aggregate != nil {
		f.aggregate = newSlidingAggregate(f, delayed)
	} else if w.Name == "last_value" {
		f.nth = -1
	}
	return f
}

// bound returns the string that precedes the entries at an offset from a row. It is valid until the next use of scratch.
func (f *slidingFrame) bound(at position, offset int64) string {
	f.scratch = appendOrdered(f.scratch[:0], at[f.unit].Plus(flow.Time(offset)))
	return rowenc.Lent(f.scratch)
}

// entryKey starts the entry of a row in scratch.
func (f *slidingFrame) entryKey(at position) []byte {
	return appendOrdered(appendOrdered(f.scratch[:0], at[f.unit]), at[byRow])
}

// end returns the number of entries up to the end of a row's frame.
func (f *slidingFrame) end(at position) int64 {
	if f.to.Unbounded {
		return f.entries.Rank("\xff")
	}
	return f.entries.Rank(f.bound(at, f.to.Offset+1))
}

// evict deletes the entries before the start of a row's frame, and returns their number.
func (f *slidingFrame) evict(at position) (n int64) {
	if f.from.Unbounded {
		return 0
	}
	start := f.bound(at, f.from.Offset)
	if n = f.entries.Rank(start); n > 0 {
		f.entries.DeleteBefore(start)
	}
	return n
}

// push adds row i of a chunk to the partition.
func (f *slidingFrame) push(c *table.Chunk, i int, at position) error {
	if f.aggregate != nil {
		return f.aggregate.push(c, i, at)
	}
	v := &c.Columns[f.function.Args[0]]
	if f.skipsNulls && v.Null(i) || f.from.Unbounded && f.nth > 0 && f.entries.Rank("\xff") >= f.nth {
		return nil
	}
	f.scratch = rowenc.AppendNullable(f.entryKey(at), f.function.DataType, v, i)
	f.entries.Add(rowenc.Lent(f.scratch), 1)
	return nil
}

// completeAt returns the time at which the frame of the first waiting row is complete if no further row arrives.
func (f *slidingFrame) completeAt(at, latest position) flow.Time {
	switch last := at[f.unit].Plus(flow.Time(f.to.Offset)); {
	case f.to.Unbounded:
		f.evict(at)
		if f.end(at) < f.nth {
			return flow.MaxTime
		}
	case f.unit == byTime && f.to.Offset > 0:
		return last
	case last > latest[f.unit]:
		return flow.MaxTime
	}
	return flow.MinTime
}

// appendResult appends the function's result for row i of a chunk to the output. Rows must be passed in order.
func (f *slidingFrame) appendResult(c *table.Chunk, i int, at position) error {
	if f.aggregate != nil {
		return f.aggregate.appendResult(c, i, at)
	}
	f.evict(at)
	end, index := f.end(at), f.nth-1
	if f.nth < 0 {
		index = end + f.nth
	}
	switch entry, ok := f.entries.Select(max(index, 0)); {
	case ok && index >= 0 && index < end:
		entry = f.out.Retain(entry)
		f.out.Read(entry[entryKeyBytes:], f.column, 1)
		if f.nth < 0 && index > 0 {
			f.entries.DeleteBefore(entry)
		}
	case len(f.function.Args) > 2: // the default of lag or lead
		f.scratch = rowenc.AppendNullable(f.scratch[:0], f.function.DataType, &c.Columns[f.function.Args[2]], i)
		f.out.Read(f.out.Retain(rowenc.Lent(f.scratch)), f.column, 1)
	default:
		f.out.Nulls(f.column, 1)
	}
	return nil
}
