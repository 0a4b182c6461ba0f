package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
)

// script is a server that answers as it is told, one request after the other.
type script struct {
	*httptest.Server
	seen    []string
	answers []http.HandlerFunc
}

func newScript(t *testing.T, answers ...http.HandlerFunc) *script {
	s := &script{answers: answers}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.seen = append(s.seen, fmt.Sprintf("%s %s %s %s", r.Method, r.URL.RequestURI(), r.Header.Get("Authorization"), body))
		if len(s.answers) == 0 {
			t.Errorf("one request too many: %s", s.seen)
			return
		}
		answer := s.answers[0]
		s.answers = s.answers[1:]
		answer(w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

func say(v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(v) }
}

func refuse(code api.ErrorCode) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code.Status())
		_ = json.NewEncoder(w).Encode(api.ErrorBody{Error: *api.Errorf(code, "no")})
	}
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func sendTo(url string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", url+r.URL.RequestURI())
		w.WriteHeader(http.StatusTemporaryRedirect)
	}
}

func newClient(t *testing.T, addresses ...string) *Client {
	t.Helper()
	c, err := New(Config{Addresses: addresses, Token: "weir_x", Pause: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.CloseIdle)
	return c
}

// nobody is an address where nobody listens.
func nobody() string {
	s := httptest.NewServer(nil)
	s.Close()
	return s.URL
}

func code(err error) api.ErrorCode {
	e, ok := errors.AsType[*api.Error](err)
	if !ok {
		return ""
	}
	return e.Code
}

func TestReadsAreTriedAgain(t *testing.T) {
	s := newScript(t, hangUp, refuse(api.CodeUnavailable), say(api.JobInfo{Epoch: 7}))
	j, err := newClient(t, nobody(), s.URL).Job(t.Context(), "a", Wait{Index: 3, For: time.Second})
	if err != nil || j.Epoch != 7 {
		t.Fatal(j, err)
	}
	if s.seen[2] != "GET /v1/jobs/a?wait=3&wait_for=1s Bearer weir_x " {
		t.Errorf("%q", s.seen)
	}
}

// TestWaitsArePatient: who waits for a job outlives another election, and a server that is started again.
func TestWaitsArePatient(t *testing.T) {
	away := slices.Repeat([]http.HandlerFunc{refuse(api.CodeNoLeader)}, 9)
	s := newScript(t, append(away, say(api.JobInfo{Index: 8}))...)
	c := newClient(t, s.URL)
	if j, err := c.Job(t.Context(), "a", Wait{Index: 7}); err != nil || j.Index != 8 {
		t.Error(j.Index, err)
	}
	s.answers = away
	if _, err := c.Job(t.Context(), "a", Wait{}); code(err) != api.CodeNoLeader || len(s.answers) != 3 {
		t.Errorf("%v, after %d tries", err, 9-len(s.answers))
	}
}

// broken answers with lines. Without a last one the server is killed behind them.
func broken[T any](last string, lines ...T) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for _, l := range lines {
			_ = json.NewEncoder(w).Encode(l)
		}
		_, _ = io.WriteString(w, last)
		_ = http.NewResponseController(w).Flush()
		if last == "" {
			panic(http.ErrAbortHandler)
		}
	}
}

const stopping = `{"error":{"code":"unavailable","message":"this server is stopping","retryable":true}}` + "\n"

// TestEventsGoOn: events are followed over servers that stop or are killed, each event once.
func TestEventsGoOn(t *testing.T) {
	away := refuse(api.CodeNoLeader)
	s := newScript(t, broken(stopping, api.JobEvent{Seq: 1}, api.JobEvent{Seq: 2}), away, away, away, broken("", api.JobEvent{Seq: 3}), broken("\n", api.JobEvent{Seq: 4}))
	var got []uint64
	err := newClient(t, s.URL).FollowEvents(t.Context(), "a", 0, func(e api.JobEvent) error {
		got = append(got, e.Seq)
		return nil
	})
	if err != nil || !slices.Equal(got, []uint64{1, 2, 3, 4}) || !strings.Contains(s.seen[5], "cursor=3") {
		t.Errorf("%d, %v, %s", got, err, s.seen)
	}
}

// TestLogsGoOn: so are logs, whose lines have no number. The other server begins further back, and knows an executor that
// had nothing to say while it was followed.
func TestLogsGoOn(t *testing.T) {
	line := func(alloc api.AllocID, at int64, text string) api.LogLine {
		return api.LogLine{Alloc: alloc, Time: at, Text: text}
	}
	s := newScript(t,
		broken("", line("", 99, "!"), line("a", 20, "1"), line("b", 10, "2"), line("a", 20, "3"), line("a", 21, "4")),
		broken(stopping, line("", 100, "!"), line("b", 9, "-"), line("c", 5, "-"), line("b", 10, "2"), line("a", 19, "-"), line("a", 20, "1"), line("a", 20, "3"), line("a", 21, "4"),
			line("a", 21, "5"), line("c", 30, "6"), line("a", 22, "7")),
		broken("\n", line("a", 21, "5"), line("a", 22, "7"), line("a", 22, "8"), line("d", 40, "9")))
	var got strings.Builder
	err := newClient(t, s.URL).Logs(t.Context(), "a", LogQuery{Tail: 3, Follow: true}, func(l api.LogLine) error {
		got.WriteString(l.Text)
		return nil
	})
	if err != nil || got.String() != "!123456789" || !strings.Contains(s.seen[0], "tail=3 ") || !strings.Contains(s.seen[2], "tail=10000") {
		t.Errorf("%s, %v, %s", got.String(), err, s.seen)
	}
	s.answers = []http.HandlerFunc{broken("", line("a", 1, "1"))}
	if err := newClient(t, s.URL).Logs(t.Context(), "a", LogQuery{}, func(api.LogLine) error { return nil }); err == nil {
		t.Error("half a log is no error")
	}
}

// TestLogsGoOnInAGroup: the tail begins among lines that were written together.
func TestLogsGoOnInAGroup(t *testing.T) {
	var group []api.LogLine
	for i := range 10 {
		group = append(group, api.LogLine{Alloc: "a", Time: 20, Text: strconv.Itoa(i + 1)})
	}
	s := newScript(t, broken("", group[7:]...), broken("\n", append(group, api.LogLine{Alloc: "a", Time: 21, Text: "11"})...))
	var got []string
	err := newClient(t, s.URL).Logs(t.Context(), "a", LogQuery{Tail: 3, Follow: true}, func(l api.LogLine) error {
		got = append(got, l.Text)
		return nil
	})
	if err != nil || !slices.Equal(got, []string{"8", "9", "10", "11"}) {
		t.Errorf("%s, %v", got, err)
	}
}

func TestChangesAreNotRepeated(t *testing.T) {
	s := newScript(t, hangUp)
	if _, err := newClient(t, s.URL).Stop(t.Context(), "a"); !errors.Is(err, ErrUnreachable) {
		t.Errorf("%v", err)
	}
	s = newScript(t, refuse(api.CodeNoLeader), refuse(api.CodeConflict))
	if _, err := newClient(t, nobody(), s.URL).Stop(t.Context(), "a"); code(err) != api.CodeConflict {
		t.Errorf("%v", err)
	}
	s = newScript(t, refuse(api.CodeTimeout))
	if _, err := newClient(t, s.URL).Stop(t.Context(), "a"); code(err) != api.CodeTimeout {
		t.Errorf("%v", err)
	}
}

// TestSubmittedOnce: a submission of which nobody knows what came is sent again under its name.
func TestSubmittedOnce(t *testing.T) {
	s := newScript(t, hangUp, refuse(api.CodeTimeout), say(api.Submitted{Job: "a", Version: 1}))
	done, err := newClient(t, s.URL).Submit(t.Context(), api.JobSpec{Name: "a"}, false)
	if err != nil || done.Version != 1 {
		t.Fatal(done, err)
	}
	if !strings.Contains(s.seen[0], "request=") || s.seen[0] != s.seen[1] || s.seen[0] != s.seen[2] {
		t.Errorf("%s", s.seen)
	}
}

func TestUploadBeginsAgain(t *testing.T) {
	s := newScript(t, hangUp, say(api.ArtifactInfo{Size: 7}))
	opened := 0
	_, err := newClient(t, s.URL).Upload(t.Context(), "sha256:0", 7, func() (io.ReadCloser, error) {
		opened++
		return io.NopCloser(strings.NewReader("program")), nil
	})
	if err != nil || opened != 2 || !strings.HasSuffix(s.seen[1], " program") {
		t.Fatal(err, opened, s.seen)
	}
}

func TestLeaderElsewhere(t *testing.T) {
	leader := newScript(t, say(api.Submitted{Job: "a", Version: 2}))
	s := newScript(t, sendTo(leader.URL))
	r, err := newClient(t, s.URL).Submit(t.Context(), api.JobSpec{Name: "a"}, true)
	if err != nil || r.Version != 2 {
		t.Fatal(r, err)
	}
	if !strings.HasPrefix(leader.seen[0], `POST /v1/jobs?dry_run=true Bearer weir_x {"name":"a"`) {
		t.Errorf("%q", leader.seen)
	}
	// The token goes to no other host in the clear.
	s = newScript(t, sendTo("http://192.0.2.1:1"))
	if _, err := newClient(t, s.URL).Submit(t.Context(), api.JobSpec{Name: "a"}, true); err == nil || !strings.Contains(err.Error(), "a token is never sent") {
		t.Errorf("%v", err)
	}
	if _, err := New(Config{Addresses: []string{"http://192.0.2.1:1"}, Token: "x"}); err == nil {
		t.Error("a token over plain HTTP")
	}
	// Servers that send each other around.
	var one, two *script
	one = newScript(t, slices.Repeat([]http.HandlerFunc{func(w http.ResponseWriter, r *http.Request) { sendTo(two.URL)(w, r) }}, 18)...)
	two = newScript(t, slices.Repeat([]http.HandlerFunc{func(w http.ResponseWriter, r *http.Request) { sendTo(one.URL)(w, r) }}, 18)...)
	if _, err := newClient(t, one.URL).Nodes(t.Context(), Page{}, Wait{}); code(err) != api.CodeNoLeader {
		t.Errorf("%v", err)
	}
}

// A program is sent to the leader only, however large it is.
func TestUploadToTheLeader(t *testing.T) {
	program := strings.Repeat("x", 8<<20)
	leader := newScript(t, say(api.ArtifactInfo{Size: int64(len(program))}))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { sendTo(leader.URL)(w, r) }))
	defer server.Close()
	sent := 0
	info, err := newClient(t, server.URL).Upload(t.Context(), "sha256:0", int64(len(program)), func() (io.ReadCloser, error) {
		sent++
		return io.NopCloser(strings.NewReader(program)), nil
	})
	if err != nil || info.Size != int64(len(program)) || sent != 2 {
		t.Fatal(err, info, sent)
	}
}

func TestStream(t *testing.T) {
	s := newScript(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"seq":4,"kind":"failed"}`, "\n\n", `{"seq":5}`, "\n", `{"error":{"code":"timeout","message":"late"}}`, "\n")
	})
	var seqs []uint64
	err := newClient(t, s.URL).FollowEvents(t.Context(), "a", 3, func(e api.JobEvent) error {
		seqs = append(seqs, e.Seq)
		return nil
	})
	if code(err) != api.CodeTimeout || !slices.Equal(seqs, []uint64{4, 5}) {
		t.Errorf("%v %v", err, seqs)
	}
}

func TestOthersAnswers(t *testing.T) {
	for _, answer := range []http.HandlerFunc{
		func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "<html>", http.StatusBadGateway) },
		func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") },
	} {
		s := newScript(t, answer)
		if _, err := newClient(t, s.URL).Leader(t.Context()); err == nil {
			t.Error("taken")
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	if _, err := newClient(t, nobody()).Leader(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
	for _, a := range []string{"", "host:1", "ftp://x", "http://x/path", "http://me:pw@x"} {
		if _, err := New(Config{Addresses: []string{a}}); err == nil {
			t.Errorf("%q is an address", a)
		}
	}
}

func TestRetriesAreReported(t *testing.T) {
	s := newScript(t, refuse(api.CodeNoLeader), refuse(api.CodeUnavailable), say(api.Done{}))
	c := newClient(t, s.URL)
	var reported []api.ErrorCode
	c.config.Retrying = func(err error, _ time.Duration) { reported = append(reported, code(err)) }
	if _, err := c.StreamStatus(t.Context()); err != nil || !slices.Equal(reported, []api.ErrorCode{api.CodeNoLeader, api.CodeUnavailable}) {
		t.Errorf("the client has reported %v, and returned %v", reported, err)
	}
}

// Escapes would make markup six times as large, and a request has a size limit.
func TestMarkupIsNotEscaped(t *testing.T) {
	var r request
	if err := r.setJSON("<&>"); err != nil || r.size != 5 {
		t.Errorf("the body has %d bytes (%v)", r.size, err)
	}
}
