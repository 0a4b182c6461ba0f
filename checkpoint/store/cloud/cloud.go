// Package cloud stores checkpoints in Google Cloud Storage and Azure Blob Storage. Importing it registers gs:// and
// azblob:// URLs with store.Open:
//
//	gs://bucket/prefix
//	azblob://container/prefix?storage_account=name
//
// Credentials come from the environment, as gocloud.dev describes for gcsblob and azureblob, and URL parameters are
// passed on to those packages. docs/guide/storage.md lists the required permissions. This package is separate from s3
// because the two client libraries add 55 MB to a program.
//
// Invariants: conditional puts use the cloud's native preconditions. The client libraries may retry a put internally,
// so ErrExists may refer to the caller's own write; package store reads the object back and compares it. No goroutine
// outlives a call, except those of the clients' connections. All methods may be called from any goroutine.
package cloud

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"strings"

	"cloud.google.com/go/storage"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/cockroachdb/pebble/v2/vfs"
	"gocloud.dev/blob"
	_ "gocloud.dev/blob/azureblob" // the scheme azblob
	"gocloud.dev/blob/gcsblob"

	"github.com/weirflow/weir/checkpoint/store"
)

func init() {
	store.Register("gs", open)
	store.Register("azblob", open)
}

func open(ctx context.Context, u *url.URL) (store.Storage, error) {
	bucket := *u
	bucket.Path, bucket.RawPath = "", ""
	openBucket := blob.OpenBucket
	if u.Scheme == gcsblob.Scheme {
		openBucket = openGoogle
	}
	b, err := openBucket(ctx, bucket.String())
	if err != nil {
		return nil, fmt.Errorf("cloud: %w", err)
	}
	st, err := New(b, strings.Trim(u.Path, "/"), vfs.Default)
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	st.in = " in " + u.Scheme + "://" + u.Host
	return st, nil
}

// Bucket is a storage in a bucket, below a prefix.
type Bucket struct {
	b      *blob.Bucket
	prefix string // with a slash at its end, or empty
	fs     vfs.FS
	cloud  bool   // one of the two, whose answers are known
	in     string // names the bucket in messages, where it is known
	// leased is the transport of a bucket with temporary credentials, and otherwise nil.
	leased *leasedTransport
}

// New returns a storage in b. Closing the storage closes b. fs is the local file system.
func New(b *blob.Bucket, prefix string, fs vfs.FS) (*Bucket, error) {
	if prefix != "" {
		if err := store.CheckKey(prefix); err != nil {
			return nil, fmt.Errorf("cloud: prefix: %w", err)
		}
		prefix += "/"
	}
	var google *storage.Client
	var azure *container.Client
	return &Bucket{b: b, prefix: prefix, fs: fs, cloud: b.As(&google) || b.As(&azure)}, nil
}

// Put implements store.Storage.
func (b *Bucket) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	return b.put(ctx, key, r, size, false)
}

// PutIfAbsent implements store.Storage.
func (b *Bucket) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	return b.put(ctx, key, strings.NewReader(string(data)), int64(len(data)), true)
}

// buffered is up to which size a blob is sent in one request. Clients keep as much in memory for each put, and a
// few times that for larger ones.
const buffered = 8 << 20

func (b *Bucket) put(ctx context.Context, key string, r io.Reader, size int64, absent bool) error {
	if err := store.CheckKey(key); err != nil {
		return err
	}
	uctx, cancel := context.WithCancel(ctx)
	defer cancel()
	body := &announced{r: r, left: size, giveUp: cancel}
	// Not a Writer: Azure's panics when a put is refused (gocloud.dev, azureblob.go, writer.Close).
	err := b.b.Upload(uctx, b.prefix+key, body, &blob.WriterOptions{ContentType: "application/octet-stream",
		IfNotExist: absent, DisableContentTypeDetection: true, BufferSize: int(min(size, buffered-1)) + 1})
	if body.err != nil && ctx.Err() == nil {
		return fmt.Errorf("cloud: put %s: %w", key, body.err)
	}
	op := "put"
	if absent {
		op = putIfAbsent
	}
	return b.wrap(ctx, op, key, err)
}

// announced is a reader of which a length is known. Where it gives another one, or an error, it ends the put in front
// of that: Google's client stores what it has when its input ends, however it does (gocloud.dev, blob.go, uploadAndClose).
type announced struct {
	r      io.Reader
	left   int64
	giveUp func()
	err    error
}

func (a *announced) Read(p []byte) (int, error) {
	if a.err != nil {
		return 0, a.err
	}
	n, err := a.r.Read(p)
	a.left -= int64(n)
	switch {
	case a.left < 0:
		a.err = errors.New("more bytes were read than expected")
	case err == io.EOF && a.left > 0:
		a.err = fmt.Errorf("%d bytes fewer were read than expected", a.left)
	case err != nil && err != io.EOF:
		a.err = err
	}
	if a.err != nil {
		a.giveUp()
		return 0, a.err
	}
	return n, err
}

// PutFile implements store.Storage.
func (b *Bucket) PutFile(ctx context.Context, key, path string) error {
	return store.PutFile(ctx, b, b.fs, key, path)
}

// Get implements store.Storage.
func (b *Bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := store.CheckKey(key); err != nil {
		return nil, err
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	r, err := b.b.NewReader(ctx, b.prefix+key, nil)
	if err != nil {
		return nil, b.wrap(ctx, "get", key, err)
	}
	return store.Whole(r, r.Size(), func(err error) error { return b.wrap(ctx, "read", key, err) }), nil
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
	return func(yield func(store.Info, error) bool) {
		objects := b.b.List(&blob.ListOptions{Prefix: b.prefix + prefix})
		for {
			o, err := objects.Next(ctx)
			if errors.Is(err, io.EOF) {
				err = context.Cause(ctx) // A client may end without a word.
				if err == nil {
					return
				}
			}
			if err != nil {
				yield(store.Info{}, b.wrap(ctx, "list", prefix, err))
				return
			}
			key := strings.TrimPrefix(o.Key, b.prefix)
			if !o.IsDir && store.CheckKey(key) == nil && !yield(store.Info{Key: key, Size: o.Size, Modified: o.ModTime}, nil) {
				return
			}
		}
	}
}

// Delete implements store.Storage.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	if err := store.CheckKey(key); err != nil {
		return err
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	err := b.wrap(ctx, "delete", key, b.b.Delete(ctx, b.prefix+key))
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}

// Close implements store.Storage.
func (b *Bucket) Close() error { return b.b.Close() }
