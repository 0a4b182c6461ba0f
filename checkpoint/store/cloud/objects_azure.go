package cloud

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	azb "github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// azureObjects are blobs of Azure Blob Storage. An upload's parts are blocks that no list has named yet; after a week without one
// Azure drops them ("Put Block" in the reference of the REST API).
type azureObjects struct {
	objects
	container *container.Client
}

func sortByName(page []object.Info) {
	slices.SortFunc(page, func(a, b object.Info) int { return strings.Compare(a.Name, b.Name) })
}

// List implements object.Bucket.
func (a *azureObjects) List(ctx context.Context, prefix, _ string, shallow bool) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		for page, err := range a.pages(ctx, prefix, shallow) {
			if err != nil {
				yield(object.Info{}, a.wrap(ctx, "list", prefix, err))
				return
			}
			sortByName(page) // Folders come behind blobs.
			for _, info := range page {
				if !yield(info, nil) {
					return
				}
			}
		}
	}
}

func (a *azureObjects) pages(ctx context.Context, prefix string, shallow bool) iter.Seq2[[]object.Info, error] {
	return func(yield func([]object.Info, error) bool) {
		if !shallow {
			for p := a.container.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &prefix}); p.More(); {
				r, err := p.NextPage(ctx)
				if err != nil {
					yield(nil, err)
					return
				}
				if !yield(azureInfos(r.Segment.BlobItems), nil) {
					return
				}
			}
			return
		}
		for p := a.container.NewListBlobsHierarchyPager("/", &container.ListBlobsHierarchyOptions{Prefix: &prefix}); p.More(); {
			r, err := p.NextPage(ctx)
			if err != nil {
				yield(nil, err)
				return
			}
			page := azureInfos(r.Segment.BlobItems)
			for _, f := range r.Segment.BlobPrefixes {
				page = append(page, object.Info{Name: *f.Name, Folder: true})
			}
			if !yield(page, nil) {
				return
			}
		}
	}
}

func azureInfos(items []*container.BlobItem) []object.Info {
	page := make([]object.Info, 0, len(items))
	for _, b := range items {
		info := object.Info{Name: *b.Name}
		if p := b.Properties; p != nil {
			info = azureInfo(*b.Name, p.ContentLength, p.LastModified, p.ETag)
		}
		page = append(page, info)
	}
	return page
}

// azureInfo is what a listing and the headers of an object both tell, as far as they do.
func azureInfo(name string, size *int64, modified *time.Time, version *azcore.ETag) object.Info {
	info := object.Info{Name: name}
	if size != nil {
		info.Size = *size
	}
	if modified != nil {
		info.Modified = *modified
	}
	if version != nil {
		info.Version = strings.Trim(string(*version), `"`)
	}
	return info
}

// Stat implements object.Bucket.
func (a *azureObjects) Stat(ctx context.Context, name string) (object.Info, error) {
	p, err := a.container.NewBlobClient(name).GetProperties(ctx, nil)
	if err != nil {
		return object.Info{}, a.wrap(ctx, "get", name, err)
	}
	info := azureInfo(name, p.ContentLength, p.LastModified, p.ETag)
	for k, v := range p.Metadata {
		if v != nil && strings.EqualFold(k, markName) { // Headers have another case than what was sent.
			info.Mark = *v
		}
	}
	return info, nil
}

// Read implements object.Bucket.
func (a *azureObjects) Read(ctx context.Context, name, version string, p []byte, at int64) error {
	if len(p) == 0 {
		return nil
	}
	o := &azb.DownloadStreamOptions{Range: azb.HTTPRange{Offset: at, Count: int64(len(p))}}
	if version != "" {
		etag := azcore.ETag(`"` + version + `"`)
		o.AccessConditions = &azb.AccessConditions{ModifiedAccessConditions: &azb.ModifiedAccessConditions{IfMatch: &etag}}
	}
	r, err := a.container.NewBlobClient(name).DownloadStream(ctx, o)
	if bloberror.HasCode(err, bloberror.ConditionNotMet) { // Also where there is no blob.
		if _, serr := a.Stat(ctx, name); errors.Is(serr, store.ErrNotFound) {
			return serr
		}
		return fmt.Errorf("%w of %s%s", object.ErrChanged, name, a.in)
	}
	if err != nil {
		return a.wrap(ctx, "get", name, err)
	}
	return a.fill(ctx, name, r.Body, p)
}

// absentOnly is the condition that a name is free.
func absentOnly() *azb.AccessConditions {
	any := azcore.ETagAny
	return &azb.AccessConditions{ModifiedAccessConditions: &azb.ModifiedAccessConditions{IfNoneMatch: &any}}
}

// Put implements object.Bucket.
func (a *azureObjects) Put(ctx context.Context, name string, data []byte, absent bool) error {
	o, op := &blockblob.UploadOptions{}, "put"
	if absent {
		o.AccessConditions = absentOnly()
		op = putIfAbsent
	}
	_, err := a.container.NewBlockBlobClient(name).Upload(once(ctx), streaming.NopCloser(bytes.NewReader(data)), o)
	return a.wrap(ctx, op, name, err)
}

// Delete implements object.Bucket.
func (a *azureObjects) Delete(ctx context.Context, name string) error {
	_, err := a.container.NewBlobClient(name).Delete(ctx, nil)
	if err = a.wrap(ctx, "delete", name, err); errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}

// Begin implements object.Bucket.
func (a *azureObjects) Begin(context.Context, *object.Upload) error { return nil }

// Add implements object.Bucket.
func (a *azureObjects) Add(ctx context.Context, u *object.Upload, data []byte) (string, error) {
	if len(data) == 0 {
		return "", nil // An empty blob has no blocks.
	}
	// The names of a blob's blocks have one length, and those of other attempts are others.
	part := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s-%06d", u.Mark, len(u.Parts)))
	_, err := a.container.NewBlockBlobClient(u.Name).StageBlock(ctx, part, streaming.NopCloser(bytes.NewReader(data)), nil)
	return part, a.wrap(ctx, "put", u.Name, err)
}

// Complete implements object.Bucket.
func (a *azureObjects) Complete(ctx context.Context, u *object.Upload) error {
	parts := slices.DeleteFunc(slices.Clone(u.Parts), func(p string) bool { return p == "" })
	_, err := a.container.NewBlockBlobClient(u.Name).CommitBlockList(once(ctx), parts,
		&blockblob.CommitBlockListOptions{Metadata: map[string]*string{markName: &u.Mark}, AccessConditions: absentOnly()})
	if bloberror.HasCode(err, bloberror.InvalidBlockList) {
		return fmt.Errorf("%w of %s%s", object.ErrNoUpload, u.Name, a.in)
	}
	return a.wrap(ctx, putIfAbsent, u.Name, err)
}

// Abort implements object.Bucket: Azure drops blocks by itself.
func (a *azureObjects) Abort(context.Context, *object.Upload) error { return nil }

// Unfinished implements object.Bucket.
func (a *azureObjects) Unfinished(context.Context, string) iter.Seq2[object.Upload, error] {
	return none
}
