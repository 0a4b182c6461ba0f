package fnapi

import (
	"cmp"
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

// flushBytes is how many bytes of a stream are buffered before they are sent.
const flushBytes = 1 << 20

// Options configure the address and the memory limits of the services.
type Options struct {
	// Address is the host:port advertised to workers. It may differ from the listen address. No default.
	Address string
	// Inbound limits the unreleased bytes per worker, separately for output and for state requests. Default: 64 MiB.
	Inbound int64
	// Outbound is how many bytes a bundle may queue before SendTo reports backpressure. Default: 4 MiB.
	Outbound int64
	// Embed is the size up to which a bundle's input is embedded in its request, if the worker supports that. Default:
	// 64 KiB.
	Embed int
	// SpillAfter is how long a worker may exceed Inbound without a release before its bundles are asked to spill.
	// Default: Stall / 60.
	SpillAfter time.Duration
	// Stall is how much longer it may do so before the bundle that holds the most fails. Default: one minute.
	Stall time.Duration
	// MaxMessage is the size limit of a received message, in bytes. Default: 1 GiB.
	MaxMessage int
	// LogRate is how many log entries a worker may send per second. Further entries are dropped and counted. Default:
	// 1000, with bursts of ten times that.
	LogRate float64
}

// EnsureDefaults sets the defaults of zero fields.
func (o *Options) EnsureDefaults() {
	o.Inbound = cmp.Or(o.Inbound, 64<<20)
	o.Outbound = cmp.Or(o.Outbound, 4<<20)
	o.Embed = cmp.Or(o.Embed, 64<<10)
	o.Stall = cmp.Or(o.Stall, time.Minute)
	o.SpillAfter = cmp.Or(o.SpillAfter, o.Stall/60)
	o.MaxMessage = cmp.Or(o.MaxMessage, 1<<30)
	o.LogRate = cmp.Or(o.LogRate, 1000)
}

// Validate rejects invalid options.
func (o *Options) Validate() error {
	if _, _, err := net.SplitHostPort(o.Address); err != nil {
		return fmt.Errorf("fnapi: the advertised address: %w", err)
	}
	if o.Inbound < 0 || o.Outbound < 0 || o.Embed < 0 || o.SpillAfter < 0 || o.Stall < 0 || o.MaxMessage < 0 || o.LogRate < 0 {
		return errors.New("fnapi: a size, duration or rate is negative")
	}
	return nil
}

// Services implements the Fn API services for the workers of all jobs.
type Services struct {
	o      Options
	wg     sync.WaitGroup // the two goroutines of each open stream
	closed chan struct{}  // closed when the services close
	mu     struct {
		sync.Mutex
		workers map[string]*Worker
		closed  bool
	}
}

// New returns services without workers. It starts nothing.
func New(o Options) (*Services, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	s := &Services{o: o, closed: make(chan struct{})}
	s.mu.workers = make(map[string]*Worker)
	return s, nil
}

// Endpoint returns the advertised endpoint, which descriptors must refer to.
func (s *Services) Endpoint() *pipepb.ApiServiceDescriptor {
	return &pipepb.ApiServiceDescriptor{Url: s.o.Address}
}

// ServerOptions returns the options that the services need on their gRPC server.
func (s *Services) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(newCodec()),
		grpc.MaxRecvMsgSize(s.o.MaxMessage),
		grpc.MaxSendMsgSize(1<<31 - 1),
		grpc.WaitForHandlers(true),
		// The flow control window of a stream holds a few data messages.
		grpc.InitialWindowSize(4 << 20),
		grpc.InitialConnWindowSize(8 << 20),
		grpc.WriteBufferSize(128 << 10),
		grpc.ReadBufferSize(128 << 10),
		// Keepalives detect a dead host within a minute. A dead process is detected immediately.
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 20 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	}
}

// Register adds the services to a server that was created with ServerOptions.
func (s *Services) Register(r grpc.ServiceRegistrar) {
	fnpb.RegisterBeamFnControlServer(r, &controlService{s: s})
	fnpb.RegisterBeamFnDataServer(r, &dataService{s: s})
	fnpb.RegisterBeamFnStateServer(r, &stateService{s: s})
	fnpb.RegisterBeamFnLoggingServer(r, &loggingService{s: s})
	fnpb.RegisterBeamFnWorkerStatusServer(r, &statusService{s: s})
	fnpb.RegisterProvisionServiceServer(r, &provisionService{s: s})
	jobpb.RegisterArtifactRetrievalServiceServer(r, &artifactService{s: s})
}

// Serve runs its own gRPC server on lis until ctx ends. When it returns, all workers have ended and lis is closed.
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

// Close ends all workers and rejects new ones. Use it if the caller owns the gRPC server.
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
		w.Fail(errors.Join(ErrClosed, cause))
	}
}

// Add registers a worker before it is started. Its id must be unique.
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

// caller returns the calling worker, identified by the gRPC metadata in ctx.
func (s *Services) caller(ctx context.Context) (*Worker, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	ids := md.Get("worker_id")
	if len(ids) != 1 || ids[0] == "" {
		return nil, status.Errorf(codes.InvalidArgument, "fnapi: the call's metadata has %d worker_id values; exactly one is required", len(ids))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := s.mu.workers[ids[0]]; w != nil {
		w.tail.signalActivity()
		return w, nil
	}
	return nil, status.Errorf(codes.NotFound, "fnapi: no worker %q is expected here: its job has ended, or the id is wrong (quotes around it?)", ids[0])
}

// errStreamEnded is returned by the send loop when its stream has ended. The receive loop notices at the same time, and
// reports the cause.
var errStreamEnded = errors.New("the stream has ended")

// stream runs the send and receive loops of a stream until one of them or the worker ends. The remaining loops exit
// soon after the handler has returned.
func (s *Services) stream(w *Worker, loops ...func() error) error {
	return s.streamFor(w, 0, loops...)
}

// streamFor is like stream, but keeps the stream open for a grace period after the worker has ended.
func (s *Services) streamFor(w *Worker, grace time.Duration, loops ...func() error) error {
	ends := make(chan error, len(loops))
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return nil
	}
	for _, loop := range loops {
		s.wg.Go(func() { ends <- loop() })
	}
	s.mu.Unlock()
	for open := true; open; {
		select {
		case err := <-ends:
			if !errors.Is(err, errStreamEnded) {
				return err
			}
		case <-w.ended:
			// End the stream without an error, so that the worker exits cleanly.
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
