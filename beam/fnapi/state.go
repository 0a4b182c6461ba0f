package fnapi

import (
	"fmt"
	"sync/atomic"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// StateCall is a question of the worker about state or side inputs.
type StateCall struct {
	Request *fnpb.StateRequest
	b       *Bundle
	charge  int64
	replied atomic.Bool
}

// reply is an answer on its way.
type reply struct {
	b       *Bundle // nil where there is none any more
	message *stateReply
	charge  int64
}

// Reply answers, once, from any goroutine. The response may be that of many questions; nobody
// changes it or its data any more. One answer is one message: large state is cut by
// continuation tokens.
func (q *StateCall) Reply(r *fnpb.StateResponse) {
	if q.replied.Swap(true) {
		return
	}
	b := q.b
	m := marshalAnswer(q.Request.GetId(), r)
	more := int64(m.slices.Len()) - overhead // the question has paid for a short one
	if more > 0 {
		b.mu.Lock()
		if !b.mu.asked.waived {
			b.mu.asked.count(b.w.asking, more)
		}
		b.mu.Unlock()
	}
	b.w.replies.put(reply{b, m, q.charge + max(0, more)})
}

// Fail answers with an error, which fails the bundle.
func (q *StateCall) Fail(err error) { q.Reply(&fnpb.StateResponse{Error: err.Error()}) }

type stateService struct {
	fnpb.UnimplementedBeamFnStateServer
	s *Services
}

// State is the stream of questions about state and their answers, of all bundles of a
// worker.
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

// settled releases what an answer holds that was sent, or never will be.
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
			w.asking.take(r.charge) // a worker may ask on and never read
			if !w.replies.put(r) {
				w.settled(r)
			}
		}
	}
	return nil
}

// ask hands a question to the sink. It reports false when the bundle has ended.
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
