package file

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirflow/weir/checkpoint/store/object"
	_ "github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// place is where files can be: a folder of this machine, or of a bucket. All that is tested of one is tested of each.
type place struct {
	name string
	// folder gives a new one.
	folder func(t testing.TB) string
}

func places(t *testing.T) []place {
	s := storetest.NewS3()
	t.Cleanup(s.Close)
	credentials(t)
	return []place{{"disk", func(t testing.TB) string { return t.TempDir() }}, {"s3", folderOf(s)}}
}

func credentials(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
}

var made atomic.Int32

func folderOf(s *storetest.S3) func(testing.TB) string {
	return func(testing.TB) string { return s.Location(fmt.Sprintf("bucket/some folder/%d", made.Add(1))) }
}

// below is the URL of a name in a folder.
func below(folder, name string) string {
	url, query, ok := strings.Cut(folder, "?")
	if ok {
		query = "?" + query
	}
	return url + "/" + name + query
}

// save writes a file, whatever there is.
func save(t testing.TB, path, data string) {
	t.Helper()
	if !object.IsURL(path) {
		ok(t, os.MkdirAll(filepath.Dir(path), 0o777))
		ok(t, os.WriteFile(path, []byte(data), 0o666))
		return
	}
	b, _, err := object.Open(t.Context(), path)
	ok(t, err)
	defer b.Close()
	_, name, _, err := object.Split(path)
	ok(t, err)
	ok(t, b.Put(t.Context(), name, []byte(data), false))
}

// TestPlaces takes each format through sink and source, cut off and taken up anywhere.
func TestPlaces(t *testing.T) { suite(t, places(t)) }

func suite(t *testing.T, places []place) {
	for _, p := range places {
		t.Run(p.name, func(t *testing.T) {
			t.Run("formats", func(t *testing.T) { formats(t, p) })
			t.Run("kills", func(t *testing.T) { kills(t, p) })
			t.Run("backup", func(t *testing.T) { backup(t, p) })
			t.Run("exists", func(t *testing.T) { exists(t, p) })
		})
	}
	t.Run("listings", func(t *testing.T) { listings(t, places) })
}

func formats(t *testing.T, p place) {
	records := make([]numbered, 300)
	for i := range records {
		records[i] = numbered{i, strings.Repeat("x", i%9)}
	}
	for _, codec := range []Codec{None, Zstd} {
		for name, sink := range map[string]func(dir string, opts ...SinkOption) *Sink[numbered]{
			"csv":  func(dir string, opts ...SinkOption) *Sink[numbered] { return CSVSink[numbered](dir, opts[0]) },
			"json": JSONLinesSink[numbered], "avro": AvroSink[numbered], "parquet": ParquetSink[numbered],
		} {
			dir := p.folder(t)
			s := sink(dir, Compression(codec))
			s.set.testing.rowGroup = 1000
			j := &sinktest.Job[numbered]{Name: "job", Subtasks: 2}
			ok(t, j.Start(t.Context(), s))
			ok(t, j.Write(records...))
			must[bool](t)(j.End(t.Context()))
			j.Stop()
			source := map[string]operator.Source[numbered]{
				"csv":     CSV[numbered](dir, SplitSize(500), SingleLine()),
				"json":    JSONLines[numbered](dir, SplitSize(500)),
				"avro":    Avro[numbered](dir, SplitSize(500)),
				"parquet": Parquet[numbered](dir, SplitSize(500)),
			}[name]
			t.Run(fmt.Sprint(name, codec), func(t *testing.T) { sourcetest.Survive(t, source, 4, sourcetest.Options{}) })
			if got := read(t, source); !slices.Equal(got, records) {
				t.Errorf("%s: %d records came back, or others", name, len(got))
			}
		}
	}
}

// read returns all records, in order of their numbers.
func read(t testing.TB, src operator.Source[numbered]) []numbered {
	t.Helper()
	r := run[numbered]{t: t, src: src}
	ok(t, r.all())
	slices.SortFunc(r.values, func(a, b numbered) int { return a.N - b.N })
	return r.values
}

// kills ends a job anywhere, and wants each record once in the end.
func kills(t *testing.T, p place) {
	for seed := range uint64(5) {
		r := rand.New(rand.NewPCG(20, seed))
		dir := p.folder(t)
		sink := JSONLinesSink[numbered](dir).PartitionBy(func(n numbered) string { return fmt.Sprint("p=", n.N%2) })
		j := &sinktest.Job[numbered]{Name: "job", Subtasks: 2}
		done := 0
		for done < 40 {
			ctx, cancel := context.WithCancel(t.Context())
			if err := j.Start(ctx, sink); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			for range r.IntN(4) {
				for i := range 5 {
					ok(t, j.Write(numbered{N: done + i}))
				}
				before := r.IntN(4) == 0
				j.BeforeManifest = func() error {
					if before {
						return context.Canceled
					}
					return nil
				}
				if r.IntN(4) == 0 {
					cancel()
				}
				in, err := j.End(ctx)
				if in {
					done += 5
				}
				if err != nil {
					break
				}
			}
			cancel()
		}
		ok(t, j.Start(t.Context(), sink))
		j.Stop()
		got := read(t, JSONLines[numbered](dir, Recursive()))
		for i, n := range got {
			if n.N != i {
				t.Fatalf("seed %d: record %d is %d", seed, i, n.N)
			}
		}
		if len(got) != done {
			t.Errorf("seed %d: %d records of %d", seed, len(got), done)
		}
	}
}

func backup(t *testing.T, p place) {
	dir := p.folder(t)
	err := sinktest.Backup(t, JSONLinesSink[numbered](dir), func(n int) numbered { return numbered{N: n} }, func(n numbered) bool {
		return slices.Contains(read(t, JSONLines[numbered](dir)), n)
	})
	if err == nil || !strings.Contains(err.Error(), "are newer than checkpoint 2") {
		t.Errorf("going back: %v", err)
	}
}

// exists runs three jobs into one folder.
func exists(t *testing.T, p place) {
	dir := p.folder(t)
	try := func(job string, n int, e Existing) error {
		j := &sinktest.Job[numbered]{Name: flow.JobID(job)}
		defer j.Stop()
		if err := j.Start(t.Context(), JSONLinesSink[numbered](dir, IfExists(e))); err != nil {
			return err
		}
		ok(t, j.Write(numbered{N: n}))
		must[bool](t)(j.End(t.Context()))
		return j.Committer.(operator.Ender).End(t.Context(), true)
	}
	ok(t, try("a", 1, Refuse))
	ok(t, try("b", 2, Append))
	if err := try("c", 3, Refuse); !errors.Is(err, ErrExists) {
		t.Errorf("refused: %v", err)
	}
	if got := read(t, JSONLines[numbered](dir)); !slices.Equal(got, []numbered{{N: 1}, {N: 2}}) {
		t.Errorf("appended: %v", got)
	}
	ok(t, try("c", 3, Replace))
	if got := read(t, JSONLines[numbered](dir)); !slices.Equal(got, []numbered{{N: 3}}) {
		t.Errorf("replaced: %v", got)
	}
	// The job is started anew: its epochs go on where they were, but its writers don't know where that is.
	sink := JSONLinesSink[numbered](dir, IfExists(Replace))
	c := must[operator.Committer](t)(sink.Committer(&operator.CommitterContext{Job: "c", Operator: "out", Attempt: 2, Anew: true}))
	ok(t, c.(operator.Recoverer).Recover(t.Context(), 1))
	ctx := writerContext(0, 2)
	ctx.Job = "c"
	w := must[operator.Writer[numbered]](t)(sink.Writer(ctx))
	ok(t, w.Write(batch(numbered{N: 4})))
	ok(t, c.Commit(t.Context(), 2, [][]byte{must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: 2}))}))
	ok(t, errors.Join(c.(operator.Ender).End(t.Context(), true), w.Close(), c.Close()))
	if got := read(t, JSONLines[numbered](dir)); !slices.Equal(got, []numbered{{N: 4}}) {
		t.Errorf("replaced by the same job: %v", got)
	}
}

// listings compares what patterns find in folders of the disk and in those of buckets.
func listings(t *testing.T, places []place) {
	r := rand.New(rand.NewPCG(20, 3))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	roots := make([]string, len(places))
	for i, p := range places {
		roots[i] = p.folder(t)
	}
	for range 40 {
		name := pick("a", "b", "year=2026", "_year=1", "_tmp", ".git") + "/"
		if r.IntN(2) == 0 {
			name += pick("a", "b", "c d", "_x=1") + "/"
		}
		if r.IntN(4) == 0 {
			name = ""
		}
		name += pick("1.csv", "2.csv", "x.txt", "_SUCCESS", ".hidden", "y.tmp", "z%20.csv")
		for _, root := range roots {
			save(t, below(root, name), "x")
		}
	}
	for _, pattern := range []string{"", "a", "a/", "a/1.csv", "*", "*.csv", "?.csv", "a/*", "*/*", "*/*.csv", "*/*/1.csv", "[ab]/x.txt", "year=*", "_*/*", "_tmp", "a/a", "b*/c d/*", "none", "no*"} {
		for _, recursive := range []bool{false, true} {
			var want string
			for i, root := range roots {
				set := &settings{}
				set.ensureDefaults()
				path, url, err := sourceAt(below(root, pattern), set, nil)
				ok(t, err)
				fsys := must[fileSystem](t)(reach(t.Context(), osFS{}, url))
				files, err := list(t.Context(), fsys, path, recursive, 1000)
				ok(t, leave(fsys))
				got := fmt.Sprint(err != nil)
				clean, _, _ := located(root, nil)
				for _, f := range files {
					got += " " + strings.TrimPrefix(f.path, clean)
					if !within(path, recursive, f.path) {
						t.Errorf("%s: %s does not name %s, which it has found", places[i].name, path, f.path)
					}
				}
				if i == 0 {
					want = got
				} else if got != want {
					t.Errorf("%s: %q, recursive %v, finds %s; on the disk %s", places[i].name, pattern, recursive, got, want)
				}
			}
		}
	}
}

// TestBucketFaults cuts off, and refuses, each request of a sink in turn: what is in the bucket in the end is right.
func TestBucketFaults(t *testing.T) {
	credentials(t)
	for _, status := range []int{-1, 503} {
		for at := int32(1); ; at++ {
			s := storetest.NewS3()
			var requests atomic.Int32
			s.Refuse(func(*http.Request) int {
				if requests.Add(1) == at {
					return status
				}
				return 0
			})
			dir := folderOf(s)(t)
			j := &sinktest.Job[numbered]{Name: "job"}
			ok(t, j.Start(t.Context(), JSONLinesSink[numbered](dir)))
			for n := range 2 {
				ok(t, j.Write(numbered{N: n}))
				must[bool](t)(j.End(t.Context()))
			}
			ok(t, j.Start(t.Context(), JSONLinesSink[numbered](dir)))
			j.Stop()
			end := requests.Load()
			if got := read(t, JSONLines[numbered](dir)); len(got) != 2 || got[1].N != 1 || s.Uploads() > 0 {
				t.Errorf("request %d, status %d: %v, and %d uploads", at, status, got, s.Uploads())
			}
			s.Close()
			if at > end {
				break
			}
		}
	}
}

// TestManyObjects lists a folder with more objects than are cut into splits at a time, goes on from a snapshot in the middle, and wants each once.
func TestManyObjects(t *testing.T) {
	credentials(t)
	s := storetest.NewS3()
	defer s.Close()
	s.Page(1000)
	names := make([]string, 3*together)
	for i := range names {
		names[i] = fmt.Sprintf("bucket/many/%06d.txt", i)
	}
	s.Store(names, []byte("x\n"))
	empty := make([]string, together+1)
	for i := range empty {
		empty[i] = fmt.Sprintf("bucket/many/-%06d.txt", i)
	}
	s.Store(empty, nil)
	source := Text(s.Location("bucket/many"))
	e := must[operator.Enumerator](t)(source.Enumerator())
	var found []string
	for looks := 0; ; looks++ {
		d := must[operator.Discovery](t)(e.Discover(t.Context()))
		if n := len(d.Splits); n > together || n == 0 && !d.Done {
			t.Fatalf("%d splits at once", n)
		}
		var ids []string
		for _, s := range d.Splits {
			ids = append(ids, s.ID)
		}
		found = append(found, ids...)
		if d.Done {
			break
		}
		if len(ids) > 0 && len(must[operator.Discovery](t)(e.Discover(t.Context())).Splits) > 0 {
			t.Error("more is found while nothing was read")
		}
		e.Finished(ids)
		if looks == 0 {
			saved := must[[]byte](t)(e.Snapshot())
			ok(t, e.Close())
			e = must[operator.Enumerator](t)(source.Enumerator())
			ok(t, e.Restore(saved))
		}
	}
	ok(t, e.Close())
	slices.Sort(found)
	if len(slices.Compact(found)) != len(names) {
		t.Errorf("%d objects were found of %d", len(found), len(names))
	}
}
