package cloud

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"

	"cloud.google.com/go/storage"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

func init() {
	object.Register("gs", openObjects)
	object.Register("azblob", openObjects)
}

// openObjects opens a bucket for users' data, by the clients that gocloud.dev has made of a URL. What it has in front of
// these knows neither versions nor uploads that another process completes.
func openObjects(ctx context.Context, u *url.URL) (object.Bucket, error) {
	if lease := object.Leased(ctx); lease != nil {
		return openLeased(ctx, u, lease)
	}
	st, err := open(ctx, u)
	if err != nil {
		return nil, err
	}
	b := st.(*Bucket)
	return objectsOf(b, u.Host)
}

func objectsOf(b *Bucket, name string) (object.Bucket, error) {
	var g *storage.Client
	if b.b.As(&g) {
		return &googleObjects{objects{b}, g.Bucket(name)}, nil
	}
	var a *container.Client
	if b.b.As(&a) {
		return &azureObjects{objects{b}, a}, nil
	}
	return nil, errors.Join(errors.New("cloud: this bucket is in neither Google Cloud Storage nor Azure Blob Storage"), b.Close())
}

// objects is what both have in common.
type objects struct{ *Bucket }

// markName is the metadata by which an object tells of its upload.
const markName = "weir_upload"

// Close ends the client.
func (o objects) Close() error {
	if o.leased != nil {
		o.leased.inner.CloseIdleConnections()
	}
	return o.b.Close()
}

// fill reads all of p, and closes r.
func (o objects) fill(ctx context.Context, name string, r io.ReadCloser, p []byte) error {
	_, err := io.ReadFull(r, p)
	r.Close()
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: cloud: read %s%s: the response is truncated", store.ErrTemporary, name, o.in)
	}
	return o.wrap(ctx, "read", name, err)
}

// once keeps Azure's client from trying again by itself: who calls does, and tells a success from another's.
func once(ctx context.Context) context.Context {
	return policy.WithRetryOptions(ctx, policy.RetryOptions{MaxRetries: -1})
}
