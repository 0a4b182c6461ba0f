package gateway

import (
	"fmt"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/beam/jobservice"
)

const (
	stopped = jobpb.JobState_STOPPED
	failed  = jobpb.JobState_FAILED
)

// standing is what a job of the cluster is for Beam's clients.
type standing struct {
	state jobservice.State
	over  bool
	cause string
	since time.Time
}

// stateOf translates. A job that was ended with a savepoint has not come to the end of its
// input; Beam knows no better word for it than that it was cancelled.
func stateOf(j *api.JobInfo) standing {
	s := standing{state: jobpb.JobState_STARTING, over: j.Status.Ended(), since: time.UnixMicro(j.Changed)}
	switch j.Status {
	case api.JobRunning, api.JobStopping:
		s.state = jobpb.JobState_RUNNING
	case api.JobFinished:
		s.state = jobpb.JobState_DONE
	case api.JobStopped:
		s.state = jobpb.JobState_DRAINED
		if j.Wish == api.WishSave {
			s.state = jobpb.JobState_CANCELLED
		}
	case api.JobCancelled:
		s.state = jobpb.JobState_CANCELLED
	case api.JobFailed:
		s.state = failed
		s.cause = j.Reason
		if s.cause == "" {
			s.cause = "the job failed, and the cluster reported no cause"
		}
	}
	return s
}

func rawOf(r *jobservice.Record) (*structpb.Struct, error) {
	raw := new(structpb.Struct)
	if err := proto.Unmarshal(r.Options, raw); err != nil {
		return nil, fmt.Errorf("the options of job %q: %w", r.ID, err)
	}
	return raw, nil
}

// recordOf is a job as it is stored.
func recordOf(j *jobservice.Job) (*jobservice.Record, error) {
	r := &jobservice.Record{ID: j.ID, Name: j.Name, Created: time.Now(), Token: j.Token}
	var err error
	if r.Pipeline, err = proto.Marshal(j.Pipeline); err != nil {
		return nil, fmt.Errorf("encode the pipeline of job %q: %w", j.ID, err)
	}
	if r.Options, err = proto.Marshal(j.Raw); err != nil {
		return nil, fmt.Errorf("encode the options of job %q: %w", j.ID, err)
	}
	return r, nil
}
