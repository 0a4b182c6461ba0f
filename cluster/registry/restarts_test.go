package registry

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/api"
)

// TestRestartsOfAJob goes through a job's life: what its user or the leader has wanted is no restart,
// a coordinator that is lost or a task that fails is one.
func TestRestartsOfAJob(t *testing.T) {
	r := New()
	do(t, r, &RegisterNode{Node: api.Node{ID: "n", Name: "n", Slots: 9}})
	term, alloc := uint64(0), api.AllocID("")
	place := func(stop ...api.AllocID) {
		term++
		alloc = api.AllocID(fmt.Sprintf("j.%d", term))
		do(t, r, &PutAllocs{Job: "j", At: r.Index(), Stop: stop, Place: []api.Alloc{
			{ID: alloc, Job: "j", Node: "n", Version: r.View().Job("j").Spec().Version, Coordinator: true, Slots: 1, Term: term}}})
	}
	tell := func(state api.AllocState, attempt uint64, restarts int) {
		do(t, r, &UpdateAllocs{Node: "n", Statuses: []api.AllocStatus{
			{Alloc: alloc, State: state, Job: &api.JobReport{Status: api.JobRunning, Attempt: attempt, Restarts: restarts}}}})
	}
	want := func(what string, n int) {
		t.Helper()
		if j := r.View().Job("j"); j.Restarts(j.Report) != n {
			t.Errorf("%s: %d restarts, not %d", what, j.Restarts(j.Report), n)
		}
	}
	submit := &SubmitJob{Spec: api.JobSpec{Name: "j", Parallelism: 1}}
	do(t, r, submit)
	place()
	tell(api.AllocRunning, 1, 0)
	tell(api.AllocRunning, 2, 1)
	want("a task has failed", 1)
	tell(api.AllocFailed, 2, 1)
	place()
	tell(api.AllocRunning, 3, 0)
	want("the coordinator is another", 2)
	place(alloc)
	tell(api.AllocRunning, 4, 0)
	want("it has moved to another node", 2)
	tell(api.AllocRunning, 5, 0)
	want("it has another parallelism", 2)
	do(t, r, submit)
	want("it is submitted again", 0)
	tell(api.AllocRunning, 6, 1)
	want("the old version has restarted meanwhile", 0)
	place(alloc)
	tell(api.AllocRunning, 7, 0)
	want("the new version runs", 0)
	tell(api.AllocRunning, 8, 1)
	want("a task of it has failed", 1)
}

// TestDrainIsNoRestart moves workers off a draining node. Their coordinator takes each of them for a lost executor.
func TestDrainIsNoRestart(t *testing.T) {
	r := New()
	for _, id := range []api.NodeID{"a", "b"} {
		do(t, r, &RegisterNode{Node: api.Node{ID: id, Name: string(id), Slots: 9}})
	}
	do(t, r, &SubmitJob{Spec: api.JobSpec{Name: "j", Parallelism: 4}})
	alloc := func(id api.AllocID, node api.NodeID, term uint64, coordinator bool) api.Alloc {
		return api.Alloc{ID: id, Job: "j", Node: node, Version: 1, Slots: 1, Term: term, Coordinator: coordinator}
	}
	do(t, r, &PutAllocs{Job: "j", At: r.Index(), Place: []api.Alloc{
		alloc("j.1", "a", 1, true), alloc("j.2", "b", 1, false), alloc("j.3", "b", 1, false), alloc("j.4", "a", 1, false)}})
	// The leader may count by a report that the registry has not applied yet.
	report := func(what string, coordinator api.AllocID, restarts, want int) {
		t.Helper()
		news := api.JobReport{Status: api.JobRunning, Restarts: restarts}
		early := r.View().Job("j").Restarts(news)
		do(t, r, &UpdateAllocs{Node: "a", Statuses: []api.AllocStatus{{Alloc: coordinator, State: api.AllocRunning, Job: &news}}})
		if j := r.View().Job("j"); early != want || j.Restarts(j.Report) != want {
			t.Errorf("%s: %d restarts before the report is applied and %d after it, want %d", what, early, j.Restarts(j.Report), want)
		}
	}
	report("it runs", "j.1", 0, 0)
	do(t, r, &SetNodeStatus{Node: "b", Status: api.NodeDraining})
	do(t, r, &PutAllocs{Job: "j", At: r.Index(), Stop: []api.AllocID{"j.2"}})
	report("a worker was moved", "j.1", 1, 0)
	report("a task has failed", "j.1", 2, 1)
	do(t, r, &PutAllocs{Job: "j", At: r.Index(), Stop: []api.AllocID{"j.4"}})
	report("a task has failed after the job was scaled down", "j.1", 3, 2)
	do(t, r, &PutAllocs{Job: "j", At: r.Index(), Stop: []api.AllocID{"j.3"}})
	do(t, r, &PutAllocs{Job: "j", At: r.Index(), Stop: []api.AllocID{"j.1"}, Place: []api.Alloc{alloc("j.5", "a", 2, true)}})
	report("a worker and the coordinator were moved", "j.5", 0, 2)
	report("a task of the new coordinator has failed", "j.5", 1, 3)
}
