package beam

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"

	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/jobservice"
	"github.com/weirflow/weir/internal/node"
)

// quiet is how long clients have at the end to hear how their jobs have ended.
const quiet = 3 * time.Second

// Server is Beam's services on one port, and the jobs behind them.
type Server struct {
	opt       Options
	dir       string
	lis       net.Listener
	workers   *fnapi.Services
	artifacts *artifact.Service
	runner    *Runner
	jobs      *jobservice.Service
}

// Open listens, and makes the directory for artifacts and working files. Serve has to follow.
func Open(o Options) (_ *Server, err error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	s := &Server{opt: o}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.clean())
		}
	}()
	if s.lis, err = net.Listen("tcp", o.Listen); err != nil {
		return nil, fmt.Errorf("listen for Beam's clients: %w", err)
	}
	if o.Data != "" {
		if err := os.MkdirAll(o.Data, 0o700); err != nil {
			return nil, fmt.Errorf("create the data directory: %w", err)
		}
	}
	if s.dir, err = os.MkdirTemp(o.Data, "weir-beam-"); err != nil {
		return nil, fmt.Errorf("create a data directory: %w", err)
	}
	f := fnapi.Options{Address: advertised(o.Advertise, s.lis.Addr().String())}
	if o.Memory > 0 {
		f.Inbound = max(8<<20, min(64<<20, o.Memory/8))
	}
	if s.workers, err = fnapi.New(f); err != nil {
		return nil, err
	}
	blobs, err := artifact.OpenDir(filepath.Join(s.dir, "artifacts"))
	if err != nil {
		return nil, err
	}
	if s.artifacts, err = artifact.New(artifact.Options{}, blobs); err != nil {
		return nil, err
	}
	s.runner = newRunner(&s.opt, s.dir, s.workers, s.artifacts)
	s.jobs, err = jobservice.New(jobservice.Config{Runner: s.runner, Artifacts: s.artifacts, Check: s.runner.Check, Log: o.Log})
	return s, err
}

// advertised is where workers find a server that listens at addr. One that listens everywhere
// is found on this host.
func advertised(told, addr string) string {
	if told != "" {
		return told
	}
	host, port, err := net.SplitHostPort(addr)
	if ip := net.ParseIP(host); err == nil && ip != nil && ip.IsUnspecified() {
		return net.JoinHostPort("localhost", port)
	}
	return addr
}

// Addr is where the server listens.
func (s *Server) Addr() string { return s.lis.Addr().String() }

// Serve serves until the context ends, nil then, or the port fails. It is called once. The
// limit of memory is one of the whole process, until Serve returns.
func (s *Server) Serve(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, s.clean()) }()
	if s.opt.Memory > 0 {
		defer node.LimitMemory(s.opt.Memory)()
	}
	server := grpc.NewServer(s.workers.ServerOptions()...)
	s.workers.Register(server)
	s.artifacts.Register(server)
	s.jobs.Register(server)
	serving := make(chan error, 1)
	go func() { serving <- server.Serve(s.lis) }()
	jctx, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	kept := make(chan error, 1)
	go func() { kept <- s.jobs.Serve(jctx) }()

	served := false
	select {
	case <-ctx.Done():
	case err = <-serving:
		served = true
		err = fmt.Errorf("serve Beam's clients on %s: %w", s.Addr(), err)
	}
	s.runner.Close()
	s.workers.Close()
	s.artifacts.Close()
	// Who waits for a job hears how it has ended; who does not listen is not waited for.
	hard := time.AfterFunc(quiet, func() {
		end()
		server.Stop()
	})
	server.GracefulStop()
	hard.Stop()
	end()
	err = errors.Join(err, <-kept)
	if !served {
		<-serving
	}
	return err
}

// clean closes and removes what Open has made.
func (s *Server) clean() error {
	var err error
	if s.lis != nil {
		if err = s.lis.Close(); errors.Is(err, net.ErrClosed) {
			err = nil
		}
	}
	if s.dir != "" {
		err = errors.Join(err, os.RemoveAll(s.dir))
	}
	return err
}

// stateMemory is what all jobs may take of the process's memory for their state.
func stateMemory(o *Options) int64 {
	if o.Memory == 0 {
		return 0
	}
	return node.StateMemory(o.Memory)
}
