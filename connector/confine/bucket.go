package confine

import (
	"context"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// OpenBucket is [object.Open] for a URL that this process may access. The bucket denies the objects that are not
// below an allowed location.
//
// The URL must have the same parameters as the allowed location, except for the region: a parameter such as
// endpoint makes it a different bucket.
func OpenBucket(ctx context.Context, location string) (b object.Bucket, root string, err error) {
	p := current.Load()
	if p == nil {
		return object.Open(ctx, location)
	}
	c, err := p.confined(location)
	if err != nil {
		return nil, "", err
	} else if slices.Contains(p.Allow, Anywhere) {
		return object.Open(ctx, location)
	}
	if c.inner, root, err = object.Open(ctx, location); err != nil {
		return nil, "", err
	}
	return c, root, nil
}

// CheckAny returns an error if the policy denies a local path or the URL of a bucket.
func (p *Policy) CheckAny(location string) error {
	if path, local := localPath(location); local {
		return p.Check(path)
	}
	_, err := p.confined(location)
	return err
}

// confined returns the unopened bucket of a URL that the policy allows.
func (p *Policy) confined(location string) (*bucket, error) {
	root, name, query, err := object.Split(location)
	if err != nil {
		return nil, err
	}
	for _, key := range query["private_key_path"] { // of gs://
		if err := p.Check(key); err != nil {
			return nil, err
		}
	}
	c := &bucket{policy: p, root: root}
	for _, allowed := range p.Allow {
		if r, prefix, q, err := object.Split(allowed); err == nil && r == root && sameParameters(q, query) {
			c.prefixes = append(c.prefixes, "/"+prefix)
		}
	}
	if !c.allows(name) && !slices.Contains(p.Allow, Anywhere) {
		return nil, p.outside(location)
	}
	return c, nil
}

func sameParameters(a, b url.Values) bool {
	a, b = maps.Clone(a), maps.Clone(b)
	delete(a, "region")
	delete(b, "region")
	return maps.EqualFunc(a, b, slices.Equal)
}

// bucket checks the name in every request. It does not embed the inner bucket, so that a method added to the
// interface cannot bypass the check.
type bucket struct {
	inner    object.Bucket
	policy   *Policy
	root     string
	prefixes []string // each with a leading slash
}

// allows reports whether an object is below an allowed prefix. HDFS and some proxies resolve "..".
func (b *bucket) allows(name string) bool {
	return !slices.Contains(strings.Split(name, "/"), "..") &&
		slices.ContainsFunc(b.prefixes, func(prefix string) bool { return below("/"+name, prefix) })
}

func (b *bucket) check(name string) error {
	if b.allows(name) {
		return nil
	}
	return b.policy.outside(b.root + "/" + name)
}

// allowed returns the allowed items of a listing: the prefix "data" also lists "data-private/".
func allowed[T any](b *bucket, prefix string, all iter.Seq2[T, error], name func(T) string) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		if err := b.check(prefix); err != nil {
			var none T
			yield(none, err)
			return
		}
		for item, err := range all {
			if (err != nil || b.allows(name(item))) && !yield(item, err) {
				return
			}
		}
	}
}

func (b *bucket) List(ctx context.Context, prefix, after string, shallow bool) iter.Seq2[object.Info, error] {
	return allowed(b, prefix, b.inner.List(ctx, prefix, after, shallow), func(i object.Info) string { return i.Name })
}

func (b *bucket) Unfinished(ctx context.Context, prefix string) iter.Seq2[object.Upload, error] {
	return allowed(b, prefix, b.inner.Unfinished(ctx, prefix), func(u object.Upload) string { return u.Name })
}

func (b *bucket) Stat(ctx context.Context, name string) (object.Info, error) {
	if err := b.check(name); err != nil {
		return object.Info{}, err
	}
	return b.inner.Stat(ctx, name)
}

func (b *bucket) Read(ctx context.Context, name, version string, p []byte, at int64) error {
	if err := b.check(name); err != nil {
		return err
	}
	return b.inner.Read(ctx, name, version, p, at)
}

func (b *bucket) Put(ctx context.Context, name string, data []byte, absent bool) error {
	if err := b.check(name); err != nil {
		return err
	}
	return b.inner.Put(ctx, name, data, absent)
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := b.check(name); err != nil {
		return err
	}
	return b.inner.Delete(ctx, name)
}

func (b *bucket) Begin(ctx context.Context, u *object.Upload) error {
	if err := b.check(u.Name); err != nil {
		return err
	}
	return b.inner.Begin(ctx, u)
}

func (b *bucket) Add(ctx context.Context, u *object.Upload, data []byte) (string, error) {
	if err := b.check(u.Name); err != nil {
		return "", err
	}
	return b.inner.Add(ctx, u, data)
}

func (b *bucket) Complete(ctx context.Context, u *object.Upload) error {
	if err := b.check(u.Name); err != nil {
		return err
	}
	return b.inner.Complete(ctx, u)
}

func (b *bucket) Abort(ctx context.Context, u *object.Upload) error {
	if err := b.check(u.Name); err != nil {
		return err
	}
	return b.inner.Abort(ctx, u)
}

func (b *bucket) Close() error { return b.inner.Close() }
