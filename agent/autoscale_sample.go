package agent

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/scheduler/rescale"
)

// parallelism returns the job's current parallelism.
func parallelism(j *registry.Job) int { return cmp.Or(j.Scale.Parallelism, j.Spec().Parallelism) }

// sampleOf converts a job's metrics to a sample. It fails unless all subtasks have reported, because a missing subtask
// would look like a drop in load.
func sampleOf(parallelism int, now time.Time, g *api.JobGraph, stats *api.JobStats) (rescale.Sample, error) {
	of := make(map[string]*api.OperatorStats, len(stats.Operators))
	for i := range stats.Operators {
		of[stats.Operators[i].ID] = &stats.Operators[i]
	}
	s := rescale.Sample{At: now.UnixMicro(), Parallelism: parallelism}
	names := chainLabels(g)
	for _, c := range upstreamFirst(g) {
		if len(c.Operators) == 0 {
			return s, fmt.Errorf("chain %s has no operators", c.ID)
		}
		first := of[c.Operators[0].ID]
		if first == nil || first.Parallelism < c.Parallelism {
			n := 0
			if first != nil {
				n = first.Parallelism
			}
			return s, fmt.Errorf("only %d of %d subtasks of %s have reported metrics", n, c.Parallelism, c.Operators[0].Name)
		}
		l := rescale.Load{ID: names[c.ID], Subtasks: first.Parallelism, In: first.RateIn,
			Busy: first.Busy, Busiest: first.Busiest, Backpressured: first.Backpressured}
		var from []string
		for _, x := range g.Exchanges {
			if in := names[x.FromChain]; x.ToChain == c.ID && !slices.Contains(l.Inputs, in) {
				l.Inputs = append(l.Inputs, in)
			}
			if x.FromChain == c.ID && !slices.Contains(from, x.From) {
				from = append(from, x.From)
				if o := of[x.From]; o != nil {
					l.Out += o.RateOut
				}
			}
		}
		s.Loads = append(s.Loads, l)
	}
	if len(s.Loads) == 0 {
		return s, errors.New("the job's graph is empty")
	}
	return s, nil
}

// chainLabels returns a display name for each chain: the name of its first operator, plus the ID if that is ambiguous.
func chainLabels(g *api.JobGraph) map[string]string {
	count := map[string]int{}
	for _, c := range g.Chains {
		if len(c.Operators) > 0 {
			count[c.Operators[0].Name]++
		}
	}
	all := make(map[string]string, len(g.Chains))
	for _, c := range g.Chains {
		switch {
		case len(c.Operators) == 0 || c.Operators[0].Name == "":
			all[c.ID] = c.ID
		case count[c.Operators[0].Name] > 1:
			all[c.ID] = c.Operators[0].Name + " (" + c.ID + ")"
		default:
			all[c.ID] = c.Operators[0].Name
		}
	}
	return all
}

// upstreamFirst returns the chains in topological order. Job graphs are acyclic; chains in a cycle would come last.
func upstreamFirst(g *api.JobGraph) (all []*api.GraphChain) {
	done := make(map[string]bool, len(g.Chains))
	for len(all) < len(g.Chains) {
		before := len(all)
		for i := range g.Chains {
			c := &g.Chains[i]
			waits := slices.ContainsFunc(g.Exchanges, func(x api.GraphExchange) bool { return x.ToChain == c.ID && !done[x.FromChain] })
			if !done[c.ID] && !waits {
				done[c.ID] = true
				all = append(all, c)
			}
		}
		if len(all) == before {
			for i := range g.Chains {
				if c := &g.Chains[i]; !done[c.ID] {
					all = append(all, c)
				}
			}
			return all
		}
	}
	return all
}

// freeSlots returns the number of free slots in a zone, or in the whole cluster if zone is empty.
func freeSlots(v *registry.View, zone string) (free int) {
	for _, n := range v.Nodes() {
		if n.Usable() && (zone == "" || zone == n.Info.Zone) {
			free += max(0, n.Info.Slots-v.Used(n.Info.ID))
		}
	}
	return free
}

// capToFreeSlots limits a scale-up to the free slots, because a job that waits for slots makes no progress.
func capToFreeSlots(d *rescale.Decision, s *rescale.Sample, free int) {
	if d.Parallelism <= s.Parallelism+free {
		return
	}
	d.Reason += fmt.Sprintf("; the available slots allow %d", s.Parallelism+free)
	d.Parallelism = s.Parallelism + free
	d.Change = free > 0
}
