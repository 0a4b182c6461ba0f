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

// ErrClosed is why a staging ends when the service is closed.
var ErrClosed = errors.New("artifact: the service is closed")

// problem is an error with the code that a client gets.
type problem struct {
	code codes.Code
	text string
}

func (p *problem) Error() string { return p.text }

// GRPCStatus lets gRPC find the code, also below other errors.
func (p *problem) GRPCStatus() *status.Status { return status.New(p.code, p.text) }

func refuse(code codes.Code, format string, args ...any) error {
	return &problem{code, fmt.Sprintf(format, args...)}
}

// Dependencies are those of environments, by the environment's id.
type Dependencies map[string][]*pipepb.ArtifactInformation

// Files are the hashes of all files among what was staged, in order.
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

// Service stages and hands out the artifacts of all jobs.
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
	// turn has a place for the one stream that stages.
	turn chan struct{}
	// cancel ends the stream that stages or waits to.
	cancel context.CancelCauseFunc
	bytes  int64
	// staged is what deps have become, files their hashes. Both are nil before.
	staged Dependencies
	files  map[Hash]bool
	// failure is why the last try has failed.
	failure error
	// ended says that nobody may use it any more. It is still known until its files are gone.
	ended bool
}

// New makes a service without sessions. It starts nothing.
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

// Close ends all streams of clients and waits for them. What was staged stays.
func (s *Service) Close() {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.end(ErrClosed)
	s.wg.Wait()
}

// Begin opens a session for what a pipeline's environments depend on, and returns its token.
// If that is nothing, the session is staged already.
func (s *Service) Begin(deps Dependencies) (token string, err error) {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // It never fails.
	token = hex.EncodeToString(b)
	n := 0
	own := make(Dependencies, len(deps))
	for id, list := range deps {
		n += len(list)
		if n > s.o.Number {
			return "", refuse(codes.ResourceExhausted, "artifact: the pipeline has more than %d dependencies", s.o.Number)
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

// Adopt makes a job's session known that was staged before this process began. The
// dependencies are those that Staged has returned; bytes is how many they have, if it is known.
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

// Staged returns what the dependencies of a session have become, and how many bytes they
// have. It is an error if they are not staged.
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
		return nil, 0, refuse(codes.FailedPrecondition, "artifact: the dependencies of the environments %s are not staged: %s",
			strings.Join(ids, ", "), why)
	}
	return maps.Clone(ss.staged), ss.bytes, nil
}

// Known reports whether there is a session of that token. It is for [Dir.Sweep].
func (s *Service) Known(token string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.sessions[token] != nil
}

// End forgets a session and its artifacts: the job has ended, or was never run. A stream
// that stages it fails. After an error End may be called again: until all is removed, the
// session's bytes count.
func (s *Service) End(ctx context.Context, token string) error {
	s.mu.Lock()
	ss := s.mu.sessions[token]
	if ss == nil {
		s.mu.Unlock()
		return nil
	}
	ss.ended = true
	if ss.cancel != nil {
		ss.cancel(refuse(codes.Aborted, "artifact: the job was abandoned during staging"))
	}
	s.mu.Unlock()
	// The stream, if there is one, has to be over before its files are removed.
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
	return nil, refuse(codes.NotFound, "artifact: no job is staged under this token: it has ended or expired, or the token is wrong")
}

// account adds to the bytes of a session, if that is within the bounds. Who calls has the
// session's turn.
func (s *Service) account(ss *session, n int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ss.bytes+n > s.o.Job {
		return refuse(codes.ResourceExhausted, "the job's artifacts exceed the limit of %d bytes", s.o.Job)
	}
	if s.mu.bytes+n > s.o.All {
		return refuse(codes.ResourceExhausted, "the artifacts of all jobs have reached the limit of %d bytes: try again when other jobs have ended", s.o.All)
	}
	ss.bytes += n
	s.mu.bytes += n
	return nil
}

// release gives all bytes of a session back.
func (s *Service) release(ss *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.bytes -= ss.bytes
	ss.bytes = 0
}

// isToken reports whether a text may be the token of a session.
func isToken(s string) bool {
	return len(s) == 32 && strings.Trim(s, "0123456789abcdef") == ""
}
