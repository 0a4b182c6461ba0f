package exec

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// windows sends a chunk once for each of the windows that its rows may be in: they share its columns.
type windows struct {
	step[table.Chunk]
	of *logical.TimeWindow
	// Of the chunk in hand: when the step of each row begins, and for Cumulate its windows.
	steps, firsts []int64
}

func (w *windows) Inlet(flow.Port) any { return w }

func (w *windows) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		w.count(c)
		times, rows := &c.Columns[w.of.Column], eval.Selection(c)
		if times.Nulls != nil && slices.ContainsFunc(rows, func(row int32) bool { return times.Nulls[row] }) {
			return parse.Errorf(w.of.Place, "", "the time of a row is NULL, which is in no window").Instead("leave such rows out: TABLE (SELECT … WHERE … IS NOT NULL)")
		}
		w.steps = eval.Sized(w.steps, c.Rows)
		if starts(times.Integers, rows, w.of.Step, w.steps); w.of.Kind == logical.Cumulate {
			w.firsts = eval.Sized(w.firsts, c.Rows)
			starts(times.Integers, rows, w.of.Size, w.firsts)
		}
		for by := int64(0); by < w.of.Size; by += w.of.Step {
			if err := w.send(w.with(c, by)); err != nil {
				return err
			}
		}
	}
	return nil
}

// starts finds for the times of some rows the multiples of a length that are last before them, or equal. As a rule that is the one of the row before.
func starts(times []int64, rows []int32, length int64, to []int64) {
	start := int64(0)
	for _, row := range rows {
		if at := times[row]; at < start || uint64(at-start) >= uint64(length) {
			start = eval.FloorDiv(at, length) * length
		}
		to[row] = start
	}
}

// with has the rows with the window that begins so long before their step, or for Cumulate ends so long behind it.
func (w *windows) with(c *table.Chunk, by int64) table.Chunk {
	n, rows, size := c.Rows, eval.Selection(c), w.of.Size
	all := make([]int64, 3*n)
	from, to, last := all[:n:n], all[n:2*n:2*n], all[2*n:]
	out := table.Chunk{Rows: n, Chosen: c.Chosen, Gone: c.Gone,
		Columns: slices.Concat(c.Columns, []table.Vector{{Integers: from}, {Integers: to}, {Integers: last}})}
	if w.of.Kind == logical.Cumulate {
		out.Chosen = make([]int32, 0, len(rows))
		for _, i := range rows {
			if end := w.steps[i] + by + w.of.Step; end <= w.firsts[i]+size {
				from[i], to[i], last[i], out.Chosen = w.firsts[i], end, end-1000, append(out.Chosen, i)
			}
		}
		return out
	}
	for _, i := range rows {
		start := w.steps[i] - by
		from[i], to[i], last[i] = start, start+size, start+size-1000
	}
	if by+w.of.Step > size { // only some rows are in one more
		times := c.Columns[w.of.Column].Integers
		out.Chosen = slices.DeleteFunc(append([]int32{}, rows...), func(i int32) bool { return times[i] >= to[i] })
	}
	return out
}
