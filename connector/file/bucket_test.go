package file

import (
	"context"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/url"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// TestBucketColumns reads one column of eight, and so fetches little of the file.
func TestBucketColumns(t *testing.T) {
	type wide struct{ A, B, C, D, E, F, G, H string }
	type narrow struct{ C string }
	credentials(t)
	s := storetest.NewS3()
	defer s.Close()
	dir := folderOf(s)(t)
	r := rand.NewChaCha8([32]byte{20})
	text := func() string {
		b := make([]byte, 40)
		_, _ = r.Read(b) // It has no errors.
		return hex.EncodeToString(b)
	}
	j := &sinktest.Job[wide]{Name: "job"}
	ok(t, j.Start(t.Context(), ParquetSink[wide](dir)))
	rows := make([]wide, 20_000)
	for i := range rows {
		rows[i] = wide{text(), text(), text(), text(), text(), text(), text(), text()}
	}
	ok(t, j.Write(rows...))
	must[bool](t)(j.End(t.Context()))
	j.Stop()
	all := run[wide]{t: t, src: Parquet[wide](dir)}
	before := s.Read()
	ok(t, all.all())
	whole := s.Read() - before
	some := run[narrow]{t: t, src: Parquet[narrow](dir)}
	before = s.Read()
	ok(t, some.all())
	if part := s.Read() - before; part > whole/4 {
		t.Errorf("%d bytes were fetched for one column, %d for all", part, whole)
	}
	before = s.Read()
	scanned := scanTexts(t, openTable(t, dir, nil), table.ScanRequest{Columns: []string{"C"}}, (*chunkReader).Lend, map[string]bool{})
	if part := s.Read() - before; part > whole/4 || len(scanned) != len(rows) {
		t.Fatalf("a scan of %d rows has fetched %d bytes for one column, %d for all", len(scanned), part, whole)
	}
	for i, v := range some.values {
		if v.C != rows[i].C || scanned[i][0] != v.C {
			t.Fatalf("row %d is another", i)
		}
	}
	if len(some.values) != len(rows) || len(all.values) != len(rows) || all.values[7] != rows[7] {
		t.Errorf("%d and %d rows of %d", len(some.values), len(all.values), len(rows))
	}
}

// TestObjectChanged: what happens to an object between the listing and its end is told.
func TestObjectChanged(t *testing.T) {
	credentials(t)
	s := storetest.NewS3()
	defer s.Close()
	for _, large := range []bool{false, true} {
		text := "old line\n"
		if large {
			text = strings.Repeat(text, 400_000)
		}
		for _, c := range []struct {
			what   string
			change func(path string)
			opts   []TextOption
			want   error
		}{
			{"written again", func(p string) { save(t, p, strings.ReplaceAll(text, "old", "new")) }, nil, ErrChanged},
			{"accepted", func(p string) { save(t, p, strings.ReplaceAll(text, "old", "new")) }, []TextOption{IgnoreChanged()}, nil},
			{"grown", func(p string) { save(t, p, text+text) }, []TextOption{IgnoreChanged()}, ErrChanged},
			{"removed", func(p string) {
				b, _, err := object.Open(t.Context(), p)
				ok(t, err)
				_, name, _, _ := object.Split(p)
				ok(t, b.Delete(t.Context(), name))
				ok(t, b.Close())
			}, nil, ErrVanished},
		} {
			path := below(folderOf(s)(t), "in.txt")
			save(t, path, text)
			r := run[string]{t: t, src: Text(path, c.opts...)}
			splits, err := r.discover()
			ok(t, err)
			c.change(path)
			if err := r.read(splits); !errors.Is(err, c.want) || c.want == nil && !strings.HasPrefix(r.values[0], "new") {
				t.Errorf("%s: %v", c.what, err)
			}
		}
	}
}

// TestBucketBrokenOff: a writer that ends before its epoch drops what it has sent, and removes no object.
func TestBucketBrokenOff(t *testing.T) {
	credentials(t)
	s := storetest.NewS3()
	defer s.Close()
	var removed atomic.Int32
	s.Refuse(func(r *http.Request) int {
		if r.Method == http.MethodDelete && !r.URL.Query().Has("uploadId") {
			removed.Add(1)
		}
		return 0
	})
	j := &sinktest.Job[numbered]{Name: "job"}
	ok(t, j.Start(t.Context(), JSONLinesSink[numbered](folderOf(s)(t))))
	removed.Store(0) // The committer looks for notes of runs before.
	ok(t, j.Write(numbered{N: 1}))
	j.Stop()
	if n := removed.Load(); n > 0 || s.Uploads() > 0 {
		t.Errorf("%d objects were removed, %d uploads are left", n, s.Uploads())
	}
}

// TestTakenAway ends a job when its objects have appeared and the epoch is not marked yet. A reader has taken them away by the time
// it goes on. An upload that somebody has dropped is told, before and after that.
func TestTakenAway(t *testing.T) {
	credentials(t)
	for name, c := range map[string]struct {
		began, old bool
		want       error
	}{
		"taken":                          {began: true},
		"dropped before the commit":      {want: ErrLost},
		"so old that a rule may drop it": {began: true, old: true, want: ErrLost},
	} {
		t.Run(name, func(t *testing.T) {
			s := storetest.NewS3()
			defer s.Close()
			dir := folderOf(s)(t)
			j := &sinktest.Job[numbered]{Name: "job"}
			defer j.Stop()
			ok(t, j.Start(t.Context(), JSONLinesSink[numbered](dir)))
			ok(t, j.Write(numbered{N: 1}))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.began {
				s.Refuse(func(r *http.Request) int {
					if r.Method == http.MethodPut && strings.Contains(r.URL.Path, ".published-") {
						cancel()
						return http.StatusServiceUnavailable
					}
					return 0
				})
			} else {
				j.BeforeCommit = func() error { return errors.New("the job has died") }
			}
			if in, err := j.End(ctx); !in || err == nil {
				t.Fatal(in, err)
			}
			s.Refuse(nil)
			b, _, err := object.Open(t.Context(), dir)
			ok(t, err)
			_, prefix, _, _ := object.Split(dir)
			for o, err := range b.List(t.Context(), prefix, "", false) {
				ok(t, err)
				if strings.HasSuffix(o.Name, ".jsonl") {
					ok(t, b.Delete(t.Context(), o.Name))
				}
			}
			for u, err := range b.Unfinished(t.Context(), prefix) {
				ok(t, err)
				ok(t, b.Abort(t.Context(), &u))
			}
			ok(t, b.Close())
			if c.old {
				var p prepared
				ok(t, msgpack.Unmarshal(j.Prepared[0], &p))
				p.Parts[0].Upload.Begun -= 24 * 3600
				j.Prepared[0] = must[[]byte](t)(msgpack.Marshal(&p))
			}
			if err := j.Start(t.Context(), JSONLinesSink[numbered](dir)); !errors.Is(err, c.want) {
				t.Errorf("going on: %v; want %v", err, c.want)
			}
		})
	}
}

// hanging is a bucket that answers for uploads that are made, and not for those that are dropped.
type hanging struct{ object.Bucket }

func (hanging) Begin(context.Context, *object.Upload) error                 { return nil }
func (hanging) Add(context.Context, *object.Upload, []byte) (string, error) { return "part", nil }
func (hanging) Close() error                                                { return nil }

func (hanging) Abort(ctx context.Context, _ *object.Upload) error {
	<-ctx.Done()
	return ctx.Err()
}

// TestBucketHangs: a task whose store does not answer any more ends soon, however many files it has begun.
func TestBucketHangs(t *testing.T) {
	object.Register("hanging", func(context.Context, *url.URL) (object.Bucket, error) { return hanging{}, nil })
	synctest.Test(t, func(t *testing.T) {
		w := must[operator.Writer[string]](t)(TextSink("hanging://bucket/out", RollSize(1)).Writer(writerContext(0, 1)))
		for range 500 {
			ok(t, w.Write(batch("x")))
		}
		began := time.Now()
		if err := w.Close(); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if took := time.Since(began); took > 2*dropTime {
			t.Errorf("it took %v", took)
		}
	})
}

// TestForbidden: a right that is missing is told at once.
func TestForbidden(t *testing.T) {
	credentials(t)
	s := storetest.NewS3()
	defer s.Close()
	var requests atomic.Int32
	s.Refuse(func(*http.Request) int { requests.Add(1); return http.StatusForbidden })
	r := run[string]{t: t, src: Text(s.Location("bucket/in.txt"))}
	if err := r.all(); err == nil || requests.Load() > 4 {
		t.Errorf("%d requests: %v", requests.Load(), err)
	}
	for path, says := range map[string]string{"gs://bucket/x": "checkpoint/store/cloud", "hdfs://host/x": "connector/file/hdfs", "ftp://host/x": "does not support the scheme", "s3:///x": "names no bucket"} {
		if object.Check(path) == nil {
			continue // The integration tests know all schemes.
		}
		if err := Text(path).(interface{ Validate() error }).Validate(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", path, err)
		}
	}
	if TextSink("s3://bucket/x", KeepOpen(1)).Validate() == nil || JSONLines[numbered]("s3://bucket/x", Follow(1)).(interface{ Validate() error }).Validate() == nil {
		t.Error("objects are to grow")
	}
}

// BenchmarkManyObjects lists 100,000 objects, up to the first splits.
func BenchmarkManyObjects(b *testing.B) {
	b.Setenv("AWS_ACCESS_KEY_ID", "key")
	b.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	s := storetest.NewS3()
	defer s.Close()
	s.Page(1000)
	names := make([]string, 100_000)
	for i := range names {
		names[i] = "bucket/events/year=2026/month=05/" + strings.Repeat("0", i%3) + hex.EncodeToString([]byte{byte(i >> 16), byte(i >> 8), byte(i)}) + ".jsonl.zst"
	}
	s.Store(names, []byte("x\n"))
	source := Text(s.Location("bucket/events"), Recursive())
	held := func() float64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / (1 << 20)
	}
	for b.Loop() {
		before := held()
		e := must[operator.Enumerator](b)(source.Enumerator())
		d := must[operator.Discovery](b)(e.Discover(b.Context()))
		saved := must[[]byte](b)(e.Snapshot())
		b.ReportMetric(held()-before, "MB-held")
		b.ReportMetric(float64(len(saved))/1024, "KB-snapshot")
		b.ReportMetric(float64(len(d.Splits)), "splits")
		ok(b, e.Close())
	}
}
