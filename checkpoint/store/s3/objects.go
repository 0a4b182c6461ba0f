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
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

func init() {
	object.Register("s3", func(ctx context.Context, u *url.URL) (object.Bucket, error) {
		o, err := options(u)
		if err != nil {
			return nil, err
		}
		lease := object.Leased(ctx)
		if lease != nil {
			o.Credentials = credentials.New(leased{lease})
		}
		b, err := Open(o)
		if err != nil {
			return nil, err
		}
		b.leased = lease != nil
		if IsTableBucket("s3://" + u.Host) {
			return tableObjects{&objects{b}}, nil
		}
		return &objects{b}, nil
	})
}

// objects are those of users' data, in the same bucket and by the same client.
type objects struct{ b *Bucket }

// markName is the metadata by which an object tells of its upload.
const markName = "Weir-Upload"

// List implements object.Bucket.
func (s *objects) List(ctx context.Context, prefix, after string, shallow bool) iter.Seq2[object.Info, error] {
	if s3utils.IsS3ExpressBucket(s.b.bucket) {
		return listDirectory(prefix, func(i object.Info) string { return i.Name }, func(folder string) iter.Seq2[object.Info, error] {
			return s.list(ctx, folder, "", shallow)
		})
	}
	return s.list(ctx, prefix, after, shallow)
}

func (s *objects) list(ctx context.Context, prefix, after string, shallow bool) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		o := minio.ListObjectsOptions{Prefix: prefix, Recursive: !shallow, MaxKeys: pageSize}
		if !shallow || !strings.Contains(strings.TrimPrefix(after, prefix), "/") { // A folder would be listed again.
			o.StartAfter = after
		}
		page := pageOrder{yield: yield}
		for o := range s.b.core.Client.ListObjectsIter(ctx, s.b.bucket, o) {
			if o.Err != nil {
				yield(object.Info{}, s.b.wrap(ctx, "list", prefix, o.Err))
				return
			}
			info := s.info(&o)
			info.Folder = shallow && o.ETag == "" && strings.HasSuffix(o.Key, "/")
			if !page.add(info) {
				return
			}
		}
		if !page.flush() {
			return
		}
		// The client ends its listing without a word when ctx has ended.
		if ctx.Err() != nil {
			yield(object.Info{}, s.b.wrap(ctx, "list", prefix, context.Cause(ctx)))
		}
	}
}

// pageSize is how many names a page has at most, which is what S3 gives too.
const pageSize = 1000

// pageOrder puts names in order: the client tells of each page the objects first, and then the folders. It holds two pages at most.
type pageOrder struct {
	yield   func(object.Info, error) bool
	held    []object.Info
	folders bool // held has some, so the page ends with them
}

func (p *pageOrder) add(info object.Info) bool {
	if p.folders && !info.Folder && !p.flush() {
		return false
	}
	p.held = append(p.held, info)
	if info.Folder {
		p.folders = true
	} else if len(p.held) >= 2*pageSize { // The first half is of pages before.
		first := p.held[:pageSize]
		p.held = p.held[pageSize:]
		return p.tell(first)
	}
	return true
}

func (p *pageOrder) flush() bool {
	held := p.held
	p.held = nil
	p.folders = false
	slices.SortFunc(held, func(a, b object.Info) int { return strings.Compare(a.Name, b.Name) })
	return p.tell(held)
}

func (p *pageOrder) tell(infos []object.Info) bool {
	for _, info := range infos {
		if !p.yield(info, nil) {
			return false
		}
	}
	return true
}

func (s *objects) info(o *minio.ObjectInfo) object.Info {
	return object.Info{Name: o.Key, Size: o.Size, Modified: o.LastModified, Version: strings.Trim(o.ETag, `"`), Mark: o.UserMetadata[markName]}
}

// Stat implements object.Bucket.
func (s *objects) Stat(ctx context.Context, name string) (object.Info, error) {
	o, err := s.b.core.Client.StatObject(ctx, s.b.bucket, name, minio.StatObjectOptions{})
	if err != nil {
		// The answer to a HEAD has no text, so a bucket that is not there looks as an object does that is not.
		if r, ok := errors.AsType[minio.ErrorResponse](err); ok && r.StatusCode == http.StatusNotFound {
			return object.Info{}, fmt.Errorf("%w: s3: %s in bucket %s", store.ErrNotFound, name, s.b.bucket)
		}
		return object.Info{}, s.b.wrap(ctx, "get", name, err)
	}
	return s.info(&o), nil
}

// Read implements object.Bucket.
func (s *objects) Read(ctx context.Context, name, version string, p []byte, at int64) error {
	if len(p) == 0 {
		return nil
	}
	var o minio.GetObjectOptions
	if err := o.SetRange(at, at+int64(len(p))-1); err != nil {
		return err
	}
	if version != "" {
		o.Set("If-Match", `"`+version+`"`)
	}
	r, _, _, err := s.b.core.GetObject(ctx, s.b.bucket, name, o)
	if err != nil {
		err = s.b.wrap(ctx, "get", name, err)
		if errors.Is(err, store.ErrExists) {
			return fmt.Errorf("%w of %s in bucket %s; expected version %s", object.ErrChanged, name, s.b.bucket, version)
		}
		return err
	}
	defer r.Close()
	if _, err = io.ReadFull(r, p); errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: s3: get %s in bucket %s: the response is truncated", store.ErrTemporary, name, s.b.bucket)
	}
	return s.b.wrap(ctx, "read", name, err)
}

// Put implements object.Bucket.
func (s *objects) Put(ctx context.Context, name string, data []byte, absent bool) error {
	o := minio.PutObjectOptions{DisableMultipart: true, ContentType: "application/octet-stream"}
	if absent {
		o.SetMatchETagExcept("*")
	}
	_, err := s.b.core.Client.PutObject(ctx, s.b.bucket, name, struct{ io.Reader }{bytes.NewReader(data)}, int64(len(data)), o)
	return s.b.wrap(ctx, "put", name, err)
}

// Delete implements object.Bucket.
func (s *objects) Delete(ctx context.Context, name string) error {
	err := s.b.wrap(ctx, "delete", name, s.b.core.Client.RemoveObject(ctx, s.b.bucket, name, minio.RemoveObjectOptions{}))
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}

// Begin implements object.Bucket.
func (s *objects) Begin(ctx context.Context, u *object.Upload) error {
	return s.begin(ctx, u, map[string]string{markName: u.Mark})
}

func (s *objects) begin(ctx context.Context, u *object.Upload, metadata map[string]string) error {
	id, err := s.b.core.NewMultipartUpload(ctx, s.b.bucket, u.Name,
		minio.PutObjectOptions{ContentType: "application/octet-stream", UserMetadata: metadata})
	if err != nil {
		return s.b.wrap(ctx, "put", u.Name, err)
	}
	u.ID = id
	return nil
}

// Add implements object.Bucket.
func (s *objects) Add(ctx context.Context, u *object.Upload, data []byte) (string, error) {
	part, err := s.b.core.PutObjectPart(ctx, s.b.bucket, u.Name, u.ID, len(u.Parts)+1, bytes.NewReader(data), int64(len(data)), minio.PutObjectPartOptions{})
	if err != nil {
		return "", s.upload(ctx, u, err)
	}
	return part.ETag, nil
}

// Complete implements object.Bucket.
func (s *objects) Complete(ctx context.Context, u *object.Upload) error {
	parts := make([]minio.CompletePart, len(u.Parts))
	for i, p := range u.Parts {
		parts[i] = minio.CompletePart{PartNumber: i + 1, ETag: p}
	}
	var o minio.PutObjectOptions
	o.SetMatchETagExcept("*")
	_, err := s.b.core.CompleteMultipartUpload(ctx, s.b.bucket, u.Name, u.ID, parts, o)
	return s.upload(ctx, u, err)
}

// Abort implements object.Bucket.
func (s *objects) Abort(ctx context.Context, u *object.Upload) error {
	if u.ID == "" {
		return nil
	}
	err := s.upload(ctx, u, s.b.core.AbortMultipartUpload(ctx, s.b.bucket, u.Name, u.ID))
	if errors.Is(err, object.ErrNoUpload) {
		return nil
	}
	return err
}

// upload sorts the errors about an upload.
func (s *objects) upload(ctx context.Context, u *object.Upload, err error) error {
	if r, ok := errors.AsType[minio.ErrorResponse](err); ok && r.Code == "NoSuchUpload" {
		return fmt.Errorf("%w of %s in bucket %s", object.ErrNoUpload, u.Name, s.b.bucket)
	}
	return s.b.wrap(ctx, "put", u.Name, err)
}

// Unfinished implements object.Bucket.
func (s *objects) Unfinished(ctx context.Context, prefix string) iter.Seq2[object.Upload, error] {
	return func(yield func(object.Upload, error) bool) {
		key, id := "", ""
		for {
			page, err := s.b.core.ListMultipartUploads(ctx, s.b.bucket, prefix, key, id, "", 0)
			if err != nil {
				yield(object.Upload{}, s.b.wrap(ctx, "list uploads of", prefix, err))
				return
			}
			for _, u := range page.Uploads {
				if !yield(object.Upload{Name: u.Key, ID: u.UploadID}, nil) {
					return
				}
			}
			if !page.IsTruncated || page.NextKeyMarker == key && page.NextUploadIDMarker == id {
				return
			}
			key, id = page.NextKeyMarker, page.NextUploadIDMarker
		}
	}
}

// Close implements object.Bucket.
func (s *objects) Close() error { return s.b.Close() }
