package storetest

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// Clouds are in-process servers of S3, Azure Blob Storage and Google Cloud Storage that accept only the temporary
// credentials from [Clouds.Issue].
type Clouds struct {
	S3 *S3
	mu struct {
		sync.Mutex
		issued  int
		writes  map[string]bool // by valid token: whether it may write
		objects map[string]stored
		blocks  map[string][]byte // of Azure, by blob and id
	}
}

// NewClouds starts the servers, and sets the environment so that the clients of Azure and Google connect to them. S3
// needs the parameter endpoint. The default credentials are set to values that no server accepts, so that no client
// searches for others.
func NewClouds(t testing.TB) *Clouds {
	c := &Clouds{S3: NewS3()}
	c.mu.writes = map[string]bool{}
	c.mu.objects = map[string]stored{}
	c.mu.blocks = map[string][]byte{}
	c.S3.Page(1000)
	c.S3.Refuse(c.checkS3)
	azure := httptest.NewServer(http.HandlerFunc(c.serveAzure))
	google := httptest.NewServer(http.HandlerFunc(c.serveGoogle))
	for _, s := range []*httptest.Server{c.S3.Server, azure, google} {
		t.Cleanup(s.Close)
	}
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "default", "AWS_SECRET_ACCESS_KEY": "default-secret", "AWS_SESSION_TOKEN": "",
		"AZURE_STORAGE_DOMAIN": azure.Listener.Addr().String(), "AZURE_STORAGE_PROTOCOL": "http", "AZURE_STORAGE_SAS_TOKEN": "sig=default",
		"STORAGE_EMULATOR_HOST": google.Listener.Addr().String(),
	} {
		t.Setenv(name, value)
	}
	return c
}

// Issue returns new credentials for the scheme s3, azblob or gs, with an expiry time in an hour.
func (c *Clouds) Issue(scheme string, write bool) object.Grant {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.issued++
	g := object.Grant{Token: fmt.Sprintf("vended+token/%d=", c.mu.issued), Until: time.Now().Add(time.Hour).Truncate(time.Second)}
	c.mu.writes[scheme+g.Token] = write
	switch scheme {
	case "s3":
		g.Key = fmt.Sprint("key", c.mu.issued)
		g.Secret = "secret-of-" + g.Key
	case "azblob":
		g.Token = url.Values{"sv": {"2024-11-04"}, "se": {g.Until.UTC().Format(time.RFC3339)}, "sig": {g.Token}}.Encode()
	}
	return g
}

// Issued returns the number of calls of Issue.
func (c *Clouds) Issued() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.issued
}

// Expire invalidates all credentials that were issued so far.
func (c *Clouds) Expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.mu.writes)
}

// check reports whether a token is valid, and whether it permits a request.
func (c *Clouds) check(scheme, token string, r *http.Request) (valid, permitted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	write, valid := c.mu.writes[scheme+token]
	return valid, write || valid && (r.Method == http.MethodGet || r.Method == http.MethodHead)
}

func (c *Clouds) checkS3(r *http.Request) int {
	s, err := VerifySigV4(r, func(key string) string { return "secret-of-" + key })
	if _, permitted := c.check("s3", r.Header.Get("X-Amz-Security-Token"), r); err != nil || s.Service != "s3" || !permitted {
		return http.StatusForbidden
	}
	return 0
}

// listLocked returns the names of a bucket's objects and directories with a prefix, without the bucket.
func (c *Clouds) listLocked(bucket string, q url.Values) (objects, directories []string) {
	for _, key := range slices.Sorted(maps.Keys(c.mu.objects)) {
		rest, ok := strings.CutPrefix(key, bucket+q.Get("prefix"))
		if first, _, nested := strings.Cut(rest, "/"); ok && nested && q.Get("delimiter") != "" {
			directories = append(directories, q.Get("prefix")+first+"/")
		} else if ok {
			objects = append(objects, key[len(bucket):])
		}
	}
	return objects, slices.Compact(directories)
}
