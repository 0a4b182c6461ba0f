package ledger_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/internal/test/kit/ledger"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sdk"
)

// These tests run real jobs on the fake clock of a synctest bubble, and watch them as the leader of a cluster does.

type job struct {
	*execution.Look
	embedded *node.Embedded
	stats    *api.JobStats
	points   []api.JobPoint
}

func start(t *testing.T, o *ledger.Options, parallelism int, n node.Options) *job {
	t.Helper()
	p := sdk.New("ledger")
	o.Build(p)
	g, err := p.Graph()
	if err != nil {
		t.Fatal(err)
	}
	plan, err := node.Build(g, graph.PlanOptions{Parallelism: parallelism, Chaining: true})
	if err != nil {
		t.Fatal(err)
	}
	n.Registry, n.Now = &obs.Registry{}, func() flow.Time { return flow.TimeOf(time.Now()) }
	j := &job{Look: execution.NewLook("ledger", plan, n.Registry)}
	n.Listener = j.Listener()
	if j.embedded, err = node.NewEmbedded(plan, n); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- j.embedded.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; !errors.Is(err, context.Canceled) && !errors.Is(err, node.ErrCancelled) {
			t.Errorf("the job ended with %v", err)
		}
	})
	return j
}

// watch adds a point to the job's history every 10 seconds, and returns the findings at the end.
func (j *job) watch(d time.Duration) []api.Finding {
	for range d / (10 * time.Second) {
		time.Sleep(10 * time.Second)
		s := j.Stats(time.Now())
		j.points, j.stats = append(j.points, api.PointOf(j.Graph(), s, j.stats)), s
	}
	return api.Findings(j.stats, j.points)
}

func (j *job) bottlenecks() (names []string) {
	for _, o := range j.stats.Operators {
		if o.Bottleneck {
			names = append(names, o.Name)
		}
	}
	return names
}

func TestBottleneck(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name        string
		o           ledger.Options
		parallelism int
		text, hint  string
	}{
		{"inside a chain", ledger.Options{Rate: 500, Timed: true, Slow: "enrich", Sleep: 4 * ms}, 2, "Bottleneck: enrich. The job is falling behind", "parallelism"},
		{"in the source's chain", ledger.Options{Rate: 500, Timed: true, Slow: "validate", Sleep: 8 * ms}, 2, "Bottleneck: validate. The job is falling behind", "parallelism"},
		{"without event time", ledger.Options{Rate: 500, Slow: "book", Sleep: 4 * ms}, 2, "Bottleneck: book. The job has been running at its maximum", "parallelism"},
		{"in the source's chain without event time", ledger.Options{Rate: 500, Slow: "validate", Sleep: 8 * ms}, 1, "Bottleneck: validate.", "parallelism"},
		{"a hot key", ledger.Options{Rate: 500, Timed: true, Skew: true, Slow: "format", Sleep: 2 * ms}, 4, "Bottleneck: format.", "hot keys"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := start(t, &c.o, c.parallelism, node.Options{})
				j.watch(50 * time.Second)
				for range 3 { // The answer must not depend on the operator that a batch happens to be in.
					found := j.watch(10 * time.Second)
					if got := j.bottlenecks(); !slices.Equal(got, []string{c.o.Slow}) {
						t.Errorf("bottlenecks: %q, want %s: %+v", got, c.o.Slow, j.stats.Operators)
					}
					if len(found) != 1 || found[0].Operator != c.o.Slow || !strings.HasPrefix(found[0].Text, c.text) || !strings.Contains(found[0].Hint, c.hint) {
						t.Errorf("findings: %+v, want %q with a hint about %s", found, c.text, c.hint)
					}
				}
			})
		})
	}
}

func TestHealthyJobIsNotBlamed(t *testing.T) {
	for name, o := range map[string]ledger.Options{
		"rate-limited": {Rate: 100, Timed: true},
		"almost idle":  {Rate: 0.01},
		"60% busy":     {Rate: 100, Slow: "enrich", Sleep: 3 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := start(t, &o, 1, node.Options{})
				for range 14 {
					if found := j.watch(10 * time.Second); len(found) > 0 || len(j.bottlenecks()) > 0 {
						t.Fatalf("findings %+v, bottlenecks %q", found, j.bottlenecks())
					}
				}
				if last := j.stats.Operators[len(j.stats.Operators)-1]; last.RecordsIn == 0 {
					t.Error("the job processed no records")
				}
				if got, want := j.stats.Operators[4].SelfBusy, 2*o.Rate*o.Sleep.Seconds(); got < want-0.05 || got > want+0.05 {
					t.Errorf("the self time of enrich is %.2f, want %.2f", got, want)
				}
			})
		})
	}
}

func TestSubtasksShowSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := start(t, &ledger.Options{Rate: 100, Skew: true, Slow: "book", Sleep: 4 * time.Millisecond}, 4, node.Options{})
		j.watch(20 * time.Second)
		all := j.Subtasks("book", time.Now()).Items
		hot := 0
		for i, s := range all {
			if s.Subtask != i || s.RecordsIn == 0 {
				t.Errorf("row %d: %+v", i, s)
			}
			if s.RateIn > 170 && s.Busy > 0.65 {
				hot++
			} else if s.RateIn > 20 || s.Busy > 0.1 {
				t.Errorf("neither hot nor cold: %+v", s)
			}
		}
		if len(all) != 4 || hot != 1 {
			t.Errorf("%d hot subtasks: %+v", hot, all)
		}
	})
}

// TestBackpressure checks what depends on the queue in front of a slow chain: checkpoint timing and record samples.
func TestBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := start(t, &ledger.Options{Rate: 500, Slow: "enrich", Sleep: 4 * time.Millisecond}, 1, node.Options{})
		j.watch(3 * time.Minute)
		h := j.CheckpointHistory(time.Now())
		if len(h.Items) < 2 || int(h.Completed) != len(h.Items)-1 {
			t.Fatalf("%+v", h)
		}
		done, pending := h.Items[len(h.Items)-2], h.Items[len(h.Items)-1]
		if done.Status != api.CheckpointCompleted || done.Duration < 20e6 || done.StartDelay < done.Duration*9/10 || done.Acknowledged != 2 {
			t.Errorf("the barrier waited for half a minute, but the checkpoint is %+v", done)
		}
		if len(done.Chains) != 2 || done.Chains[0].StartDelay > 5e6 || done.Chains[1].Chain != "book" || done.Chains[1].StartDelay != done.StartDelay {
			t.Errorf("the barrier waited in front of book, but the chains are %+v", done.Chains)
		}
		if pending.Status != api.CheckpointPending || pending.Acknowledged == pending.Tasks || pending.Duration != time.Now().UnixMicro()-pending.Triggered {
			t.Errorf("the pending checkpoint is %+v", pending)
		}
		for _, e := range j.Graph().Edges() {
			for range 3 {
				if s, err := j.Sample(t.Context(), e.ID, 20, time.Second); err != nil || len(s.Records) == 0 {
					t.Errorf("the sample from %s to %s is empty: %v", e.From, e.To, err)
				}
			}
		}
	})
}

// TestHang blocks an operator at its first record, before the job has any history or checkpoint.
func TestHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := make(chan error, 1)
		release, over := context.WithCancel(t.Context())
		defer over()
		j := start(t, &ledger.Options{Rate: 50, Hook: func(int64) { <-release.Done() }}, 1,
			node.Options{EpochTimeout: 3 * time.Minute, Stuck: func(err error) { stuck <- err }})
		found := j.watch(150 * time.Second)
		if len(found) != 2 || found[0].Operator != "book" || found[0].Text != "Operator book is stalled: it has been processing one batch for 2 min." ||
			found[1].Text != "A checkpoint has been pending for 2 min." {
			t.Errorf("findings: %+v", found)
		}

		began := time.Now()
		_, err := queryable.Alone("ledger", j.embedded).GetOne(t.Context(), "", "balance", "a0", "")
		if err == nil || !strings.Contains(err.Error(), `operator "book" (subtask 0) has been processing one batch for 2m30s`) || time.Since(began) > 0 {
			t.Errorf("the lookup returned after %s: %v", time.Since(began), err)
		}

		j.watch(time.Minute)
		h := j.CheckpointHistory(time.Now())
		if h.Aborted != 1 || len(h.Items) != 2 || h.Items[0].Status != api.CheckpointAborted || h.Items[0].Duration != 180e6 || !strings.Contains(h.Items[0].Reason, "book") {
			t.Errorf("history: %+v", h)
		}

		j.embedded.Cancel()
		if err := <-stuck; !strings.Contains(err.Error(), `operator "book" (subtask 0) is blocked`) {
			t.Error(err)
		}
	})
}
