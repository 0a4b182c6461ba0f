package jobservice

import (
	"context"
	"slices"
	"strings"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// GetJobs lists the known jobs, oldest first.
func (s *Service) GetJobs(ctx context.Context, _ *jobpb.GetJobsRequest) (*jobpb.GetJobsResponse, error) {
	if err := s.awaitReady(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	jobs := make([]*job, 0, len(s.mu.jobs))
	for _, j := range s.mu.jobs {
		jobs = append(jobs, j)
	}
	s.mu.Unlock()
	slices.SortFunc(jobs, func(a, b *job) int {
		if c := a.created.Compare(b.created); c != 0 {
			return c
		}
		return strings.Compare(a.spec.ID, b.spec.ID)
	})
	r := new(jobpb.GetJobsResponse)
	for _, j := range jobs {
		r.JobInfo = append(r.JobInfo, &jobpb.JobInfo{JobId: j.spec.ID, JobName: j.spec.Name, PipelineOptions: j.spec.Raw, State: j.state().state})
	}
	return r, nil
}

// GetState returns a job's state and the time at which it entered that state.
func (s *Service) GetState(ctx context.Context, r *jobpb.GetJobStateRequest) (*jobpb.JobStateEvent, error) {
	j, err := s.find(ctx, r.GetJobId())
	if err != nil {
		return nil, err
	}
	e := j.state()
	return e.stateEvent(), nil
}

// GetPipeline returns a job's pipeline, with its artifacts as they were staged.
func (s *Service) GetPipeline(ctx context.Context, r *jobpb.GetJobPipelineRequest) (*jobpb.GetJobPipelineResponse, error) {
	j, err := s.find(ctx, r.GetJobId())
	if err != nil {
		return nil, err
	}
	return &jobpb.GetJobPipelineResponse{Pipeline: j.spec.Pipeline}, nil
}

// Cancel requests cancellation, and returns the job's state after the request.
func (s *Service) Cancel(ctx context.Context, r *jobpb.CancelJobRequest) (*jobpb.CancelJobResponse, error) {
	now, err := s.requestStop(ctx, r.GetJobId(), cancelling, Running.Cancel)
	if err != nil {
		return nil, err
	}
	return &jobpb.CancelJobResponse{State: now}, nil
}

// Drain requests a drain, which stops the job's sources, and returns the job's state after the request.
func (s *Service) Drain(ctx context.Context, r *jobpb.DrainJobRequest) (*jobpb.DrainJobResponse, error) {
	now, err := s.requestStop(ctx, r.GetJobId(), draining, Running.Drain)
	if err != nil {
		return nil, err
	}
	return &jobpb.DrainJobResponse{State: now}, nil
}

// requestStop moves a job to CANCELLING or DRAINING, and calls f on its runner.
func (s *Service) requestStop(ctx context.Context, id string, to State, f func(Running, context.Context) error) (State, error) {
	j, err := s.find(ctx, id)
	if err != nil {
		return 0, err
	}
	from, now, running, err := j.request(to)
	if err != nil {
		return 0, status.Errorf(codes.FailedPrecondition, "jobservice: job %s: %v", id, err)
	}
	if now != to || running == nil {
		return now, nil
	}
	// The request stands even if the client disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.c.Timeout)
	defer cancel()
	if err := f(running, ctx); err != nil {
		if from != to {
			j.revert(to, from, err)
		}
		if now := j.state().state; terminal(now) {
			return now, nil
		}
		return 0, status.Errorf(codes.FailedPrecondition, "jobservice: job %s: the runner reports: %v", id, err)
	}
	return j.state().state, nil
}

// GetStateStream sends a job's current state and every change, until the job has ended.
func (s *Service) GetStateStream(r *jobpb.GetJobStateRequest, stream jobpb.JobService_GetStateStreamServer) error {
	j, err := s.find(stream.Context(), r.GetJobId())
	if err != nil {
		return err
	}
	return streamError(j.follow(stream.Context(), j.state().seq-1, func(e event, _ uint64) error {
		if e.state == jobpb.JobState_UNSPECIFIED {
			return nil
		}
		return stream.Send(e.stateEvent())
	}))
}

// GetMessageStream sends a job's retained history and every new state and message, until the job has ended.
func (s *Service) GetMessageStream(r *jobpb.JobMessagesRequest, stream jobpb.JobService_GetMessageStreamServer) error {
	j, err := s.find(stream.Context(), r.GetJobId())
	if err != nil {
		return err
	}
	return streamError(j.follow(stream.Context(), 0, func(e event, lost uint64) error {
		if lost > 0 {
			if err := stream.Send(e.gap(lost)); err != nil {
				return err
			}
		}
		return stream.Send(e.response())
	}))
}

// streamError converts a context error to a gRPC status.
func streamError(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.FromContextError(err).Err()
}

// GetJobMetrics returns a job's current metrics, or its final metrics if it has ended.
func (s *Service) GetJobMetrics(ctx context.Context, r *jobpb.GetJobMetricsRequest) (*jobpb.GetJobMetricsResponse, error) {
	j, err := s.find(ctx, r.GetJobId())
	if err != nil {
		return nil, err
	}
	j.mu.Lock()
	over := terminal(j.mu.history.current().state)
	running := j.mu.running
	m := j.mu.metrics
	j.mu.Unlock()
	if !over && running != nil {
		ctx, cancel := context.WithTimeout(ctx, s.c.Timeout)
		defer cancel()
		if m, err = running.Metrics(ctx); err != nil {
			return nil, status.Errorf(codes.Unavailable, "jobservice: the metrics of job %s: %v", j.spec.ID, err)
		}
	}
	return &jobpb.GetJobMetricsResponse{Metrics: m.proto()}, nil
}

// DescribePipelineOptions lists the runner's pipeline options.
func (s *Service) DescribePipelineOptions(context.Context, *jobpb.DescribePipelineOptionsRequest) (*jobpb.DescribePipelineOptionsResponse, error) {
	r := new(jobpb.DescribePipelineOptionsResponse)
	for _, p := range options {
		r.Options = append(r.Options, &jobpb.PipelineOptionDescriptor{
			Name: p.name, Type: p.kind, Description: p.help, DefaultValue: p.init, Group: "weir"})
	}
	return proto.CloneOf(r), nil
}
