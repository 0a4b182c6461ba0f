package agent

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// programGCInterval is how often the leader looks for unused programs.
	programGCInterval = time.Minute
	// programGCGrace protects an uploaded program until its job is submitted. Ended jobs stay listed at least as long.
	programGCGrace = time.Hour
)

// collectPrograms deletes unused programs while this server leads. Each Beam job has its own program, so the limits
// would otherwise be reached eventually.
func (a *Agent) collectPrograms(ctx context.Context) {
	for retry.Sleep(ctx, programGCInterval) == nil {
		for _, c := range surplusPrograms(a.raft.Registry().View(), a.leader.wall(), int64(a.o.Config.Limits.Artifacts)) {
			// The registry rejects the deletion if a job has referenced the program in the meantime.
			if _, err := a.raft.Apply(ctx, c, "the leader, to free space"); err != nil && ctx.Err() == nil {
				a.log.Debug("cannot delete an unused program", "err", err)
			}
		}
	}
}

// surplusPrograms returns the commands that reduce the programs to three quarters of their limits on count and size. It
// deletes unreferenced programs, oldest first, and then, if necessary, ended jobs together with their programs.
func surplusPrograms(v *registry.View, now time.Time, budget int64) (todo []registry.Command) {
	old := now.Add(-programGCGrace).UnixMicro()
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
			continue // deleting the job would free nothing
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

// programsOf returns the distinct programs of a job's versions.
func programsOf(j *registry.Job) (all []string) {
	for i := range j.Versions {
		if hash := j.Versions[i].Spec.Artifact; hash != "" && !slices.Contains(all, hash) {
			all = append(all, hash)
		}
	}
	return all
}
