package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/streamlog"
)

// streamBucket is the directory of a bucket to which stream files are offloaded.
type streamBucket struct {
	bucket object.Bucket
	dir    string
}

func openStreamBucket(ctx context.Context, location string) (b streamBucket, err error) {
	if _, b.dir, _, err = object.Split(location); err == nil {
		b.bucket, _, err = object.Open(ctx, location)
	}
	return b, err
}

// Upload implements streamlog.Bucket.
func (b streamBucket) Upload(ctx context.Context, name string, data io.Reader) error {
	w := object.Create(ctx, b.bucket, path.Join(b.dir, name))
	if _, err := io.Copy(w, data); err != nil {
		return errors.Join(err, w.Abort())
	}
	upload, err := w.Finish()
	if err != nil {
		return errors.Join(err, w.Abort())
	}
	return b.bucket.Complete(ctx, upload)
}

// Read implements streamlog.Bucket.
func (b streamBucket) Read(ctx context.Context, name string, p []byte, position int64) error {
	name = path.Join(b.dir, name)
	err := b.bucket.Read(ctx, name, "", p, position)
	if errors.Is(err, store.ErrNotFound) {
		return fmt.Errorf("%w: %w", streamlog.ErrNoObject, err)
	}
	if err != nil { // stores differ in how they reject a range beyond the end
		if info, statErr := b.bucket.Stat(ctx, name); statErr == nil && info.Size < position+int64(len(p)) {
			return fmt.Errorf("%w: the object has only %d bytes", streamlog.ErrCorrupt, info.Size)
		}
	}
	return err
}

// Delete implements streamlog.Bucket.
func (b streamBucket) Delete(ctx context.Context, name string) error {
	name = path.Join(b.dir, name)
	for upload, err := range b.bucket.Unfinished(ctx, name) {
		if err == nil {
			err = b.bucket.Abort(ctx, &upload)
		}
		if err != nil {
			return errors.Join(err, b.bucket.Delete(ctx, name))
		}
	}
	return b.bucket.Delete(ctx, name)
}
