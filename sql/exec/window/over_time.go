package window

import (
	"encoding/binary"
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/exec/timeorder"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// timeOver evaluates window functions over rows that arrive in the order of the window, and emits each row once. If a
// function looks ahead, rows wait until their frames are complete.
type timeOver struct {
	looksAhead bool
	horizon    flow.Time // see [logical.Over.Horizon]; negative if there is none
	frames     []*slidingFrame
	input      *rowenc.Builder
	out        *timeorder.Output
	waiting    *ordered.Multisets // of a position, followed by the row

	// The current partition.
	rows    ordered.Set // of waiting
	latest  position    // its row number is 0 if the partition has no state
	wake    flow.Time
	scratch []byte
}

// position locates a row in its partition, in each of the units of frames.
type position [3]flow.Time

// The units of a position. Rows and peer groups count from 1.
const (
	byRow = iota
	byGroup
	byTime
)

// appendOrdered appends 8 bytes that sort as the number does.
func appendOrdered(b []byte, n flow.Time) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(n)^1<<63)
}

func (p *position) append(b []byte) []byte {
	for _, n := range p {
		b = appendOrdered(b, n)
	}
	return b
}

func (p *position) read(s string) (rest string) {
	for i := range p {
		p[i] = flow.Time(binary.BigEndian.Uint64([]byte(s[:8])) ^ 1<<63)
		s = s[8:]
	}
	return s
}

func frameState(function int) string { return fmt.Sprint("frame ", function) }

func distinctState(function int) string { return fmt.Sprint("distinct ", function) }

func isDistinct(f *logical.WindowFunction) bool { return f.Aggregate != nil && f.Aggregate.Distinct }

func buildTimeOver(b *opgraph.Builder, n *logical.Over) ([]graph.Edge, error) {
	states := ordered.States("waiting")
	for i, f := range n.Functions {
		states = append(states, ordered.States(frameState(i))...)
		if isDistinct(f) {
			states = append(states, ordered.States(distinctState(i))...)
		}
	}
	spec := timeorder.Spec{Place: n.Place, Order: n.Order, Keys: n.Keys}
	return timeorder.Build(b, "time over", spec, func() (timeorder.Processor, error) { return newTimeOver(n), nil }, states...)
}

func newTimeOver(n *logical.Over) *timeOver {
	o := &timeOver{looksAhead: n.LooksAhead(), horizon: -1, input: rowenc.NewBuilder(logical.ColumnTypes(n.Input.Columns()))}
	if horizon, ok := n.Horizon(); ok {
		o.horizon = flow.Time(horizon)
	}
	for i, f := range n.Functions {
		o.frames = append(o.frames, newSlidingFrame(f, len(o.input.Types)+i, o.looksAhead))
	}
	return o
}

func (o *timeOver) Open(ctx *operator.Context, out *timeorder.Output) (err error) {
	o.out = out
	o.waiting, err = ordered.Open(ctx.State, ctx.Operator, "waiting")
	for i := 0; i < len(o.frames) && err == nil; i++ {
		o.frames[i].out = out
		o.frames[i].all, err = ordered.Open(ctx.State, ctx.Operator, frameState(i))
		if err == nil && isDistinct(o.frames[i].function) {
			o.frames[i].allCopies, err = ordered.Open(ctx.State, ctx.Operator, distinctState(i))
		}
	}
	return err
}

func (o *timeOver) Load(h flow.Hash, key, stored string) {
	o.rows = o.waiting.Of(h, key)
	o.latest = (position{})
	if stored != "" {
		stored = o.latest.read(stored)
	}
	for _, f := range o.frames {
		f.entries = f.all.Of(h, key)
		if f.aggregate != nil {
			stored = f.aggregate.load(stored)
		}
		if f.allCopies != nil {
			f.copies = f.allCopies.Of(h, key)
		}
	}
}

func (o *timeOver) Store(b []byte) ([]byte, flow.Time) {
	if o.latest[byRow] == 0 {
		return b, timeorder.NoWake
	}
	b = o.latest.append(b)
	for _, f := range o.frames {
		if f.aggregate != nil {
			b = f.aggregate.store(b)
		}
	}
	return b, o.wake
}

func (o *timeOver) Clear() {
	o.latest = position{}
	for _, f := range o.frames {
		f.entries.Clear()
		if f.allCopies != nil {
			f.copies.Clear()
		}
	}
}

func (o *timeOver) decode(rows ...string) table.Chunk {
	for _, row := range rows {
		o.input.Read(row, 0, len(o.input.Types))
		o.input.Rows++
	}
	return o.input.Lend()
}

func (o *timeOver) Add(peers []string, time flow.Time) error {
	o.latest[byGroup], o.latest[byTime] = o.latest[byGroup]+1, time
	c, at := o.decode(peers...), o.latest
	for i := range peers {
		o.latest[byRow]++
		for _, f := range o.frames {
			if err := f.push(&c, i, o.latest); err != nil {
				return err
			}
		}
	}
	for i, row := range peers {
		at[byRow]++
		if o.looksAhead {
			o.scratch = append(at.append(o.scratch[:0]), row...)
			o.rows.Add(rowenc.Lent(o.scratch), 1)
		} else if err := o.emit(row, &c, i, at); err != nil {
			return err
		}
	}
	return nil
}

// emit emits a row, which is also row i of c, with the results of the functions.
func (o *timeOver) emit(row string, c *table.Chunk, i int, at position) error {
	o.out.Read(row, 0, len(o.input.Types))
	for _, f := range o.frames {
		if err := f.appendResult(c, i, at); err != nil {
			return err
		}
	}
	return o.out.Emit()
}

// Advance emits the rows whose frames are complete, and clears a partition whose rows have left all frames.
func (o *timeOver) Advance(complete flow.Time) error {
	for o.looksAhead && !o.rows.Empty() {
		var at position
		first, ok := o.rows.Select(0)
		if !ok {
			break // an I/O error, which fails the task
		}
		first = o.out.Retain(first)
		row := at.read(first)
		if o.wake = o.completeAt(at); o.wake > complete {
			return nil
		}
		o.rows.Add(first, -1)
		c := o.decode(row)
		if err := o.emit(row, &c, 0, at); err != nil {
			return err
		}
	}
	if o.horizon < 0 {
		o.wake = timeorder.NoWake
	} else if o.wake = o.latest[byTime].Plus(o.horizon); o.wake <= complete {
		o.Clear()
	}
	return nil
}

// completeAt returns the time at which all frames of a row are complete if no further row arrives.
func (o *timeOver) completeAt(at position) flow.Time {
	time := flow.MinTime
	for _, f := range o.frames {
		time = max(time, f.completeAt(at, o.latest))
	}
	return time
}
