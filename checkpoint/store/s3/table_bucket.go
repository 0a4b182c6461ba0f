package s3

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"strings"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// IsTableBucket reports whether a URL is in the warehouse location of a table of Amazon S3 Tables, whose name has a
// reserved suffix. The objects there cannot be listed.
func IsTableBucket(location string) bool {
	root, _, _, err := object.Split(location)
	return err == nil && strings.HasPrefix(root, "s3://") && strings.HasSuffix(root, "--table-s3")
}

// tableObjects are the files of a table of Amazon S3 Tables. The service only reads and uploads objects, and rejects
// headers that it does not know. It removes the files that no snapshot references by itself ("Maintenance for table
// buckets" in the Amazon S3 User Guide).
type tableObjects struct{ *objects }

// hidden reports whether an object is a marker of the file sink. A table's metadata records the same progress, and a
// marker could never be replaced or deleted, so it is not stored.
func hidden(name string) bool { return strings.HasPrefix(path.Base(name), ".") }

// List implements object.Bucket.
func (t tableObjects) List(context.Context, string, string, bool) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		yield(object.Info{}, fmt.Errorf("s3: list in bucket %s: %w: the bucket belongs to Amazon S3 Tables; "+
			"access the table through its Iceberg REST catalog", t.b.bucket, errors.ErrUnsupported))
	}
}

// Stat implements object.Bucket.
func (t tableObjects) Stat(ctx context.Context, name string) (object.Info, error) {
	if hidden(name) {
		return object.Info{}, fmt.Errorf("%w: s3: %s in bucket %s", store.ErrNotFound, name, t.b.bucket)
	}
	return t.objects.Stat(ctx, name)
}

// Put implements object.Bucket.
func (t tableObjects) Put(ctx context.Context, name string, data []byte, absent bool) error {
	if hidden(name) {
		return nil
	}
	return t.objects.Put(ctx, name, data, absent)
}

// Delete implements object.Bucket. It leaves the object to the service.
func (tableObjects) Delete(context.Context, string) error { return nil }

// Begin implements object.Bucket. The object does not record the upload's mark.
func (t tableObjects) Begin(ctx context.Context, u *object.Upload) error { return t.begin(ctx, u, nil) }

// Complete implements object.Bucket. Without a mark, only the absence of the upload shows that it created the object.
func (t tableObjects) Complete(ctx context.Context, u *object.Upload) error {
	err := t.objects.Complete(ctx, u)
	if errors.Is(err, store.ErrExists) {
		_, perr := t.b.core.ListObjectParts(ctx, t.b.bucket, u.Name, u.ID, 0, 1)
		if perr = t.upload(ctx, u, perr); errors.Is(perr, object.ErrNoUpload) || errors.Is(perr, store.ErrTemporary) {
			return perr
		}
	}
	return err
}

// Unfinished implements object.Bucket.
func (tableObjects) Unfinished(context.Context, string) iter.Seq2[object.Upload, error] {
	return func(func(object.Upload, error) bool) {}
}
