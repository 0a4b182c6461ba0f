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
)

var (
	errClosing   = status.Error(codes.Unavailable, "jobservice: the service is shutting down, but the job keeps running: retry the request")
	errCancelled = fmt.Errorf("jobservice: a client has cancelled the job")
)

// Service is Beam's JobService.
type Service struct {
	jobpb.UnimplementedJobServiceServer
	c     Config
	ctx   context.Context // ends with Serve
	end   context.CancelFunc
	ready chan struct{} // closed when the store was read
	wake  chan struct{} // says that there is work for Serve
	wg    sync.WaitGroup
	mu    struct {
		sync.Mutex
		closed        bool
		preparations  []*preparation // the oldest first
		jobs          map[string]*job
		byPreparation map[string]*job
		dirty         map[*job]bool
		deleted       []string // ids of records
		orphans       []string // tokens of artifacts that nobody needs
	}
}

// New makes a service. It starts nothing.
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

// Serve reads the store, finds the jobs again that run, and keeps the store up to date until
// the context ends. It is called once. Jobs go on when it returns; calls fail.
func (s *Service) Serve(ctx context.Context) error {
	defer func() {
		s.mu.Lock()
		s.mu.closed = true
		s.mu.Unlock()
		s.end()
		s.wg.Wait()
		// The last states, as far as the store takes them in time.
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.c.Timeout)
		defer cancel()
		if err := s.work(last); err != nil {
			s.c.Log.Warn("jobservice: cannot update the records of Beam jobs", "error", err)
		}
	}()
	s.restore(ctx)
	if ctx.Err() != nil {
		return nil
	}
	if s.c.Restored != nil {
		s.c.Restored()
	}
	close(s.ready)
	var wait time.Duration
	for {
		err := s.work(ctx)
		next := s.age(time.Now())
		if err == nil {
			wait = 0
		} else {
			wait = min(max(2*wait, s.c.Retry), 30*s.c.Retry)
			next = wait
			s.c.Log.Warn("jobservice: records of Beam jobs are not up to date", "error", err, "again in", wait)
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

// wakeUnless is the channel that says that there is work; after an error it waits its time.
func (s *Service) wakeUnless(err error) <-chan struct{} {
	if err != nil {
		return nil
	}
	return s.wake
}

// restore reads the store.
func (s *Service) restore(ctx context.Context) {
	var records []*Record
	for wait := s.c.Retry; ; wait = min(2*wait, 30*s.c.Retry) {
		var err error
		if records, err = s.c.Store.All(ctx); err == nil {
			break
		}
		s.c.Log.Warn("jobservice: the records of Beam jobs cannot be read", "error", err, "again in", wait)
		if !sleep(ctx, wait) {
			return
		}
	}
	slices.SortFunc(records, func(a, b *Record) int { return a.Created.Compare(b.Created) })
	for _, r := range records {
		if err := s.add(r); err != nil {
			// One that can't be read is no reason to lose the others.
			s.c.Log.Error("jobservice: a Beam job is lost", "job", r.ID, "error", err)
		}
	}
}

// Found makes a job known that was run elsewhere, and finds it at the runner. One that is known
// is left alone.
func (s *Service) Found(ctx context.Context, r *Record) error {
	if err := s.opened(ctx); err != nil {
		return err
	}
	return s.add(r)
}

// add makes a stored job known.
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

// sleep waits, and reports whether the context still lives.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// changed says that a job's record is old.
func (s *Service) changed(j *job) {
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

// opened waits for the store to be read.
func (s *Service) opened(ctx context.Context) error {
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
	if err := s.opened(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.mu.jobs[id]; j != nil {
		return j, nil
	}
	return nil, status.Errorf(codes.NotFound, "jobservice: there is no job %.200q: it has ended and its record has expired, or the id is wrong", id)
}

// newID makes an id that begins with what can be read of a name.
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
