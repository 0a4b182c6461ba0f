package node_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/sdk"
)

// greatest is the plan of a program that keeps a value of a type for each key.
func greatest[T any](t *testing.T, of func(int) T, id string) *graph.Plan {
	t.Helper()
	p := sdk.New("greatest")
	read := sdk.Map(sdk.Read(p, slice.Of(1, 2, 3).Unbounded(), sdk.ID("numbers")), of, sdk.ID("of"))
	last := sdk.Reduce(sdk.KeyBy(read, func(T) int { return 1 }), func(_, v T) T { return v }, sdk.ID(id))
	sdk.Write(last, collect.New[T](), sdk.ID("out"))
	g, err := p.Graph()
	if err != nil {
		t.Fatal(err)
	}
	plan, err := node.Build(g, graph.PlanOptions{Parallelism: 1, Chaining: true})
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

// TestFit asks programs whether they could go on from what a job has kept, which changes nothing of it.
func TestFit(t *testing.T) {
	dir := t.TempDir()
	same := greatest(t, func(i int) int { return i }, "last")
	o := node.Options{Job: "greatest", Interval: time.Millisecond, Log: slog.New(slog.DiscardHandler),
		State: node.State{Location: dir, Backend: node.Memory, Version: 2}}
	fit := func(plan *graph.Plan, change func(*node.State)) string {
		t.Helper()
		o := o
		change(&o.State)
		f, err := node.CheckResume(t.Context(), plan, o)
		if err != nil {
			t.Fatal(err)
		}
		switch {
		case f.Refused != "":
			return f.Refused
		case f.Others:
			return "others"
		case f.Finished:
			return "finished"
		case f.Epoch > 0:
			return "goes on"
		}
		return "anew"
	}
	asIs := func(*node.State) {}
	if got := fit(same, asIs); got != "anew" {
		t.Errorf("of nothing it says %q", got)
	}
	run := o
	var e *node.Embedded
	run.Listener.Committed = func(b flow.Barrier) {
		if b.Epoch == 3 {
			go e.Suspend("")
		}
	}
	e, err := node.NewEmbedded(same, run)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Run(t.Context()); !errors.Is(err, scheduler.ErrStopped) {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what   string
		plan   *graph.Plan
		change func(*node.State)
		want   string
	}{
		{"the same program", same, asIs, "goes on"},
		{"one that keeps texts", greatest(t, func(int) string { return "" }, "last"), asIs, `it cannot resume from checkpoint`},
		{"one without the operator", greatest(t, func(i int) int { return i }, "other"), asIs, `it cannot resume from checkpoint`},
		{"a fresh start", same, func(s *node.State) { s.Fresh = true }, "anew"},
		{"a version that begins anew", same, func(s *node.State) { s.Since = 3 }, "anew"},
		{"that version, when it has begun", same, func(s *node.State) { s.Since = 2 }, "goes on"},
	} {
		if got := fit(c.plan, c.change); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q, not %q", c.what, got, c.want)
		}
	}
	o.Job = "folder" // by which weir submit knows it
	if got := fit(same, asIs); got != "others" {
		t.Errorf("by another name it says %q", got)
	}
}
