package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// TestPositions deletes rows by their places in files, as Spark and DuckDB do.
func TestPositions(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location, PartitionBy(Identity("city")))))
	write(t, j, 0, 30, 15)
	c, err := named(location, nil)
	no(t, err)
	lt, err := c.load(t.Context())
	no(t, err)
	list, err := lt.manifests(t.Context(), lt.current())
	no(t, err)
	gone := map[int]int64{0: 1, 1: 4, 2: 2} // in each file of the first epoch: of the rows 0 to 14, those with a third of them
	var files []*newFile
	for i := range list {
		no(t, lt.entries(t.Context(), &list[i], func(e *entry) error {
			if *e.Sequence != 1 {
				return nil
			}
			var b bytes.Buffer
			w, err := parquet.NewWriter(&b, []parquet.Schema{{Name: "file_path", Physical: parquet.Bytes, Meaning: parquet.Text, ID: pathID}, {Name: "pos", Physical: parquet.Int64, ID: positionID}}, parquet.Snappy, "test")
			no(t, err)
			no(t, w.Columns[0].Text(e.File.Path))
			no(t, w.Columns[1].Int64(gone[len(files)]))
			no(t, w.Close())
			path := fmt.Sprintf("%s/deletes-%d.parquet", location, len(files))
			no(t, lt.Set(t.Context(), path, b.Bytes()))
			of := *e
			of.Sequence, of.FileSequence, of.Status = nil, nil, added
			of.File = dataFile{Content: positions, Path: uri(path), Format: "PARQUET", Records: 1, Size: int64(b.Len()), Partition: e.File.Partition}
			files = append(files, &newFile{e: of})
			return nil
		}))
	}
	if len(files) != 3 {
		t.Fatalf("%d files", len(files))
	}
	s := &snapshot{ID: 7, Parent: lt.CurrentSnapshot, Sequence: lt.LastSequence + 1, Time: lt.LastUpdated, Summary: map[string]string{"operation": "delete"}}
	m := &manifests{t: lt, s: s, ctx: t.Context()}
	fresh, err := m.of(files, 0)
	no(t, err)
	no(t, m.list(append(fresh, list...), s.Parent))
	_, err = c.commit(t.Context(), lt, &change{snapshot: s})
	no(t, err)
	got, err := read(t, Source[ride](location))
	no(t, err)
	if len(got) != 27 || slices.ContainsFunc(got[12:], func(r ride) bool { return r.N < 15 }) {
		t.Errorf("%v", numbers(got))
	}
	write(t, j, 30, 33, 3)
	j.Stop()
	got, err = read(t, Source[ride](location, Where(table.Less("n", 15))))
	if err != nil || len(got) != 12 {
		t.Errorf("%v: %v", numbers(got), err)
	}
	type some struct {
		N    int64  `parquet:"n"`
		City string `parquet:"city"`
	}
	sourcetest.Survive(t, Source[some](location), 3, sourcetest.Options{})
}

// closing is a bucket that gives nothing once it is closed, as those of Google and Azure.
type closing struct {
	object.Bucket
	closed atomic.Bool
}

func init() {
	object.Register("closing", func(ctx context.Context, u *url.URL) (object.Bucket, error) {
		own := *u
		own.Scheme = "s3"
		b, _, err := object.Open(ctx, own.String())
		return &closing{Bucket: b}, err
	})
}

func (b *closing) Read(ctx context.Context, name, version string, p []byte, at int64) error {
	if b.closed.Load() {
		return errors.New("the bucket is closed")
	}
	return b.Bucket.Read(ctx, name, version, p, at)
}

func (b *closing) Close() error {
	b.closed.Store(true)
	return b.Bucket.Close()
}

// TestClosed deletes rows, merges files and reads them in a store that is of no use once it is closed.
func TestClosed(t *testing.T) {
	s := storetest.NewS3()
	defer s.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	location := strings.Replace(s.Location("lake/table"), "s3://", "closing://", 1)
	j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
	no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"), MergeFiles(3))))
	defer j.Stop()
	for i := range 5 {
		no(t, j.Write(flow.Change[ride]{Row: rideOf(i % 3)}))
		_, err := j.End(t.Context())
		no(t, err)
	}
	if got, err := read(t, Source[ride](location)); err != nil || !slices.Equal(numbers(got), upTo(3)) {
		t.Errorf("%v: %v", numbers(got), err)
	}
	if lt := load(t, location); !slices.ContainsFunc(lt.Snapshots, func(s snapshot) bool { return s.Summary["operation"] == "replace" }) {
		t.Error("nothing was merged")
	}
}

// TestScope: values that are deleted without a partition are deleted in all of the table. Fields that were dropped make none.
func TestScope(t *testing.T) {
	lt := &lakeTable{metadata: &metadata{Specs: []spec{{}, {ID: 1, Fields: []partition{{Transform: void}}}, {ID: 2, Fields: []partition{{Transform: void}, {Transform: identity}}}}}}
	for _, c := range []struct {
		spec    int
		content int32
		all     bool
	}{{0, equals, true}, {1, equals, true}, {2, equals, false}, {0, positions, false}, {1, positions, false}} {
		e := &entry{partition: make(tuple, c.spec), File: dataFile{Content: c.content}}
		if got := lt.scope(e, c.spec); (got == "") != c.all {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
