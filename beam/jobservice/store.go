package jobservice

import (
	"context"
	"fmt"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// Store keeps records of jobs, so that they are found again after a restart.
type Store interface {
	// Put keeps a record instead of the one of the same id.
	Put(ctx context.Context, r *Record) error
	// Delete forgets one. There may be none.
	Delete(ctx context.Context, id string) error
	// All returns all records, in any order.
	All(ctx context.Context) ([]*Record, error)
}

// Record is a job as it is stored. Nobody changes one.
type Record struct {
	ID, Name string
	// Preparation is the id that was run.
	Preparation string
	Created     time.Time
	// State is the newest one, since Changed.
	State   State
	Changed time.Time
	// Cause is why the job has failed.
	Cause string
	// Savepoint is where it began.
	Savepoint string
	// Pipeline and Options are the encoded pipeline_v1.Pipeline and google.protobuf.Struct.
	Pipeline, Options []byte
	// Token is that of the artifacts' session, ArtifactBytes what they have. It is empty where
	// the artifacts are with the job and not here.
	Token         string
	ArtifactBytes int64
	// Metrics is an encoded jobmanagement_v1.MetricResults, of a job that has ended.
	Metrics []byte
}

// noStore is a store for jobs that end with the process.
type noStore struct{}

func (noStore) Put(context.Context, *Record) error     { return nil }
func (noStore) Delete(context.Context, string) error   { return nil }
func (noStore) All(context.Context) ([]*Record, error) { return nil, nil }

// record is the job as it is to be stored.
func (j *job) record() *Record {
	j.mu.Lock()
	defer j.mu.Unlock()
	e := j.mu.history.current()
	r := &Record{
		ID: j.spec.ID, Name: j.spec.Name, Preparation: j.preparation, Created: j.created, State: e.state, Changed: e.at,
		Cause: j.mu.cause, Savepoint: j.mu.savepoint, Pipeline: j.pipeline, Options: j.raw, Token: j.spec.Token, ArtifactBytes: j.artifactBytes,
	}
	if terminal(e.state) {
		// What can't be encoded is a fault of a worker, and no reason to lose the job.
		r.Metrics, _ = proto.Marshal(j.mu.metrics.proto())
	}
	return r
}

func (m Metrics) proto() *jobpb.MetricResults {
	return &jobpb.MetricResults{Attempted: m.Attempted, Committed: m.Committed}
}

// fromRecord makes a job of what was stored.
func (s *Service) fromRecord(r *Record) (*job, error) {
	pipeline := new(pipepb.Pipeline)
	raw := new(structpb.Struct)
	metrics := new(jobpb.MetricResults)
	if err := proto.Unmarshal(r.Pipeline, pipeline); err != nil {
		return nil, fmt.Errorf("jobservice: the stored pipeline of job %q: %w", r.ID, err)
	}
	if err := proto.Unmarshal(r.Options, raw); err != nil {
		return nil, fmt.Errorf("jobservice: the stored options of job %q: %w", r.ID, err)
	}
	if err := proto.Unmarshal(r.Metrics, metrics); err != nil {
		return nil, fmt.Errorf("jobservice: the stored metrics of job %q: %w", r.ID, err)
	}
	options, err := ParseOptions(raw)
	if err != nil {
		return nil, fmt.Errorf("jobservice: stored job %q: %w", r.ID, err)
	}
	j := s.newJob(Job{ID: r.ID, Name: r.Name, Pipeline: pipeline, Options: options, Raw: raw, Token: r.Token, Savepoint: r.Savepoint}, r.Created)
	j.preparation = r.Preparation
	j.pipeline = r.Pipeline
	j.raw = r.Options
	j.artifactBytes = r.ArtifactBytes
	j.mu.savepoint, j.mu.cause = r.Savepoint, r.Cause
	j.mu.metrics = Metrics{Attempted: metrics.GetAttempted(), Committed: metrics.GetCommitted()}
	if r.Cause != "" {
		j.mu.history.addMessage(r.Changed, jobpb.JobMessage_JOB_MESSAGE_ERROR, r.Cause)
	}
	state := r.State
	if state == updating {
		// Who wanted its place has not got it. If it is suspended, the runner says so.
		state = running
	}
	j.mu.history.addState(r.Changed, state)
	if terminal(r.State) {
		close(j.ended)
		j.artifactsGone = true
		return j, nil
	}
	if r.Token == "" {
		j.artifactsGone = true
		return j, nil
	}
	deps, err := Dependencies(pipeline)
	if err == nil {
		err = s.c.Artifacts.Adopt(r.Token, deps, r.ArtifactBytes)
	}
	if err != nil {
		return nil, fmt.Errorf("jobservice: stored job %q: %w", r.ID, err)
	}
	return j, nil
}
