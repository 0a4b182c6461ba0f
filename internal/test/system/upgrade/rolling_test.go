//go:build integration

package upgrade

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/web/token"
)

// TestVersions runs a release beside today's version, and after it. See [testedReleases] for which.
func TestVersions(t *testing.T) {
	now := buildNow(t)
	// These runs change the working directory, so they precede the parallel subtests.
	backResults := uninterrupted(t, storedEvents, run.ModeStreaming, run.ModeBatch)
	rollResults := uninterrupted(t, rollingEvents, run.ModeStreaming)[run.ModeStreaming]
	for _, r := range testedReleases(t) {
		t.Run(string(r), func(t *testing.T) {
			old := buildRelease(t, r)
			parallel := func(name string, test func(t *testing.T, old, now version)) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					test(t, old, now)
				})
			}
			parallel("rolling", func(t *testing.T, old, now version) { roll(t, old, now, rollResults) })
			parallel("back", func(t *testing.T, old, now version) { back(t, old, now, backResults) })
			if r != first {
				parallel("rolling SQL", rollSQL)
				parallel("cdc", func(t *testing.T, old, now version) { onEachServer(t, old, now, database.resumeCDC) })
			}
			if r.hasStorage() {
				parallel("rolling storage", rollStorage)
				parallel("spread replicas", func(t *testing.T, old, now version) { spreadAll(t, old, now, map[string]any{"storage": "replicated"}) })
				parallel("spread bucket", func(t *testing.T, old, now version) { spreadAll(t, old, now, maps.Clone(bucketOnly)) })
				parallel("replicate", func(t *testing.T, old, now version) { onEachServer(t, old, now, database.resumeReplication) })
			}
		})
	}
}

// back resumes the jobs of today's version with the release, as after a rollback.
func back(t *testing.T, release, now version, want map[run.Mode]Results) {
	for _, l := range stored {
		if l.again == nil {
			continue
		}
		t.Run(l.name, func(t *testing.T) {
			dir := t.TempDir()
			l.leave(t, now.job, dir)
			if err := start(t, release.job, dir, l.again...); err != nil {
				t.Fatal(err)
			}
			got, err := Read(dir)
			if err != nil {
				t.Fatal(err)
			}
			if d := got.Differences(want[l.mode]); d != "" {
				t.Error(d)
			}
		})
	}
}

// roll upgrades a cluster of the release agent by agent while two jobs run: one is the
// release's program, one today's. Halfway it goes back once, and begins again.
func roll(t *testing.T, release, now version, want Results) {
	ctx, cancel := context.WithTimeout(t.Context(), 7*time.Minute)
	defer cancel()
	c, err := localcluster.Start(ctx, localcluster.Options{Binary: release.weir, Dir: filepath.Join(t.TempDir(), "c"), Servers: 3, Slots: 2, Log: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	r := &rolling{t: t, c: c, cli: release.weir}
	defer func() {
		if t.Failed() {
			r.tell()
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	for name, v := range map[string]version{"old": release, "new": now} {
		r.submit(ctx, name, v)
	}
	all := c.Nodes()
	for _, n := range all[:2] { // most servers, so that one of them leads
		r.replace(ctx, n, now)
	}
	// What is decided now has to be known to servers of both versions.
	r.cli = now.weir
	r.again(ctx, "old", release)
	for _, n := range all[:2] {
		r.replace(ctx, n, release)
	}
	for _, n := range all {
		r.replace(ctx, n, now)
	}
	for _, j := range r.jobs {
		r.finish(ctx, j, want)
	}
}

// rolling is a cluster with jobs.
type rolling struct {
	t    *testing.T
	c    *localcluster.Cluster
	cli  string // the weir that submits
	jobs []*running
}

// running is a job with the folder that it works in.
type running struct {
	name, dir string
	epoch     uint64 // that it has come to
}

// rollingEvents are of each source.
const rollingEvents = 3000

func (r *rolling) submit(ctx context.Context, name string, v version) {
	r.t.Helper()
	j := &running{name: name, dir: r.t.TempDir()}
	if err := Input(Config{Dir: j.dir, Events: rollingEvents}); err != nil {
		r.t.Fatal(err)
	}
	r.jobs = append(r.jobs, j)
	r.send(ctx, j, v)
}

// again submits a job that runs: it is replaced, and goes on.
func (r *rolling) again(ctx context.Context, name string, v version) {
	r.t.Helper()
	for _, j := range r.jobs {
		if j.name == name {
			r.send(ctx, j, v)
		}
	}
}

func (r *rolling) send(ctx context.Context, j *running, v version) {
	r.t.Helper()
	// By itself it takes far longer than all that is done to it.
	cmd := r.c.CLI(ctx, "submit", v.job, "--job", j.name, "--parallelism", "2", "--state", filepath.Join(j.dir, "state"), "--",
		"--dir", j.dir, "--events", fmt.Sprint(rollingEvents), "--rest", "5s")
	cmd.Path = r.cli
	if text, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("submit the program of %s: %v\n%s", v.name, err, text)
	}
	r.goesOn(ctx)
}

// goesOn waits until each job has committed more than before.
func (r *rolling) goesOn(ctx context.Context) {
	r.t.Helper()
	for _, j := range r.jobs {
		r.await(ctx, j, func(i api.JobInfo) bool {
			if i.Status != api.JobRunning || i.Epoch < j.epoch+2 {
				return false
			}
			j.epoch = i.Epoch
			return true
		})
	}
}

// await asks for a job until it is as wanted.
func (r *rolling) await(ctx context.Context, j *running, is func(api.JobInfo) bool) {
	r.t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		asking, cancel := context.WithTimeout(ctx, 5*time.Second)
		i, err := r.c.Client(token.Read).Job(asking, j.name, client.Wait{})
		cancel()
		if err == nil && is(i) {
			return
		}
		if err == nil && i.Status.Ended() {
			r.t.Fatalf("job %s is %s: %s", j.name, i.Status, i.Reason)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			r.t.Fatalf("job %s is %s in epoch %d, attempt %d: %s; %v", j.name, i.Status, i.Epoch, i.Attempt, i.Reason, err)
		}
	}
}

// replace has a node run another version, and wants the jobs to go on.
func (r *rolling) replace(ctx context.Context, n *localcluster.Node, v version) {
	r.t.Helper()
	r.t.Logf("%s gets %s", n.Name, v.name)
	if err := n.Stop(ctx); err != nil {
		r.t.Fatal(err)
	}
	n.Use(v.weir)
	if err := n.Start(ctx); err != nil {
		r.t.Fatal(err)
	}
	if err := r.c.Ready(ctx); err != nil {
		r.t.Fatal(err)
	}
	r.goesOn(ctx)
}

// finish has a job read the rest, and compares its results with those of an uninterrupted run.
func (r *rolling) finish(ctx context.Context, j *running, want Results) {
	if err := os.WriteFile(filepath.Join(j.dir, "go"), nil, 0o666); err != nil {
		r.t.Fatal(err)
	}
	r.await(ctx, j, func(i api.JobInfo) bool { return i.Status == api.JobFinished })
	got, err := Read(j.dir)
	if err != nil {
		r.t.Fatal(err)
	}
	if d := got.Differences(want); d != "" {
		r.t.Errorf("job %s: %s", j.name, d)
	}
}

// tell shows what agents have said.
func (r *rolling) tell() {
	for _, n := range r.c.Nodes() {
		r.t.Logf("%s:\n%s", n.Name, n.Tail(40))
	}
}
