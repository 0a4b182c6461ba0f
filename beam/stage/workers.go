package stage

import (
	"context"
	"fmt"
	"sync"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/fnapi/environment"
)

// Workers manages the SDK workers of a job in this process. An environment's workers start when a stage first needs
// them, and are shared by all stages and subtasks of that environment. They run until Close, so a restarted job attempt
// reuses them.
//
// It is safe for concurrent use, and owns one goroutine for each environment in use.
type Workers struct {
	services  *fnapi.Services
	configure func(id string, e *pipepb.Environment) environment.Config
	ctx       context.Context
	cancel    context.CancelFunc
	running   sync.WaitGroup
	mu        struct {
		sync.Mutex
		pools  map[string]*pool
		closed bool
	}
}

// pool is an environment's worker pool. ended is closed when its Run has returned.
type pool struct {
	*environment.Pool
	ended chan struct{}
}

// NewWorkers returns the Workers of a job, which connect to services. It starts nothing. configure returns an
// environment's pool configuration, and need not set Services, Environment or ID.
func NewWorkers(services *fnapi.Services, configure func(id string, e *pipepb.Environment) environment.Config) *Workers {
	ctx, cancel := context.WithCancel(context.Background())
	w := &Workers{services: services, configure: configure, ctx: ctx, cancel: cancel}
	w.mu.pools = map[string]*pool{}
	return w
}

// Close stops all workers and waits for them.
func (w *Workers) Close() error {
	w.mu.Lock()
	w.mu.closed = true
	w.mu.Unlock()
	w.cancel()
	w.running.Wait()
	return nil
}

// pool returns the pool of an environment. It replaces a pool that has failed, because the job's restart policy decides
// whether to try again.
func (w *Workers) pool(id string, e *pipepb.Environment) (*environment.Pool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.closed {
		return nil, fmt.Errorf("environment %q: %w", id, environment.ErrStopped)
	}
	if p := w.mu.pools[id]; p != nil {
		select {
		case <-p.ended:
		default:
			return p.Pool, nil
		}
	}
	c := w.configure(id, e)
	c.Services = w.services
	c.ID = id
	c.Environment = e
	made, err := environment.New(c)
	if err != nil {
		return nil, err
	}
	p := &pool{made, make(chan struct{})}
	w.mu.pools[id] = p
	w.running.Go(func() {
		defer close(p.ended)
		// Pool.Worker reports the error to its callers.
		_ = made.Run(w.ctx)
	})
	return made, nil
}

// get waits for a worker of an environment.
func (w *Workers) get(ctx context.Context, id string, e *pipepb.Environment) (*fnapi.Worker, error) {
	p, err := w.pool(id, e)
	if err != nil {
		return nil, err
	}
	return p.Worker(ctx)
}
