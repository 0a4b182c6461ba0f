package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// Objects is the conformance suite for buckets with user data. open returns a bucket and a directory in it, with a
// trailing slash, that the test may use.
func Objects(t *testing.T, open func(t *testing.T) (b object.Bucket, folder string)) {
	for name, test := range map[string]func(*testing.T, object.Bucket, string){
		"names": objectNames, "versions": objectVersions, "conditions": objectConditions, "uploads": objectUploads, "files": objectFiles,
	} {
		t.Run(name, func(t *testing.T) {
			b, folder := open(t)
			defer b.Close()
			test(t, b, folder)
		})
	}
}

func no(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func named(t *testing.T, b object.Bucket, prefix string, shallow bool) (names []string) {
	t.Helper()
	for info, err := range b.List(t.Context(), prefix, "", shallow) {
		no(t, err)
		if info.Folder != strings.HasSuffix(info.Name, "/") || !info.Folder && (info.Version == "" || info.Modified.IsZero()) {
			t.Errorf("listed as %+v", info)
		}
		names = append(names, strings.TrimPrefix(info.Name, prefix))
	}
	return names
}

func objectNames(t *testing.T, b object.Bucket, folder string) {
	all := []string{"a b.csv", "a%20b.csv", "a+b&c=d.csv", "deep/er/x", "deep/y", "deep2/z", "größe/=1.csv", "x#1?.csv"}
	for _, name := range all {
		no(t, b.Put(t.Context(), folder+name, []byte(name), false))
	}
	if got := named(t, b, folder, false); !slices.Equal(got, all) {
		t.Errorf("listed %q", got)
	}
	if got, want := named(t, b, folder, true), []string{"a b.csv", "a%20b.csv", "a+b&c=d.csv", "deep/", "deep2/", "größe/", "x#1?.csv"}; !slices.Equal(got, want) {
		t.Errorf("in the folder itself there are %q", got)
	}
	if got := named(t, b, folder+"deep", false); !slices.Equal(got, []string{"/er/x", "/y", "2/z"}) {
		t.Errorf("by a part of a name %q", got)
	}
	for _, name := range all {
		p := make([]byte, len(name))
		if err := b.Read(t.Context(), folder+name, "", p, 0); err != nil || string(p) != name {
			t.Errorf("%q holds %q: %v", name, p, err)
		}
		no(t, b.Delete(t.Context(), folder+name))
		no(t, b.Delete(t.Context(), folder+name))
	}
	if got := named(t, b, folder, false); len(got) > 0 {
		t.Errorf("left are %q", got)
	}
}

func objectVersions(t *testing.T, b object.Bucket, folder string) {
	name := folder + "a"
	no(t, b.Put(t.Context(), name, []byte("0123456789"), false))
	was, err := b.Stat(t.Context(), name)
	no(t, err)
	if was.Size != 10 || was.Name != name {
		t.Errorf("%+v", was)
	}
	p := make([]byte, 3)
	if err := b.Read(t.Context(), name, was.Version, p, 4); err != nil || string(p) != "456" {
		t.Errorf("%q: %v", p, err)
	}
	no(t, b.Put(t.Context(), name, []byte("abcdefghij"), false))
	if err := b.Read(t.Context(), name, was.Version, p, 4); !errors.Is(err, object.ErrChanged) || errors.Is(err, store.ErrTemporary) {
		t.Errorf("written again: %q, %v", p, err)
	}
	no(t, b.Delete(t.Context(), name))
	if err := b.Read(t.Context(), name, was.Version, p, 4); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("removed: %v", err)
	}
	if _, err := b.Stat(t.Context(), name); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("removed: %v", err)
	}
}

func objectConditions(t *testing.T, b object.Bucket, folder string) {
	err := b.Put(t.Context(), folder+"a", []byte("first"), true)
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	}
	no(t, err)
	if err := b.Put(t.Context(), folder+"a", []byte("second"), true); !errors.Is(err, store.ErrExists) {
		t.Errorf("put-if-absent of an existing object: %v", err)
	}
}

func objectUploads(t *testing.T, b object.Bucket, folder string) {
	b = object.Retry(b, store.RetryPolicy{})
	data := make([]byte, 18<<20)
	fill(data)
	send := func(name string, data []byte) *object.Upload {
		w := object.Create(t.Context(), b, folder+name)
		for rest := data; len(rest) > 0; rest = rest[min(len(rest), 1_000_003):] {
			_, err := w.Write(rest[:min(len(rest), 1_000_003)])
			no(t, err)
		}
		u, err := w.Finish()
		no(t, err)
		return u
	}
	visible := func() []string {
		return slices.DeleteFunc(named(t, b, folder, false), func(name string) bool { return strings.HasPrefix(name, ".") })
	}
	large, small, other := send("large", data), send("small", []byte("x")), send("small", []byte("y"))
	if got := visible(); len(got) > 0 {
		t.Errorf("visible before they are complete: %q", got)
	}
	for range 3 { // An answer may be lost.
		no(t, b.Complete(t.Context(), large))
		no(t, b.Complete(t.Context(), small))
	}
	if err := b.Complete(t.Context(), other); !errors.Is(err, store.ErrExists) {
		t.Errorf("completing an upload over an existing object: %v", err)
	}
	no(t, b.Abort(t.Context(), other))
	got := make([]byte, len(data))
	if err := b.Read(t.Context(), folder+"large", "", got, 0); err != nil || !bytes.Equal(got, data) {
		t.Errorf("different bytes were read back: %v", err)
	}
	if got := visible(); !slices.Equal(got, []string{"large", "small"}) {
		t.Errorf("there are %q", got)
	}

	// What is dropped never shows.
	w := object.Create(t.Context(), b, folder+"dropped")
	_, err := w.Write(data[:9<<20])
	no(t, err)
	no(t, w.Abort())
	gone := send("gone", data[:9<<20])
	no(t, b.Abort(t.Context(), gone))
	no(t, b.Abort(t.Context(), gone))
	for u, err := range b.Unfinished(t.Context(), folder) {
		t.Errorf("there still is an upload of %s: %v", u.Name, err)
	}
	if got := named(t, b, folder, false); !slices.Equal(got, []string{"large", "small"}) {
		t.Errorf("there are %q", got)
	}
	no(t, b.Delete(t.Context(), folder+"small"))
	if err := b.Complete(t.Context(), small); !errors.Is(err, object.ErrNoUpload) {
		t.Errorf("completed, and removed since: %v", err)
	}
}

func fill(data []byte) {
	r := rand.NewChaCha8([32]byte{1})
	_, _ = r.Read(data) // It has no errors.
}

// objectFiles reads anywhere in objects of several sizes, and compares.
func objectFiles(t *testing.T, b object.Bucket, folder string) {
	r := rand.New(rand.NewPCG(20, 1))
	for i, size := range []int{0, 1, 100_000, 1 << 20, 7<<20 + 13} {
		data := make([]byte, size)
		fill(data)
		name := fmt.Sprint(folder, "f", i)
		no(t, b.Put(t.Context(), name, data, false))
		info, err := b.Stat(t.Context(), name)
		no(t, err)
		for range 4 {
			compare(t, r, object.OpenFile(t.Context(), b, info), data)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	info, err := b.Stat(ctx, fmt.Sprint(folder, "f4"))
	no(t, err)
	f := object.OpenFile(ctx, b, info)
	defer f.Close()
	cancel()
	if _, err := f.Read(make([]byte, 10)); err == nil {
		t.Error("reading continues after the context was cancelled")
	}
}

func compare(t *testing.T, r *rand.Rand, f *object.File, data []byte) {
	defer f.Close()
	size := int64(len(data))
	if r.IntN(2) == 0 && size > 0 {
		var ranges []object.Range
		for range r.IntN(5) {
			from := r.Int64N(size)
			ranges = append(ranges, object.Range{From: from, To: from + r.Int64N(size-from+1)})
		}
		f.Expect(ranges...)
	}
	for range 20 {
		at := r.Int64N(size + 1)
		p := make([]byte, r.Int64N(size-at+2))
		n, err := f.ReadAt(p, at)
		if want := min(int64(len(p)), size-at); int64(n) != want || !bytes.Equal(p[:n], data[at:at+want]) || err != nil && (!errors.Is(err, io.EOF) || int64(len(p)) == want) {
			t.Fatalf("%d bytes at %d of %d: got %d, or different bytes: %v", len(p), at, size, n, err)
		}
	}
	at, err := f.Seek(r.Int64N(size+1), io.SeekStart)
	no(t, err)
	rest, err := io.ReadAll(f)
	if err != nil || !bytes.Equal(rest, data[at:]) {
		t.Fatalf("got %d bytes from %d of %d, or different bytes: %v", len(rest), at, size, err)
	}
}
