package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/session/host"
)

// A job's default name is derived from its target table. Unrelated scripts that share a checkpoint location can therefore
// collide, and an edit can rename a job by accident. Both are recognised by the locations that the sinks write to.

// maxNeighbours is the number of other jobs whose checkpoints checkOwner reads at most.
const maxNeighbours = 50

// prepareOwn is prepare, but does not report the checkpoint of an unrelated job as an edit. The remedies for an edit
// would destroy that job's state.
func (n *Session) prepareOwn(ctx context.Context, s jobStatement, o host.Options) (*Job, error) {
	if s.replicate != nil {
		return n.prepareReplication(s.replicate, o)
	}
	inserts := s.inserts
	job, err := n.prepare(ctx, inserts, o)
	if _, rejected := errors.AsType[*RejectedEditError](err); !rejected {
		return job, err
	}
	empty := o
	empty.State.Fresh = true
	empty.State.From = ""
	fresh, failed := n.prepare(ctx, inserts, empty)
	if failed != nil {
		return nil, err
	}
	fresh.defaultName = "" // The job has a checkpoint or a savepoint, so it was not renamed.
	if t, failed := n.runner().CheckResume(ctx, fresh.Plan, o); failed == nil && t.Finished {
		err = &finishedEditError{job: o.Job, edit: err}
	}
	return nil, cmp.Or(n.checkOwner(ctx, fresh), err)
}

// finishedEditError is a rejected edit of a finished job, which does not run again even if state may be dropped.
type finishedEditError struct {
	job  flow.JobID
	edit error
}

func (e *finishedEditError) Unwrap() error { return e.edit }

func (e *finishedEditError) Error() string {
	return fmt.Sprintf("job %q already finished, and its SQL has been edited since: use --fresh to run the new SQL from the start", e.job)
}

// checkOwner returns an error if the checkpoints under the job's name belong to an unrelated job, or if the job's own
// checkpoints are under another default name.
func (n *Session) checkOwner(ctx context.Context, job *Job) (err error) {
	state, name := job.Options.State, job.Options.Job
	if state.Location == "" || n.Replace {
		return nil
	}
	storage, err := store.Open(ctx, state.Location)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, storage.Close()) }()
	writes := locations(job.Plan.Graph, graph.KindSink)
	last, _, err := latestGraph(ctx, storage, name)
	switch {
	case err != nil && state.Fresh:
		return nil //nolint:nilerr // A fresh start is the remedy for checkpoints that cannot be read.
	case err != nil:
		return err
	case last != nil:
		if wrote := locations(last, graph.KindSink); !overlap(writes, wrote) {
			return fmt.Errorf("the checkpoints of job %q in %s belong to a job that writes to %s, not to %s: "+
				"give this job another name with --job, or use --replace if it is a new version of that job",
				name, state.Location, describeLocations(wrote), describeLocations(writes))
		}
		return nil
	case state.From != "" || string(name) != job.defaultName:
		return nil
	}
	return checkRenamed(ctx, storage, job)
}

// checkRenamed returns an error if an unfinished job with another default name reads and writes where job does.
func checkRenamed(ctx context.Context, storage store.Storage, job *Job) error {
	reads := locations(job.Plan.Graph, graph.KindSource)
	writes := slices.DeleteFunc(locations(job.Plan.Graph, graph.KindSink), func(l string) bool { return l == "" })
	if len(writes) == 0 {
		return nil
	}
	others, err := store.Jobs(ctx, storage)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(id flow.JobID) bool {
		return !strings.HasPrefix(string(id), defaultJobPrefix) && !strings.HasPrefix(string(id), copyJobPrefix)
	})
	for _, other := range others[:min(len(others), maxNeighbours)] {
		g, finished, err := latestGraph(ctx, storage, other)
		if err != nil || g == nil || finished {
			continue
		}
		if overlap(writes, locations(g, graph.KindSink)) && overlap(reads, locations(g, graph.KindSource)) {
			return fmt.Errorf("job %q has no checkpoints and would write its whole input again, "+
				"but job %q reads and writes the same locations: "+
				"use --job %[2]s to resume that job, or --job with a new name to start a separate one", job.Options.Job, other)
		}
	}
	return ctx.Err()
}

// latestGraph returns the graph in a job's latest checkpoint, or nil if there is none.
func latestGraph(ctx context.Context, storage store.Storage, job flow.JobID) (g *graph.Graph, finished bool, err error) {
	m, err := store.OpenJob(storage, job, store.JobOptions{}).Load(ctx, 0)
	switch {
	case errors.Is(err, store.ErrNotFound), err == nil && len(m.Graph) == 0:
		return nil, false, nil
	case err != nil:
		return nil, false, err
	}
	g, err = graph.Unmarshal(m.Graph)
	return g, flow.BarrierKind(m.Kind) == flow.BarrierFinal, err
}

// locations returns the location of each source or each sink, such as "topic clicks". It is "" for connectors such as
// print and datagen.
func locations(g *graph.Graph, kind string) (all []string) {
	for _, o := range g.Operators {
		if o.Kind != kind {
			continue
		}
		location := ""
		for _, a := range o.Attrs {
			if slices.Contains([]string{"path", "topic", "topics", "stream", "table", "index", "target"}, a.Key) {
				location = a.Key + " " + cleanLocation(a.Value)
			}
		}
		all = append(all, location)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func describeLocations(all []string) string {
	all = slices.Clone(all)
	if i := slices.Index(all, ""); i >= 0 {
		all[i] = "a table without a location"
	}
	return strings.Join(all, " and ")
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}
