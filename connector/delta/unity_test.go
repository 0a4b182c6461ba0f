package delta

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/weirflow/weir/checkpoint/store/cloud"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/lake/laketest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

const rides = "main.city.rides"

type record = map[string]any

// unity implements the requests of Unity Catalog's API for one table, and the token endpoint of Databricks.
type unity struct {
	t      *testing.T
	url    string
	clouds *storetest.Clouds

	mu       sync.Mutex
	table    record // nil if it is dropped
	ids      int
	token    string
	readOnly bool // the principal lacks MODIFY
}

func newUnity(t *testing.T) *unity {
	u := &unity{t: t, clouds: storetest.NewClouds(t), token: "personal"}
	s := httptest.NewServer(u)
	t.Cleanup(s.Close)
	u.url = s.URL
	return u
}

func (u *unity) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	u.mu.Lock()
	defer u.mu.Unlock()
	status, body := u.respond(r)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // The client reports a truncated response.
}

func (u *unity) respond(r *http.Request) (int, record) {
	var request struct {
		ID        string `json:"table_id"`
		Operation string `json:"operation"`
	}
	switch route := r.Method + " " + r.URL.Path; {
	case route == "POST /oidc/v1/token" && r.FormValue("client_secret") == "secret" && r.FormValue("scope") == "all-apis":
		u.token += "+"
		return http.StatusOK, record{"access_token": u.token, "expires_in": 3600}
	case r.Header.Get("Authorization") != "Bearer "+u.token:
		return http.StatusUnauthorized, record{"error_code": "UNAUTHENTICATED", "message": "Invalid access token."}
	case route == "GET /api/2.1/unity-catalog/tables/"+rides && u.table != nil:
		return http.StatusOK, u.table
	case route != "POST /api/2.1/unity-catalog/temporary-table-credentials", json.NewDecoder(r.Body).Decode(&request) != nil,
		request.ID != u.table["table_id"], request.Operation != "READ" && request.Operation != "READ_WRITE":
		return http.StatusNotFound, record{"error_code": "TABLE_NOT_FOUND", "message": "Table not found."}
	case u.readOnly && request.Operation != "READ":
		return http.StatusForbidden, record{"error_code": "PERMISSION_DENIED", "message": "Access denied."}
	}
	scheme, _, _ := strings.Cut(lake.Path(u.table["storage_location"].(string)), "://")
	g := u.clouds.Issue(scheme, request.Operation == "READ_WRITE")
	vended := record{"expiration_time": g.Until.UnixMilli()}
	switch scheme {
	case "s3":
		vended["aws_temp_credentials"] = record{"access_key_id": g.Key, "secret_access_key": g.Secret, "session_token": g.Token}
	case "azblob":
		vended["azure_user_delegation_sas"] = record{"sas_token": g.Token}
	case "gs":
		vended["gcp_oauth_token"] = record{"oauth_token": g.Token}
	}
	return http.StatusOK, vended
}

func (u *unity) change(do func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	do()
}

// register gives the name to a location, with a new id.
func (u *unity) register(location string) {
	u.change(func() {
		u.ids++
		u.table = record{"table_id": fmt.Sprint(u.ids), "table_type": "EXTERNAL", "data_source_format": "DELTA", "storage_location": location}
	})
}

// create writes the log of an empty table, and registers it.
func (u *unity) create(location string) {
	ctx, root := u.t.Context(), lake.Path(location)
	if scheme, _, isURL := strings.Cut(root, "://"); isURL {
		lease := object.NewLease(root, nil)
		lease.Set(u.clouds.Issue(scheme, true))
		ctx = object.WithLease(ctx, lease)
	}
	l, err := open(ctx, root+lake.S3{Endpoint: u.clouds.S3.URL}.Query(location))
	no(u.t, err)
	_, err = l.put(ctx, noPosition, Sink[ride](root).(*sink[ride]).w.createTable())
	no(u.t, errors.Join(err, l.Close()))
	u.register(location)
}

func (u *unity) catalog(opts ...UnityOption) *Catalog {
	return Unity(u.url, append([]UnityOption{Token("personal"), S3Endpoint(u.clouds.S3.URL), S3Region("eu-central-1")}, opts...)...)
}

func wantStop(t *testing.T, err error, phrase string) {
	t.Helper()
	if err == nil || flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), phrase) {
		t.Fatalf("got %v, want a permanent failure with %q", err, phrase)
	}
}

func resumed[T any](t *testing.T, src operator.Source[T], from operator.Enumerator) operator.Enumerator {
	e, err := src.Enumerator()
	no(t, err)
	t.Cleanup(func() { no(t, e.Close()) })
	if from != nil {
		state, err := from.Snapshot()
		no(t, err)
		no(t, e.Restore(state))
	}
	return e
}

// TestUnity lets the credentials expire while writers, the committer, the enumerator and a reader hold them.
func TestUnity(t *testing.T) {
	for _, location := range []string{"s3://lake/rides", "abfss://lake@account.dfs.core.windows.net/rides", "gs://lake/rides/", "file://" + t.TempDir()} {
		t.Run(location[:2], func(t *testing.T) {
			u := newUnity(t)
			u.create(location)
			catalog := u.catalog(Login("", "principal", "secret"))
			src := Source[ride](rides, From(catalog), Follow(time.Second))
			r, err := src.Reader(&operator.ReaderContext{Context: t.Context(), Parallelism: 1, Wake: func() {}, Now: func() flow.Time { return 0 }, Log: quiet})
			no(t, err)
			defer r.Close()
			j := &sinktest.Job[ride]{Name: "job", Subtasks: 2}
			defer j.Stop()
			var e operator.Enumerator
			for n := range 11 { // The last but one writes a Delta checkpoint.
				if n%4 == 0 {
					no(t, j.Start(t.Context(), Sink[ride](rides, Into(catalog))))
					e = resumed(t, src, e)
				}
				u.change(func() { u.token = fmt.Sprint("revoked", n) })
				u.clouds.Expire()
				write(t, j, n, n+1, 1)
				d, err := e.Discover(t.Context())
				if err != nil || len(d.Splits) != 1 {
					t.Fatalf("poll %d finds %d splits: %v", n, len(d.Splits), err)
				}
				no(t, r.Add(d.Splits[0]))
				var got []ride
				for status := (operator.Status{}); !status.Wait; {
					var into operator.Records[ride]
					status, err = r.Read(&into, 100)
					no(t, err)
					got = append(got, into.Values...)
				}
				if len(got) != 1 || got[0].N != int64(n) {
					t.Fatalf("poll %d reads %v", n, numbers(got))
				}
			}
			if got, err := read(t, Source[ride](rides, From(catalog))); err != nil || !slices.Equal(numbers(got), upTo(11)) {
				t.Errorf("the table has %v: %v", numbers(got), err)
			}
		})
	}
}

// TestUnityNameChanges changes the meaning of the name while a job is running, and while it is stopped.
func TestUnityNameChanges(t *testing.T) {
	for _, c := range []struct {
		name, says string
		do         func(u *unity, location string)
	}{
		{"registered again", "", (*unity).register},
		{"dropped", "dropped or renamed", func(u *unity, _ string) { u.change(func() { u.table = nil }) }},
		{"another location", "now refers to the table in", func(u *unity, _ string) { u.create(u.t.TempDir()) }},
		{"recreated in place", "dropped and recreated", func(u *unity, location string) { newOwner(u.t, location).drop(); u.create(location) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			u, location := newUnity(t), t.TempDir()
			u.create(location)
			sink, src := Sink[ride](rides, Into(u.catalog())), Source[ride](rides, From(u.catalog()), Follow(time.Second))
			running, stopped := &sinktest.Job[ride]{Name: "running"}, &sinktest.Job[ride]{Name: "stopped"}
			for _, j := range []*sinktest.Job[ride]{running, stopped} {
				defer j.Stop()
				no(t, j.Start(t.Context(), sink))
				write(t, j, 0, 2, 1)
			}
			follower := resumed(t, src, nil)
			_, err := follower.Discover(t.Context())
			no(t, err)
			c.do(u, location)
			no(t, running.Write(rideOf(2)))
			errs := make([]error, 4)
			_, errs[0] = resumed(t, src, resumed(t, src, follower)).Discover(t.Context())
			_, errs[1] = follower.Discover(t.Context())
			_, errs[2] = running.End(t.Context())
			errs[3] = stopped.Start(t.Context(), sink)
			for _, err := range errs {
				if c.says == "" {
					no(t, err)
				} else {
					wantStop(t, err, c.says)
				}
			}
		})
	}
}

func TestUnityRejects(t *testing.T) {
	u := newUnity(t)
	set := func(key string, value any) func() { return func() { u.table[key] = value } }
	for _, c := range []struct {
		do          func()
		read, write string
	}{
		{set("table_type", "MANAGED"), "", "managed table"},
		{func() { u.readOnly = true }, "", "MODIFY"},
		{set("table_type", "VIEW"), `table type "VIEW"`, ""},
		{set("data_source_format", "CSV"), `format "CSV"`, ""},
		{set("row_filter", record{"function_name": "f"}), "row filter", ""},
		{set("columns", []record{{"name": "tip", "mask": record{}}}), `mask on the column "tip"`, ""},
		{set("properties", record{"delta.feature.catalogManaged": "supported"}), "catalog-managed commits (catalogManaged)", ""},
		{func() {
			newOwner(t, u.table["storage_location"].(string)).commit(`{"protocol":{"minReaderVersion":3,"minWriterVersion":7,` +
				`"readerFeatures":["catalogOwned-preview"],"writerFeatures":["catalogOwned-preview"]}}`)
		}, "catalog-managed commits (catalogOwned-preview)", ""},
		{set("storage_location", "r2://lake/rides"), "vends no AWS keys", ""},
		{set("storage_location", "rides"), "no valid storage location", ""},
		{set("storage_location", t.TempDir()), "there is no Delta table", ""},
		{func() { u.table = nil }, "there is no Delta table named " + rides, ""},
		{func() { u.token = "another" }, "the token is missing, wrong or has expired", ""},
		{func() { confine.Set(&confine.Policy{}) }, "access denied", ""},
		{func() {
			set("storage_location", "gs://lake/closed")()
			confine.Set(&confine.Policy{Allow: []string{"gs://lake/open"}})
		}, "access denied", ""},
	} {
		u.create(t.TempDir())
		u.change(func() { u.token, u.readOnly = "personal", false; c.do() })
		_, readErr := resumed(t, Source[ride](rides, From(u.catalog())), nil).Discover(t.Context())
		j := &sinktest.Job[ride]{Name: "job"}
		writeErr := j.Start(t.Context(), Sink[ride](rides, Into(u.catalog())))
		j.Stop()
		confine.Set(nil)
		wantStop(t, writeErr, c.read+c.write)
		if c.read == "" {
			no(t, readErr)
		} else {
			wantStop(t, readErr, c.read)
		}
	}
}

func TestUnityInSQL(t *testing.T) {
	u := newUnity(t)
	u.create("s3://lake/rides")
	options := map[string]string{"catalog": u.url + "/api/2.1/unity-catalog/", "table": rides, "credential": "principal:secret",
		"header.X-Team": "data", "s3.endpoint": u.clouds.S3.URL, "s3.region": "eu-central-1"}
	d := connector.Define("t", table.Schema{Columns: []table.Column{{Name: "n", Type: table.Int64.Of(), Optional: true}}}, options)
	sink, err := Driver().Append(d)
	no(t, errors.Join(err, d.Unknown()))
	j := &sinktest.Job[connector.Row]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), sink))
	no(t, j.Write(connector.Row{{Integer: 7}}))
	_, err = j.End(t.Context())
	no(t, err)

	d = connector.Define("t", table.Schema{}, options)
	opened, err := Driver().Open(t.Context(), d)
	no(t, errors.Join(err, d.Unknown()))
	src := opened.Scan([]string{"n"})
	if chunks, err := readAll(t, src); err != nil || len(chunks) != 1 || chunks[0].Columns[0].Integers[0] != 7 {
		t.Errorf("the scan returns %v: %v", chunks, err)
	}
	for _, attrs := range []string{fmt.Sprint(src.Info().Attrs), fmt.Sprint(sink.Info().Attrs)} {
		if !strings.Contains(attrs, "table "+rides) || !strings.Contains(attrs, u.url) || strings.Contains(attrs, "path") {
			t.Errorf("the attributes are %s", attrs)
		}
	}
	wantError(t, AlterTable(t.Context(), d, laketest.Changes("truncate", "add x int")), "its catalog would keep the old columns")
	no(t, TruncateTable(t.Context(), d))
	if chunks, err := readAll(t, src); err != nil || len(chunks) != 0 {
		t.Errorf("after TruncateTable, the scan returns %v: %v", chunks, err)
	}
	options["table"] = "city.rides"
	if _, err := Driver().Open(t.Context(), connector.Define("t", table.Schema{}, options)); err == nil || !strings.Contains(err.Error(), "catalog.schema.table") {
		t.Errorf("a name with two parts: %v", err)
	}
}
