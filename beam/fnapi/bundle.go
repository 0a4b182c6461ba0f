package fnapi

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/urn"
)

// Sink gets what comes from the worker in a bundle. Its methods may not wait: they hand
// over to the goroutine that owns the bundle. They are called from any goroutine; calls for
// the same stream are in the order in which the worker sent.
type Sink interface {
	// Output has a chunk of the elements of a transform. An element may begin in one
	// chunk and end in the next.
	Output(transform string, c *Chunk)
	// Timers has a chunk of the timers of a transform's family.
	Timers(transform, family string, c *Chunk)
	// State has a question, which is answered with its Reply, sooner or later. A bundle
	// that has ended needs no answers.
	State(q *StateCall)
	// Room tells that Send may go on, after it has said to pause.
	Room()
	// Aside asks to release chunks, if need be by writing them to a disk, for which it may wait:
	// nobody took them for Options.Aside, and the worker can't send anything else.
	Aside()
	// Done is the last call. The result is nil if and only if there is an error, which is
	// an *Error. A sender who hears of it before it has closed the input calls Abandon: the
	// worker may be waiting for more.
	Done(r *Result, err error)
}

// Result is what a bundle ends with.
type Result struct {
	// Residuals are what is left to do: the bundle has checkpointed itself.
	Residuals []*fnpb.DelayedBundleApplication
	// Finalize asks for a call of Finalize when the output is committed.
	Finalize bool
	// Metrics are all that the worker reported at the end, each with its name.
	Metrics []*pipepb.MonitoringInfo
}

// BundleOptions are those of one bundle.
type BundleOptions struct {
	// CacheTokens let the worker use again what it has cached of state.
	CacheTokens []*fnpb.ProcessBundleRequest_CacheToken
}

// Bundle is one run of a descriptor's transforms over some input.
type Bundle struct {
	w    *Worker
	d    *Descriptor
	o    BundleOptions
	id   string
	sink Sink

	// The sender's.
	pending []pending // of each input
	early   *outbound // what may yet go with the request; nil when the request was sent
	size    int       // of early
	closed  bool

	queued  atomic.Int64 // bytes that wait for the worker
	waiting atomic.Bool  // Send has said to pause
	gone    atomic.Bool  // it has ended: mu.over, for the sender

	mu struct {
		sync.Mutex
		bundleEnd
		calls     int  // into the sink, that have not returned
		over      bool // it has ended, well or not
		told      bool // Done was called, or is
		responded bool // the worker has answered, well or not
		result    *Result
		err       error
		output    account // chunks that were not released
		asked     account // questions and answers that were not sent
	}
}

func embeds(capabilities []string) bool {
	return slices.Contains(capabilities, urn.ProtocolControlRequestElementsEmbedding)
}

// Begin starts a bundle. If the worker has ended the error says why, and the sink is not
// called; the worker need not be up yet. How many bundles a worker has at a time is the
// caller's to bound.
func (w *Worker) Begin(d *Descriptor, o BundleOptions, sink Sink) (*Bundle, error) {
	b := &Bundle{w: w, d: d, o: o, sink: sink, pending: make([]pending, len(d.inputs))}
	b.mu.bundleEnd = newEnding(d.outputs)
	w.mu.Lock()
	if err := w.mu.err; err != nil {
		w.mu.Unlock()
		return nil, err
	}
	b.id = w.numberLocked()
	w.mu.bundles[b.id] = b
	w.mu.answers[b.id] = b.response
	w.mu.descriptors[d.ID()] = d
	w.mu.Unlock()
	if w.embeds {
		b.early = new(outbound)
	} else {
		b.request(nil)
	}
	return b, nil
}

// ID is the bundle's instruction.
func (b *Bundle) ID() string { return b.id }

func (b *Bundle) request(e *fnpb.Elements) {
	b.w.requests.put(&fnpb.InstructionRequest{
		InstructionId: b.id,
		Request: &fnpb.InstructionRequest_ProcessBundle{ProcessBundle: &fnpb.ProcessBundleRequest{
			ProcessBundleDescriptorId: b.d.ID(),
			CacheTokens:               b.o.CacheTokens,
			Elements:                  e,
		}},
	})
}

// Abandon ends a bundle whose result nobody wants: a failed task, a cancelled job. The
// Fn API can't call one back; the worker is told that the input ends here, its questions
// are answered with errors, and what it sends is dropped. It is the sender's to call.
func (b *Bundle) Abandon(cause error) {
	if cause == nil {
		cause = ErrClosed
	}
	b.end(nil, b.wrap(cause, false))
	b.drop()
}

// wrap makes the error of a bundle.
func (b *Bundle) wrap(cause error, lost bool) *Error {
	var known *Error
	if errors.As(cause, &known) {
		cause = known.Cause
	}
	e := b.w.wrap(cause)
	e.Instruction = b.id
	e.Stage = b.d.Name
	e.Lost = lost
	return e
}

func (b *Bundle) ended() bool { return b.gone.Load() }

// enter begins a call of the sink, leave ends it: Done comes when none is left.
func (b *Bundle) enter() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.over {
		return false
	}
	b.mu.calls++
	return true
}

func (b *Bundle) leave() {
	b.mu.Lock()
	b.mu.calls--
	b.tellAndUnlock()
}

// end ends the bundle, once.
func (b *Bundle) end(r *Result, err error) {
	b.mu.Lock()
	if !b.mu.over {
		b.mu.over = true
		b.mu.result = r
		b.mu.err = err
		b.gone.Store(true)
	}
	b.tellAndUnlock()
}

func (b *Bundle) tellAndUnlock() {
	if !b.mu.over || b.mu.calls > 0 || b.mu.told {
		b.mu.Unlock()
		return
	}
	b.mu.told = true
	r := b.mu.result
	err := b.mu.err
	forget := b.mu.responded
	b.mu.Unlock()
	b.waive()
	if forget {
		b.forget()
	}
	b.sink.Done(r, err)
}

// forget lets go of a bundle that has ended and was answered. An abandoned one stays until
// its answer: it shows what the worker is busy with.
func (b *Bundle) forget() {
	b.w.mu.Lock()
	delete(b.w.mu.bundles, b.id)
	b.w.mu.Unlock()
	select {
	case b.w.bundleEnded <- struct{}{}:
	default:
	}
}
