package gateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/jobservice"
)

// Options say how jobs run that do not say it themselves.
type Options struct {
	// Dir is a directory for what clients stage. It is this gateway's alone, and emptied.
	Dir string
	// Parallelism is that of jobs that choose none. Default 1.
	Parallelism int
	// State is a directory or URL for checkpoints, the same on all agents. Default: jobs keep
	// nothing.
	State string
	// DefaultState, if set, returns the location that applies if State is empty.
	DefaultState func() string
	// Log gets what concerns no client. Default: nobody.
	Log *slog.Logger
}

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	if o.Parallelism == 0 {
		o.Parallelism = 1
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
}

// Gateway takes the jobs of Beam's clients to a cluster. It is a jobservice.Runner and a
// jobservice.Store: what was submitted is kept by the cluster.
type Gateway struct {
	o         Options
	c         Cluster
	dir       string
	blobs     *artifact.Dir
	artifacts *artifact.Service
	jobs      *jobservice.Service
	wake      chan struct{}  // somebody wants to follow a job
	readers   sync.WaitGroup // of logs; they end with Serve
	mu        struct {
		sync.Mutex
		closed   bool
		followed map[string]*followed
		// taken are jobs that are on their way to the cluster, or there and not followed yet.
		taken map[string]bool
	}
}

// New makes a gateway. Serve has to follow.
func New(c Cluster, o Options) (*Gateway, error) {
	o.EnsureDefaults()
	if o.Dir == "" {
		return nil, errors.New("gateway: no directory is given")
	}
	// What is there is of clients that had to begin anew.
	if err := os.RemoveAll(o.Dir); err != nil {
		return nil, fmt.Errorf("gateway: remove files left by an earlier process: %w", err)
	}
	g := &Gateway{o: o, c: c, dir: o.Dir, wake: make(chan struct{}, 1)}
	g.mu.followed = map[string]*followed{}
	g.mu.taken = map[string]bool{}
	var err error
	if g.blobs, err = artifact.OpenDir(filepath.Join(g.dir, "artifacts")); err != nil {
		return nil, err
	}
	if g.artifacts, err = artifact.New(artifact.Options{}, g.blobs); err != nil {
		return nil, err
	}
	g.jobs, err = jobservice.New(jobservice.Config{Runner: g, Artifacts: g.artifacts, Store: g, Check: g.Check, Log: o.Log})
	return g, err
}

// goodbye is how long calls have to end by themselves.
const goodbye = time.Second

// Serve serves clients until the context ends, nil then, or the listener fails. It closes that,
// and is called once. Jobs go on when it returns.
func (g *Gateway) Serve(ctx context.Context, lis net.Listener) error {
	server := grpc.NewServer(grpc.MaxRecvMsgSize(1<<30), grpc.MaxSendMsgSize(1<<31-1), grpc.WaitForHandlers(true))
	g.artifacts.Register(server)
	g.jobs.Register(server)
	serving := make(chan error, 1)
	go func() { serving <- server.Serve(lis) }()
	jctx, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	var side sync.WaitGroup
	var kept error
	side.Go(func() { kept = g.jobs.Serve(jctx) })
	side.Go(func() { g.watch(jctx) })

	var err error
	select {
	case <-ctx.Done():
	case err = <-serving:
		serving <- nil
		err = fmt.Errorf("serve Beam's clients on %s: %w", lis.Addr(), err)
	}
	g.mu.Lock()
	g.mu.closed = true
	g.mu.Unlock()
	end() // which ends streams of clients that follow a job
	g.artifacts.Close()
	hard := time.AfterFunc(goodbye, server.Stop)
	server.GracefulStop()
	hard.Stop()
	<-serving
	side.Wait()
	return errors.Join(err, kept, os.RemoveAll(g.dir))
}
