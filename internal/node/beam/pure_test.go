package beam

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/jobservice"
	"github.com/weirflow/weir/beam/stage"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// Shares of memory are never more than there is, but for the least, and all come back.
func TestBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.Int64Range(0, 1<<33).Draw(t, "all")
		b := budget{free: all}
		var taken []int64
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			if len(taken) > 0 && rapid.Bool().Draw(t, "give") {
				b.give(taken[0])
				taken = taken[1:]
				continue
			}
			before := b.free
			n := b.take()
			if n < leastShare || n > leastShare && n > before/2 {
				t.Fatalf("a share of %d of %d", n, before)
			}
			taken = append(taken, n)
		}
		for _, n := range taken {
			b.give(n)
		}
		if b.free != all {
			t.Fatalf("%d of %d are left", b.free, all)
		}
	})
}

func TestModes(t *testing.T) {
	const ends, endless = false, true
	for _, c := range []struct {
		epochs bool
		o      jobservice.Options
		from   string
		want   graph.Mode
		err    string
	}{
		{ends, jobservice.Options{Mode: jobservice.ModeAuto}, "", graph.Batch, ""},
		{endless, jobservice.Options{Mode: jobservice.ModeAuto}, "", graph.Streaming, ""},
		{ends, jobservice.Options{Mode: jobservice.ModeAuto, Streaming: true}, "", graph.Streaming, ""},
		{ends, jobservice.Options{Mode: jobservice.ModeAuto}, "s", graph.Streaming, ""},
		{ends, jobservice.Options{Mode: jobservice.ModeAuto, Update: true}, "", graph.Streaming, ""},
		{ends, jobservice.Options{Mode: jobservice.ModeStreaming}, "", graph.Streaming, ""},
		{ends, jobservice.Options{Mode: jobservice.ModeBatch, Streaming: true}, "", graph.Batch, ""},
		{ends, jobservice.Options{Mode: jobservice.ModeBatch}, "s", 0, "savepoint s in batch mode"},
	} {
		got, err := modeOf(c.epochs, c.o, c.from)
		if got != c.want || (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%+v from %q: %v, %v", c.o, c.from, got, err)
		}
	}
}

func TestAdvertised(t *testing.T) {
	for _, c := range [][3]string{
		{"", "127.0.0.1:8099", "127.0.0.1:8099"}, {"", "[::]:8099", "localhost:8099"}, {"", "0.0.0.0:1", "localhost:1"},
		{"", "10.0.0.1:1", "10.0.0.1:1"}, {"host:2", "[::]:8099", "host:2"},
	} {
		if got := advertised(c[0], c[1]); got != c[2] {
			t.Errorf("%v: %s", c, got)
		}
	}
}

func TestCause(t *testing.T) {
	plain := errors.New("no place")
	for want, err := range map[string]error{
		"no place":            plain,
		`"split": bad`:        &flow.Failure{Operator: "id", Name: "split", Domain: flow.DomainUser, Message: "bad", Stack: "s"},
		"please report it wi": &flow.Failure{Name: "split", Message: "bad", Stack: "s"},
	} {
		if got := cause(err).Error(); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestImportance(t *testing.T) {
	for l, want := range map[slog.Level]jobservice.Importance{
		slog.LevelDebug: jobpb.JobMessage_JOB_MESSAGE_DEBUG, slog.LevelInfo: jobpb.JobMessage_JOB_MESSAGE_DETAILED,
		slog.LevelWarn: jobpb.JobMessage_JOB_MESSAGE_WARNING, slog.LevelError + 4: jobpb.JobMessage_JOB_MESSAGE_WARNING,
	} {
		if got := Importance(l); got != want {
			t.Errorf("%v is %v", l, got)
		}
	}
}

// Bundles of all subtasks fit into the share, down to what a bundle needs.
func TestBounds(t *testing.T) {
	for _, c := range []struct {
		share         int64
		output, input int
	}{{0, 0, 0}, {16_000_000, 2_000_000, 500_000}, {1 << 20, 1 << 20, 256 << 10}, {1 << 40, 32 << 20, 4 << 20}} {
		var o stage.Options
		bounds(&o, c.share, 2)
		if o.Output != c.output || o.BundleBytes != c.input {
			t.Errorf("a share of %d: %d, %d", c.share, o.Output, o.BundleBytes)
		}
	}
}

// What begins with a savepoint needs a place for state.
func TestCheckState(t *testing.T) {
	r := newRunner(&Options{Parallelism: 1}, t.TempDir(), nil, nil)
	defer r.Close()
	for _, o := range []jobservice.Options{{Savepoint: "s"}, {Update: true}} {
		if err := r.Check(new(pipepb.Pipeline), o); err == nil || !strings.Contains(err.Error(), "weir_state") {
			t.Errorf("%+v: %v", o, err)
		}
	}
	if got := r.state(jobservice.Options{State: "own"}); got != "own" {
		t.Errorf("state at %q", got)
	}
	j := &running{r: r, job: &jobservice.Job{}}
	if _, err := j.Suspend(t.Context()); err == nil || !strings.Contains(err.Error(), "weir_state") {
		t.Errorf("suspended: %v", err)
	}
}

// A function that goes on only when its output is committed needs epochs.
func TestAwaitsCommits(t *testing.T) {
	plan := func(s translate.Stage) *translate.Plan {
		return &translate.Plan{Steps: []*translate.Step{{Kind: translate.Impulse}, {Kind: translate.Run, Stage: &s}}}
	}
	for want, stages := range map[bool][]translate.Stage{
		true:  {{Finalises: true, Splittable: "read"}, {StableInput: true}},
		false: {{}, {Finalises: true}, {Splittable: "read"}},
	} {
		for _, s := range stages {
			if awaitsCommits(plan(s)) != want {
				t.Errorf("%+v: not %v", s, want)
			}
		}
	}
}

// Beam's boot program takes a token without dependencies for a sign of an older service.
func TestProvision(t *testing.T) {
	e := new(pipepb.Environment)
	if p := provision(e, nil, "token", "id", "name"); p.GetRetrievalToken() != "" || p.GetMetadata()["job_id"] != "id" {
		t.Errorf("without dependencies: %v", p)
	}
	e.Dependencies = []*pipepb.ArtifactInformation{{}}
	if p := provision(e, nil, "token", "id", "name"); p.GetRetrievalToken() != "token" || len(p.GetDependencies()) != 1 {
		t.Errorf("with dependencies: %v", p)
	}
}
