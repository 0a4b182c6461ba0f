package jobservice

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/runners/universal/runnerlib"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/urn"
)

// TestGoSDK runs pipelines with the Go SDK's client.
func TestGoSDK(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir()) // The SDK leaves a file there.
	counter := &pipepb.MonitoringInfo{Urn: urn.MetricUserSumInt64, Type: urn.TypeSumInt64, Payload: protowire.AppendVarint(nil, 7),
		Labels: map[string]string{"PTRANSFORM": "e1", "NAMESPACE": "n", "NAME": "words"}}
	for _, c := range []struct {
		name string
		end  End
		want string
	}{
		{"done", End{State: done, Metrics: Metrics{Attempted: []*pipepb.MonitoringInfo{counter}, Committed: []*pipepb.MonitoringInfo{counter}}}, ""},
		{"failed", End{State: failed, Cause: errTest}, errTest.Error()},
		{"failed in silence", End{State: failed}, "reported no cause"},
		{"cancelled", End{State: cancelled}, ""},
		{"no end", End{State: running}, "which is not a terminal state"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := serve(t, Config{})
			seen := make(chan *run, 1)
			w.fake.start = func(_ context.Context, r *run) error {
				seen <- r
				r.State(running)
				r.Message(jobpb.JobMessage_JOB_MESSAGE_BASIC, "3 words")
				r.Ended(c.end)
				return nil
			}
			ctx := within(t)
			p := withWorker(t)
			result, err := runnerlib.Execute(ctx, p, w.addr, &runnerlib.JobOptions{Name: "Word Count", Parallelism: 3, Loopback: true, Experiments: []string{"x"}}, false)
			switch {
			case c.want == "" && err != nil:
				t.Fatal(err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Fatalf("the client hears %v, want %q", err, c.want)
			}
			r := <-seen
			if r.Name != "Word Count" || !strings.HasPrefix(r.ID, "word-count-") || r.Options.Parallelism != 3 || !slices.Equal(r.Options.Experiments, []string{"x", "beam_fn_api"}) {
				t.Errorf("the runner was given %q (%s), %+v", r.Name, r.ID, r.Options)
			}
			if deps := r.Pipeline.GetComponents().GetEnvironments()["go"].GetDependencies(); len(deps) != 1 || deps[0].GetTypeUrn() != urn.ArtifactFile {
				t.Errorf("the environment depends on %v", deps)
			}
			if c.name == "done" {
				all := result.Metrics().AllMetrics().Counters()
				if len(all) != 1 || all[0].Committed != 7 || all[0].Attempted != 7 {
					t.Errorf("the client has the counters %v", all)
				}
			}
			// The artifacts go with the job.
			eventually(t, "no artifacts", func() bool {
				left, err := os.ReadDir(w.dir)
				return err == nil && len(left) == 0
			})
		})
	}
}

// TestRefused has pipelines that are not prepared, and the words in which their client hears why.
func TestRefused(t *testing.T) {
	w := serve(t, Config{PreparedBytes: 1 << 16, Check: func(_ *pipepb.Pipeline, o Options) error {
		if o.Parallelism == 77 {
			return errors.New("environment go: there is no Docker here")
		}
		return nil
	}})
	odd := pipeline(t)
	odd.Requirements = []string{"beam:requirement:odd:v1"}
	strange := pipeline(t)
	for id, tr := range strange.GetComponents().GetTransforms() {
		if tr.GetSpec().GetUrn() == urn.Impulse {
			tr.Spec.Urn, strange.GetComponents().Transforms[id] = "beam:transform:strange:v1", tr
		}
	}
	for _, c := range []struct {
		p       *pipepb.Pipeline
		options map[string]any
		name    string
		code    codes.Code
		text    []string
	}{
		{nil, nil, "x", codes.InvalidArgument, []string{`"x" has no pipeline`}},
		{odd, nil, "x", codes.InvalidArgument, []string{"beam:requirement:odd:v1"}},
		{strange, nil, "x", codes.InvalidArgument, []string{"beam:transform:strange:v1", "transform \""}},
		{pipeline(t), map[string]any{"parallelism": "many"}, "x", codes.InvalidArgument, []string{"parallelism", `"many" is not a number`}},
		{pipeline(t), map[string]any{"beam:option:parallelism:v1": 77}, "x", codes.InvalidArgument, []string{"no Docker"}},
		{pipeline(t), nil, strings.Repeat("x", 257), codes.InvalidArgument, []string{"257 bytes"}},
		{pipeline(t), map[string]any{"doc": strings.Repeat("x", 1<<16)}, "x", codes.ResourceExhausted, []string{"the limit is 65536"}},
	} {
		_, err := w.JobServiceClient.Prepare(within(t), &jobpb.PrepareJobRequest{JobName: c.name, Pipeline: c.p, PipelineOptions: fields(t, c.options)})
		if status.Code(err) != c.code {
			t.Errorf("Prepare: %v, want %v %q", err, c.code, c.text)
		}
		for _, part := range c.text {
			if !strings.Contains(status.Convert(err).Message(), part) {
				t.Errorf("Prepare: %v, want %q", err, part)
			}
		}
	}
	r, err := w.JobServiceClient.Prepare(within(t), &jobpb.PrepareJobRequest{Pipeline: withWorker(t)})
	if err != nil {
		t.Fatal(err)
	}
	if r.GetArtifactStagingEndpoint().GetUrl() != w.addr {
		t.Errorf("artifacts are to be staged to %q, the client has called %q", r.GetArtifactStagingEndpoint().GetUrl(), w.addr)
	}
	if _, err := w.JobServiceClient.Run(within(t), &jobpb.RunJobRequest{PreparationId: r.GetPreparationId()}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("Run without artifacts: %v", err)
	}
	for name, call := range map[string]func(string) error{
		"Run": func(id string) error {
			_, err := w.JobServiceClient.Run(within(t), &jobpb.RunJobRequest{PreparationId: id})
			return err
		},
		"GetState": func(id string) error {
			_, err := w.JobServiceClient.GetState(within(t), &jobpb.GetJobStateRequest{JobId: id})
			return err
		},
		"GetPipeline": func(id string) error {
			_, err := w.JobServiceClient.GetPipeline(within(t), &jobpb.GetJobPipelineRequest{JobId: id})
			return err
		},
		"Cancel": func(id string) error {
			_, err := w.JobServiceClient.Cancel(within(t), &jobpb.CancelJobRequest{JobId: id})
			return err
		},
		"Drain": func(id string) error {
			_, err := w.JobServiceClient.Drain(within(t), &jobpb.DrainJobRequest{JobId: id})
			return err
		},
		"GetJobMetrics": func(id string) error {
			_, err := w.JobServiceClient.GetJobMetrics(within(t), &jobpb.GetJobMetricsRequest{JobId: id})
			return err
		},
		"GetStateStream": func(id string) error {
			s, err := w.JobServiceClient.GetStateStream(within(t), &jobpb.GetJobStateRequest{JobId: id})
			if err == nil {
				_, err = s.Recv()
			}
			return err
		},
		"GetMessageStream": func(id string) error {
			s, err := w.JobServiceClient.GetMessageStream(within(t), &jobpb.JobMessagesRequest{JobId: id})
			if err == nil {
				_, err = s.Recv()
			}
			return err
		},
	} {
		ids := []string{"", "job-1", "../../x"}
		if name != "Run" {
			ids = append(ids, r.GetPreparationId()) // It is not one of a job, so that Python asks again.
		}
		for _, id := range ids {
			if err := call(id); status.Code(err) != codes.NotFound {
				t.Errorf("%s(%q): %v", name, id, err)
			}
		}
	}
}

// TestOffered stages what the environments depend on that another one offers.
func TestOffered(t *testing.T) {
	encode := func(m proto.Message) []byte {
		b, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	dep := func(data string) []*pipepb.ArtifactInformation {
		return []*pipepb.ArtifactInformation{{TypeUrn: urn.ArtifactEmbedded, TypePayload: encode(&pipepb.EmbeddedFilePayload{Data: []byte(data)})}}
	}
	anyOf := func(of ...*pipepb.Environment) *pipepb.Environment {
		return &pipepb.Environment{Urn: urn.EnvAnyof, Payload: encode(&pipepb.AnyOfEnvironmentPayload{Environments: of})}
	}
	p := pipeline(t)
	p.GetComponents().Environments["java"] = anyOf(&pipepb.Environment{Urn: urn.EnvDocker, Dependencies: dep("a")}, anyOf(&pipepb.Environment{Urn: urn.EnvProcess, Dependencies: dep("b")}))
	deps, err := Dependencies(p)
	if err != nil {
		t.Fatal(err)
	}
	want := artifact.Dependencies{"java[0]": dep("a"), "java[1][0]": dep("b")}
	if diff := cmp.Diff(want, deps, protocmp.Transform()); diff != "" {
		t.Errorf("depends on (-want +got):\n%s", diff)
	}
	staged, err := withStaged(p, artifact.Dependencies{"java[1][0]": dep("c")})
	if err != nil {
		t.Fatal(err)
	}
	if deps, err = Dependencies(staged); err != nil {
		t.Fatal(err)
	}
	want["java[1][0]"] = dep("c")
	if diff := cmp.Diff(want, deps, protocmp.Transform()); diff != "" {
		t.Errorf("staged (-want +got):\n%s", diff)
	}
	deep := anyOf()
	for range maxDepth + 1 {
		deep = anyOf(deep)
	}
	for _, bad := range []*pipepb.Environment{deep, {Urn: urn.EnvAnyof, Payload: []byte{0xff}}} {
		p.GetComponents().Environments["java"] = bad
		if _, err := Dependencies(p); err == nil || !strings.Contains(err.Error(), "java") || !strings.Contains(err.Error(), urn.EnvAnyof) {
			t.Errorf("dependencies of a bad environment: %v", err)
		}
	}
}

// messages reads a stream to its end.
func (w *world) messages(t *testing.T, id string) (all []string) {
	t.Helper()
	s, err := w.JobServiceClient.GetMessageStream(within(t), &jobpb.JobMessagesRequest{JobId: id})
	if err != nil {
		t.Fatal(err)
	}
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		if e := m.GetStateResponse(); e != nil {
			all = append(all, e.GetState().String())
		} else {
			all = append(all, m.GetMessageResponse().GetMessageText())
		}
	}
}

// TestLife follows jobs with the calls that clients have.
func TestLife(t *testing.T) {
	w := serve(t, Config{})
	prepared := w.prepare(t, "life", nil)
	ids := make(chan string, 8)
	for range cap(ids) { // All clients that run a preparation get the same job.
		go func() {
			r, err := w.JobServiceClient.Run(within(t), &jobpb.RunJobRequest{PreparationId: prepared})
			if err != nil {
				t.Error(err)
			}
			ids <- r.GetJobId()
		}()
	}
	id := <-ids
	for range cap(ids) - 1 {
		if other := <-ids; other != id {
			t.Errorf("a preparation is run as %s and as %s", id, other)
		}
	}
	r := w.next(t)
	r.State(running)
	w.reach(t, id, running)
	live, err := w.JobServiceClient.GetMessageStream(within(t), &jobpb.JobMessagesRequest{JobId: id})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []State{stopped, starting, running} {
		if m, err := live.Recv(); err != nil || m.GetStateResponse().GetState() != want || m.GetStateResponse().GetTimestamp() == nil {
			t.Fatalf("the stream has %v, %v, want %v", m, err, want)
		}
	}
	r.Message(0, "odd \xff")
	if m, err := live.Recv(); err != nil || m.GetMessageResponse().GetMessageText() != "odd �" || m.GetMessageResponse().GetImportance() != jobpb.JobMessage_JOB_MESSAGE_BASIC || m.GetMessageResponse().GetTime() == "" {
		t.Fatalf("the stream has %v, %v", m, err)
	}
	r.metrics = Metrics{Attempted: []*pipepb.MonitoringInfo{{Urn: "now"}}}
	if m, err := w.JobServiceClient.GetJobMetrics(within(t), &jobpb.GetJobMetricsRequest{JobId: id}); err != nil || m.GetMetrics().GetAttempted()[0].GetUrn() != "now" {
		t.Errorf("metrics: %v, %v", m, err)
	}
	if p, err := w.JobServiceClient.GetPipeline(within(t), &jobpb.GetJobPipelineRequest{JobId: id}); err != nil || len(p.GetPipeline().GetRootTransformIds()) == 0 {
		t.Errorf("pipeline: %v, %v", p, err)
	}
	// A client that goes is noticed, by the leak check.
	ctx, gone := context.WithCancel(within(t))
	brief, err := w.JobServiceClient.GetStateStream(ctx, &jobpb.GetJobStateRequest{JobId: id})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := brief.Recv(); err != nil {
		t.Fatal(err)
	}
	gone()
	// What the runner refuses is undone.
	r.refuse = errors.New("not now")
	if _, err := w.JobServiceClient.Drain(within(t), &jobpb.DrainJobRequest{JobId: id}); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "not now") {
		t.Errorf("Drain: %v", err)
	}
	r.was(t, "drain")
	w.reach(t, id, running)
	r.refuse = nil
	for range 2 {
		if a, err := w.JobServiceClient.Drain(within(t), &jobpb.DrainJobRequest{JobId: id}); err != nil || a.GetState() != draining {
			t.Errorf("Drain: %v, %v", a, err)
		}
		r.was(t, "drain")
	}
	r.State(running) // It does not know yet.
	r.Ended(End{State: done, Metrics: Metrics{Committed: []*pipepb.MonitoringInfo{{Urn: "last"}}}})
	r.Ended(End{State: failed, Cause: errTest})
	r.State(running)
	r.Message(jobpb.JobMessage_JOB_MESSAGE_ERROR, "too late")
	want := []string{"STOPPED", "STARTING", "RUNNING", "odd �", "DRAINING", "the job is not DRAINING: not now", "RUNNING", "DRAINING", "DRAINED"}
	if got := w.messages(t, id); !slices.Equal(got, want) {
		t.Errorf("the stream has %q, want %q", got, want)
	}
	for i, text := range want[4:] {
		m, err := live.Recv()
		if err != nil || !strings.Contains(m.String(), text) {
			t.Errorf("the stream goes on with %v, %v, want %q (%d)", m, err, text, i)
		}
	}
	if _, err := live.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("behind its end the stream has %v", err)
	}
	if m, err := w.JobServiceClient.GetJobMetrics(within(t), &jobpb.GetJobMetricsRequest{JobId: id}); err != nil || m.GetMetrics().GetCommitted()[0].GetUrn() != "last" {
		t.Errorf("metrics: %v, %v", m, err)
	}
	if a, err := w.JobServiceClient.Cancel(within(t), &jobpb.CancelJobRequest{JobId: id}); err != nil || a.GetState() != drained {
		t.Errorf("Cancel: %v, %v", a, err)
	}

	// One that is cancelled before the runner has it, and one that is drained.
	w.fake.start = func(ctx context.Context, r *run) error {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	id = w.begin(t, "early", nil)
	w.reach(t, id, starting)
	if a, err := w.JobServiceClient.Cancel(within(t), &jobpb.CancelJobRequest{JobId: id}); err != nil || a.GetState() != cancelling && a.GetState() != cancelled {
		t.Errorf("Cancel: %v, %v", a, err)
	}
	w.reach(t, id, cancelled)
	asked := make(chan bool)
	w.fake.start = func(ctx context.Context, r *run) error { <-asked; return nil }
	id = w.begin(t, "early", nil)
	w.reach(t, id, starting)
	if a, err := w.JobServiceClient.Drain(within(t), &jobpb.DrainJobRequest{JobId: id}); err != nil || a.GetState() != draining {
		t.Errorf("Drain: %v, %v", a, err)
	}
	close(asked)
	r = w.next(t)
	r.was(t, "drain")
	if a, err := w.JobServiceClient.Cancel(within(t), &jobpb.CancelJobRequest{JobId: id}); err != nil || a.GetState() != cancelling {
		t.Errorf("Cancel: %v, %v", a, err)
	}
	r.was(t, "cancel")
	if _, err := w.JobServiceClient.Drain(within(t), &jobpb.DrainJobRequest{JobId: id}); err != nil {
		t.Errorf("Drain of a job that is cancelled: %v", err)
	}
	r.Ended(End{State: cancelled})
	w.reach(t, id, cancelled)
	// One that does not start.
	w.fake.start = func(context.Context, *run) error { return errTest }
	id = w.begin(t, "broken", map[string]any{"weir_savepoint": "s/1"})
	w.reach(t, id, failed)
	want = []string{"STOPPED", "STARTING", "jobservice: start from savepoint s/1: " + errTest.Error(), "FAILED"}
	if got := w.messages(t, id); !slices.Equal(got, want) {
		t.Errorf("the stream has %q, want %q", got, want)
	}
	list, err := w.JobServiceClient.GetJobs(within(t), &jobpb.GetJobsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, j := range list.GetJobInfo() {
		names = append(names, j.GetJobName()+" "+j.GetState().String())
	}
	if want := []string{"life DRAINED", "early CANCELLED", "early CANCELLED", "broken FAILED"}; !slices.Equal(names, want) {
		t.Errorf("jobs are %q, want %q", names, want)
	}
}

// TestStarted has a cancel that comes when the runner has just taken the job.
func TestStarted(t *testing.T) {
	w := serve(t, Config{})
	w.fake.start = func(ctx context.Context, _ *run) error { <-ctx.Done(); return nil }
	id := w.begin(t, "quick", nil)
	w.reach(t, id, starting)
	if a, err := w.JobServiceClient.Cancel(within(t), &jobpb.CancelJobRequest{JobId: id}); err != nil || a.GetState() != cancelling {
		t.Errorf("Cancel: %v, %v", a, err)
	}
	r := w.next(t)
	r.was(t, "cancel")
	r.Ended(End{State: cancelled})
	w.reach(t, id, cancelled)
}

// TestLate has a client that comes when messages have been dropped, and one that reads while
// they come.
func TestLate(t *testing.T) {
	w := serve(t, Config{History: 8 * (eventBytes + 100)})
	id := w.begin(t, "chatty", nil)
	r := w.next(t)
	live, err := w.JobServiceClient.GetMessageStream(within(t), &jobpb.JobMessagesRequest{JobId: id})
	if err != nil {
		t.Fatal(err)
	}
	r.State(running)
	r.Message(jobpb.JobMessage_JOB_MESSAGE_ERROR, "first")
	for i := range 1000 {
		r.Message(jobpb.JobMessage_JOB_MESSAGE_DEBUG, fmt.Sprintf("%100d", i))
	}
	r.Ended(End{State: failed, Cause: errTest})
	got := w.messages(t, id)
	if len(got) < 8 || !slices.Equal(got[:4], []string{"STOPPED", "STARTING", "RUNNING", "first"}) ||
		!strings.HasSuffix(got[4], "earlier messages were discarded") || !strings.HasSuffix(got[len(got)-3], " 999") ||
		!slices.Equal(got[len(got)-2:], []string{errTest.Error(), "FAILED"}) {
		t.Errorf("a stream that comes late has %q", got)
	}
	// Messages and what the gaps say together are as many as there were.
	seen, lost := 0, 0
	for {
		m, err := live.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		var n int
		if _, err := fmt.Sscanf(m.GetMessageResponse().GetMessageText(), "%d earlier messages", &n); err == nil {
			lost += n
		} else if m.GetMessageResponse() != nil {
			seen++
		}
	}
	if seen+lost != 1002 {
		t.Errorf("a stream has %d messages and %d that it has not, want 1002", seen, lost)
	}
}

// TestUpdate has a job take the place of another.
func TestUpdate(t *testing.T) {
	w := serve(t, Config{})
	id := w.begin(t, "stream", map[string]any{"update": true})
	w.reach(t, id, failed)
	if got := w.messages(t, id); !strings.Contains(got[len(got)-2], `no job named "stream" is running`) {
		t.Errorf("an update of nothing says %q", got)
	}
	old := w.begin(t, "stream", nil)
	r := w.next(t)
	r.State(running)
	w.reach(t, old, running)
	r.refuse = errors.New("an epoch is late")
	id = w.begin(t, "stream", map[string]any{"update": "true"})
	w.reach(t, id, failed)
	if got := w.messages(t, id); !strings.Contains(got[len(got)-2], "an epoch is late") {
		t.Errorf("an update that fails says %q", got)
	}
	w.reach(t, old, running)
	r.refuse = nil
	id = w.begin(t, "stream", map[string]any{"update": true})
	next := w.next(t)
	if next.ID != id || next.Savepoint != "savepoints/"+old {
		t.Errorf("%s begins with %q", next.ID, next.Savepoint)
	}
	w.reach(t, old, updated)
	next.Ended(End{State: done})
	w.reach(t, id, done)
}

// TestRestart has a service end and another one find its jobs.
func TestRestart(t *testing.T) {
	store := newMemory()
	first := serve(t, Config{Store: store})
	live, lost, ended := first.begin(t, "live", map[string]any{"beam:option:parallelism:v1": "4"}), first.begin(t, "lost", nil), first.begin(t, "ended", nil)
	for range 3 {
		r := first.next(t)
		r.State(running)
		if r.ID == ended {
			r.Ended(End{State: failed, Cause: errTest, Metrics: Metrics{Committed: []*pipepb.MonitoringInfo{{Urn: "m"}}}})
		}
	}
	first.fake.start = func(ctx context.Context, _ *run) error { <-ctx.Done(); return ctx.Err() }
	begun := first.begin(t, "begun", nil)
	first.reach(t, begun, starting)
	follow, err := first.JobServiceClient.GetStateStream(within(t), &jobpb.GetJobStateRequest{JobId: live})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := follow.Recv(); err != nil {
		t.Fatal(err)
	}
	first.close()
	for err == nil {
		_, err = follow.Recv()
	}
	if status.Code(err) != codes.Unavailable {
		t.Errorf("the stream of a service that ends has %v", err)
	}

	runner := newFake()
	tries := map[string]int{}
	attached := make(chan string, 3)
	runner.attach = func(_ context.Context, r *run) error {
		attached <- r.ID
		switch r.ID {
		case live:
			return nil
		case lost, begun:
			return fmt.Errorf("cluster: %w", ErrUnknownJob)
		}
		return errors.New("not this one")
	}
	second := serve(t, Config{Store: store, Runner: runner})
	for range 3 {
		tries[<-attached]++
	}
	if tries[live] != 1 || tries[lost] != 1 || tries[begun] != 1 {
		t.Errorf("attached to %v", tries)
	}
	second.reach(t, lost, failed)
	if got := second.messages(t, lost); !strings.Contains(got[len(got)-2], "when its runner was restarted") {
		t.Errorf("a job that is lost says %q", got)
	}
	if got, want := second.messages(t, ended), []string{errTest.Error(), "FAILED"}; !slices.Equal(got, want) {
		t.Errorf("a job that had ended says %q, want %q", got, want)
	}
	if m, err := second.JobServiceClient.GetJobMetrics(within(t), &jobpb.GetJobMetricsRequest{JobId: ended}); err != nil || m.GetMetrics().GetCommitted()[0].GetUrn() != "m" {
		t.Errorf("metrics: %v, %v", m, err)
	}
	for range 2 {
		r := second.next(t)
		if r.ID == live && r.Options.Parallelism != 4 {
			t.Errorf("the job that is found again has %+v", r.Options)
		}
		r.State(running)
		second.reach(t, r.ID, running)
		r.Ended(End{State: done})
		second.reach(t, r.ID, done)
	}
	if got, want := store.ids(), []string{begun, ended, live, lost}; !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("the store has %q, want %q", got, want)
	}
}

// TestRetries has a runner and a store that fail for a while.
func TestRetries(t *testing.T) {
	store := newMemory()
	store.fail = errors.New("no leader")
	w := serve(t, Config{Store: store})
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := w.JobServiceClient.GetJobs(ctx, &jobpb.GetJobsRequest{}); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("a call before the store was read: %v", err)
	}
	set := func(err error) {
		store.mu.Lock()
		defer store.mu.Unlock()
		store.fail = err
	}
	set(nil)
	prepared := w.prepare(t, "x", nil)
	set(errors.New("no leader"))
	if _, err := w.JobServiceClient.Run(within(t), &jobpb.RunJobRequest{PreparationId: prepared}); status.Code(err) != codes.Unavailable {
		t.Errorf("Run without a store: %v", err)
	}
	set(nil)
	r, err := w.JobServiceClient.Run(within(t), &jobpb.RunJobRequest{PreparationId: prepared})
	if err != nil {
		t.Fatal(err)
	}
	job := w.next(t)
	set(errors.New("no leader"))
	job.Ended(End{State: done})
	w.reach(t, r.GetJobId(), done)
	stored := make(chan State, 100)
	store.mu.Lock()
	store.put = func(r *Record) { stored <- r.State }
	store.fail = nil
	store.mu.Unlock()
	for s := range stored {
		if s == done {
			break
		}
	}
}

// TestBounds has more preparations and jobs than are kept.
func TestBounds(t *testing.T) {
	store := newMemory()
	w := serve(t, Config{Store: store, Prepared: 2, Ended: 1})
	var prepared []string
	for range 3 {
		prepared = append(prepared, w.prepare(t, "x", nil))
	}
	if _, err := w.JobServiceClient.Run(within(t), &jobpb.RunJobRequest{PreparationId: prepared[0]}); status.Code(err) != codes.NotFound {
		t.Errorf("Run of a preparation that is too old: %v", err)
	}
	var last string
	for _, p := range prepared[1:] {
		r, err := w.JobServiceClient.Run(within(t), &jobpb.RunJobRequest{PreparationId: p})
		if err != nil {
			t.Fatal(err)
		}
		last = r.GetJobId()
		w.next(t).Ended(End{State: done})
		w.reach(t, last, done)
	}
	eventually(t, "one record", func() bool { return slices.Equal(store.ids(), []string{last}) })
	s := w.Service
	now := time.Now()
	w.prepare(t, "x", nil)
	s.expire(now.Add(59 * time.Minute))
	s.mu.Lock()
	n := len(s.mu.preparations)
	s.mu.Unlock()
	if n != 1 {
		t.Errorf("%d preparations wait, want 1", n)
	}
	s.expire(now.Add(2 * time.Hour))
	s.expire(now.Add(8 * 24 * time.Hour))
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.preparations) != 0 || len(s.mu.jobs) != 0 || len(s.mu.byPreparation) != 0 {
		t.Errorf("after a week there are %v, %v", s.mu.preparations, s.mu.jobs)
	}
}
