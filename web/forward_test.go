package web_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
	"github.com/weirflow/weir/web/webtest"
)

type frozenLeader struct{}

func (frozenLeader) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, context.Cause(r.Context())
}

func TestForwardedReadLeavesReplacedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(o *web.Options) { o.Forward = frozenLeader{} })
		b.cluster.Update(func(s *webtest.State, _ uint64) { s.Self = api.LeaderInfo{ID: "n2", HTTP: "http://n2"} })
		time.AfterFunc(2500*time.Millisecond, func() { b.cluster.Update(func(s *webtest.State, _ uint64) { s.Self.ID = "n3" }) })
		started := time.Now()
		w := b.ask(token.Read, "GET", "/v1/jobs", "")
		if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "another server") || time.Since(started) != 3*time.Second {
			t.Errorf("after %s: %d %s", time.Since(started), w.Code, w.Body)
		}
	})
}
