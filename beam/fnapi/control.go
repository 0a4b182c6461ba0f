package fnapi

import (
	"context"
	"errors"
	"fmt"
	"io"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type controlService struct {
	fnpb.UnimplementedBeamFnControlServer
	s *Services
}

// Control serves the control channel, which carries instructions and their responses. The worker ends when it does.
func (c *controlService) Control(stream fnpb.BeamFnControl_ControlServer) error {
	w, err := c.s.caller(stream.Context())
	if err != nil {
		return err
	}
	if err := w.openStream(controlStream); err != nil {
		return err
	}
	err = c.s.stream(w,
		func() error { return w.readResponses(stream) },
		func() error { return drain(stream.Context(), w.requests, stream.Send) })
	return w.closeStream(controlStream, err)
}

// GetProcessBundleDescriptor returns a descriptor that one of the calling worker's bundles refers to.
func (c *controlService) GetProcessBundleDescriptor(ctx context.Context, r *fnpb.GetProcessBundleDescriptorRequest) (*fnpb.ProcessBundleDescriptor, error) {
	w, err := c.s.caller(ctx)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	d := w.mu.descriptors[r.GetProcessBundleDescriptorId()]
	w.mu.Unlock()
	if d == nil {
		return nil, status.Errorf(codes.NotFound, "fnapi: worker %q was given no descriptor %q", w.o.ID, r.GetProcessBundleDescriptorId())
	}
	return d.proto, nil
}

// drain sends the items of an outbox until the stream's context ends. Every dequeued item is passed to send, even after
// an error, because send releases the item's budget.
func drain[T any](ctx context.Context, o *outbox[T], send func(T) error) error {
	var batch []T
	for {
		select {
		case <-ctx.Done():
			return errStreamEnded
		case <-o.ready:
		}
		clear(batch)
		batch = o.take(batch[:0], flushBytes)
		var failed error
		for _, item := range batch {
			if err := send(item); err != nil && failed == nil {
				failed = fmt.Errorf("send: %w", err)
			}
		}
		if failed != nil {
			return failed
		}
	}
}

// recvError converts a receive error. It returns nil if the worker closed the stream.
func recvError(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return fmt.Errorf("receive: %w", err)
}

// readResponses dispatches each response to its callback.
func (w *Worker) readResponses(stream fnpb.BeamFnControl_ControlServer) error {
	for {
		r, err := stream.Recv()
		if err != nil {
			return recvError(err)
		}
		id := r.GetInstructionId()
		w.mu.Lock()
		f := w.mu.callbacks[id]
		delete(w.mu.callbacks, id)
		issued, ended := w.issuedLocked(id), w.mu.err != nil
		w.mu.Unlock()
		switch {
		case ended:
			return nil
		case f == nil && issued:
			return fmt.Errorf("a second response to instruction %s", id)
		case f == nil:
			return fmt.Errorf("a response to the unknown instruction %.40q", id)
		}
		f(r, nil)
	}
}

// wrongResponse fails the worker because a response does not match the type of its request.
func (w *Worker) wrongResponse(r *fnpb.InstructionResponse, want string) error {
	err := fmt.Errorf("the response to instruction %s is %T, not a response to %s", r.GetInstructionId(), r.GetResponse(), want)
	w.Fail(err)
	return w.wrap(err)
}

// instructionError returns the error in a response, truncated if it is long.
func instructionError(r *fnpb.InstructionResponse) error {
	const limit = 16 << 10
	text := r.GetError()
	if len(text) > limit {
		text = text[:limit] + " …"
	}
	return errors.New(text)
}
