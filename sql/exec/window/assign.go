package window

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// windowAssign assigns rows to tumbling, hopping or cumulating windows. It emits a chunk once per window that a row can
// belong to, and these chunks share the input columns.
type windowAssign struct {
	base.Operator[table.Chunk]
	node *logical.TimeWindow
	// sliced makes the operator emit each row once, with its slice instead of a window.
	sliced bool
	// For each row of the current chunk: the start of its step, and for CUMULATE the start of its windows.
	steps, firsts []int64
}

func (w *windowAssign) Inlet(flow.Port) any { return w }

func (w *windowAssign) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		w.Count(c)
		times, rows := &c.Columns[w.node.Column], eval.Selection(c)
		if times.Nulls != nil && slices.ContainsFunc(rows, func(row int32) bool { return times.Nulls[row] }) {
			return nullTimeError(w.node.Place)
		}
		if w.sliced {
			if err := w.Send(w.assignSlices(c)); err != nil {
				return err
			}
			continue
		}
		w.steps = eval.Sized(w.steps, c.Rows)
		eval.RoundDown(times.Integers, rows, w.node.Step, w.steps)
		if w.node.Kind == logical.Cumulate {
			w.firsts = eval.Sized(w.firsts, c.Rows)
			eval.RoundDown(times.Integers, rows, w.node.Size, w.firsts)
		}
		for offset := int64(0); offset < w.node.Size; offset += w.node.Step {
			if err := w.Send(w.assign(c, offset)); err != nil {
				return err
			}
		}
	}
	return nil
}

// nullTimeError reports a row that cannot be assigned to a window.
func nullTimeError(at parse.Place) error {
	return parse.Errorf(at, "", "a row cannot be assigned to a window, because its time is NULL").
		Instead("filter out such rows: TABLE (SELECT … WHERE … IS NOT NULL)")
}

// assign adds the columns of the window that starts offset before each row's step, or for CUMULATE ends offset after it.
func (w *windowAssign) assign(c *table.Chunk, offset int64) table.Chunk {
	n, rows, size := c.Rows, eval.Selection(c), w.node.Size
	all := make([]int64, 3*n)
	from, to, last := all[:n:n], all[n:2*n:2*n], all[2*n:]
	out := table.Chunk{Rows: n, Chosen: c.Chosen, Gone: c.Gone,
		Columns: slices.Concat(c.Columns, []table.Vector{{Integers: from}, {Integers: to}, {Integers: last}})}
	if w.node.Kind == logical.Cumulate {
		out.Chosen = make([]int32, 0, len(rows))
		for _, i := range rows {
			if end := w.steps[i] + offset + w.node.Step; end <= w.firsts[i]+size {
				from[i], to[i], last[i], out.Chosen = w.firsts[i], end, end-1000, append(out.Chosen, i)
			}
		}
		return out
	}
	for _, i := range rows {
		start := w.steps[i] - offset
		from[i], to[i], last[i] = start, start+size, start+size-1000
	}
	if offset+w.node.Step > size { // the size is not a multiple of the step, so only some rows are in this window
		times := c.Columns[w.node.Column].Integers
		out.Chosen = slices.DeleteFunc(append([]int32{}, rows...), func(i int32) bool { return times[i] >= to[i] })
	}
	return out
}

// assignSlices adds the start of each row's slice as all three window columns. If the size is not a multiple of the
// step, windows end within the steps, which then have two slices each. Slices of the greatest common divisor would be
// simpler, but can be arbitrarily short.
func (w *windowAssign) assignSlices(c *table.Chunk) table.Chunk {
	rows := eval.Selection(c)
	times := c.Columns[w.node.Column].Integers
	starts := make([]int64, c.Rows)
	eval.RoundDown(times, rows, w.node.Step, starts)
	if first := w.node.Size % w.node.Step; first > 0 {
		for _, i := range rows {
			if times[i]-starts[i] >= first {
				starts[i] += first
			}
		}
	}
	v := table.Vector{Integers: starts}
	return table.Chunk{Rows: c.Rows, Chosen: c.Chosen, Gone: c.Gone, Columns: slices.Concat(c.Columns, []table.Vector{v, v, v})}
}
