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

// WorkerOptions say who a worker is and what it is told.
type WorkerOptions struct {
	// ID is what the worker's calls carry. It is unique among all workers.
	ID string
	// Job and Environment are what errors call them.
	Job, Environment string
	// Provision is what the worker is told when it asks: options, artifacts, token. The
	// endpoints and the runner's capabilities are filled where they are empty.
	Provision *fnpb.ProvisionInfo
	// Artifacts answers the worker's calls for artifacts; without it they are refused.
	Artifacts jobpb.ArtifactRetrievalServiceServer
	// Capabilities are those of the worker's environment.
	Capabilities []string
	// Log gets what the worker logs. It may be called from several goroutines. Nil
	// drops it.
	Log func(LogEntry)
}

// Kinds of streams of a worker.
type kind uint8

const (
	control kind = iota
	data
	state
	logging
	health
	kinds
)

func (k kind) String() string {
	return [...]string{"control", "data", "state", "logging", "status"}[k]
}

// answer is what waits for the response to an instruction: one of the two is nil.
type answer func(*fnpb.InstructionResponse, error)

// Worker is one SDK harness.
type Worker struct {
	s           *Services
	o           WorkerOptions
	embeds      bool
	up          chan struct{} // closed when its control stream is there
	ended       chan struct{} // closed when it has ended
	bundleEnded chan struct{} // has a token when a bundle was forgotten since the last look

	requests *outbox[*fnpb.InstructionRequest]
	elements *outbox[sending]
	replies  *outbox[reply]
	statuses *outbox[*fnpb.WorkerStatusRequest]
	output   *budget
	asking   *budget
	tail     *Tail

	mu struct {
		sync.Mutex
		err         error // set when it has ended
		cut         bool  // bundles ran then
		open        [kinds]bool
		ever        [kinds]bool
		last        uint64 // the number of the last instruction
		answers     map[string]answer
		bundles     map[string]*Bundle
		descriptors map[string]*Descriptor
		shortIDs    map[string]*pipepb.MonitoringInfo
		health      map[string]func(string, error)
	}
}

func newWorker(s *Services, o WorkerOptions) *Worker {
	w := &Worker{
		s: s, o: o,
		embeds:      embeds(o.Capabilities),
		up:          make(chan struct{}),
		ended:       make(chan struct{}),
		bundleEnded: make(chan struct{}, 1),
		requests:    newOutbox(func(*fnpb.InstructionRequest) int64 { return 0 }),
		elements:    newOutbox(func(x sending) int64 { return x.bytes }),
		replies:     newOutbox(func(r reply) int64 { return r.charge }),
		statuses:    newOutbox(func(*fnpb.WorkerStatusRequest) int64 { return 0 }),
		output:      newBudget(s.o.Inbound),
		asking:      newBudget(s.o.Inbound),
		tail:        &Tail{heard: make(chan struct{}, 1)},
	}
	w.mu.answers = make(map[string]answer)
	w.mu.bundles = make(map[string]*Bundle)
	w.mu.descriptors = make(map[string]*Descriptor)
	w.mu.shortIDs = make(map[string]*pipepb.MonitoringInfo)
	w.mu.health = make(map[string]func(string, error))
	return w
}

// ID is the worker's id.
func (w *Worker) ID() string { return w.o.ID }

// Up is closed when the worker has connected.
func (w *Worker) Up() <-chan struct{} { return w.up }

// Over is closed when the worker has ended; Err says why.
func (w *Worker) Over() <-chan struct{} { return w.ended }

// Tail has the last that the worker logged. Who starts the worker adds what its process
// prints.
func (w *Worker) Tail() *Tail { return w.tail }

// Heard has a token when the worker has given a sign of life since the last look: a call, an
// entry of its log, or a line in its tail.
func (w *Worker) Heard() <-chan struct{} { return w.tail.heard }

// Err is why the worker has ended, nil if it has not.
func (w *Worker) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.err
}

// Bundles is how many bundles the worker has to answer, those among them that were
// abandoned.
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

// Settle waits until the worker has answered all bundles that it was given, or has ended, or
// the context does. Whoever ends a worker that is well calls it before: Go's SDK locks itself up
// now and then if its streams end while it closes a bundle, and a worker that shares a process
// with others leaves that behind. It is for one goroutine at a time.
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

// Fail ends the worker for a reason that its owner has: its process has ended, it does
// not answer, it is not needed any more ([ErrClosed]). Its bundles fail. Its streams end,
// which tells an SDK to go.
func (w *Worker) Fail(cause error) { w.fail(cause) }

func (w *Worker) fail(cause error) {
	w.mu.Lock()
	if w.mu.err != nil {
		w.mu.Unlock()
		return
	}
	err := w.wrap(cause)
	w.mu.err = err
	answers := w.mu.answers
	bundles := w.mu.bundles
	statuses := w.mu.health
	w.mu.cut = len(bundles) > 0
	w.mu.answers = nil
	w.mu.bundles = nil
	w.mu.health = nil
	close(w.ended)
	w.mu.Unlock()
	w.s.remove(w)
	w.requests.close()
	w.statuses.close()
	for _, r := range w.replies.close() {
		w.settled(r)
	}
	for _, x := range w.elements.close() {
		x.message.slices.Free()
	}
	for _, b := range bundles {
		b.end(nil, b.wrap(cause, true))
	}
	for _, f := range answers {
		f(nil, err)
	}
	for _, f := range statuses {
		f("", err)
	}
}

// wrap makes the error of a worker as a whole.
func (w *Worker) wrap(cause error) *Error {
	return &Error{Job: w.o.Job, Environment: w.o.Environment, Worker: w.o.ID, Lost: true, Log: w.tail.String(), Cause: cause}
}

// enter claims a stream for the worker that makes the call. Each kind of stream may be
// there once at a time, the control stream once.
func (w *Worker) enter(k kind) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.mu.err != nil:
		return status.Errorf(codes.FailedPrecondition, "fnapi: worker %q has ended: %v", w.o.ID, w.mu.err)
	case w.mu.open[k], k == control && w.mu.ever[k]:
		return status.Errorf(codes.AlreadyExists, "fnapi: worker %q already has a %s stream; a second worker needs another id", w.o.ID, k)
	}
	if k == control {
		close(w.up)
	}
	w.mu.open[k], w.mu.ever[k] = true, true
	return nil
}

// leave ends a stream. What a bundle depends on may not end before the bundle does.
func (w *Worker) leave(k kind, err error) error {
	w.mu.Lock()
	w.mu.open[k] = false
	busy := len(w.mu.bundles) > 0
	ended, cut := w.mu.err != nil, w.mu.cut
	w.mu.Unlock()
	if ended && cut && k == state {
		// Go's SDK takes the good end of this stream for the answer that there is no state, and
		// functions that run would act on it.
		return status.Errorf(codes.Aborted, "fnapi: worker %q was stopped while bundles were running: their state is no longer available", w.o.ID)
	}
	if ended {
		return nil
	}
	switch {
	case k == control && err == nil:
		w.fail(errors.New("the worker has closed its control stream"))
	case k == control, (k == data || k == state) && err != nil:
		w.fail(fmt.Errorf("the %s stream broke: %w", k, err))
	case (k == data || k == state) && busy:
		w.fail(fmt.Errorf("the worker closed its %s stream while a bundle was running", k))
	}
	return err
}

// number makes the id of the next instruction.
func (w *Worker) numberLocked() string {
	w.mu.last++
	return strconv.FormatUint(w.mu.last, 10)
}

// issued reports whether there was an instruction of that id.
func (w *Worker) issuedLocked(id string) bool {
	n, err := strconv.ParseUint(id, 10, 64)
	return err == nil && n > 0 && n <= w.mu.last
}

// ask sends an instruction. The answer is called once, soon if the worker has ended.
func (w *Worker) ask(r *fnpb.InstructionRequest, f answer) {
	w.mu.Lock()
	if err := w.mu.err; err != nil {
		w.mu.Unlock()
		f(nil, err)
		return
	}
	r.InstructionId = w.numberLocked()
	w.mu.answers[r.InstructionId] = f
	w.mu.Unlock()
	w.requests.put(r)
}
