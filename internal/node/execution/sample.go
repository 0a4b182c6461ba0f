package execution

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/obs"
)

// maxSamples is how many may be taken at one time.
const maxSamples = 4

// sample answers with records of an edge, beside the goroutine that hears the agent: it takes a while.
func (x *Execution) sample(ctx context.Context, request uint64, edge string, records int, over time.Duration) {
	if x.sampling.Add(1) > maxSamples {
		x.sampling.Add(-1)
		x.answer(request, "", fmt.Errorf("%d samples are already being taken: try again in a moment", maxSamples))
		return
	}
	x.side.Go(func() {
		s, err := x.asked.sample(ctx, edge, records, over)
		x.sampling.Add(-1)
		var text strings.Builder
		if err == nil {
			e := json.NewEncoder(&text)
			e.SetEscapeHTML(false) // what is text stays as it is
			err = e.Encode(s)
		}
		x.answer(request, text.String(), err)
	})
}

// sample looks at what the tasks here send on an edge. It may be called from any goroutine.
func (a *askable) sample(ctx context.Context, edge string, records int, over time.Duration) (*api.Sample, error) {
	s, output, ok := edgeOf(a.plan.Load(), edge)
	if !ok {
		return nil, fmt.Errorf("the job has no edge %q", edge)
	}
	s.Job = a.job
	var least uint64
	if r := a.report.Load(); r != nil {
		least = r.Attempt
	}
	all, _ := a.figures.registry.Newest(least)
	ctx, stop := context.WithTimeout(ctx, over+api.SampleGrace)
	defer stop()
	var mu sync.Mutex
	var errs []error
	var side sync.WaitGroup
	from := s.From // s changes with each answer
	for _, o := range all {
		if o.ID != from {
			continue
		}
		side.Go(func() {
			seen, err := o.Task.Sample(ctx, obs.Sampling{Operator: o.ID, Output: int(output), Records: records, Bytes: api.SampleBytes, Over: over})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
				return
			}
			s.Add(partOf(o.Subtask, &seen))
		})
	}
	side.Wait()
	if len(s.Records) == 0 && len(errs) > 0 {
		return nil, errs[0] // as good as any
	}
	s.Keep(records, api.SampleBytes)
	return s, nil
}

func partOf(subtask int, seen *obs.Sampled) *api.Sample {
	s := &api.Sample{Type: seen.Type, Passed: seen.Passed}
	for i := range seen.Records {
		r := &seen.Records[i]
		one := api.SampleRecord{Task: subtask, Value: r.JSON, Start: r.Start, Bytes: r.Bytes}
		if r.Time != math.MinInt64 {
			one.Time = &r.Time
		}
		s.Records = append(s.Records, one)
	}
	return s
}

// edgeOf finds an edge between chains, or within one.
func edgeOf(p *graph.Plan, edge string) (*api.Sample, flow.Outlet, bool) {
	for i := range p.Chains {
		c := &p.Chains[i]
		for _, x := range c.Outputs {
			if x.Edge.String() == edge {
				return &api.Sample{Edge: edge, From: string(x.From), To: string(x.To), Records: []api.SampleRecord{}}, x.Output, true
			}
		}
		for _, l := range c.Links {
			if linkEdge(l) == edge {
				return &api.Sample{Edge: edge, From: string(l.From), To: string(l.To), Records: []api.SampleRecord{}}, l.Output, true
			}
		}
	}
	return nil, 0, false
}

// linkEdge is the id of an edge within a chain: no other ends at that port.
func linkEdge(l graph.Link) string { return flow.EdgeID{To: l.To, Port: l.Port}.String() }
