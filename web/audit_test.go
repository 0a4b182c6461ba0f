package web_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
)

// TestAuditLines: whoever asks decides on no line's length, for a log with one that is too long
// can't be read.
func TestAuditLines(t *testing.T) {
	const most = 16 << 10
	long := strings.Repeat("\x01", 60_000)
	b := newBench(t, func(o *web.Options) { o.MaxBody = 1 << 20 })
	b.ask(token.Submit, "POST", "/v1/jobs", `{"name":"`+strings.Repeat("x", 200_000)+`","parallelism":1}`)
	b.ask(token.Submit, "POST", "/v1/jobs/"+long+"/stop", "")
	b.ask(token.Read, "POST", "/v1/jobs/"+long+"/stop", "")
	r, err := http.NewRequest(http.MethodPost, "/v1/jobs/a/stop", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+b.tokens[token.Submit])
	r.Header.Set("Weir-Forwarded-For", long)
	b.ServeHTTP(httptest.NewRecorder(), r)
	lines := strings.Split(strings.TrimSpace(b.audit.String()), "\n")
	if len(lines) != 4 {
		t.Fatalf("%d lines", len(lines))
	}
	for _, l := range lines {
		if len(l) > most {
			t.Errorf("a line of %d bytes: %.300s", len(l), l)
		}
	}
}

// lockedBuffer holds an audit log, which the server also writes from timers while a test reads it.
type lockedBuffer struct {
	mu  sync.Mutex
	buf strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
