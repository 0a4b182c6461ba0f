package statecache

import (
	"errors"
	"fmt"
	"strconv"
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"
)

// questions is the stream of a worker's questions about state, and of their answers, the runner's and ours.
type questions struct {
	grpc.ClientStream
	w       *worker
	answers chan *fnpb.StateResponse
	over    chan struct{} // closed when the runner's half has ended
	err     error         // why; it is set before
	sending sync.Mutex
	mu      struct {
		sync.Mutex
		last  int
		reads map[string]read  // by request: what may be kept of its answer
		told  map[string]*told // by request: who waits for its answer
	}
}

// read is a question that the runner answers to a bundle.
type read struct {
	b  *bundle
	of *fnpb.StateKey_BagUserState
}

// told are changes of a bundle that the runner is told of.
type told struct {
	open int // that it has not confirmed
	err  error
	done chan struct{} // where somebody waits: closed when open is 0
}

func newQuestions(stream grpc.ClientStream, w *worker) *questions {
	// As many answers wait as there are functions that do, at most. The SDK takes them at once.
	q := &questions{ClientStream: stream, w: w, answers: make(chan *fnpb.StateResponse, 64), over: make(chan struct{})}
	q.mu.reads = map[string]read{}
	q.mu.told = map[string]*told{}
	go q.receive() // ends with the stream
	return q
}

// SendMsg answers a question, or hands it on.
func (q *questions) SendMsg(m any) error {
	r, ok := m.(*fnpb.StateRequest)
	if !ok {
		return q.send(m)
	}
	a, b, first := q.w.ask(r, q)
	if a != nil {
		select {
		case q.answers <- a:
		case <-q.over: // who receives hears of it
		}
		return nil
	}
	if len(first) > 0 {
		// They need not be confirmed before r goes: the runner takes them in their order.
		if err := q.tell(first, b.told); err != nil {
			return err
		}
	}
	if b != nil && r.GetGet() != nil && len(r.GetGet().GetContinuationToken()) == 0 {
		q.mu.Lock()
		q.mu.reads[r.GetId()] = read{b, r.GetStateKey().GetBagUserState()}
		q.mu.Unlock()
	}
	return q.send(r)
}

func (q *questions) send(m any) error {
	q.sending.Lock()
	defer q.sending.Unlock()
	return q.ClientStream.SendMsg(m)
}

// RecvMsg gives the next answer.
func (q *questions) RecvMsg(m any) error {
	select {
	case r := <-q.answers:
		to, ok := m.(*fnpb.StateResponse)
		if !ok {
			return fmt.Errorf("statecache: a state response cannot be received into %T", m)
		}
		to.Id = r.GetId()
		to.Error = r.GetError()
		to.Response = r.GetResponse()
		return nil
	case <-q.over:
		return q.err
	}
}

// tell tells the runner of changes.
func (q *questions) tell(changes []*fnpb.StateRequest, t *told) error {
	q.mu.Lock()
	t.open += len(changes)
	for _, r := range changes {
		q.mu.last++
		r.Id = "c" + strconv.Itoa(q.mu.last) // the SDK's begin with r
		q.mu.told[r.Id] = t
	}
	q.mu.Unlock()
	for _, r := range changes {
		if err := q.send(r); err != nil {
			return err
		}
	}
	return nil
}

var errLost = errors.New("the state stream was lost")

// tell tells the runner of the last changes, and waits until it has confirmed them all.
func (b *bundle) tell(changes []*fnpb.StateRequest) error {
	if b.lost {
		return errLost
	}
	if b.told == nil {
		b.told = new(told)
	}
	q, t := b.via, b.told
	if err := q.tell(changes, t); err != nil {
		return err
	}
	done := make(chan struct{})
	q.mu.Lock()
	if t.open == 0 {
		close(done)
	} else {
		t.done = done
	}
	q.mu.Unlock()
	select {
	case <-done:
		return t.err
	case <-q.over:
		return q.err
	}
}

// receive takes the runner's answers until the stream ends.
func (q *questions) receive() {
	for {
		r := new(fnpb.StateResponse)
		if err := q.ClientStream.RecvMsg(r); err != nil {
			q.err = err
			close(q.over)
			return
		}
		if q.took(r) {
			continue
		}
		select {
		case q.answers <- r:
		case <-q.Context().Done(): // nobody receives any more
		}
	}
}

// took looks at an answer of the runner, and reports whether it is one to us.
func (q *questions) took(r *fnpb.StateResponse) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.mu.told[r.GetId()]; t != nil {
		delete(q.mu.told, r.GetId())
		if r.GetError() != "" {
			t.err = errors.New(r.GetError())
		}
		t.open--
		if t.open == 0 && t.done != nil {
			close(t.done)
		}
		return true
	}
	if x, ok := q.mu.reads[r.GetId()]; ok {
		delete(q.mu.reads, r.GetId())
		if r.GetError() == "" && r.GetGet() != nil {
			q.w.read(x.b, x.of, r.GetGet())
		}
	}
	return false
}
