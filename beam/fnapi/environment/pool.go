package environment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/fnapi"
)

// Config says which workers a pool keeps.
type Config struct {
	// Services are what the workers connect to.
	Services *fnapi.Services
	// Job and ID are the job's name, and the environment's id in its pipeline.
	Job, ID string
	// Place tells this process from others that start workers of the same job: worker
	// ids begin with it. Needed where processes share a worker pool.
	Place       string
	Environment *pipepb.Environment
	// Elsewhere says that the workers will be started on other hosts: what is not on this one
	// is no reason to refuse.
	Elsewhere bool
	// Default is taken for environments that leave the choice to the runner. Without it
	// they are refused.
	Default *pipepb.Environment
	// Workers is how many there are, see [Workers]. 1.
	Workers int
	// Directory is where each worker of a command gets a folder of its own, named by
	// --semi_persist_dir and removed when the worker has ended. Beam's boot programs stage
	// files there, and several in one folder disturb each other; other commands may not
	// know the argument. The worker's process works there, and has its temporary files there.
	// All of it is left out if this is empty.
	Directory string
	// Provision, Artifacts and Log are handed to each worker.
	Provision *fnpb.ProvisionInfo
	Artifacts jobpb.ArtifactRetrievalServiceServer
	Log       func(fnapi.LogEntry)
	// StartTimeout is how long a worker may take until it is up, counted anew from each sign of
	// life: Beam's boot programs install what a pipeline needs before they connect. In all it
	// may take 15 times as long. One minute. A container's image is pulled before, and may take 60 times as long.
	StartTimeout time.Duration
	// StopTimeout is how long a worker may take to end what it does, and then to go, before
	// it is killed. 3 seconds.
	StopTimeout time.Duration
	// Restarts is how many new workers a slot gets in RestartWindow. 4 in 10 minutes.
	Restarts      int
	RestartWindow time.Duration

	testing struct {
		lookPath func(string) (string, error)
	}
}

// EnsureDefaults fills what is zero.
func (c *Config) EnsureDefaults() {
	if c.Workers == 0 {
		c.Workers = 1
	}
	if c.StartTimeout == 0 {
		c.StartTimeout = time.Minute
	}
	if c.StopTimeout == 0 {
		c.StopTimeout = 3 * time.Second
	}
	if c.Restarts == 0 {
		c.Restarts = 4
	}
	if c.RestartWindow == 0 {
		c.RestartWindow = 10 * time.Minute
	}
	switch {
	case c.testing.lookPath != nil:
	case c.Elsewhere:
		c.testing.lookPath = func(name string) (string, error) { return name, nil }
	default:
		c.testing.lookPath = exec.LookPath
	}
}

// Validate refuses what can't work.
func (c *Config) Validate() error {
	if c.Services == nil || c.Workers < 0 || c.StartTimeout < 0 || c.StopTimeout < 0 || c.Restarts < 0 || c.RestartWindow < 0 {
		return errors.New("environment: services are missing, or a number is negative")
	}
	return nil
}

// Pool keeps the workers of one environment of one job.
type Pool struct {
	c      Config
	choice choice
	mu     struct {
		sync.Mutex
		up      []*fnapi.Worker
		err     error         // set when the pool has ended
		changed chan struct{} // closed, and made anew, when up or err changes
	}
}

// ErrStopped is why a pool has no workers that was stopped.
var ErrStopped = errors.New("environment: stopped")

// number makes worker ids differ within this process.
var number atomic.Uint64

// New chooses how workers are started. It starts nothing; Run does.
func New(c Config) (*Pool, error) {
	c.EnsureDefaults()
	if err := c.Validate(); err != nil {
		return nil, err
	}
	how, err := chooser{c.Default, c.testing.lookPath}.choose(c.Environment, 0)
	if err != nil {
		return nil, fmt.Errorf("job %q, environment %q: %w", c.Job, c.ID, err)
	}
	if how.image != "" {
		how.mounts = credentials(os.Getenv)
	}
	p := &Pool{c: c, choice: how}
	p.mu.changed = make(chan struct{})
	return p, nil
}

// Run keeps the workers until the context ends, nil then, or a slot can't be kept, which
// ends all. It is called once.
func (p *Pool) Run(ctx context.Context) error {
	start, stop, err := p.starter()
	if err != nil {
		return p.end(err)
	}
	defer stop()
	if err := p.image(ctx); err != nil {
		return p.end(err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for range p.c.Workers {
		wg.Go(func() {
			if err := p.slot(ctx, start); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
		return p.end(err)
	}
	_ = p.end(ErrStopped)
	return nil
}

func (p *Pool) end(err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.err = err
	p.mu.up = nil
	p.changeLocked()
	return err
}

func (p *Pool) changeLocked() {
	close(p.mu.changed)
	p.mu.changed = make(chan struct{})
}

// Worker returns a worker that is up, the one with the fewest bundles. It waits for one
// if there is none, until the pool has ended.
func (p *Pool) Worker(ctx context.Context) (*fnapi.Worker, error) {
	for {
		w, changed, err := p.pick()
		if w != nil || err != nil {
			return w, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, fmt.Errorf("environment %q: wait for a worker: %w", p.c.ID, context.Cause(ctx))
		}
	}
}

// Pick is Worker without waiting: nil if none is up. The channel is closed when that may
// have changed.
func (p *Pool) Pick() (w *fnapi.Worker, changed <-chan struct{}, err error) { return p.pick() }

func (p *Pool) pick() (*fnapi.Worker, <-chan struct{}, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.err != nil {
		return nil, nil, p.mu.err
	}
	var best *fnapi.Worker
	var fewest int
	for _, w := range p.mu.up {
		if w.Err() != nil {
			continue // its slot will notice
		}
		if n, _ := w.Bundles(); best == nil || n < fewest {
			best = w
			fewest = n
		}
	}
	return best, p.mu.changed, nil
}

// name makes a worker's id. It goes into metadata and command lines: no blanks, no
// quotes.
func (p *Pool) name() string {
	raw := fmt.Sprintf("%s-%s-%s-%d", p.c.Place, p.c.Job, p.c.ID, number.Add(1))
	return strings.TrimLeft(strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '.':
			return r
		}
		return '_'
	}, raw), "-._")
}
