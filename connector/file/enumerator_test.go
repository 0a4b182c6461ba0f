package file

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// folder makes files with their name as content.
func folder(t testing.TB, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, n := range names {
		p := filepath.Join(dir, n)
		ok(t, os.MkdirAll(filepath.Dir(p), 0o777))
		ok(t, os.WriteFile(p, []byte(n), 0o666))
	}
	return dir
}

func ids(dir string, d operator.Discovery) []string {
	var s []string
	for _, sp := range d.Splits {
		id := strings.TrimPrefix(sp.ID, dir+"/")
		s = append(s, id[:strings.LastIndexByte(id, ':')])
	}
	return s
}

func TestList(t *testing.T) {
	dir := folder(t, "a.txt", "b.txt", ".hidden", "_SUCCESS", "c.tmp", "d.inprogress", "sub/e.txt", "sub/deep/f.txt", ".git/g", "_temporary/0/e.txt", "_temporary/e.txt", "dt=1/x", "dt=2/y", "_dt=3/z", "_dt=3/_a=b", "[z]", "empty")
	ok(t, os.Truncate(filepath.Join(dir, "empty"), 0))
	for _, c := range []struct {
		path string
		opts []TextOption
		want string
	}{
		{"", nil, "[z] a.txt b.txt"},
		{"", []TextOption{Recursive()}, "[z] _dt=3/z a.txt b.txt dt=1/x dt=2/y sub/deep/f.txt sub/e.txt"},
		{"a.txt", nil, "a.txt"},
		{".hidden", nil, ".hidden"}, // it was named
		{"*.txt", nil, "a.txt b.txt"},
		{"dt=*/*", nil, "dt=1/x dt=2/y"},
		{"dt=*", nil, "dt=1/x dt=2/y"},
		{"_dt=*/*", nil, "_dt=3/z"}, // a partition, as Spark has it
		{"*=*/*", nil, "_dt=3/z dt=1/x dt=2/y"},
		{"?.txt", nil, "a.txt b.txt"},
		{"[ab].txt", nil, "a.txt b.txt"},
		{"[z]", nil, "[z]"},
		{"*/e.txt", nil, "sub/e.txt"},                                // not what another program has half written
		{"_temporary/*", nil, "_temporary/0/e.txt _temporary/e.txt"}, // it was named
	} {
		s := Text(filepath.Join(dir, c.path), c.opts...)
		e := must[operator.Enumerator](t)(s.Enumerator())
		d, err := e.Discover(context.Background())
		ok(t, err)
		if got := strings.Join(ids(dir, d), " "); got != c.want || !d.Done {
			t.Errorf("%q: got %q, want %q, done %t", c.path, got, c.want, d.Done)
		}
	}
	for path, want := range map[string]string{
		"nothing":  "no such file",
		"*.csv":    "no file matches",
		"[":        "syntax error",
		"no/*.csv": "no file matches",
	} {
		e := must[operator.Enumerator](t)(Text(filepath.Join(dir, path)).Enumerator())
		if _, err := e.Discover(context.Background()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", path, err, want)
		}
	}
	parts := folder(t, "dt=2/y", "dt=1/x", "_SUCCESS")
	if _, err := must[operator.Enumerator](t)(Text(parts).Enumerator()).Discover(t.Context()); err == nil || !strings.Contains(err.Error(), "contains no files, only partition directories such as dt=1; set Recursive") {
		t.Errorf("only partitions: %v", err)
	}
	// A link that leads back up is followed once.
	loop := folder(t, "a/x", "b/y")
	ok(t, os.Symlink(loop, filepath.Join(loop, "a", "up")))
	ok(t, os.Symlink(filepath.Join(loop, "b"), filepath.Join(loop, "c")))
	around := must[operator.Enumerator](t)(Text(loop, Recursive()).Enumerator())
	if d, err := around.Discover(context.Background()); err != nil || strings.Join(ids(loop, d), " ") != "a/x b/y c/y" {
		t.Errorf("a loop: %v, %v", ids(loop, d), err)
	}
	// A pipe has no size before it is read, and can be read once only: it would count as empty.
	pipe := filepath.Join(t.TempDir(), "pipe")
	ok(t, syscall.Mkfifo(pipe, 0o600))
	e := must[operator.Enumerator](t)(Text(pipe).Enumerator())
	if _, err := e.Discover(context.Background()); err == nil || !strings.Contains(err.Error(), "is a pipe") || flow.FailureOf(err).Retryable {
		t.Errorf("a pipe: %v", err)
	}
	e = must[operator.Enumerator](t)(Text(dir, MaxFiles(2)).Enumerator())
	if _, err := e.Discover(context.Background()); err == nil || !strings.Contains(err.Error(), "MaxFiles") {
		t.Errorf("too many files: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	e = must[operator.Enumerator](t)(Text(dir).Enumerator())
	if _, err := e.Discover(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}

func TestBoundedOverRestart(t *testing.T) {
	dir := folder(t, "a", "b")
	e := must[operator.Enumerator](t)(Text(dir).Enumerator())
	d, err := e.Discover(context.Background())
	ok(t, err)
	if len(d.Splits) != 2 {
		t.Fatalf("%d splits", len(d.Splits))
	}
	saved := must[[]byte](t)(e.Snapshot())
	e = must[operator.Enumerator](t)(Text(dir).Enumerator())
	ok(t, e.Restore(saved))
	if d, err = e.Discover(context.Background()); err != nil || len(d.Splits) != 0 || !d.Done {
		t.Errorf("after a restart: %+v, %v", d, err)
	}
	if err := e.Restore([]byte("junk")); err == nil {
		t.Error("junk was restored")
	}
	ok(t, must[operator.Enumerator](t)(Text(dir+"/").Enumerator()).Restore(saved))
	if err := must[operator.Enumerator](t)(Text(folder(t, "c")).Enumerator()).Restore(saved); err == nil || !strings.Contains(err.Error(), "resume with the old path") {
		t.Errorf("another path: %v", err)
	}
}

func TestWatch(t *testing.T) {
	dir := folder(t, "old")
	now := time.Now()
	age := func(name string, d time.Duration) {
		ok(t, os.Chtimes(filepath.Join(dir, name), time.Time{}, now.Add(-d)))
	}
	put := func(name, data string, d time.Duration) {
		ok(t, os.WriteFile(filepath.Join(dir, name), []byte(data), 0o666))
		age(name, d)
	}
	age("old", time.Hour)
	src := Text(dir, Watch(time.Second))
	if !src.Info().Unbounded {
		t.Error("a watched source is bounded")
	}
	start := func(src operator.Source[string], saved []byte) *enumerator {
		e := must[operator.Enumerator](t)(src.Enumerator()).(*enumerator)
		e.now = func() time.Time { return now }
		if saved != nil {
			ok(t, e.Restore(saved))
		}
		return e
	}
	e := start(src, nil)
	next := func(want ...string) {
		t.Helper()
		d, err := e.Discover(context.Background())
		ok(t, err)
		if got := ids(dir, d); !slices.Equal(got, want) || d.Done || d.After != time.Second {
			t.Fatalf("got %q, want %q; %+v", got, want, d)
		}
	}
	next("old")
	next()
	put("growing", "a", 0)
	put("empty", "", time.Hour)
	put("renamed", "x", 2*time.Minute)
	put("second", "x", time.Minute)
	put(".hidden", "x", time.Minute)
	next("renamed", "second") // by age
	put("growing", "ab", 0)
	next() // not the same as before
	next("growing")
	put("empty", "now it is not", time.Minute)
	next("empty")

	// Over a restart nothing comes twice.
	e = start(src, must[[]byte](t)(e.Snapshot()))
	next()
	// A name may be used again when its file has been away.
	ok(t, os.Remove(filepath.Join(dir, "old")))
	next()
	if _, ok := e.seen[filepath.Join(dir, "old")]; ok {
		t.Error("a removed file is remembered")
	}
	put("old", "new content", time.Minute)
	next("old")
	// But not be written over.
	put("old", "newer content", time.Minute)
	if _, err := e.Discover(context.Background()); !errors.Is(err, ErrChanged) || !strings.Contains(err.Error(), "IgnoreChanged") {
		t.Errorf("a changed file: %v", err)
	}
	e = start(Text(dir, Watch(time.Second), IgnoreChanged()), must[[]byte](t)(e.Snapshot()))
	next()
}

// TestWatchCopiedBack: files that were copied back to their place, as from a backup, are those that were read. Others of the
// same size are not.
func TestWatchCopiedBack(t *testing.T) {
	for _, c := range []struct {
		name   string
		looks  int // at the folder, before the job ends
		change func(path string, was time.Time) error
		want   string
	}{
		{"with another time", 2, func(p string, was time.Time) error { return os.Chtimes(p, time.Time{}, was.Add(time.Hour)) }, ""},
		{"by tar, before it was looked at", 1, func(p string, was time.Time) error { return os.Chtimes(p, time.Time{}, was.Truncate(time.Second)) }, ""},
		{"written again", 2, func(p string, was time.Time) error {
			return errors.Join(os.WriteFile(p, []byte("A"), 0o666), os.Chtimes(p, time.Time{}, was.Add(time.Hour)))
		}, "IgnoreChanged"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := folder(t, "a")
			path, was := filepath.Join(dir, "a"), time.Date(2026, 1, 2, 3, 4, 5, 678901234, time.UTC)
			ok(t, os.Chtimes(path, time.Time{}, was))
			src := Text(dir, Watch(time.Second))
			e := must[operator.Enumerator](t)(src.Enumerator())
			for range c.looks {
				must[operator.Discovery](t)(e.Discover(t.Context()))
			}
			saved := must[[]byte](t)(e.Snapshot())
			ok(t, c.change(path, was))
			e = must[operator.Enumerator](t)(src.Enumerator())
			ok(t, e.Restore(saved))
			d, err := e.Discover(t.Context())
			if c.want != "" {
				if !errors.Is(err, ErrChanged) || !strings.Contains(err.Error(), c.want) {
					t.Errorf("got %v", err)
				}
				return
			}
			ok(t, err)
			if len(d.Splits) > 0 {
				t.Errorf("it is read again: %q", ids(dir, d))
			}
		})
	}
}

func TestListingIsCompact(t *testing.T) {
	e := &enumerator{set: settings{watch: time.Second}, seen: map[string]stamp{}}
	for i := range 10_000 {
		e.seen[fmt.Sprintf("/data/clicks/dt=2026-01-%02d/part-%08d.jsonl.gz", i%30, i*7919)] = stamp{int64(1_000_000 + i*31%5000), 1_700_000_000_000_000_000 + int64(i)*1_234_567_891, xxh3.HashString(fmt.Sprint(i))}
	}
	b := must[[]byte](t)(e.Snapshot())
	if n := len(b) / len(e.seen); n > 30 {
		t.Errorf("%d bytes for each file", n)
	}
	var again enumerator
	ok(t, again.Restore(b))
	if len(again.seen) != len(e.seen) {
		t.Errorf("%d files of %d", len(again.seen), len(e.seen))
	}
	for p, s := range e.seen {
		if again.seen[p] != s {
			t.Fatalf("%s is %v, was %v", p, again.seen[p], s)
		}
	}
}

func TestReaderPause(t *testing.T) {
	dir := folder(t, "a", "b")
	r := run[string]{t: t, src: Text(dir)}
	splits, err := r.discover()
	ok(t, err)
	rd := r.reader()
	defer rd.Close()
	for _, s := range splits {
		ok(t, rd.Add(s))
	}
	rd.Pause(splits[0].ID, true)
	var into operator.Records[string]
	_, err = rd.Read(&into, 10)
	ok(t, err)
	if !slices.Equal(into.Values, []string{"b"}) || !into.Done || rd.Where() == "" {
		t.Errorf("got %q of %q, done %t", into.Values, into.Split, into.Done)
	}
	st, err := rd.Read(&into, 10)
	if err != nil || !st.Wait {
		t.Errorf("only paused splits: %v, %v", st, err)
	}
	rd.Pause(splits[0].ID, false)
	into = operator.Records[string]{}
	if _, err = rd.Read(&into, 10); err != nil || !slices.Equal(into.Values, []string{"a"}) {
		t.Errorf("got %q, %v", into.Values, err)
	}
	if err := rd.Add(operator.Split{ID: "x", Data: []byte("junk")}); err == nil {
		t.Error("junk was added")
	}
}

// TestReaderQueued: a split that waits for its turn says so, or it would count as idle.
func TestReaderQueued(t *testing.T) {
	r := run[string]{t: t, src: Text(folder(t, "a", "b"))}
	splits, err := r.discover()
	ok(t, err)
	rd := r.reader()
	defer rd.Close()
	for _, s := range splits {
		ok(t, rd.Add(s))
	}
	for _, waits := range []bool{true, false} {
		_, err := rd.Read(&operator.Records[string]{}, 10)
		ok(t, err)
		if q, ok := rd.(operator.QueueReader); !ok || q.Queued(splits[1].ID) != waits {
			t.Errorf("the second split waits: want %t", waits)
		}
	}
}
