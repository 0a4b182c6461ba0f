package fnapi

import (
	"context"
	"io"
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc/metadata"

	"github.com/weirflow/weir/beam/urn"
)

// deaf is a state stream of a worker that asks about its first bundle, and closes the stream
// without having read an answer.
type deaf struct {
	fnpb.BeamFnState_StateServer
	ctx       context.Context
	questions int
	closes    chan struct{} // has a token when the worker may close it
}

func (d *deaf) Context() context.Context { return d.ctx }

func (d *deaf) RecvMsg(m any) error {
	if d.questions == 0 {
		<-d.closes
		return io.EOF
	}
	d.questions--
	m.(*stateRequest).request = &fnpb.StateRequest{Id: "q", InstructionId: "1"}
	return nil
}

func (d *deaf) SendMsg(any) error {
	select {
	case d.closes <- struct{}{}:
	default:
	}
	<-d.ctx.Done()
	return d.ctx.Err()
}

// Answers about a dropped bundle count for the worker itself. Those that are never sent do so no
// more, when the worker ends and when only the stream does.
func TestUnsentAnswers(t *testing.T) {
	for _, c := range []struct {
		name string
		end  func(t *testing.T, s *Services, w *Worker)
	}{
		{"worker", func(_ *testing.T, _ *Services, w *Worker) { w.Fail(ErrClosed) }},
		{"stream", func(t *testing.T, s *Services, w *Worker) {
			ctx, cancel := context.WithCancel(metadata.NewIncomingContext(t.Context(), metadata.Pairs("worker_id", w.ID())))
			defer cancel()
			if err := (&stateService{s: s}).State(&deaf{ctx: ctx, closes: make(chan struct{}, 1)}); err != nil {
				t.Error(err)
			}
			if err := w.Err(); err != nil {
				t.Error(err)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := serve(t, Options{})
			w := add(t, s, WorkerOptions{ID: "w1", Capabilities: []string{urn.ProtocolControlRequestElementsEmbedding}})
			b, sink := begin(t, w, plain(t))
			b.Abandon(nil)
			sink.badly(t)
			asks := &deaf{ctx: t.Context(), questions: 3, closes: make(chan struct{}, 1)}
			asks.closes <- struct{}{}
			if err := w.readStateRequests(asks); err != nil {
				t.Fatal(err)
			}
			if w.stateBudget.used.Load() == 0 {
				t.Error("answers that wait do not count")
			}
			c.end(t, s, w)
			s.Close() // waits for the stream's goroutines
			if n := w.stateBudget.used.Load(); n != 0 {
				t.Errorf("%d bytes are still counted", n)
			}
		})
	}
}
