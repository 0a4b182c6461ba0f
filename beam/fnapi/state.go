package fnapi

import (
	"fmt"
	"sync/atomic"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// StateCall is a worker's request for user state or a side input.
type StateCall struct {
	Request *fnpb.StateRequest
	b       *Bundle
	charge  int64
	replied atomic.Bool
}

// reply is a queued state response.
type reply struct {
	b       *Bundle // nil if the bundle has ended
	message *stateReply
	charge  int64
}

// Reply sends the response. It may be called from any goroutine, and only the first call has an effect. Several calls
// may share r; neither r nor its data may be modified afterwards. A response is one message, so the caller must page
// large state with continuation tokens.
func (q *StateCall) Reply(r *fnpb.StateResponse) {
	if q.replied.Swap(true) {
		return
	}
	b := q.b
	m := marshalStateResponse(q.Request.GetId(), r)
	more := int64(m.slices.Len()) - overhead // the request's charge covers a short response
	if more > 0 {
		b.mu.Lock()
		if !b.mu.state.waived {
			b.mu.state.charge(b.w.stateBudget, more)
		}
		b.mu.Unlock()
	}
	b.w.replies.put(reply{b, m, q.charge + max(0, more)})
}

// Fail responds with an error, which fails the bundle.
func (q *StateCall) Fail(err error) { q.Reply(&fnpb.StateResponse{Error: err.Error()}) }

type stateService struct {
	fnpb.UnimplementedBeamFnStateServer
	s *Services
}

// State serves the state channel, which multiplexes the state requests and responses of all bundles of a worker.
//
// Requests reach a bundle's sink in the order in which they arrive, so a read sees the writes that were sent before it.
// A request for a bundle that has ended gets an error and never reaches the sink, so an abandoned bundle can neither
// change state nor wait for ever. Requests count against a budget until their responses are sent.
func (c *stateService) State(stream fnpb.BeamFnState_StateServer) error {
	w, err := c.s.caller(stream.Context())
	if err != nil {
		return err
	}
	if err := w.openStream(stateStream); err != nil {
		return err
	}
	err = c.s.stream(w,
		func() error { return w.readStateRequests(stream) },
		func() error {
			return drain(stream.Context(), w.replies, func(r reply) error {
				err := stream.SendMsg(&r.message.outbound)
				w.releaseReply(r)
				return err
			})
		})
	return w.closeStream(stateStream, err)
}

// releaseReply releases the budget of a response that has been sent or dropped.
func (w *Worker) releaseReply(r reply) {
	if r.b != nil {
		r.b.release(&r.b.mu.state, w.stateBudget, r.charge)
	} else {
		w.stateBudget.release(r.charge)
	}
}

func (w *Worker) readStateRequests(stream fnpb.BeamFnState_StateServer) error {
	var q stateRequest
	for w.awaitBudget(stream.Context(), w.stateBudget, func(b *Bundle) int64 { return b.mu.state.held }) {
		if err := stream.RecvMsg(&q); err != nil {
			return recvError(err)
		}
		id := q.request.GetInstructionId()
		w.mu.Lock()
		b := w.mu.bundles[id]
		issued, ended := w.issuedLocked(id), w.mu.err != nil
		w.mu.Unlock()
		switch {
		case ended:
			return nil
		case b == nil && !issued:
			return fmt.Errorf("a state request for the unknown instruction %.40q", id)
		case b == nil || !b.deliverState(&q):
			m := marshalStateResponse(q.request.GetId(), &fnpb.StateResponse{Error: errDropped.Error()})
			r := reply{message: m, charge: int64(overhead + m.slices.Len())}
			w.stateBudget.take(r.charge) // a worker may keep sending requests and never read the responses
			if !w.replies.put(r) {
				w.releaseReply(r)
			}
		}
	}
	return nil
}

// deliverState passes a state request to the sink. It returns false if the bundle has ended.
func (b *Bundle) deliverState(r *stateRequest) bool {
	q := &StateCall{Request: r.request, b: b, charge: int64(r.bytes + overhead)}
	b.mu.Lock()
	if b.mu.ended {
		b.mu.Unlock()
		return false
	}
	b.mu.calls++
	b.mu.state.charge(b.w.stateBudget, q.charge)
	b.mu.Unlock()
	b.sink.State(q)
	b.leave()
	return true
}
