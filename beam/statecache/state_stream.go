package statecache

import (
	"errors"
	"fmt"
	"strconv"
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"
)

// stateStream intercepts a worker's state stream, and merges the responses from the cache with those from the runner.
type stateStream struct {
	grpc.ClientStream
	w         *worker
	responses chan *fnpb.StateResponse
	done      chan struct{} // closed when the stream from the runner has ended
	err       error         // the cause; set before done is closed
	sending   sync.Mutex
	mu        struct {
		sync.Mutex
		last   int
		reads  map[string]read       // by request id: reads whose responses may be cached
		writes map[string]*writeBack // by request id: unacknowledged writes
	}
}

// read is a bundle's read request that was forwarded to the runner.
type read struct {
	b  *bundle
	of *fnpb.StateKey_BagUserState
}

// writeBack tracks the state changes of a bundle that were sent to the runner.
type writeBack struct {
	unacked int // the number of unacknowledged requests
	err     error
	done    chan struct{} // set by a waiter; closed when unacked reaches 0
}

func newStateStream(stream grpc.ClientStream, w *worker) *stateStream {
	// Each blocked DoFn has at most one pending response, and the SDK reads responses promptly.
	q := &stateStream{ClientStream: stream, w: w, responses: make(chan *fnpb.StateResponse, 64), done: make(chan struct{})}
	q.mu.reads = map[string]read{}
	q.mu.writes = map[string]*writeBack{}
	go q.receive() // ends with the stream
	return q
}

// SendMsg answers a state request from the cache, or forwards it to the runner.
func (q *stateStream) SendMsg(m any) error {
	r, ok := m.(*fnpb.StateRequest)
	if !ok {
		return q.send(m)
	}
	a, b, first := q.w.serve(r, q)
	if a != nil {
		select {
		case q.responses <- a:
		case <-q.done: // RecvMsg reports the error
		}
		return nil
	}
	if len(first) > 0 {
		// The writes need no acknowledgement before r is sent, because the runner handles requests in order.
		if err := q.sendWrites(first, b.writes); err != nil {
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

func (q *stateStream) send(m any) error {
	q.sending.Lock()
	defer q.sending.Unlock()
	return q.ClientStream.SendMsg(m)
}

// RecvMsg returns the next response.
func (q *stateStream) RecvMsg(m any) error {
	select {
	case r := <-q.responses:
		to, ok := m.(*fnpb.StateResponse)
		if !ok {
			return fmt.Errorf("statecache: a state response cannot be received into %T", m)
		}
		to.Id = r.GetId()
		to.Error = r.GetError()
		to.Response = r.GetResponse()
		return nil
	case <-q.done:
		return q.err
	}
}

// sendWrites sends state changes to the runner.
func (q *stateStream) sendWrites(changes []*fnpb.StateRequest, t *writeBack) error {
	q.mu.Lock()
	t.unacked += len(changes)
	for _, r := range changes {
		q.mu.last++
		r.Id = "c" + strconv.Itoa(q.mu.last) // the SDK's own ids begin with "r"
		q.mu.writes[r.Id] = t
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

// flush sends the remaining changes, and waits until the runner has acknowledged all changes of the bundle.
func (b *bundle) flush(changes []*fnpb.StateRequest) error {
	if b.lost {
		return errLost
	}
	if b.writes == nil {
		b.writes = new(writeBack)
	}
	q, t := b.via, b.writes
	if err := q.sendWrites(changes, t); err != nil {
		return err
	}
	done := make(chan struct{})
	q.mu.Lock()
	if t.unacked == 0 {
		close(done)
	} else {
		t.done = done
	}
	q.mu.Unlock()
	select {
	case <-done:
		return t.err
	case <-q.done:
		return q.err
	}
}

// receive reads the runner's responses until the stream ends.
func (q *stateStream) receive() {
	for {
		r := new(fnpb.StateResponse)
		if err := q.ClientStream.RecvMsg(r); err != nil {
			q.err = err
			close(q.done)
			return
		}
		if q.handleResponse(r) {
			continue
		}
		select {
		case q.responses <- r:
		case <-q.Context().Done(): // the SDK has stopped receiving
		}
	}
}

// handleResponse caches the result of a read, and reports whether r acknowledges one of the cache's own writes.
func (q *stateStream) handleResponse(r *fnpb.StateResponse) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.mu.writes[r.GetId()]; t != nil {
		delete(q.mu.writes, r.GetId())
		if r.GetError() != "" {
			t.err = errors.New(r.GetError())
		}
		t.unacked--
		if t.unacked == 0 && t.done != nil {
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
