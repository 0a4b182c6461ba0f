package dataflow

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// CommitLast repeats the commit of the last checkpoint of a job with one append-only source, as the job's next run would. It needs none
// of the job's connectors. The job must not be running, and in must have no sink yet. An error that wraps [ErrPosition] means that no
// run will commit that checkpoint either.
func (in *Ingest) CommitLast(ctx context.Context, job *store.Job, l *zset.Layout) error {
	if begun, err := job.Begun(ctx, 0); err != nil || !begun { // A lost commit log may still be restored.
		return err
	}
	attempt, m, err := job.Claim(ctx, 0) // This decides the fate of a manifest whose write has timed out.
	if err != nil || m == nil {
		return err
	}
	g, err := graph.Unmarshal(m.Graph)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(g.Operators, func(o *graph.Operator) bool {
		return o.Kind == graph.KindSink && strings.HasSuffix(o.Name, "("+sinkInfo.Kind+")")
	})
	if i < 0 {
		return fmt.Errorf("checkpoint %d of job %s has no sink for its source", m.Epoch, job.ID())
	}
	sink := g.Operators[i].ID
	in.Sink(l, false, nil)
	c := &ingestCommitter{sink: in.sinks[0], staging: job.Staging(attempt)}
	for _, state := range m.Sinks {
		if state.Operator != string(sink) {
			continue
		}
		if err := c.Resume(state.Total); err != nil {
			return err
		}
	}
	for _, commit := range checkpoint.CommitsOf(slices.Clone(m.Committables)) {
		if commit.Operator != sink {
			continue
		}
		member := commitgroup.Member{Committer: c}
		for _, prepared := range commit.Committables {
			member.Committables = append(member.Committables, operator.Committable{Epoch: prepared.Epoch, Prepared: [][]byte{prepared.Data}})
		}
		return c.CommitTogether(ctx, []commitgroup.Member{member})
	}
	return nil
}
