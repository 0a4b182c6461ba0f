package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
)

// rest is a client of a catalog ("Iceberg REST Catalog API", open-api/rest-catalog-open-api.yaml).
type rest struct {
	client    *restclient.Client
	warehouse string
	signing   *signing      // nil without SigV4
	keys      *object.Grant // nil for the default credentials of AWS
	s3        lake.S3
	err       error // about the options
}

func (r *rest) String() string { return r.client.String() }

// errRefused is wrapped by the errors of requests that a retry does not fix.
var errRefused = restclient.ErrRefused

func (r *rest) of(name string) (catalog, error) {
	if err := r.client.Validate(); err != nil {
		return nil, fmt.Errorf("iceberg: %w", err)
	}
	space, table, err := splitName(name)
	if err = cmp.Or(r.err, err); err != nil {
		return nil, err
	}
	return &restTable{rest: r, name: name, space: space, table: table}, nil
}

// restTable is the catalog's view of one table.
type restTable struct {
	*rest
	name  string
	space []string
	table string

	// namespaceURL is derived from the catalog's configuration, and is "" until then.
	namespaceURL string
	config       configuration
	// token is the one that the catalog has last returned for commits to the table, or "".
	token string

	cache  metadataCache
	files  lastStore
	lease  *object.Lease
	leased string // the UUID of the lease's table
}

func (t *restTable) tableURL() string { return t.namespaceURL + "/tables/" + url.PathEscape(t.table) }

type loaded struct {
	Location string            `json:"metadata-location"`
	Metadata json.RawMessage   `json:"metadata"`
	Config   map[string]string `json:"config"`
	// Credentials are for locations with a prefix.
	Credentials []struct {
		Prefix string            `json:"prefix"`
		Config map[string]string `json:"config"`
	} `json:"storage-credentials"`
}

// ask sends a request about a table, and decodes the response into to. status is that of an error, or 0. After
// store.ErrTemporary it is unknown whether the request was processed.
func (r *rest) ask(ctx context.Context, table, method, url string, body, to any) (status int, err error) {
	return r.explain(table, r.client.Do(ctx, method, url, body, to))
}

// explain returns the status of a request's error, and adds the table and a remedy to the error.
func (r *rest) explain(table string, err error) (status int, _ error) {
	if err == nil {
		return 0, nil
	}
	status = restclient.Status(err)
	return status, fmt.Errorf("iceberg: %s: %w%s", table, err, r.advice(status))
}

// advice returns the remedy for a status.
func (r *rest) advice(status int) string {
	switch service, _ := confine.AWSCatalog(r.client.URL); {
	case !restclient.Denied(status):
		return ""
	case r.signing != nil:
		return fmt.Sprintf("; the request was signed for the service %s in the region %s; check these, the AWS credentials, "+
			"and their permissions in IAM and Lake Formation", r.signing.service, r.signing.region)
	case service != "":
		return "; this catalog requires signed requests: use iceberg.SigV4 (in SQL: 'rest.sigv4-enabled' = 'true')"
	case status == http.StatusForbidden:
		return ": the token's owner lacks the permission"
	}
	return ": the token is missing, wrong or has expired; set a new one with iceberg.Token (in SQL: token), " +
		"or use iceberg.Login (credential), which renews it"
}

// get sends a GET request, and retries it after temporary errors.
func (t *restTable) get(ctx context.Context, url string, to any) (status int, err error) {
	err = t.client.Retry(ctx, t.name, func(ctx context.Context) (err error) {
		status, err = t.ask(ctx, t.name, http.MethodGet, url, nil, to)
		return err
	})
	return status, err
}

// throttled reports whether the catalog has rejected a request because of its rate limit, without processing it.
func throttled(err error) bool { return restclient.Status(err) == http.StatusTooManyRequests }

// signsAsProcess reports whether requests are signed with credentials that the user has not supplied.
func (r *rest) signsAsProcess() bool { return r.signing != nil && r.keys == nil }

// signer identifies the scope and the credentials of signatures. It contains secrets.
func (r *rest) signer() string {
	keys := cmp.Or(r.keys, &object.Grant{})
	return fmt.Sprintf("%#v %q %q %q", r.signing, keys.Key, keys.Secret, keys.Token)
}

// checkURL returns an error if the process may not send its credentials to a URL of the catalog.
func (r *rest) checkURL(base string) error {
	if r.signsAsProcess() {
		if err := confine.CheckSigning(base); err != nil {
			return fmt.Errorf("iceberg: %w", err)
		}
	}
	return nil
}

// configuration is that of a catalog. It is shared, and never modified.
type configuration struct {
	Defaults  map[string]string `json:"defaults"`
	Overrides map[string]string `json:"overrides"`
}

// configurations lets the tables that are opened within configurationLife share one request.
var configurations restclient.Cache[configuration]

const configurationLife = time.Minute

// setting returns a property, which may have several names. The table's configuration has precedence, and is followed by
// the catalog's overrides, the user's option and the catalog's defaults ("getConfig" in the specification).
func (c configuration) setting(ofTable map[string]string, option string, names ...string) (value string) {
	for _, layer := range []map[string]string{ofTable, c.Overrides, {names[0]: option}, c.Defaults} {
		for _, name := range names {
			value = cmp.Or(value, layer[name])
		}
	}
	return value
}

// query returns the URL parameters of a location. ofTable is nil for a table that does not exist yet.
func (t *restTable) query(location string, ofTable map[string]string) string {
	s3 := lake.S3{Region: t.config.setting(ofTable, t.s3.Region, "s3.region", "client.region"),
		Endpoint: t.config.setting(ofTable, t.s3.Endpoint, "s3.endpoint")}
	if t.signing != nil {
		s3.Region = cmp.Or(s3.Region, t.signing.region)
	}
	return s3.Query(location)
}

func (r *rest) configURL() string {
	if r.warehouse == "" {
		return r.client.URL + "/v1/config"
	}
	return r.client.URL + "/v1/config?warehouse=" + url.QueryEscape(r.warehouse)
}

// configure reads the catalog's configuration, once.
func (t *restTable) configure(ctx context.Context) error {
	if t.namespaceURL != "" {
		return nil
	}
	first := t.client.URL
	if err := t.checkURL(first); err != nil {
		return err
	}
	load := func(ctx context.Context) (c configuration, _ time.Duration, err error) {
		_, err = t.ask(ctx, t.name, http.MethodGet, t.configURL(), nil, &c)
		return c, configurationLife, err
	}
	err := t.client.Retry(ctx, t.name, func(ctx context.Context) (err error) {
		t.config, err = configurations.Get(ctx, t.client, t.signer()+t.configURL(), nil, load)
		return err
	})
	if err != nil {
		return err
	}
	base := cmp.Or(strings.TrimRight(t.config.Overrides["uri"], "/"), first)
	if u, err := url.Parse(base); err != nil || u.Scheme != "https" && (u.Scheme != "http" || strings.HasPrefix(first, "https:")) {
		return fmt.Errorf("iceberg: %w: the catalog %s redirects its clients to %s, which does not use HTTPS; if that is intended, "+
			"use that URL for the catalog", errRefused, t.rest, restclient.Redacted(base))
	}
	if err := t.checkURL(base); err != nil {
		return err
	}
	// The prefix is used as it is: that of S3 Tables is an escaped ARN, and that of Glue has several segments.
	base += "/v1/"
	if prefix := strings.Trim(t.config.setting(nil, "", "prefix"), "/"); prefix != "" {
		base += prefix + "/"
	}
	levels := make([]string, len(t.space))
	for i, level := range t.space {
		levels[i] = url.PathEscape(level)
	}
	separator := cmp.Or(t.config.setting(nil, "", "namespace-separator"), "%1F")
	t.namespaceURL = base + "namespaces/" + strings.Join(levels, separator)
	return nil
}

// load implements catalog.
func (t *restTable) load(ctx context.Context) (*lakeTable, error) {
	l, err := t.answer(ctx)
	if err != nil {
		return nil, err
	}
	return t.opened(ctx, l)
}

func (t *restTable) answer(ctx context.Context) (*loaded, error) {
	if err := t.configure(ctx); err != nil {
		return nil, err
	}
	var l loaded
	if status, err := t.get(ctx, t.tableURL(), &l); err != nil {
		if status == http.StatusNotFound {
			err = fmt.Errorf("%w: %w", ErrNoTable, err)
		}
		return nil, err
	}
	t.token = l.Config["token"]
	return &l, nil
}

// opened is a table with the store that it is in.
func (t *restTable) opened(ctx context.Context, l *loaded) (*lakeTable, error) {
	m, err := t.cache.parse(l.Metadata)
	if err != nil {
		return nil, fmt.Errorf("iceberg: the metadata of %s cannot be read: %w", t.name, err)
	}
	config := l.configFor(m.Location)
	lt := &lakeTable{metadata: m, name: t.name, root: plain(m.Location), query: t.query(m.Location, config), file: l.Location, version: -1,
		lease: t.leaseFor(l, m), serverPlans: strings.EqualFold(t.config.setting(config, "", "scan-planning-mode"), "server")}
	if lt.Store, err = t.files.open(lt.with(ctx), lt.root+lt.query); err != nil {
		return nil, fmt.Errorf("iceberg: opening the table %s: %w", t.name, err)
	}
	return lt, nil
}

// create implements catalog.
func (t *restTable) create(ctx context.Context, m *metadata) (*lakeTable, error) {
	if err := t.configure(ctx); err != nil {
		return nil, err
	}
	status, err := t.createAt(ctx, m, m.Location)
	// AWS Glue does not choose the location of a table in a general purpose bucket, and its configuration does not say so.
	if e, ok := errors.AsType[*restclient.StatusError](err); ok && status == http.StatusBadRequest && m.Location == "" &&
		strings.Contains(strings.ToLower(e.Text), "location") {
		var location string
		if location, err = t.defaultLocation(ctx, err); err != nil {
			return nil, err
		}
		status, err = t.createAt(ctx, m, location)
	}
	switch {
	case status == http.StatusConflict || errors.Is(err, store.ErrTemporary):
		return nil, fmt.Errorf("%w: %w", errRace, err)
	case status == http.StatusNotFound:
		return nil, noNamespace{user("the catalog has no namespace %q; create it first: %v", strings.Join(t.space, "."), err)}
	case err != nil:
		return nil, err
	}
	return t.load(ctx) // The response to the creation need not have credentials.
}

// noNamespace is the error for a table that cannot be created, because its namespace does not exist.
type noNamespace struct{ error }

func (e noNamespace) Unwrap() error { return e.error }

// createNamespace creates the table's namespace. One that exists is no error.
func (t *restTable) createNamespace(ctx context.Context) error {
	all := t.namespaceURL[:strings.LastIndexByte(t.namespaceURL, '/')]
	status, err := t.ask(ctx, t.name, http.MethodPost, all, jsonObject{"namespace": t.space}, nil)
	if status == http.StatusConflict {
		return nil
	}
	return err
}

// createAt creates the table in a location, or in one that the catalog chooses if that is "".
func (t *restTable) createAt(ctx context.Context, m *metadata, location string) (status int, err error) {
	request := jsonObject{"name": t.table, "schema": m.schema(), "partition-spec": m.spec(m.DefaultSpec),
		"write-order": jsonObject{"order-id": 0, "fields": []any{}}, "properties": m.Properties, "stage-create": false}
	if location != "" {
		request["location"] = location
	}
	if location != "" && t.signsAsProcess() { // The catalog writes a metadata file there in the name of this process.
		if err := confine.CheckAny(plain(location) + t.query(location, nil)); err != nil {
			return 0, fmt.Errorf("iceberg: creating the table %s: %w", t.name, err)
		}
	}
	return t.ask(ctx, t.name, http.MethodPost, t.namespaceURL+"/tables", request, nil)
}

// defaultLocation returns the table's directory in the location of its namespace. cause is the catalog's demand for one.
func (t *restTable) defaultLocation(ctx context.Context, cause error) (string, error) {
	var namespace struct {
		Properties map[string]string `json:"properties"`
	}
	if _, err := t.get(ctx, t.namespaceURL, &namespace); err != nil {
		return "", err
	}
	location := strings.TrimRight(namespace.Properties["location"], "/")
	if location == "" {
		return "", user("the catalog requires a location for the new table %s, and its namespace has none; set iceberg.Location "+
			"(in SQL: location), or give the namespace a location: %v", t.name, cause)
	}
	return location + "/" + t.table, nil
}

// Close implements catalog.
func (t *restTable) Close() error { return t.files.Close() }
