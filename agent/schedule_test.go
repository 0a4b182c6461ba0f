package agent

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// applyAll applies commands that must succeed.
func applyAll(t *testing.T, r *registry.Registry, commands ...registry.Command) {
	t.Helper()
	for _, c := range commands {
		data, err := registry.Encode(c, 1, "ann")
		if err != nil {
			t.Fatal(err)
		}
		if result := r.Apply(r.Applied()+1, data); result.Err() != nil {
			t.Fatal(result.Err())
		}
	}
}

func TestScheduledProgramIsNotCollected(t *testing.T) {
	r, hash := registry.New(), "sha256:"+strings.Repeat("a", 64)
	applyAll(t, r, &registry.PutArtifact{Hash: hash, Size: 10},
		&registry.PutSchedule{Spec: api.ScheduleSpec{Cron: "@yearly", Job: api.JobSpec{Name: "j", Parallelism: 1, Artifact: hash}}})
	later := time.Unix(1e9, 0)
	if todo := surplusPrograms(r.View(), later, 1); len(todo) != 0 {
		t.Fatalf("the program of a schedule is collected: %+v", todo[0])
	}
	applyAll(t, r, &registry.DeleteSchedule{Name: "j"})
	if todo := surplusPrograms(r.View(), later, 1); len(todo) != 1 {
		t.Fatalf("%d commands after the schedule was deleted, want 1", len(todo))
	}
}

func TestServersBelowLevel(t *testing.T) {
	member := func(name string, level int) gossip.Member {
		return gossip.Member{Meta: gossip.Meta{Node: api.Node{ID: api.NodeID(name + "-id"), Name: name}, Level: level}}
	}
	got := serversBelow(2, []raft.Server{{ID: "new-id"}, {ID: "old-id"}, {ID: "unknown-id"}},
		[]gossip.Member{member("new", 2), member("old", 0), member("worker", 0)})
	if want := []string{"old", "unknown-id"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRequestedBy(t *testing.T) {
	for caller, want := range map[string]string{
		"ada": `requested by token "ada"`, byAutoscaler: "requested by the autoscaler", "": "requested through the REST API",
	} {
		if got := requestedBy(web.WithCaller(t.Context(), caller)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestRepeatedRunEnds runs a job twice. Each run is so short that only its final report arrives, and both are equal.
func TestRepeatedRunEnds(t *testing.T) {
	r := registry.New()
	applyAll(t, r, &registry.RegisterNode{Node: api.Node{ID: "n", Name: "n", Slots: 1}})
	for version := uint64(1); version <= 2; version++ {
		id := api.AllocID(fmt.Sprint("j.", version))
		applyAll(t, r, &registry.SubmitJob{Spec: api.JobSpec{Name: "j", Parallelism: 1}})
		applyAll(t, r, &registry.PutAllocs{Job: "j", At: r.Index(),
			Place: []api.Alloc{{ID: id, Job: "j", Node: "n", Version: version, Slots: 1, Term: version, Coordinator: true}}})
		final := api.AllocStatus{Alloc: id, State: api.AllocEnded, Job: &api.JobReport{Status: api.JobFinished, Attempt: 1, Epoch: 1, Slots: 1}}
		applyAll(t, r, &registry.UpdateAllocs{Node: "n", Statuses: withInterimReports(r.View(), []api.AllocStatus{final})})
		if status := r.View().Job("j").Status; status != api.JobFinished {
			t.Fatalf("version %d is %s", version, status)
		}
	}
}

// attempts is a job that is in a new attempt each time it is asked.
type attempts struct{ n uint64 }

func (a *attempts) Stats(context.Context, string) (api.JobStats, error) {
	a.n++
	return api.JobStats{Attempt: a.n, Time: int64(a.n) * historyEvery.Microseconds()}, nil
}

func (*attempts) Inputs(context.Context, string) ([]string, error) { return nil, nil }

func (*attempts) Graph(context.Context, string) (api.JobGraph, error) { return api.JobGraph{}, nil }

// TestOnlyFailuresCountAsRestarts checks that upgrades raise no warning, and that as many failures do.
func TestOnlyFailuresCountAsRestarts(t *testing.T) {
	r := registry.New()
	h := newMetricsHistory(r, &attempts{}, slog.New(slog.DiscardHandler))
	warned := func() bool {
		h.sample(t.Context())
		point, findings := h.latest(r.View().Job("j"))
		if point == nil {
			t.Fatal("the job was not sampled")
		}
		return slices.ContainsFunc(findings, func(f api.Finding) bool { return f.Kind == "restarts" })
	}
	for range 5 {
		applyAll(t, r, &registry.SubmitJob{Spec: api.JobSpec{Name: "j", Parallelism: 1}})
		applyAll(t, r, &registry.PutAllocs{Job: "j", At: r.Index(), Status: api.JobRunning})
		if warned() {
			t.Fatal("a new version raised the warning")
		}
	}
	applyAll(t, r, &registry.RegisterNode{Node: api.Node{ID: "n", Name: "n", Slots: 1}})
	applyAll(t, r, &registry.PutAllocs{Job: "j", At: r.Index(),
		Place: []api.Alloc{{ID: "j.1", Job: "j", Node: "n", Version: 5, Slots: 1, Term: 1, Coordinator: true}}})
	for restarts := 1; restarts <= 3; restarts++ {
		applyAll(t, r, &registry.UpdateAllocs{Node: "n", Statuses: []api.AllocStatus{
			{Alloc: "j.1", State: api.AllocRunning, Job: &api.JobReport{Status: api.JobRunning, Restarts: restarts}}}})
		if got := warned(); got != (restarts == 3) {
			t.Fatalf("after %d failures the warning is %v", restarts, got)
		}
	}
}
