package artifact

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// stage stages all dependencies of a session. The caller holds the session's turn.
func (s *Service) stage(ctx context.Context, c *clientStream, ss *session) error {
	s.mu.Lock()
	done := ss.staged != nil
	s.mu.Unlock()
	if done {
		return nil
	}
	staged, files, err := s.stageAll(ctx, c, ss)
	s.mu.Lock()
	if err == nil && ss.ended {
		err = context.Cause(ctx)
	}
	if err == nil {
		ss.staged = staged
		ss.files = files
		ss.failure = nil
	} else {
		ss.failure = err
	}
	s.mu.Unlock()
	if err == nil {
		return nil
	}
	s.release(ss)
	// Remove the partial data even if the client has disconnected.
	if removeErr := s.blobs.Remove(context.WithoutCancel(ctx), ss.token); removeErr != nil {
		return fmt.Errorf("%w; removing the staged artifacts also failed: %w", err, removeErr)
	}
	return err
}

// stageAll resolves and stores all dependencies of a session.
func (s *Service) stageAll(ctx context.Context, c *clientStream, ss *session) (Dependencies, map[Hash]bool, error) {
	staged := Dependencies{}
	files := map[Hash]bool{}
	n := 0
	for _, id := range slices.Sorted(maps.Keys(ss.deps)) {
		list, err := c.resolve(ctx, ss.deps[id])
		if err != nil {
			return nil, nil, fmt.Errorf("artifact: resolve the dependencies of environment %q: %w", id, err)
		}
		n += len(list)
		if n > s.o.Number {
			return nil, nil, statusErrorf(codes.ResourceExhausted, "artifact: environment %q: the pipeline has more than %d dependencies", id, s.o.Number)
		}
		staged[id] = make([]*pipepb.ArtifactInformation, len(list))
		for i, d := range list {
			staged[id][i], err = s.stageOne(ctx, c, ss, files, d)
			if err != nil {
				return nil, nil, fmt.Errorf("artifact: environment %q, dependency %d (%s): %w", id, i, describe(d), err)
			}
		}
	}
	return staged, files, nil
}

// resolve asks the client to resolve dependencies.
func (c *clientStream) resolve(ctx context.Context, deps []*pipepb.ArtifactInformation) ([]*pipepb.ArtifactInformation, error) {
	err := c.request(ctx, &jobpb.ArtifactRequestWrapper{Request: &jobpb.ArtifactRequestWrapper_ResolveArtifact{
		ResolveArtifact: &jobpb.ResolveArtifactsRequest{Artifacts: deps, PreferredUrns: []string{urn.ArtifactFile}}}})
	if err != nil {
		return nil, err
	}
	m, err := c.receive(ctx)
	if err != nil {
		return nil, err
	}
	list := m.GetResolveArtifactResponse().GetReplacements()
	if len(list) == 0 {
		return nil, statusErrorf(codes.InvalidArgument, "the client sent an empty response")
	}
	return list, nil
}

// stageOne stores one dependency, and returns the form that workers receive.
func (s *Service) stageOne(ctx context.Context, c *clientStream, ss *session, files map[Hash]bool, d *pipepb.ArtifactInformation) (*pipepb.ArtifactInformation, error) {
	if err := checkRole(d); err != nil {
		return nil, err
	}
	want, err := parseContentSpec(d)
	if err != nil {
		return nil, err
	}
	var sum Hash
	switch d.GetTypeUrn() {
	case urn.ArtifactFile, urn.ArtifactDeferred:
		if want.sum != nil && files[*want.sum] {
			sum = *want.sum // The content was already staged for another environment.
			break
		}
		err := c.request(ctx, &jobpb.ArtifactRequestWrapper{Request: &jobpb.ArtifactRequestWrapper_GetArtifact{
			GetArtifact: &jobpb.GetArtifactRequest{Artifact: d}}})
		if err != nil {
			return nil, err
		}
		if sum, err = s.store(ctx, ss, want, c.chunks(ctx)); err != nil {
			return nil, err
		}
	case urn.ArtifactEmbedded:
		if sum, err = s.store(ctx, ss, want, reader(bytes.NewReader(want.data))); err != nil {
			return nil, err
		}
	case urn.ArtifactURL:
		// Fetching would let a client reach addresses that only this host can reach.
		return nil, statusErrorf(codes.InvalidArgument, "%q is not fetched, because the runner does not allow URLs: use a file instead", want.url)
	default:
		return nil, statusErrorf(codes.InvalidArgument, "a dependency of this type has no contents to stage, and the client did not resolve it to a file: stage the file itself")
	}
	files[sum] = true
	payload, err := proto.MarshalOptions{Deterministic: true}.Marshal(&pipepb.ArtifactFilePayload{Path: want.base(sum), Sha256: sum.String()})
	if err != nil {
		return nil, fmt.Errorf("encode the file's payload: %w", err)
	}
	return &pipepb.ArtifactInformation{TypeUrn: urn.ArtifactFile, TypePayload: payload, RoleUrn: d.GetRoleUrn(), RolePayload: d.GetRolePayload()}, nil
}

// chunks returns a function that yields the chunks of the requested artifact, and then io.EOF.
func (c *clientStream) chunks(ctx context.Context) func() ([]byte, error) {
	last := false
	return func() ([]byte, error) {
		if last {
			return nil, io.EOF
		}
		m, err := c.receive(ctx)
		if err != nil {
			return nil, err
		}
		if m.GetResolveArtifactResponse() != nil {
			return nil, statusErrorf(codes.InvalidArgument, "the client sent a resolve response when the contents were requested")
		}
		last = m.GetIsLast()
		data := m.GetGetArtifactResponse().GetData()
		if len(data) > 0 || last {
			// Empty chunks do not count as progress.
			c.progress()
		}
		return data, nil
	}
}

// reader returns a function that yields the chunks of r.
func reader(r io.Reader) func() ([]byte, error) {
	buf := make([]byte, chunkBytes)
	return func() ([]byte, error) {
		n, err := r.Read(buf)
		if n > 0 {
			return buf[:n], nil // The next Read repeats any error.
		}
		return nil, err
	}
}

// store writes a blob from the chunks that next yields until io.EOF, and verifies its hash.
func (s *Service) store(ctx context.Context, ss *session, want contentSpec, next func() ([]byte, error)) (Hash, error) {
	b, err := s.blobs.Create(ctx, ss.token)
	if err != nil {
		return Hash{}, statusErrorf(codes.Internal, "create the artifact: %v", err)
	}
	defer b.Abort()
	var size int64
	sums := sha256.New()
	for {
		data, err := next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return Hash{}, err
		}
		size += int64(len(data))
		if size > s.o.Size {
			return Hash{}, statusErrorf(codes.ResourceExhausted, "it exceeds the limit of %d bytes", s.o.Size)
		}
		if err := s.reserve(ss, int64(len(data))); err != nil {
			return Hash{}, err
		}
		sums.Write(data)
		if _, err := b.Write(data); err != nil {
			return Hash{}, statusErrorf(codes.Internal, "write the artifact: %v", err)
		}
	}
	sum := Hash(sums.Sum(nil))
	if want.sum != nil && *want.sum != sum {
		return Hash{}, statusErrorf(codes.InvalidArgument, "its %d bytes have the SHA-256 %s, but the pipeline specifies %s", size, sum, want.sum)
	}
	if err := b.Commit(sum); err != nil {
		return Hash{}, statusErrorf(codes.Internal, "store the artifact: %v", err)
	}
	return sum, nil
}
