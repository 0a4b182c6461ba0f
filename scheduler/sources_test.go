package scheduler

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// scribe is a worker that records the messages to a source's subtasks.
type scribe struct {
	api.Worker
	said []string
}

func (w *scribe) say(format string, args ...any) {
	w.said = append(w.said, fmt.Sprintf(format, args...))
}

func (w *scribe) Deploy(*api.Deploy) error { return nil }
func (w *scribe) AddSplits(m *api.AddSplits) {
	ids := ""
	for _, s := range m.Splits {
		ids += s.ID
	}
	if ids == "" {
		w.say("%d may get one", m.Task.Subtask)
		return
	}
	w.say("%d gets %s", m.Task.Subtask, ids)
}
func (w *scribe) NoMoreSplits(m *api.NoMoreSplits) { w.say("%d ends", m.Task.Subtask) }
func (w *scribe) NoSplitYet(m *api.NoSplitYet)     { w.say("%d waits", m.Task.Subtask) }

// harbour is a scheduler whose inbox the test works off.
type harbour struct {
	*Scheduler
	*scribe
	src *source
}

func newHarbour(t *testing.T, parallelism int, a operator.Assign) *harbour {
	t.Helper()
	g := &graph.Graph{Operators: []*graph.Operator{
		{ID: "src", Kind: graph.KindSource, Outputs: []graph.Output{{Type: "int"}},
			Impl: &operator.Impl{Source: &operator.SourceImpl{Assign: a}}},
		{ID: "sink", Kind: graph.KindSink, Inputs: []graph.Input{{Type: "int", Edges: []graph.Edge{{From: "src"}}}}, Impl: &operator.Impl{}},
	}}
	plan, err := graph.Build(g, graph.PlanOptions{Parallelism: parallelism})
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(Options{Plan: plan, Now: func() flow.Time { return 0 }})
	if err != nil {
		t.Fatal(err)
	}
	w := &scribe{}
	s.worker = w
	s.cur.ctx = context.Background()
	s.cur.sources["src"].started = true
	return &harbour{s, w, s.cur.sources["src"]}
}

// live notes that a subtask runs.
func (h *harbour) live(subtask int) { h.src.register(subtask) }

func (h *harbour) request(subtask int) {
	h.RequestSplit(&api.RequestSplit{Attempt: h.cur.id(), Operator: "src", Task: api.Task{Chain: "src", Subtask: subtask}})
	for _, f := range h.take() {
		f()
	}
}

func (h *harbour) found(done bool, ids string) {
	d := operator.Discovery{Done: done}
	for _, id := range ids {
		d.Splits = append(d.Splits, operator.Split{ID: string(id)})
	}
	h.src.discovered(d)
}

func (h *harbour) want(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(h.said, ", "); got != want {
		t.Fatalf("told: %s\nwant: %s", got, want)
	}
	h.said = nil
}

// The event time of a subtask is that of its slowest split, so it must not read
// one of several before it knows the others.
func TestSplitsComeTogether(t *testing.T) {
	h := newHarbour(t, 2, operator.AssignSpread)
	h.live(0)
	h.live(1)
	h.found(true, "abcde")
	h.want(t, "0 gets ace, 1 gets bd")
}

// An idle subtask no longer holds back the watermark. None may be marked idle while splits are unassigned, because it
// may get one with old records.
func TestNobodyWaitsBeforeSplitsAreDealt(t *testing.T) {
	h := newHarbour(t, 3, operator.AssignSpread)
	h.live(0)
	h.request(0)
	h.found(true, "a")
	h.live(1)
	h.request(1)
	h.want(t, "")
	h.live(2)
	h.want(t, "0 gets a, 1 waits")
	h.request(2)
	h.want(t, "2 waits")
}

// A subtask whose question has crossed its split on the way is not idle: later splits do not wait for it to ask again.
func TestQuestionCrossesSplit(t *testing.T) {
	h := newHarbour(t, 2, operator.AssignSpread)
	h.live(0)
	h.live(1)
	h.found(false, "ab")
	h.request(0)
	h.want(t, "0 gets a, 1 gets b")
	h.found(true, "cd")
	h.want(t, "0 gets c, 1 gets d")
}

// TestManySplits wants ten times the splits to take ten times the memory that passes through the
// scheduler's hands, or little more.
func TestManySplits(t *testing.T) {
	allocated := func(n int) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		h := newHarbour(t, 2, operator.AssignOnDemand)
		h.live(0)
		h.live(1)
		d := operator.Discovery{Done: true}
		for i := range n {
			d.Splits = append(d.Splits, operator.Split{ID: fmt.Sprint(i)})
		}
		h.src.discovered(d)
		for i := range n {
			h.request(i % 2)
			h.FinishedSplit(&api.FinishedSplit{Attempt: h.cur.id(), Operator: "src", Task: api.Task{Chain: "src", Subtask: i % 2}, Split: fmt.Sprint(i)})
			if i%(n/10) == 0 {
				if left := len(h.src.snapshot().Unassigned); left != n-i-1 {
					t.Fatalf("%d splits are left after %d", left, i+1)
				}
			}
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	allocated(100) // what is made once
	if few, many := allocated(1000), allocated(10_000); many > 15*few {
		t.Errorf("1,000 splits take %d bytes, 10,000 take %d", few, many)
	}
}

// Subtasks that had nothing to read wake together: all hold back event time again before the first
// of several new splits is read. A single one needs no such care.
func TestSplitsWaitUntilAllAreAwake(t *testing.T) {
	for _, assign := range []operator.Assign{operator.AssignOnDemand, operator.AssignSpread} {
		h := newHarbour(t, 2, assign)
		h.live(0)
		h.live(1)
		h.found(false, "")
		h.request(0)
		h.request(1)
		h.want(t, "0 waits, 1 waits")
		h.found(false, "ab")
		if len(h.said) != 2 || !slices.Contains(h.said, "0 may get one") || !slices.Contains(h.said, "1 may get one") {
			t.Fatal(h.said)
		}
		if saved := h.src.snapshot(); len(saved.Unassigned) != 2 {
			t.Errorf("a snapshot has %d of the 2 splits that wait", len(saved.Unassigned))
		}
		h.said = nil
		h.request(1)
		h.want(t, "")
		h.request(0)
		h.want(t, "0 gets a, 1 gets b")
	}
	h := newHarbour(t, 2, operator.AssignOnDemand)
	h.live(0)
	h.live(1)
	h.found(false, "")
	h.request(0)
	h.request(1)
	h.found(false, "a")
	h.want(t, "0 waits, 1 waits, 0 gets a")
}

// No subtask is marked idle while the initial discovery is incomplete.
func TestNobodyWaitsBeforeAllIsFound(t *testing.T) {
	h := newHarbour(t, 1, operator.AssignOnDemand)
	h.live(0)
	h.request(0)
	h.src.discovered(operator.Discovery{Partial: true})
	h.want(t, "")
	h.found(false, "")
	h.want(t, "0 waits")
}
