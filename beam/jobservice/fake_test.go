package jobservice

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/urn"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for what must come.
const patience = 30 * time.Second

// fake is a runner whose jobs do what a test says.
type fake struct {
	// start and attach are called for each job, if they are there.
	start, attach func(ctx context.Context, r *run) error
	started       chan *run
}

func newFake() *fake { return &fake{started: make(chan *run, 100)} }

// run is a job of a fake.
type run struct {
	*Job
	Sink
	metrics Metrics
	refuse  error       // of what is asked
	asked   chan string // what was
}

func (f *fake) begin(ctx context.Context, job *Job, sink Sink, g func(context.Context, *run) error) (Running, error) {
	r := &run{Job: job, Sink: sink, asked: make(chan string, 10)}
	if g != nil {
		if err := g(ctx, r); err != nil {
			return nil, err
		}
	}
	f.started <- r
	return r, nil
}

func (f *fake) Start(ctx context.Context, job *Job, sink Sink) (Running, error) {
	return f.begin(ctx, job, sink, f.start)
}

func (f *fake) Attach(ctx context.Context, job *Job, sink Sink) (Running, error) {
	return f.begin(ctx, job, sink, f.attach)
}

func (r *run) Cancel(ctx context.Context) error { return r.ask(ctx, "cancel") }
func (r *run) Drain(ctx context.Context) error  { return r.ask(ctx, "drain") }

// ask is lost, as with a cluster, if the context is over.
func (r *run) ask(ctx context.Context, what string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	r.asked <- what
	return r.refuse
}

func (r *run) Suspend(context.Context) (string, error) {
	r.asked <- "suspend"
	if r.refuse != nil {
		return "", r.refuse
	}
	r.Ended(End{State: done})
	return "savepoints/" + r.ID, nil
}
func (r *run) Metrics(context.Context) (Metrics, error) { return r.metrics, nil }

// memory is a store.
type memory struct {
	mu      sync.Mutex
	records map[string]*Record
	fail    error
	// put is called with each record that was put, if it is there.
	put func(*Record)
}

func newMemory() *memory { return &memory{records: map[string]*Record{}} }

func (m *memory) Put(_ context.Context, r *Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fail != nil {
		return m.fail
	}
	m.records[r.ID] = r
	if m.put != nil {
		m.put(r)
	}
	return nil
}

func (m *memory) Delete(_ context.Context, id string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.records, id)
	return m.fail
}

func (m *memory) All(context.Context) (all []*Record, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.records {
		all = append(all, r)
	}
	return all, m.fail
}

func (m *memory) ids() (all []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range m.records {
		all = append(all, id)
	}
	slices.Sort(all)
	return all
}

// world is a service with a fake runner, and a client.
type world struct {
	*Service
	jobpb.JobServiceClient
	fake  *fake
	addr  string
	dir   string
	close func()
}

func serve(t *testing.T, c Config) *world {
	t.Helper()
	w := &world{dir: t.TempDir()}
	if c.Runner == nil {
		w.fake = newFake()
		c.Runner = w.fake
	} else {
		w.fake = c.Runner.(*fake)
	}
	if c.Artifacts == nil {
		blobs, err := artifact.OpenDir(w.dir)
		if err != nil {
			t.Fatal(err)
		}
		if c.Artifacts, err = artifact.New(artifact.Options{}, blobs); err != nil {
			t.Fatal(err)
		}
	}
	c.Retry = cmp.Or(c.Retry, 5*time.Millisecond)
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	w.Service = s
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w.addr = lis.Addr().String()
	server := grpc.NewServer(grpc.WaitForHandlers(true))
	s.Register(server)
	c.Artifacts.Register(server)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 2)
	go func() { ended <- server.Serve(lis) }()
	go func() { ended <- s.Serve(ctx) }()
	conn, err := grpc.NewClient(w.addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	w.JobServiceClient = jobpb.NewJobServiceClient(conn)
	w.close = sync.OnceFunc(func() {
		cancel()
		c.Artifacts.Close()
		// Streams end by themselves when the service does.
		server.GracefulStop()
		conn.Close()
		for range 2 {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	})
	t.Cleanup(w.close)
	return w
}

// pipeline is one that the Go SDK has made, without artifacts.
func pipeline(t testing.TB) *pipepb.Pipeline {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "translate", "testdata", "wordcount.textpb"))
	if err != nil {
		t.Fatal(err)
	}
	p := new(pipepb.Pipeline)
	if err := prototext.Unmarshal(text, p); err != nil {
		t.Fatal(err)
	}
	return p
}

// withWorker is a pipeline that needs a worker program.
func withWorker(t testing.TB) *pipepb.Pipeline {
	p := pipeline(t)
	p.GetComponents().GetEnvironments()["go"].Dependencies = []*pipepb.ArtifactInformation{{
		TypeUrn: "beam:artifact:type:go_worker_binary:v1", RoleUrn: urn.RoleGoWorkerBinary}}
	return p
}

func fields(t testing.TB, m map[string]any) *structpb.Struct {
	t.Helper()
	s, err := structpb.NewStruct(m)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// prepare prepares a pipeline without artifacts.
func (w *world) prepare(t *testing.T, name string, options map[string]any) string {
	t.Helper()
	r, err := w.JobServiceClient.Prepare(within(t), &jobpb.PrepareJobRequest{JobName: name, Pipeline: pipeline(t), PipelineOptions: fields(t, options)})
	if err != nil {
		t.Fatal(err)
	}
	return r.GetPreparationId()
}

// begin runs a pipeline and returns the job's id.
func (w *world) begin(t *testing.T, name string, options map[string]any) string {
	t.Helper()
	r, err := w.JobServiceClient.Run(within(t), &jobpb.RunJobRequest{PreparationId: w.prepare(t, name, options)})
	if err != nil {
		t.Fatal(err)
	}
	return r.GetJobId()
}

// next is the next job that the runner was given.
func (w *world) next(t *testing.T) *run {
	t.Helper()
	select {
	case r := <-w.fake.started:
		return r
	case <-time.After(patience):
		t.Fatal("the runner was given no job")
		return nil
	}
}

func (r *run) was(t *testing.T, asked string) {
	t.Helper()
	select {
	case got := <-r.asked:
		if got != asked {
			t.Errorf("the runner was asked to %s, want %s", got, asked)
		}
	case <-time.After(patience):
		t.Fatalf("the runner was not asked to %s", asked)
	}
}

// reach waits until a job is in a state.
func (w *world) reach(t *testing.T, id string, want State) {
	t.Helper()
	s, err := w.JobServiceClient.GetStateStream(within(t), &jobpb.GetJobStateRequest{JobId: id})
	if err != nil {
		t.Fatal(err)
	}
	var seen []State
	for {
		e, err := s.Recv()
		if err != nil {
			t.Fatalf("job %s was %v and does not become %v: %v", id, seen, want, err)
		}
		seen = append(seen, e.GetState())
		if e.GetState() == want {
			return
		}
	}
}

// eventually waits for what another goroutine does without telling.
func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	ctx := within(t)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !f() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("there is never %s", what)
		}
	}
}

var errTest = errors.New("the user's function: division by zero")
