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

// Store persists job records, so that jobs can be recovered after a restart.
type Store interface {
	// Put stores a record, and replaces any record with the same id.
	Put(ctx context.Context, r *Record) error
	// Delete deletes a record, if it exists.
	Delete(ctx context.Context, id string) error
	// All returns all records, in any order.
	All(ctx context.Context) ([]*Record, error)
}

// Record is the stored form of a job. It is immutable.
type Record struct {
	ID, Name string
	// Preparation is the id of the preparation that was run.
	Preparation string
	Created     time.Time
	// State is the latest state, which the job entered at Changed.
	State   State
	Changed time.Time
	// Cause is why the job has failed.
	Cause string
	// Savepoint is the savepoint that the job started from.
	Savepoint string
	// Pipeline and Options are the encoded pipeline_v1.Pipeline and google.protobuf.Struct.
	Pipeline, Options []byte
	// Token is the artifact staging token, and ArtifactBytes the size of the artifacts. Token is empty if the artifacts
	// are stored with the job instead of in this service.
	Token         string
	ArtifactBytes int64
	// Metrics is the encoded jobmanagement_v1.MetricResults of a job that has ended.
	Metrics []byte
}

// noStore is the Store for jobs that end with the process.
type noStore struct{}

func (noStore) Put(context.Context, *Record) error     { return nil }
func (noStore) Delete(context.Context, string) error   { return nil }
func (noStore) All(context.Context) ([]*Record, error) { return nil, nil }

// record returns the job's current record.
func (j *job) record() *Record {
	j.mu.Lock()
	defer j.mu.Unlock()
	e := j.mu.history.current()
	r := &Record{
		ID: j.spec.ID, Name: j.spec.Name, Preparation: j.preparation, Created: j.created, State: e.state, Changed: e.at,
		Cause: j.mu.cause, Savepoint: j.mu.savepoint, Pipeline: j.pipeline, Options: j.raw, Token: j.spec.Token, ArtifactBytes: j.artifactBytes,
	}
	if terminal(e.state) {
		// Metrics that cannot be encoded are a worker's fault, and must not prevent storing the job.
		r.Metrics, _ = proto.Marshal(j.mu.metrics.proto())
	}
	return r
}

func (m Metrics) proto() *jobpb.MetricResults {
	return &jobpb.MetricResults{Attempted: m.Attempted, Committed: m.Committed}
}

// fromRecord rebuilds a job from its record.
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
		// The update was interrupted. If the job was suspended, the runner reports that.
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
