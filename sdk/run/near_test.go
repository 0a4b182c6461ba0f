package run

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/obs"
)

// TestNear: everybody may have a job's figures; its records and state are for programs of its own host.
func TestNear(t *testing.T) {
	mux := http.NewServeMux()
	showJob(mux, "j", &graph.Plan{Graph: &graph.Graph{}}, execution.NewLook("j", &graph.Plan{Graph: &graph.Graph{}}, &obs.Registry{}))
	answerState(mux, "j", &askedJob{})
	for _, from := range []struct {
		address, host string
		near          bool
	}{{"127.0.0.1:1", "localhost:80", true}, {"127.0.0.1:1", ":80", true}, {"[::1]:1", "0.0.0.0:80", true}, {"192.0.2.1:1", "192.0.2.2:80", false}, {"127.0.0.1:1", "rebound.example", false}} {
		ask := func(path string) *httptest.ResponseRecorder {
			r := httptest.NewRequest(http.MethodGet, "/v1/"+path, nil)
			r.RemoteAddr, r.Host = from.address, from.host
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, r)
			return w
		}
		for _, path := range []string{"jobs/j/sample?edge=none", "jobs/j/state/scan?limit=x"} {
			if w := ask(path); (w.Code != http.StatusForbidden) != from.near {
				t.Errorf("%+v: %s: %d %s", from, path, w.Code, w.Body)
			}
		}
		if w := ask("caller"); strings.Contains(w.Body.String(), `"data"`) != from.near {
			t.Errorf("%+v: %s", from, w.Body)
		}
	}
}
