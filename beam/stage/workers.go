package stage

import (
	"context"
	"fmt"
	"sync"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/fnapi/environment"
)

// Workers are the SDK workers of a job in this process. Those of an environment are started
// when the first stage needs them, are shared by all stages and subtasks of the environment,
// and stay until Close: an attempt that follows another finds them up.
//
// Its methods may be called from any goroutine. It owns a goroutine for each environment
// that was asked for.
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

// pool is the workers of an environment, and whether somebody still keeps them.
type pool struct {
	*environment.Pool
	ended chan struct{}
}

// NewWorkers makes the workers of a job, which connect to services. It starts nothing.
// configure says how the pool of an environment is kept; the services, the environment and
// its id need not be set.
func NewWorkers(services *fnapi.Services, configure func(id string, e *pipepb.Environment) environment.Config) *Workers {
	ctx, cancel := context.WithCancel(context.Background())
	w := &Workers{services: services, configure: configure, ctx: ctx, cancel: cancel}
	w.mu.pools = map[string]*pool{}
	return w
}

// Close ends all workers and waits for it.
func (w *Workers) Close() error {
	w.mu.Lock()
	w.mu.closed = true
	w.mu.Unlock()
	w.cancel()
	w.running.Wait()
	return nil
}

// pool is that of an environment. One that has failed is made anew: whether it is worth
// another try is for those who restart tasks.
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
		// Why it has ended is what Worker tells those who ask for one.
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
