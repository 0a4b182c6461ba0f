// Package local runs the jobs of a SQL session in the current process.
package local

import (
	"cmp"
	"context"
	"errors"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/sql/session/host"
)

// Runner is a [host.Runner]. The zero value cancels a job as soon as its context is cancelled.
type Runner struct {
	// Stopping, if set, is called when the context of a job with checkpoints is cancelled. The job then takes a
	// checkpoint before it stops, unless the returned context ends first.
	Stopping func() (context.Context, context.CancelFunc)
}

// Run implements [host.Runner].
func (r Runner) Run(ctx context.Context, p *graph.Plan, o host.Options) error {
	if err := node.CheckTypes(p); err != nil {
		return err
	}
	job, err := node.NewEmbedded(p, NodeOptions(o))
	if err != nil {
		return err
	}
	if o.SmallHeap {
		defer node.CollectSooner()()
	}
	if r.Stopping == nil || o.State.Location == "" {
		return job.Run(ctx)
	}
	return r.runUntilCheckpoint(ctx, job)
}

func (r Runner) runUntilCheckpoint(ctx context.Context, job *node.Embedded) error {
	running, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abort(nil)
	ended := make(chan error, 1)
	go func() { ended <- job.Run(running) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	cause := context.Cause(ctx)
	if !errors.Is(cause, context.Canceled) { // a failure or a timeout, not a user's request
		abort(cause)
		return <-ended
	}
	patience, cancel := r.Stopping()
	defer cancel()
	defer context.AfterFunc(patience, func() { abort(cause) })()
	job.Suspend("")
	if err := <-ended; !errors.Is(err, node.ErrStopped) && !errors.Is(err, node.ErrCancelled) {
		return err
	}
	return cause
}

// CheckResume implements [host.Runner].
func (Runner) CheckResume(ctx context.Context, p *graph.Plan, o host.Options) (api.Trial, error) {
	return node.CheckResume(ctx, p, NodeOptions(o))
}

// LastGraph implements [host.Runner].
func (Runner) LastGraph(ctx context.Context, o host.Options) (*graph.Graph, error) {
	return node.LastGraph(ctx, NodeOptions(o))
}

// LimitMemory limits the process to a number of bytes, or to half of the available memory if that is 0, until restore is
// called. The owner of the process calls it once, for all of its sessions.
func LimitMemory(bytes int64) (restore func()) {
	return node.LimitMemory(cmp.Or(bytes, mempool.Machine()/2))
}

// StateMemory implements [host.Runner].
func (Runner) StateMemory(process int64) int64 { return node.StateMemory(process) }

// NodeOptions converts a session's options to those of the engine.
func NodeOptions(o host.Options) node.Options {
	s := o.State
	return node.Options{
		Job: o.Job, Interval: o.Interval, BatchSize: o.BatchSize, Listener: o.Listener, Registry: o.Registry, Log: o.Log, Now: o.Now,
		State: node.State{
			Location: s.Location, From: s.From, Fresh: s.Fresh, Version: s.Version, Since: s.Since, AllowDropped: s.AllowDropped, Gate: s.Gate,
			Backend: node.Backend(s.Backend), Memory: s.Memory, Work: s.Work, Embedded: s.Embedded, ExportRows: s.ExportRows,
		},
	}
}
