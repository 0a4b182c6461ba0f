// Package s3 stores checkpoints in Amazon S3 or an S3-compatible server. Importing it registers s3:// URLs with
// store.Open and with the file sources and sinks.
//
//	s3://bucket/prefix?endpoint=http://127.0.0.1:9000&region=eu-central-1
//
// endpoint selects a server other than Amazon's; http:// disables TLS. region defaults to AWS_REGION, then to
// us-east-1. Credentials come from the environment (AWS_ACCESS_KEY_ID and others), from ~/.aws/credentials, or from the
// machine's IAM role. They are never taken from the URL, because it is logged and stored. A [Signer] uses
// the same credentials for other services of AWS.
//
// The server must support conditional puts (If-None-Match: *), on which the commit log depends. A job's first claim
// tests this and rejects a server that ignores the condition.
//
// Invariants: the client does not retry internally, because a second put could not distinguish its own first put from
// another writer's; package store does the retrying. No goroutine outlives a call, except those of idle connections,
// which Close ends. All methods may be called from any goroutine.
package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/weirflow/weir/checkpoint/store"
)

func init() { store.Register("s3", open) }

func open(_ context.Context, u *url.URL) (store.Storage, error) {
	o, err := options(u)
	if err != nil {
		return nil, err
	}
	return Open(o)
}

// options are those that a URL names.
func options(u *url.URL) (Options, error) {
	o := Options{Bucket: u.Host, Prefix: strings.Trim(u.Path, "/"), Secure: true}
	for name, values := range u.Query() {
		switch name {
		case "endpoint":
			o.Endpoint = values[0]
		case "region":
			o.Region = values[0]
		default:
			return o, fmt.Errorf("unknown parameter %q; the supported parameters are endpoint and region", name)
		}
	}
	if host, ok := strings.CutPrefix(o.Endpoint, "http://"); ok {
		o.Endpoint = host
		o.Secure = false
	}
	o.Endpoint = strings.TrimSuffix(strings.TrimPrefix(o.Endpoint, "https://"), "/")
	return o, nil
}

// Options specifies the location of a bucket.
type Options struct {
	Bucket string
	// Prefix is prepended to all keys. It has no leading or trailing slash. Default none.
	Prefix string
	// Endpoint is host or host:port. Default s3.amazonaws.com.
	Endpoint string
	// Secure enables TLS.
	Secure bool
	// Region is the bucket's region. Default AWS_REGION, then us-east-1.
	Region string
	// Credentials default to those from the environment, the user's credentials file, or the machine's IAM role.
	Credentials *credentials.Credentials
	found       *chain // behind Credentials, where these are the default
	// Transport is for tests. Default: one with the usual limits.
	Transport http.RoundTripper
	// FS is the local disk of PutFile and Fetch. Default: the operating system's.
	FS vfs.FS
}

// EnsureDefaults sets unset fields to their defaults.
func (o *Options) EnsureDefaults() {
	if o.Endpoint == "" {
		o.Endpoint = "s3.amazonaws.com"
	}
	for _, name := range []string{"AWS_REGION", "AWS_DEFAULT_REGION"} {
		if o.Region == "" {
			o.Region = os.Getenv(name)
		}
	}
	if o.Region == "" {
		o.Region = "us-east-1"
	}
	if o.Credentials == nil {
		o.found = defaultChain()
		o.Credentials = credentials.New(o.found)
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
}

// Bucket is a storage in a bucket, below a prefix.
type Bucket struct {
	core   minio.Core
	creds  *credentials.Credentials
	found  *chain // behind creds, nil where they are the caller's
	leased bool   // creds are those of an object.Lease
	bucket string
	region string
	prefix string // with a slash at its end, or empty
	fs     vfs.FS
	idle   func()
}

// Open returns the storage. It sends no request yet.
func Open(o Options) (*Bucket, error) {
	o.EnsureDefaults()
	if o.Bucket == "" {
		return nil, errors.New("s3: no bucket is named; the form is s3://bucket/prefix")
	}
	b := &Bucket{creds: o.Credentials, found: o.found, bucket: o.Bucket, region: o.Region, fs: o.FS, idle: func() {}}
	if o.Prefix != "" {
		if err := store.CheckKey(o.Prefix); err != nil {
			return nil, fmt.Errorf("s3: prefix: %w", err)
		}
		b.prefix = o.Prefix + "/"
	}
	if o.Transport == nil {
		t, err := minio.DefaultTransport(o.Secure)
		if err != nil {
			return nil, fmt.Errorf("s3: %w", err)
		}
		t.ResponseHeaderTimeout = time.Minute
		o.Transport = t
		b.idle = t.CloseIdleConnections
	}
	client, err := minio.New(o.Endpoint, &minio.Options{Creds: o.Credentials, Secure: o.Secure, Region: o.Region,
		Transport: o.Transport, MaxRetries: 1})
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	b.core = minio.Core{Client: client}
	return b, nil
}

// wholeUpTo is up to which size an object is sent in one request, which leaves nothing
// behind when it is interrupted. The protocol's limit is 5 GiB.
const wholeUpTo = 1 << 30

// Put implements store.Storage.
func (b *Bucket) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	var o minio.PutObjectOptions
	o.PartSize = wholeUpTo
	if _, ok := r.(io.ReaderAt); !ok && size > wholeUpTo {
		// The client keeps parts in memory then.
		o.PartSize = 64 << 20
		o.NumThreads = 1
	}
	return b.put(ctx, key, r, size, o)
}

func (b *Bucket) put(ctx context.Context, key string, r io.Reader, size int64, o minio.PutObjectOptions) error {
	if err := store.CheckKey(key); err != nil {
		return err
	}
	o.ContentType = "application/octet-stream"
	// The client may close what can be closed.
	info, err := b.core.Client.PutObject(ctx, b.bucket, b.prefix+key, reading(r), size, o)
	if err != nil {
		return b.wrap(ctx, "put", key, err)
	}
	if info.Size != size {
		return fmt.Errorf("s3: put %s: %d bytes were stored, but %d were expected", key, info.Size, size)
	}
	if info.ETag == "" { // PutObject and CompleteMultipartUpload answer with one (Amazon S3 API Reference).
		return fmt.Errorf("s3: put %s in bucket %s: the response is not from an S3 server: check that the endpoint is that of the API, not of a web console", key, b.bucket)
	}
	return nil
}

// reading is r without its Close.
func reading(r io.Reader) io.Reader {
	if at, ok := r.(interface {
		io.Reader
		io.ReaderAt
		io.Seeker
	}); ok {
		return struct {
			io.Reader
			io.ReaderAt
			io.Seeker
		}{at, at, at}
	}
	return struct{ io.Reader }{r}
}

// PutFile implements store.Storage.
func (b *Bucket) PutFile(ctx context.Context, key, path string) error {
	return store.PutFile(ctx, b, b.fs, key, path)
}

// PutIfAbsent implements store.Storage.
func (b *Bucket) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	var o minio.PutObjectOptions
	o.DisableMultipart = true
	o.SetMatchETagExcept("*")
	return b.put(ctx, key, bytes.NewReader(data), int64(len(data)), o)
}

// Get implements store.Storage.
func (b *Bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := store.CheckKey(key); err != nil {
		return nil, err
	}
	r, info, _, err := b.core.GetObject(ctx, b.bucket, b.prefix+key, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.wrap(ctx, "get", key, err)
	}
	return store.Whole(r, info.Size, func(err error) error { return b.wrap(ctx, "read", key, err) }), nil
}

// Fetch implements store.Storage.
func (b *Bucket) Fetch(ctx context.Context, key, path string) error {
	r, err := b.Get(ctx, key)
	if err != nil {
		return err
	}
	return store.WriteFile(b.fs, path, r)
}

// List implements store.Storage.
func (b *Bucket) List(ctx context.Context, prefix string) iter.Seq2[store.Info, error] {
	if s3utils.IsS3ExpressBucket(b.bucket) {
		return listDirectory(prefix, func(i store.Info) string { return i.Key }, func(folder string) iter.Seq2[store.Info, error] {
			return b.list(ctx, folder)
		})
	}
	return b.list(ctx, prefix)
}

// listDirectory gives what a directory bucket has under a prefix. It lists without an order, and by prefixes that end in a slash only (Amazon S3
// API Reference, ListObjectsV2): all below such a one comes from list.
func listDirectory[T any](prefix string, name func(T) string, list func(folder string) iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var all []T
		for info, err := range list(prefix[:strings.LastIndexByte(prefix, '/')+1]) {
			if err != nil {
				yield(info, err)
				return
			}
			if strings.HasPrefix(name(info), prefix) {
				all = append(all, info)
			}
		}
		slices.SortFunc(all, func(a, b T) int { return strings.Compare(name(a), name(b)) })
		for _, info := range all {
			if !yield(info, nil) {
				return
			}
		}
	}
}

func (b *Bucket) list(ctx context.Context, prefix string) iter.Seq2[store.Info, error] {
	return func(yield func(store.Info, error) bool) {
		for o := range b.core.Client.ListObjectsIter(ctx, b.bucket, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
			if o.Err != nil {
				yield(store.Info{}, b.wrap(ctx, "list", prefix, o.Err))
				return
			}
			key := strings.TrimPrefix(o.Key, b.prefix)
			if store.CheckKey(key) == nil && !yield(store.Info{Key: key, Size: o.Size, Modified: o.LastModified}, nil) {
				return
			}
		}
		// The client ends its listing without a word when ctx has ended.
		if ctx.Err() != nil {
			yield(store.Info{}, b.wrap(ctx, "list", prefix, context.Cause(ctx)))
		}
	}
}

// Delete implements store.Storage.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	if err := store.CheckKey(key); err != nil {
		return err
	}
	err := b.wrap(ctx, "delete", key, b.core.Client.RemoveObject(ctx, b.bucket, b.prefix+key, minio.RemoveObjectOptions{}))
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}

// Close implements store.Storage.
func (b *Bucket) Close() error {
	b.idle()
	return nil
}
