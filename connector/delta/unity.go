package delta

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// Catalog is a Unity Catalog server. Pass it to [From] and [Into].
type Catalog struct {
	client *restclient.Client
	s3     lake.S3
}

// UnityOption is an option of [Unity].
type UnityOption func(*Catalog)

// The path of the API, and the defaults of a login, which are those of Databricks.
const (
	unityAPI      = "/api/2.1/unity-catalog"
	tokenEndpoint = "/oidc/v1/token"
	defaultScope  = "all-apis"
)

// Unity returns the catalog at the URL of a Databricks workspace or of an open source Unity Catalog server. Its tables
// are named catalog.schema.table. Their files are accessed only with the temporary credentials that the catalog vends,
// which are renewed before they expire.
func Unity(url string, opts ...UnityOption) *Catalog {
	c := &Catalog{client: restclient.New(strings.TrimSuffix(strings.TrimRight(url, "/"), unityAPI))}
	for _, o := range opts {
		o(c)
	}
	return c
}

// Token sets the bearer token that is sent to the catalog, such as a personal access token.
func Token(token string) UnityOption { return func(c *Catalog) { c.client.Token = token } }

// Login authenticates a service principal with the OAuth 2.0 client credentials flow, and renews each token before it
// expires. server is the URL of the token endpoint; "" means that of a Databricks workspace, /oidc/v1/token. The default
// scope is all-apis.
func Login(server, id, secret string, scopes ...string) UnityOption {
	if len(scopes) == 0 {
		scopes = []string{defaultScope}
	}
	return func(c *Catalog) {
		c.client.Login = restclient.NewLogin(cmp.Or(server, c.client.URL+tokenEndpoint), id, secret, scopes)
	}
}

// Header adds a header to each request to the catalog.
func Header(name, value string) UnityOption {
	return func(c *Catalog) { c.client.Header.Set(name, value) }
}

// S3Region sets the region of the tables' buckets, which the catalog does not state. The default is AWS_REGION.
func S3Region(region string) UnityOption { return func(c *Catalog) { c.s3.Region = region } }

// S3Endpoint sets the URL of the S3-compatible server of the tables' buckets.
func S3Endpoint(url string) UnityOption { return func(c *Catalog) { c.s3.Endpoint = url } }

// From makes a source look up its table by name in a catalog.
func From(c *Catalog) SourceOption { return func(r *reading) { r.catalog = c } }

// Into makes a sink look up its table by name in a catalog. The table must exist, and must be an external table.
func Into(c *Catalog) SinkOption { return func(w *writing) { w.catalog = c } }

// tableOf returns the path of a definition's table, or its name and its catalog.
func tableOf(d *connector.Definition) (string, *Catalog, error) {
	url := d.Option("catalog", "uri")
	if url == "" {
		path, err := d.Need("path")
		return path, nil, err
	}
	c := Unity(url)
	name := cmp.Or(d.Option("table"), d.Name)
	c.s3 = lake.S3Of(d)
	return name, c, cmp.Or(c.client.Configure(d, c.client.URL+tokenEndpoint, defaultScope), c.validate(name))
}

// validate checks the catalog's options and the name of a table. A nil catalog accepts all locations.
func (c *Catalog) validate(name string) error {
	if c == nil {
		return nil
	}
	if err := c.client.Validate(); err != nil {
		return fmt.Errorf("delta: %w", err)
	}
	if parts := strings.Split(name, "."); len(parts) != 3 || slices.Contains(parts, "") || strings.Contains(name, "/") {
		return fmt.Errorf("delta: the name of a table in Unity Catalog must have the form catalog.schema.table; it is %q", name)
	}
	return nil
}

// unresolved stands for the location of a table in a catalog until the job runs. It is never accessed.
const unresolved = "/"

// orUnresolved returns the location for a source or sink of package file that is created without a request.
func (c *Catalog) orUnresolved(location string) string {
	if c != nil {
		return unresolved
	}
	return location
}

// describe replaces the path among the attributes of a source or sink by the table's name and its catalog.
func (c *Catalog) describe(attrs []graph.Attr, name string) []graph.Attr {
	if i := slices.IndexFunc(attrs, func(a graph.Attr) bool { return a.Key == "path" }); c != nil && i >= 0 {
		return slices.Replace(attrs, i, i+1, graph.Attr{Key: "table", Value: name, Role: attrs[i].Role},
			graph.Attr{Key: "catalog", Value: c.client.String()})
	}
	return attrs
}

// operation is the access for which credentials are requested.
type operation string

const (
	readOnly  operation = "READ"
	readWrite operation = "READ_WRITE"
)

// tableInfo is the catalog's description of a table ("TableInfo" in Unity Catalog's API). Only Databricks has row
// filters and column masks.
type tableInfo struct {
	ID         string            `json:"table_id"`
	Type       string            `json:"table_type"`
	Format     string            `json:"data_source_format"`
	Location   string            `json:"storage_location"`
	Properties map[string]string `json:"properties"`
	RowFilter  *struct{}         `json:"row_filter"`
	Columns    []struct {
		Name string    `json:"name"`
		Mask *struct{} `json:"mask"`
	} `json:"columns"`
}

// check returns an error unless the table's files may be accessed directly.
func (t *tableInfo) check(op operation) error {
	const query = "query it through Databricks, or copy its rows to an external table"
	switch {
	case t.Type != "EXTERNAL" && t.Type != "MANAGED":
		return fmt.Errorf("%w: the table type %q; %s", ErrUnsupported, t.Type, query)
	case t.Format != "DELTA":
		return fmt.Errorf("%w: the data source format %q; use the connector for that format", ErrUnsupported, t.Format)
	case t.RowFilter != nil:
		return fmt.Errorf("%w: a row filter; %s", ErrUnsupported, query)
	}
	for _, c := range t.Columns {
		if c.Mask != nil {
			return fmt.Errorf("%w: a mask on the column %q; %s", ErrUnsupported, c.Name, query)
		}
	}
	for _, feature := range catalogFeatures {
		if t.Properties["delta.feature."+feature] != "" {
			return catalogManaged(feature)
		}
	}
	if op == readWrite && t.Type == "MANAGED" {
		return fmt.Errorf("%w: it is a managed table, to which only its catalog may commit; write to an external table", ErrUnsupported)
	}
	return nil
}

// root returns the table's location in the form of package file, without parameters.
func (t *tableInfo) root() string {
	if path, err := url.PathUnescape(t.Location); err == nil && strings.HasPrefix(path, "file:") {
		return lake.Path(path)
	}
	return lake.Path(t.Location)
}

// ask sends a request about a table.
func (c *Catalog) ask(ctx context.Context, name, method, path string, body, to any) error {
	err := c.client.Do(ctx, method, c.client.URL+unityAPI+path, body, to)
	advice := ""
	switch restclient.Status(err) {
	case http.StatusNotFound:
		return fmt.Errorf("delta: %w named %s: %w; check the name and the catalog's URL, or create the table in the catalog", ErrNoTable, name, err)
	case http.StatusUnauthorized:
		advice = "; the token is missing, wrong or has expired; set a new one with delta.Token (in SQL: token), " +
			"or use delta.Login (credential), which renews it"
	case http.StatusForbidden:
		advice = "; the job needs a valid token and the privilege SELECT, and MODIFY to write; " +
			"on Databricks also EXTERNAL USE SCHEMA, in a metastore with external data access"
	}
	if err != nil {
		return fmt.Errorf("delta: %s: %w%s", name, err, advice)
	}
	return nil
}

// lookUp returns the description of a table that permits the operation.
func (c *Catalog) lookUp(ctx context.Context, name string, op operation) (*tableInfo, error) {
	// By default, the open source server reports these kinds as managed tables.
	const query = "?read_streaming_table_as_managed=false&read_materialized_view_as_managed=false"
	var t tableInfo
	if err := c.ask(ctx, name, http.MethodGet, "/tables/"+url.PathEscape(name)+query, nil, &t); err != nil {
		return nil, err
	}
	if err := t.check(op); err != nil {
		return nil, fmt.Errorf("delta: %s: %w", name, err)
	}
	if root := t.root(); t.ID == "" || !object.IsURL(root) && !strings.HasPrefix(root, "/") || strings.Contains(root, "?") {
		return nil, fmt.Errorf("delta: %w: the catalog %s reports no id or no valid storage location for %s", restclient.ErrRefused, c.client, name)
	}
	return &t, nil
}

// vend requests temporary credentials. A table on a local disk has none, but the request still checks the privileges.
func (c *Catalog) vend(ctx context.Context, name string, t *tableInfo, op operation) (g object.Grant, _ error) {
	var vended struct {
		AWS struct {
			Key    string `json:"access_key_id"`
			Secret string `json:"secret_access_key"`
			Token  string `json:"session_token"`
		} `json:"aws_temp_credentials"`
		Azure struct {
			Token string `json:"sas_token"`
		} `json:"azure_user_delegation_sas"`
		Google struct {
			Token string `json:"oauth_token"`
		} `json:"gcp_oauth_token"`
		Expiry int64 `json:"expiration_time"`
	}
	request := map[string]any{"table_id": t.ID, "operation": op}
	if err := c.ask(ctx, name, http.MethodPost, "/temporary-table-credentials", request, &vended); err != nil {
		return g, err
	}
	scheme, _, isURL := strings.Cut(t.root(), "://")
	switch scheme {
	case "s3":
		g.Key, g.Secret, g.Token = vended.AWS.Key, vended.AWS.Secret, vended.AWS.Token
	case "azblob":
		g.Token = vended.Azure.Token
	case "gs":
		g.Token = vended.Google.Token
	}
	if isURL && g == (object.Grant{}) {
		return g, fmt.Errorf("delta: %s: %w: the catalog vends no AWS keys, Azure SAS token or Google OAuth token for %s; "+
			"to use the job's own credentials, name the table by its path", name, ErrUnsupported, t.root())
	}
	if vended.Expiry > 0 {
		g.Until = time.UnixMilli(vended.Expiry)
	}
	return g, nil
}

// registration is a name in a catalog and the location to which it has resolved.
//
// A job identifies its table by the location and by the id in its log, and not by the catalog's id. That changes when an
// external table is dropped and registered again, which leaves its rows and its history as they are.
type registration struct {
	catalog     *Catalog
	name        string
	op          operation
	root, query string
	lease       *object.Lease // nil on a local disk
	remedy      flow.Remedy   // for a job whose table has changed
}

// resolve looks up a table and requests its credentials. known is the location that the job has used so far, or "".
func (c *Catalog) resolve(ctx context.Context, name string, op operation, known string, remedy flow.Remedy) (*registration, error) {
	r := &registration{catalog: c, name: name, op: op, root: known, remedy: remedy}
	err := c.client.Retry(ctx, name, func(ctx context.Context) error {
		t, err := r.lookUp(ctx)
		if err != nil {
			return err
		}
		g, err := c.vend(ctx, name, t, op)
		if err != nil {
			return err
		}
		r.root, r.query = t.root(), c.s3.Query(t.Location)
		if object.IsURL(r.root) {
			r.lease = object.NewLease(r.root, r.renew)
			r.lease.Set(g)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// lookUp returns an error if the name no longer refers to the table's location.
func (r *registration) lookUp(ctx context.Context) (*tableInfo, error) {
	t, err := r.catalog.lookUp(ctx, r.name, r.op)
	switch {
	case r.root == "":
	case restclient.Status(err) == http.StatusNotFound:
		return nil, flow.CodeSourceChanged.Wrap(changed(r.name, "it was dropped or renamed in the catalog"),
			r.remedy.Prefix("restore it under that name, or "))
	case err == nil && t.root() != r.root:
		return nil, flow.CodeSourceChanged.Wrap(changed(r.name,
			"the name now refers to the table in %s, but the job has used the one in %s", t.root(), r.root),
			r.remedy.Prefix("restore that table under the name, or "))
	}
	return t, err
}

// renew requests new credentials. The bucket retries it.
func (r *registration) renew(ctx context.Context) (object.Grant, error) {
	t, err := r.lookUp(ctx)
	if err != nil {
		return object.Grant{}, err
	}
	return r.catalog.vend(ctx, r.name, t, r.op)
}

// verify is lookUp with retries.
func (r *registration) verify(ctx context.Context) error {
	return r.catalog.client.Retry(ctx, r.name, func(ctx context.Context) error {
		_, err := r.lookUp(ctx)
		return err
	})
}
