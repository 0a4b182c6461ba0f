package artifact

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc/codes"

	"github.com/weirflow/weir/beam/urn"
)

// chunkBytes is the size of one message to a worker.
const chunkBytes = 1 << 20

// Retrieval returns the service for the workers of one job.
func (s *Service) Retrieval(token string) jobpb.ArtifactRetrievalServiceServer {
	return &retrievalService{s: s, token: token}
}

type retrievalService struct {
	jobpb.UnimplementedArtifactRetrievalServiceServer
	s     *Service
	token string
}

// fileHash returns the hash of a dependency that this service has staged.
func fileHash(d *pipepb.ArtifactInformation) (Hash, error) {
	w, err := parseContentSpec(d)
	if err != nil {
		return Hash{}, fmt.Errorf("%s: %w", describe(d), err)
	}
	if d.GetTypeUrn() != urn.ArtifactFile || w.sum == nil {
		return Hash{}, statusErrorf(codes.InvalidArgument, "%s: the artifact has no hash to look it up by", describe(d))
	}
	return *w.sum, nil
}

// find returns the hash of d, which must be one of the job's artifacts.
func (v *retrievalService) find(d *pipepb.ArtifactInformation) (Hash, error) {
	h, err := fileHash(d)
	if err != nil {
		return h, fmt.Errorf("artifact: %w", err)
	}
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	ss, err := v.s.sessionLocked(v.token)
	if err != nil {
		return h, err
	}
	if !ss.files[h] {
		return h, statusErrorf(codes.NotFound, "artifact: the job has no artifact %s (%s)", h, describe(d))
	}
	return h, nil
}

// ResolveArtifacts returns its input unchanged, because artifacts are resolved during staging.
func (v *retrievalService) ResolveArtifacts(_ context.Context, r *jobpb.ResolveArtifactsRequest) (*jobpb.ResolveArtifactsResponse, error) {
	for _, d := range r.GetArtifacts() {
		if _, err := v.find(d); err != nil {
			return nil, err
		}
	}
	return &jobpb.ResolveArtifactsResponse{Replacements: r.GetArtifacts()}, nil
}

// GetArtifact sends the bytes of a file.
func (v *retrievalService) GetArtifact(r *jobpb.GetArtifactRequest, stream jobpb.ArtifactRetrievalService_GetArtifactServer) error {
	d := r.GetArtifact()
	h, err := v.find(d)
	if err != nil {
		return err
	}
	f, err := v.s.blobs.Open(stream.Context(), v.token, h)
	if err != nil {
		return statusErrorf(codes.Internal, "artifact: open %s: %v", h, err)
	}
	defer f.Close()
	sums := sha256.New()
	for {
		// Each chunk needs its own buffer, because gRPC may use a message after Send returns.
		piece := make([]byte, chunkBytes)
		n, err := io.ReadFull(f, piece)
		sums.Write(piece[:n])
		end := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if err != nil && !end {
			return statusErrorf(codes.Internal, "artifact: read %s: %v", h, err)
		}
		if n > 0 {
			if err := stream.Send(&jobpb.GetArtifactResponse{Data: piece[:n]}); err != nil {
				return err
			}
		}
		if end {
			break
		}
	}
	if Hash(sums.Sum(nil)) != h {
		return statusErrorf(codes.DataLoss, "artifact: the contents of %s have changed since they were staged", h)
	}
	return nil
}
