package fnapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for what must come.
const patience = 30 * time.Second

// serve runs services for a test, on a free port.
func serve(t testing.TB, o Options) *Services {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	o.Address = lis.Addr().String()
	s, err := New(o)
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

// add makes a worker known.
func add(t testing.TB, s *Services, o WorkerOptions) *Worker {
	t.Helper()
	o.Job, o.Environment = "wordcount", "go"
	w, err := s.Add(o)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// fake is a scripted worker: the test speaks for it.
type fake struct {
	t       testing.TB
	ctx     context.Context
	conn    *grpc.ClientConn
	control fnpb.BeamFnControl_ControlClient
	data    fnpb.BeamFnData_DataClient
	state   fnpb.BeamFnState_StateClient
}

// connect dials as the worker of an id.
func connect(t testing.TB, s *Services, id string) *fake {
	t.Helper()
	conn, err := grpc.NewClient(s.o.Address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30), grpc.MaxCallSendMsgSize(1<<30)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(context.Background(), "worker_id", id), 2*patience)
	t.Cleanup(func() {
		cancel()
		_ = conn.Close()
	})
	return &fake{t: t, ctx: ctx, conn: conn}
}

// work opens the three streams of a worker.
func work(t testing.TB, s *Services, w *Worker) *fake {
	t.Helper()
	f := connect(t, s, w.ID())
	var err error
	if f.control, err = fnpb.NewBeamFnControlClient(f.conn).Control(f.ctx); err != nil {
		t.Fatal(err)
	}
	if f.data, err = fnpb.NewBeamFnDataClient(f.conn).Data(f.ctx); err != nil {
		t.Fatal(err)
	}
	if f.state, err = fnpb.NewBeamFnStateClient(f.conn).State(f.ctx); err != nil {
		t.Fatal(err)
	}
	within(t, w.Up(), "the worker is up")
	return f
}

func within[T any](t testing.TB, c <-chan T, what string) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(patience):
		t.Fatalf("waited %v until %s", patience, what)
		panic("unreachable")
	}
}

// request receives an instruction.
func (f *fake) request() *fnpb.InstructionRequest {
	f.t.Helper()
	r, err := f.control.Recv()
	if err != nil {
		f.t.Fatal(err)
	}
	return r
}

// bundle receives the request of a bundle, and returns its id.
func (f *fake) bundle() string {
	f.t.Helper()
	r := f.request()
	if r.GetProcessBundle() == nil {
		f.t.Fatalf("want a bundle, got %v", r)
	}
	return r.GetInstructionId()
}

func (f *fake) respond(r *fnpb.InstructionResponse) {
	f.t.Helper()
	if err := f.control.Send(r); err != nil {
		f.t.Fatal(err)
	}
}

// finish answers a bundle well.
func (f *fake) finish(id string) {
	f.t.Helper()
	f.respond(finished(id, new(fnpb.ProcessBundleResponse)))
}

func finished(id string, r *fnpb.ProcessBundleResponse) *fnpb.InstructionResponse {
	return &fnpb.InstructionResponse{InstructionId: id, Response: &fnpb.InstructionResponse_ProcessBundle{ProcessBundle: r}}
}

func (f *fake) send(e *fnpb.Elements) {
	f.t.Helper()
	if err := f.data.Send(e); err != nil {
		f.t.Fatal(err)
	}
}

// out sends output of the sink.
func (f *fake) out(id, bytes string, last bool) {
	f.t.Helper()
	f.send(&fnpb.Elements{Data: []*fnpb.Elements_Data{{InstructionId: id, TransformId: "sink", Data: []byte(bytes), IsLast: last}}})
}

// input receives until all inputs of a bundle have ended, and returns what came, by stream.
func (f *fake) input(streams int) map[string]string {
	f.t.Helper()
	got := map[string]string{}
	for streams > 0 {
		e, err := f.data.Recv()
		if err != nil {
			f.t.Fatal(err)
		}
		for _, d := range e.GetData() {
			got[d.GetTransformId()] += string(d.GetData())
			if d.GetIsLast() {
				if len(d.GetData()) > 0 {
					f.t.Error("data come with their end, which Python's SDK drops")
				}
				streams--
			}
		}
		for _, d := range e.GetTimers() {
			got[d.GetTransformId()+"/"+d.GetTimerFamilyId()] += string(d.GetTimers())
			if d.GetIsLast() {
				streams--
			}
		}
	}
	return got
}

// recorder is a sink that notes what comes.
type recorder struct {
	output chan string
	chunks chan *Chunk
	state  chan *StateCall
	room   chan struct{}
	done   chan outcome
	hold   bool // chunks are not released
	yield  bool // but when the worker needs it
}

type outcome struct {
	r   *Result
	err error
}

func record() *recorder {
	return &recorder{output: make(chan string, 1000), chunks: make(chan *Chunk, 1000), state: make(chan *StateCall, 1000),
		room: make(chan struct{}, 1000), done: make(chan outcome, 2)}
}

func (r *recorder) take(stream string, c *Chunk) {
	r.output <- stream + "=" + string(c.Data)
	if r.hold {
		r.chunks <- c
		return
	}
	c.Release()
}

func (r *recorder) Output(transform string, c *Chunk)         { r.take(transform, c) }
func (r *recorder) Timers(transform, family string, c *Chunk) { r.take(transform+"/"+family, c) }
func (r *recorder) State(q *StateCall)                        { r.state <- q }
func (r *recorder) Resume()                                   { r.room <- struct{}{} }
func (r *recorder) Done(x *Result, err error)                 { r.done <- outcome{x, err} }

func (r *recorder) Spill() {
	for r.yield && len(r.chunks) > 0 {
		(<-r.chunks).Release()
	}
}

// well waits for a good end.
func (r *recorder) well(t testing.TB) *Result {
	t.Helper()
	o := within(t, r.done, "the bundle is done")
	if o.err != nil {
		t.Fatal(o.err)
	}
	return o.r
}

// badly waits for a bad end.
func (r *recorder) badly(t testing.TB) *Error {
	t.Helper()
	o := within(t, r.done, "the bundle has failed")
	var e *Error
	if !errors.As(o.err, &e) || o.r != nil {
		t.Fatalf("want an Error, got %v and %v", o.r, o.err)
	}
	return e
}

// begin starts a bundle whose request the fake has received.
func begin(t testing.TB, w *Worker, d *Descriptor) (*Bundle, *recorder) {
	t.Helper()
	r := record()
	b, err := w.Begin(d, BundleOptions{}, r)
	if err != nil {
		t.Fatal(err)
	}
	return b, r
}

// plain is a descriptor with one input and one output.
func plain(t testing.TB) *Descriptor { return describe(t, false) }

// timed has a transform with two timer families besides.
func timed(t testing.TB) *Descriptor { return describe(t, true) }

func describe(t testing.TB, timers bool) *Descriptor {
	t.Helper()
	p := new(pipepb.ParDoPayload)
	if timers {
		p.TimerFamilySpecs = map[string]*pipepb.TimerFamilySpec{"early": {}, "late": {}}
	}
	payload, err := proto.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	d, err := NewDescriptor("count", &fnpb.ProcessBundleDescriptor{Id: "d1", Transforms: map[string]*pipepb.PTransform{
		"source": {Spec: &pipepb.FunctionSpec{Urn: urn.DataSource}},
		"fn":     {UniqueName: "Count/Do", Spec: &pipepb.FunctionSpec{Urn: urn.ParDo, Payload: payload}},
		"sink":   {Spec: &pipepb.FunctionSpec{Urn: urn.DataSink}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Send is SendTo for the input with the given name.
func (b *Bundle) Send(to Stream, data []byte) (ok bool) {
	i := find(b.d.inputs, []byte(to.Transform), []byte(to.Family))
	if i < 0 {
		panic(fmt.Sprintf("fnapi: descriptor %s has no input %s", b.d.ID(), to))
	}
	return b.SendTo(i, data)
}
