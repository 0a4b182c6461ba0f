//go:build unix

package confine_test

import (
	"context"
	"errors"
	"iter"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/confine"
)

func set(t *testing.T, p *confine.Policy) {
	confine.Set(p)
	t.Cleanup(func() { confine.Set(nil) })
}

func TestPaths(t *testing.T) {
	root := t.TempDir()
	at := func(name string) string { return root + "/" + name } // not cleaned
	var errs []error
	for _, name := range []string{"data/a.csv", "data/key.pem", "data/secrets/password", "data-private/b.csv", "other/deep/c.csv", "other/a.csv"} {
		errs = append(errs, os.MkdirAll(filepath.Dir(at(name)), 0o700), os.WriteFile(at(name), []byte(name), 0o600))
	}
	for link, target := range map[string]string{"data/out": "../other/deep", "data/in.csv": "a.csv", "data/dangling": at("other/new"),
		"data/loop": "loop", "data/key.csv": "key.pem", "alias": "data"} {
		errs = append(errs, os.Symlink(target, at(link)))
	}
	if err := errors.Join(append(errs, os.Link(at("data/key.pem"), at("data/hard.csv")))...); err != nil {
		t.Fatal(err)
	}
	protect := []string{at("data/key.pem"), at("alias/secrets"), at("data/key.pem.new")}
	protected := []string{"data/key.pem", "data/key.csv", "data/hard.csv", "data/key.pem.new", "data/secrets", "data/secrets/password", "data/secrets/new/file", "data/loop"}
	outside := []string{"", "data-private/b.csv", "data/../other/a.csv", "data/out/c.csv", "data/out/../a.csv", "data/dangling", "data/new/../out/c.csv", "*/a.csv"}
	inside := []string{"data", "data/a.csv", "data/in.csv", "alias/a.csv", "data/new/file", "data/*.csv", "other/../data/a.csv"}
	for _, c := range []struct{ allow, allowed, denied []string }{
		{[]string{"file://" + at("alias/")}, inside, slices.Concat(outside, protected)},
		{[]string{confine.Anywhere}, slices.Concat(inside, outside), protected},
		{[]string{"/"}, slices.Concat(inside, outside), protected},
		{nil, nil, slices.Concat(inside, outside, protected)},
	} {
		set(t, &confine.Policy{Allow: c.allow, Protect: protect})
		for _, name := range c.allowed {
			if err := confine.Check(at(name)); err != nil {
				t.Errorf("allow %v: %v", c.allow, err)
			}
		}
		for _, name := range c.denied {
			if _, err := confine.ReadFile(at(name)); !errors.Is(err, confine.ErrDenied) {
				t.Errorf("allow %v: %s: got %v", c.allow, name, err)
			}
		}
		if err := confine.Check("/proc/self/root" + at("data/a.csv")); !errors.Is(err, confine.ErrDenied) {
			t.Errorf("allow %v: through /proc: %v", c.allow, err)
		}
		if data, err := confine.ReadFile(at("data/in.csv")); c.allow != nil && string(data) != "data/a.csv" {
			t.Errorf("allow %v: read %q, %v", c.allow, data, err)
		}
	}
}

// listed is a bucket that can only list and describe its objects.
type listed struct{ object.Bucket }

func (listed) Stat(_ context.Context, name string) (object.Info, error) {
	return object.Info{Name: name}, nil
}

func (listed) List(_ context.Context, prefix, _ string, _ bool) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		for _, name := range []string{"data-private/b", "data/a"} {
			if strings.HasPrefix(name, prefix) && !yield(object.Info{Name: name}, nil) {
				return
			}
		}
	}
}

func TestBuckets(t *testing.T) {
	object.Register("listed", func(context.Context, *url.URL) (object.Bucket, error) { return listed{}, nil })
	set(t, &confine.Policy{Allow: []string{t.TempDir(), "listed://lake/data"}})
	for _, location := range []string{"listed://lake", "listed://lakes/data", "listed://lake/data-private", "listed://lake/data/../x", "listed://lake/data?endpoint=other"} {
		if _, _, err := confine.OpenBucket(t.Context(), location); !errors.Is(err, confine.ErrDenied) {
			t.Errorf("%s: got %v", location, err)
		}
	}
	b, _, err := confine.OpenBucket(t.Context(), "listed://lake/data/table?region=any")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Stat(t.Context(), "data/a"); err != nil {
		t.Error(err)
	}
	const name = "data-private/b" // as the metadata of a table might name it
	u := &object.Upload{Name: name}
	_, statErr := b.Stat(t.Context(), name)
	_, addErr := b.Add(t.Context(), u, nil)
	for i, err := range []error{statErr, addErr, b.Read(t.Context(), name, "", nil, 0), b.Put(t.Context(), name, nil, false), b.Delete(t.Context(), name),
		b.Begin(t.Context(), u), b.Complete(t.Context(), u), b.Abort(t.Context(), u)} {
		if !errors.Is(err, confine.ErrDenied) {
			t.Errorf("request %d: got %v", i, err)
		}
	}
	var names []string
	for o, err := range b.List(t.Context(), "data", "", false) {
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, o.Name)
	}
	if !slices.Equal(names, []string{"data/a"}) {
		t.Errorf("listed %v", names)
	}
}
