package timeorder

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// sequencer is the operator that runs a [Processor]. The times of its timers are values of the time column.
type sequencer struct {
	base.Operator[table.Chunk]
	base.EventTime
	spec      Spec
	lag       flow.Time // of the time column behind the watermark
	processor Processor
	output    Output

	buffer     *ordered.Multisets // see buffer.go
	partitions *state.Cells[string, struct{}, partition]
	wakes      *state.Timers[string, struct{}]
	expiry     *base.Expiry
	current    partition // without its State

	order       []sortkey.Column
	sortColumns []bool          // for each column, whether it is in the order
	sortValues  *rowenc.Builder // of the current batch
	hashes      []flow.Hash
	peers       []string
	scratch     []byte
}

// partition is the stored state of a partition. The names of its fields are part of the state format.
type partition struct {
	State  []byte    // of the processor
	Latest flow.Time // of its rows
	Wake   flow.Time // the time of its timer in wakes, or NoWake
}

func newSequencer(op *physical.Operator, spec Spec, p Processor) *sequencer {
	in := op.Inputs[0].From
	types := logical.ColumnTypes(in.Columns())
	s := &sequencer{spec: spec, processor: p, sortColumns: make([]bool, len(types)), sortValues: rowenc.NewBuilder(types)}
	s.output = Output{base.NewChangeBuilder(logical.ColumnTypes(op.Columns())), s.Send}
	for _, k := range spec.Keys {
		s.order = append(s.order, sortkey.Column{Index: k.Column, Type: types[k.Column], Descending: k.Descending, NullsFirst: k.NullsFirst})
		s.sortColumns[k.Column] = true
	}
	if spec.Order == logical.EventTime {
		s.lag = flow.Time(in.WatermarkDelay(spec.Keys[0].Column))
	}
	return s
}

func (s *sequencer) Open(ctx *operator.Context) (err error) {
	if err := errors.Join(s.Operator.Open(ctx), s.OpenEventTime(ctx), s.processor.Open(ctx, &s.output)); err != nil {
		return err
	}
	named := func(name string) state.Descriptor { return state.Descriptor{Operator: ctx.Operator, Name: name} }
	if s.buffer, err = ordered.Open(ctx.State, ctx.Operator, "buffer"); err != nil {
		return err
	}
	if s.partitions, err = state.NewCells[string, struct{}, partition](ctx.State, named("partitions")); err != nil {
		return err
	}
	if s.wakes, err = state.NewTimers[string, struct{}](ctx.State, named("wakes")); err != nil {
		return err
	}
	s.scheduleWake()
	s.expiry, err = s.OpenExpiry(s, 0, s)
	return err
}

func (s *sequencer) Inlet(flow.Port) any { return s }

func (s *sequencer) Receive(b *flow.Batch[rowenc.Encoded]) error {
	s.Metrics.RecordsIn.Add(int64(len(b.Values)))
	s.hashes = slices.Grow(s.hashes[:0], len(b.Values))
	hashes := operator.HashesOf(b, base.HashRecords, s.hashes)
	if s.spec.Order != logical.Arrival {
		return s.bufferAll(b.Values, hashes)
	}
	now := s.Task.Now()
	for i, in := range b.Values {
		s.load(hashes[i], in.Key)
		s.expiry.Touch(hashes[i], in.Key, base.WholeKey)
		s.peers = append(s.peers[:0], in.Row)
		if err := s.addPeers(now); err != nil {
			return err
		}
		if err := s.advance(hashes[i], in.Key, now-1); err != nil {
			return err
		}
	}
	s.scheduleWake()
	return s.output.flush()
}

// load makes a partition the current one.
func (s *sequencer) load(h flow.Hash, key string) {
	stored := ""
	s.current = partition{Latest: flow.MinTime, Wake: NoWake}
	if p := s.partitions.Find(h, key, struct{}{}); p != nil {
		stored = s.output.Retain(rowenc.Lent(p.State))
		s.current.Latest = p.Latest
		s.current.Wake = p.Wake
	}
	s.processor.Load(h, key, stored)
}

// addPeers passes s.peers to the processor. Time can step back with the clock, or when a drained job is resumed.
func (s *sequencer) addPeers(time flow.Time) error {
	s.current.Latest = max(s.current.Latest, time)
	return s.processor.Add(s.peers, s.current.Latest)
}

// advance advances the time of the current partition, and stores it. A timer that is too early stays, and is moved when
// it fires.
func (s *sequencer) advance(h flow.Hash, key string, complete flow.Time) error {
	if err := s.processor.Advance(complete); err != nil {
		return err
	}
	var wake flow.Time
	s.scratch, wake = s.processor.Store(s.scratch[:0])
	if old := s.current.Wake; wake < old || old <= complete {
		if old != NoWake {
			s.wakes.Delete(h, key, struct{}{}, old)
		}
		s.current.Wake = wake
		if wake != NoWake {
			s.wakes.Add(h, key, struct{}{}, wake)
		}
	}
	if len(s.scratch) == 0 {
		s.partitions.Delete(h, key, struct{}{})
		s.expiry.Forget(h, key, base.WholeKey)
		return nil
	}
	p, _ := s.partitions.Ref(h, key, struct{}{})
	*p = partition{append(p.State[:0], s.scratch...), s.current.Latest, s.current.Wake}
	return nil
}

// fire processes the buffered rows and the timers up to a time.
func (s *sequencer) fire(complete flow.Time) error {
	for n := 1; ; n++ {
		h, key, _, _, due := s.Timers.Pop(complete)
		if !due {
			h, key, _, _, due = s.wakes.Pop(complete)
		}
		if !due {
			return s.output.flush()
		}
		more, err := s.release(h, key, complete)
		if more || n%64 == 0 {
			s.State.Step() // stay within the memory budget
			err = cmp.Or(err, s.State.Err(), s.Task.Context().Err())
		}
		if err != nil {
			return err
		}
	}
}

// Watermark processes the rows that it has passed. Over a bounded input it holds back event time until the end.
func (s *sequencer) Watermark(t flow.Time) (flow.Time, error) {
	switch {
	case s.spec.Order == logical.NoTimeOrder:
		return flow.MinTime, nil
	case t == flow.MaxTime:
		return t, s.fire(t)
	case s.spec.Order == logical.Arrival:
		return t, nil
	}
	s.CurrentWatermark = max(s.CurrentWatermark, t)
	return t, s.fire(s.CurrentWatermark.Plus(-s.lag))
}

// EndInput processes a bounded input.
func (s *sequencer) EndInput(flow.Port) error {
	if s.spec.Order != logical.NoTimeOrder || s.Stopped {
		return nil
	}
	return base.EmitAtEnd(s, s.Task, func() error { return s.fire(flow.MaxTime) })
}

// ProcessingTime expires state, and fires the timers of an operator in processing time.
func (s *sequencer) ProcessingTime(now flow.Time) error {
	if err := s.Operator.ProcessingTime(now); err != nil {
		return err
	}
	if s.spec.Order != logical.Arrival {
		return s.output.flush()
	}
	defer s.scheduleWake()
	return s.fire(now - 1)
}

func (s *sequencer) scheduleWake() {
	if next, ok := s.wakes.Next(); ok && next < flow.MaxTime && s.spec.Order == logical.Arrival {
		s.Task.WakeAt(s, next+1)
	}
}

var _ base.Expirer = (*sequencer)(nil)

func (s *sequencer) StoredKeys() []base.HashedKey { return base.KeysOf(s.partitions) }

func (*sequencer) EachMember(_ flow.Hash, _ string, f func(string)) { f(base.WholeKey) }

// Expire ends a partition, unless it has rows that wait for the watermark.
func (s *sequencer) Expire(h flow.Hash, key, _ string) error {
	if rows := s.buffer.Of(h, key); !rows.Empty() {
		s.expiry.Touch(h, key, base.WholeKey)
		return nil
	}
	s.load(h, key)
	if err := s.processor.Advance(flow.MaxTime); err != nil {
		return err
	}
	s.processor.Clear()
	return s.advance(h, key, flow.MaxTime)
}
