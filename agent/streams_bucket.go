package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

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

// journalBucket is the directory of a bucket that holds the files of bucket-only storage until they are offloaded.
type journalBucket struct {
	bucket object.Bucket
	prefix string
}

func (b streamBucket) journal(n streamlog.Shard) journalBucket {
	if n != streamlog.Root {
		return journalBucket{b.bucket, path.Join(b.dir, "shards", fmt.Sprint(n), "journal") + "/"}
	}
	return journalBucket{b.bucket, path.Join(b.dir, "journal") + "/"}
}

func asNotExist(err error) error {
	if errors.Is(err, store.ErrNotFound) {
		return fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return err
}

// Put implements bucketstore.Bucket.
func (b journalBucket) Put(ctx context.Context, name string, data []byte, absent bool) error {
	return b.bucket.Put(ctx, b.prefix+name, data, absent)
}

// Get implements bucketstore.Bucket.
func (b journalBucket) Get(ctx context.Context, name string, p []byte) error {
	return asNotExist(b.bucket.Read(ctx, b.prefix+name, "", p, 0))
}

// Size implements bucketstore.Bucket.
func (b journalBucket) Size(ctx context.Context, name string) (int64, error) {
	info, err := b.bucket.Stat(ctx, b.prefix+name)
	return info.Size, asNotExist(err)
}

// List implements bucketstore.Bucket.
func (b journalBucket) List(ctx context.Context, prefix string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for info, err := range b.bucket.List(ctx, b.prefix+prefix, "", false) {
		if err != nil {
			return nil, err
		}
		sizes[strings.TrimPrefix(info.Name, b.prefix)] = info.Size
	}
	return sizes, nil
}

// Delete implements bucketstore.Bucket.
func (b journalBucket) Delete(ctx context.Context, name string) error {
	return b.bucket.Delete(ctx, b.prefix+name)
}
