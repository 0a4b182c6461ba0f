package fnapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// flushBytes is how many bytes of a stream are gathered before they are sent.
const flushBytes = 1 << 20

// Options say where the services are and how much they hold.
type Options struct {
	// Address is what workers are told to connect to, host:port. It may differ from
	// where the services listen. No default.
	Address string
	// Inbound is how many bytes of output and, apart from it, of state requests are held
	// for one worker until they are released. 64 MiB.
	Inbound int64
	// Outbound is how many bytes wait for the worker in one bundle before Send says to
	// pause. 4 MiB.
	Outbound int64
	// Embed is the size up to which the input of a bundle goes with the request, where
	// the worker can do that. 64 KiB.
	Embed int
	// Aside is how long a worker's full inbound waits for a release before its bundles are
	// asked to put aside what they hold. A sixtieth of Stall.
	Aside time.Duration
	// Stall is how long it waits then before the bundle that holds most fails. One minute.
	Stall time.Duration
	// MaxMessage is the largest message that is read, in bytes. 1 GiB.
	MaxMessage int
	// LogRate is how many log entries a worker may send in a second, before entries are
	// dropped and counted. 1000, with bursts of ten times that.
	LogRate float64
}

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	set(&o.Inbound, 64<<20)
	set(&o.Outbound, 4<<20)
	set(&o.Embed, 64<<10)
	set(&o.Stall, time.Minute)
	set(&o.Aside, o.Stall/60)
	set(&o.MaxMessage, 1<<30)
	set(&o.LogRate, 1000)
}

func set[T comparable](v *T, value T) {
	var zero T
	if *v == zero {
		*v = value
	}
}

// Validate refuses what can't work.
func (o *Options) Validate() error {
	if _, _, err := net.SplitHostPort(o.Address); err != nil {
		return fmt.Errorf("fnapi: the advertised address: %w", err)
	}
	if o.Inbound < 0 || o.Outbound < 0 || o.Embed < 0 || o.Aside < 0 || o.Stall < 0 || o.MaxMessage < 0 || o.LogRate < 0 {
		return errors.New("fnapi: a size, duration or rate is negative")
	}
	return nil
}

// Services are the Fn API's services for the workers of all jobs.
type Services struct {
	o      Options
	wg     sync.WaitGroup // the two goroutines of each open stream
	closed chan struct{}  // closed when the services are
	mu     struct {
		sync.Mutex
		workers map[string]*Worker
		closed  bool
	}
}

// New makes services without workers. It starts nothing.
func New(o Options) (*Services, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	s := &Services{o: o, closed: make(chan struct{})}
	s.mu.workers = make(map[string]*Worker)
	return s, nil
}

// Endpoint is where workers find the services: what descriptors have to name.
func (s *Services) Endpoint() *pipepb.ApiServiceDescriptor {
	return &pipepb.ApiServiceDescriptor{Url: s.o.Address}
}

// ServerOptions are those that a gRPC server needs to which the services are registered.
func (s *Services) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(newCodec()),
		grpc.MaxRecvMsgSize(s.o.MaxMessage),
		grpc.MaxSendMsgSize(1<<31 - 1),
		grpc.WaitForHandlers(true),
		// A stream's window is a few messages of the size in which data is sent.
		grpc.InitialWindowSize(4 << 20),
		grpc.InitialConnWindowSize(8 << 20),
		grpc.WriteBufferSize(128 << 10),
		grpc.ReadBufferSize(128 << 10),
		// A worker whose host is gone is noticed within a minute; one whose process is
		// gone, at once.
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 20 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	}
}

// Register adds the services to a server that was made with the ServerOptions.
func (s *Services) Register(r grpc.ServiceRegistrar) {
	fnpb.RegisterBeamFnControlServer(r, &controlService{s: s})
	fnpb.RegisterBeamFnDataServer(r, &dataService{s: s})
	fnpb.RegisterBeamFnStateServer(r, &stateService{s: s})
	fnpb.RegisterBeamFnLoggingServer(r, &loggingService{s: s})
	fnpb.RegisterBeamFnWorkerStatusServer(r, &statusService{s: s})
	fnpb.RegisterProvisionServiceServer(r, &provisionService{s: s})
	jobpb.RegisterArtifactRetrievalServiceServer(r, &artifactService{s: s})
}

// Serve serves on a listener until the context ends, with a gRPC server of its own. All
// workers have ended when it returns, and the listener is closed.
func (s *Services) Serve(ctx context.Context, lis net.Listener) error {
	server := grpc.NewServer(s.ServerOptions()...)
	s.Register(server)
	served := make(chan error, 1)
	go func() { served <- server.Serve(lis) }()
	var err error
	select {
	case <-ctx.Done():
		err = context.Cause(ctx)
	case err = <-served:
		served <- nil
	}
	s.close(err)
	server.Stop()
	<-served
	s.wg.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("fnapi: serve %s: %w", lis.Addr(), err)
}

// Close ends all workers and lets no new ones in. It is for services on a server of
// somebody else.
func (s *Services) Close() {
	s.close(nil)
	s.wg.Wait()
}

func (s *Services) close(cause error) {
	s.mu.Lock()
	if !s.mu.closed {
		s.mu.closed = true
		close(s.closed)
	}
	workers := s.mu.workers
	s.mu.workers = make(map[string]*Worker)
	s.mu.Unlock()
	for _, w := range workers {
		w.fail(errors.Join(ErrClosed, cause))
	}
}

// Add makes a worker known, before it is started. Its id must be new.
func (s *Services) Add(o WorkerOptions) (*Worker, error) {
	if o.ID == "" {
		return nil, errors.New("fnapi: a worker needs an id")
	}
	w := newWorker(s, o)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil, ErrClosed
	}
	if s.mu.workers[o.ID] != nil {
		return nil, fmt.Errorf("fnapi: a worker %q already exists", o.ID)
	}
	s.mu.workers[o.ID] = w
	return w, nil
}

func (s *Services) remove(w *Worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.workers[w.o.ID] == w {
		delete(s.mu.workers, w.o.ID)
	}
}

// caller returns the worker that makes a call, by the metadata of its context.
func (s *Services) caller(ctx context.Context) (*Worker, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	ids := md.Get("worker_id")
	if len(ids) != 1 || ids[0] == "" {
		return nil, status.Errorf(codes.InvalidArgument, "fnapi: the call's metadata has %d worker_id values; exactly one is required", len(ids))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := s.mu.workers[ids[0]]; w != nil {
		w.tail.hear()
		return w, nil
	}
	return nil, status.Errorf(codes.NotFound, "fnapi: no worker %q is expected here: its job has ended, or the id is wrong (quotes around it?)", ids[0])
}

// errOver is what the sending half of a stream says when the stream is over. It does not know
// why; the receiving half does, and hears of it at the same time.
var errOver = errors.New("the stream has ended")

// stream runs both halves of a stream until one of them ends or the worker has ended. The
// halves end themselves soon after, when the handler has returned.
func (s *Services) stream(w *Worker, halves ...func() error) error {
	return s.streamFor(w, 0, halves...)
}

// streamFor is stream for one that the worker may keep for a while after it has ended.
func (s *Services) streamFor(w *Worker, grace time.Duration, halves ...func() error) error {
	ends := make(chan error, len(halves))
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return nil
	}
	for _, half := range halves {
		s.wg.Go(func() { ends <- half() })
	}
	s.mu.Unlock()
	for open := true; open; {
		select {
		case err := <-ends:
			if !errors.Is(err, errOver) {
				return err
			}
		case <-w.ended:
			// Its streams end well: a worker that is told so goes quietly.
			open = false
		}
	}
	if grace == 0 {
		return nil
	}
	late := time.NewTimer(grace)
	defer late.Stop()
	select {
	case err := <-ends:
		return err
	case <-late.C:
	case <-s.closed:
	}
	return nil
}
