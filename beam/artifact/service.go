package artifact

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// ErrClosed is returned when the service is closed.
var ErrClosed = errors.New("artifact: the service is closed")

// statusError is an error with a gRPC status code.
type statusError struct {
	code codes.Code
	text string
}

func (p *statusError) Error() string { return p.text }

// GRPCStatus lets gRPC find the code, even if the error is wrapped.
func (p *statusError) GRPCStatus() *status.Status { return status.New(p.code, p.text) }

func statusErrorf(code codes.Code, format string, args ...any) error {
	return &statusError{code, fmt.Sprintf(format, args...)}
}

// Dependencies maps environment ids to their dependencies.
type Dependencies map[string][]*pipepb.ArtifactInformation

// Files returns the distinct hashes of all staged files, sorted.
func (d Dependencies) Files() ([]Hash, error) {
	var all []Hash
	for id, list := range d {
		for _, one := range list {
			if one.GetTypeUrn() != urn.ArtifactFile {
				continue
			}
			h, err := fileHash(one)
			if err != nil {
				return nil, fmt.Errorf("environment %q: %w", id, err)
			}
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(a, b Hash) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(all), nil
}

// Service stages and serves the artifacts of all jobs.
type Service struct {
	o     Options
	blobs Blobs
	ctx   context.Context // ends with Close
	end   context.CancelCauseFunc
	wg    sync.WaitGroup // the goroutines of open streams
	mu    struct {
		sync.Mutex
		sessions map[string]*session
		bytes    int64 // of all sessions
		streams  int
		closed   bool
	}
}

// session is the staging of one job. Its fields are guarded by the service's lock.
type session struct {
	token string
	deps  Dependencies
	// turn is a semaphore that admits one staging stream at a time.
	turn chan struct{}
	// cancel ends the stream that is staging or waiting for its turn.
	cancel context.CancelCauseFunc
	bytes  int64
	// staged is the result of staging deps, and files has its hashes. Both are nil until staging succeeds.
	staged Dependencies
	files  map[Hash]bool
	// failure is the error of the last staging attempt.
	failure error
	// ended says that the session can no longer be used. It stays registered until its files are removed.
	ended bool
}

// New returns a service without sessions. It starts nothing.
func New(o Options, blobs Blobs) (*Service, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	s := &Service{o: o, blobs: blobs}
	s.ctx, s.end = context.WithCancelCause(context.Background())
	s.mu.sessions = make(map[string]*session)
	return s, nil
}

// Register adds the services that clients use to a server.
func (s *Service) Register(r grpc.ServiceRegistrar) {
	jobpb.RegisterArtifactStagingServiceServer(r, &stagingService{s: s})
	jobpb.RegisterLegacyArtifactStagingServiceServer(r, &legacyService{s: s})
}

// Close ends all client streams and waits for them. Staged artifacts are retained.
func (s *Service) Close() {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.end(ErrClosed)
	s.wg.Wait()
}

// Begin opens a session for the dependencies of a pipeline, and returns its token. A session without dependencies is
// staged immediately.
func (s *Service) Begin(deps Dependencies) (token string, err error) {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // It never fails.
	token = hex.EncodeToString(b)
	n := 0
	own := make(Dependencies, len(deps))
	for id, list := range deps {
		n += len(list)
		if n > s.o.Number {
			return "", statusErrorf(codes.ResourceExhausted, "artifact: the pipeline has more than %d dependencies", s.o.Number)
		}
		if len(list) == 0 {
			continue
		}
		own[id] = make([]*pipepb.ArtifactInformation, len(list))
		for i, d := range list {
			own[id][i] = proto.CloneOf(d)
		}
	}
	ss := &session{token: token, deps: own, turn: make(chan struct{}, 1)}
	if len(own) == 0 {
		ss.staged = Dependencies{}
		ss.files = map[Hash]bool{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return "", ErrClosed
	}
	s.mu.sessions[token] = ss
	return token, nil
}

// Adopt registers a session that an earlier process staged. staged is the result of Staged, and bytes is its total
// size, if known.
func (s *Service) Adopt(token string, staged Dependencies, bytes int64) error {
	if !isToken(token) {
		return fmt.Errorf("artifact: adopt a session: %q is not a valid token", token)
	}
	ss := &session{token: token, deps: staged, turn: make(chan struct{}, 1), staged: staged, files: map[Hash]bool{}, bytes: bytes}
	files, err := staged.Files()
	if err != nil {
		return fmt.Errorf("artifact: adopt a session: %w", err)
	}
	for _, h := range files {
		ss.files[h] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return ErrClosed
	}
	if s.mu.sessions[token] != nil {
		return fmt.Errorf("artifact: a session already exists for the token to adopt")
	}
	s.mu.sessions[token] = ss
	s.mu.bytes += bytes
	return nil
}

// Staged returns the staged dependencies of a session and their total size. It fails if staging has not succeeded.
func (s *Service) Staged(token string) (Dependencies, int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ss, err := s.sessionLocked(token)
	if err != nil {
		return nil, 0, err
	}
	if ss.staged == nil {
		ids := slices.Sorted(maps.Keys(ss.deps))
		why := "the client has staged nothing"
		if ss.failure != nil {
			why = ss.failure.Error()
		}
		return nil, 0, statusErrorf(codes.FailedPrecondition, "artifact: the dependencies of the environments %s are not staged: %s",
			strings.Join(ids, ", "), why)
	}
	return maps.Clone(ss.staged), ss.bytes, nil
}

// End deletes a session and its artifacts, once the job has ended or was never run. A stream that is staging the
// session fails. End may be retried after an error; the session's bytes count against the limits until it succeeds.
func (s *Service) End(ctx context.Context, token string) error {
	s.mu.Lock()
	ss := s.mu.sessions[token]
	if ss == nil {
		s.mu.Unlock()
		return nil
	}
	ss.ended = true
	if ss.cancel != nil {
		ss.cancel(statusErrorf(codes.Aborted, "artifact: the job was abandoned during staging"))
	}
	s.mu.Unlock()
	// Wait for the staging stream, if any, to end before removing its files.
	select {
	case ss.turn <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("artifact: wait for a staging stream: %w", context.Cause(ctx))
	}
	defer func() { <-ss.turn }()
	if err := s.blobs.Remove(ctx, token); err != nil {
		return fmt.Errorf("artifact: remove the staged artifacts: %w", err)
	}
	s.release(ss)
	s.mu.Lock()
	delete(s.mu.sessions, token)
	s.mu.Unlock()
	return nil
}

func (s *Service) sessionLocked(token string) (*session, error) {
	if ss := s.mu.sessions[token]; ss != nil && !ss.ended {
		return ss, nil
	}
	return nil, statusErrorf(codes.NotFound, "artifact: no job is staged under this token: it has ended or expired, or the token is wrong")
}

// reserve adds n bytes to a session, or fails if that exceeds a limit. The caller holds the session's turn.
func (s *Service) reserve(ss *session, n int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ss.bytes+n > s.o.Job {
		return statusErrorf(codes.ResourceExhausted, "the job's artifacts exceed the limit of %d bytes", s.o.Job)
	}
	if s.mu.bytes+n > s.o.All {
		return statusErrorf(codes.ResourceExhausted, "the artifacts of all jobs have reached the limit of %d bytes: try again when other jobs have ended", s.o.All)
	}
	ss.bytes += n
	s.mu.bytes += n
	return nil
}

// release releases all bytes that a session has reserved.
func (s *Service) release(ss *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.bytes -= ss.bytes
	ss.bytes = 0
}

// isToken reports whether s has the form of a session token.
func isToken(s string) bool {
	return len(s) == 32 && strings.Trim(s, "0123456789abcdef") == ""
}
