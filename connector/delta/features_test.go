package delta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/lake/laketest"
	"github.com/weirflow/weir/table"
)

// enable commits a protocol with one reader and writer feature.
func (o *owner) enable(feature string) {
	o.commit(fmt.Sprintf(`{"protocol":{"minReaderVersion":3,"minWriterVersion":7,"readerFeatures":[%q],"writerFeatures":[%[1]q]}}`, feature))
}

func (o *owner) alterColumns(change func([]column)) {
	o.alter(func(m *metaData) {
		s, err := m.schema()
		no(o.t, err)
		change(s.Fields)
		m.SchemaString = o.line(s)
	})
}

func (o *owner) line(v any) string {
	data, err := json.Marshal(v)
	no(o.t, err)
	return string(data)
}

func wantError(t *testing.T, err error, phrase string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), phrase) {
		t.Errorf("got %v, want an error with %q", err, phrase)
	}
}

func TestDeletionVectors(t *testing.T) {
	for name, place := range places(t) {
		t.Run(name, func(t *testing.T) {
			o, j := newOwner(t, place()), &sinktest.Job[ride]{Name: "job"}
			no(t, j.Start(t.Context(), Sink[ride](o.location)))
			write(t, j, 0, 5, 5)
			j.Stop()
			o.enable("deletionVectors")
			f := o.latest().ordered()[0]
			o.insert(5, 6)
			setVector := func(v *deletionVector) {
				old := remove{logicalFile: f.logicalFile}
				f.DeletionVector = v
				o.commit(o.line(action{Add: &f}), o.line(action{Remove: &old}))
			}
			vector, path := laketest.Vector(0, 3), o.root+"/ab/deletion_vector_d2c639aa-8816-431a-aaf6-d3fe2512ff61.bin"
			no(t, o.Set(t.Context(), path, append([]byte{1}, laketest.Framed(vector)...)))
			for _, v := range [][2]string{{"i", encodeZ85(vector)}, {"p", path}, {"u", "ab^-aqEH.-t@S}K{vb[*k^"}} {
				setVector(&deletionVector{StorageType: v[0], PathOrInlineDv: v[1], Offset: new(int32(1)), SizeInBytes: int32(len(vector)), Cardinality: 2})
				for range 2 {
					if got := o.rows(); !slices.Equal(got, []int64{1, 2, 4, 5}) {
						t.Errorf("with the storage type %s, the table has %v", v[0], got)
					}
					o.cleanUp()
				}
			}
			scantest.Check(t, openProvider(t, o.location), scantest.Options{Rounds: 20})
			no(t, o.Remove(t.Context(), path))
			_, err := read(t, Source[ride](o.location))
			wantError(t, err, "VACUUM")
			setVector(&deletionVector{StorageType: "u", PathOrInlineDv: "x"})
			_, err = read(t, Source[ride](o.location))
			wantError(t, err, "invalid descriptor")
			setVector(nil)
			if !slices.Equal(o.rows(), upTo(6)) {
				t.Errorf("without deletion vectors, the table has %v", o.rows())
			}
		})
	}
}

func TestColumnMapping(t *testing.T) {
	o, j := newOwner(t, t.TempDir()), &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[ride](o.location, PartitionBy("city"))))
	write(t, j, 0, 6, 2)
	// poll restores a follower of one column from its previous state.
	states := map[string][]byte{}
	poll := func(name string) (err error) {
		f := newFinder(&reading{location: o.location, version: newest, follow: time.Second,
			columns: table.Schema{Columns: []table.Column{{Name: name, Optional: true}}}})
		defer f.Close()
		if states[name] != nil {
			no(t, f.Restore(states[name]))
		}
		if _, err = f.Find(t.Context()); err == nil {
			states[name], err = f.Snapshot()
		}
		return err
	}
	mapTo := func(c *column, id int, physical string) {
		c.Metadata = fmt.Appendf(nil, `{"delta.columnMapping.id":%d,"delta.columnMapping.physicalName":%q}`, id, physical)
	}
	no(t, errors.Join(poll("n"), poll("at"), poll("tip")))
	o.enable("columnMapping")
	o.alterColumns(func(all []column) {
		for i := range all {
			mapTo(&all[i], i+1, all[i].Name)
		}
	})
	o.set("delta.columnMapping.mode", "name")
	no(t, poll("n"))

	// Two columns swap their names, and one is dropped and added again.
	o.alterColumns(func(all []column) { all[0].Name, all[1].Name = "city", "n"; mapTo(&all[3], 5, "col-5") })
	o.alter(func(m *metaData) { m.PartitionColumns = []string{"n"} })
	type swapped struct {
		City int64
		N    string
		Tip  *float64
	}
	got, err := readAll(t, Source[swapped](o.location, Where(table.Equal("n", "São Paulo"), table.Greater("city", 1))))
	if err != nil || !slices.Equal(got, []swapped{{4, "São Paulo", nil}}) {
		t.Errorf("got %v, %v", got, err)
	}
	scantest.Check(t, openProvider(t, o.location), scantest.Options{Rounds: 20})
	no(t, poll("at"))
	wantError(t, poll("n"), `"n", which the job reads, was renamed`)
	wantError(t, poll("tip"), `"tip", which the job reads, was renamed`)

	o.set("delta.columnMapping.mode", "id")
	_, err = readAll(t, Source[swapped](o.location))
	wantError(t, err, "no field ids")
}

func TestV2Checkpoint(t *testing.T) {
	o := newOwner(t, t.TempDir())
	o.insert(0, 3)
	o.enable("v2Checkpoint")
	s := o.latest()
	inline := s.ordered()[0]
	delete(s.files, inline.Path)
	data, _, err := s.encodeCheckpoint()
	no(t, err)
	lines := []string{`{"checkpointMetadata":{"version":3}}`, o.line(action{Protocol: &s.protocol}), o.line(action{MetaData: &s.metaData}),
		`{"sidecar":{"path":"a%20b.parquet","sizeInBytes":1}}`, o.line(action{Add: &inline})}
	name := fmt.Sprintf("%020d.checkpoint.%s.json", s.Version, lake.NewID())
	no(t, o.Set(t.Context(), o.entry(name), []byte(strings.Join(lines, "\n"))))
	o.deleteCommits(0, s.Version)
	_, err = read(t, Source[ride](o.location))
	wantError(t, err, "_sidecars/a b.parquet")
	no(t, o.Set(t.Context(), o.entry("_sidecars/a b.parquet"), data))
	o.insert(3, 12)
	o.deleteCommits(0, 10) // The sink has written a checkpoint.
	if got := o.rows(); !slices.Equal(got, upTo(12)) {
		t.Errorf("the table has %v", got)
	}
}

func TestTypeWidening(t *testing.T) {
	o := newOwner(t, t.TempDir())
	o.insert(7, 12)
	o.enable("typeWidening")
	change := func(to string) {
		o.alterColumns(func(all []column) {
			all[0].Type = fmt.Appendf(nil, "%q", to)
			all[0].Metadata = fmt.Appendf(nil, `{"delta.typeChanges":[{"fromType":"long","toType":%q}]}`, to)
		})
	}
	change("decimal(22,2)")
	chunks, err := readAll(t, openProvider(t, o.location).Source(table.ScanRequest{Columns: []string{"n"}}))
	no(t, err)
	if !slices.ContainsFunc(chunks, func(c table.Chunk) bool { return c.Columns[0].Numbers[0].String() == "7.00" }) {
		t.Errorf("got %v", chunks)
	}
	scantest.Check(t, openProvider(t, o.location), scantest.Options{Rounds: 20})
	for _, lossy := range []string{"double", "decimal(20,2)", "string"} {
		change(lossy)
		_, err = read(t, Source[ride](o.location))
		wantError(t, err, `typeWidening of "n" from long to `+lossy)
	}
}

func TestSpellingsOfLocalPaths(t *testing.T) {
	o := newOwner(t, t.TempDir())
	o.insert(0, 1)
	f := o.latest().ordered()[0]
	at := func(kind, prefix string) string {
		return fmt.Sprintf(`{%q:{"path":%q,"size":%d}}`, kind, prefix+f.Path, f.Size)
	}
	o.commit(at("remove", ""), at("add", "file:"+o.root+"/"))
	if len(o.rows()) != 1 {
		t.Errorf("the table has %v", o.rows())
	}
	o.commit(at("remove", "file://"+o.root+"/"))
	if len(o.rows()) != 0 {
		t.Errorf("after the removal, the table has %v", o.rows())
	}
}

// countedListing counts the files that are listed.
type countedListing struct {
	lake.Store
	files int
}

func (c *countedListing) List(ctx context.Context, folder, after string) ([]lake.Entry, error) {
	entries, err := c.Store.List(ctx, folder, after)
	c.files += len(entries)
	return entries, err
}

func TestListingStartsAtLastCheckpoint(t *testing.T) {
	for name, place := range places(t) {
		o := newOwner(t, place())
		o.insert(0, 22)
		counted := &countedListing{Store: o.Store}
		o.Store = counted
		if len(o.latest().files) != 22 || counted.files > 5 {
			t.Errorf("%s: %d files were listed", name, counted.files)
		}
		for _, wrong := range []int{15, 99} {
			no(t, o.Set(t.Context(), o.entry(lastCheckpointName), fmt.Appendf(nil, `{"version":%d}`, wrong)))
			if got := o.rows(); !slices.Equal(got, upTo(22)) {
				t.Errorf("%s: with a hint of version %d, the table has %v", name, wrong, got)
			}
		}
	}
}

// TestLongLogIsNotListed counts the requests that open a table with 10,000 commits.
func TestLongLogIsNotListed(t *testing.T) {
	const last = 10_000
	places(t) // It sets the credentials.
	s := storetest.NewS3()
	defer s.Close()
	o := newOwner(t, s.Location("lake/long"))
	o.insert(0, 1)
	checkpoint, _, err := o.latest().encodeCheckpoint()
	no(t, err)
	var names []string
	for v := version(1); v <= last; v++ {
		names = append(names, strings.TrimPrefix(o.entry(commitName(v)), "s3://"))
	}
	s.Store(names, []byte(`{"commitInfo":{}}`))
	no(t, o.Set(t.Context(), o.entry(fmt.Sprintf("%020d.checkpoint.parquet", last-5)), checkpoint))
	no(t, o.Set(t.Context(), o.entry(lastCheckpointName), fmt.Appendf(nil, `{"version":%d}`, last-5)))
	var requests atomic.Int32
	s.Page(100)
	s.Refuse(func(*http.Request) int { requests.Add(1); return 0 })
	if v := o.latest().Version; v != last || requests.Load() > 25 {
		t.Errorf("version %d took %d requests", v, requests.Load())
	}
}
