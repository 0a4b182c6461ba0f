package environment

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/urn"
)

const patience = 30 * time.Second

// TestMain is a worker's process when a test has started it as one.
func TestMain(m *testing.M) {
	if mode := os.Getenv("FAKE_WORKER"); mode != "" {
		os.Exit(fakeWorker(mode))
	}
	goleak.VerifyTestMain(m)
}

// fakeWorker does what its mode says.
func fakeWorker(mode string) int {
	flags := flag.NewFlagSet("worker", flag.ExitOnError)
	id := flags.String("id", "", "")
	provision := flags.String("provision_endpoint", "", "")
	dir := flags.String("semi_persist_dir", "", "")
	_ = flags.Parse(os.Args[1:])
	switch mode {
	case "crash":
		fmt.Println("no module named numpy")
		return 3
	case "silent":
		fmt.Print("I wait, and say so without end of line")
		<-time.After(time.Hour)
	case "sleep":
		<-time.After(time.Hour)
	}
	if *dir != "" {
		_, err := os.MkdirTemp("", "temporary-")
		if err := errors.Join(err, os.WriteFile(filepath.Join(*dir, "staged"), nil, 0o600), os.WriteFile("options", nil, 0o600)); err != nil {
			fmt.Println(err)
			return 1
		}
	}
	conn, err := grpc.NewClient(*provision, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		fmt.Println(err)
		return 1
	}
	ctx := metadata.AppendToOutgoingContext(context.Background(), "worker_id", *id)
	info, err := fnpb.NewProvisionServiceClient(conn).GetProvisionInfo(ctx, new(fnpb.GetProvisionInfoRequest))
	if err != nil {
		fmt.Println(err)
		return 1
	}
	if got := info.GetInfo().GetControlEndpoint().GetUrl(); got != *provision {
		fmt.Println("control endpoint", got)
		return 1
	}
	control, err := fnpb.NewBeamFnControlClient(conn).Control(ctx)
	if err != nil {
		fmt.Println(err)
		return 1
	}
	if mode == "stubborn" { // it starts a child as Go's boot program does, tells who that is, and does not go
		dir, err := os.MkdirTemp("/tmp", "bin*")
		if err != nil {
			fmt.Println(err)
			return 1
		}
		child := exec.Command(filepath.Join(dir, "worker"))
		child.Env = append(os.Environ(), "FAKE_WORKER=sleep")
		program, err := os.ReadFile(os.Args[0])
		if err := errors.Join(err, os.WriteFile(child.Path, program, 0o700), child.Start()); err != nil {
			fmt.Println(err)
			return 1
		}
		fmt.Println("child", child.Process.Pid, dir)
		<-time.After(time.Hour)
	}
	if _, err := control.Recv(); err != nil {
		if mode == "polite" {
			fmt.Println(goExitMessage)
			<-time.After(time.Hour)
		}
		return 0
	}
	fmt.Println("segmentation fault")
	return 11
}

// serve runs services for a test.
func serve(t *testing.T) *fnapi.Services {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, err := fnapi.New(fnapi.Options{Address: lis.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, lis) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

func environ(t *testing.T, u string, payload proto.Message, capabilities ...string) *pipepb.Environment {
	t.Helper()
	b, err := proto.Marshal(payload)
	if err != nil {
		t.Fatal(err)
	}
	return &pipepb.Environment{Urn: u, Payload: b, Capabilities: capabilities}
}

// self is an environment whose command is this test.
func self(t *testing.T, mode string) *pipepb.Environment {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return environ(t, urn.EnvProcess, &pipepb.ProcessPayload{Command: exe, Env: map[string]string{"FAKE_WORKER": mode}})
}

// run runs a pool until the returned function is called, which returns what Run did.
func run(t *testing.T, c Config) (*Pool, func() error) {
	t.Helper()
	c.Services, c.Job, c.ID = serve(t), "word count", "go's"
	p, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	stopped := false
	stop := func() error {
		if stopped {
			return nil
		}
		stopped = true
		cancel()
		select {
		case err := <-done:
			return err
		case <-time.After(patience):
			t.Fatal("the pool does not stop")
			return nil
		}
	}
	t.Cleanup(func() { _ = stop() })
	return p, stop
}

// sink only wants the end.
type sink chan error

func (sink) Output(_ string, c *fnapi.Chunk)    { c.Release() }
func (sink) Timers(_, _ string, c *fnapi.Chunk) { c.Release() }
func (sink) State(q *fnapi.StateCall)           { q.Fail(errors.ErrUnsupported) }
func (sink) Resume()                            {}
func (sink) Spill()                             {}
func (s sink) Done(_ *fnapi.Result, err error)  { s <- err }

func descriptor(t *testing.T) *fnapi.Descriptor {
	t.Helper()
	d, err := fnapi.NewDescriptor("stage", &fnpb.ProcessBundleDescriptor{Id: "d", Transforms: map[string]*pipepb.PTransform{
		"source": {Spec: &pipepb.FunctionSpec{Urn: urn.DataSource}}}})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// A worker that dies in a bundle fails it at once, another takes its place, and not for ever.
func TestProcess(t *testing.T) {
	p, stop := run(t, Config{Environment: self(t, "work"), Restarts: 1})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var ids []string
	for range 2 {
		w, err := p.Worker(ctx)
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, w.ID())
		done := make(sink, 1)
		if _, err := w.Begin(descriptor(t), fnapi.BundleOptions{}, done); err != nil {
			t.Fatal(err)
		}
		var e *fnapi.Error
		if err := <-done; !errors.As(err, &e) || !e.Lost {
			t.Error(err)
		}
		<-w.Done()
	}
	if ids[0] == ids[1] || strings.ContainsAny(ids[0], " '\"") {
		t.Errorf("ids %q", ids)
	}
	_, err := p.Worker(ctx)
	for _, want := range []string{"more than 1 workers have died", "exit status 11", "segmentation fault"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if err := stop(); err == nil {
		t.Error("Run ends well")
	}
}

// Two workers exit when the pool stops.
func TestStop(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "workers")
	p, stop := run(t, Config{Environment: self(t, "work"), Workers: 2, StopTimeout: patience, Directory: dir})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for up := 0; up < 2; {
		_, changed, err := p.pick()
		if err != nil {
			t.Fatal(err)
		}
		p.mu.Lock()
		up = len(p.mu.up)
		p.mu.Unlock()
		if up == 2 {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatal("two workers do not come up")
		}
	}
	left := func() int {
		found, err := filepath.Glob(filepath.Join(dir, "worker-*", "*"))
		if err != nil {
			t.Fatal(err)
		}
		return len(found)
	}
	if n := left(); n != 6 {
		t.Errorf("two workers have made %d files, and not 6", n)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
	if n := left(); n != 0 {
		t.Errorf("%d files are left", n)
	}
	if _, err := p.Worker(ctx); !errors.Is(err, ErrStopped) {
		t.Error(err)
	}
}

func TestNotUp(t *testing.T) {
	for _, c := range []struct {
		mode    string
		timeout time.Duration
		want    []string
	}{
		{"crash", patience, []string{"exit status 3", "no module named numpy"}},
		{"silent", time.Second, []string{"has not connected to 127.0.0.1", "within 1s", "I wait, and say so"}},
	} {
		p, stop := run(t, Config{Environment: self(t, c.mode), StartTimeout: c.timeout, StopTimeout: time.Millisecond})
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		_, err := p.Worker(ctx)
		cancel()
		for _, want := range append(c.want, errNotUp.Error(), `job "word count", environment "go's"`) {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
		if err := stop(); !errors.Is(err, errNotUp) {
			t.Error(err)
		}
	}
}

// starting is a worker that does not connect until it is stopped.
type starting chan struct{}

func (starting) exited() <-chan struct{} { return nil }
func (starting) exitErr() error          { return nil }
func (s starting) stop(time.Duration)    { close(s) }

// A worker may take long to start while there are signs of life.
func TestLongStart(t *testing.T) {
	for _, c := range []struct {
		lines int
		takes time.Duration
		want  string
	}{
		{0, time.Minute, "within 1m0s of its last activity"},
		{3, 150 * time.Second, "within 1m0s of its last activity"},
		{1000, 15 * time.Minute, "within 15m0s of its start"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, err := fnapi.New(fnapi.Options{Address: "127.0.0.1:1"})
			if err != nil {
				t.Fatal(err)
			}
			p := &Pool{c: Config{Services: s}}
			p.c.EnsureDefaults()
			began := time.Now()
			_, _, err = p.bringUp(t.Context(), func(_ context.Context, w *fnapi.Worker) (workerHandle, error) {
				r := make(starting)
				go func() {
					for range c.lines {
						select {
						case <-time.After(30 * time.Second):
							w.Tail().Add("installing")
						case <-r:
							return
						}
					}
				}()
				return r, nil
			})
			if took := time.Since(began); took != c.takes || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%d lines: %v after %v, want %s after %v", c.lines, err, took, c.want, c.takes)
			}
		})
	}
}

// A worker of Go's SDK that has said goodbye is not waited for.
func TestGoodbye(t *testing.T) {
	p, stop := run(t, Config{Environment: self(t, "polite"), StopTimeout: time.Hour})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := p.Worker(ctx); err != nil {
		t.Fatal(err)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}

// What does not go is killed, and its children as well.
func TestKill(t *testing.T) {
	type child struct {
		pid int
		dir string
	}
	children := make(chan child, 1)
	p, stop := run(t, Config{Environment: self(t, "stubborn"), StopTimeout: time.Millisecond, Log: func(e fnapi.LogEntry) {
		var c child
		if _, err := fmt.Sscanf(e.Message, "child %d %s", &c.pid, &c.dir); err == nil {
			children <- c
		}
	}})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := p.Worker(ctx); err != nil {
		t.Fatal(err)
	}
	var c child
	select {
	case c = <-children:
	case <-ctx.Done():
		t.Fatal("no child")
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(c.dir); runtime.GOOS == "linux" && !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the child's program is still there: %v", err)
	}
	for alive(c.pid) { // it is killed, and may take a moment
		if ctx.Err() != nil {
			t.Fatal("the child lives")
		}
		<-time.After(time.Millisecond)
	}
}

// alive reports whether a process runs, which may be a zombie of nobody.
func alive(pid int) bool {
	f, err := os.Open(filepath.Join("/proc", fmt.Sprint(pid), "stat"))
	if err != nil {
		return false
	}
	defer f.Close()
	line, _ := bufio.NewReader(f).ReadString('\n')
	fields := strings.Fields(line[strings.LastIndexByte(line, ')')+1:])
	return len(fields) > 0 && fields[0] != "Z" && fields[0] != "X"
}

// renter is a worker pool of somebody else.
type renter struct {
	fnpb.UnimplementedBeamFnExternalWorkerPoolServer
	requests chan proto.Message
	refuse   string
}

func (r *renter) StartWorker(_ context.Context, q *fnpb.StartWorkerRequest) (*fnpb.StartWorkerResponse, error) {
	r.requests <- q
	return &fnpb.StartWorkerResponse{Error: r.refuse}, nil
}

func (r *renter) StopWorker(_ context.Context, q *fnpb.StopWorkerRequest) (*fnpb.StopWorkerResponse, error) {
	r.requests <- q
	return new(fnpb.StopWorkerResponse), nil
}

func (r *renter) request(t *testing.T) proto.Message {
	t.Helper()
	select {
	case q := <-r.requests:
		return q
	case <-time.After(patience):
		t.Fatal("the pool is not asked")
		return nil
	}
}

func rent(t *testing.T, r *renter) *pipepb.Environment {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.WaitForHandlers(true))
	fnpb.RegisterBeamFnExternalWorkerPoolServer(server, r)
	go func() { _ = server.Serve(lis) }()
	t.Cleanup(server.Stop)
	return environ(t, urn.EnvExternal, &pipepb.ExternalPayload{
		Endpoint: &pipepb.ApiServiceDescriptor{Url: lis.Addr().String()}, Params: map[string]string{"k": "v"}})
}

func TestExternal(t *testing.T) {
	r := &renter{requests: make(chan proto.Message, 10)}
	p, stop := run(t, Config{Environment: rent(t, r)})
	start := r.request(t).(*fnpb.StartWorkerRequest)
	here := p.c.Services.Endpoint().GetUrl()
	for _, e := range []*pipepb.ApiServiceDescriptor{start.GetControlEndpoint(), start.GetLoggingEndpoint(), start.GetArtifactEndpoint(), start.GetProvisionEndpoint()} {
		if e.GetUrl() != here {
			t.Errorf("told %v", start)
		}
	}
	if start.GetParams()["k"] != "v" {
		t.Errorf("told %v", start)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
	if q := r.request(t).(*fnpb.StopWorkerRequest); q.GetWorkerId() != start.GetWorkerId() {
		t.Errorf("stopped %v", q)
	}

	p, _ = run(t, Config{Environment: rent(t, &renter{requests: make(chan proto.Message, 10), refuse: "we are full"})})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := p.Worker(ctx); !errors.Is(err, errNotUp) || !strings.Contains(err.Error(), "we are full") {
		t.Error(err)
	}
}
