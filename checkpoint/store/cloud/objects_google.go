package cloud

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"strconv"
	"strings"

	"cloud.google.com/go/storage"
	"google.golang.org/api/iterator"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// googleObjects are those of Google Cloud Storage.
//
// An upload's parts are objects with hidden names beside the one that they become: Compose joins them where they are, and
// nothing is sent again. Resumable uploads would do without them, but can be completed only by who still has the last bytes.
type googleObjects struct {
	objects
	bucket *storage.BucketHandle
}

// List implements object.Bucket.
func (g *googleObjects) List(ctx context.Context, prefix, after string, shallow bool) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		q := &storage.Query{Prefix: prefix, Projection: storage.ProjectionNoACL}
		if shallow {
			q.Delimiter = "/"
		}
		if after > prefix && (!shallow || !strings.Contains(strings.TrimPrefix(after, prefix), "/")) { // A folder would be listed again.
			q.StartOffset = after
		}
		if err := q.SetAttrSelection([]string{"Name", "Size", "Updated", "Generation"}); err != nil {
			yield(object.Info{}, err)
			return
		}
		objects := g.bucket.Objects(ctx, q)
		// With a delimiter a page has its folders behind its objects.
		var page []object.Info
		for {
			o, err := objects.Next()
			if err != nil && !errors.Is(err, iterator.Done) {
				yield(object.Info{}, g.wrap(ctx, "list", prefix, err))
				return
			}
			if err == nil {
				page = append(page, googleInfo(o))
			}
			if objects.PageInfo().Remaining() > 0 {
				continue
			}
			sortByName(page)
			for _, info := range page {
				if !yield(info, nil) {
					return
				}
			}
			page = page[:0]
			if err != nil {
				return
			}
		}
	}
}

func googleInfo(o *storage.ObjectAttrs) object.Info {
	if o.Prefix != "" {
		return object.Info{Name: o.Prefix, Folder: true}
	}
	return object.Info{Name: o.Name, Size: o.Size, Modified: o.Updated, Version: strconv.FormatInt(o.Generation, 10), Mark: o.Metadata[markName]}
}

// Stat implements object.Bucket.
func (g *googleObjects) Stat(ctx context.Context, name string) (object.Info, error) {
	o, err := g.bucket.Object(name).Attrs(ctx)
	if err != nil {
		return object.Info{}, g.wrap(ctx, "get", name, err)
	}
	return googleInfo(o), nil
}

// Read implements object.Bucket.
func (g *googleObjects) Read(ctx context.Context, name, version string, p []byte, at int64) error {
	if len(p) == 0 {
		return nil
	}
	o := g.bucket.Object(name).ReadCompressed(true) // As it is stored: sources unpack themselves.
	generation, err := strconv.ParseInt(version, 10, 64)
	if version != "" && err != nil {
		return fmt.Errorf("cloud: %q is not a valid generation of %s%s", version, name, g.in)
	}
	if version != "" {
		o = o.Generation(generation)
	}
	r, err := o.NewRangeReader(ctx, at, int64(len(p)))
	if err != nil {
		err = g.wrap(ctx, "get", name, err)
		if version != "" && errors.Is(err, store.ErrNotFound) {
			if _, serr := g.Stat(ctx, name); serr == nil { // The generation alone is gone.
				return fmt.Errorf("%w of %s%s", object.ErrChanged, name, g.in)
			}
		}
		return err
	}
	return g.fill(ctx, name, r, p)
}

// Put implements object.Bucket.
func (g *googleObjects) Put(ctx context.Context, name string, data []byte, absent bool) error {
	o, op := g.bucket.Object(name), "put"
	if absent {
		o = o.If(storage.Conditions{DoesNotExist: true})
		op = putIfAbsent
	}
	return g.put(ctx, op, o, data)
}

func (g *googleObjects) put(ctx context.Context, op string, o *storage.ObjectHandle, data []byte) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w := o.NewWriter(ctx)
	// In one request.
	w.ContentType = "application/octet-stream"
	w.ChunkSize = 0
	if _, err := w.Write(data); err != nil {
		cancel()
		return g.wrap(ctx, op, o.ObjectName(), errors.Join(err, w.Close()))
	}
	return g.wrap(ctx, op, o.ObjectName(), w.Close())
}

// Delete implements object.Bucket.
func (g *googleObjects) Delete(ctx context.Context, name string) error {
	err := g.wrap(ctx, "delete", name, g.bucket.Object(name).Delete(ctx))
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}

// Begin implements object.Bucket.
func (g *googleObjects) Begin(context.Context, *object.Upload) error { return nil }

// partName is that of a part: hidden from readers, as files are that are not complete.
func partName(u *object.Upload, number string) string {
	dir, base := path.Split(u.Name)
	return dir + "." + base + "." + u.Mark + "-" + number + ".inprogress"
}

// Add implements object.Bucket.
func (g *googleObjects) Add(ctx context.Context, u *object.Upload, data []byte) (string, error) {
	number := strconv.Itoa(len(u.Parts))
	return number, g.put(ctx, "put", g.bucket.Object(partName(u, number)), data)
}

// mostSources is how many objects are joined at once ("Composite objects" in the documentation of Cloud Storage).
const mostSources = 32

// Complete implements object.Bucket. It may be repeated from any point on.
func (g *googleObjects) Complete(ctx context.Context, u *object.Upload) error {
	if _, err := g.Stat(ctx, u.Name); err == nil { // Most often from a try before, whose parts are gone.
		return fmt.Errorf("%w: cloud: %s%s", store.ErrExists, u.Name, g.in)
	} else if !errors.Is(err, store.ErrNotFound) {
		return err
	}
	parts, joined := u.Parts, []string(nil)
	for level := 0; len(parts) > mostSources; level++ {
		var next []string
		for i := 0; i < len(parts); i += mostSources {
			number := fmt.Sprintf("%d-%d", level, i)
			if err := g.join(ctx, u, parts[i:min(i+mostSources, len(parts))], g.bucket.Object(partName(u, number)), ""); err != nil {
				return err
			}
			next = append(next, number)
		}
		parts, joined = next, append(joined, next...)
	}
	if err := g.join(ctx, u, parts, g.bucket.Object(u.Name).If(storage.Conditions{DoesNotExist: true}), u.Mark); err != nil {
		return err
	}
	// It is complete. What is left of the parts is hidden, and goes with the next start.
	for _, p := range append(joined, u.Parts...) {
		if g.Delete(ctx, partName(u, p)) != nil {
			break
		}
	}
	return nil
}

func (g *googleObjects) join(ctx context.Context, u *object.Upload, parts []string, to *storage.ObjectHandle, mark string) error {
	from := make([]*storage.ObjectHandle, len(parts))
	for i, p := range parts {
		from[i] = g.bucket.Object(partName(u, p))
	}
	c := to.Retryer(storage.WithPolicy(storage.RetryNever)).ComposerFrom(from...) // Who calls tries again, and looks what there is.
	c.ContentType = "application/octet-stream"
	if mark != "" {
		c.Metadata = map[string]string{markName: mark}
	}
	_, err := c.Run(ctx)
	if err = g.wrap(ctx, putIfAbsent, to.ObjectName(), err); err != nil && !errors.Is(err, store.ErrExists) {
		if _, serr := g.Stat(ctx, partName(u, parts[0])); errors.Is(serr, store.ErrNotFound) {
			return fmt.Errorf("%w of %s%s", object.ErrNoUpload, u.Name, g.in)
		}
	}
	return err
}

// Abort implements object.Bucket.
func (g *googleObjects) Abort(ctx context.Context, u *object.Upload) error {
	var err error
	for i := range len(u.Parts) + 1 { // One may have been on its way.
		err = errors.Join(err, g.Delete(ctx, partName(u, strconv.Itoa(i))))
	}
	return err
}

// Unfinished implements object.Bucket: parts are objects.
func (g *googleObjects) Unfinished(context.Context, string) iter.Seq2[object.Upload, error] {
	return none
}

func none(func(object.Upload, error) bool) {}
