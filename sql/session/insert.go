package session

import (
	"context"
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
)

// Job is a compiled INSERT, statement set or REPLICATE.
type Job struct {
	Plan    *graph.Plan
	Options host.Options
	// Notes are warnings to show before the job starts.
	Notes []string

	defaultName string
	inserts     []*parse.Insert
	physical    *physical.Plan // nil for a REPLICATE
}

// AllNotes returns the effects of an edit on the job's state, followed by the job's Notes.
func (j *Job) AllNotes() []string {
	if sql := j.Plan.Graph.SQL; sql != nil {
		return slices.Concat(sql.Notes, j.Notes)
	}
	return j.Notes
}

// runJob runs a job in this process.
func (n *Session) runJob(ctx context.Context, job *Job) error {
	if job.physical == nil {
		return statementError(n.runner().Run(ctx, job.Plan, n.sayJobLog(job.Options)))
	}
	built := job.Plan
	return n.run(ctx, job.physical, job.Options, func() (*graph.Plan, error) {
		if first := built; first != nil {
			built = nil
			return first, nil
		}
		g, err := n.insertGraph(job.physical, job.inserts)
		if err != nil {
			return nil, err
		}
		g.SQL = job.Plan.Graph.SQL
		return n.planGraph(g)
	})
}

// prepare compiles the job of an INSERT or a statement set, and reconciles it with the job's checkpoints.
func (n *Session) prepare(ctx context.Context, inserts []*parse.Insert, o host.Options) (_ *Job, err error) {
	job := &Job{Options: o, defaultName: jobStatement{inserts: inserts}.defaultName(), inserts: inserts}
	var stored *graph.SQL
	if o.State.Location == "" {
		job.physical, err = n.compileInserts(ctx, inserts, compile.Options{})
	} else {
		job.physical, stored, err = n.resume(ctx, inserts, o)
	}
	if err != nil {
		return nil, err
	}
	g, err := n.insertGraph(job.physical, inserts)
	if err != nil {
		return nil, err
	}
	g.SQL = stored
	job.Notes = append(job.Notes, job.physical.Notes()...)
	job.Plan, err = n.planGraph(g)
	return job, err
}
