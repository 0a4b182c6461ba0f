package session

import (
	"context"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/internal/compile"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/session/host"
)

// Job is a compiled INSERT or statement set.
type Job struct {
	Plan    *graph.Plan
	Options host.Options
	// Notes are warnings to show before the job starts.
	Notes []string

	defaultName string
	inserts     []*parse.Insert
	physical    *physical.Plan
	keeping     *keeping // nil without checkpoints
}

// Wait waits until the job's plan has been stored.
func (j *Job) Wait() { j.keeping.wait() }

// runJob runs a job in this process.
func (n *Session) runJob(ctx context.Context, job *Job) error {
	defer job.Wait()
	built := job.Plan
	return n.run(ctx, job.physical, job.Options, func(host.State) (*graph.Plan, error) {
		if first := built; first != nil {
			built = nil
			return first, nil
		}
		g, err := n.insertGraph(job.physical, job.inserts)
		if err != nil {
			return nil, err
		}
		return n.planned(g)
	})
}

// insertOptions returns the compiler options for the session's jobs.
func (n *Session) insertOptions() compile.Options { return compile.Options{Checkpoints: true} }

// prepare compiles the job of an INSERT or a statement set, and reconciles it with the job's checkpoints.
func (n *Session) prepare(ctx context.Context, inserts []*parse.Insert, o host.Options) (_ *Job, err error) {
	job, options := &Job{Options: o, defaultName: defaultJobName(inserts), inserts: inserts}, n.insertOptions()
	if o.State.Location != "" && len(inserts) == 1 {
		options.Legacy = func(root logical.Node) (logical.Node, map[logical.Node]string, error) {
			return n.follow(ctx, n.text(inserts[0]), root, job)
		}
	}
	if job.physical, err = n.compileInserts(ctx, inserts, options); err != nil {
		return nil, err
	}
	g, err := n.insertGraph(job.physical, inserts)
	if err != nil {
		return nil, err
	}
	job.Notes = append(job.Notes, job.physical.Notes()...)
	job.Plan, err = n.planned(g)
	return job, err
}
