package fnapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weirflow/weir/beam/urn"
)

func TestOptions(t *testing.T) {
	for _, o := range []Options{{}, {Address: "localhost"}, {Address: "localhost:1", Stall: -1}} {
		if _, err := New(o); err == nil {
			t.Errorf("%+v is taken", o)
		}
	}
}

func TestDescriptor(t *testing.T) {
	d := timed(t)
	if diff := cmp.Diff([]Stream{{Transform: "source"}, {"fn", "early"}, {"fn", "late"}}, d.Inputs()); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]Stream{{Transform: "sink"}, {"fn", "early"}, {"fn", "late"}}, d.outputs); diff != "" {
		t.Error(diff)
	}
	for want, p := range map[string]*fnpb.ProcessBundleDescriptor{
		"has no id":     {},
		"has no source": {Id: "d"},
		`transform t ("Do"): payload of beam:transform:pardo:v1`: {Id: "d", Transforms: map[string]*pipepb.PTransform{
			"t": {UniqueName: "Do", Spec: &pipepb.FunctionSpec{Urn: urn.ParDo, Payload: []byte{0xff}}}}},
	} {
		if _, err := NewDescriptor("stage", p); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// artifacts has one.
type artifacts struct {
	jobpb.UnimplementedArtifactRetrievalServiceServer
}

func (artifacts) ResolveArtifacts(_ context.Context, r *jobpb.ResolveArtifactsRequest) (*jobpb.ResolveArtifactsResponse, error) {
	return &jobpb.ResolveArtifactsResponse{Replacements: r.GetArtifacts()}, nil
}

func (artifacts) GetArtifact(r *jobpb.GetArtifactRequest, s jobpb.ArtifactRetrievalService_GetArtifactServer) error {
	return s.Send(&jobpb.GetArtifactResponse{Data: []byte(r.GetArtifact().GetRoleUrn())})
}

func TestProvision(t *testing.T) {
	s := serve(t, Options{})
	add(t, s, WorkerOptions{ID: "w1", Artifacts: artifacts{}, Capabilities: []string{urn.ProtocolWorkerStatus},
		Provision: &fnpb.ProvisionInfo{RetrievalToken: "token", LoggingEndpoint: &pipepb.ApiServiceDescriptor{Url: "elsewhere:1"}}})
	add(t, s, WorkerOptions{ID: "w2"})
	f := connect(t, s, "w1")
	r, err := fnpb.NewProvisionServiceClient(f.conn).GetProvisionInfo(f.ctx, new(fnpb.GetProvisionInfoRequest))
	if err != nil {
		t.Fatal(err)
	}
	info := r.GetInfo()
	got := []string{info.GetRetrievalToken(), info.GetControlEndpoint().GetUrl(), info.GetArtifactEndpoint().GetUrl(), info.GetStatusEndpoint().GetUrl(), info.GetLoggingEndpoint().GetUrl()}
	if diff := cmp.Diff([]string{"token", s.o.Address, s.o.Address, s.o.Address, "elsewhere:1"}, got); diff != "" {
		t.Error(diff)
	}
	get := func(f *fake) (string, error) {
		c := jobpb.NewArtifactRetrievalServiceClient(f.conn)
		stream, err := c.GetArtifact(f.ctx, &jobpb.GetArtifactRequest{Artifact: &pipepb.ArtifactInformation{RoleUrn: "binary"}})
		if err != nil {
			return "", err
		}
		r, err := stream.Recv()
		if err != nil {
			return "", err
		}
		_, err = c.ResolveArtifacts(f.ctx, new(jobpb.ResolveArtifactsRequest))
		return string(r.GetData()), err
	}
	if data, err := get(f); err != nil || data != "binary" {
		t.Errorf("%q, %v", data, err)
	}
	if _, err := get(connect(t, s, "w2")); status.Code(err) != codes.FailedPrecondition {
		t.Error(err)
	}
}

func TestStatus(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	answers := make(chan string, 1)
	ask := func() string {
		w.Status(func(text string, err error) { answers <- fmt.Sprint(text, err) })
		return within(t, answers, "the status comes")
	}
	if got := ask(); !strings.Contains(got, "has not opened its status stream") {
		t.Error(got)
	}
	f := work(t, s, w)
	stream, err := fnpb.NewBeamFnWorkerStatusClient(f.conn).WorkerStatus(f.ctx)
	if err != nil {
		t.Fatal(err)
	}
	// An unsolicited response is ignored.
	if err := stream.Send(&fnpb.WorkerStatusResponse{Id: "77"}); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Header(); err != nil { // it is sent when the stream is entered
		t.Fatal(err)
	}
	go func() {
		for _, a := range []*fnpb.WorkerStatusResponse{{StatusInfo: "fine"}, {Error: "not well"}} {
			q, err := stream.Recv()
			if err != nil {
				return
			}
			a.Id = q.GetId()
			_ = stream.Send(a)
		}
	}()
	if got := ask(); got != "fine<nil>" {
		t.Error(got)
	}
	if got := ask(); !strings.Contains(got, "not well") {
		t.Error(got)
	}
}

func TestLogging(t *testing.T) {
	entries := make(chan LogEntry, 10)
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1", Log: func(e LogEntry) { entries <- e }})
	f := work(t, s, w)
	_, _ = begin(t, w, plain(t))
	id := f.bundle()
	stream, err := fnpb.NewBeamFnLoggingClient(f.conn).Logging(f.ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(&fnpb.LogEntry_List{LogEntries: []*fnpb.LogEntry{
		{Severity: fnpb.LogEntry_Severity_WARN, Message: "careful", Trace: "at x.go:1", InstructionId: id, TransformId: "fn", LogLocation: "x.go:1"},
		{Severity: fnpb.LogEntry_Severity_ERROR, Message: strings.Repeat("x", maxEntry+1)},
	}}); err != nil {
		t.Fatal(err)
	}
	e := within(t, entries, "an entry comes")
	e.Time = time.Time{}
	want := LogEntry{Level: slog.LevelWarn, Worker: "w1", Instruction: id, Stage: "count", Transform: "Count/Do", Location: "x.go:1", Message: "careful\nat x.go:1"}
	if diff := cmp.Diff(want, e); diff != "" {
		t.Error(diff)
	}
	if e = within(t, entries, "an entry comes"); e.Level != slog.LevelError || len(e.Message) > maxEntry+10 {
		t.Errorf("%v, %d bytes", e.Level, len(e.Message))
	}
	w.Fail(errors.New("it is enough"))
	if text := w.Err().Error(); !strings.Contains(text, "careful") || len(text) > 2*tailBytes {
		t.Error(text)
	}
	// Only after its control stream has ended does a worker tear down, and log that.
	if _, err := f.control.Recv(); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	if err := stream.Send(&fnpb.LogEntry_List{LogEntries: []*fnpb.LogEntry{{Message: "last log output"}}}); err != nil {
		t.Fatal(err)
	}
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	if text := w.Tail().String(); !strings.HasSuffix(text, "last log output") {
		t.Error(text)
	}
}

func TestLimiter(t *testing.T) {
	now := time.Unix(1, 0)
	l := newLimiter(2, now)
	passed := 0
	for range 50 {
		if ok, _ := l.allow(now); ok {
			passed++
		}
	}
	if passed != 20 {
		t.Errorf("%d of a burst passed", passed)
	}
	if ok, dropped := l.allow(now.Add(time.Second)); !ok || dropped != 30 {
		t.Errorf("%v, %d", ok, dropped)
	}
	if ok, dropped := l.allow(now.Add(time.Second)); !ok || dropped != 0 {
		t.Errorf("%v, %d", ok, dropped)
	}
	if ok, _ := l.allow(now); ok {
		t.Error("time went back and let something pass")
	}
}

func TestTail(t *testing.T) {
	var tail Tail
	tail.Add("\n")
	for i := range 100 {
		tail.Add(fmt.Sprintf("line %d\n", i))
	}
	if lines := strings.Split(tail.String(), "\n"); len(lines) != tailLines || lines[tailLines-1] != "line 99" {
		t.Errorf("%q", lines)
	}
	tail.Add(strings.Repeat("x", 10*tailBytes))
	tail.Add(strings.Repeat("y", 10*tailBytes))
	if n := len(tail.String()); n > tailBytes+10 {
		t.Errorf("%d bytes", n)
	}
}

// Close makes a worker exit.
func TestClose(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	f := work(t, s, w)
	_, sink := begin(t, w, plain(t))
	f.bundle()
	s.Close()
	if e := sink.badly(t); !errors.Is(e, ErrClosed) || !e.Lost {
		t.Error(e)
	}
	if _, err := f.control.Recv(); err == nil || err.Error() != "EOF" {
		t.Error(err)
	}
	if _, err := s.Add(WorkerOptions{ID: "w2"}); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

// Who is cut off in a bundle must not take that for the answer that there is no state; who has
// nothing to do may go quietly.
func TestStateOfEndedWorker(t *testing.T) {
	s := serve(t, Options{})
	for _, busy := range []bool{true, false} {
		w := add(t, s, WorkerOptions{ID: fmt.Sprint("busy ", busy)})
		f := work(t, s, w)
		_, sink := begin(t, w, plain(t))
		id := f.bundle()
		if !busy {
			f.out(id, "", true)
			f.finish(id)
			sink.well(t)
		}
		if err := f.state.Send(&fnpb.StateRequest{Id: "q", InstructionId: id}); err != nil {
			t.Fatal(err)
		}
		if busy {
			within(t, sink.state, "the question is there")
		} else if a, err := f.state.Recv(); a.GetError() == "" {
			t.Fatalf("an answer about a bundle that has ended: %v, %v", a, err)
		}
		w.Fail(errors.New("the job has ended"))
		if a, err := f.state.Recv(); a != nil || errors.Is(err, io.EOF) == busy {
			t.Errorf("busy: %t: %v, %v", busy, a, err)
		}
	}
}
