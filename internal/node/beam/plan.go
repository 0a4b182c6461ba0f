package beam

import (
	"errors"
	"fmt"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/fnapi/environment"
	"github.com/weirflow/weir/beam/jobservice"
	"github.com/weirflow/weir/beam/stage"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
)

// planOptions is what a plan depends on besides the pipeline.
type planOptions struct {
	// parallelism is that of operators that set none.
	parallelism int
	// state is where the job keeps its epochs, savepoint where it begins; empty for nowhere.
	state, savepoint string
}

// planned is how a pipeline runs.
func planned(p *pipepb.Pipeline, o jobservice.Options, so stage.Options, h planOptions) (*translate.Plan, *graph.Plan, error) {
	from, err := translate.New(p)
	if err != nil {
		return nil, nil, err
	}
	if o.Parallelism == 0 && from.Played() {
		// What comes out may depend on the order of events, which several subtasks do not keep.
		h.parallelism = 1
	}
	g, err := stage.Graph(from, so)
	if err != nil {
		return nil, nil, err
	}
	awaits := awaitsCommits(from)
	if o.Mode == jobservice.ModeBatch && awaits {
		return nil, nil, errors.New("a DoFn of the pipeline waits for checkpoints to complete, which batch mode does not take: remove the option weir_mode")
	}
	mode, err := modeOf(!node.Bounded(g) || awaits, o, h.savepoint)
	if err == nil && mode == graph.Streaming && h.state != "" {
		// Only now it is known in which mode the graph runs.
		so.Restarts = true
		g, err = stage.Graph(from, so)
	}
	if err != nil {
		return nil, nil, err
	}
	plan, err := node.Build(g, graph.PlanOptions{Parallelism: h.parallelism, Chaining: true, Mode: mode})
	return from, plan, err
}

// Check refuses a pipeline that executors on other hosts could not run.
func Check(p *pipepb.Pipeline, o jobservice.Options, parallelism int, state string) error {
	services, err := fnapi.New(fnapi.Options{Address: "127.0.0.1:0"})
	if err != nil {
		return err
	}
	defer services.Close()
	w := stage.NewWorkers(services, func(string, *pipepb.Environment) environment.Config { return environment.Config{} })
	defer func() { _ = w.Close() }() // It has started nothing.
	from, _, err := planned(p, o, stage.Options{Name: "check", Workers: w}, planOptions{parallelism, state, o.Savepoint})
	if err != nil {
		return err
	}
	return checkEnvironments(from, environment.Config{Services: services, Elsewhere: true})
}

// checkEnvironments refuses those whose workers can't be started.
func checkEnvironments(plan *translate.Plan, c environment.Config) error {
	seen := map[string]bool{}
	for _, s := range plan.Steps {
		if s.Stage == nil || seen[s.Stage.Environment] {
			continue
		}
		id := s.Stage.Environment
		seen[id] = true
		c.Job = "check"
		c.ID = id
		c.Environment = plan.Environments[id]
		if _, err := environment.New(c); err != nil {
			return err
		}
	}
	return nil
}

// awaitsCommits says whether a function waits for commits: it wants input that is committed, or may
// go on until it hears that what it has put out is. In batch mode, which commits at the end, it
// would wait for ever.
func awaitsCommits(plan *translate.Plan) bool {
	return slices.ContainsFunc(plan.Steps, func(s *translate.Step) bool {
		return s.Stage != nil && (s.Stage.StableInput || s.Stage.Finalises && s.Stage.Splittable != "")
	})
}

// modeOf is the mode in which a pipeline runs. Left to us that is batch, unless it needs epochs
// or calls itself a stream; state of a savepoint is that of streams.
func modeOf(epochs bool, o jobservice.Options, savepoint string) (graph.Mode, error) {
	switch {
	case o.Mode == jobservice.ModeBatch && savepoint != "":
		return 0, fmt.Errorf("a job cannot start from the savepoint %s in batch mode, which does not restore state: remove the option weir_mode", savepoint)
	case o.Mode == jobservice.ModeBatch:
		return graph.Batch, nil
	case o.Mode == jobservice.ModeStreaming || o.Streaming || o.Update || savepoint != "" || epochs:
		return graph.Streaming, nil
	}
	return graph.Batch, nil
}

// bounds fits the bundles of a job's stages into its share of the memory.
func bounds(o *stage.Options, share int64, parallelism int) {
	if share == 0 {
		return
	}
	each := int(share) / (4 * parallelism)
	o.Output = slices.Max([]int{1 << 20, min(each, 32<<20)})
	o.BundleBytes = slices.Max([]int{256 << 10, min(each/4, 4<<20)})
}
