package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/replicate"
	"github.com/weirflow/weir/table"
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

// TestCredentialsOfConfiguration has a catalog that vends credentials only in its configuration, and lets them expire.
func TestCredentialsOfConfiguration(t *testing.T) {
	for _, layer := range []string{"defaults", "overrides"} {
		c, clouds := vending(t, "s3", warehouses["s3"])
		vend := c.vend
		c.vend = nil
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/config" {
				c.ServeHTTP(w, r)
				return
			}
			config := vend()
			config["prefix"] = "main/w"
			_ = json.NewEncoder(w).Encode(jsonObject{layer: config}) // The client reports a truncated response.
		}))
		defer s.Close()
		catalog := REST(s.URL, Warehouse(t.TempDir()))
		j := &sinktest.Job[ride]{Name: "job"}
		defer j.Stop()
		no(t, j.Start(t.Context(), Sink[ride]("a.b.rides", catalog)))
		for n := range 2 {
			write(t, j, n, n+1, 1)
			clouds.Expire()
		}
		wantRides(t, "a.b.rides", catalog, 2)
	}
}

// TestReplicaNames inspects a replication, which sends no request to its target.
func TestReplicaNames(t *testing.T) {
	for warehouse, want := range map[string]string{
		"arn:aws:s3tables:eu-west-1:1:bucket/b": "a_b.x_user", "1:s3tablescatalog/b": "a_b.x_user", "other": "a-b._User",
	} {
		from := &replica.Source{All: "*.*", Inspect: func(_ context.Context, tracker *replica.Tracker) error {
			_, err := tracker.Define(&replica.Definition{Name: replica.Name{Schema: "a-b", Table: "_User"},
				Columns: []replica.Column{{ID: 1, Name: "v", Type: table.Text.Of()}}})
			return err
		}}
		to := Replica(map[string]string{"uri": newFakeCatalog(t, "").URL, "warehouse": warehouse})
		lines, err := replicate.Tables(from, to).Inspect(t.Context())
		if err != nil || !strings.Contains(fmt.Sprint(lines), " to "+want+",") {
			t.Errorf("%s: got %q, %v; want the name %s", warehouse, lines, err, want)
		}
	}
}
