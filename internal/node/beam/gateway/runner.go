package gateway

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/beam/jobfile"
	"github.com/weirflow/weir/beam/jobservice"
	"github.com/weirflow/weir/beam/metric"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/internal/node/beam"
)

// Check refuses pipelines that the cluster could not run.
func (g *Gateway) Check(p *pipepb.Pipeline, o jobservice.Options) error {
	if (o.Savepoint != "" || o.Update) && g.state(o) == "" {
		return errors.New("a job that starts from a savepoint or updates another job requires a checkpoint location: " +
			"set the pipeline option weir_state")
	}
	return beam.Check(p, o, g.parallelism(o), g.state(o))
}

func (g *Gateway) parallelism(o jobservice.Options) int {
	if o.Parallelism > 0 {
		return o.Parallelism
	}
	return g.o.Parallelism
}

// state is where a job keeps its epochs, "" if it does not.
func (g *Gateway) state(o jobservice.Options) string {
	location := cmp.Or(o.State, g.o.State)
	switch {
	case location == weirstore.None:
		return ""
	case location == "" && g.o.DefaultState != nil:
		return g.o.DefaultState()
	}
	return location
}

// Put takes a job to the cluster when it is stored for the first time. One that is to have the
// state of another waits for that: Start takes it. What is stored later the cluster knows itself.
func (g *Gateway) Put(ctx context.Context, r *jobservice.Record) error {
	if r.State != stopped || g.taken(r.ID) {
		return nil
	}
	o, err := options(r)
	if err != nil || o.Update {
		return err
	}
	return g.take(ctx, r, o, r.Savepoint)
}

// Delete gives up a job that a client was not told of. One that has ended the cluster forgets by
// itself.
func (g *Gateway) Delete(ctx context.Context, id string) error {
	j, err := g.c.Job(ctx, id)
	if isUnknown(err) || err == nil && j.Status.Ended() {
		return nil
	}
	if err == nil {
		err = g.c.Cancel(ctx, id)
	}
	return err
}

// All returns the Beam jobs that the cluster has.
func (g *Gateway) All(ctx context.Context) (all []*jobservice.Record, err error) {
	l, err := g.c.Jobs(ctx, 0)
	if err != nil {
		return nil, err
	}
	for i := range l.Items {
		r, err := g.record(ctx, &l.Items[i])
		if err != nil {
			g.o.Log.Debug("a job's program cannot be read yet", "job", l.Items[i].Spec.Name, "err", err)
		} else if r != nil {
			all = append(all, r)
		}
	}
	return all, nil
}

// record is what a job's program says of it, nil if it is none of Beam's.
func (g *Gateway) record(ctx context.Context, j *api.JobInfo) (_ *jobservice.Record, err error) {
	if j.Spec.Artifact == "" {
		return nil, nil
	}
	f, err := g.c.Program(ctx, j.Spec.Artifact)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if !jobfile.Is(f) {
		return nil, nil
	}
	p, err := jobfile.Read(f, f.Size())
	if err != nil {
		return nil, err
	}
	r := p.Record
	// It may have been submitted under another name, from its file.
	r.ID, r.Token, r.Savepoint = j.Spec.Name, "", j.Spec.From
	now := stateOf(j)
	r.State = now.state
	r.Cause = now.cause
	r.Changed = now.since
	if now.over {
		m, err := g.left(ctx, r.ID)
		if err != nil {
			return nil, err
		}
		r.Metrics, err = proto.Marshal(&jobpb.MetricResults{Attempted: m.Attempted, Committed: m.Committed})
		if err != nil {
			return nil, err
		}
	}
	return &r, nil
}

// take makes a job file of a job and submits it.
func (g *Gateway) take(ctx context.Context, r *jobservice.Record, o jobservice.Options, savepoint string) error {
	pipeline := new(pipepb.Pipeline)
	if err := proto.Unmarshal(r.Pipeline, pipeline); err != nil {
		return fmt.Errorf("the pipeline of job %q: %w", r.ID, err)
	}
	deps, err := jobservice.Dependencies(pipeline)
	if err != nil {
		return err
	}
	files, err := deps.Files()
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(g.dir, "jobfile-*")
	if err != nil {
		return fmt.Errorf("create a file for job %q: %w", r.ID, err)
	}
	defer func() { err = errors.Join(err, os.Remove(f.Name())) }()
	sum := sha256.New()
	err = jobfile.Write(ctx, io.MultiWriter(f, sum), r, files, g.blobs)
	size, serr := f.Seek(0, io.SeekCurrent)
	if err = errors.Join(err, serr, f.Close()); err != nil {
		return fmt.Errorf("job %q: %w", r.ID, err)
	}
	hash := "sha256:" + hex.EncodeToString(sum.Sum(nil))
	if err := g.c.Upload(ctx, hash, size, func() (io.ReadCloser, error) { return os.Open(f.Name()) }); err != nil {
		return fmt.Errorf("upload job %q to the cluster: %w", r.ID, err)
	}
	spec := &api.JobSpec{Name: r.ID, Artifact: hash, Parallelism: g.parallelism(o), State: g.state(o), From: savepoint}
	g.mark(r.ID)
	if err := g.c.Submit(ctx, spec); err != nil {
		// It may be there all the same; then it is found like one of another gateway.
		g.unmark(r.ID)
		return fmt.Errorf("submit job %q to the cluster: %w", r.ID, err)
	}
	return nil
}

func options(r *jobservice.Record) (jobservice.Options, error) {
	raw, err := rawOf(r)
	if err != nil {
		return jobservice.Options{}, err
	}
	return jobservice.ParseOptions(raw)
}

// Start follows a job that Put has taken to the cluster, or takes it there.
func (g *Gateway) Start(ctx context.Context, job *jobservice.Job, sink jobservice.Sink) (jobservice.Running, error) {
	if !g.taken(job.ID) {
		r, err := recordOf(job)
		if err == nil {
			err = g.take(ctx, r, job.Options, job.Savepoint)
		}
		if err != nil {
			return nil, err
		}
	}
	// The cluster has all that it needs.
	if err := g.artifacts.End(ctx, job.Token); err != nil {
		g.o.Log.Warn("cannot remove a job's artifacts yet", "job", job.ID, "err", err)
	}
	return g.follow(job.ID, sink, true), nil
}

// Attach finds a job that the cluster has.
func (g *Gateway) Attach(ctx context.Context, job *jobservice.Job, sink jobservice.Sink) (jobservice.Running, error) {
	switch _, err := g.c.Job(ctx, job.ID); {
	case isUnknown(err):
		return nil, jobservice.ErrUnknownJob
	case err != nil:
		return nil, err
	}
	return g.follow(job.ID, sink, false), nil
}

func isUnknown(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Code == api.CodeNotFound
}

// running is a job of the cluster's.
type running struct {
	g  *Gateway
	id string
}

// Cancel ends the job as it is.
func (r *running) Cancel(ctx context.Context) error { return r.g.c.Cancel(ctx, r.id) }

// Drain ends the sources; what they have read is finished.
func (r *running) Drain(ctx context.Context) error { return r.g.c.Stop(ctx, r.id) }

// Suspend ends the job with a savepoint beside its state.
func (r *running) Suspend(ctx context.Context) (string, error) { return r.g.c.Save(ctx, r.id) }

// Metrics are those until now. What an executor has counted that is gone is not attempted any
// more; what is committed the coordinator knows.
func (r *running) Metrics(ctx context.Context) (jobservice.Metrics, error) {
	answers, err := r.g.c.Ask(ctx, r.id, api.AskCounts)
	if err != nil {
		return jobservice.Metrics{}, err
	}
	all := metric.NewStore(maxMetrics)
	for _, text := range answers {
		part, err := metric.Unpack(text)
		if err != nil {
			return jobservice.Metrics{}, err
		}
		_ = all.Add(part.Attempted, part.Committed) // what is too much is left out
	}
	return jobservice.Metrics{Attempted: all.Attempted(), Committed: all.Committed()}, nil
}

// maxMetrics is how many are shown of a job.
const maxMetrics = 10_000

// left are the metrics of a job that has ended. What was tried and not committed is not kept.
func (g *Gateway) left(ctx context.Context, id string) (jobservice.Metrics, error) {
	j, err := g.c.Job(ctx, id)
	if err != nil {
		return jobservice.Metrics{}, err
	}
	r, err := metric.Unpack(j.Result)
	return jobservice.Metrics{Attempted: r.Committed, Committed: r.Committed}, err
}
