//go:build integration

package upgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/web/token"
)

// version is weir and the program job, as one version has them.
type version struct{ name, weir, job string }

// buildNow builds what is there now.
func buildNow(t *testing.T) version {
	t.Helper()
	dir := t.TempDir()
	weir, err := localcluster.Build(t.Context(), dir, "cmd/weir")
	if err != nil {
		t.Fatal(err)
	}
	program, err := localcluster.Build(t.Context(), dir, "internal/test/system/upgrade/job")
	if err != nil {
		t.Fatal(err)
	}
	return version{"today's version", weir, program}
}

// buildRelease builds the release from the history of this repository, with the pipeline as it is
// now: that it compiles there says that it calls nothing new.
func buildRelease(t *testing.T, r release) version {
	t.Helper()
	dir := t.TempDir()
	archive := exec.CommandContext(t.Context(), "git", "archive", string(r))
	archive.Dir = root
	var said bytes.Buffer
	archive.Stderr = &said
	out, err := archive.StdoutPipe()
	if err == nil {
		err = archive.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(extract(out, dir), archive.Wait()); err != nil {
		t.Fatalf("git archive: %v\n%s", err, &said)
	}
	for _, pattern := range []string{"*.go", "job/*.go"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			to := filepath.Join(dir, "internal/test/system/upgrade", name)
			data, err := os.ReadFile(name)
			if err == nil {
				err = errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, data, 0o644))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	v := version{"release " + string(r), filepath.Join(dir, "bin/weir"), filepath.Join(dir, "bin/job")}
	build := exec.CommandContext(t.Context(), "go", "build", "-o", "bin/", "./cmd/weir", "./internal/test/system/upgrade/job")
	build.Dir = dir
	if text, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the release: %v\n%s", err, text)
	}
	return v
}

// TestVersions runs each release beside today's version, and after it.
func TestVersions(t *testing.T) {
	now := buildNow(t)
	eachRelease(t, func(t *testing.T, r release) {
		old := buildRelease(t, r)
		t.Run("back", func(t *testing.T) { back(t, old, now) })
		t.Run("rolling", func(t *testing.T) { roll(t, old, now) })
		if r != first {
			t.Run("rolling SQL", func(t *testing.T) { rollSQL(t, old, now) })
			t.Run("cdc", func(t *testing.T) { resumeCDC(t, old, now) })
		}
	})
}

// back has the release go on with what today's version has left: whoever takes an upgrade back
// keeps his jobs.
func back(t *testing.T, release, now version) {
	for _, l := range stored {
		if l.again == nil {
			continue
		}
		t.Run(l.name, func(t *testing.T) {
			dir, alone := t.TempDir(), t.TempDir()
			l.leave(t, now.job, dir)
			if err := start(t, release.job, dir, l.again...); err != nil {
				t.Fatal(err)
			}
			got, err := Read(dir)
			if err == nil {
				err = Input(Config{Dir: alone, Events: storedEvents})
			}
			if err != nil {
				t.Fatal(err)
			}
			if d := got.Differences(carryOut(t, alone, storedEvents, run.Options{Parallelism: 2, Mode: l.mode})); d != "" {
				t.Error(d)
			}
		})
	}
}

// roll upgrades a cluster of the release agent by agent while two jobs run: one is the
// release's program, one today's. Halfway it goes back once, and begins again.
func roll(t *testing.T, release, now version) {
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
		r.finish(ctx, j)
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

// finish has a job read the rest, and compares its results with those of a run of its own.
func (r *rolling) finish(ctx context.Context, j *running) {
	if err := os.WriteFile(filepath.Join(j.dir, "go"), nil, 0o666); err != nil {
		r.t.Fatal(err)
	}
	r.await(ctx, j, func(i api.JobInfo) bool { return i.Status == api.JobFinished })
	got, err := Read(j.dir)
	if err != nil {
		r.t.Fatal(err)
	}
	dir := r.t.TempDir()
	if err := Input(Config{Dir: dir, Events: rollingEvents}); err != nil {
		r.t.Fatal(err)
	}
	if d := got.Differences(carryOut(r.t, dir, rollingEvents, run.Options{Parallelism: 2})); d != "" {
		r.t.Errorf("job %s: %s", j.name, d)
	}
}

// tell shows what agents have said.
func (r *rolling) tell() {
	for _, n := range r.c.Nodes() {
		r.t.Logf("%s:\n%s", n.Name, n.Tail(40))
	}
}
