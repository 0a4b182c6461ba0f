package jobservice

import (
	"context"
	"errors"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/types/known/structpb"
)

// State is a Beam job state.
type State = jobpb.JobState_Enum

// Importance is the importance of a job message.
type Importance = jobpb.JobMessage_MessageImportance

// ErrUnknownJob is returned by a Runner for a job that it does not have, or no longer has.
var ErrUnknownJob = errors.New("jobservice: the runner does not know this job")

// Job is the job that a Runner runs. It is immutable.
type Job struct {
	ID, Name string
	// Pipeline refers to the staged artifacts.
	Pipeline *pipepb.Pipeline
	// Options are the runner's options. Raw has all options, for the SDKs.
	Options Options
	Raw     *structpb.Struct
	// Token is the artifact staging token.
	Token string
	// Savepoint is the savepoint to start from, or "" to start with empty state.
	Savepoint string
}

// Runner runs jobs: in this process, or on a cluster.
type Runner interface {
	// Start starts a job, or attaches to it if it has already been started. ctx covers only the start: the job
	// continues when ctx ends. If Start returns an error, the job is not running.
	Start(ctx context.Context, job *Job, sink Sink) (Running, error)
	// Attach attaches to a job that another process started. It returns ErrUnknownJob if there is none. The caller
	// retries other errors.
	Attach(ctx context.Context, job *Job, sink Sink) (Running, error)
}

// Running is the handle of a started job. Its methods are safe for concurrent use, even after the job has ended. They
// only make a request; the outcome is reported to the Sink.
type Running interface {
	Cancel(ctx context.Context) error
	// Drain stops the sources, so that the job finishes.
	Drain(ctx context.Context) error
	// Suspend stops the job with a savepoint, and returns the savepoint's location.
	Suspend(ctx context.Context) (savepoint string, err error)
	Metrics(ctx context.Context) (Metrics, error)
}

// Metrics are the metrics of a whole job.
type Metrics struct {
	// Attempted has what bundles have reported. Committed has what completed checkpoints include.
	Attempted, Committed []*pipepb.MonitoringInfo
}

// End is the outcome of a job.
type End struct {
	// State is DONE, CANCELLED or FAILED. A drained or updated job is DONE, or CANCELLED.
	State State
	// Cause is why it failed.
	Cause   error
	Metrics Metrics
}

// Sink receives a job's state changes and messages.
type Sink interface {
	// State reports STARTING or RUNNING.
	State(s State)
	Message(importance Importance, text string)
	// Ended is the last call.
	Ended(e End)
}
