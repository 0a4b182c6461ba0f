package artifact

import (
	"context"
	"errors"
	"io"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type stagingService struct {
	jobpb.UnimplementedArtifactStagingServiceServer
	s *Service
}

// ReverseArtifactRetrievalService requests a pipeline's dependencies from its client. It succeeds when all are stored.
func (v *stagingService) ReverseArtifactRetrievalService(stream jobpb.ArtifactStagingService_ReverseArtifactRetrievalServiceServer) error {
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	defer context.AfterFunc(v.s.ctx, func() { cancel(statusErrorf(codes.Unavailable, "%v", ErrClosed)) })()
	c, err := v.s.openStream(ctx, stream)
	if err != nil {
		return err
	}
	defer v.s.closeStream(c)
	first, err := c.receive(ctx)
	if err != nil {
		return err
	}
	ss, err := v.s.acquire(ctx, first.GetStagingToken(), cancel)
	if err != nil {
		return err
	}
	defer func() { <-ss.turn }()
	return v.s.stage(ctx, c, ss)
}

// openStream starts the receiving and sending goroutines of a stream, so that its handler can select on the client, a
// timeout and cancellation. They exit after the handler has returned.
func (s *Service) openStream(ctx context.Context, stream jobpb.ArtifactStagingService_ReverseArtifactRetrievalServiceServer) (*clientStream, error) {
	in := make(chan received)
	out := make(chan *jobpb.ArtifactRequestWrapper)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil, statusErrorf(codes.Unavailable, "%v", ErrClosed)
	}
	if s.mu.streams >= s.o.Streams {
		return nil, statusErrorf(codes.ResourceExhausted, "artifact: %d clients are staging: try again", s.mu.streams)
	}
	s.mu.streams++
	s.wg.Go(func() {
		for {
			m, err := stream.Recv()
			select {
			case in <- received{m, err}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	})
	s.wg.Go(func() {
		for {
			select {
			case m := <-out:
				// Recv reports the error too.
				if stream.Send(m) != nil {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return &clientStream{in: in, out: out, stall: s.o.Stall, timer: time.NewTimer(s.o.Stall)}, nil
}

// closeStream releases the resources of a stream.
func (s *Service) closeStream(c *clientStream) {
	c.timer.Stop()
	s.mu.Lock()
	s.mu.streams--
	s.mu.Unlock()
}

type received struct {
	m   *jobpb.ArtifactResponseWrapper
	err error
}

// clientStream is a staging stream with a stall timeout.
type clientStream struct {
	in    <-chan received
	out   chan<- *jobpb.ArtifactRequestWrapper
	stall time.Duration
	timer *time.Timer
}

// progress restarts the stall timeout.
func (c *clientStream) progress() { c.timer.Reset(c.stall) }

func (c *clientStream) stalled() error {
	return statusErrorf(codes.DeadlineExceeded, "the client did not send the requested data within %v", c.stall)
}

func (c *clientStream) receive(ctx context.Context) (*jobpb.ArtifactResponseWrapper, error) {
	select {
	case r := <-c.in:
		if errors.Is(r.err, io.EOF) {
			return nil, statusErrorf(codes.Aborted, "the client closed its stream before staging was complete")
		}
		return r.m, r.err
	case <-c.timer.C:
		return nil, c.stalled()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// request sends a request and restarts the stall timeout.
func (c *clientStream) request(ctx context.Context, m *jobpb.ArtifactRequestWrapper) error {
	c.progress()
	select {
	case c.out <- m:
		return nil
	case r := <-c.in:
		if r.err == nil {
			return statusErrorf(codes.InvalidArgument, "the client sent data that was not requested")
		}
		if errors.Is(r.err, io.EOF) {
			return statusErrorf(codes.Aborted, "the client closed its stream before staging was complete")
		}
		return r.err
	case <-c.timer.C:
		return c.stalled()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// acquire finds a session and takes its turn. It cancels a stream that holds the turn: a client that reconnects has
// given up its earlier stream.
func (s *Service) acquire(ctx context.Context, token string, cancel context.CancelCauseFunc) (*session, error) {
	s.mu.Lock()
	ss, err := s.sessionLocked(token)
	if err != nil {
		s.mu.Unlock()
		return nil, err
	}
	if ss.cancel != nil {
		ss.cancel(statusErrorf(codes.Aborted, "artifact: another stream is staging this job"))
	}
	ss.cancel = cancel
	s.mu.Unlock()
	select {
	case ss.turn <- struct{}{}:
		if ctx.Err() == nil {
			return ss, nil
		}
		<-ss.turn // The session may have ended, and its files been removed.
		return nil, context.Cause(ctx)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

type legacyService struct {
	jobpb.UnimplementedLegacyArtifactStagingServiceServer
	s *Service
}

// failure returns the error for a client that uses the legacy protocol. The Go SDK falls back to that protocol when
// staging fails, and shows its user only this error, so it repeats the original cause.
func (v *legacyService) failure(token string) error {
	_, _, err := v.s.Staged(token)
	if err != nil {
		return err
	}
	return statusErrorf(codes.FailedPrecondition, "artifact: the job is already staged")
}

// PutArtifact returns the reason why the client's staging failed.
func (v *legacyService) PutArtifact(stream jobpb.LegacyArtifactStagingService_PutArtifactServer) error {
	first, err := stream.Recv()
	if err != nil {
		return status.Convert(err).Err()
	}
	return v.failure(first.GetMetadata().GetStagingSessionToken())
}

// CommitManifest returns the reason why the client's staging failed.
func (v *legacyService) CommitManifest(_ context.Context, r *jobpb.CommitManifestRequest) (*jobpb.CommitManifestResponse, error) {
	return nil, v.failure(r.GetStagingSessionToken())
}
