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
	m := marshalAnswer(q.Request.GetId(), r)
	more := int64(m.slices.Len()) - overhead // the request's charge covers a short response
	if more > 0 {
		b.mu.Lock()
		if !b.mu.asked.waived {
			b.mu.asked.count(b.w.asking, more)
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
	if err := w.enter(state); err != nil {
		return err
	}
	err = c.s.stream(w,
		func() error { return w.questions(stream) },
		func() error {
			return drain(stream.Context(), w.replies, func(r reply) error {
				err := stream.SendMsg(&r.message.outbound)
				w.settled(r)
				return err
			})
		})
	return w.leave(state, err)
}

// releaseReply releases the budget of a response that has been sent or dropped.
func (w *Worker) settled(r reply) {
	if r.b != nil {
		r.b.discount(&r.b.mu.asked, w.asking, r.charge)
	} else {
		w.asking.release(r.charge)
	}
}

func (w *Worker) questions(stream fnpb.BeamFnState_StateServer) error {
	var q question
	for w.pause(stream.Context(), w.asking, func(b *Bundle) int64 { return b.mu.asked.held }) {
		if err := stream.RecvMsg(&q); err != nil {
			return ended(err)
		}
		id := q.request.GetInstructionId()
		w.mu.Lock()
		b := w.mu.bundles[id]
		issued, over := w.issuedLocked(id), w.mu.err != nil
		w.mu.Unlock()
		switch {
		case over:
			return nil
		case b == nil && !issued:
			return fmt.Errorf("a state request for the unknown instruction %.40q", id)
		case b == nil || !b.ask(&q):
			m := marshalAnswer(q.request.GetId(), &fnpb.StateResponse{Error: errDropped.Error()})
			r := reply{message: m, charge: int64(overhead + m.slices.Len())}
			w.asking.take(r.charge) // a worker may keep sending requests and never read the responses
			if !w.replies.put(r) {
				w.settled(r)
			}
		}
	}
	return nil
}

// deliverState passes a state request to the sink. It returns false if the bundle has ended.
func (b *Bundle) ask(r *question) bool {
	q := &StateCall{Request: r.request, b: b, charge: int64(r.bytes + overhead)}
	b.mu.Lock()
	if b.mu.over {
		b.mu.Unlock()
		return false
	}
	b.mu.calls++
	b.mu.asked.count(b.w.asking, q.charge)
	b.mu.Unlock()
	b.sink.State(q)
	b.leave()
	return true
}
