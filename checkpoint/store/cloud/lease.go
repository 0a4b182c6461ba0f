package cloud

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"cloud.google.com/go/storage"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"gocloud.dev/blob"
	"gocloud.dev/blob/azureblob"
	"gocloud.dev/blob/gcsblob"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/option"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// leasedTransport adds the current token of a lease to each request. The clients could neither replace a shared access
// signature, nor keep it out of their errors, which contain the URL.
type leasedTransport struct {
	inner *http.Transport
	lease *object.Lease
	azure bool
}

// RoundTrip implements http.RoundTripper.
func (t *leasedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	authorised := r.Clone(r.Context())
	token := t.lease.Current().Token
	if t.azure {
		authorised.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+strings.TrimPrefix(token, "?"), "&")
	} else {
		authorised.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := t.inner.RoundTrip(authorised)
	if resp != nil {
		resp.Request = r
	}
	return resp, err
}

// openLeased opens a bucket with the credentials of a lease. It does not look up the default credentials.
func openLeased(ctx context.Context, u *url.URL, lease *object.Lease) (object.Bucket, error) {
	t := &leasedTransport{inner: &http.Transport{Proxy: http.ProxyFromEnvironment}, lease: lease, azure: u.Scheme == azureblob.Scheme}
	if standard, ok := http.DefaultTransport.(*http.Transport); ok {
		t.inner = standard.Clone()
	}
	t.inner.MaxIdleConnsPerHost = 16
	// The target of a redirect would get the token too.
	client := &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	openBucket := leasedGoogle
	if t.azure {
		openBucket = leasedAzure
	}
	b, err := openBucket(ctx, u, client)
	if err != nil {
		return nil, fmt.Errorf("cloud: %w", err)
	}
	return objectsOf(&Bucket{b: b, cloud: true, in: " in " + u.Scheme + "://" + u.Host, leased: t}, u.Host)
}

func leasedAzure(ctx context.Context, u *url.URL, client *http.Client) (*blob.Bucket, error) {
	opener := azureblob.URLOpener{ServiceURLOptions: *azureblob.NewDefaultServiceURLOptions()}
	opener.ServiceURLOptions.SASToken = ""
	opener.MakeClient = func(service azureblob.ServiceURL, name azureblob.ContainerName) (*container.Client, error) {
		at, err := url.JoinPath(string(service), string(name))
		if err != nil {
			return nil, err
		}
		return container.NewClientWithNoCredential(at, &container.ClientOptions{ClientOptions: azcore.ClientOptions{Transport: client}})
	}
	return opener.OpenBucketURL(ctx, u)
}

func leasedGoogle(ctx context.Context, u *url.URL, client *http.Client) (*blob.Bucket, error) {
	if u.RawQuery != "" {
		return nil, errors.New("the URL of a bucket with temporary credentials cannot have parameters")
	}
	c, err := storage.NewClient(ctx, option.WithoutAuthentication(), option.WithHTTPClient(client))
	if err != nil {
		return nil, err
	}
	return gcsblob.OpenBucket(ctx, nil, u.Host, &gcsblob.Options{Client: c})
}

// rejectsCredentials reports whether other credentials may succeed.
func rejectsCredentials(err error) bool {
	status := 0
	if r, ok := errors.AsType[*azcore.ResponseError](err); ok {
		status = r.StatusCode
	} else if r, ok := errors.AsType[*googleapi.Error](err); ok {
		status = r.Code
	}
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}
