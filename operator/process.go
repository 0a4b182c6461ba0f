package operator

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// Processor is a process function: the callbacks for the records of a keyed stream and for the timers that it sets. All
// calls are made on one goroutine; the emitter and the context are valid only during the call.
type Processor[K comparable, In, Out any] struct {
	// Each handles one record. State is scoped to the record's key.
	Each func(c *Keyed[K], v In, out *Emitter[Out])
	// Timer is called when a timer fires. It may be nil if no timers are set.
	Timer func(c *Keyed[K], t Timer, out *Emitter[Out])
	// Close is called once at the end. It may be nil.
	Close func() error
}

func (p Processor[K, In, Out]) check() error { return given("Each", p.Each != nil) }

// Timer is a timer that has fired.
type Timer struct {
	// At is the time it was set for.
	At flow.Time
	// Processing is true for a timer in processing time.
	Processing bool
}

// Keyed is the context of a call: the current key and timestamp. It belongs to the operator and must not be retained.
type Keyed[K comparable] struct {
	state.Current[K]
	time      flow.Time
	watermark flow.Time
	timers    timerService[K]
	task      Task
}

// Time returns the event time of the current record or event-time timer, or flow.MinTime if the record has none. For a
// processing-time timer, it returns the earliest time that is not late for downstream operators.
func (c *Keyed[K]) Time() flow.Time { return c.time }

// Watermark returns the operator's current watermark.
func (c *Keyed[K]) Watermark() flow.Time { return c.watermark }

// Now returns the current processing time.
func (c *Keyed[K]) Now() flow.Time { return c.task.Now() }

// SetTimer sets an event-time timer for the current key, which fires when the watermark reaches at. Timers for the same
// key and time are deduplicated.
//
// When the input has ended, [Keyed.Watermark] is flow.MaxTime and all timers fire, including those set by other timers.
// A timer that always sets the next one must not do so then, or the job never finishes.
func (c *Keyed[K]) SetTimer(at flow.Time) { c.timers.set(c, at, false) }

// SetProcessingTimer sets a processing-time timer for the current key.
func (c *Keyed[K]) SetProcessingTimer(at flow.Time) { c.timers.set(c, at, true) }

// DeleteTimer deletes an event-time timer of the current key.
func (c *Keyed[K]) DeleteTimer(at flow.Time) { c.timers.event.Delete(c.Hash, c.Key, struct{}{}, at) }

// DeleteProcessingTimer deletes a processing-time timer of the current key.
func (c *Keyed[K]) DeleteProcessingTimer(at flow.Time) {
	c.timers.processing.Delete(c.Hash, c.Key, struct{}{}, at)
}

// timerService is the timers of one keyed operator.
type timerService[K comparable] struct {
	event, processing *state.Timers[K, struct{}]
	op                Operator
	heard             bool // there is a function for them
}

func (s *timerService[K]) open(ctx *Context, op Operator) (err error) {
	s.op = op
	if s.event, err = state.NewTimers[K, struct{}](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "timers/event"}); err != nil {
		return err
	}
	s.processing, err = state.NewTimers[K, struct{}](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "timers/processing"})
	return err
}

func (s *timerService[K]) set(c *Keyed[K], at flow.Time, processing bool) {
	if !s.heard {
		panic("operator: a timer was set, but the processor has no function Timer")
	}
	if !processing {
		s.event.Add(c.Hash, c.Key, struct{}{}, at)
		return
	}
	s.processing.Add(c.Hash, c.Key, struct{}{}, at)
	c.task.WakeAt(s.op, at)
}

// fire calls f for the timers due at upTo, each with its key in hand. Timers that
// f sets and that are due as well are fired too.
func (s *timerService[K]) fire(c *Keyed[K], upTo flow.Time, processing bool, f func(Timer)) {
	timers := s.event
	if processing {
		timers = s.processing
	}
	for {
		h, k, _, at, ok := timers.Pop(upTo)
		if !ok {
			break
		}
		c.Hash = h
		c.Key = k
		c.time = at
		if processing {
			c.time = c.watermark.Plus(1)
		}
		f(Timer{At: at, Processing: processing})
	}
	if processing {
		if at, ok := timers.Next(); ok {
			c.task.WakeAt(s.op, at)
		}
	}
}

// ProcessConfig configures a process operator.
type ProcessConfig[K comparable, In, Out any] struct {
	Key Key[In, K]
	// Make declares states and returns the functions; see [Setup].
	Make func(*Setup[K]) Processor[K, In, Out]
	// Declared is what Make declared when the pipeline was built; see [Declare].
	Declared *Declared
}

// Declare calls make once to collect its declarations and to check that no callback is missing.
func Declare[K comparable, P any](make func(*Setup[K]) P) (d *Declared, err error) {
	d = &Declared{}
	if make == nil {
		return d, errors.New("the function that makes the processor is nil")
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the process function panicked while it declared its states: %v (states may only be used in the functions that it returns)", p)
		}
	}()
	s := &Setup[K]{decl: d, cur: &state.Current[K]{}}
	if p, ok := any(make(s)).(interface{ check() error }); ok {
		s.fail(p.check())
	}
	s.fail(CheckKey(reflect.TypeFor[K]())) // timers are kept by key too
	return d, d.err
}

// given is an error if a function of a processor is missing.
func given(name string, is bool) error {
	if is {
		return nil
	}
	return fmt.Errorf("%w: the processor has no function %s", ErrUser, name)
}

// NewProcess returns an instance of a process function.
func NewProcess[K comparable, In, Out any](cfg ProcessConfig[K, In, Out]) Operator {
	p := &process[K, In, Out]{make: cfg.Make}
	p.declared = cfg.Declared
	p.port = keyedPort[K, In, Out]{hasher: hasher[In, K]{key: cfg.Key}, fn: &p.userfn}
	return p
}

type process[K comparable, In, Out any] struct {
	userfn[K, Out]
	make func(*Setup[K]) Processor[K, In, Out]
	port keyedPort[K, In, Out]
}

func (p *process[K, In, Out]) Inlet(flow.Port) any { return &p.port }

func (p *process[K, In, Out]) Failing() string { return failing(&p.port.cursor, &p.note) }

func (p *process[K, In, Out]) Open(ctx *Context) error {
	return p.open(ctx, p, func(s *Setup[K]) {
		fn := p.make(s)
		p.port.each = fn.Each
		p.onTimer = fn.Timer
		p.onClose = fn.Close
		s.fail(fn.check())
	})
}
