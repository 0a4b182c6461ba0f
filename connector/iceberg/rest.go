package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// RESTOption is an option of [REST].
type RESTOption func(*rest)

// Token sets the bearer token that is sent to the catalog in the Authorization header of each request.
func Token(token string) RESTOption { return func(r *rest) { r.token = token } }

// Warehouse selects the warehouse, for a catalog that has several.
func Warehouse(name string) RESTOption { return func(r *rest) { r.warehouse = name } }

// REST looks up the table in an Iceberg REST catalog. The table name includes its namespace: "sales.orders". If the
// catalog vends credentials for S3 buckets, they are used, and renewed when they expire.
func REST(url string, opts ...RESTOption) CatalogOption {
	r := &rest{url: strings.TrimRight(url, "/"), client: &http.Client{Timeout: time.Minute}}
	for _, o := range opts {
		o(r)
	}
	return CatalogOption{r}
}

// rest is a client of a catalog ("Iceberg REST Catalog API", open-api/rest-catalog-open-api.yaml).
type rest struct {
	url, token, warehouse string
	login                 *login // nil where there is a token, or nothing
	client                *http.Client
}

func (r *rest) String() string { return redacted(r.url) }

// redacted is a URL without a password.
func redacted(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return "with a URL that cannot be parsed"
	}
	return u.Redacted()
}

// errRefused is wrapped by errors of requests that another try does not mend.
var errRefused = errors.New("the catalog rejected the request")

func (r *rest) of(name string) (catalog, error) {
	u, err := url.Parse(r.url)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("iceberg: the URL of a REST catalog must look like https://catalog.example.com")
	}
	space, table, err := splitName(name)
	if err != nil {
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

	// base, prefix and separator are set from the catalog's configuration. base is "" until then.
	base, prefix, separator string

	cache metadataCache
	files lastStore
	mu    struct {
		sync.Mutex
		grant  object.Grant
		loaded time.Time
	}
}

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

// ask sends a request, and reads the answer into to. Without an answer nobody knows what was done; store.ErrTemporary says so.
func (t *restTable) ask(ctx context.Context, method, path string, body, to any) (status int, err error) {
	status, err = t.send(ctx, method, path, body, to)
	if t.login != nil && (status == http.StatusUnauthorized || status == expired) { // The token was taken back, and nothing was done.
		t.forget()
		status, err = t.send(ctx, method, path, body, to)
	}
	return status, err
}

func (t *restTable) send(ctx context.Context, method, path string, body, to any) (status int, err error) {
	var text io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return 0, fmt.Errorf("iceberg: encoding a request to the catalog: %w", err)
		}
		text = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, cmp.Or(t.base, t.url)+"/v1/"+path, text)
	if err != nil {
		return 0, fmt.Errorf("iceberg: %w", err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("X-Iceberg-Access-Delegation", "vended-credentials")
	authorization, err := t.authorization(ctx)
	if err != nil {
		return 0, err
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	resp, err := t.client.Do(req)
	if err != nil {
		return 0, fmt.Errorf("%w: iceberg: sending a request to the catalog %s: %w", store.ErrTemporary, redacted(t.url), err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxMetadata))
	if err != nil {
		return 0, fmt.Errorf("%w: iceberg: reading the response of the catalog %s: %w", store.ErrTemporary, redacted(t.url), err)
	}
	if resp.StatusCode/100 == 2 {
		if to != nil {
			if err := json.Unmarshal(data, to); err != nil {
				return resp.StatusCode, fmt.Errorf("iceberg: the response of the catalog %s cannot be parsed: is it an Iceberg REST catalog? %w", redacted(t.url), err)
			}
		}
		return resp.StatusCode, nil
	}
	err = t.refusal(resp.StatusCode, data)
	return resp.StatusCode, &statusError{err, resp.StatusCode, parseRetryAfter(resp.Header.Get("Retry-After"), time.Now())}
}

// expired is the status about a token that was valid ("AuthenticationTimeoutResponse").
const expired = 419

// refusal is the error of a status.
func (t *restTable) refusal(status int, data []byte) error {
	var said struct {
		Error struct {
			Message string `json:"message"`
			Type    string `json:"type"`
		} `json:"error"`
	}
	_ = json.Unmarshal(data, &said) // A proxy may answer in another way.
	text := strings.TrimSpace(said.Error.Type + " " + said.Error.Message)
	if text == "" {
		text = http.StatusText(status)
	}
	advice := ""
	switch status {
	case http.StatusUnauthorized, expired:
		advice = ": the token is missing, wrong or has expired; set a new one with iceberg.Token (in SQL: token), " +
			"or use iceberg.Login (credential), which renews it"
	case http.StatusForbidden:
		advice = ": the token's owner lacks the permission"
	case http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return fmt.Errorf("%w: iceberg: the catalog %s responded with %d: %s", store.ErrTemporary, redacted(t.url), status, text)
	}
	return fmt.Errorf("iceberg: %w (%s, %s): status %d, %s%s", errRefused, redacted(t.url), t.name, status, text, advice)
}

// configure reads the catalog's configuration, once.
func (t *restTable) configure(ctx context.Context) error {
	if t.base != "" {
		return nil
	}
	var c struct {
		Defaults  map[string]string `json:"defaults"`
		Overrides map[string]string `json:"overrides"`
	}
	path := "config"
	if t.warehouse != "" {
		path += "?warehouse=" + url.QueryEscape(t.warehouse)
	}
	if _, err := t.get(ctx, path, &c); err != nil {
		return err
	}
	base := cmp.Or(strings.TrimRight(c.Overrides["uri"], "/"), t.url)
	if u, err := url.Parse(base); err != nil || u.Scheme != "https" && (u.Scheme != "http" || strings.HasPrefix(t.url, "https:")) {
		return fmt.Errorf("iceberg: %w: the catalog %s redirects its clients to %s, which does not use HTTPS; if that is intended, "+
			"use that URL for the catalog", errRefused, redacted(t.url), redacted(base))
	}
	t.base, t.prefix = base, cmp.Or(c.Overrides["prefix"], c.Defaults["prefix"])
	t.separator = cmp.Or(c.Overrides["namespace-separator"], c.Defaults["namespace-separator"], "%1F")
	return nil
}

// path returns the path of the tables in the table's namespace.
func (t *restTable) path(ctx context.Context) (string, error) {
	if err := t.configure(ctx); err != nil {
		return "", err
	}
	levels := make([]string, len(t.space))
	for i, level := range t.space {
		levels[i] = url.PathEscape(level)
	}
	path := "namespaces/" + strings.Join(levels, t.separator) + "/tables"
	if t.prefix != "" {
		path = t.prefix + "/" + path
	}
	return path, nil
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
	path, err := t.path(ctx)
	if err != nil {
		return nil, err
	}
	var l loaded
	if status, err := t.get(ctx, path+"/"+url.PathEscape(t.table), &l); err != nil {
		if status == http.StatusNotFound {
			err = fmt.Errorf("%w: %w", ErrNoTable, err)
		}
		return nil, err
	}
	return &l, nil
}

// opened is a table with the store that it is in.
func (t *restTable) opened(ctx context.Context, l *loaded) (*lakeTable, error) {
	m, err := t.cache.parse(l.Metadata)
	if err != nil {
		return nil, fmt.Errorf("iceberg: the metadata of %s cannot be read: %w", t.name, err)
	}
	lt := &lakeTable{metadata: m, name: t.name, root: plain(m.Location), file: l.Location, version: -1}
	config := l.configFor(m.Location)
	if object.IsURL(lt.root) {
		_, query := azureLocation(m.Location)
		if query == nil {
			query = url.Values{}
		}
		for key, name := range map[string]string{"s3.endpoint": "endpoint", "client.region": "region", "s3.region": "region"} {
			if v := config[key]; v != "" && strings.HasPrefix(lt.root, "s3://") {
				query.Set(name, v)
			}
		}
		if len(query) > 0 {
			lt.query = "?" + query.Encode()
		}
	}
	if config["s3.access-key-id"] != "" {
		t.keep(grantIn(config))
		lt.grant = t.grant
	}
	if lt.Store, err = t.files.open(lt.with(ctx), lt.root+lt.query); err != nil {
		return nil, fmt.Errorf("iceberg: opening the table %s: %w", t.name, err)
	}
	return lt, nil
}

// configFor has the credentials of the longest prefix that the location has.
func (l *loaded) configFor(location string) map[string]string {
	config, most := l.Config, -1
	for _, c := range l.Credentials {
		if strings.HasPrefix(location, c.Prefix) && len(c.Prefix) > most {
			most = len(c.Prefix)
			config = map[string]string{}
			for _, from := range []map[string]string{l.Config, c.Config} {
				for k, v := range from {
					config[k] = v
				}
			}
		}
	}
	return config
}

func grantIn(config map[string]string) object.Grant {
	g := object.Grant{Key: config["s3.access-key-id"], Secret: config["s3.secret-access-key"], Token: config["s3.session-token"]}
	if ms, err := strconv.ParseInt(config["s3.session-token-expires-at-ms"], 10, 64); err == nil {
		g.Until = time.UnixMilli(ms)
	}
	return g
}

func (t *restTable) keep(g object.Grant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.grant, t.mu.loaded = g, time.Now()
}

// grant is that of the last answer, or of another one if it is old.
func (t *restTable) grant(ctx context.Context) (object.Grant, error) {
	t.mu.Lock()
	g, age := t.mu.grant, time.Since(t.mu.loaded)
	t.mu.Unlock()
	if age < time.Minute && (g.Until.IsZero() || time.Until(g.Until) > time.Minute) {
		return g, nil
	}
	own := &restTable{rest: t.rest, name: t.name, space: t.space, table: t.table} // since it may be asked by any goroutine
	l, err := own.answer(ctx)
	if err != nil {
		return g, err
	}
	m, err := parseMetadata(l.Metadata)
	if err != nil {
		return g, err
	}
	g = grantIn(l.configFor(m.Location))
	t.keep(g)
	return g, nil
}

// create implements catalog.
func (t *restTable) create(ctx context.Context, m *metadata) (*lakeTable, error) {
	path, err := t.path(ctx)
	if err != nil {
		return nil, err
	}
	var l loaded
	status, err := t.ask(ctx, http.MethodPost, path, map[string]any{"name": t.table, "schema": m.schema(), "partition-spec": m.spec(m.DefaultSpec),
		"write-order": map[string]any{"order-id": 0, "fields": []any{}}, "properties": m.Properties, "stage-create": false}, &l)
	switch {
	case status == http.StatusConflict || errors.Is(err, store.ErrTemporary):
		return nil, fmt.Errorf("%w: %w", errRace, err)
	case status == http.StatusNotFound:
		return nil, user("the catalog has no namespace %q; create it first: %v", strings.Join(t.space, "."), err)
	case err != nil:
		return nil, err
	}
	return t.opened(ctx, &l)
}

// Close implements catalog.
func (t *restTable) Close() error {
	t.client.CloseIdleConnections()
	return t.files.Close()
}
