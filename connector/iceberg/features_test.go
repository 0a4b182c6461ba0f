package iceberg

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector/internal/lake/laketest"
	"github.com/weirflow/weir/table"
)

// commitVector deletes rows of a table's latest data file, and returns the path of the deletion vector.
func commitVector(t *testing.T, location string, deleted ...uint64) string {
	lt := load(t, location)
	p, err := (&reading{}).planOf(lt, lt.current(), nil, false)
	no(t, err)
	files, err := p.files(t.Context())
	no(t, err)
	blob, path := laketest.Framed(laketest.Vector(deleted...)), location+"/data/vector.puffin"
	no(t, os.WriteFile(path, append([]byte("PFA1"), blob...), 0o600))
	v2, err := entrySchema(&spec{}, nil)
	no(t, err)
	const field = `{"name":"sort_order_id"`
	v3 := avro.MustParse(strings.Replace(v2.String(), field,
		`{"name":"content_offset","type":["null","long"]},{"name":"content_size_in_bytes","type":["null","long"]},`+field, 1))
	data, err := encode(v3, nil, []entry{{Status: added, File: dataFile{Content: positions, Path: lt.uri(path), Format: "PUFFIN",
		Partition: map[string]any{}, Records: int64(len(deleted)), Referenced: new(lt.uri(files[len(files)-1].Path)),
		ContentOffset: new(int64(4)), ContentSize: new(int64(len(blob)))}}})
	no(t, err)
	no(t, os.WriteFile(location+"/metadata/vectors.avro", data, 0o600))
	commitManifests(t, &folder{at: location}, "delete", func(list []manifest) []manifest {
		return append(list, manifest{Path: lt.uri(location + "/metadata/vectors.avro"), Length: int64(len(data)), Content: ofDeletes,
			Sequence: lt.LastSequence + 1, AddedFiles: 1})
	})
	return path
}

func TestDeletionVectors(t *testing.T) {
	location := edited(t, func(map[string]any) {})
	path := commitVector(t, location, 0, 2)
	if got, err := read(t, Source[ride](location)); err != nil || !slices.Equal(numbers(got), []int64{0, 1, 2, 4}) {
		t.Errorf("got %v, %v", numbers(got), err)
	}
	no(t, os.Truncate(path, 20))
	_, err := read(t, Source[ride](location))
	wantStop(t, err, "vector.puffin", "the deletion vector cannot be read")
}

// A default applies to the files that lack the column, and not to its nulls in other files.
func TestInitialDefaults(t *testing.T) {
	at := map[string]string{"path": t.TempDir()}
	j := startJob(t, define(at, "n long"))
	j.commit("1")
	no(t, j.restart(define(at, "n long, s string, b binary, at timestamptz", "add-columns", "true")))
	j.commit("2|null|null|null")
	editMetadata(t, at["path"], func(m *metadata) {
		for i, value := range []string{`""`, `"00FF"`, `"2026-05-06T07:00:00.000001+00:00"`} {
			m.schema().Fields[i+1].InitialDefault = json.RawMessage(value)
		}
	})
	if got, err := selectAll(t, define(at, "")); err != nil || got != `1||\x00ff|2026-05-06 07:00:00.000001+00 2|null|null|null` {
		t.Errorf("got %s, %v", got, err)
	}
	type row struct {
		N  int64
		S  *string
		B  []byte
		At time.Time
	}
	got, err := readAll(t, Source[row](at["path"], Where(table.Equal("n", 1))))
	if err != nil || len(got) != 1 || got[0].S == nil || string(got[0].B) != "\x00\xff" || got[0].At.Nanosecond() != 1000 {
		t.Errorf("got %v, %v", got, err)
	}
	_, err = readAll(t, Source[row](at["path"], Where(table.Equal("s", "x"))))
	wantStop(t, err, "sdk.Filter")
}

func TestBranchesAndTags(t *testing.T) {
	location := edited(t, func(map[string]any) {})
	point := func(name, kind string, snapshot int) {
		editMetadata(t, location, func(m *metadata) { m.Refs[name] = ref{Snapshot: m.Snapshots[snapshot].ID, Type: kind} })
	}
	point("audit", "branch", 0)
	point("v1", "tag", 0)
	if got, err := read(t, Source[ride](location, Tag("v1"))); err != nil || !slices.Equal(numbers(got), upTo(3)) {
		t.Errorf("the tag has %v, %v", numbers(got), err)
	}
	f := follow(t, Source[ride](location, Branch("audit"), Follow(time.Second)))
	for head, want := range [][]int64{{0, 1, 2}, nil, {3, 4, 5}} {
		point("audit", "branch", head/2)
		if got, err := f.poll(); err != nil || !slices.Equal(numbers(got), want) {
			t.Errorf("the branch adds %v, %v; want %v", numbers(got), err, want)
		}
	}
	point("audit", "branch", 0)
	_, err := f.poll()
	wantStop(t, err, "rolled back")
	_, err = read(t, Source[ride](location, Branch("v1")))
	wantStop(t, err, `no branch "v1"`, `["audit" "main"]`)
}

// TestLongHistoryIsNotListed counts the requests that open a table with 10,000 metadata files, whose version hint lags behind.
func TestLongHistoryIsNotListed(t *testing.T) {
	const last = 10_000
	places(t) // It sets the credentials.
	s := storetest.NewS3()
	defer s.Close()
	d := define(map[string]string{"path": s.Location("lake/long")}, "id long")
	j := startJob(t, d)
	j.commit("1")
	lt := j.appends.Committer.(*committer).t
	newest, err := lt.Read(t.Context(), lt.root+"/metadata/"+numbered(lt.version))
	no(t, err)
	var names []string
	for v := lt.version + 1; v <= last; v++ {
		names = append(names, strings.TrimPrefix(lt.root, "s3://")+"/metadata/"+numbered(v))
	}
	s.Store(names, newest)
	no(t, lt.Set(t.Context(), lt.root+"/metadata/"+hint, fmt.Append(nil, last-2)))
	var requests atomic.Int32
	s.Page(100)
	s.Refuse(func(*http.Request) int { requests.Add(1); return 0 })
	c, err := named(d.Option("path"), nil)
	no(t, err)
	defer c.Close()
	lt, err = c.load(t.Context())
	no(t, err)
	if lt.version != last || requests.Load() > 15 {
		t.Errorf("version %d took %d requests", lt.version, requests.Load())
	}
}
