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

// Control is the stream of instructions and their responses. A worker lives as long as
// it does.
func (c *controlService) Control(stream fnpb.BeamFnControl_ControlServer) error {
	w, err := c.s.caller(stream.Context())
	if err != nil {
		return err
	}
	if err := w.enter(control); err != nil {
		return err
	}
	err = c.s.stream(w,
		func() error { return w.responses(stream) },
		func() error { return drain(stream.Context(), w.requests, stream.Send) })
	return w.leave(control, err)
}

// GetProcessBundleDescriptor gives a worker the descriptor that a bundle of its names.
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

// drain sends what is put into an outbox, until the stream's context ends. All that it takes goes
// through send, also after an error: that is where it ceases to count.
func drain[T any](ctx context.Context, o *outbox[T], send func(T) error) error {
	var batch []T
	for {
		select {
		case <-ctx.Done():
			return errOver
		case <-o.full:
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

// ended makes the end of what was received: nil where the worker has closed the stream.
func ended(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return fmt.Errorf("receive: %w", err)
}

// responses hands each response to who waits for it.
func (w *Worker) responses(stream fnpb.BeamFnControl_ControlServer) error {
	for {
		r, err := stream.Recv()
		if err != nil {
			return ended(err)
		}
		id := r.GetInstructionId()
		w.mu.Lock()
		f := w.mu.answers[id]
		delete(w.mu.answers, id)
		issued, over := w.issuedLocked(id), w.mu.err != nil
		w.mu.Unlock()
		switch {
		case over:
			return nil
		case f == nil && issued:
			return fmt.Errorf("a second response to instruction %s", id)
		case f == nil:
			return fmt.Errorf("a response to the unknown instruction %.40q", id)
		}
		f(r, nil)
	}
}

// garbage fails the worker for a response that is not of the kind that was asked for.
func (w *Worker) garbage(r *fnpb.InstructionResponse, want string) error {
	err := fmt.Errorf("the response to instruction %s is %T, not a response to %s", r.GetInstructionId(), r.GetResponse(), want)
	w.fail(err)
	return w.wrap(err)
}

// failed makes the error that a worker answers with.
func failed(r *fnpb.InstructionResponse) error {
	const limit = 16 << 10
	text := r.GetError()
	if len(text) > limit {
		text = text[:limit] + " …"
	}
	return errors.New(text)
}
