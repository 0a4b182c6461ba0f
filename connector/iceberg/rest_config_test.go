package iceberg

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
)

func TestConfigurationPrecedence(t *testing.T) {
	for _, c := range []struct{ defaults, option, overrides, table, want string }{
		{"a", "", "", "", "a"}, {"a", "b", "", "", "b"}, {"a", "b", "c", "", "c"}, {"a", "b", "c", "d", "d"},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(configuration{ // The client reports a truncated response.
				Defaults:  map[string]string{"s3.endpoint": c.defaults, "s3.region": c.defaults},
				Overrides: map[string]string{"s3.endpoint": c.overrides, "client.region": c.overrides}})
		}))
		defer s.Close()
		in, err := named("a.t", REST(s.URL, Warehouse(t.TempDir()), S3Endpoint(c.option), S3Region(c.option)).c)
		no(t, err)
		no(t, in.(*restTable).configure(t.Context()))
		got := in.(*restTable).query("s3://lake/t", map[string]string{"s3.endpoint": c.table, "s3.region": c.table})
		if got != "?endpoint="+c.want+"&region="+c.want {
			t.Errorf("%+v: the bucket has the parameters %s", c, got)
		}
	}
}

func TestTablesShareLoginAndConnections(t *testing.T) {
	c := newFakeCatalog(t, t.TempDir())
	requests := map[string]int{}
	connections := map[string]bool{}
	c.refuse = func(r *http.Request) int {
		requests[r.URL.Path]++
		connections[r.RemoteAddr] = true
		return 0
	}
	options := map[string]string{"catalog": c.URL, "warehouse": "w", "credential": "me:secret", "scope": "all", "header.X-Test": c.bucket}
	for i := range 8 {
		startJob(t, define(options, "n long", "table", fmt.Sprint("a.b.t", i))).commit("1")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if requests["/v1/oauth/tokens"] != 1 || requests["/v1/config"] != 1 || len(connections) > 4 {
		t.Errorf("8 tables took %d connections for the requests %v", len(connections), requests)
	}
}

func TestTableToken(t *testing.T) {
	c := newFakeCatalog(t, t.TempDir())
	catalog := REST(c.URL, Warehouse("w"), Token("of-catalog"))
	c.config["token"] = "expired"
	c.refuse = func(r *http.Request) int {
		want := "of-catalog"
		if r.Method == http.MethodPost && c.tables["rides"] != nil {
			want = "renewed"
			c.config["token"] = want
		}
		if r.Header.Get("Authorization") != "Bearer "+want {
			return http.StatusUnauthorized
		}
		return 0
	}
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[ride]("a.b.rides", catalog)))
	write(t, j, 0, 2, 1)
	wantRides(t, "a.b.rides", catalog, 2)
}

func TestServerSidePlanningIsRejected(t *testing.T) {
	c := newFakeCatalog(t, t.TempDir())
	c.config["scan-planning-mode"] = "server"
	options := map[string]string{"catalog": c.URL, "warehouse": "w", "table": "a.b.t"}
	startJob(t, define(options, "n long")).commit("1")
	_, err := selectAll(t, define(options, ""))
	wantStop(t, err, "scan-planning-mode")
}
