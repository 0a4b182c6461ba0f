package window

import (
	"cmp"
	"math"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// nonNullRows is the kind of a frame whose offsets count the rows in which the function's argument is not NULL.
const nonNullRows = "non-null rows"

// streamFunction is a function of a [streamOver].
type streamFunction struct {
	// The frame has all rows on which the result depends, also for a function that has no frame in SQL.
	logical.WindowFunction
	aggregate *eval.AggregateFunction // nil for other functions
	// carried indicates that the frame starts with the partition, and that an accumulator of bounded size summarises it.
	// Each row stores that accumulator, up to and including itself, as its carry. A result then depends only on the
	// carry of the last row in its frame. Which functions are carried is part of the state format.
	carried bool
	// nth is the row of the frame whose value a carried function returns, from 1, or 0 for the last.
	nth int64

	// total is the encoded result of a function for which isTotal holds, in the current partition.
	total string
	// carries has the encoded carry before each loaded row, and that of the last.
	carries []string
	// Scratch memory.
	sum     eval.Partial
	result  table.Vector
	encoded []byte
	arena   rowenc.Arena
}

// newStreamFunction describes a function over the rows of an operator.
func newStreamFunction(w *logical.WindowFunction, a *eval.AggregateFunction, input *physical.Operator) *streamFunction {
	f := &streamFunction{WindowFunction: *w, aggregate: a}
	distance, constant := constantDistance(w, input)
	if w.Name == "lag" {
		distance = -distance
	}
	unbounded := logical.FrameBound{Unbounded: true, Column: -1}
	offset := func(n int64) logical.FrameBound { return logical.FrameBound{Offset: n, Column: -1} }
	switch {
	case !w.IsOffset() && w.Frame.From.Unbounded && !isMonotonic(w.Frame.To, input):
		f.Frame.To = unbounded // Such a frame never shrinks, so it depends on those of all earlier rows.
	case a != nil:
		f.carried = w.Frame.From.Unbounded && !a.Distinct && a.UDF == nil && (a.Own == nil || !a.Own.Collects)
	case w.Name == "last_value":
		f.carried = w.Frame.From.Unbounded
	case w.Name == "first_value", w.Name == "nth_value":
		f.carried = w.Frame.From.Unbounded && constant && distance > 0
		f.nth = distance
	case !w.IsOffset() || !constant:
		f.Frame = logical.Frame{Kind: "rows", From: unbounded, To: unbounded}
	case w.IgnoreNulls && distance == -1 && len(w.Args) < 3: // This is the last value before the row.
		f.Frame = logical.Frame{Kind: "rows", From: unbounded, To: offset(-1)}
		f.carried = true
	default:
		f.Frame = logical.Frame{Kind: "rows", From: offset(min(distance, 0)), To: offset(max(distance, 0))}
		if w.IgnoreNulls {
			f.Frame.Kind = nonNullRows
		}
	}
	return f
}

// isTotal reports whether the function is carried, and has one result for the whole partition.
func (f *streamFunction) isTotal() bool { return f.carried && f.Frame.To.Unbounded }

// definitionOf returns the expression that computes a column of an operator, or nil if it is not known.
func definitionOf(o *physical.Operator, column int) logical.Expr {
	for {
		switch n := o.Node.(type) {
		case *logical.Project:
			c, ok := n.Items[column].Expr.(*logical.Column)
			if !ok {
				return n.Items[column].Expr
			}
			column = c.Index
		case *logical.Filter, *logical.Over, *logical.Rank:
			if column >= len(o.Inputs[0].From.Columns()) {
				return nil
			}
		default:
			return nil
		}
		o = o.Inputs[0].From
	}
}

func withoutCast(e logical.Expr) logical.Expr {
	if c, ok := e.(*logical.Call); ok && c.Name == "cast" {
		return c.Args[0]
	}
	return e
}

// constantDistance returns the second argument of a function, whose default is 1, if it is the same for all rows.
func constantDistance(f *logical.WindowFunction, input *physical.Operator) (distance int64, ok bool) {
	if len(f.Args) < 2 {
		return 1, true
	}
	c, ok := withoutCast(definitionOf(input, f.Args[1])).(*logical.Const)
	if !ok || c.Null() || len(c.Value.Integers) == 0 {
		return 0, false
	}
	return min(max(c.Value.Integers[0], -logical.NoBound), logical.NoBound), true
}

// isMonotonic reports whether a frame bound never moves backwards from one row to the next. That of a RANGE frame may,
// if its offset varies, as the lengths of months and of days in a time zone do.
func isMonotonic(b logical.FrameBound, input *physical.Operator) bool {
	if b.Unbounded || b.Column < 0 {
		return true
	}
	sum, ok := withoutCast(definitionOf(input, b.Column)).(*logical.Call)
	if !ok || sum.Name != "+" && sum.Name != "-" || len(sum.Args) != 2 {
		return false
	}
	c, ok := withoutCast(sum.Args[1]).(*logical.Const)
	if !ok || c.Null() {
		return false
	}
	switch c.DataType.Kind.Store() {
	case table.InIntervals:
		return c.Value.Intervals[0].Months == 0
	case table.InFloats:
		return !math.IsInf(c.Value.Floats[0], 0)
	case table.InIntegers, table.InNumbers:
		return true
	}
	return false
}

// carry sets the carries of the rows of a chunk. before is that of the preceding row, or "" if there is none.
func (f *streamFunction) carry(before string, c *table.Chunk) error {
	f.load(before)
	clear(f.carries)
	f.carries = append(f.carries[:0], before)
	for i := range c.Rows {
		if err := f.add(c, i); err != nil {
			return err
		}
		f.encoded = f.sum.Append(f.encoded[:0])
		if rowenc.Lent(f.encoded) != before {
			before = f.arena.Copy(f.encoded)
		}
		f.carries = append(f.carries, before)
	}
	return nil
}

func (f *streamFunction) load(carry string) {
	f.sum = eval.Partial{}
	if carry != "" {
		f.sum.Read(carry)
	}
}

// add adds row i of a chunk to f.sum. It counts rows only as far as the result needs, because a change is propagated
// until the carries are as before.
func (f *streamFunction) add(c *table.Chunk, i int) error {
	if a := f.aggregate; a != nil {
		err := accumulate(a, &f.sum, c, i)
		if a.Own == nil && a.Name != "count" && a.Name != "avg" {
			f.sum.Rows = min(f.sum.Rows, 1)
		}
		return err
	}
	v := &c.Columns[f.Args[0]]
	if f.IgnoreNulls && v.Null(i) || f.nth > 0 && f.sum.Rows == f.nth {
		return nil
	}
	f.sum.Rows = min(f.sum.Rows+1, f.nth)
	if f.sum.Rows == f.nth {
		f.sum.Text = f.arena.Clone(f.encode(v, i))
	}
	return nil
}

// encode returns an encoded result, which is valid until the next call on f.
func (f *streamFunction) encode(v *table.Vector, i int) string {
	f.encoded = rowenc.AppendNullable(f.encoded[:0], f.DataType, v, i)
	return rowenc.Lent(f.encoded)
}

// finish returns the encoded result for a carry. It is valid until the next call on f.
func (f *streamFunction) finish(carry string) (string, error) {
	const null = "\x00"
	f.load(carry)
	if f.aggregate == nil {
		return cmp.Or(f.sum.Text, null), nil
	}
	resetVector(&f.result, f.DataType.Kind.Store(), 1)
	err := f.aggregate.Finish(&f.sum, &f.result, 0)
	return f.encode(&f.result, 0), err
}
