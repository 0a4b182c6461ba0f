package fnapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// WorkerOptions identify and configure a worker.
type WorkerOptions struct {
	// ID is the worker_id in the worker's calls. It is unique among all workers.
	ID string
	// Job and Environment are names for errors.
	Job, Environment string
	// Provision is the worker's provision info: pipeline options, artifacts and retrieval token. Missing endpoints and
	// runner capabilities are filled in.
	Provision *fnpb.ProvisionInfo
	// Artifacts serves the worker's artifact requests. If it is nil, they are rejected.
	Artifacts jobpb.ArtifactRetrievalServiceServer
	// Capabilities are those of the worker's environment.
	Capabilities []string
	// Log receives the worker's log entries, possibly from several goroutines. If it is nil, they are dropped.
	Log func(LogEntry)
}

// kind is the kind of a worker's gRPC stream.
type kind uint8

const (
	controlStream kind = iota
	dataStream
	stateStream
	loggingStream
	statusStream
	kinds
)

func (k kind) String() string {
	return [...]string{"control", "data", "state", "logging", "status"}[k]
}

// callback receives the response to an instruction. Exactly one of its arguments is nil.
type callback func(*fnpb.InstructionResponse, error)

// Worker is one SDK harness.
//
// A worker ends once and never reconnects: when its control stream closes, when its data or state stream breaks, when
// it violates the protocol, or when its owner calls Fail. All its bundles and pending instructions then complete with
// an error, so no caller waits for a worker that is gone.
type Worker struct {
	s           *Services
	o           WorkerOptions
	embeds      bool
	up          chan struct{} // closed when the control stream has connected
	ended       chan struct{} // closed when the worker has ended
	bundleEnded chan struct{} // signalled when a bundle is unregistered

	requests     *outbox[*fnpb.InstructionRequest]
	elements     *outbox[queuedMessage]
	replies      *outbox[reply]
	statuses     *outbox[*fnpb.WorkerStatusRequest]
	outputBudget *budget
	stateBudget  *budget
	tail         *Tail

	mu struct {
		sync.Mutex
		err             error // set when the worker has ended
		interrupted     bool  // bundles were running when it ended
		open            [kinds]bool
		everOpened      [kinds]bool
		last            uint64 // the number of the last instruction
		callbacks       map[string]callback
		bundles         map[string]*Bundle
		descriptors     map[string]*Descriptor
		shortIDs        map[string]*pipepb.MonitoringInfo
		statusCallbacks map[string]func(string, error)
	}
}

func newWorker(s *Services, o WorkerOptions) *Worker {
	w := &Worker{
		s: s, o: o,
		embeds:       embeds(o.Capabilities),
		up:           make(chan struct{}),
		ended:        make(chan struct{}),
		bundleEnded:  make(chan struct{}, 1),
		requests:     newOutbox(func(*fnpb.InstructionRequest) int64 { return 0 }),
		elements:     newOutbox(func(x queuedMessage) int64 { return x.bytes }),
		replies:      newOutbox(func(r reply) int64 { return r.charge }),
		statuses:     newOutbox(func(*fnpb.WorkerStatusRequest) int64 { return 0 }),
		outputBudget: newBudget(s.o.Inbound),
		stateBudget:  newBudget(s.o.Inbound),
		tail:         &Tail{activity: make(chan struct{}, 1)},
	}
	w.mu.callbacks = make(map[string]callback)
	w.mu.bundles = make(map[string]*Bundle)
	w.mu.descriptors = make(map[string]*Descriptor)
	w.mu.shortIDs = make(map[string]*pipepb.MonitoringInfo)
	w.mu.statusCallbacks = make(map[string]func(string, error))
	return w
}

// ID is the worker's id.
func (w *Worker) ID() string { return w.o.ID }

// Up returns a channel that is closed when the worker has connected.
func (w *Worker) Up() <-chan struct{} { return w.up }

// Done returns a channel that is closed when the worker has ended. Err returns the reason.
func (w *Worker) Done() <-chan struct{} { return w.ended }

// Tail returns the tail of the worker's log. The code that starts the worker adds the output of its process.
func (w *Worker) Tail() *Tail { return w.tail }

// Activity is signalled whenever the worker shows activity: an RPC, a log entry, or a line of output.
func (w *Worker) Activity() <-chan struct{} { return w.tail.activity }

// Err returns the reason why the worker has ended, or nil.
func (w *Worker) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.err
}

// Bundles returns the number of bundles that await the worker's response, and how many of them were abandoned.
func (w *Worker) Bundles() (all, abandoned int) {
	bundles := w.unanswered()
	for _, b := range bundles {
		if b.ended() {
			abandoned++
		}
	}
	return len(bundles), abandoned
}

func (w *Worker) unanswered() []*Bundle {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Values(w.mu.bundles))
}

// Settle waits until the worker has responded to all its bundles, the worker ends, or ctx ends. Call it before stopping
// a healthy worker: the Go SDK sometimes deadlocks if its streams end while it closes a bundle, and a worker that
// shares a process with others then leaks those goroutines. Only one goroutine at a time may call it.
func (w *Worker) Settle(ctx context.Context) {
	for {
		if all, _ := w.Bundles(); all == 0 {
			return
		}
		select {
		case <-w.bundleEnded:
		case <-w.ended:
			return
		case <-ctx.Done():
			return
		}
	}
}

// Fail ends the worker on behalf of its owner: its process has exited, it does not respond, or it is no longer needed
// ([ErrClosed]). Its bundles fail and its streams end, which makes the SDK harness exit.
func (w *Worker) Fail(cause error) {
	w.mu.Lock()
	if w.mu.err != nil {
		w.mu.Unlock()
		return
	}
	err := w.wrap(cause)
	w.mu.err = err
	callbacks := w.mu.callbacks
	bundles := w.mu.bundles
	statuses := w.mu.statusCallbacks
	w.mu.interrupted = len(bundles) > 0
	w.mu.callbacks = nil
	w.mu.bundles = nil
	w.mu.statusCallbacks = nil
	close(w.ended)
	w.mu.Unlock()
	w.s.remove(w)
	w.requests.close()
	w.statuses.close()
	for _, r := range w.replies.close() {
		w.releaseReply(r)
	}
	for _, x := range w.elements.close() {
		x.message.slices.Free()
	}
	for _, b := range bundles {
		b.end(nil, b.wrap(cause, true))
	}
	for _, f := range callbacks {
		f(nil, err)
	}
	for _, f := range statuses {
		f("", err)
	}
}

// wrap returns an Error for the worker as a whole.
func (w *Worker) wrap(cause error) *Error {
	return &Error{Job: w.o.Job, Environment: w.o.Environment, Worker: w.o.ID, Lost: true, Log: w.tail.String(), Cause: cause}
}

// openStream registers a stream of the worker. Only one stream of each kind may be open at a time, and the control
// stream cannot be reopened.
func (w *Worker) openStream(k kind) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.mu.err != nil:
		return status.Errorf(codes.FailedPrecondition, "fnapi: worker %q has ended: %v", w.o.ID, w.mu.err)
	case w.mu.open[k], k == controlStream && w.mu.everOpened[k]:
		return status.Errorf(codes.AlreadyExists, "fnapi: worker %q already has a %s stream; a second worker needs another id", w.o.ID, k)
	}
	if k == controlStream {
		close(w.up)
	}
	w.mu.open[k], w.mu.everOpened[k] = true, true
	return nil
}

// closeStream unregisters a stream. The worker fails if a stream that its bundles depend on ends too early.
func (w *Worker) closeStream(k kind, err error) error {
	w.mu.Lock()
	w.mu.open[k] = false
	busy := len(w.mu.bundles) > 0
	ended, cut := w.mu.err != nil, w.mu.interrupted
	w.mu.Unlock()
	if ended && cut && k == stateStream {
		// The Go SDK interprets a clean end of this stream as empty state, and running DoFns would act on that.
		return status.Errorf(codes.Aborted, "fnapi: worker %q was stopped while bundles were running: their state is no longer available", w.o.ID)
	}
	if ended {
		return nil
	}
	switch {
	case k == controlStream && err == nil:
		w.Fail(errors.New("the worker has closed its control stream"))
	case k == controlStream, (k == dataStream || k == stateStream) && err != nil:
		w.Fail(fmt.Errorf("the %s stream broke: %w", k, err))
	case (k == dataStream || k == stateStream) && busy:
		w.Fail(fmt.Errorf("the worker closed its %s stream while a bundle was running", k))
	}
	return err
}

// nextIDLocked returns the id of the next instruction.
func (w *Worker) nextIDLocked() string {
	w.mu.last++
	return strconv.FormatUint(w.mu.last, 10)
}

// issuedLocked reports whether an instruction with this id was ever issued.
func (w *Worker) issuedLocked(id string) bool {
	n, err := strconv.ParseUint(id, 10, 64)
	return err == nil && n > 0 && n <= w.mu.last
}

// call sends an instruction. f is called exactly once, and immediately if the worker has ended.
func (w *Worker) call(r *fnpb.InstructionRequest, f callback) {
	w.mu.Lock()
	if err := w.mu.err; err != nil {
		w.mu.Unlock()
		f(nil, err)
		return
	}
	r.InstructionId = w.nextIDLocked()
	w.mu.callbacks[r.InstructionId] = f
	w.mu.Unlock()
	w.requests.put(r)
}
