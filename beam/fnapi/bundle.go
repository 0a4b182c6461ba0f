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

// Sink receives a bundle's output and state requests. Its methods must not block: they hand over to the goroutine that
// owns the bundle. They are called from any goroutine. Calls for one stream are in the order in which the worker sent.
type Sink interface {
	// Output delivers a chunk of a transform's elements. An element may span chunks.
	Output(transform string, c *Chunk)
	// Timers delivers a chunk of the timers of a timer family.
	Timers(transform, family string, c *Chunk)
	// State delivers a state request, to be answered eventually with its Reply method. Requests of a bundle that has
	// ended need no reply.
	State(q *StateCall)
	// Resume signals that SendTo may continue after it has reported backpressure.
	Resume()
	// Spill asks the sink to release its chunks, if necessary by writing them to disk, and may block for that. It is
	// called when nothing has been released for Options.SpillAfter, and the worker's stream is blocked.
	Spill()
	// Done is the last call. Exactly one of r and err is nil, and err is an *Error. If the input is still open, the
	// sender must call Abandon, because the worker may be waiting for more input.
	Done(r *Result, err error)
}

// Result is the outcome of a successful bundle.
type Result struct {
	// Residuals are the remaining work of a bundle that checkpointed itself.
	Residuals []*fnpb.DelayedBundleApplication
	// Finalize asks for a call of Finalize when the output is committed.
	Finalize bool
	// Metrics are the worker's final metrics for the bundle, with short ids resolved.
	Metrics []*pipepb.MonitoringInfo
}

// BundleOptions configure one bundle.
type BundleOptions struct {
	// CacheTokens let the worker reuse state that it has cached.
	CacheTokens []*fnpb.ProcessBundleRequest_CacheToken
}

// Bundle is one execution of a descriptor over some input.
//
// The control and data streams are not ordered relative to each other, so the response may arrive before the last
// output. A bundle therefore succeeds only when both are complete, and its sink has then received all output. A failed
// bundle may have delivered part of its output. Nothing is retried here: the caller decides whether to discard that
// output and run the input again.
type Bundle struct {
	w    *Worker
	d    *Descriptor
	o    BundleOptions
	id   string
	sink Sink

	// These fields belong to the sending goroutine.
	pending   []pending // one for each input
	embedding *outbound // input that may still be embedded in the request; nil once the request is sent
	embedSize int       // bytes in embedding
	closed    bool

	queued   atomic.Int64 // bytes queued for the worker
	waiting  atomic.Bool  // SendTo has reported backpressure
	hasEnded atomic.Bool  // a copy of mu.ended that the sender reads without the lock

	mu struct {
		sync.Mutex
		completion
		calls      int  // sink calls in progress
		ended      bool // the bundle has succeeded or failed
		doneCalled bool // Done has been called, or is being called
		responded  bool // the response has arrived, with or without an error
		result     *Result
		err        error
		output     account // unreleased chunks
		state      account // state requests whose responses have not been sent
	}
}

func embeds(capabilities []string) bool {
	return slices.Contains(capabilities, urn.ProtocolControlRequestElementsEmbedding)
}

// Begin starts a bundle. The worker need not have connected yet. If the worker has ended, Begin returns the reason and
// never calls the sink. The caller must limit the number of concurrent bundles per worker.
func (w *Worker) Begin(d *Descriptor, o BundleOptions, sink Sink) (*Bundle, error) {
	b := &Bundle{w: w, d: d, o: o, sink: sink, pending: make([]pending, len(d.inputs))}
	b.mu.completion = newCompletion(d.outputs)
	w.mu.Lock()
	if err := w.mu.err; err != nil {
		w.mu.Unlock()
		return nil, err
	}
	b.id = w.nextIDLocked()
	w.mu.bundles[b.id] = b
	w.mu.callbacks[b.id] = b.response
	w.mu.descriptors[d.ID()] = d
	w.mu.Unlock()
	if w.embeds {
		b.embedding = new(outbound)
	} else {
		b.request(nil)
	}
	return b, nil
}

// ID returns the bundle's instruction id.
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

// Abandon ends a bundle whose result is no longer needed, for example because its task failed or its job was cancelled.
// The Fn API cannot cancel a bundle, so Abandon closes the input, fails further state requests and drops further
// output. Only the sending goroutine may call it.
func (b *Bundle) Abandon(cause error) {
	if cause == nil {
		cause = ErrClosed
	}
	b.end(nil, b.wrap(cause, false))
	b.abandonInput()
}

// wrap returns an Error for the bundle.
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

func (b *Bundle) ended() bool { return b.hasEnded.Load() }

// enter begins a sink call, and leave ends it. Done is deferred until no call is in progress.
func (b *Bundle) enter() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.ended {
		return false
	}
	b.mu.calls++
	return true
}

func (b *Bundle) leave() {
	b.mu.Lock()
	b.mu.calls--
	b.notifyDoneAndUnlock()
}

// end ends the bundle. Only the first call has an effect.
func (b *Bundle) end(r *Result, err error) {
	b.mu.Lock()
	if !b.mu.ended {
		b.mu.ended = true
		b.mu.result = r
		b.mu.err = err
		b.hasEnded.Store(true)
	}
	b.notifyDoneAndUnlock()
}

func (b *Bundle) notifyDoneAndUnlock() {
	if !b.mu.ended || b.mu.calls > 0 || b.mu.doneCalled {
		b.mu.Unlock()
		return
	}
	b.mu.doneCalled = true
	r := b.mu.result
	err := b.mu.err
	forget := b.mu.responded
	b.mu.Unlock()
	b.waive()
	if forget {
		b.unregister()
	}
	b.sink.Done(r, err)
}

// unregister removes a bundle that has ended and has its response from the worker. An abandoned bundle stays registered
// until the response arrives, because the worker is still busy with it.
func (b *Bundle) unregister() {
	b.w.mu.Lock()
	delete(b.w.mu.bundles, b.id)
	b.w.mu.Unlock()
	select {
	case b.w.bundleEnded <- struct{}{}:
	default:
	}
}
