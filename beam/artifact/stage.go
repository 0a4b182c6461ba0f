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

// ReverseArtifactRetrievalService is the stream on which a client is asked for what its
// pipeline depends on. It ends well when everything is here.
func (v *stagingService) ReverseArtifactRetrievalService(stream jobpb.ArtifactStagingService_ReverseArtifactRetrievalServiceServer) error {
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	defer context.AfterFunc(v.s.ctx, func() { cancel(refuse(codes.Unavailable, "%v", ErrClosed)) })()
	c, err := v.s.converse(ctx, stream)
	if err != nil {
		return err
	}
	defer v.s.part(c)
	first, err := c.receive(ctx)
	if err != nil {
		return err
	}
	ss, err := v.s.enter(ctx, first.GetStagingToken(), cancel)
	if err != nil {
		return err
	}
	defer func() { <-ss.turn }()
	return v.s.stage(ctx, c, ss)
}

// converse starts the two goroutines of a stream, by which its handler can wait for the
// client and for other things as well. They end after the handler has returned.
func (s *Service) converse(ctx context.Context, stream jobpb.ArtifactStagingService_ReverseArtifactRetrievalServiceServer) (*conversation, error) {
	in := make(chan received)
	out := make(chan *jobpb.ArtifactRequestWrapper)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil, refuse(codes.Unavailable, "%v", ErrClosed)
	}
	if s.mu.streams >= s.o.Streams {
		return nil, refuse(codes.ResourceExhausted, "artifact: %d clients are staging: try again", s.mu.streams)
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
				// An error of it is an error of the receiving half as well.
				if stream.Send(m) != nil {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return &conversation{in: in, out: out, stall: s.o.Stall, timer: time.NewTimer(s.o.Stall)}, nil
}

// part is the end of a conversation.
func (s *Service) part(c *conversation) {
	c.timer.Stop()
	s.mu.Lock()
	s.mu.streams--
	s.mu.Unlock()
}

type received struct {
	m   *jobpb.ArtifactResponseWrapper
	err error
}

// conversation is a stream to a client that may stall.
type conversation struct {
	in    <-chan received
	out   chan<- *jobpb.ArtifactRequestWrapper
	stall time.Duration
	timer *time.Timer
}

// progress says that the client does what it was asked for.
func (c *conversation) progress() { c.timer.Reset(c.stall) }

func (c *conversation) stalled() error {
	return refuse(codes.DeadlineExceeded, "the client did not send the requested data within %v", c.stall)
}

func (c *conversation) receive(ctx context.Context) (*jobpb.ArtifactResponseWrapper, error) {
	select {
	case r := <-c.in:
		if errors.Is(r.err, io.EOF) {
			return nil, refuse(codes.Aborted, "the client closed its stream before staging was complete")
		}
		return r.m, r.err
	case <-c.timer.C:
		return nil, c.stalled()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// ask sends a request. It is the start of a wait.
func (c *conversation) ask(ctx context.Context, m *jobpb.ArtifactRequestWrapper) error {
	c.progress()
	select {
	case c.out <- m:
		return nil
	case r := <-c.in:
		if r.err == nil {
			return refuse(codes.InvalidArgument, "the client sent data that was not requested")
		}
		if errors.Is(r.err, io.EOF) {
			return refuse(codes.Aborted, "the client closed its stream before staging was complete")
		}
		return r.err
	case <-c.timer.C:
		return c.stalled()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// enter finds a session and takes its turn. A stream that has it is ended: its client has
// given up, or it would not be here again.
func (s *Service) enter(ctx context.Context, token string, cancel context.CancelCauseFunc) (*session, error) {
	s.mu.Lock()
	ss, err := s.sessionLocked(token)
	if err != nil {
		s.mu.Unlock()
		return nil, err
	}
	if ss.cancel != nil {
		ss.cancel(refuse(codes.Aborted, "artifact: another stream is staging this job"))
	}
	ss.cancel = cancel
	s.mu.Unlock()
	select {
	case ss.turn <- struct{}{}:
		if ctx.Err() == nil {
			return ss, nil
		}
		<-ss.turn // The session may have ended, and its files be gone.
		return nil, context.Cause(ctx)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

type legacyService struct {
	jobpb.UnimplementedLegacyArtifactStagingServiceServer
	s *Service
}

// failure is what a client hears that tries the old protocol. The Go SDK does so when the
// other one has failed, and shows its user only what it hears here.
func (v *legacyService) failure(token string) error {
	_, _, err := v.s.Staged(token)
	if err != nil {
		return err
	}
	return refuse(codes.FailedPrecondition, "artifact: the job is already staged")
}

// PutArtifact says why the client's staging has failed.
func (v *legacyService) PutArtifact(stream jobpb.LegacyArtifactStagingService_PutArtifactServer) error {
	first, err := stream.Recv()
	if err != nil {
		return status.Convert(err).Err()
	}
	return v.failure(first.GetMetadata().GetStagingSessionToken())
}

// CommitManifest says why the client's staging has failed.
func (v *legacyService) CommitManifest(_ context.Context, r *jobpb.CommitManifestRequest) (*jobpb.CommitManifestResponse, error) {
	return nil, v.failure(r.GetStagingSessionToken())
}
