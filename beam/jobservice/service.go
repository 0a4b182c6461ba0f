package jobservice

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weirflow/weir/internal/base/retry"
)

var (
	errClosing   = status.Error(codes.Unavailable, "jobservice: the service is shutting down, but the job keeps running: retry the request")
	errCancelled = fmt.Errorf("jobservice: a client has cancelled the job")
)

// Service implements Beam's JobService.
//
// A job whose id a client has received survives a restart of the service: Run stores the record before it responds, and
// Serve reattaches to every stored job that has not ended. The runner's Start is idempotent, so a crash between storing
// and starting neither loses the job nor starts it twice. Later state changes are stored asynchronously, so after a
// crash the record may be stale until the runner reports the current state.
type Service struct {
	jobpb.UnimplementedJobServiceServer
	c     Config
	ctx   context.Context // ends with Serve
	end   context.CancelFunc
	ready chan struct{} // closed when the store has been read
	wake  chan struct{} // signals work for Serve
	wg    sync.WaitGroup
	mu    struct {
		sync.Mutex
		closed        bool
		preparations  []*preparation // oldest first
		jobs          map[string]*job
		byPreparation map[string]*job
		dirty         map[*job]bool
		deleted       []string // ids of records to delete
		orphans       []string // tokens of artifact sessions to remove
	}
}

// New returns a service. It starts nothing.
func New(c Config) (*Service, error) {
	c.EnsureDefaults()
	if err := c.Validate(); err != nil {
		return nil, err
	}
	s := &Service{c: c, ready: make(chan struct{}), wake: make(chan struct{}, 1)}
	s.ctx, s.end = context.WithCancel(context.Background())
	s.mu.jobs = make(map[string]*job)
	s.mu.byPreparation = make(map[string]*job)
	s.mu.dirty = make(map[*job]bool)
	return s, nil
}

// Register adds the service to a server.
func (s *Service) Register(r grpc.ServiceRegistrar) { jobpb.RegisterJobServiceServer(r, s) }

// Serve reads the store, reattaches to running jobs, and keeps the store up to date until ctx ends. It must be called
// only once. After it returns, jobs keep running, but RPCs fail.
func (s *Service) Serve(ctx context.Context) error {
	defer func() {
		s.mu.Lock()
		s.mu.closed = true
		s.mu.Unlock()
		s.end()
		s.wg.Wait()
		// Store the final states, within one timeout.
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.c.Timeout)
		defer cancel()
		if err := s.syncStore(last); err != nil {
			s.c.Log.Warn("jobservice: cannot update the records of Beam jobs", "error", err)
		}
	}()
	s.restore(ctx)
	if ctx.Err() != nil {
		return nil
	}
	close(s.ready)
	backoff := s.backoff()
	for {
		err := s.syncStore(ctx)
		next := s.expire(time.Now())
		if err == nil {
			backoff.Reset()
		} else {
			next = backoff.Next()
			s.c.Log.Warn("jobservice: records of Beam jobs are not up to date", "error", err, "again in", next)
		}
		timer := time.NewTimer(next)
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case <-s.wakeUnless(err):
		case <-timer.C:
		}
		timer.Stop()
	}
}

// backoff returns the backoff for requests to the runner and the store.
func (s *Service) backoff() retry.Backoff { return retry.Backoff{Min: s.c.Retry, Max: 30 * s.c.Retry} }

// wakeUnless returns the wake channel, or nil after an error, so that new work does not cut the backoff short.
func (s *Service) wakeUnless(err error) <-chan struct{} {
	if err != nil {
		return nil
	}
	return s.wake
}

// restore reads the store.
func (s *Service) restore(ctx context.Context) {
	var records []*Record
	backoff := s.backoff()
	for {
		var err error
		if records, err = s.c.Store.All(ctx); err == nil {
			break
		}
		wait := backoff.Next()
		s.c.Log.Warn("jobservice: the records of Beam jobs cannot be read", "error", err, "again in", wait)
		if retry.Sleep(ctx, wait) != nil {
			return
		}
	}
	slices.SortFunc(records, func(a, b *Record) int { return a.Created.Compare(b.Created) })
	for _, r := range records {
		if err := s.add(r); err != nil {
			// One unreadable record must not prevent the recovery of the others.
			s.c.Log.Error("jobservice: a Beam job is lost", "job", r.ID, "error", err)
		}
	}
}

// Found registers a job that was submitted elsewhere, and attaches to it. It ignores a job that is already known.
func (s *Service) Found(ctx context.Context, r *Record) error {
	if err := s.awaitReady(ctx); err != nil {
		return err
	}
	return s.add(r)
}

// add registers a stored job, and attaches to it unless it has ended.
func (s *Service) add(r *Record) error {
	s.mu.Lock()
	known := s.mu.jobs[r.ID] != nil
	s.mu.Unlock()
	if known {
		return nil
	}
	j, err := s.fromRecord(r)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed || s.mu.jobs[r.ID] != nil {
		return nil
	}
	s.mu.jobs[r.ID] = j
	s.mu.byPreparation[j.preparation] = j
	if !terminal(r.State) {
		s.wg.Go(func() { s.drive(j, true) })
	}
	return nil
}

// markDirty schedules a job's record to be stored.
func (s *Service) markDirty(j *job) {
	s.mu.Lock()
	if s.mu.jobs[j.spec.ID] == j {
		s.mu.dirty[j] = true
	}
	s.mu.Unlock()
	s.kick()
}

func (s *Service) kick() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// awaitReady waits until the store has been read.
func (s *Service) awaitReady(ctx context.Context) error {
	select {
	case <-s.ctx.Done():
		return errClosing
	default:
	}
	select {
	case <-s.ready:
		return nil
	case <-s.ctx.Done():
		return errClosing
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
}

// find returns the job of an id.
func (s *Service) find(ctx context.Context, id string) (*job, error) {
	if err := s.awaitReady(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.mu.jobs[id]; j != nil {
		return j, nil
	}
	return nil, status.Errorf(codes.NotFound, "jobservice: there is no job %.200q: it has ended and its record has expired, or the id is wrong", id)
}

// newID returns a random id with a readable prefix derived from name.
func newID(name string) string {
	var b strings.Builder
	for _, r := range strings.ToLower(name) {
		switch {
		case r >= 'a' && r <= 'z' || r >= '0' && r <= '9':
			b.WriteRune(r)
		case b.Len() > 0 && !strings.HasSuffix(b.String(), "-"):
			b.WriteByte('-')
		}
		if b.Len() >= 40 {
			break
		}
	}
	prefix := strings.Trim(b.String(), "-")
	if prefix == "" || prefix[0] <= '9' {
		prefix = strings.TrimSuffix("job-"+prefix, "-")
	}
	random := make([]byte, 6)
	_, _ = rand.Read(random) // It never fails.
	return prefix + "-" + hex.EncodeToString(random)
}
