package rpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"github.com/weirflow/weir/api"
)

// Read asks an agent or a server for something that is long.
type Read struct {
	// Program is the hash of one; Log is the allocation whose log it is.
	Program string
	// Keep has who is asked fetch the program, and answer nothing: it is to have it.
	Keep bool
	Log  api.AllocID
	// Tail is how many lines of a log there are at most before those that come, 0 being all and -1
	// none; Follow goes on with those.
	Tail   int
	Follow bool
	// Stream is whose lines Tail counts: stdout, stderr, or empty for both.
	Stream string
	// Ask is what the executor Of is asked, as in api.Request.
	Ask string
	Of  api.AllocID
	// Audit is how many lines of a server's audit log are wanted, of each of its files.
	Audit int
	// Keys is about the keys of gossip; nil for none of it. Only servers may ask.
	Keys *KeyChange
	// Decide is a command for the leader, which another server passes on; nil for none. The
	// answer is what came of it: a registry.Result, in JSON. Only servers may ask.
	Decide *Decision
	// Try is a job whose program is to be started to see whether it can run; nil for none. The
	// answer is an api.Trial, in JSON. Only servers may ask.
	Try *api.JobSpec
	// Prestart has the agent start processes for a job that is being validated; nil for none. The answer is empty, and an
	// error from an agent of release 0.3.0. Only servers may ask.
	Prestart *Prestart `json:",omitempty" msgpack:",omitempty"`
}

// Prestart lists the executors that a submission is expected to place on an agent.
type Prestart struct {
	// ID identifies the submission. A request without executors withdraws the earlier one with the same ID.
	ID        string
	Executors []api.Assignment
}

// Decision is an encoded command of package registry.
type Decision struct{ Entry []byte }

// KeyChange is what is to become of an agent's keys of gossip. The answer is the names of
// those that it has then, in JSON.
type KeyChange struct {
	Do string
	// Key is for KeysAdd; others name it.
	Key  []byte
	Name string
}

// What a KeyChange does.
const (
	KeysList   = "list"
	KeysAdd    = "add"
	KeysUse    = "use"
	KeysRemove = "remove"
)

// Node is what agents and servers answer each other. Its methods may be called from any
// goroutine.
type Node interface {
	// Report takes what an agent tells, and answers with what it is to have. It may wait for
	// a change, for no longer than a heartbeat.
	Report(context.Context, *api.Report) (*api.Orders, error)
	// Open gives what was asked for. The context is its reader's.
	Open(context.Context, *Read) (io.ReadCloser, error)
}

// Rejection is the error of Report for an agent that the cluster does not accept. Test for it with errors.As.
type Rejection struct{ Reason string }

func (r *Rejection) Error() string { return r.Reason }

// Loser is a Node that wants to know when the connection ends over which an agent has
// reported: its process may have ended, or it dials again.
type Loser interface {
	// Lost is called after the connection's last call of Report has returned, so that no report of a dead agent can
	// follow it. It must not block.
	Lost(api.NodeID)
}

const (
	nodeService  = "weir.Node"
	reportMethod = "Report"
	readMethod   = "Read"
	// chunk is the size of the pieces in which something long travels.
	chunk = 256 << 10
)

// NodeServer is where agents and servers dial each other.
type NodeServer struct {
	node Node
	server
}

// NewNodeServer makes a server that Serve runs. A nil conf is for loopback only.
func NewNodeServer(n Node, conf *tls.Config, opt Options) *NodeServer {
	opt.EnsureDefaults()
	s := &NodeServer{node: n}
	s.server = newServer(conf, opt, 64, grpc.StatsHandler(&connections{node: n}))
	s.grpc.RegisterService(&grpc.ServiceDesc{
		ServiceName: nodeService, HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: reportMethod, Handler: s.report}},
		Streams: []grpc.StreamDesc{{StreamName: readMethod, ServerStreams: true,
			Handler: func(_ any, stream grpc.ServerStream) error { return s.read(stream) }}},
	}, s)
	return s
}

func (s *NodeServer) report(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) { //nolint:revive // gRPC's order
	var b []byte
	if err := decode(&b); err != nil {
		return nil, err
	}
	r := new(api.Report)
	if err := messageLimits.Unmarshal(b, r); err != nil {
		return nil, status.Error(codes.InvalidArgument, "a report: "+cut(err.Error()))
	}
	if c, ok := ctx.Value(connection{}).(*agentConn); ok {
		c.update(func() {
			c.agent = r.Node.ID
			c.reports++
		})
		defer c.update(func() { c.reports-- })
	}
	o, err := s.node.Report(ctx, r)
	if rejection, ok := errors.AsType[*Rejection](err); ok {
		return nil, status.Error(codes.PermissionDenied, cut(rejection.Reason))
	}
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, cut(err.Error()))
	}
	out, err := msgpack.Marshal(o)
	return &out, err
}

// connections tells a node which agents' connections have ended.
type connections struct{ node Node }

// connection is the key of a connection's agentConn in the contexts of its calls.
type connection struct{}

// agentConn is a connection, with the agent that has reported over it.
type agentConn struct {
	node Node

	mu      sync.Mutex
	agent   api.NodeID
	reports int // calls in progress
	ended   bool
}

// update applies a change under the lock, and notifies the node if the connection has ended and no report is in progress.
func (c *agentConn) update(change func()) {
	c.mu.Lock()
	change()
	agent, lost := c.agent, c.ended && c.reports == 0
	c.mu.Unlock()
	if l, ok := c.node.(Loser); ok && lost && agent != "" {
		l.Lost(agent)
	}
}

func (h *connections) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return context.WithValue(ctx, connection{}, &agentConn{node: h.node})
}

func (*connections) HandleConn(ctx context.Context, s stats.ConnStats) {
	_, ended := s.(*stats.ConnEnd)
	if c, ok := ctx.Value(connection{}).(*agentConn); ok && ended {
		c.update(func() { c.ended = true })
	}
}

func (*connections) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
func (*connections) HandleRPC(context.Context, stats.RPCStats)                       {}

func (s *NodeServer) read(stream grpc.ServerStream) error {
	var b []byte
	if err := stream.RecvMsg(&b); err != nil {
		return err
	}
	q := new(Read)
	if err := messageLimits.Unmarshal(b, q); err != nil {
		return status.Error(codes.InvalidArgument, "invalid read request: "+cut(err.Error()))
	}
	r, err := s.node.Open(stream.Context(), q)
	if err != nil {
		return status.Error(codes.NotFound, cut(err.Error()))
	}
	defer r.Close()
	for {
		p := make([]byte, chunk)
		n, err := r.Read(p)
		if n > 0 {
			p = p[:n]
			if serr := stream.SendMsg(&p); serr != nil {
				return serr
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return status.Error(codes.Unavailable, cut(err.Error()))
		}
	}
}

// NodeClient is another agent or server. Its methods may be called from any goroutine.
type NodeClient struct {
	conn *grpc.ClientConn
}

// NewNodeClient makes one that dials when it is first used, and again when a connection has
// broken. A nil conf is for loopback only.
func NewNodeClient(addr string, conf *tls.Config, opt Options) (*NodeClient, error) {
	opt.EnsureDefaults()
	conn, err := Connect("passthrough:///"+addr, conf, opt.dialer(),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(codec{}), grpc.MaxCallRecvMsgSize(opt.MaxMessage), grpc.MaxCallSendMsgSize(opt.MaxMessage)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: max(time.Second, opt.Ping), Timeout: opt.Patience}),
		grpc.WithDisableServiceConfig())
	if err != nil {
		return nil, fmt.Errorf("rpc: %s: %w", addr, err)
	}
	return &NodeClient{conn}, nil
}

// Close ends the connection.
func (c *NodeClient) Close() error { return c.conn.Close() }

// Report tells a server what an agent has, and returns what it is to have.
func (c *NodeClient) Report(ctx context.Context, r *api.Report) (*api.Orders, error) {
	b, err := msgpack.Marshal(r)
	if err != nil {
		return nil, err
	}
	var answer []byte
	if err := c.conn.Invoke(ctx, "/"+nodeService+"/"+reportMethod, &b, &answer); err != nil {
		if s := status.Convert(err); s.Code() == codes.PermissionDenied {
			return nil, &Rejection{s.Message()}
		}
		return nil, plain(err)
	}
	o := new(api.Orders)
	if err := messageLimits.Unmarshal(answer, o); err != nil {
		return nil, fmt.Errorf("rpc: orders of %s: %w", c.conn.Target(), err)
	}
	return o, nil
}

// Open reads something long. The reader ends with the context at the latest, and must be closed.
func (c *NodeClient) Open(ctx context.Context, q *Read) (io.ReadCloser, error) {
	b, err := msgpack.Marshal(q)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	stream, err := c.conn.NewStream(ctx, &grpc.StreamDesc{StreamName: readMethod, ServerStreams: true}, "/"+nodeService+"/"+readMethod)
	if err == nil {
		err = errors.Join(stream.SendMsg(&b), stream.CloseSend())
	}
	if err != nil {
		cancel()
		return nil, plain(err)
	}
	return &reading{stream: stream, cancel: cancel}, nil
}

// reading is a stream of pieces as a reader.
type reading struct {
	stream grpc.ClientStream
	cancel context.CancelFunc
	left   bytes.Reader
	piece  []byte
}

func (r *reading) Read(p []byte) (int, error) {
	for r.left.Len() == 0 {
		if err := r.stream.RecvMsg(&r.piece); err != nil {
			if errors.Is(err, io.EOF) {
				return 0, io.EOF
			}
			return 0, plain(err)
		}
		r.left.Reset(r.piece)
	}
	return r.left.Read(p)
}

// Close ends the stream. What is under way is given up.
func (r *reading) Close() error {
	r.cancel()
	return nil
}

// plain is an error of gRPC in the words of who made it.
func plain(err error) error {
	if s, ok := status.FromError(err); ok {
		return errors.New(s.Message())
	}
	return err
}
