//go:build integration

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/scheduler/batch"
	"github.com/weirflow/weir/web/token"
)

// TestRegions loses an agent, a coordinator, and the agent of one, half-way in a job of three
// regions in batch mode. What runs again is what was lost, with those that have read it: the
// job's events say so.
func TestRegions(t *testing.T) {
	job, weir := program.Path(t, "internal/test/system/chaos/job"), program.Path(t, "cmd/weir")
	var input []event
	for i := range 4000 {
		input = append(input, event{ID: int64(i), Key: int64(i*7) % 41, Time: int64(i), Value: int64(i*13) % 97})
	}
	dir := t.TempDir()
	writeEvents(t, filepath.Join(dir, "left"), input, 8)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c, err := localcluster.Start(ctx, localcluster.Options{Binary: weir, Dir: filepath.Join(dir, "cluster"), Workers: 3, Slots: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	for _, name := range []string{"agent", "coordinator", "coordinators-agent"} {
		r := &regions{t: t, c: c, name: name, dir: filepath.Join(dir, name)}
		if !t.Run(name, func(t *testing.T) { r.t = t; r.run(ctx, job, filepath.Join(dir, "left"), input) }) {
			return
		}
		for _, n := range c.Nodes() {
			if err := errors.Join(n.Start(ctx), c.Ready(ctx)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

type regions struct {
	t         *testing.T
	c         *localcluster.Cluster
	name, dir string
}

const regionTasks = 4

func (r *regions) run(ctx context.Context, job, input string, all []event) {
	t := r.t
	hold := filepath.Join(r.dir, "hold")
	if err := os.MkdirAll(hold, 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := r.c.Run(ctx, "submit", job, "--job", r.name, "--parallelism", strconv.Itoa(regionTasks), "--state", filepath.Join(r.dir, "state"),
		"--spread", "spread", "--slots-per-executor", "2",
		"--", "--mode=batch", "--left="+input, "--output="+filepath.Join(r.dir, "out"), "--parts=keyed", "--slow=200ms", "--hold="+hold); err != nil {
		t.Fatal(err)
	}
	// Else the first executor that is there may do all of the first region.
	r.until(ctx, func() error {
		there, err := filepath.Glob(filepath.Join(hold, "subtask-*"))
		if err == nil && len(there) < regionTasks {
			err = fmt.Errorf("of the first region run %q", there)
		}
		return err
	})
	if err := os.WriteFile(filepath.Join(hold, "go"), nil, 0o666); err != nil {
		t.Fatal(err)
	}
	// All of the first region have finished when one of the second runs.
	r.until(ctx, func() error {
		if len(r.matching(ctx, `^task slow/\d+ runs`)) == 0 {
			return errors.New("the second region does not run")
		}
		return nil
	})
	// A coordinator that is lost takes with it what it has not noted yet.
	r.until(ctx, func() error {
		n, err := r.noted(ctx)
		if err == nil && n < regionTasks {
			err = fmt.Errorf("of the first region %d tasks are noted as finished", n)
		}
		return err
	})
	r.harm(ctx)
	r.until(ctx, func() error {
		j, err := r.c.Client(token.Data).Job(ctx, r.name, client.Wait{})
		if err == nil && j.Status != api.JobFinished {
			err = fmt.Errorf("it is %s", j.Status)
		}
		return err
	})
	out := folder{root: filepath.Join(r.dir, "out")}
	got, err := out.look()
	if err != nil {
		t.Fatal(err)
	}
	if d := oracle([]string{"keyed"}, all, nil).differences(got); d != "" {
		t.Error(d)
	}
	r.judge(ctx)
	if t.Failed() {
		for _, text := range r.matching(ctx, "") {
			t.Log(text)
		}
	}
}

// noted counts the tasks of the first region that the job's journal has.
func (r *regions) noted(ctx context.Context) (n int, err error) {
	st, err := store.Open(ctx, filepath.Join(r.dir, "state"))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	parts, err := store.OpenJob(st, flow.JobID(r.name), store.JobOptions{}).ReadJournal(ctx, flow.Attempt(1<<32))
	if err != nil {
		return 0, err
	}
	for _, part := range parts {
		entries, err := batch.DecodePart(part)
		if err != nil {
			return 0, err
		}
		for _, e := range entries {
			if e.Finished != nil && e.Finished.Unit.Chain == "left" {
				n++
			}
		}
	}
	return n, nil
}

// harm kills what the test is named after.
func (r *regions) harm(ctx context.Context) {
	r.t.Helper()
	j, err := r.c.Client(token.Data).Job(ctx, r.name, client.Wait{})
	if err != nil {
		r.t.Fatal(err)
	}
	for _, a := range j.Allocs {
		if a.Status.State != api.AllocRunning || a.Alloc.Coordinator != (r.name != "agent") {
			continue
		}
		r.t.Logf("%s on %s", a.Alloc.ID, a.NodeName)
		if r.name == "coordinator" {
			err = syscall.Kill(a.Status.PID, syscall.SIGKILL)
		} else {
			err = r.c.Node(a.NodeName).Kill()
		}
		if err == nil && r.name == "coordinators-agent" {
			err = r.c.Node(a.NodeName).Start(ctx)
		}
		if err != nil {
			r.t.Fatal(err)
		}
		return
	}
	r.t.Fatalf("there is nothing to be killed: %+v", j.Allocs)
}

// judge looks at what has run again.
func (r *regions) judge(ctx context.Context) {
	t := r.t
	again, lost := r.matching(ctx, `^task (left/\d+) runs again`), r.matching(ctx, `^the output of task (left/\d+) .* is lost`)
	began := r.matching(ctx, `^task (left/\d+) runs on`)
	switch r.name {
	case "agent":
		// What lay there is lost and is made again; the others of the first region are left
		// alone, and those of the second have read what was lost.
		if !slices.Equal(again, lost) || len(lost) == 0 || len(lost) == regionTasks {
			t.Errorf("of the first region %q ran again, and the outputs of %q were lost", again, lost)
		}
		if n := len(r.matching(ctx, `^task (slow/\d+) runs again`)); n == 0 {
			t.Error("nothing of the second region ran again")
		}
	case "coordinator":
		if len(again) > 0 || len(lost) > 0 || len(began) > 1 {
			t.Errorf("of the first region %q ran again", again)
		}
		fallthrough
	default:
		if len(r.matching(ctx, `^chain (left): \d+ tasks have finished in an earlier run`)) == 0 {
			t.Error("nothing of what the first coordinator has done was of use to the second")
		}
	}
}

// matching are the job's events that match, or of each the group that does, each once and in
// order.
func (r *regions) matching(ctx context.Context, pattern string) (all []string) {
	r.t.Helper()
	events, err := client.All(func(p client.Page) ([]api.JobEvent, string, error) {
		l, err := r.c.Client(token.Data).Events(ctx, r.name, p)
		return l.Items, l.Next, err
	})
	if err != nil {
		r.t.Fatal(err)
	}
	re := regexp.MustCompile(pattern)
	for _, e := range events {
		if m := re.FindStringSubmatch(e.Message); m != nil {
			text := e.Message
			if len(m) > 1 {
				text = m[1]
			}
			all = append(all, text)
		}
	}
	if pattern != "" {
		slices.Sort(all)
		all = slices.Compact(all)
	}
	return all
}

// until looks until look says nil.
func (r *regions) until(ctx context.Context, look func() error) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		err := look()
		if err == nil {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			r.t.Fatalf("%v\n%q", err, r.matching(context.WithoutCancel(ctx), ""))
		}
	}
}
