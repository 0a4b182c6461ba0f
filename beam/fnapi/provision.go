package fnapi

import (
	"cmp"
	"context"
	"errors"
	"slices"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

type provisionService struct {
	fnpb.UnimplementedProvisionServiceServer
	s *Services
}

// GetProvisionInfo returns the provision info for a worker's boot program.
func (p *provisionService) GetProvisionInfo(ctx context.Context, _ *fnpb.GetProvisionInfoRequest) (*fnpb.GetProvisionInfoResponse, error) {
	w, err := p.s.caller(ctx)
	if err != nil {
		return nil, err
	}
	return &fnpb.GetProvisionInfoResponse{Info: w.provision()}, nil
}

func (w *Worker) provision() *fnpb.ProvisionInfo {
	info := new(fnpb.ProvisionInfo)
	if w.o.Provision != nil {
		info = proto.Clone(w.o.Provision).(*fnpb.ProvisionInfo)
	}
	here := w.s.Endpoint()
	info.ControlEndpoint = cmp.Or(info.ControlEndpoint, here)
	info.LoggingEndpoint = cmp.Or(info.LoggingEndpoint, here)
	info.ArtifactEndpoint = cmp.Or(info.ArtifactEndpoint, here)
	if slices.Contains(w.o.Capabilities, urn.ProtocolWorkerStatus) {
		info.StatusEndpoint = cmp.Or(info.StatusEndpoint, here)
	}
	for _, c := range []string{urn.RunnerMonitoringInfoShortIds, urn.RunnerControlResponseElementsEmbedding} {
		if !slices.Contains(info.RunnerCapabilities, c) {
			info.RunnerCapabilities = append(info.RunnerCapabilities, c)
		}
	}
	return info
}

type artifactService struct {
	jobpb.UnimplementedArtifactRetrievalServiceServer
	s *Services
}

var errNoArtifacts = status.Error(codes.FailedPrecondition, "fnapi: this worker's environment has no artifacts")

// ResolveArtifacts delegates to the calling worker's artifact handler.
func (a *artifactService) ResolveArtifacts(ctx context.Context, r *jobpb.ResolveArtifactsRequest) (*jobpb.ResolveArtifactsResponse, error) {
	w, err := a.s.caller(ctx)
	if err != nil {
		return nil, err
	}
	if w.o.Artifacts == nil {
		return nil, errNoArtifacts
	}
	return w.o.Artifacts.ResolveArtifacts(ctx, r)
}

// GetArtifact delegates to the calling worker's artifact handler.
func (a *artifactService) GetArtifact(r *jobpb.GetArtifactRequest, stream jobpb.ArtifactRetrievalService_GetArtifactServer) error {
	w, err := a.s.caller(stream.Context())
	if err != nil {
		return err
	}
	if w.o.Artifacts == nil {
		return errNoArtifacts
	}
	return w.o.Artifacts.GetArtifact(r, stream)
}

type statusService struct {
	fnpb.UnimplementedBeamFnWorkerStatusServer
	s *Services
}

// WorkerStatus serves the status channel, on which the runner requests status reports from a worker.
func (c *statusService) WorkerStatus(stream fnpb.BeamFnWorkerStatus_WorkerStatusServer) error {
	w, err := c.s.caller(stream.Context())
	if err != nil {
		return err
	}
	if err := w.openStream(statusStream); err != nil {
		return err
	}
	// The header tells the worker that the stream is ready for requests.
	if err := stream.SendHeader(nil); err != nil {
		return w.closeStream(statusStream, err)
	}
	err = c.s.stream(w,
		func() error {
			for {
				r, err := stream.Recv()
				if err != nil {
					return recvError(err)
				}
				w.mu.Lock()
				f := w.mu.statusCallbacks[r.GetId()]
				delete(w.mu.statusCallbacks, r.GetId())
				w.mu.Unlock()
				switch {
				case f == nil: // ignore an unsolicited response
				case r.GetError() != "":
					f("", w.wrap(errors.New(r.GetError())))
				default:
					f(r.GetStatusInfo(), nil)
				}
			}
		},
		func() error { return drain(stream.Context(), w.statuses, stream.Send) })
	return w.closeStream(statusStream, err)
}

// Status requests a human-readable status report, with stack dumps, from the worker. f is called from any goroutine and
// must not block. A worker that hangs may never respond.
func (w *Worker) Status(f func(string, error)) {
	w.mu.Lock()
	err := w.mu.err
	if err == nil && !w.mu.open[statusStream] {
		err = w.wrap(errors.New("the worker has not opened its status stream"))
	}
	if err != nil {
		w.mu.Unlock()
		f("", err)
		return
	}
	id := w.nextIDLocked()
	w.mu.statusCallbacks[id] = f
	w.mu.Unlock()
	w.statuses.put(&fnpb.WorkerStatusRequest{Id: id})
}
