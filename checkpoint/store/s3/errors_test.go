package s3

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/weirflow/weir/checkpoint/store"
)

// answers is a server in place of a connection.
type answers func(*http.Request) (status int, body string, err error)

func (f answers) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		_, _ = io.Copy(io.Discard, r.Body)
		r.Body.Close()
	}
	status, body, err := f(r)
	if err != nil {
		return nil, err
	}
	header := http.Header{}
	if !strings.HasPrefix(body, "<html>") {
		header.Set("ETag", `"x"`)
	}
	return &http.Response{StatusCode: status, Status: http.StatusText(status), Header: header, ProtoMajor: 1, ProtoMinor: 1,
		Body: io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body)), Request: r}, nil
}

func bucket(t *testing.T, creds *credentials.Credentials, f answers) *Bucket {
	t.Helper()
	if creds == nil {
		creds = credentials.NewStaticV4("a", "b", "")
	}
	b, err := Open(Options{Bucket: "bucket", Endpoint: "s3.example.com", Secure: true, Region: "us-east-1", Credentials: creds, Transport: f})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func xmlError(code, more string) string {
	return "<?xml version=\"1.0\"?><Error><Code>" + code + "</Code><Message>m</Message>" + more + "</Error>"
}

// TestAnswers: what is not there, what may go away and what stays; and what to do about that.
func TestAnswers(t *testing.T) {
	b := bucket(t, nil, func(*http.Request) (int, string, error) { return 404, "404 page not found", nil })
	for _, err := range b.List(t.Context(), "") {
		if !errors.Is(err, store.ErrTemporary) {
			t.Errorf("a listing through a proxy without its store: %v", err)
		}
	}
	for _, c := range []struct {
		what   string
		status int
		body   string
		err    error
		kind   error
		says   string
	}{
		{"the key is not there", 404, xmlError("NoSuchKey", ""), nil, store.ErrNotFound, ""},
		{"a proxy without its store", 404, "404 page not found", nil, store.ErrTemporary, ""},
		{"the bucket is not there", 404, xmlError("NoSuchBucket", ""), nil, nil, "bucket"},
		{"a missing right", 403, xmlError("AccessDenied", ""), nil, nil, "s3:ListBucket"},
		{"another region", 400, xmlError("AuthorizationHeaderMalformed", "<Region>eu-central-1</Region>"), nil, nil, "region=eu-central-1"},
		{"a token that has expired", 400, xmlError("ExpiredToken", ""), nil, store.ErrTemporary, ""},
		{"throttling", 503, xmlError("SlowDown", ""), nil, store.ErrTemporary, ""},
		{"no network", 0, "", errors.New("connection refused"), store.ErrTemporary, ""},
		{"a certificate that nobody knows", 0, "", &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}, nil, "unknown authority"},
		{"no encryption", 0, "", http.ErrSchemeMismatch, nil, "endpoint=http://"},
	} {
		b := bucket(t, nil, func(*http.Request) (int, string, error) { return c.status, c.body, c.err })
		_, err := b.Get(t.Context(), "a")
		for _, kind := range []error{store.ErrNotFound, store.ErrTemporary, store.ErrExists} {
			if errors.Is(err, kind) != (kind == c.kind) {
				t.Errorf("%s: %v", c.what, err)
			}
		}
		if err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v; it should say %q", c.what, err, c.says)
		}
	}
}

// TestErrorInCompletion is a large object whose last request is answered with 200 and an error.
func TestErrorInCompletion(t *testing.T) {
	b := bucket(t, nil, func(r *http.Request) (int, string, error) {
		switch {
		case r.Method != http.MethodPost:
			return 200, "", nil
		case r.URL.Query().Has("uploads"):
			return 200, `<InitiateMultipartUploadResult><Bucket>bucket</Bucket><Key>a</Key><UploadId>u</UploadId></InitiateMultipartUploadResult>`, nil
		}
		return 200, xmlError("InternalError", ""), nil
	})
	const size = 6 << 20
	// The way of what has more than 1 GiB, with smaller parts.
	err := b.put(t.Context(), "a", strings.NewReader(strings.Repeat("x", size)), size, minio.PutObjectOptions{PartSize: 5 << 20})
	if !errors.Is(err, store.ErrTemporary) {
		t.Error(err)
	}
}

// TestNotS3 is a web page at the endpoint, such as the console of a server, that answers everything.
func TestNotS3(t *testing.T) {
	b := bucket(t, nil, func(*http.Request) (int, string, error) { return 200, "<html></html>", nil })
	if err := b.Put(t.Context(), "a", strings.NewReader("x"), 1); err == nil || !strings.Contains(err.Error(), "is not from an S3 server") {
		t.Error(err)
	}
}

// provider gives credentials, or an error.
type provider struct {
	credentials.Expiry
	key string
	err error
	n   int
}

func (p *provider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p *provider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	p.n++
	return credentials.Value{AccessKeyID: p.key, SecretAccessKey: p.key, SignerType: credentials.SignatureV4}, p.err
}

// TestRenewal: one failure to renew a role's credentials is one that may go away, and nothing is sent unsigned.
func TestRenewal(t *testing.T) {
	role := &provider{key: "k"}
	c := &chain{providers: []credentials.Provider{&provider{}, role}}
	b := bucket(t, credentials.New(c), func(r *http.Request) (int, string, error) {
		if r.Header.Get("Authorization") == "" {
			return 403, xmlError("AccessDenied", ""), nil
		}
		return 200, "", nil
	})
	put := func() error { return b.Put(t.Context(), "a", strings.NewReader("x"), 1) }
	if err := put(); err != nil {
		t.Fatal(err)
	}
	role.err = errors.New("503 Service Unavailable")
	if err := put(); !errors.Is(err, store.ErrTemporary) {
		t.Error(err)
	}
	role.err = nil
	if err := put(); err != nil {
		t.Error(err)
	}
}

// TestNoCredentials: where there are none requests are not signed, which some servers take; others refuse it, and the error
// says why. A role's server that is busy is no sign that there is no role.
func TestNoCredentials(t *testing.T) {
	role := &provider{err: errors.New("404 Not Found")}
	c := &chain{providers: []credentials.Provider{&provider{}, role}}
	open := true
	b := bucket(t, credentials.New(c), func(*http.Request) (int, string, error) {
		if open {
			return 200, "", nil
		}
		return 403, xmlError("AccessDenied", ""), nil
	})
	b.found = c
	put := func() error { return b.Put(t.Context(), "a", strings.NewReader("x"), 1) }
	if err := errors.Join(put(), put()); err != nil || role.n != 1 {
		t.Errorf("asked %d times: %v", role.n, err)
	}
	open = false
	if err := put(); errors.Is(err, store.ErrTemporary) || !strings.Contains(err.Error(), "not signed") || !strings.Contains(err.Error(), "404 Not Found") {
		t.Error(err)
	}
	role.err = errors.New("503 Service Unavailable")
	if err := put(); !errors.Is(err, store.ErrTemporary) {
		t.Error(err)
	}
}

// TestAssignedRole is a container whose role can't be had at the first try: nothing is sent unsigned.
func TestAssignedRole(t *testing.T) {
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1/role")
	starts := true
	b := bucket(t, credentials.New(&chain{providers: []credentials.Provider{&provider{}, &credentials.IAM{}}}), func(r *http.Request) (int, string, error) {
		switch {
		case r.URL.Path == "/role" && starts:
			return 0, "", errors.New("connection refused")
		case r.URL.Path == "/role":
			return 200, `{"AccessKeyId":"a","SecretAccessKey":"b","Token":"c","Expiration":"2099-01-01T00:00:00Z"}`, nil
		case r.Header.Get("Authorization") == "":
			t.Error("a request was not signed")
		}
		return 200, "", nil
	})
	put := func() error { return b.Put(t.Context(), "a", strings.NewReader("x"), 1) }
	if err := put(); !errors.Is(err, store.ErrTemporary) {
		t.Error(err)
	}
	starts = false
	if err := put(); err != nil {
		t.Error(err)
	}
}
