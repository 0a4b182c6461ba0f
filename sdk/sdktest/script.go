package sdktest

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// Script is an input that replays predefined steps. Each step starts when the whole job has processed all effects of
// the previous steps. While a script runs, the job's processing time is frozen, and only [Script.AdvanceTime] advances
// it. A script therefore performs the steps of a [Harness] without a synctest bubble: with [Run], with external sources
// and sinks, or on a cluster, where it resumes after a failure. A job can have only one script. The steps begin when
// the job's other bounded inputs have been read completely.
type Script[T any] struct {
	steps []scripted[T]
	now   flow.Time // the watermark, on the task's goroutine
}

// scripted is a step: records, or a watermark, or how far processing time moves.
type scripted[T any] struct {
	records   flow.Batch[T]
	watermark flow.Time // flow.MinTime: none
	advance   time.Duration
}

// Push adds a step that sends a record with an event time.
func (s *Script[T]) Push(v T, at sdk.Time) *Script[T] {
	var b flow.Batch[T]
	b.Append(v, at)
	return s.add(scripted[T]{records: b, watermark: flow.MinTime})
}

// Add adds a step that sends records without an event time, in one batch.
func (s *Script[T]) Add(vs ...T) *Script[T] {
	return s.add(scripted[T]{records: flow.Batch[T]{Values: append([]T(nil), vs...)}, watermark: flow.MinTime})
}

// Watermark adds a step that advances the watermark to t. See [In.Watermark].
func (s *Script[T]) Watermark(t sdk.Time) *Script[T] {
	return s.add(scripted[T]{watermark: t})
}

// AdvanceTime adds a step that advances processing time by d in one jump. Timers in that interval fire at the new time.
func (s *Script[T]) AdvanceTime(d time.Duration) *Script[T] {
	return s.add(scripted[T]{advance: d, watermark: flow.MinTime})
}

func (s *Script[T]) add(step scripted[T]) *Script[T] {
	s.steps = append(s.steps, step)
	return s
}

// pass moves the watermark, if that is what step i does.
func (s *Script[T]) pass(i int) { s.now = max(s.now, s.steps[i].watermark) }

// Stream adds the input to a pipeline. The name is used in messages.
func (s *Script[T]) Stream(p *sdk.Pipeline, name string) *sdk.Stream[T] {
	return sdk.ReadTimed(p, operator.Source[T](scriptSource[T]{s, name}),
		sdk.CustomWatermarks[T](nil, func() operator.WatermarkGenerator { return scriptTime[T]{s} }), sdk.Name(name), sdk.Parallelism(1))
}

// scriptTime is the script's watermark.
type scriptTime[T any] struct{ s *Script[T] }

func (scriptTime[T]) Observe([]flow.Time)    {}
func (g scriptTime[T]) Watermark() flow.Time { return g.s.now }

type scriptSource[T any] struct {
	s    *Script[T]
	name string
}

func (scriptSource[T]) Info() operator.SourceInfo {
	return operator.SourceInfo{Kind: "script", Assign: operator.AssignSpread, Unbounded: true}
}

func (s scriptSource[T]) Enumerator() (operator.Enumerator, error) { return enumerator{s.name}, nil }

func (s scriptSource[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	s.s.now = flow.MinTime
	return &scriptReader[T]{scriptSource: s, clock: ctx.Now}, nil
}

// scriptReader plays the steps. Behind the last one it lets processing time go.
type scriptReader[T any] struct {
	scriptSource[T]
	clock func() flow.Time
	has   bool
	next  int       // of the steps
	at    flow.Time // processing time, 0 before the first step
	told  bool      // the job knows of at
	freed bool      // time passes again
}

func (r *scriptReader[T]) Add(s operator.Split) error {
	r.has = true
	if len(s.Data) == 0 {
		return nil
	}
	begun, n := binary.Varint(s.Data)
	next, m := binary.Uvarint(s.Data[max(n, 0):])
	if n <= 0 || m <= 0 || next > uint64(len(r.s.steps)) {
		return fmt.Errorf("sdktest: %x is not a valid position in a script of %d steps", s.Data, len(r.s.steps))
	}
	r.at = flow.Time(begun)
	r.next = int(next)
	for i := range r.next {
		r.s.pass(i)
	}
	return nil
}

func (r *scriptReader[T]) Read(into *operator.Records[T], _ int) (operator.Status, error) {
	into.Split = r.name
	switch {
	case !r.has:
		return operator.WaitForWake, nil
	case !r.told:
		r.told = true
		if r.at == 0 {
			r.at = r.clock()
		}
	case r.next < len(r.s.steps):
		s := &r.s.steps[r.next]
		r.next++
		r.at = r.at.Add(s.advance)
		into.Values, into.Times = append(into.Values, s.records.Values...), append(into.Times, s.records.Times...)
		r.s.pass(r.next - 1)
	case !r.freed:
		r.freed = true
		return operator.Settled(0), nil
	default:
		r.has, into.Done = false, true
		return operator.More, nil
	}
	return operator.Settled(r.at), nil
}

func (r *scriptReader[T]) Where() string { return fmt.Sprintf("step %d of script %q", r.next, r.name) }

func (r *scriptReader[T]) Snapshot() ([]operator.Split, error) {
	if !r.has {
		return nil, nil
	}
	s := operator.Split{ID: r.name}
	if r.at != 0 {
		s.Data = binary.AppendUvarint(binary.AppendVarint(nil, int64(r.at)), uint64(r.next))
	}
	return []operator.Split{s}, nil
}

func (*scriptReader[T]) Pause(string, bool) {}
func (*scriptReader[T]) Close() error       { return nil }
