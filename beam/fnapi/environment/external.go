package environment

import (
	"context"
	"errors"
	"fmt"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"

	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/beam/fnapi"
)

// externalWorker is a worker in an external worker pool.
type externalWorker struct {
	pool fnpb.BeamFnExternalWorkerPoolClient
	id   string
}

func (r *externalWorker) exited() <-chan struct{} { return nil }
func (r *externalWorker) exitErr() error          { return nil }

// stop asks the pool to stop the worker. It ignores errors: if the pool is gone, so is the worker.
func (r *externalWorker) stop(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, _ = r.pool.StopWorker(ctx, &fnpb.StopWorkerRequest{WorkerId: r.id})
}

// external returns a starter that requests workers from an external worker pool.
func (p *Pool) external() (starter, func(), error) {
	conn, err := rpc.Connect(p.choice.endpoint, nil)
	if err != nil {
		return nil, nil, fmt.Errorf("environment %q: worker pool %s: %w", p.c.ID, p.choice.endpoint, err)
	}
	pool := fnpb.NewBeamFnExternalWorkerPoolClient(conn)
	start := func(ctx context.Context, w *fnapi.Worker) (workerHandle, error) {
		here := p.c.Services.Endpoint()
		r, err := pool.StartWorker(ctx, &fnpb.StartWorkerRequest{
			WorkerId: w.ID(), ControlEndpoint: here, LoggingEndpoint: here, ArtifactEndpoint: here, ProvisionEndpoint: here,
			Params: p.choice.params,
		}, grpc.WaitForReady(true)) // the pool may start after the runner
		worker := &externalWorker{pool, w.ID()}
		switch {
		case err != nil:
			worker.stop(p.c.StopTimeout) // the worker may have started, and the response been lost
		case r.GetError() != "":
			err = errors.New(r.GetError())
		}
		if err != nil {
			return nil, fmt.Errorf("ask the worker pool %s to start a worker: %w", p.choice.endpoint, err)
		}
		return worker, nil
	}
	return start, func() { _ = conn.Close() }, nil
}
