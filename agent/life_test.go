package agent

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// TestLife: an agent that was started again has lost what it ran, though its first report came
// to nobody who leads.
func TestLife(t *testing.T) {
	g := newRig(t)
	g.start("a")
	g.until("the agent is here", func(v *registry.View) bool { return v.Node("a") != nil })
	g.apply(&registry.SubmitJob{Spec: api.JobSpec{Name: "clicks", Parallelism: 1}, Request: "1"})
	v := g.until("the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	first := v.AllocsOf("clicks")[0].Alloc
	node := v.Node("a").Info
	g.silence("a")
	report := func(life, seq uint64) error {
		_, err := g.lead.Report(context.Background(), &api.Report{Seq: seq, Life: life, Node: node})
		return err
	}
	if err := report(2, 7); err != nil {
		t.Fatal(err)
	}
	g.until("what ran is lost", func(v *registry.View) bool {
		return v.Alloc(first.ID).Status.State == api.AllocLost && v.Node("a").Life == 2
	})
	if err := report(1, 99); err == nil {
		t.Error("what an earlier start told was taken")
	}
	if n := g.raft.Registry().View().Node("a"); n.Life != 2 {
		t.Errorf("start %d is known", n.Life)
	}
}

// TestNextLife: each start has a number of its own, and no broken file passes for a first one.
func TestNextLife(t *testing.T) {
	file := filepath.Join(t.TempDir(), "life")
	for want := uint64(1); want < 4; want++ {
		if got, err := nextLife(file); err != nil || got != want {
			t.Fatal(got, err)
		}
	}
	if err := os.WriteFile(file, []byte("many\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := nextLife(file); err == nil {
		t.Error("a broken file was taken for a number")
	}
}

// TestFullDisk: an agent that starts on a full disk loses nothing, and starts once there is free space.
func TestFullDisk(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("there is no /dev/full here")
	}
	dir := t.TempDir()
	life, id := filepath.Join(dir, "life"), filepath.Join(dir, "node-id")
	if _, err := nextLife(life); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{life, id} {
		if err := os.Symlink("/dev/full", file+".new"); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := nextLife(life); err == nil {
		t.Errorf("start %d was counted on a full disk", n)
	}
	if _, err := nodeID(id, "a"); err == nil {
		t.Error("a number was made on a full disk")
	}
	for _, file := range []string{life, id} {
		if err := os.Remove(file + ".new"); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := nextLife(life); err != nil || n != 2 {
		t.Errorf("start %d after one that failed: %v", n, err)
	}
	made, err := nodeID(id, "a")
	if err != nil {
		t.Error(err)
	}
	if again, err := nodeID(id, "a"); err != nil || again != made {
		t.Errorf("the agent is %s, and was %s: %v", again, made, err)
	}
}

// TestLeave: an agent that leaves starts nothing in the place of what it has ended.
func TestLeave(t *testing.T) {
	g := newRig(t)
	a := g.start("a")
	g.until("the agent is here", func(v *registry.View) bool { return v.Node("a") != nil })
	g.apply(&registry.SubmitJob{Spec: api.JobSpec{Name: "clicks", Parallelism: 1}, Request: "1"})
	v := g.until("the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	first := v.AllocsOf("clicks")[0].Alloc.ID
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	a.link.stopApplyingOrders(ctx)
	if err := a.runs.Kill(ctx, "test"); err != nil {
		t.Fatal(err)
	}
	a.link.reportSoon()
	g.until("another is placed", func(v *registry.View) bool {
		return slices.ContainsFunc(v.AllocsOf("clicks"), func(x *registry.Alloc) bool { return x.Alloc.ID != first && x.Live() })
	})
	a.link.leave(ctx)
	g.until("it has left", func(v *registry.View) bool { return v.Node("a").Status == api.NodeLeft })
	for _, s := range a.runs.Statuses() {
		if s.Alloc != first {
			t.Errorf("%s was started while the agent left", s.Alloc)
		}
	}
}

// TestDrainWaits: of a job that has no place but on a node that is drained its events say so, once.
func TestDrainWaits(t *testing.T) {
	g := newRig(t)
	g.start("a")
	g.until("the agent is here", func(v *registry.View) bool { return v.Node("a") != nil })
	g.apply(&registry.SubmitJob{Spec: api.JobSpec{Name: "clicks", Parallelism: 1}, Request: "1"})
	g.until("the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	g.apply(&registry.SetNodeStatus{Node: "a", Status: api.NodeDraining})
	waits := func(v *registry.View) (n int) {
		for _, e := range v.Job("clicks").Events {
			if e.Node == "a" && strings.Contains(e.Text, "to move off the node") {
				n++
			}
		}
		return n
	}
	g.until("it is said what the job waits for", func(v *registry.View) bool { return waits(v) == 1 })
	// It is decided again with each change.
	g.apply(&registry.SubmitJob{Spec: api.JobSpec{Name: "other", Parallelism: 1}, Request: "2"})
	v := g.until("the other job waits", func(v *registry.View) bool { return v.Job("other").Reason != "" })
	if waits(v) != 1 {
		t.Errorf("that was said %d times", waits(v))
	}
}
