package artifact

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	sdk "github.com/apache/beam/sdks/v2/go/pkg/beam/artifact"
	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/runners/universal/runnerlib"
	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/weirflow/weir/beam/urn"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for what must come.
const patience = 30 * time.Second

// world is a service, its directory, and a connection to it.
type world struct {
	*Service
	dir  string
	conn *grpc.ClientConn
	addr string
}

func start(t *testing.T, o Options) *world {
	t.Helper()
	dir := t.TempDir()
	blobs, err := OpenDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(o, blobs)
	if err != nil {
		t.Fatal(err)
	}
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.WaitForHandlers(true))
	s.Register(server)
	served := make(chan error, 1)
	go func() { served <- server.Serve(lis) }()
	conn, err := grpc.NewClient(lis.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		conn.Close()
		// In the order in which a process ends: the streams first.
		s.Close()
		server.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return &world{Service: s, dir: dir, conn: conn, addr: lis.Addr().String()}
}

// begin opens a session for the dependencies of one environment.
func (w *world) begin(t *testing.T, deps ...*pipepb.ArtifactInformation) string {
	t.Helper()
	token, err := w.Begin(Dependencies{"go": deps})
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// files lists what lies in the directory, without the folders.
func (w *world) files(t *testing.T) (all []string) {
	t.Helper()
	err := filepath.WalkDir(w.dir, func(path string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			all = append(all, filepath.Base(path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func encode(t testing.TB, m proto.Message) []byte {
	t.Helper()
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func hashOf(b []byte) string { return Hash(sha256.Sum256(b)).String() }

// fileOf is a dependency on a file.
func fileOf(t testing.TB, path, sum string) *pipepb.ArtifactInformation {
	return &pipepb.ArtifactInformation{TypeUrn: urn.ArtifactFile, RoleUrn: urn.RoleGoWorkerBinary,
		TypePayload: encode(t, &pipepb.ArtifactFilePayload{Path: path, Sha256: sum})}
}

// staging is one to a name.
func staging(t testing.TB, d *pipepb.ArtifactInformation, name string) *pipepb.ArtifactInformation {
	d = proto.CloneOf(d)
	d.RoleUrn, d.RolePayload = urn.RoleStagingTo, encode(t, &pipepb.ArtifactStagingToRolePayload{StagedName: name})
	return d
}

type stream = jobpb.ArtifactStagingService_ReverseArtifactRetrievalServiceClient

func (w *world) open(t *testing.T, ctx context.Context, token string) stream {
	t.Helper()
	s, err := jobpb.NewArtifactStagingServiceClient(w.conn).ReverseArtifactRetrievalService(ctx)
	if err != nil {
		t.Fatal(err)
	}
	// If this can't be sent, receiving says why.
	_ = s.Send(&jobpb.ArtifactResponseWrapper{StagingToken: token})
	return s
}

func resolved(deps ...*pipepb.ArtifactInformation) *jobpb.ArtifactResponseWrapper {
	return &jobpb.ArtifactResponseWrapper{Response: &jobpb.ArtifactResponseWrapper_ResolveArtifactResponse{
		ResolveArtifactResponse: &jobpb.ResolveArtifactsResponse{Replacements: deps}}}
}

func piece(data string, last bool) *jobpb.ArtifactResponseWrapper {
	return &jobpb.ArtifactResponseWrapper{IsLast: last, Response: &jobpb.ArtifactResponseWrapper_GetArtifactResponse{
		GetArtifactResponse: &jobpb.GetArtifactResponse{Data: []byte(data)}}}
}

// answer serves a stream with a function until it ends, and returns how it has ended.
func answer(s stream, get func(d *pipepb.ArtifactInformation) []*jobpb.ArtifactResponseWrapper) error {
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		out := []*jobpb.ArtifactResponseWrapper{resolved(m.GetResolveArtifact().GetArtifacts()...)}
		if g := m.GetGetArtifact(); g != nil {
			out = get(g.GetArtifact())
		}
		for _, r := range out {
			_ = s.Send(r) // What goes wrong is received.
		}
	}
}

// TestGoSDK stages with the Go SDK's client and retrieves with its worker's code.
func TestGoSDK(t *testing.T) {
	w := start(t, Options{})
	data := bytes.Repeat([]byte("0123456789abcdef"), 3<<16) // 3 MiB, more than a message
	path := filepath.Join(t.TempDir(), "worker")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	token := w.begin(t, fileOf(t, path, strings.ToUpper(hashOf(data))))
	if _, _, err := w.Staged(token); status.Code(err) != codes.FailedPrecondition {
		t.Fatalf("Staged before anything was: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for range 2 { // The second time nothing is asked for.
		if err := runnerlib.StageViaPortableAPI(ctx, w.conn, path, token); err != nil {
			t.Fatal(err)
		}
	}
	deps, size, err := w.Staged(token)
	if err != nil {
		t.Fatal(err)
	}
	want := Dependencies{"go": {fileOf(t, "worker", hashOf(data))}}
	if diff := cmp.Diff(want, deps, protocmp.Transform()); diff != "" {
		t.Errorf("staged (-want +got):\n%s", diff)
	}
	if size != int64(len(data)) {
		t.Errorf("%d bytes are staged, want %d", size, len(data))
	}

	server := grpc.NewServer()
	jobpb.RegisterArtifactRetrievalServiceServer(server, w.Retrieval(token))
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(lis) }()
	defer func() {
		server.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	dest := t.TempDir()
	got, err := sdk.Materialize(ctx, lis.Addr().String(), deps["go"], "", dest)
	if err != nil {
		t.Fatal(err)
	}
	name, sum := sdk.MustExtractFilePayload(got[0])
	if !strings.HasSuffix(name, "-worker") || sum != hashOf(data) {
		t.Errorf("the worker has %q, %q", name, sum)
	}
	read, err := filepath.Glob(filepath.Join(dest, "*-worker"))
	if err != nil || len(read) != 1 {
		t.Fatal(read, err)
	}
	if b, err := os.ReadFile(read[0]); err != nil || !bytes.Equal(b, data) {
		t.Errorf("the worker's file has %d bytes, want %d: %v", len(b), len(data), err)
	}

	// What was changed on the disk is noticed.
	if err := os.WriteFile(filepath.Join(w.dir, token, sum), []byte("other"), 0o600); err != nil {
		t.Fatal(err)
	}
	conn, err := grpc.NewClient(lis.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client := jobpb.NewArtifactRetrievalServiceClient(conn)
	fetch := func(d *pipepb.ArtifactInformation) error {
		s, err := client.GetArtifact(ctx, &jobpb.GetArtifactRequest{Artifact: d})
		for err == nil {
			_, err = s.Recv()
		}
		return err
	}
	for _, c := range []struct {
		d    *pipepb.ArtifactInformation
		code codes.Code
	}{
		{deps["go"][0], codes.DataLoss},
		{fileOf(t, "worker", hashOf([]byte("another job's"))), codes.NotFound},
		{fileOf(t, "/etc/passwd", ""), codes.InvalidArgument},
		{&pipepb.ArtifactInformation{TypeUrn: urn.ArtifactPyPI}, codes.InvalidArgument},
	} {
		if err := fetch(c.d); status.Code(err) != c.code {
			t.Errorf("get %s: %v, want %v", describe(c.d), err, c.code)
		}
	}
	if err := w.End(ctx, token); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(w.dir); err != nil || len(left) > 0 {
		t.Errorf("after the end there are %v, %v", left, err)
	}
	if err := fetch(deps["go"][0]); status.Code(err) != codes.NotFound {
		t.Errorf("get after the end: %v", err)
	}
	if w.mu.bytes != 0 {
		t.Errorf("after the end %d bytes are counted", w.mu.bytes)
	}
}

// TestTypes stages each type of dependency that can be.
func TestTypes(t *testing.T) {
	w := start(t, Options{})
	of := func(kind string, m proto.Message) *pipepb.ArtifactInformation {
		return staging(t, &pipepb.ArtifactInformation{TypeUrn: kind, TypePayload: encode(t, m)}, "lib/a.jar")
	}
	pypi := of(urn.ArtifactPyPI, &pipepb.PyPIPayload{ArtifactId: "b"})
	embedded := of(urn.ArtifactEmbedded, &pipepb.EmbeddedFilePayload{Data: []byte("embedded")})
	token, err := w.Begin(Dependencies{
		"go":   {fileOf(t, `C:\go\worker.exe`, ""), fileOf(t, "../..", "")},
		"java": {embedded, of(urn.ArtifactDeferred, &pipepb.DeferredArtifactPayload{Key: "k"})},
		// The same again, which is not sent twice, and one that its client resolves.
		"python": {fileOf(t, "x", hashOf([]byte("again"))), fileOf(t, "y", hashOf([]byte("again"))), pypi},
		"none":   {},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s := w.open(t, ctx, token)
	asked := 0
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if r := m.GetResolveArtifact(); r != nil {
			deps := r.GetArtifacts()
			if n := len(deps) - 1; deps[n].GetTypeUrn() == urn.ArtifactPyPI {
				deps = append(deps[:n:n], embedded)
			}
			if err := s.Send(resolved(deps...)); err != nil {
				t.Fatal(err)
			}
			continue
		}
		asked++
		d := m.GetGetArtifact().GetArtifact()
		data := "again"
		if bytes.Contains(d.GetTypePayload(), []byte("worker.exe")) || d.GetTypeUrn() == urn.ArtifactDeferred {
			data = "0"
		}
		for _, r := range []*jobpb.ArtifactResponseWrapper{piece(data[:1], false), piece("", false), piece(data[1:], false), {IsLast: true}} {
			if err := s.Send(r); err != nil {
				t.Fatal(err)
			}
		}
	}
	if asked != 3 {
		// The file that is named again has come with the first environment.
		t.Errorf("%d artifacts were asked for, want 3", asked)
	}
	deps, _, err := w.Staged(token)
	if err != nil {
		t.Fatal(err)
	}
	jar := func(path, data string) *pipepb.ArtifactInformation {
		return staging(t, fileOf(t, path, hashOf([]byte(data))), "lib/a.jar")
	}
	want := Dependencies{
		"go":     {fileOf(t, "worker.exe", hashOf([]byte("0"))), fileOf(t, hashOf([]byte("again")), hashOf([]byte("again")))},
		"java":   {jar(hashOf([]byte("embedded")), "embedded"), jar(hashOf([]byte("0")), "0")},
		"python": {fileOf(t, "x", hashOf([]byte("again"))), fileOf(t, "y", hashOf([]byte("again"))), jar(hashOf([]byte("embedded")), "embedded")},
	}
	if diff := cmp.Diff(want, deps, protocmp.Transform()); diff != "" {
		t.Errorf("staged (-want +got):\n%s", diff)
	}
	// What was staged is known to a process that comes after.
	other := start(t, Options{})
	if err := other.Adopt(token, deps, 27); err != nil {
		t.Fatal(err)
	}
	v := other.Retrieval(token)
	r, err := v.ResolveArtifacts(ctx, &jobpb.ResolveArtifactsRequest{Artifacts: deps["java"]})
	if err != nil || len(r.GetReplacements()) != 2 {
		t.Errorf("resolve: %v, %v", r, err)
	}
	if err := other.Adopt(token, deps, 27); err == nil {
		t.Error("a session is adopted twice")
	}
	if err := other.Adopt("../x", nil, 0); err == nil {
		t.Error("a path is adopted as a token")
	}
}

// TestHostile has clients that are wrong, lie, or stop.
func TestHostile(t *testing.T) {
	good := hashOf([]byte("data"))
	get := func(out ...*jobpb.ArtifactResponseWrapper) func(*pipepb.ArtifactInformation) []*jobpb.ArtifactResponseWrapper {
		return func(*pipepb.ArtifactInformation) []*jobpb.ArtifactResponseWrapper { return out }
	}
	url := &pipepb.ArtifactInformation{TypeUrn: urn.ArtifactURL, TypePayload: encode(t, &pipepb.ArtifactUrlPayload{Url: "http://169.254.169.254/"})}
	for _, c := range []struct {
		name string
		o    Options
		deps []*pipepb.ArtifactInformation
		get  func(*pipepb.ArtifactInformation) []*jobpb.ArtifactResponseWrapper
		code codes.Code
		text string
	}{
		{name: "wrong hash", deps: []*pipepb.ArtifactInformation{fileOf(t, "w", good)}, get: get(piece("dato", true)),
			code: codes.InvalidArgument, text: `environment "go", dependency 0 (type "beam:artifact:type:file:v1", role "beam:artifact:role:go_worker_binary:v1", "w"): its 4 bytes have the SHA-256`},
		{name: "no hash", deps: []*pipepb.ArtifactInformation{fileOf(t, "w", "../../../etc/passwd")}, code: codes.InvalidArgument, text: "is not 64 hex digits"},
		{name: "up", deps: []*pipepb.ArtifactInformation{staging(t, fileOf(t, "w", good), "a/../../b")}, code: codes.InvalidArgument, text: "is not a path inside"},
		{name: "up on windows", deps: []*pipepb.ArtifactInformation{staging(t, fileOf(t, "w", good), `a\..\b`)}, code: codes.InvalidArgument, text: "is not a path inside"},
		{name: "absolute", deps: []*pipepb.ArtifactInformation{staging(t, fileOf(t, "w", good), "/etc/passwd")}, code: codes.InvalidArgument, text: "is not a path inside"},
		{name: "nameless", deps: []*pipepb.ArtifactInformation{staging(t, fileOf(t, "w", good), "")}, code: codes.InvalidArgument, text: "is not a path inside"},
		{name: "garbage", deps: []*pipepb.ArtifactInformation{{TypeUrn: urn.ArtifactFile, TypePayload: []byte{0xff}}}, code: codes.InvalidArgument, text: "cannot decode"},
		{name: "garbage role", deps: []*pipepb.ArtifactInformation{{TypeUrn: urn.ArtifactFile, RoleUrn: urn.RoleStagingTo, RolePayload: []byte{0xff}}}, code: codes.InvalidArgument, text: "cannot decode"},
		{name: "too large", o: Options{Size: 10}, deps: []*pipepb.ArtifactInformation{fileOf(t, "w", good)},
			get: get(piece("12345", false), piece("67890", false), piece("!", false)), code: codes.ResourceExhausted, text: "exceeds the limit of 10 bytes"},
		{name: "too much for a job", o: Options{Job: 5}, deps: []*pipepb.ArtifactInformation{fileOf(t, "w", good), fileOf(t, "v", "")}, get: get(piece("data", true)),
			code: codes.ResourceExhausted, text: "dependency 1"},
		{name: "too much for all", o: Options{All: 3}, deps: []*pipepb.ArtifactInformation{fileOf(t, "w", good)}, get: get(piece("data", true)),
			code: codes.ResourceExhausted, text: "of all jobs"},
		{name: "url", deps: []*pipepb.ArtifactInformation{url}, code: codes.InvalidArgument, text: "does not allow URLs"},
		{name: "pypi", deps: []*pipepb.ArtifactInformation{{TypeUrn: urn.ArtifactPyPI, RoleUrn: urn.RolePipRequirementsFile}}, code: codes.InvalidArgument,
			text: `type "beam:artifact:type:pypi:v1", role "beam:artifact:role:pip_requirements_file:v1"): a dependency of this type has no contents`},
		{name: "unknown", deps: []*pipepb.ArtifactInformation{{TypeUrn: "new:v9"}}, code: codes.InvalidArgument, text: `"new:v9"`},
		{name: "stalls", o: Options{Stall: 20 * time.Millisecond}, deps: []*pipepb.ArtifactInformation{fileOf(t, "w", good)}, get: get(piece("da", false)),
			code: codes.DeadlineExceeded, text: "did not send the requested data within 20ms"},
		{name: "resolves instead", deps: []*pipepb.ArtifactInformation{fileOf(t, "w", good)}, get: get(resolved(url)), code: codes.InvalidArgument, text: "the contents were requested"},
		// Whether the pieces are seen as too many, or as those of the next artifact.
		{name: "goes on after the last", deps: []*pipepb.ArtifactInformation{fileOf(t, "w", good), fileOf(t, "v", hashOf([]byte("other")))},
			get: get(piece("data", true), piece("more", false), piece("more", false)), code: codes.InvalidArgument, text: "dependency 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := start(t, c.o)
			token := w.begin(t, c.deps...)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			err := answer(w.open(t, ctx, token), c.get)
			if status.Code(err) != c.code || !strings.Contains(status.Convert(err).Message(), c.text) {
				t.Errorf("staging ends with %v; want %v, %q", err, c.code, c.text)
			}
			if left := w.files(t); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
			if _, _, err := w.Staged(token); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), c.text) {
				t.Errorf("Staged says %v", err)
			}
			// The Go SDK falls back to the legacy protocol, which reports the original failure.
			legacy := jobpb.NewLegacyArtifactStagingServiceClient(w.conn)
			if _, err := legacy.CommitManifest(ctx, &jobpb.CommitManifestRequest{StagingSessionToken: token}); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), c.text) {
				t.Errorf("the old protocol says %v", err)
			}
			put, err := legacy.PutArtifact(ctx)
			if err != nil {
				t.Fatal(err)
			}
			_ = put.Send(&jobpb.PutArtifactRequest{Content: &jobpb.PutArtifactRequest_Metadata{
				Metadata: &jobpb.PutArtifactMetadata{StagingSessionToken: token, Metadata: &jobpb.ArtifactMetadata{Name: "../../worker"}}}})
			if _, err := put.CloseAndRecv(); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), c.text) {
				t.Errorf("the old protocol says %v", err)
			}
			if w.mu.bytes != 0 {
				t.Errorf("%d bytes are counted, nothing is kept", w.mu.bytes)
			}
		})
	}
}

// TestTrickle has a client send empty pieces for ever, which is no progress.
func TestTrickle(t *testing.T) {
	w := start(t, Options{Stall: 30 * time.Millisecond})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s := w.open(t, ctx, w.begin(t, fileOf(t, "w", "")))
	if _, err := s.Recv(); err != nil {
		t.Fatal(err)
	}
	if err := s.Send(resolved(fileOf(t, "w", ""))); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Recv(); err != nil {
		t.Fatal(err)
	}
	for s.Send(piece("", false)) == nil {
	}
	if _, err := s.Recv(); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("the stream ends with %v", err)
	}
}

// TestSessions has streams that meet each other, and the ends of sessions and service.
func TestSessions(t *testing.T) {
	w := start(t, Options{Number: 2, Streams: 2})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	data := get{piece("data", true)}
	waiting := func(token string) stream {
		t.Helper()
		s := w.open(t, ctx, token)
		if _, err := s.Recv(); err != nil {
			t.Fatal(err)
		}
		return s
	}
	ends := func(s stream, code codes.Code) {
		t.Helper()
		if _, err := s.Recv(); status.Code(err) != code {
			t.Errorf("the stream ends with %v, want %v", err, code)
		}
	}
	token := w.begin(t, fileOf(t, "w", ""))
	first := waiting(token)
	// The newer stream wins: its client has given up the older one.
	if err := answer(w.open(t, ctx, token), data.all); err != nil {
		t.Fatal(err)
	}
	ends(first, codes.Aborted)
	if _, _, err := w.Staged(token); err != nil {
		t.Error(err)
	}
	if got := w.files(t); len(got) != 1 || got[0] != hashOf([]byte("data")) {
		t.Errorf("there are %v", got)
	}
	// One client more than there may be.
	token = w.begin(t, fileOf(t, "w", ""))
	brief, gone := context.WithCancel(ctx)
	for range 2 {
		if _, err := w.open(t, brief, w.begin(t, fileOf(t, "w", ""))).Recv(); err != nil {
			t.Fatal(err)
		}
	}
	ends(w.open(t, ctx, token), codes.ResourceExhausted)
	gone()
	free := func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.mu.streams == 0
	}
	for !free() {
		if ctx.Err() != nil {
			t.Fatal("streams of clients that are gone are still counted")
		}
		runtime.Gosched()
	}
	// A session that ends.
	token = w.begin(t, fileOf(t, "w", ""))
	second := waiting(token)
	if err := w.End(ctx, token); err != nil {
		t.Fatal(err)
	}
	ends(second, codes.Aborted)
	w.mu.Lock()
	known := w.mu.sessions[token] != nil
	w.mu.Unlock()
	if known {
		t.Error("a session is known after its end")
	}
	ends(w.open(t, ctx, token), codes.NotFound)
	// A client that disconnects, and one that ends its stream too early. Both may try again.
	token = w.begin(t, fileOf(t, "w", ""))
	brief, gone = context.WithCancel(ctx)
	s := w.open(t, brief, token)
	if _, err := s.Recv(); err != nil {
		t.Fatal(err)
	}
	gone()
	s = waiting(token)
	if err := s.CloseSend(); err != nil {
		t.Fatal(err)
	}
	ends(s, codes.Aborted)
	if err := answer(w.open(t, ctx, token), data.all); err != nil {
		t.Error(err)
	}
	// A pipeline that depends on nothing is staged.
	token = w.begin(t)
	if deps, _, err := w.Staged(token); err != nil || len(deps) > 0 {
		t.Errorf("nothing is staged as %v, %v", deps, err)
	}
	if err := answer(w.open(t, ctx, token), data.all); err != nil {
		t.Error(err)
	}
	if _, err := w.Begin(Dependencies{"a": make([]*pipepb.ArtifactInformation, 2), "b": make([]*pipepb.ArtifactInformation, 1)}); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("3 dependencies where 2 are allowed: %v", err)
	}
	token = w.begin(t, fileOf(t, "w", ""))
	many := w.open(t, ctx, token)
	if _, err := many.Recv(); err != nil {
		t.Fatal(err)
	}
	if err := many.Send(resolved(fileOf(t, "a", ""), fileOf(t, "b", ""), fileOf(t, "c", ""))); err != nil {
		t.Fatal(err)
	}
	ends(many, codes.ResourceExhausted)
	// The service ends under a stream, and lets no new ones in.
	third := waiting(token)
	w.Close()
	ends(third, codes.Unavailable)
	ends(w.open(t, ctx, token), codes.Unavailable)
	if _, err := w.Begin(nil); !errors.Is(err, ErrClosed) {
		t.Errorf("Begin after Close: %v", err)
	}
}

type get []*jobpb.ArtifactResponseWrapper

func (g get) all(*pipepb.ArtifactInformation) []*jobpb.ArtifactResponseWrapper { return g }

// broken fails at a step.
type broken struct {
	Blobs
	at string
}

var errBroken = errors.New("the disk is full")

func (b *broken) Create(ctx context.Context, job string) (Blob, error) {
	if b.at == "create" {
		return nil, errBroken
	}
	f, err := b.Blobs.Create(ctx, job)
	return &brokenBlob{f, b.at}, err
}

// Remove fails once.
func (b *broken) Remove(ctx context.Context, job string) error {
	if b.at == "remove" {
		b.at = ""
		return errBroken
	}
	return b.Blobs.Remove(ctx, job)
}

type brokenBlob struct {
	Blob
	at string
}

func (b *brokenBlob) Write(p []byte) (int, error) {
	if b.at == "write" {
		return 0, errBroken
	}
	return b.Blob.Write(p)
}

func (b *brokenBlob) Commit(h Hash) error {
	if b.at == "commit" {
		return errBroken
	}
	return b.Blob.Commit(h)
}

// TestDisk has a disk that fails: the client hears of it, and nothing is left.
func TestDisk(t *testing.T) {
	for _, at := range []string{"create", "write", "commit"} {
		w := start(t, Options{})
		w.blobs = &broken{w.blobs, at}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		err := answer(w.open(t, ctx, w.begin(t, fileOf(t, "w", ""))), get{piece("data", true)}.all)
		cancel()
		if status.Code(err) != codes.Internal || !strings.Contains(err.Error(), errBroken.Error()) {
			t.Errorf("%s: staging ends with %v", at, err)
		}
		if left := w.files(t); len(left) > 0 {
			t.Errorf("%s: left behind: %v", at, left)
		}
	}
}

// TestEndAgain ends a session whose files can't be removed at first: they count until they are.
func TestEndAgain(t *testing.T) {
	w := start(t, Options{})
	w.blobs = &broken{w.blobs, "remove"}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	token := w.begin(t, fileOf(t, "w", ""))
	if err := answer(w.open(t, ctx, token), get{piece("data", true)}.all); err != nil {
		t.Fatal(err)
	}
	check := func(want error, files int, bytes int64) {
		t.Helper()
		if err := w.End(ctx, token); !errors.Is(err, want) {
			t.Errorf("End: %v, want %v", err, want)
		}
		if _, _, err := w.Staged(token); status.Code(err) != codes.NotFound {
			t.Errorf("after End the session is staged: %v", err)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if left := w.files(t); len(left) != files || w.mu.bytes != bytes {
			t.Errorf("there are %v, %d bytes, want %d files, %d bytes", left, w.mu.bytes, files, bytes)
		}
	}
	check(errBroken, 1, 4)
	check(nil, 0, 0)
	check(nil, 0, 0)
}

// TestDirRejectsInvalidTokens checks that a job token cannot name another path.
func TestDirRejectsInvalidTokens(t *testing.T) {
	d, err := OpenDir(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	valid := strings.Repeat("a", 32)
	if _, err := d.Create(t.Context(), valid); err != nil {
		t.Fatal(err)
	}
	for _, job := range []string{"", "..", "../" + valid, strings.ToUpper(valid)} {
		if _, err := d.Create(t.Context(), job); err == nil {
			t.Errorf("a blob of %q is created", job)
		}
		if _, err := d.Open(t.Context(), job, Hash{}); err == nil || errors.Is(err, os.ErrNotExist) {
			t.Errorf("a blob of %q is opened: %v", job, err)
		}
		if err := d.Remove(t.Context(), job); err == nil {
			t.Errorf("%q is removed", job)
		}
	}
}

// FuzzDependency has any bytes as a dependency: what passes is fit for a worker's disk.
func FuzzDependency(f *testing.F) {
	f.Add(urn.ArtifactFile, encode(f, &pipepb.ArtifactFilePayload{Path: "/a/b", Sha256: hashOf(nil)}), encode(f, &pipepb.ArtifactStagingToRolePayload{StagedName: "a/b"}))
	f.Add(urn.ArtifactURL, encode(f, &pipepb.ArtifactUrlPayload{Url: "http://a/.."}), encode(f, &pipepb.ArtifactStagingToRolePayload{StagedName: "..\\x"}))
	f.Add(urn.ArtifactEmbedded, encode(f, &pipepb.EmbeddedFilePayload{Data: []byte{1}}), []byte{0xff})
	f.Fuzz(func(t *testing.T, kind string, payload, role []byte) {
		d := &pipepb.ArtifactInformation{TypeUrn: kind, TypePayload: payload, RoleUrn: urn.RoleStagingTo, RolePayload: role}
		_ = describe(d)
		if checkRole(d) == nil {
			var p pipepb.ArtifactStagingToRolePayload
			if err := proto.Unmarshal(role, &p); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{p.GetStagedName(), strings.ReplaceAll(p.GetStagedName(), `\`, "/")} {
				if !filepath.IsLocal(name) {
					t.Errorf("the name %q passes", name)
				}
			}
		}
		if w, err := parseContentSpec(d); err == nil {
			b := w.base(Hash{})
			if b != filepath.Base(b) || !filepath.IsLocal(b) || b == "." || strings.ContainsAny(b, "/\\\x00") {
				t.Errorf("%q becomes the name %q", w.path, b)
			}
		}
	})
}
