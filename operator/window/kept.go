package window

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// The engines are the same code for all types of keys, records and accumulators: they take
// addresses. What depends on the types is what kept and records say, and the loops over
// records of the windows that most pipelines have; see [receiveAligned] and [receivePaned].

// kept is what is to be known of keys, accumulators and results.
type kept struct {
	*layout.Type      // of an accumulator
	number       bool // an accumulator is a number of 8 bytes, or as plain as one
	fresh        func(acc unsafe.Pointer)
	merge        func(into, from unsafe.Pointer)
	// give sends the result, with the time at, of what has been kept of a key.
	give func(k unsafe.Pointer, w Window, p Pane, at flow.Time, acc unsafe.Pointer)
	// lists says that accumulators are lists: nothing is gained by merging ahead.
	lists bool

	key, acc, member reflect.Type
	// What engines keep of a key, or of a key in a window.
	cell, panes, tally, entry, sessions reflect.Type
}

// new puts an empty accumulator at acc.
func (a *kept) new(acc unsafe.Pointer) {
	switch {
	case a.fresh != nil:
		a.fresh(acc)
	case a.number:
		*(*uint64)(acc) = 0
	default:
		a.Clear(acc, 1)
	}
}

// keptOf describes keys K and accumulators Acc.
func keptOf[K comparable, Acc any](fresh func() Acc, merge func(into, from *Acc)) kept {
	a := kept{Type: layout.Of(reflect.TypeFor[Acc]()), merge: untyped[func(into, from unsafe.Pointer)](&merge),
		key: reflect.TypeFor[K](), acc: reflect.TypeFor[Acc](), member: reflect.TypeFor[member[K]](), cell: reflect.TypeFor[cell[Acc]](),
		panes: reflect.TypeFor[panes[Acc]](), tally: reflect.TypeFor[tally[Acc]](), entry: reflect.TypeFor[entry[Acc]](),
		sessions: reflect.TypeFor[[]session[Acc]]()}
	a.number = a.Pointerless && a.Size == 8
	if fresh != nil {
		a.fresh = func(acc unsafe.Pointer) { *(*Acc)(acc) = fresh() }
	}
	return a
}

// untyped is the function at f as one that takes addresses in the place of pointers: it is called
// alike.
func untyped[F, Typed any](f *Typed) F { return *(*F)(unsafe.Pointer(f)) }

// records is the batch in hand, for engines.
type records interface {
	open(size int)
	outlet() operator.Attacher
	// key is the key of record i, valid until the next call.
	key(i int) unsafe.Pointer
	// add adds record i to an accumulator.
	add(acc unsafe.Pointer, i int)
	// gap is the session gap that record i asks for.
	gap(i int) time.Duration
	// late sends record i to the late outlet.
	late(i int, t flow.Time)
	flush() error
}

// inlet is where records of In come in, whose keys are of K.
type inlet[K comparable, In any] struct {
	c       *core
	of      func(In) K
	hash    operator.HashFunc[In]
	gapOf   func(In) time.Duration
	fold    func(acc unsafe.Pointer, v In)
	receive func(b *flow.Batch[In]) error

	vals    []In
	k       K
	lateOut operator.Output[In]
	emit    operator.Emitter[In]
}

// Receive handles a batch.
func (in *inlet[K, In]) Receive(b *flow.Batch[In]) error {
	in.vals = b.Values
	hashes := b.Hashes
	if len(hashes) != len(b.Values) {
		hashes = in.hash(b.Values, in.c.hashBuf[:0])
		in.c.hashBuf = hashes
	}
	if err := in.c.begin(flow.RowsOf(b), hashes); err != nil {
		return err
	}
	operator.Enter(&in.c.cursor, b)
	if err := in.receive(b); err != nil {
		return err
	}
	in.c.cursor.Leave()
	return in.c.end()
}

func (in *inlet[K, In]) open(size int)                 { in.emit.Bind(&in.lateOut, size) }
func (in *inlet[K, In]) outlet() operator.Attacher     { return &in.lateOut }
func (in *inlet[K, In]) add(acc unsafe.Pointer, i int) { in.fold(acc, in.vals[i]) }
func (in *inlet[K, In]) gap(i int) time.Duration       { return in.gapOf(in.vals[i]) }
func (in *inlet[K, In]) flush() error                  { return in.emit.Flush() }

func (in *inlet[K, In]) key(i int) unsafe.Pointer {
	in.k = in.of(in.vals[i])
	return unsafe.Pointer(&in.k)
}

func (in *inlet[K, In]) late(i int, t flow.Time) {
	if in.lateOut.Attached() {
		in.emit.EmitAt(in.vals[i], t)
	}
}

// results is where results leave, for whoever does not know their type.
type results struct {
	outlet operator.Attacher
	open   func(ctx *operator.Context, size int)
	flush  func() error
}

// resultsOf makes the outlet of results R, and the emitter that leads there.
func resultsOf[R any]() (results, *operator.Emitter[R]) {
	out := &operator.Output[R]{}
	emit := &operator.Emitter[R]{}
	return results{outlet: out, flush: emit.Flush, open: func(ctx *operator.Context, size int) {
		out.Metrics = ctx.Metrics
		emit.Bind(out, size)
	}}, emit
}

// receiveAligned is the loop over the records of tumbling and global windows.
func receiveAligned[K comparable, In, Acc any](o *aligned, in *inlet[K, In], fold func(*Acc, In)) func(*flow.Batch[In]) error {
	return func(b *flow.Batch[In]) error {
		vals := b.Values
		hashes := o.hashes[:len(b.Values)]
		times := o.times[:len(b.Values)]
		for i := range vals {
			o.cursor.I = i
			if t := times[i]; t < o.span.Start || t >= o.span.End {
				if err := o.enter(i, t); err != nil {
					return err
				}
			}
			if o.status != open {
				o.addLate(i)
				continue
			}
			k := in.of(vals[i])
			if o.room != nil {
				acc, fresh := state.NextOf[K, struct{}, Acc](o.room, i, hashes, k, struct{}{})
				if fresh {
					o.new(unsafe.Pointer(acc))
				}
				fold(acc, vals[i])
				continue
			}
			c, fresh := state.NextOf[K, int64, cell[Acc]](o.cells, i, hashes, k, o.j)
			if fresh {
				in.k = k
				o.begun(unsafe.Pointer(c), hashes[i], unsafe.Pointer(&in.k))
			}
			c.Dirty = true
			fold(&c.Acc, vals[i])
		}
		return nil
	}
}

// receivePaned is the loop over the records of sliding and cumulative windows.
func receivePaned[K comparable, In, Acc any](o *paned, in *inlet[K, In], fold func(*Acc, In)) func(*flow.Batch[In]) error {
	return func(b *flow.Batch[In]) error {
		vals := b.Values
		hashes := o.hashes[:len(b.Values)]
		times := o.times[:len(b.Values)]
		for i := range vals {
			o.cursor.I = i
			if t := times[i]; t < o.span.Start || t >= o.span.End {
				if err := o.enter(i, t); err != nil {
					return err
				}
			}
			if o.last <= o.over || o.first > o.last {
				o.pass(i)
				continue
			}
			k := in.of(vals[i])
			s, fresh := state.NextOf[K, struct{}, panes[Acc]](o.cells, i, hashes, k, struct{}{})
			if fresh {
				s.Next = noWindow
			}
			// No window that the pane is in has been complete: nothing is derived from it.
			if n := len(s.Panes) - 1; n >= 0 && s.Panes[n].Number == o.pane && o.first > o.complete {
				fold(&s.Panes[n].Acc, vals[i])
				continue
			}
			in.k = k
			o.add((*panesOf)(unsafe.Pointer(s)), hashes[i], unsafe.Pointer(&in.k), i)
		}
		return nil
	}
}
