package environment

import (
	"cmp"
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

// Config configures a Pool.
type Config struct {
	// Services are what the workers connect to.
	Services *fnapi.Services
	// Job and ID are the job's name, and the environment's id in its pipeline.
	Job, ID string
	// Place distinguishes this process from others that start workers for the same job, and is the prefix of worker
	// ids. It is required if processes share an external worker pool.
	Place       string
	Environment *pipepb.Environment
	// Elsewhere says that the workers will start on other hosts, so a command that is missing on this host is not an error.
	Elsewhere bool
	// Workers is the number of workers: see [Workers]. Default: 1.
	Workers int
	// Directory is where each PROCESS worker gets its own directory, which is passed as --semi_persist_dir, serves as
	// working and temporary directory, and is removed when the worker ends. Beam's boot programs stage files there, and
	// conflict if they share a directory. If Directory is empty, none of this happens, because other commands may not
	// accept the argument.
	Directory string
	// Provision, Artifacts and Log are passed to each worker.
	Provision *fnpb.ProvisionInfo
	Artifacts jobpb.ArtifactRetrievalServiceServer
	Log       func(fnapi.LogEntry)
	// StartTimeout is how long a worker may take to connect. It restarts on any activity of the worker, up to 15 times
	// its length in total, because Beam's boot programs install a pipeline's dependencies before they connect. A
	// container image is pulled beforehand, which may take 60 times as long. Default: one minute.
	StartTimeout time.Duration
	// StopTimeout is how long a worker may take to finish its bundles, and again to exit, before it is killed. Default:
	// 3 seconds.
	StopTimeout time.Duration
	// Restarts is how many replacement workers a slot may start within RestartWindow. Default: 4 in 10 minutes.
	Restarts      int
	RestartWindow time.Duration

	testing struct {
		lookPath func(string) (string, error)
	}
}

// EnsureDefaults sets the defaults of zero fields.
func (c *Config) EnsureDefaults() {
	c.Workers = cmp.Or(c.Workers, 1)
	c.StartTimeout = cmp.Or(c.StartTimeout, time.Minute)
	c.StopTimeout = cmp.Or(c.StopTimeout, 3*time.Second)
	c.Restarts = cmp.Or(c.Restarts, 4)
	c.RestartWindow = cmp.Or(c.RestartWindow, 10*time.Minute)
	switch {
	case c.testing.lookPath != nil:
	case c.Elsewhere:
		c.testing.lookPath = func(name string) (string, error) { return name, nil }
	default:
		c.testing.lookPath = exec.LookPath
	}
}

// Validate rejects an invalid configuration.
func (c *Config) Validate() error {
	if c.Services == nil || c.Workers < 0 || c.StartTimeout < 0 || c.StopTimeout < 0 || c.Restarts < 0 || c.RestartWindow < 0 {
		return errors.New("environment: services are missing, or a number is negative")
	}
	return nil
}

// Pool maintains the workers of one environment of one job.
//
// It hands out only workers that have connected, and replaces a dead worker after a backoff, so a harness crash costs
// only the bundles that were running on it. A replacement has a new id, so late calls from its predecessor are
// rejected. Restarts are limited, so a crash loop fails the job with the worker's log instead of stalling it.
type Pool struct {
	c      Config
	choice choice
	mu     struct {
		sync.Mutex
		up      []*fnapi.Worker
		err     error         // set when the pool has ended
		changed chan struct{} // closed and replaced whenever up or err changes
	}
}

// ErrStopped is returned by a pool that has been stopped.
var ErrStopped = errors.New("environment: stopped")

// workerSeq makes worker ids unique within this process.
var workerSeq atomic.Uint64

// New chooses how workers are started. It starts nothing; Run does.
func New(c Config) (*Pool, error) {
	c.EnsureDefaults()
	if err := c.Validate(); err != nil {
		return nil, err
	}
	how, err := chooser{c.testing.lookPath}.choose(c.Environment, 0)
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

// Run maintains the workers until ctx ends, and then returns nil. If a slot fails, Run stops all workers and returns
// the error. It must be called only once.
func (p *Pool) Run(ctx context.Context) error {
	start, stop, err := p.starter()
	if err != nil {
		return p.end(err)
	}
	defer stop()
	if err := p.pullImage(ctx); err != nil {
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

// Worker returns the connected worker with the fewest bundles. If there is none, it waits until one connects or the
// pool ends.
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
			continue // its slot will replace it
		}
		if n, _ := w.Bundles(); best == nil || n < fewest {
			best = w
			fewest = n
		}
	}
	return best, p.mu.changed, nil
}

// newWorkerID returns a new worker id. Ids appear in gRPC metadata and command lines, so they contain no whitespace or
// quotes.
func (p *Pool) newWorkerID() string {
	raw := fmt.Sprintf("%s-%s-%s-%d", p.c.Place, p.c.Job, p.c.ID, workerSeq.Add(1))
	return strings.TrimLeft(strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '.':
			return r
		}
		return '_'
	}, raw), "-._")
}
