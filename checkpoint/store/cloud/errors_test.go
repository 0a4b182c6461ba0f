package cloud

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/cockroachdb/pebble/v2/vfs"
	"gocloud.dev/blob"
	"gocloud.dev/blob/azureblob"
	"gocloud.dev/blob/gcsblob"
	"gocloud.dev/gcp"
	"golang.org/x/oauth2"

	"github.com/weirflow/weir/checkpoint/store"
)

// answers is a server in place of a connection, for either client.
type answers func(*http.Request) (*http.Response, error)

func (f answers) Do(r *http.Request) (*http.Response, error) { return f.RoundTrip(r) }

func (f answers) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		_, _ = io.Copy(io.Discard, r.Body)
		r.Body.Close()
	}
	return f(r)
}

func answer(r *http.Request, status int, azureCode, body string) *http.Response {
	h := http.Header{"Content-Type": {"application/json"}}
	if azureCode != "" {
		h.Set("x-ms-error-code", azureCode)
	}
	return &http.Response{StatusCode: status, Status: http.StatusText(status), Header: h, Body: io.NopCloser(strings.NewReader(body)),
		Request: r, ProtoMajor: 1, ProtoMinor: 1}
}

func opened(t *testing.T, b *blob.Bucket, err error) *Bucket {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	st, err := New(b, "", vfs.Default)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { st.Close() })
	return st
}

func azureBucket(t *testing.T, f answers) *Bucket {
	c, err := container.NewClientWithNoCredential("http://127.0.0.1:1/account/container", &container.ClientOptions{
		ClientOptions: azcore.ClientOptions{Transport: f, Retry: policy.RetryOptions{MaxRetries: -1, RetryDelay: time.Millisecond}}})
	if err != nil {
		t.Fatal(err)
	}
	b, err := azureblob.OpenBucket(t.Context(), c, nil)
	return opened(t, b, err)
}

func googleBucket(t *testing.T, f answers) *Bucket {
	t.Setenv("STORAGE_EMULATOR_HOST", "")
	b, err := gcsblob.OpenBucket(t.Context(), gcp.NewAnonymousHTTPClient(f), "bucket", nil)
	return opened(t, b, err)
}

// is wants an error to be of one kind, nil for one that stays, and to say something.
func is(t *testing.T, what string, err, kind error, says string) {
	t.Helper()
	for _, k := range []error{store.ErrNotFound, store.ErrTemporary, store.ErrExists} {
		if errors.Is(err, k) != (k == kind) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("%s: %v; it should say %q", what, err, says)
	}
}

func noSuchHost(r *http.Request) error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Err: "no such host", Name: r.URL.Host, IsNotFound: true}}
}

// TestAzure: what Azure's answers mean, and that no answer is none.
func TestAzure(t *testing.T) {
	for _, c := range []struct {
		what   string
		status int
		code   string
		kind   error
		says   string
	}{
		{"the blob is not there", 404, "BlobNotFound", store.ErrNotFound, ""},
		{"a proxy without a server", 404, "", store.ErrTemporary, ""},
		{"no container", 404, "ContainerNotFound", nil, "create the container"},
		{"no role", 403, "AuthorizationPermissionMismatch", nil, "Storage Blob Data Contributor"},
		{"a firewall", 403, "AuthorizationFailure", nil, "network rules"},
		{"busy", 503, "ServerBusy", store.ErrTemporary, ""},
	} {
		b := azureBucket(t, func(r *http.Request) (*http.Response, error) { return answer(r, c.status, c.code, ""), nil })
		_, err := b.Get(t.Context(), "a")
		is(t, c.what, err, c.kind, c.says)
		if err := b.Delete(t.Context(), "a"); (err == nil) != (c.kind == store.ErrNotFound) {
			t.Errorf("%s: delete: %v", c.what, err)
		}
	}
	b := azureBucket(t, func(r *http.Request) (*http.Response, error) { return nil, noSuchHost(r) })
	_, err := b.Get(t.Context(), "a")
	is(t, "a name server stumbles", err, store.ErrTemporary, "no such host")
	is(t, "a name server stumbles", b.Delete(t.Context(), "a"), store.ErrTemporary, "no such host")
}

// TestAzurePut: a put that is refused, or that the network has swallowed, is an error and nothing worse.
func TestAzurePut(t *testing.T) {
	b := azureBucket(t, func(r *http.Request) (*http.Response, error) { return answer(r, 409, "BlobAlreadyExists", ""), nil })
	is(t, "it is there", b.PutIfAbsent(t.Context(), "a", []byte("x")), store.ErrExists, "")
	is(t, "it is there, large", b.put(t.Context(), "a", strings.NewReader(strings.Repeat("x", 20<<20)), 20<<20, true), store.ErrExists, "")
	b = azureBucket(t, func(r *http.Request) (*http.Response, error) { return nil, noSuchHost(r) })
	is(t, "no network", b.Put(t.Context(), "a", strings.NewReader("x"), 1), store.ErrTemporary, "")
}

// TestPutEnds: where the input is not what was announced nothing is stored, whatever the client makes of its end.
func TestPutEnds(t *testing.T) {
	var stored atomic.Int32
	take := func(r *http.Request) (*http.Response, error) {
		if err := r.Context().Err(); err != nil {
			return nil, err
		}
		stored.Add(1)
		return answer(r, 201, "", `{"name":"a"}`), nil
	}
	broken := errors.New("the disk is broken")
	for _, b := range []*Bucket{azureBucket(t, take), googleBucket(t, take)} {
		for _, body := range []io.Reader{strings.NewReader("1234"), strings.NewReader("123456"),
			io.MultiReader(strings.NewReader("12345"), failing{broken})} {
			if err := b.Put(t.Context(), "a", body, 5); err == nil || stored.Load() > 0 {
				t.Error(err, stored.Load())
			}
		}
	}
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

func googleError(status int, reason string) string {
	return fmt.Sprintf(`{"error":{"code":%d,"message":"no","errors":[{"reason":%q}]}}`, status, reason)
}

// TestGoogle: a missing right is neither a blob that is not there nor one that was removed.
func TestGoogle(t *testing.T) {
	b := googleBucket(t, func(r *http.Request) (*http.Response, error) {
		return answer(r, 403, "", googleError(403, "forbidden")), nil
	})
	is(t, "delete", b.Delete(t.Context(), "a"), nil, "Storage Object User")
	_, err := b.Get(t.Context(), "a")
	is(t, "get", err, nil, "Storage Object User")
	b = googleBucket(t, func(r *http.Request) (*http.Response, error) {
		return answer(r, 403, "", googleError(403, "retentionPolicyNotMet")), nil
	})
	is(t, "delete what is retained", b.Delete(t.Context(), "a"), nil, "retention policy")
	b = googleBucket(t, func(r *http.Request) (*http.Response, error) {
		return answer(r, 404, "", googleError(404, "notFound")), nil
	})
	_, err = b.Get(t.Context(), "a")
	is(t, "it is not there", err, store.ErrNotFound, "")
	if err := b.Delete(t.Context(), "a"); err != nil {
		t.Error(err)
	}
	is(t, "no bucket", b.Put(t.Context(), "a", strings.NewReader("x"), 1), nil, "create the bucket")
	for info, err := range b.List(t.Context(), "") {
		is(t, "no bucket "+info.Key, err, nil, "create the bucket")
	}
	b = googleBucket(t, func(r *http.Request) (*http.Response, error) {
		return answer(r, 412, "", googleError(412, "conditionNotMet")), nil
	})
	is(t, "it is there", b.PutIfAbsent(t.Context(), "a", nil), store.ErrExists, "")
	b = googleBucket(t, func(r *http.Request) (*http.Response, error) { return nil, noSuchHost(r) })
	is(t, "no network", b.Delete(t.Context(), "a"), store.ErrTemporary, "")
}

// TestTokens: credentials that are refused stay so, and a server for tokens that is busy does not.
func TestTokens(t *testing.T) {
	for status, kind := range map[int]error{400: nil, 503: store.ErrTemporary} {
		b := googleBucket(t, func(r *http.Request) (*http.Response, error) {
			return nil, &oauth2.RetrieveError{Response: answer(r, status, "", ""), ErrorCode: "invalid_grant"}
		})
		is(t, "tokens", b.Delete(t.Context(), "a"), kind, "")
	}
}

// TestMayNotRead is a job that may list and write and not read: it ends at its first start, and not at the second one.
func TestMayNotRead(t *testing.T) {
	puts := 0
	b := googleBucket(t, func(r *http.Request) (*http.Response, error) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/o") && r.Method == http.MethodGet:
			return answer(r, 200, "", `{}`), nil
		case r.Method == http.MethodPost:
			puts++
			if puts > 1 {
				return answer(r, 412, "", googleError(412, "conditionNotMet")), nil
			}
			return answer(r, 200, "", `{"name":"a"}`), nil
		}
		return answer(r, 403, "", googleError(403, "forbidden")), nil
	})
	_, _, err := store.OpenJob(b, "job", store.JobOptions{}).Claim(t.Context(), 0)
	is(t, "claim", err, nil, "Storage Object User")
}

// TestUnreadableLog is a log that may be listed and not read: the job ends at once and says which role it wants.
func TestUnreadableLog(t *testing.T) {
	var requests atomic.Int32
	b := googleBucket(t, func(r *http.Request) (*http.Response, error) {
		requests.Add(1)
		if strings.HasSuffix(r.URL.Path, "/o") && r.Method == http.MethodGet {
			return answer(r, 200, "", `{"items":[{"name":"jobs/job/log/00000000000000000001","size":"100","updated":"2026-01-01T00:00:00Z"}]}`), nil
		}
		return answer(r, 403, "", googleError(403, "forbidden")), nil
	})
	_, _, err := store.OpenJob(b, "job", store.JobOptions{}).Claim(t.Context(), 0)
	is(t, "claim", err, nil, "Storage Object User")
	if n := requests.Load(); n > 5 {
		t.Errorf("%d requests", n)
	}
}
