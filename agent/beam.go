package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/node/beam/gateway"
	"github.com/weirflow/weir/runtime/artifact"
	"github.com/weirflow/weir/web"
)

// beamEndpoint is the listener at which a server accepts jobs from Beam clients.
type beamEndpoint struct {
	*gateway.Gateway
	lis net.Listener
}

func (b *beamEndpoint) serve(ctx context.Context) error { return b.Serve(ctx, b.lis) }

// openBeam listens for Beam clients. If the default address is in use, for example by another server on this host, the
// server runs without the endpoint.
func (a *Agent) openBeam() error {
	c := &a.o.Config
	if a.raft == nil || c.Listen.Beam == "" {
		return nil
	}
	l, err := a.o.Host.At(c.Listen.Beam)
	if errors.Is(err, syscall.EADDRINUSE) && c.Listen.Beam == config.Default().Listen.Beam {
		a.log.Warn("this server does not accept Beam pipelines: configure a separate address for them", "key", "listen.beam", "err", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("listen.beam: %w", err)
	}
	g, err := gateway.New(&beamCluster{backend{a}}, gateway.Options{Dir: a.dir("beam"), Parallelism: c.Beam.Parallelism, State: c.Beam.State,
		DefaultState: a.storage.DefaultState, Log: a.log})
	if err != nil {
		return errors.Join(err, l.Close())
	}
	a.beam = &beamEndpoint{g, l}
	a.closeListener(l)
	for _, text := range c.Warnings() {
		a.log.Warn(text)
	}
	return nil
}

// beamCluster is the Beam gateway's interface to the cluster. It forwards writes to the leader.
type beamCluster struct{ backend }

// beamCaller is the author of Beam jobs, whose clients are anonymous.
const beamCaller = "beam"

func asBeam(ctx context.Context) context.Context { return web.WithCaller(ctx, beamCaller) }

// Jobs waits for a change after the index, and lists the jobs. A server that has just started catches up first.
func (c *beamCluster) Jobs(ctx context.Context, after uint64) (l api.JobList, err error) {
	if err := c.awaitCaughtUp(ctx); err != nil {
		return l, err
	}
	if err := c.Wait(ctx, after); err != nil {
		return l, err
	}
	v := c.view()
	l.Index = v.Index()
	for _, j := range v.Jobs() {
		l.Items = append(l.Items, info(j))
	}
	return l, nil
}

// awaitCaughtUp waits until this server has caught up with a leader. Until then its registry may be stale.
func (c *beamCluster) awaitCaughtUp(ctx context.Context) error {
	for {
		if ok, _ := c.a.raft.CaughtUp(); ok {
			return nil
		}
		if err := retry.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

// Ask sends a request to all running executors of a job. The first answer is the coordinator's.
func (c *beamCluster) Ask(ctx context.Context, job, what string) ([]string, error) {
	v := c.view()
	all, err := liveExecutors(v, job)
	if err != nil {
		return nil, err
	}
	answers := make([]string, len(all))
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, x := range all {
		wg.Go(func() { answers[i], errs[i] = c.a.askAt(ctx, v, x, what, 0) })
	}
	wg.Wait()
	return answers, errors.Join(errs...)
}

// Upload stores a program, and replicates it to the other servers.
func (c *beamCluster) Upload(ctx context.Context, hash string, size int64, open func() (io.ReadCloser, error)) error {
	if _, err := c.Artifact(ctx, hash); err == nil {
		return nil
	}
	if limit := int64(c.a.o.Config.Limits.Artifact); size > limit {
		return api.Errorf(api.CodeTooLarge, "the pipeline and its artifacts have %d bytes; the limit is %d", size, limit).
			WithHint("limits.artifact sets the limit")
	}
	r, err := open()
	if err != nil {
		return err
	}
	_, err = c.PutArtifact(asBeam(ctx), hash, size, r)
	return errors.Join(err, r.Close())
}

// Program opens a program that this server stores.
func (c *beamCluster) Program(ctx context.Context, hash string) (gateway.Program, error) {
	h, err := artifact.ParseHash(hash)
	if err != nil {
		return nil, err
	}
	r, err := c.a.artifacts.Get(ctx, h)
	if err != nil {
		return nil, err
	}
	at, ok := r.(readerAt)
	a := c.view().Artifact(hash)
	if !ok || a == nil {
		return nil, errors.Join(fmt.Errorf("the program %s is temporarily unreadable", hash), r.Close())
	}
	return &uploaded{at, a.Size}, nil
}

type readerAt interface {
	io.ReaderAt
	io.Closer
}

type uploaded struct {
	readerAt
	size int64
}

func (u *uploaded) Size() int64 { return u.size }

// Submit submits a job. It is idempotent.
func (c *beamCluster) Submit(ctx context.Context, spec *api.JobSpec) error {
	if err := web.CheckSpec(spec, c.a.o.Config.Locations); err != nil {
		return err
	}
	if err := c.a.storage.checkLocations(spec); err != nil {
		return err
	}
	set := *spec
	set.Submitted = time.Now().UnixMicro()
	set.By = beamCaller
	r, err := c.commit(asBeam(ctx), &registry.SubmitJob{Spec: set, Request: spec.Name, New: true})
	c.traceVersion("submit", &set, r, err)
	return err
}

// Stop ends the job's sources, and lets the job drain.
func (c *beamCluster) Stop(ctx context.Context, name string) error {
	_, err := c.backend.Stop(asBeam(ctx), name)
	return err
}

// Cancel ends the job immediately.
func (c *beamCluster) Cancel(ctx context.Context, name string) error {
	_, err := c.backend.Cancel(asBeam(ctx), name)
	return err
}

// Save ends the job with a savepoint.
func (c *beamCluster) Save(ctx context.Context, name string) (string, error) {
	d, err := c.backend.Save(asBeam(ctx), name, api.SaveRequest{Stop: true})
	return d.Location, err
}

// allLines exceeds the number of lines in any log.
const allLines = 1_000_000

// Log reads the log of an executor to its end.
func (c *beamCluster) Log(ctx context.Context, job string, executor api.AllocID, emit func(api.LogLine) error) error {
	return c.Logs(ctx, job, web.LogQuery{Alloc: executor, Tail: allLines, Follow: true}, emit)
}
