package jobservice

import (
	"context"
	"slices"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirflow/weir/beam/translate"
)

// maxName limits the length of a job's name.
const maxName = 256

// preparation is a pipeline that is waiting to be run. It is immutable.
type preparation struct {
	// job is the id of the future job. Fixing it here makes Run idempotent.
	id, job, name, token string
	at                   time.Time
	bytes                int
	pipeline             *pipepb.Pipeline
	raw                  *structpb.Struct
	options              Options
}

// Prepare checks a pipeline and opens the session in which its artifacts are staged.
func (s *Service) Prepare(ctx context.Context, r *jobpb.PrepareJobRequest) (*jobpb.PrepareJobResponse, error) {
	if err := s.awaitReady(ctx); err != nil {
		return nil, err
	}
	options, err := ParseOptions(r.GetPipelineOptions())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	name := options.Name
	for _, other := range []string{r.GetJobName(), "job"} {
		if name == "" {
			name = other
		}
	}
	if len(name) > maxName {
		return nil, status.Errorf(codes.InvalidArgument, "jobservice: the job's name has %d bytes; the limit is %d", len(name), maxName)
	}
	if r.GetPipeline() == nil {
		return nil, status.Errorf(codes.InvalidArgument, "jobservice: job %q has no pipeline", name)
	}
	if _, err := translate.New(r.GetPipeline()); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "jobservice: job %q: %v", name, err)
	}
	if s.c.Check != nil {
		if err := s.c.Check(r.GetPipeline(), options); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "jobservice: job %q: %v", name, err)
		}
	}
	// Artifacts are staged at the address that the client has called, which it can evidently reach.
	var endpoint string
	md, _ := metadata.FromIncomingContext(ctx)
	if a := md.Get(":authority"); len(a) == 1 {
		endpoint = a[0]
	}
	p := &preparation{
		id: newID("prepared " + name), job: newID(name), name: name, at: time.Now(), bytes: proto.Size(r),
		pipeline: r.GetPipeline(), raw: r.GetPipelineOptions(), options: options,
	}
	if p.raw == nil {
		p.raw = new(structpb.Struct)
	}
	if p.bytes > s.c.PreparedBytes {
		return nil, status.Errorf(codes.ResourceExhausted, "jobservice: job %q: the pipeline has %d bytes; the limit is %d", name, p.bytes, s.c.PreparedBytes)
	}
	deps, err := Dependencies(p.pipeline)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "jobservice: job %q: %v", name, err)
	}
	if p.token, err = s.c.Artifacts.Begin(deps); err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.mu.preparations = append(s.mu.preparations, p)
	for total := s.preparedBytesLocked(); len(s.mu.preparations) > s.c.Prepared || total > s.c.PreparedBytes; {
		total -= s.mu.preparations[0].bytes
		s.dropPreparationLocked(0)
	}
	s.mu.Unlock()
	s.kick()
	return &jobpb.PrepareJobResponse{
		PreparationId:           p.id,
		ArtifactStagingEndpoint: &pipepb.ApiServiceDescriptor{Url: endpoint},
		StagingSessionToken:     p.token,
	}, nil
}

func (s *Service) preparedBytesLocked() (n int) {
	for _, p := range s.mu.preparations {
		n += p.bytes
	}
	return n
}

// Run starts a prepared job. It is idempotent, so a client may retry it.
func (s *Service) Run(ctx context.Context, r *jobpb.RunJobRequest) (*jobpb.RunJobResponse, error) {
	if err := s.awaitReady(ctx); err != nil {
		return nil, err
	}
	j, err := s.submit(ctx, r.GetPreparationId())
	s.kick()
	if err != nil {
		return nil, err
	}
	return &jobpb.RunJobResponse{JobId: j.spec.ID}, nil
}

// submit creates and stores the job for a preparation, and then starts drive.
func (s *Service) submit(ctx context.Context, id string) (*job, error) {
	s.mu.Lock()
	if j := s.mu.byPreparation[id]; j != nil {
		s.mu.Unlock()
		return j, nil
	}
	at := slices.IndexFunc(s.mu.preparations, func(p *preparation) bool { return p.id == id })
	if at < 0 {
		s.mu.Unlock()
		return nil, status.Errorf(codes.NotFound, "jobservice: no job is prepared under %.200q: it expired or was evicted by newer ones, or the id is wrong", id)
	}
	p := s.mu.preparations[at]
	s.mu.Unlock()
	staged, bytes, err := s.c.Artifacts.Staged(p.token)
	if err != nil {
		return nil, err
	}
	pipeline, err := withStaged(p.pipeline, staged)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "jobservice: job %q: %v", p.name, err)
	}
	j := s.newJob(Job{ID: p.job, Name: p.name, Pipeline: pipeline, Options: p.options, Raw: p.raw, Token: p.token, Savepoint: p.options.Savepoint}, time.Now())
	j.preparation = p.id
	j.artifactBytes = bytes
	j.mu.history.addState(j.created, stopped)
	if j.pipeline, err = proto.Marshal(pipeline); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "jobservice: job %q: encode the pipeline: %v", p.name, err)
	}
	if j.raw, err = proto.Marshal(p.raw); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "jobservice: job %q: encode the options: %v", p.name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, s.c.Timeout)
	defer cancel()
	if err := s.c.Store.Put(ctx, j.record()); err != nil {
		return nil, status.Errorf(codes.Unavailable, "jobservice: store job %q: %v", p.name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if other := s.mu.byPreparation[id]; other != nil {
		// A concurrent Run won. This call may have overwritten a newer record, so store it again.
		s.mu.dirty[other] = true
		return other, nil
	}
	at = slices.IndexFunc(s.mu.preparations, func(p *preparation) bool { return p.id == id })
	if at < 0 || s.mu.closed {
		s.mu.deleted = append(s.mu.deleted, j.spec.ID)
		return nil, status.Error(codes.Aborted, "jobservice: the job was evicted while it was being stored, or the service is shutting down: prepare it again")
	}
	s.mu.preparations = slices.Delete(s.mu.preparations, at, at+1)
	s.mu.jobs[j.spec.ID] = j
	s.mu.byPreparation[id] = j
	s.wg.Go(func() { s.drive(j, false) })
	return j, nil
}
