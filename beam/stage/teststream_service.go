package stage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/operator"
)

// eventsMethod is the RPC with which a TestStreamService streams its events, always from the first.
const eventsMethod = "/org.apache.beam.model.interactive.v1.TestStreamService/Events"

// servedEvents supplies events from a TestStreamService, such as that of Python's interactive runner. The RPC starts on
// first use. Only a few events are buffered; flow control holds back the others.
type servedEvents struct {
	t    *testStream
	ctx  context.Context
	end  context.CancelFunc
	wake func()
	once sync.Once
	done sync.WaitGroup

	events chan testEvent // closed after the last event
	err    error          // valid once events is closed
}

func newServedEvents(ctx *operator.ReaderContext, t *testStream) *servedEvents {
	s := &servedEvents{t: t, wake: ctx.Wake, events: make(chan testEvent, 16)}
	s.ctx, s.end = context.WithCancel(ctx.Context)
	return s
}

func (s *servedEvents) next() (e testEvent, over, ok bool, err error) {
	s.once.Do(func() { s.done.Go(s.receive) })
	select {
	case e, more := <-s.events:
		if !more {
			return e, true, s.err == nil, s.err
		}
		return e, false, true, nil
	default:
		return e, false, false, nil
	}
}

func (s *servedEvents) close() {
	s.end()
	s.done.Wait()
}

func (s *servedEvents) receive() {
	defer s.wake()
	defer close(s.events)
	if err := s.stream(); err != nil {
		s.err = fmt.Errorf("events of the test stream service at %s: %w", s.t.service, err)
	}
}

func (s *servedEvents) stream() error {
	conn, err := rpc.Connect(s.t.service, nil)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // All events have arrived, or the error is already known.
	stream, err := conn.NewStream(s.ctx, &grpc.StreamDesc{ServerStreams: true}, eventsMethod, grpc.MaxCallRecvMsgSize(elementBytes))
	if err != nil {
		return err
	}
	if err := stream.SendMsg(s.request()); err != nil {
		return err
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	for {
		e := new(pipepb.TestStreamPayload_Event)
		if err := stream.RecvMsg(e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := s.t.step.Event(e); err != nil {
			return err
		}
		select {
		case s.events <- eventOf(e, s.t.output):
			s.wake()
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
	}
}

// request builds an EventsRequest, for which Beam's Go module has no type. Field 1 lists the output tags.
func (s *servedEvents) request() *emptypb.Empty {
	var b []byte
	for tag := range s.t.step.Tags {
		b = protowire.AppendString(protowire.AppendTag(b, 1, protowire.BytesType), tag)
	}
	m := new(emptypb.Empty)
	m.ProtoReflect().SetUnknown(b)
	return m
}
