// Package discovery describes the job to a source's split enumerator. The description travels in the context of
// Enumerator.Discover, so it passes through any sources that wrap it. A committer's Recover receives it too.
package discovery

import (
	"context"
	"log/slog"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// Context describes the job of an enumerator.
type Context struct {
	// Job identifies the job. It stays the same across restarts, also with --fresh, and differs between jobs that have
	// the same name but different state locations.
	Job flow.JobID
	// Operator is the source or the sink.
	Operator flow.OperatorID
	// Durable indicates that the job stores checkpoints, so that it can resume after its process has ended.
	Durable bool
	// Graph is the job's graph, which must not be modified. It is nil outside a job.
	Graph *graph.Graph
	// Log is the job's logger.
	Log *slog.Logger
}

type key struct{}

// With returns a context that carries c.
func With(ctx context.Context, c Context) context.Context { return context.WithValue(ctx, key{}, c) }

// From returns the description that ctx carries. Outside a job, as in a test of a connector, it describes a durable job
// without a name whose log is discarded.
func From(ctx context.Context) Context {
	c, ok := ctx.Value(key{}).(Context)
	if !ok {
		c.Durable = true
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}
