package registry

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/api"
)

func snapshotLevel(t *testing.T, r *Registry) int {
	t.Helper()
	body, err := readFrame(bufio.NewReader(bytes.NewReader(snapshotOf(t, r)[len(snapshotMagic):])), 0)
	var p frame
	if err := errors.Join(err, unmarshal(body, &p)); err != nil {
		t.Fatal(err)
	}
	return p.Head.Level
}

// TestLevels checks that only schedules raise the level, so that older servers can apply everything else.
func TestLevels(t *testing.T) {
	put := &PutSchedule{Spec: api.ScheduleSpec{Cron: "@daily", Job: api.JobSpec{Name: "j", Parallelism: 1}}}
	for c, want := range map[Command]int{
		&SubmitJob{}: 1, &UpdateAllocs{}: 1, &ForgetJob{}: 1, put: 2, &PauseSchedule{}: 2, &RunSchedule{}: 2, &DeleteSchedule{}: 2,
	} {
		data, err := Encode(c, 0, "")
		if err != nil {
			t.Fatal(err)
		}
		if e, _, err := decode(data); err != nil || e.Level != want {
			t.Errorf("%s has level %d, want %d: %v", c.kind(), e.Level, want, err)
		}
	}
	r := New()
	check := func(level int, lowered uint64) {
		t.Helper()
		if got := snapshotLevel(t, r); got != level || r.Lowered() != lowered {
			t.Fatalf("level %d, lowered at %d; want %d and %d", got, r.Lowered(), level, lowered)
		}
	}
	check(1, 0)
	do(t, r, put)
	check(2, 0)
	check(1, do(t, r, &DeleteSchedule{Name: "j"}).Index)
}

func TestScheduleKeepsProgram(t *testing.T) {
	r, hash := New(), "sha256:"+strings.Repeat("a", 64)
	put := &PutSchedule{Spec: api.ScheduleSpec{Cron: "@daily", Job: api.JobSpec{Name: "j", Parallelism: 1, Artifact: hash}}}
	if result := try(t, r, put); !errors.Is(result.Err(), ErrNotFound) {
		t.Fatalf("a schedule without its program: %+v", result)
	}
	do(t, r, &PutArtifact{Hash: hash})
	do(t, r, put)
	if result := try(t, r, &DeleteArtifact{Hash: hash}); !errors.Is(result.Err(), ErrRefused) {
		t.Fatalf("the program of a schedule was deleted: %+v", result)
	}
	do(t, r, &DeleteSchedule{Name: "j"})
	do(t, r, &DeleteArtifact{Hash: hash})
}

// TestSummary ends a job with two executors, and checks what a server that restores a snapshot knows about it.
func TestSummary(t *testing.T) {
	graph := &api.JobGraph{Mode: "streaming", Chains: []api.GraphChain{{ID: "in", Parallelism: 2,
		Operators: []api.GraphOperator{{ID: "in"}, {ID: "out", From: "in"}}}}}
	counts := func(subtasks int, n int64) []api.OperatorCounts {
		return []api.OperatorCounts{{ID: "in", Subtasks: subtasks, RecordsOut: n}, {ID: "out", Subtasks: subtasks, RecordsIn: n}}
	}
	text := func(s api.JobSummary) string {
		b, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	for name, c := range map[string]struct {
		worker string
		want   api.JobSummary
	}{
		"both report":   {text(api.JobSummary{Attempt: 2, Operators: counts(1, 5)}), api.JobSummary{Operators: counts(2, 12)}},
		"older attempt": {text(api.JobSummary{Attempt: 1, Operators: counts(1, 5)}), api.JobSummary{Operators: counts(1, 7)}},
		"killed":        {"", api.JobSummary{Operators: counts(1, 7), Partial: true}},
		"malformed":     {"{", api.JobSummary{Operators: counts(1, 7), Partial: true}},
	} {
		t.Run(name, func(t *testing.T) {
			r := New()
			do(t, r, &RegisterNode{Node: api.Node{ID: "n", Name: "n", Slots: 2}})
			do(t, r, &SubmitJob{Spec: api.JobSpec{Name: "j", Parallelism: 2}})
			do(t, r, &PutAllocs{Job: "j", At: r.Index(), Place: []api.Alloc{
				{ID: "j.1", Job: "j", Node: "n", Version: 1, Slots: 1, Term: 1, Coordinator: true},
				{ID: "j.2", Job: "j", Node: "n", Version: 1, Slots: 1, Term: 1}}})
			for _, s := range []api.AllocStatus{
				{Alloc: "j.1", State: api.AllocRunning}, {Alloc: "j.2", State: api.AllocRunning},
				{Alloc: "j.2", State: api.AllocEnded, Summary: c.worker},
				{Alloc: "j.1", State: api.AllocEnded, Job: &api.JobReport{Status: api.JobFinished, Attempt: 2},
					Summary: text(api.JobSummary{Attempt: 2, Graph: graph, Operators: counts(1, 7)})},
			} {
				do(t, r, &UpdateAllocs{Node: "n", Statuses: []api.AllocStatus{s}})
			}
			restored := New()
			if err := restored.Restore(bytes.NewReader(snapshotOf(t, r))); err != nil {
				t.Fatal(err)
			}
			j := restored.View().Job("j")
			c.want.Attempt, c.want.Graph = 2, graph
			if diff := cmp.Diff(&c.want, j.Final()); diff != "" || j.Started != 2 || j.Since != 6 {
				t.Fatalf("started at %d, ended at %d\n%s", j.Started, j.Since, diff)
			}
			do(t, restored, &SubmitJob{Spec: api.JobSpec{Name: "j", Parallelism: 2}})
			if j := restored.View().Job("j"); j.Summary != nil || j.Started != 0 {
				t.Fatalf("a new version has the summary of the old one: %+v", j)
			}
		})
	}
}
