package iceberg

import (
	"bytes"
	"encoding/json"
	"errors"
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
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/flow"
)

// awsCatalog puts the signatures, paths and demands of AWS Glue or Amazon S3 Tables in front of a fakeCatalog.
type awsCatalog struct {
	url, service, warehouse, prefix string
	inner                           *fakeCatalog
	s3                              *storetest.S3

	mu        sync.Mutex
	key       string // the only valid access key id
	namespace string // its location
	headers   http.Header
}

func newAWSCatalog(t *testing.T, service string) *awsCatalog {
	c := &awsCatalog{service: service, s3: storetest.NewS3(), inner: newFakeCatalog(t, "s3://lake"),
		warehouse: "123456789012:sales/eu", prefix: "catalogs/123456789012:sales:eu"}
	if service == "s3tables" {
		c.inner.bucket, c.warehouse = "s3://4f1c--table-s3", "arn:aws:s3tables:eu-central-1:123456789012:bucket/lake"
		c.prefix = "arn%3Aaws%3As3tables%3Aeu-central-1%3A123456789012%3Abucket%2Flake"
	}
	c.inner.config["s3.endpoint"] = c.s3.URL
	c.rotate(t, "first")
	c.s3.Refuse(c.refuseObject)
	s := httptest.NewServer(c)
	c.url = s.URL + "/iceberg"
	t.Cleanup(s.Close)
	t.Cleanup(c.s3.Close)
	return c
}

// rotate replaces the valid credentials, and sets them in the environment.
func (c *awsCatalog) rotate(t *testing.T, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.key = key
	t.Setenv("AWS_ACCESS_KEY_ID", key)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret-of-"+key)
	t.Setenv("AWS_SESSION_TOKEN", "session-of-"+key)
}

func (c *awsCatalog) verify(r *http.Request, service string) error {
	s, err := storetest.VerifySigV4(r, func(key string) string { return "secret-of-" + key })
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil:
		return err
	case s.Service != service || s.Region != "eu-central-1":
		return errors.New("the credential has the wrong scope")
	case s.Key != c.key || r.Header.Get("X-Amz-Security-Token") != "session-of-"+c.key || !slices.Contains(s.Headers, "x-amz-security-token"):
		return errors.New("the security token included in the request is expired")
	}
	return nil
}

func (c *awsCatalog) refuseObject(r *http.Request) int {
	_, name, _ := strings.Cut(r.URL.Path[1:], "/")
	switch {
	case c.verify(r, "s3") != nil:
		return http.StatusForbidden
	case c.service != "s3tables":
	case name == "", r.Method == http.MethodDelete && !r.URL.Query().Has("uploadId"):
		return http.StatusMethodNotAllowed
	case r.Header.Get("X-Amz-Meta-Weir-Upload") != "", strings.Contains(name, "/."):
		return http.StatusBadRequest
	}
	return 0
}

func (c *awsCatalog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	respond := func(status int, body jsonObject) {
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body) // The client reports a truncated response.
	}
	if err := c.verify(r, c.service); err != nil {
		respond(http.StatusForbidden, jsonObject{"message": err.Error()})
		return
	}
	c.mu.Lock()
	c.headers = r.Header
	namespace := c.namespace
	c.mu.Unlock()
	body, _ := io.ReadAll(r.Body) // It is in memory.
	r.Body = io.NopCloser(bytes.NewReader(body))
	switch rest, ok := strings.CutPrefix(r.URL.EscapedPath(), "/iceberg/v1/"+c.prefix+"/namespaces/city"); {
	case r.URL.Path == "/iceberg/v1/config" && r.URL.Query().Get("warehouse") == c.warehouse:
		respond(http.StatusOK, jsonObject{"defaults": jsonObject{"prefix": c.prefix}})
	case !ok:
		respond(http.StatusBadRequest, jsonObject{"message": "unknown path " + r.RequestURI})
	case rest == "":
		respond(http.StatusOK, jsonObject{"namespace": []string{"city"}, "properties": jsonObject{"location": namespace}})
	case rest == "/tables" && bytes.Contains(body, []byte(`"location"`)) != (c.service == "glue"):
		respond(http.StatusBadRequest, jsonObject{"error": jsonObject{"code": 400, "type": "InvalidInputException",
			"message": "Location information cannot be null while creating an iceberg table"}})
	default:
		r.URL.Path = "/v1/main/w/namespaces/a\x1fb" + rest
		c.inner.ServeHTTP(w, r)
	}
}

func (c *awsCatalog) catalog(opts ...RESTOption) CatalogOption {
	return REST(c.url, append([]RESTOption{Warehouse(c.warehouse), SigV4(c.service, "eu-central-1")}, opts...)...)
}

func (c *awsCatalog) options() map[string]string {
	return map[string]string{"uri": c.url, "table": "city.rides", "warehouse": c.warehouse,
		"rest.sigv4-enabled": "true", "rest.signing-name": c.service, "rest.signing-region": "eu-central-1"}
}

func (c *awsCatalog) location(table string) string {
	c.inner.mu.Lock()
	defer c.inner.mu.Unlock()
	if m := c.inner.tables[table]; m != nil {
		return m.Location
	}
	return ""
}

func wantRides(t *testing.T, name string, catalog CatalogOption, n int) {
	t.Helper()
	if got, err := read(t, Source[ride](name, catalog)); err != nil || !slices.Equal(numbers(got), upTo(n)) {
		t.Fatalf("%s has %v, want %d rows: %v", name, numbers(got), n, err)
	}
}

func TestSigV4(t *testing.T) {
	for _, service := range []string{"glue", "s3tables"} {
		t.Run(service, func(t *testing.T) {
			c := newAWSCatalog(t, service)
			c.namespace = "s3://lake/city.db/"
			catalog := c.catalog(Header("X-Team", "data  platform"), Header("X-Iceberg-Access-Delegation", ""), Token("proxy"))
			j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
			defer j.Stop()
			for n := range 6 {
				if n%2 == 0 {
					no(t, j.Start(t.Context(), ChangeSink[ride]("city.rides", catalog, Key("n"), MergeFiles(3), ExpireAfter(time.Nanosecond))))
				}
				no(t, j.Write(flow.Change[ride]{Row: rideOf(n % 4)}))
				_, err := j.End(t.Context())
				no(t, err)
			}
			c.rotate(t, "second") // The signer has cached the first key.
			wantRides(t, "city.rides", catalog, 4)
			if h := c.headers; h.Get("X-Team") == "" || h["X-Iceberg-Access-Delegation"] != nil || h.Get("Original-Authorization") != "Bearer proxy" {
				t.Errorf("the headers are %v", h)
			}
			for says, option := range map[string]RESTOption{"wrong scope": SigV4(service, "us-east-1"),
				"does not match": AWSCredentials("second", "wrong", "session-of-second")} {
				_, err := read(t, Source[ride]("city.rides", c.catalog(option)))
				wantStop(t, err, says, "signed for the service "+service)
				if strings.Contains(err.Error(), "session-of") {
					t.Errorf("the error has the session token: %v", err)
				}
			}
		})
	}
}

// TestS3TablesSurvive ends a job anywhere. It must recover without listing, markers and deletions.
func TestS3TablesSurvive(t *testing.T) {
	c := newAWSCatalog(t, "s3tables")
	sinktest.Survive(t, Sink[ride]("city.rides", c.catalog()), 3, rideOf, counted(t, Source[ride]("city.rides", c.catalog()), func() int64 {
		c.inner.mu.Lock()
		defer c.inner.mu.Unlock()
		return c.inner.tables["rides"].LastSequence
	}))
}

func TestGlueLocation(t *testing.T) {
	c := newAWSCatalog(t, "glue")
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	wantStop(t, j.Start(t.Context(), Sink[ride]("city.first", c.catalog())), "requires a location", "in SQL: location")
	no(t, j.Start(t.Context(), Sink[ride]("city.first", c.catalog(), Location("s3://lake/chosen/"))))
	c.namespace = "s3://lake/city.db/"
	no(t, j.Start(t.Context(), Sink[ride]("city.second", c.catalog())))
	if first, second := c.location("first"), c.location("second"); first != "s3://lake/chosen" || second != "s3://lake/city.db/second" {
		t.Errorf("the tables are in %s and %s", first, second)
	}
}

func TestSigV4Options(t *testing.T) {
	c := newAWSCatalog(t, "glue")
	c.key = "user" // The environment has other credentials, which neither server accepts.
	options := []string{"location", "s3://lake/rides", "header.X-Team", "data",
		"rest.access-key-id", "user", "rest.secret-access-key", "secret-of-user", "rest.session-token", "session-of-user"}
	j := startJob(t, define(c.options(), "n long", options...))
	j.commit("1", "2")
	d := define(c.options(), "", options...)
	_, err := Driver().Open(t.Context(), d)
	no(t, errors.Join(err, d.Unknown()))
	if c.headers.Get("X-Team") != "data" {
		t.Errorf("the headers are %v", c.headers)
	}
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_DEFAULT_REGION", "")
	for says, option := range map[string][]string{
		"'rest.sigv4-enabled' must be 'true'": {"rest.sigv4-enabled", "false"},
		"'rest.signing-region' is missing":    {"rest.signing-region", ""},
		"'rest.secret-access-key' is missing": {"rest.access-key-id", "user"},
		"must be 'sigv4'":                     {"rest.auth.type", "google"},
		"'header.X-Key' has a line break":     {"header.X-Key", "secret\n"},
		"'header.Host' is set by":             {"header.Host", "other"},
		"without parameters":                  {"location", "s3://lake/rides?region=x"},
	} {
		if _, err := Driver().Append(define(c.options(), "n long", option...)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: got %v, want %q", option, err, says)
		}
	}
	// This only parses the URL.
	r := REST("https://s3tables.ap-south-1.amazonaws.com/iceberg", SigV4("", "")).c.(*rest)
	if *r.signing != (signing{"s3tables", "ap-south-1"}) || (&restTable{rest: r}).query("s3://lake", nil) != "?region=ap-south-1" {
		t.Errorf("the defaults are %+v and %+v", r.signing, r.s3)
	}
}

func TestConfinedSigV4(t *testing.T) {
	c := newAWSCatalog(t, "glue")
	defer confine.Set(nil)
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	start := func(location string, opts ...RESTOption) error {
		return j.Start(t.Context(), Sink[ride]("city.rides", c.catalog(append(opts, S3Endpoint(c.s3.URL))...), Location(location)))
	}
	for _, allow := range []string{c.s3.Location("lake/open"), confine.Anywhere} {
		confine.Set(&confine.Policy{Allow: []string{allow}})
		wantStop(t, start("s3://lake/open/rides"), "access denied", "sql.locations")
		if c.headers != nil {
			t.Fatal("a request was signed")
		}
	}
	confine.Set(&confine.Policy{Allow: []string{c.url, c.s3.Location("lake/open")}})
	wantStop(t, start("s3://lake/closed/rides"), "access denied", "closed")
	if c.location("rides") != "" {
		t.Fatal("the table was created")
	}
	no(t, start("s3://lake/open/rides"))
	write(t, j, 0, 2, 1)
	confine.Set(&confine.Policy{Allow: []string{c.s3.Location("lake/open")}})
	wantRides(t, "city.rides", c.catalog(AWSCredentials("first", "secret-of-first", "session-of-first")), 2)

	entry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jsonObject{"overrides": jsonObject{"uri": c.url}}) // The client reports a truncated response.
	}))
	defer entry.Close()
	confine.Set(&confine.Policy{Allow: []string{entry.URL}})
	_, err := read(t, Source[ride]("city.rides", REST(entry.URL, SigV4("glue", "eu-central-1"))))
	wantStop(t, err, "access denied", c.url)
}
