package exec

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// temporalFilter maintains a comparison between a value of each row and a bound that grows with the clock.
//
// The comparison changes its result once, when the bound reaches the row's threshold. The operator stores each row
// until then. An expiring filter emits the row when it stores it and retracts it at the threshold; a delaying filter
// emits it at the threshold. A retraction is decided by whether its row is stored, never by the clock, so the output
// stays consistent even if the clock of another host is behind after a restart.
//
// Timers are set to thresholds, not to times, because a bound such as date_trunc('month', now()) has no inverse. The
// time at which the earliest timer is due is found by bisection.
type temporalFilter struct {
	base.Operator[table.Chunk]
	node                 *logical.TemporalFilter
	value, unless, bound eval.Program // unless may be nil
	// outlivesInput makes the task wait for the timers after a bounded input has ended.
	outlivesInput, inputEnded bool

	// rows has the multiplicity of each stored row, which is prefixed by its threshold.
	rows   *state.Maps[string, string, int64]
	timers *state.Timers[string, struct{}]
	// reached is the highest value of the bound so far, and scheduled is the threshold that the next wake-up is for.
	reached, scheduled flow.Time

	input  *base.ChangeBuilder
	output *base.ChangeBuilder
	clock  table.Chunk // the input of bound: one row with the time
	hashes []flow.Hash
	buf    []byte
	due    []storedRow
}

type storedRow struct {
	name  string
	count int64
}

const (
	// clockTick is the resolution of wake-ups. It bounds their rate when rows are due continuously.
	clockTick = flow.Time(20 * time.Millisecond / time.Microsecond)
	clockDay  = flow.Time(24 * time.Hour / time.Microsecond)
	// thresholdBytes is the length of the prefix of a stored row.
	thresholdBytes = 8
)

func newTemporalFilter(n *logical.TemporalFilter, boundedInput bool) (f *temporalFilter, err error) {
	types := logical.ColumnTypes(n.Columns())
	f = &temporalFilter{node: n, outlivesInput: boundedInput, reached: flow.MinTime, scheduled: flow.MaxTime,
		input: base.NewChangeBuilder(types), output: base.NewChangeBuilder(types),
		clock: table.Chunk{Rows: 1, Columns: []table.Vector{{Integers: []int64{0}}}}}
	if f.value, err = eval.Compile(n.Value, false); err != nil {
		return nil, err
	}
	if n.Unless != nil {
		if f.unless, err = eval.Compile(n.Unless, false); err != nil {
			return nil, err
		}
	}
	f.bound, err = eval.Compile(logical.ReplaceNow(n.Bound, func(at parse.Place) logical.Expr {
		return &logical.Column{Place: at, Name: "now", DataType: table.Instant.Of()}
	}), false)
	return f, err
}

func (f *temporalFilter) Open(ctx *operator.Context) (err error) {
	if err := f.Operator.Open(ctx); err != nil {
		return err
	}
	f.rows, err = state.NewMaps[string, string, int64](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "pending"})
	if err != nil {
		return err
	}
	f.timers, err = state.NewTimers[string, struct{}](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "thresholds"})
	return err
}

func (f *temporalFilter) Inlet(flow.Port) any { return f }

// boundAt evaluates the bound at a time. ok is false if it is NULL, which it then is at all times.
func (f *temporalFilter) boundAt(now flow.Time) (bound flow.Time, ok bool, err error) {
	f.clock.Columns[0].Integers[0] = int64(now)
	v, err := f.bound(&f.clock, nil)
	if err != nil || v.Null(0) {
		return flow.MinTime, false, err
	}
	return flow.Time(v.Integers[0]), true, nil
}

func (f *temporalFilter) Receive(b *flow.Batch[rowenc.Encoded]) error {
	f.Metrics.RecordsIn.Add(int64(len(b.Values)))
	now := f.Task.Now()
	bound, hasBound, err := f.boundAt(now)
	if err != nil {
		return err
	}
	f.reached = max(f.reached, bound)
	c := f.input.Decode(b.Values)
	var unless *table.Vector
	if f.unless != nil {
		if unless, err = f.unless(&c, nil); err != nil {
			return err
		}
	}
	values, err := f.value(&c, nil)
	if err != nil {
		return err
	}
	f.hashes = f.hashes[:0]
	c.Chosen = make([]int32, 0, c.Rows)
	for i, h := range operator.HashesOf(b, base.HashRecords, f.hashes) {
		passes := unless != nil && unless.Bools[i] && !unless.Null(i)
		if !passes && hasBound && !values.Null(i) {
			passes = f.change(h, &b.Values[i], flow.Time(values.Integers[i]))
		}
		if passes {
			c.Chosen = append(c.Chosen, int32(i))
		}
	}
	if err := f.Send(c); err != nil {
		return err
	}
	return f.scheduleWakeUp(now)
}

// change applies an insertion or a retraction to the state, and reports whether it is to be emitted now.
func (f *temporalFilter) change(h flow.Hash, in *rowenc.Encoded, threshold flow.Time) (emit bool) {
	if f.node.Op == ">=" || f.node.Op == "<" { // The result changes only when the bound exceeds the value.
		threshold = threshold.Plus(1)
	}
	row, sign := rowenc.CutSign(in.Row)
	if sign > 0 && threshold <= f.reached {
		return !f.node.Expires()
	}
	f.buf = append(binary.BigEndian.AppendUint64(f.buf[:0], uint64(threshold)), row...)
	name := rowenc.Lent(f.buf)
	count, _ := f.rows.Get(h, in.Key, name)
	count += sign
	switch {
	case count < 0: // The threshold of the retracted row has been reached.
		return !f.node.Expires()
	case count > 0:
		f.rows.Put(h, in.Key, name, count)
		f.timers.Add(h, in.Key, struct{}{}, threshold)
	default:
		f.rows.Delete(h, in.Key, name)
		empty := true
		f.rows.Each(h, in.Key, func(string, int64) bool { empty = false; return false })
		if empty {
			f.timers.Delete(h, in.Key, struct{}{}, threshold)
		}
	}
	return f.node.Expires()
}

// ProcessingTime retracts or releases the rows whose threshold the bound has reached.
func (f *temporalFilter) ProcessingTime(now flow.Time) error {
	bound, _, err := f.boundAt(now)
	if err != nil {
		return err
	}
	f.reached, f.scheduled = max(f.reached, bound), flow.MaxTime
	for {
		h, key, _, _, due := f.timers.Pop(f.reached)
		if !due {
			break
		}
		if err := f.fire(h, key); err != nil {
			return err
		}
	}
	if err := f.Send(f.output.Take()); err != nil {
		return err
	}
	return f.scheduleWakeUp(now)
}

// fire emits and deletes the rows of a key that are due, a chunk at a time.
func (f *temporalFilter) fire(h flow.Hash, key string) error {
	for more := true; more; {
		f.rows.Each(h, key, func(name string, count int64) bool {
			if flow.Time(binary.BigEndian.Uint64([]byte(name[:thresholdBytes]))) <= f.reached {
				f.due = append(f.due, storedRow{strings.Clone(name), count})
			}
			return len(f.due) < eval.RowsPerChunk
		})
		for _, row := range f.due {
			f.rows.Delete(h, key, row.name)
			if err := f.emit(row, f.node.Expires()); err != nil {
				return err
			}
		}
		more = len(f.due) == eval.RowsPerChunk
		clear(f.due)
		f.due = f.due[:0]
	}
	return nil
}

// emit adds the copies of a stored row to the output.
func (f *temporalFilter) emit(row storedRow, retraction bool) error {
	for range row.count {
		f.output.Read(row.name[thresholdBytes:], 0, len(f.output.Types))
		f.output.EndRow(retraction)
		if f.output.Rows < eval.RowsPerChunk {
			continue
		}
		if err := f.Send(f.output.Take()); err != nil {
			return err
		}
	}
	return nil
}

var _ base.Replayer = (*temporalFilter)(nil)

// Replay emits the stored rows as insertions. They are the current result of an expiring filter that no row bypasses.
func (f *temporalFilter) Replay() (err error) {
	f.rows.EachKey(func(h flow.Hash, key string) bool {
		f.rows.Each(h, key, func(name string, count int64) bool {
			err = f.emit(storedRow{strings.Clone(name), count}, false)
			return err == nil
		})
		return err == nil
	})
	if err != nil {
		return err
	}
	return f.Send(f.output.Take())
}

// scheduleWakeUp requests a wake-up at the first tick at which the earliest timer is due, or at the next midnight (UTC)
// if that is earlier. A bound that adds months is monotonic only within a day.
func (f *temporalFilter) scheduleWakeUp(now flow.Time) error {
	next, ok := f.timers.Next()
	if !ok || next >= f.scheduled {
		return nil
	}
	f.scheduled = next
	early, late := now/clockTick, (now/clockDay+1)*(clockDay/clockTick)
	for late-early > 1 {
		middle := (early + late) / 2
		bound, _, err := f.boundAt(middle * clockTick)
		if err != nil {
			return err
		}
		if max(bound, f.reached) >= next {
			late = middle
		} else {
			early = middle
		}
	}
	f.Task.WakeAt(f, late*clockTick)
	return nil
}

// EndInput notes the end of the input.
func (f *temporalFilter) EndInput(flow.Port) error {
	f.inputEnded = true
	return nil
}

// Plans reports whether rows of a bounded input are still to be retracted or released.
func (f *temporalFilter) Plans() bool {
	if !f.outlivesInput || !f.inputEnded {
		return false
	}
	_, pending := f.timers.Next()
	return pending
}

// Stop lets the task end. The stored rows remain in the job's last checkpoint.
func (f *temporalFilter) Stop() error {
	f.outlivesInput = false
	return nil
}
