package agent

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/weirflow/weir/cluster/registry"
)

const (
	// tidyEvery is how often the leader looks for programs that nobody needs.
	tidyEvery = time.Minute
	// freshFor is how long a program stays that no job has named yet: its submission follows. Jobs
	// that have ended are there for people as long at least.
	freshFor = time.Hour
)

// collectPrograms makes room for programs while this server leads. Each job of Beam's has one of its own, so
// that there would be too many in the end.
func (a *Agent) collectPrograms(ctx context.Context) {
	tick := time.NewTicker(tidyEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		for _, c := range surplusPrograms(a.raft.Registry().View(), a.leader.wall(), int64(a.o.Config.Limits.Artifacts)) {
			// One that was refused has been named meanwhile.
			if _, err := a.raft.Apply(ctx, c, "the leader, to free space"); err != nil && ctx.Err() == nil {
				a.log.Debug("cannot delete an unused program", "err", err)
			}
		}
	}
}

// surplusPrograms is what has to go so that programs take three quarters of what they may, by number and by
// bytes: programs that no job names, the oldest first, and where that is not enough, jobs that have
// ended, with theirs.
func surplusPrograms(v *registry.View, now time.Time, budget int64) (todo []registry.Command) {
	old := now.Add(-freshFor).UnixMicro()
	programs := map[string]*registry.Artifact{}
	var free []*registry.Artifact
	var bytes int64
	for _, p := range v.Artifacts() {
		programs[p.Hash] = p
		bytes += p.Size
	}
	count := len(programs)
	users := map[string]int{}
	var ended []*registry.Job
	for _, j := range v.Jobs() {
		for _, hash := range programsOf(j) {
			users[hash]++
		}
		if j.Status.Ended() && j.Since < old {
			ended = append(ended, j)
		}
	}
	for _, s := range v.Schedules() {
		users[s.Spec.Job.Artifact]++
	}
	for hash, p := range programs {
		if users[hash] == 0 && p.Time < old {
			free = append(free, p)
		}
	}
	slices.SortFunc(free, func(x, y *registry.Artifact) int {
		return cmp.Or(cmp.Compare(x.Time, y.Time), cmp.Compare(x.Hash, y.Hash))
	})
	slices.SortFunc(ended, func(x, y *registry.Job) int {
		return cmp.Or(cmp.Compare(x.Since, y.Since), cmp.Compare(x.Name, y.Name))
	})
	full := func() bool { return count > registry.MaxArtifacts*3/4 || bytes > budget/4*3 }
	drop := func(p *registry.Artifact) {
		todo = append(todo, &registry.DeleteArtifact{Hash: p.Hash})
		count--
		bytes -= p.Size
	}
	for len(free) > 0 && full() {
		drop(free[0])
		free = free[1:]
	}
	for len(ended) > 0 && full() {
		j := ended[0]
		ended = ended[1:]
		hashes := programsOf(j)
		if len(hashes) == 0 {
			continue // it takes no room
		}
		todo = append(todo, &registry.ForgetJob{Job: j.Name})
		for _, hash := range hashes {
			users[hash]--
			if users[hash] == 0 && programs[hash] != nil {
				drop(programs[hash])
			}
		}
	}
	return todo
}

// programsOf are the programs that a job's versions name, each once.
func programsOf(j *registry.Job) (all []string) {
	for i := range j.Versions {
		if hash := j.Versions[i].Spec.Artifact; hash != "" && !slices.Contains(all, hash) {
			all = append(all, hash)
		}
	}
	return all
}
