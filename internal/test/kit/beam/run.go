package beam

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/runtime/graphx"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/fnapi/environment"
	"github.com/weirflow/weir/beam/stage"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
)

// Job is a pipeline with how it is to run. Only the pipeline is needed.
type Job struct {
	Pipeline *beam.Pipeline
	// Parallelism is that of all operators that set none. 1.
	Parallelism int
	Mode        graph.Mode
	// Stage are options of stages; name and workers are filled in.
	Stage stage.Options
	// Services are options of the workers' services; the address is filled in.
	Services fnapi.Options
	// Node are options of the engine.
	Node node.Options
	// Ticks, where set, is how many elements an Impulse gives instead of one: their values are
	// their numbers. Tick is called before each, and says whether it may come now; it is asked
	// again soon if not. An error fails the attempt.
	Ticks int
	Tick  func(i int) (bool, error)
	// Hook is what functions of the pipeline reach by [Call], several at a time.
	Hook func(word string) error
	// Log gets what harnesses log, and their output.
	Log func(fnapi.LogEntry)
	// StateCache has harnesses keep state, as package statecache does.
	StateCache bool
	// Environment is changed before it goes into the pipeline: capabilities, say.
	Environment func(*pipepb.Environment)
	// Change changes what is submitted: some requirements Go's SDK has no words for.
	Change func(*pipepb.Pipeline) error

	mu struct {
		sync.Mutex
		engine    *node.Embedded
		harnesses []*os.Process // none that were killed
		result    map[string]int
	}
}

// Run runs the pipeline to the end of its input. A job runs once.
func (j *Job) Run(ctx context.Context) (err error) {
	address, stopCalls, err := calls{j}.serve()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopCalls()) }()
	p, err := j.proto(address)
	if err != nil {
		return err
	}
	plan, err := translate.New(p)
	if err != nil {
		return err
	}
	services, stop, err := serve(ctx, j.Services)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	o := j.Stage
	o.Name = "pipeline"
	o.Workers = stage.NewWorkers(services, func(string, *pipepb.Environment) environment.Config {
		return environment.Config{Job: o.Name, Log: j.Log}
	})
	defer func() { err = errors.Join(err, o.Workers.Close()) }()
	g, err := stage.Graph(plan, o)
	if err != nil {
		return err
	}
	if j.Ticks > 0 {
		ticks{n: j.Ticks, before: j.Tick}.replace(g)
	}
	built, err := graph.Build(g, graph.PlanOptions{Parallelism: max(1, j.Parallelism), Chaining: true, Mode: j.Mode})
	if err != nil {
		return err
	}
	n, err := node.NewEmbedded(built, j.Node)
	if err != nil {
		return err
	}
	j.mu.Lock()
	j.mu.engine = n
	j.mu.Unlock()
	return n.Run(ctx)
}

// Stop has the job stop its sources and finish what they have read. The job must run.
func (j *Job) Stop() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.engine.Stop()
}

// Kill kills the harnesses that there are. Others will take their place.
func (j *Job) Kill() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	killed := 0
	for _, p := range j.mu.harnesses {
		switch err := p.Kill(); {
		case err == nil:
			killed++
		case !errors.Is(err, os.ErrProcessDone):
			return fmt.Errorf("kill harness %d: %w", p.Pid, err)
		}
	}
	j.mu.harnesses = nil
	if killed == 0 {
		return errors.New("kill harnesses: there is none")
	}
	return nil
}

// Result is what functions of the pipeline have given to [Note] last, nil if nothing.
func (j *Job) Result() map[string]int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.mu.result
}

// proto is the pipeline as an SDK submits it. Its harnesses are processes of this program, which
// call the address.
func (j *Job) proto(address string) (*pipepb.Pipeline, error) {
	edges, _, err := j.Pipeline.Build()
	if err != nil {
		return nil, err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	// A program with the race detector would take a second to exit.
	env := map[string]string{jobAddress: address, "GORACE": "atexit_sleep_ms=0"}
	if j.StateCache {
		env[keepsState] = "1"
	}
	config, err := protojson.Marshal(&pipepb.ProcessPayload{Command: program, Env: env})
	if err != nil {
		return nil, err
	}
	e, err := graphx.CreateEnvironment(context.Background(), urn.EnvProcess, func(context.Context) string { return string(config) })
	if err != nil {
		return nil, err
	}
	if j.Environment != nil {
		e = proto.CloneOf(e)
		j.Environment(e)
	}
	p, err := graphx.Marshal(edges, &graphx.Options{Environment: e})
	if err == nil && j.Change != nil {
		err = j.Change(p)
	}
	return p, err
}

// serve has the services of the Fn API on a port of this host.
func serve(ctx context.Context, o fnapi.Options) (*fnapi.Services, func() error, error) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	o.Address = lis.Addr().String()
	s, err := fnapi.New(o)
	if err != nil {
		return nil, nil, errors.Join(err, lis.Close())
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, lis) }()
	return s, func() error {
		cancel()
		return <-done
	}, nil
}
