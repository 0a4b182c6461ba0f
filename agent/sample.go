package agent

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/weirflow/weir/api"
)

// Sample asks all executors of a job to sample the records on an edge.
func (b *backend) Sample(ctx context.Context, name string, q api.SampleQuery) (s api.Sample, err error) {
	g, err := b.Graph(ctx, name)
	if err != nil {
		return s, err
	}
	edges := g.Edges()
	i := slices.IndexFunc(edges, func(e api.GraphEdge) bool { return e.ID == q.Edge })
	if i < 0 {
		return s, api.Errorf(api.CodeNotFound, "job %q has no edge %q", name, q.Edge).WithHint("the job's graph lists all ids")
	}
	s = api.Sample{Job: name, Edge: q.Edge, From: edges[i].From, To: edges[i].To, Records: []api.SampleRecord{}}
	v := b.view()
	all, err := liveExecutors(v, name)
	if err != nil {
		return s, err
	}
	var mu sync.Mutex
	var failed error
	answered := 0
	var wg sync.WaitGroup
	for _, a := range all {
		wg.Go(func() {
			var part api.Sample
			text, err := b.a.askAt(ctx, v, a, api.AskSample(q.Edge, q.Records, q.Over), q.Over+api.SampleGrace)
			if err == nil {
				err = json.Unmarshal([]byte(text), &part)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = err
				return
			}
			answered++
			s.Add(&part)
		})
	}
	wg.Wait()
	if failed != nil && (answered == 0 || len(s.Records) == 0) {
		return s, unreachable(failed) // any of the errors will do
	}
	s.Keep(q.Records, sampleBytes)
	return s, nil
}

// sampleBytes bounds the total size of the records in a response.
const sampleBytes = 1 << 20
