package operator

import (
	"errors"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// BroadcastProcessor is a process function over a keyed stream and a broadcast stream, such as rules, prices or
// settings, which every subtask receives in full. The broadcast data is stored in a [BroadcastState], which the keyed
// side reads. All calls are made on one goroutine; the emitter and the contexts are valid only during the call.
type BroadcastProcessor[K comparable, In, R, Out any] struct {
	// Each handles one record of the keyed stream.
	Each func(c *Keyed[K], v In, out *Emitter[Out])
	// Broadcast handles one record of the broadcast stream. There is no current key, so using keyed state panics. Every
	// subtask is called with every record. Records of one source split arrive in order; the order between splits is
	// undefined.
	Broadcast func(b *Broadcast, v R, out *Emitter[Out])
	// Timer is called when a timer fires. It may be nil if no timers are set.
	Timer func(c *Keyed[K], t Timer, out *Emitter[Out])
	// Close is called once at the end. It may be nil.
	Close func() error
}

func (p BroadcastProcessor[K, In, R, Out]) check() error {
	return errors.Join(given("Each", p.Each != nil), given("Broadcast", p.Broadcast != nil))
}

// Broadcast is the context of a call for a broadcast record. Broadcast state can be modified only with this context,
// because a change made by a single subtask would make the replicas diverge.
type Broadcast struct {
	time, watermark flow.Time
	task            Task
	open            bool
}

// Time returns the event time of the current record, or flow.MinTime if it has none.
func (b *Broadcast) Time() flow.Time { return b.time }

// Watermark returns the operator's current watermark.
func (b *Broadcast) Watermark() flow.Time { return b.watermark }

// Now returns the current processing time.
func (b *Broadcast) Now() flow.Time { return b.task.Now() }

// mustBeOpen panics if b was kept from an earlier call.
func (b *Broadcast) mustBeOpen() {
	if !b.open {
		panic("operator: a broadcast state was modified outside a call of Broadcast, the only place where all subtasks make the same change")
	}
}

// BroadcastConfig configures a process operator with a broadcast input.
type BroadcastConfig[K comparable, In, R, Out any] struct {
	Key Key[In, K] // for port 0; port 1 receives the broadcast stream
	// Make declares states and returns the functions; see [Setup].
	Make func(*Setup[K]) BroadcastProcessor[K, In, R, Out]
	// Declared is what Make declared when the pipeline was built; see [Declare].
	Declared *Declared
}

// NewBroadcast returns an instance of a process function with a broadcast input.
func NewBroadcast[K comparable, In, R, Out any](cfg BroadcastConfig[K, In, R, Out]) Operator {
	p := &broadcaster[K, In, R, Out]{cfg: cfg}
	p.declared = cfg.Declared
	p.keyed = keyedPort[K, In, Out]{hasher: hasher[In, K]{key: cfg.Key}, fn: &p.userfn}
	p.rules.p = p
	return p
}

type broadcaster[K comparable, In, R, Out any] struct {
	userfn[K, Out]
	cfg   BroadcastConfig[K, In, R, Out]
	keyed keyedPort[K, In, Out]
	rules rulesPort[K, In, R, Out]
	// unclaimed are states of an older program, which are carried along.
	unclaimed []checkpoint.OperatorState
}

// rulesPort is the broadcast input.
type rulesPort[K comparable, In, R, Out any] struct {
	p      *broadcaster[K, In, R, Out]
	cursor Cursor
	each   func(b *Broadcast, v R, out *Emitter[Out])
	b      Broadcast
}

func (r *rulesPort[K, In, R, Out]) Receive(b *flow.Batch[R]) error {
	p := r.p
	p.Metrics.RecordsIn.Add(int64(len(b.Values)))
	Enter(&r.cursor, b)
	r.b.open = true
	r.b.watermark = p.key.watermark
	for i, v := range b.Values {
		r.cursor.I = i
		r.b.time = b.Time(i)
		p.at(r.b.time)
		r.each(&r.b, v, &p.emit)
	}
	r.b.open = false
	r.cursor.Leave()
	return p.flush()
}

func (p *broadcaster[K, In, R, Out]) Inlet(port flow.Port) any {
	switch port {
	case 0:
		return &p.keyed
	case 1:
		return &p.rules
	}
	return nil
}

func (p *broadcaster[K, In, R, Out]) Failing() string {
	return failing(&p.keyed.cursor, &p.rules.cursor, &p.note)
}

func (p *broadcaster[K, In, R, Out]) Open(ctx *Context) error {
	p.rules.b.task = ctx.Task
	return p.open(ctx, p, func(s *Setup[K]) {
		s.rules = &p.rules.b
		fn := p.cfg.Make(s)
		p.keyed.each, p.rules.each, p.onTimer, p.onClose = fn.Each, fn.Broadcast, fn.Timer, fn.Close
		s.fail(fn.check())
	})
}

// Keep returns the broadcast states, and what every process function keeps.
func (p *broadcaster[K, In, R, Out]) Keep() ([]checkpoint.OperatorState, error) {
	kept, err := p.userfn.Keep()
	for _, s := range p.setup.broadcast {
		kept = append(kept, s.keep())
	}
	return append(kept, p.unclaimed...), err
}

// Restore gives them back.
func (p *broadcaster[K, In, R, Out]) Restore(kept []checkpoint.OperatorState) error {
	p.unclaimed = nil
next:
	for i, o := range kept {
		if o.Name == watermarkState {
			if err := p.userfn.Restore(kept[i : i+1]); err != nil {
				return err
			}
			continue
		}
		for _, s := range p.setup.broadcast {
			if s.is(o.Name) {
				if err := s.restore(o); err != nil {
					return err
				}
				continue next
			}
		}
		p.unclaimed = append(p.unclaimed, o)
	}
	return nil
}
