package scheduler

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/scheduler/job"
)

// batchCrew is a crew whose tasks finish as soon as they are deployed.
type batchCrew struct {
	*crew
	to api.Scheduler
}

func (c *batchCrew) Deploy(m *api.Deploy) error {
	t := m.Tasks[0]
	c.at = m.Attempt
	if t.Chain == "sink" {
		c.to.Ack(&api.Ack{Attempt: m.Attempt, Task: t, Epoch: m.Final, Prepared: []api.Prepared{{Operator: "sink", Epoch: m.Final}}})
	}
	c.to.TaskState(&api.TaskState{Attempt: m.Attempt, Task: t, State: api.Finished})
	return nil
}

// What is finished in batch mode is published once the storage and the sink's target are
// there again, and nothing runs again for that.
func TestBatchCommitFails(t *testing.T) {
	for _, tc := range []struct {
		name    string
		fail    map[string]error // of the storage
		lost    bool
		commits int // that fail
		told    string
	}{
		{name: "sink", commits: 12, told: "claim 1, manifest 1, commit 1 1, manifest 2, clear"},
		{name: "manifest", fail: map[string]error{"manifest 1": errors.New("out of order")},
			told: "claim 1, manifest 1, claim 2, manifest 1, commit 1 1, manifest 2, clear"},
		{name: "manifest and claim", fail: map[string]error{"manifest 1": errors.New("out of order"), "claim 2": errors.New("out of order")},
			told: "claim 1, manifest 1, claim 2, claim 2, manifest 1, commit 1 1, manifest 2, clear"},
		{name: "manifest, answer lost", fail: map[string]error{"manifest 1": errors.New("out of order")}, lost: true,
			told: "claim 1, manifest 1, claim 2, commit 1 1, manifest 2, clear"},
		{name: "recording that all output is committed", fail: map[string]error{"manifest 2": errors.New("out of order")},
			told: "claim 1, manifest 1, commit 1 1, manifest 2, clear until the next start"},
	} {
		bubble(t, tc.name, func(t *testing.T) {
			v, failures := newVault(), tc.commits
			v.fail, v.lost = tc.fail, tc.lost
			c, s := inBatch(t, v, func(context.Context, flow.Epoch) error {
				failures--
				if failures >= 0 {
					return retryable("no route")
				}
				return nil
			})
			if err := s.Run(t.Context()); err != nil {
				t.Error(err)
			}
			inOrder(t, c, tc.told)
			// Who starts it again finds it done.
			c, s = inBatch(t, v.other(), nil)
			if err := s.Run(t.Context()); err != nil {
				t.Error(err)
			}
			_, end, _ := strings.Cut(tc.told, "manifest 2, ")
			inOrder(t, c, "claim "+fmt.Sprint(v.at)+", "+end)
		})
	}
	// Another process has taken over between two tries, and published.
	bubble(t, "too late", func(t *testing.T) {
		v := newVault()
		v.fail = map[string]error{"manifest 1": errors.New("out of order"), "claim 2": errors.New("out of order")}
		c, s := inBatch(t, v, nil)
		done := make(chan error, 1)
		go func() { done <- s.Run(t.Context()) }()
		time.Sleep(1500 * time.Millisecond)
		synctest.Wait()
		_, other := inBatch(t, v.other(), nil)
		if err := other.Run(t.Context()); err != nil {
			t.Error(err)
		}
		wantFailure(t, <-done, "", "another process has taken over this job")
		if told := c.take(); strings.Contains(told, "commit 1") {
			t.Error(told)
		}
	})
}

// inBatch makes a job in batch mode with an executor, that keeps its manifest in v.
func inBatch(t *testing.T, v *vault, commit func(context.Context, flow.Epoch) error) (*crew, *Batch) {
	t.Helper()
	c := &batchCrew{crew: setup{discover: all(), commit: commit}.make(t)}
	v.crew, c.saves = c.crew, true
	opt := c.opt
	opt.Storage, opt.Restart = v, job.FixedDelay{Delay: time.Second, MaxFailures: 2}
	var err error
	if opt.Plan, err = graph.Build(opt.Plan.Graph, graph.PlanOptions{Parallelism: 1, Mode: graph.Batch}); err != nil {
		t.Fatal(err)
	}
	s, err := NewBatch(BatchOptions{Options: opt})
	if err != nil {
		t.Fatal(err)
	}
	_, c.to = s.Join(c, api.Hello{Slots: 1})
	return c.crew, s
}
