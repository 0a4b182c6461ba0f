package iceberg

import (
	"bytes"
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

	prefix string // of the paths, once the catalog was asked
	asked  bool
	files  lastStore
	mu     struct {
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
	req, err := http.NewRequestWithContext(ctx, method, t.url+"/v1/"+path, text)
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
	return resp.StatusCode, t.refusal(resp.StatusCode, data)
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
		advice = ": the token is missing, wrong or has expired; set a new one with iceberg.Token, or use iceberg.Login, which renews it"
	case http.StatusForbidden:
		advice = ": the token's owner lacks the permission"
	case http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return fmt.Errorf("%w: iceberg: the catalog %s responded with %d: %s", store.ErrTemporary, redacted(t.url), status, text)
	}
	return fmt.Errorf("iceberg: %w (%s, %s): status %d, %s%s", errRefused, redacted(t.url), t.name, status, text, advice)
}

// get asks for something that can be asked for again.
func (t *restTable) get(ctx context.Context, path string, to any) (status int, err error) {
	err = store.RetryPolicy{}.Do(ctx, 0, func(ctx context.Context) (err error) {
		status, err = t.ask(ctx, http.MethodGet, path, nil, to)
		return err
	})
	return status, err
}

// path is that of the table's namespace.
func (t *restTable) path(ctx context.Context) (string, error) {
	if !t.asked {
		var c struct {
			Defaults  map[string]string `json:"defaults"`
			Overrides map[string]string `json:"overrides"`
		}
		path := "config"
		if t.warehouse != "" {
			path += "?warehouse=" + url.QueryEscape(t.warehouse)
		}
		if _, err := t.get(ctx, path, &c); err != nil {
			return "", err
		}
		if t.prefix = c.Overrides["prefix"]; t.prefix == "" {
			t.prefix = c.Defaults["prefix"]
		}
		t.asked = true
	}
	path := "namespaces/" + url.PathEscape(strings.Join(t.space, "\x1f")) + "/tables"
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
	m, err := parseMetadata(l.Metadata)
	if err != nil {
		return nil, fmt.Errorf("iceberg: the metadata of %s cannot be read: %w", t.name, err)
	}
	lt := &lakeTable{metadata: m, name: t.name, root: plain(m.Location), file: l.Location, version: -1}
	config := l.configFor(m.Location)
	if object.IsURL(lt.root) {
		query := url.Values{}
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

// commit implements catalog.
func (t *restTable) commit(ctx context.Context, lt *lakeTable, c *change) (*lakeTable, error) {
	path, err := t.path(ctx)
	if err != nil {
		return nil, err
	}
	type object = map[string]any
	must := []object{{"type": "assert-table-uuid", "uuid": lt.UUID}, {"type": "assert-ref-snapshot-id", "ref": mainBranch, "snapshot-id": lt.CurrentSnapshot}}
	var do []object
	if c.schema != nil {
		must = append(must, object{"type": "assert-current-schema-id", "current-schema-id": lt.CurrentSchema}, object{"type": "assert-last-assigned-field-id", "last-assigned-field-id": lt.LastColumn})
		do = append(do, object{"action": "add-schema", "schema": c.schema, "last-column-id": max(lt.LastColumn, c.schema.last())}, object{"action": "set-current-schema", "schema-id": -1})
	}
	if c.snapshot != nil {
		do = append(do, object{"action": "add-snapshot", "snapshot": c.snapshot},
			object{"action": "set-snapshot-ref", "ref-name": mainBranch, "type": "branch", "snapshot-id": c.snapshot.ID})
	}
	if len(c.set) > 0 {
		do = append(do, object{"action": "set-properties", "updates": c.set})
	}
	if len(c.expired) > 0 {
		do = append(do, object{"action": "remove-snapshots", "snapshot-ids": c.expired})
	}
	var l loaded
	status, err := t.ask(ctx, http.MethodPost, path+"/"+url.PathEscape(t.table),
		object{"identifier": object{"namespace": t.space, "name": t.table}, "requirements": must, "updates": do}, &l)
	switch {
	case status == http.StatusConflict:
		return nil, fmt.Errorf("%w: %w", errRace, err)
	case status == http.StatusBadRequest && t.changed(ctx, lt): // A branch may have got the snapshot's number meanwhile.
		return nil, fmt.Errorf("%w: %w", errRace, err)
	case errors.Is(err, store.ErrTemporary): // It may have been done.
		return nil, fmt.Errorf("%w: %w", errUnknown, err)
	case err != nil:
		return nil, err
	}
	m, err := parseMetadata(l.Metadata)
	if err != nil {
		return nil, fmt.Errorf("%w: the metadata of %s cannot be read: %w", errUnknown, t.name, err)
	}
	next := *lt
	next.metadata, next.file = m, l.Location
	return &next, nil
}

// changed reports whether the table has other metadata by now.
func (t *restTable) changed(ctx context.Context, lt *lakeTable) bool {
	l, err := t.answer(ctx)
	return err == nil && l.Location != lt.file
}

// Close implements catalog.
func (t *restTable) Close() error {
	t.client.CloseIdleConnections()
	return t.files.Close()
}
