package iceberg

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
)

// fakeCatalog speaks as much of the REST protocol as the package needs. Its tables are in a bucket.
type fakeCatalog struct {
	*httptest.Server
	t      *testing.T
	bucket string // s3://lake
	config map[string]string
	token  string
	// vend returns the storage credentials of a table that is loaded. It may be nil.
	vend func() map[string]string

	mu     sync.Mutex
	tables map[string]*metadata
	// lose says of a request, by its number from 1, whether the connection is cut when it was done.
	lose func(n int) bool
	seen int
	// twice has a proxy in front send each request twice, and give the second answer.
	twice bool
	// refuse gives the status of a request that is not done, 0 for the others.
	refuse func(r *http.Request) int
	// retryAfter is the header of those responses.
	retryAfter string
}

func newFakeCatalog(t *testing.T, bucket string) *fakeCatalog {
	c := &fakeCatalog{t: t, bucket: bucket, tables: map[string]*metadata{}, config: map[string]string{}}
	c.Server = httptest.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

func (c *fakeCatalog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen++
	if c.refuse != nil {
		if status := c.refuse(r); status != 0 {
			w.Header().Set("Retry-After", c.retryAfter)
			w.WriteHeader(status)
			return
		}
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		c.t.Error(err)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	if c.twice {
		c.answer(r)
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	status, answer := c.answer(r)
	if c.lose != nil && c.lose(c.seen) {
		panic(http.ErrAbortHandler) // How a handler cuts the connection.
	}
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(answer); err != nil {
		c.t.Error(err)
	}
}

func (c *fakeCatalog) answer(r *http.Request) (int, any) {
	type object = map[string]any
	refuse := func(status int, kind, text string) (int, any) {
		return status, object{"error": object{"code": status, "type": kind, "message": text}}
	}
	if r.URL.Path == "/v1/oauth/tokens" {
		if r.FormValue("client_id") != "me" || r.FormValue("client_secret") != "secret" || r.FormValue("scope") != "all" {
			return http.StatusBadRequest, object{"error": "invalid_client", "error_description": "who is that?"}
		}
		c.token = fmt.Sprint("token ", c.seen)
		return http.StatusOK, object{"access_token": c.token, "expires_in": 3600, "token_type": "bearer"}
	}
	if c.token != "" && r.Header.Get("Authorization") != "Bearer "+c.token {
		return refuse(http.StatusUnauthorized, "NotAuthorizedException", "Not authorized")
	}
	path := strings.TrimPrefix(r.URL.Path, "/v1/")
	if path == "config" {
		return http.StatusOK, object{"defaults": object{}, "overrides": object{"prefix": "main/" + r.URL.Query().Get("warehouse")}}
	}
	name, ok := strings.CutPrefix(path, "main/w/namespaces/a\x1fb/tables")
	name = strings.Trim(name, "/")
	table := func(m *metadata) (int, any) {
		result := object{"metadata-location": fmt.Sprintf("%s/metadata/%d.json", m.Location, m.LastSequence), "metadata": m, "config": c.config}
		if c.vend != nil && r.Method == http.MethodGet {
			result["storage-credentials"] = []object{{"prefix": m.Location + "/", "config": c.vend()},
				{"prefix": m.Location + "-other", "config": object{"gcs.oauth2.token": "other"}}}
		}
		return http.StatusOK, result
	}
	var body struct {
		Name         string            `json:"name"`
		Location     string            `json:"location"`
		Schema       schema            `json:"schema"`
		Spec         spec              `json:"partition-spec"`
		Properties   map[string]string `json:"properties"`
		Requirements []struct {
			Type     string `json:"type"`
			Snapshot *int64 `json:"snapshot-id"`
		} `json:"requirements"`
		Updates []struct {
			Action   string            `json:"action"`
			Schema   *schema           `json:"schema"`
			Snapshot *snapshot         `json:"snapshot"`
			Set      map[string]string `json:"updates"`
			Expired  []int64           `json:"snapshot-ids"`
		} `json:"updates"`
	}
	if r.Method == http.MethodPost {
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			return refuse(http.StatusBadRequest, "BadRequestException", err.Error())
		}
	}
	m := c.tables[name]
	switch {
	case !ok:
		return refuse(http.StatusNotFound, "NoSuchNamespaceException", "there is no "+path)
	case name == "" && c.tables[body.Name] != nil:
		return refuse(http.StatusConflict, "AlreadyExistsException", "it is there")
	case name == "":
		m = (&writing{}).begin()
		m.Location, m.Schemas, m.Specs, m.Properties, m.LastColumn = c.bucket+"/"+body.Name, []schema{body.Schema}, []spec{body.Spec}, body.Properties, body.Schema.last()
		m.Location = cmp.Or(body.Location, m.Location)
		c.tables[body.Name] = m
		return table(m)
	case m == nil:
		return refuse(http.StatusNotFound, "NoSuchTableException", "there is no "+name)
	case r.Method == http.MethodGet:
		return table(m)
	}
	for _, must := range body.Requirements {
		if must.Type == "assert-ref-snapshot-id" && (must.Snapshot == nil) != (m.CurrentSnapshot == nil) || must.Snapshot != nil && *must.Snapshot != *m.CurrentSnapshot {
			return refuse(http.StatusConflict, "CommitFailedException", "branch main has changed")
		}
	}
	do := &change{}
	for _, u := range body.Updates {
		switch u.Action {
		case "add-schema":
			do.schema = u.Schema
		case "add-snapshot":
			do.snapshot = u.Snapshot
		case "set-properties":
			do.set = u.Set
		case "remove-snapshots":
			do.expired = u.Expired
		}
	}
	if do.snapshot != nil && do.snapshot.Sequence <= m.LastSequence {
		return refuse(http.StatusBadRequest, "ValidationException", "Cannot add snapshot with an older sequence number")
	}
	c.tables[name] = m.changed(do, time.Now())
	return table(c.tables[name])
}

// inBucket is a catalog whose tables are in a bucket that only those may read and write who have its credentials.
func inBucket(t *testing.T) *fakeCatalog {
	s := storetest.NewS3()
	t.Cleanup(s.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_CONFIG_FILE", "/dev/null")
	s.Refuse(func(r *http.Request) int {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=vended") || r.Header.Get("X-Amz-Security-Token") != "session" {
			return http.StatusForbidden
		}
		return 0
	})
	c := newFakeCatalog(t, "s3://lake")
	c.config = map[string]string{"s3.access-key-id": "vended", "s3.secret-access-key": "secret", "s3.session-token": "session", "s3.endpoint": s.URL, "client.region": "eu-central-1"}
	return c
}

func TestREST(t *testing.T) {
	c := inBucket(t)
	c.token = "right"
	catalog := REST(c.URL, Warehouse("w"), Token("right"))
	jobs := []*sinktest.Job[ride]{{Name: "a", Subtasks: 2}, {Name: "b"}}
	for _, j := range jobs {
		no(t, j.Start(t.Context(), Sink[ride]("a.b.rides", catalog, PartitionBy(Identity("city")))))
	}
	for i := range 10 {
		write(t, jobs[i%2], 2*i, 2*i+2, 2)
	}
	for _, j := range jobs {
		j.Stop()
	}
	got, err := read(t, Source[ride]("a.b.rides", catalog))
	if err != nil || !slices.Equal(numbers(got), upTo(20)) {
		t.Errorf("%v: %v", numbers(got), err)
	}
	if _, err := read(t, Source[ride]("a.b.none", catalog)); !errors.Is(err, ErrNoTable) {
		t.Errorf("a table that is not there: %v", err)
	}
	_, err = read(t, Source[ride]("a.b.rides", REST(c.URL, Warehouse("w"), Token("old"))))
	if err == nil || !strings.Contains(err.Error(), "expired") || strings.Contains(err.Error(), "old") || flow.FailureOf(err).Retryable {
		t.Errorf("a token that has expired: %v", err)
	}
}

// TestLogin has the catalog hand out tokens, one of which is no more good before its time.
func TestLogin(t *testing.T) {
	c := inBucket(t)
	c.token = "none"
	catalog := REST(c.URL, Warehouse("w"), Login("", "me", "secret", "all"))
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride]("a.b.rides", catalog)))
	write(t, j, 0, 2, 1)
	j.Stop()
	c.mu.Lock()
	c.token = "another"
	c.mu.Unlock()
	if got, err := read(t, Source[ride]("a.b.rides", catalog)); err != nil || len(got) != 2 {
		t.Errorf("a token was taken back: %v: %v", numbers(got), err)
	}
	_, err := read(t, Source[ride]("a.b.rides", REST(c.URL, Warehouse("w"), Login(c.URL+"/v1/oauth/tokens", "me", "wrong", "all"))))
	if err == nil || !strings.Contains(err.Error(), "who is that?") || strings.Contains(err.Error(), "wrong") || flow.FailureOf(err).Retryable {
		t.Errorf("a wrong secret: %v", err)
	}
}

// TestRESTTwice: a commit is done, and the answer says that it is in conflict, with itself. Its files are the table's.
func TestRESTTwice(t *testing.T) {
	c := inBucket(t)
	c.twice = true
	catalog := REST(c.URL, Warehouse("w"))
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride]("a.b.rides", catalog, MergeFiles(2))))
	defer j.Stop()
	write(t, j, 0, 5, 1)
	if got, err := read(t, Source[ride]("a.b.rides", catalog)); err != nil || !slices.Equal(numbers(got), upTo(5)) {
		t.Errorf("%v: %v", numbers(got), err)
	}
}

// TestRESTBusy has a catalog that is not there when the table is made, and another branch that gets a snapshot between two epochs.
func TestRESTBusy(t *testing.T) {
	c := inBucket(t)
	catalog := REST(c.URL, Warehouse("w"))
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	c.refuse = func(r *http.Request) int {
		if r.Method == http.MethodPost {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	if err := j.Start(t.Context(), Sink[ride]("a.b.rides", catalog)); err == nil || errors.Is(err, ErrNoTable) || !flow.FailureOf(err).Retryable {
		t.Errorf("it could not be made: %v", err)
	}
	c.refuse = nil
	no(t, j.Start(t.Context(), Sink[ride]("a.b.rides", catalog)))
	write(t, j, 0, 1, 1)
	c.mu.Lock()
	c.tables["rides"].LastSequence += 3
	c.mu.Unlock()
	write(t, j, 1, 2, 1)
	if got, err := read(t, Source[ride]("a.b.rides", catalog)); err != nil || !slices.Equal(numbers(got), upTo(2)) {
		t.Errorf("%v: %v", numbers(got), err)
	}
}

// TestRESTSurvive ends a job anywhere, and cuts off answers.
func TestRESTSurvive(t *testing.T) {
	c := inBucket(t)
	catalog := REST(c.URL, Warehouse("w"))
	c.lose = func(n int) bool { return n%7 == 3 }
	sinktest.Survive(t, Sink[ride]("a.b.rides", catalog), 3, rideOf, counted(t, Source[ride]("a.b.rides", catalog), func() int64 {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.tables["rides"].LastSequence
	}))
}
