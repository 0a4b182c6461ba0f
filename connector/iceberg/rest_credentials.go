package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// configFor returns the table's configuration, with the storage credentials of the longest prefix of its location.
func (l *loaded) configFor(location string) map[string]string {
	config, longest := l.Config, -1
	for _, c := range l.Credentials {
		matches := strings.HasPrefix(location+"/", c.Prefix) || strings.HasPrefix(plain(location)+"/", c.Prefix)
		if matches && len(c.Prefix) > longest {
			config = map[string]string{}
			longest = len(c.Prefix)
			maps.Copy(config, l.Config)
			maps.Copy(config, c.Config)
		}
	}
	return config
}

// grantIn returns the credentials that a configuration has for a location. The keys are those of Iceberg's S3FileIO,
// ADLSFileIO and GCSFileIO.
func grantIn(config map[string]string, location string) (g object.Grant, ok bool) {
	expiry := ""
	switch scheme, _, _ := strings.Cut(plain(location), "://"); scheme {
	case "s3":
		g = object.Grant{Key: config["s3.access-key-id"], Secret: config["s3.secret-access-key"], Token: config["s3.session-token"]}
		ok = g.Key != ""
		expiry = config["s3.session-token-expires-at-ms"]
	case "gs":
		g.Token = config["gcs.oauth2.token"]
		expiry = config["gcs.oauth2.token-expires-at"]
		ok = g.Token != ""
	case "azblob":
		// The keys end with the host of the storage account, with its name, or with neither.
		_, host, _ := strings.Cut(storeOf(location), "@")
		account, _, _ := strings.Cut(host, ".")
		for _, suffix := range []string{"." + host, "." + strings.Replace(host, ".blob.", ".dfs.", 1), "." + account, ""} {
			g.Token = cmp.Or(g.Token, config["adls.sas-token"+suffix])
			expiry = cmp.Or(expiry, config["adls.sas-token-expires-at-ms"+suffix])
		}
		fields, _ := url.ParseQuery(strings.TrimPrefix(g.Token, "?")) // The store judges an invalid signature.
		g.Until, _ = time.Parse(time.RFC3339, fields.Get("se"))       // It is absent with a stored access policy.
		ok = g.Token != ""
	}
	if ms, err := strconv.ParseInt(expiry, 10, 64); err == nil && ms > 0 {
		g.Until = time.UnixMilli(ms)
	}
	return g, ok
}

// grant returns the credentials for a table's files, in the order of [configuration.setting]. It never mixes those of two layers.
func (t *restTable) grant(l *loaded, location string) (object.Grant, bool) {
	for _, layer := range []map[string]string{l.configFor(location), t.config.Overrides} {
		if g, ok := grantIn(layer, location); ok {
			return g, true
		}
	}
	if t.keys != nil && strings.HasPrefix(plain(location), "s3://") {
		return *t.keys, true
	}
	return grantIn(t.config.Defaults, location)
}

// leaseFor returns the lease of a table that was just loaded, or nil if its files are accessed with the default
// credentials. All buckets of one table share the lease, so each load renews their credentials.
func (t *restTable) leaseFor(l *loaded, m *metadata) *object.Lease {
	g, ok := t.grant(l, m.Location)
	if !ok {
		return nil
	}
	if root := plain(m.Location); t.lease == nil || t.leased != m.UUID || !t.lease.Covers(root) {
		t.lease = object.NewLease(root, t.renewal(m.UUID))
		t.leased = m.UUID
	} else if _, vended := grantIn(l.configFor(m.Location), m.Location); !vended { // The lease may have newer credentials.
		return t.lease
	}
	t.lease.Set(g)
	return t.lease
}

// renewal returns a function that loads the table again for its credentials, which every catalog supports, unlike the
// endpoint for credentials. The function may be called from any goroutine, and its caller retries it.
func (t *restTable) renewal(uuid string) func(context.Context) (object.Grant, error) {
	r, name, at := t.rest, t.name, t.tableURL()
	return func(ctx context.Context) (object.Grant, error) {
		var l loaded
		if status, err := r.ask(ctx, name, http.MethodGet, at, nil, &l); status == http.StatusNotFound {
			return object.Grant{}, dropped(name, err)
		} else if err != nil {
			return object.Grant{}, err
		}
		var m struct {
			UUID     string `json:"table-uuid"`
			Location string `json:"location"`
		}
		if err := json.Unmarshal(l.Metadata, &m); err != nil {
			return object.Grant{}, fmt.Errorf("iceberg: the metadata of %s cannot be read: %w", name, err)
		}
		if m.UUID != uuid {
			return object.Grant{}, recreated(name)
		}
		current := &restTable{rest: r, name: name}
		if _, vended := grantIn(l.configFor(m.Location), m.Location); !vended { // Those of the cached configuration may have expired.
			if _, err := r.ask(ctx, name, http.MethodGet, r.configURL(), nil, &current.config); err != nil {
				return object.Grant{}, err
			}
		}
		g, ok := current.grant(&l, m.Location)
		if !ok {
			return g, fmt.Errorf("iceberg: %w: the catalog %s no longer vends credentials for %s; check the job's privileges on the table",
				errRefused, r, name)
		}
		return g, nil
	}
}
