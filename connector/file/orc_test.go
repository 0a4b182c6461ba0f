package file

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// orcFixture returns a file of 900 rows in three stripes, with row groups of 100 rows except in "lz4"; see make.py
// in its directory.
func orcFixture(name string) string { return "../../internal/format/orc/testdata/" + name + ".orc" }

// orcDirectory copies files to a new directory. The keys are their new names.
func orcDirectory(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, from := range files {
		ok(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o777))
		ok(t, os.WriteFile(filepath.Join(dir, name), must[[]byte](t)(os.ReadFile(from)), 0o666))
	}
	return dir
}

func defineORC(t *testing.T, path string, options ...string) (*Table, error) {
	all := map[string]string{"path": path}
	for pair := range slices.Chunk(options, 2) {
		all[pair[0]] = pair[1]
	}
	files, err := OpenDefined(t.Context(), connector.Define("t", table.Schema{}, all))
	if err == nil {
		files.schema.Columns = files.schema.Columns[:len(files.schema.Columns)-3] // the virtual ones
	}
	return files, err
}

// textRows scans a table, restarting the reader before each read.
func textRows(t *testing.T, files *Table, request table.ScanRequest) (rows []string, _ error) {
	r := run[table.Chunk]{t: t, src: files.Source(request), restart: func() bool { return true }}
	err := r.all()
	for _, chunk := range r.values {
		for row := range chunk.Rows {
			var b []byte
			for i, name := range request.Columns {
				b, _ = chunk.Columns[i].AppendJSON(append(b, ' '), files.schema.Columns[files.schema.Find(name)].Type, row)
			}
			rows = append(rows, strings.TrimSpace(string(b)))
		}
	}
	return rows, err
}

func TestORCScanContract(t *testing.T) {
	for _, name := range []string{"zlib", "snappy-v0", "lz4", "uncompressed"} {
		t.Run(name, func(t *testing.T) {
			files := must[*Table](t)(defineORC(t, orcFixture(name), "split_size", "8000"))
			scantest.Check(t, files, scantest.Options{Rounds: 60})
			if s := files.Statistics("id"); s.Rows != 900 || s.Columns[0].Min != int64(0) || s.Columns[0].Max != int64(899) {
				t.Errorf("the statistics are %+v", s)
			}
		})
	}
}

func TestORCPruning(t *testing.T) {
	for _, c := range []struct {
		file string
		w    table.Condition
		rows int
	}{
		{"zlib", table.Equal("id", int64(450)), 100},
		{"zlib", table.Equal("id", int64(900)), 0},
		{"zlib", table.OneOf("word", "b", "h"), 200},
		{"zlib", table.Null("price"), 600},
		{"zlib", table.NotNull("price"), 800},
		{"zlib", table.Less("local", time.Date(1969, 12, 30, 0, 0, 0, 0, time.UTC)), 100},
		{"lz4", table.Equal("id", int64(450)), 300},
	} {
		if rows := scantest.Examined(t, openTable(t, orcFixture(c.file), nil), c.w); rows != c.rows {
			t.Errorf("%s examines %d rows of %s, want %d", c.w, rows, c.file, c.rows)
		}
	}
}

// TestORCDirectory reads a Hive table: its files have no extension, and the older ones have fewer and narrower columns.
func TestORCDirectory(t *testing.T) {
	dir := orcDirectory(t, map[string]string{"year=2024/000000_0": "testdata/columns/old.orc", "year=2025/000000_0": orcFixture("zstd"),
		"year=2026/000000_0": "testdata/columns/empty.orc"})
	files := must[*Table](t)(defineORC(t, dir, "union_by_name", "true"))
	p := must[table.Predicate](t)(table.PredicateOf(table.OneOf("id", int64(-1), 301), table.Int32.Of()))
	got, err := textRows(t, files, table.ScanRequest{Columns: []string{"year", "id", "price", "local", "list", "word"}, Predicates: []table.Predicate{p}})
	if len(got) != 2 || got[0] != `2024 -1 5 "2024-02-29 00:00:00" [1,null] null` || !strings.HasPrefix(got[1], `2025 301 -123.75 "1970-02-26 19:00:00`) || err != nil {
		t.Errorf("the rows are %q: %v", got, err)
	}
	if _, err := textRows(t, files, table.ScanRequest{Columns: []string{"flag"}}); !strings.Contains(fmt.Sprint(err), `has the column "flag" of type boolean`) {
		t.Errorf("the error for conflicting types is %v", err)
	}
	files.schema.Columns, files.stored = slices.DeleteFunc(files.schema.Columns, func(c table.Column) bool { return c.Name == "flag" }), files.stored-1
	scantest.Check(t, files, scantest.Options{Rounds: 60})
}

func TestORCRejected(t *testing.T) {
	whole := must[[]byte](t)(os.ReadFile(orcFixture("zlib")))
	damaged := slices.Clone(whole)
	clear(damaged[len(whole)/2 : len(whole)*3/4])
	for path, want := range map[string]string{
		"testdata/columns/acid.orc":                 "belongs to a Hive ACID (transactional) table",
		"testdata/columns/types.parquet":            "is a Parquet file, not an ORC file: read it with format = 'parquet'",
		write(t, "cut.orc", whole[:len(whole)-100]): "was the file copied completely?",
		write(t, "damaged.orc", damaged):            "damaged.orc: row 300: corrupt: ",
	} {
		files, err := defineORC(t, path, "format", "orc")
		if err == nil {
			_, err = textRows(t, files, table.ScanRequest{Columns: files.schema.Names()})
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the error of %s is %v, want %s", path, err, want)
		}
	}
	if _, err := NewExport(connector.Define("t", table.Schema{}, map[string]string{"path": t.TempDir() + "/out.orc"})); !strings.Contains(fmt.Sprint(err), "files that are written") {
		t.Errorf("the error for writing is %v", err)
	}
}

// TestORCSurvives kills and restores readers within stripes and row groups.
func TestORCSurvives(t *testing.T) {
	type record struct {
		ID    int
		Flag  bool
		Price string
		Word  string
		Local time.Time
	}
	dir := orcDirectory(t, map[string]string{"a.orc": orcFixture("zlib"), "b.orc": orcFixture("lz4")})
	for split, splits := range map[int64]int{1000: 6, 1 << 20: 2} {
		src := ORC[record](dir, SplitSize(split))
		if found, err := (&run[record]{t: t, src: src}).discover(); len(found) != splits {
			t.Errorf("there are %d splits of %d bytes: %v", len(found), split, err)
		}
		sourcetest.Survive(t, src, 12, sourcetest.Options{})
	}
}

func TestORCRecords(t *testing.T) {
	type record struct {
		Key     int8 `table:"id"`
		Price   float64
		Local   time.Time
		List    []*int64
		JSON    json.RawMessage `table:"LIST"`
		Missing *string
	}
	r := run[record]{t: t, src: ORC[record]("testdata/columns/old.orc")}
	want := []record{{Key: -1, Price: 5, Local: time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC), List: []*int64{new(int64(1)), nil}, JSON: []byte("[1,null]")}}
	if err := r.all(); err != nil || !reflect.DeepEqual(r.values, want) {
		t.Errorf("the records are %+v: %v", r.values, err)
	}
	if len(r.bad) != 1 || !strings.HasSuffix(r.bad[0].Where, "old.orc: row 2") || string(r.bad[0].Raw) != "-200" {
		t.Errorf("the bad records are %+v", r.bad)
	}
	type misnamed struct{ Words string }
	type mistyped struct{ Word int }
	for want, err := range map[string]error{
		`has no column "words"`: (&run[misnamed]{t: t, src: ORC[misnamed](orcFixture("zstd"))}).all(),
		`has the column "word" of type text, but its field holds bigint`: (&run[mistyped]{t: t, src: ORC[mistyped](orcFixture("zstd"))}).all(),
		"int is not one": (&run[int]{t: t, src: ORC[int](orcFixture("zstd"))}).all(),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
}

func TestORCInBucket(t *testing.T) {
	credentials(t)
	s := storetest.NewS3()
	defer s.Close()
	dir := folderOf(s)(t)
	save(t, below(dir, "000000_0"), string(must[[]byte](t)(os.ReadFile(orcFixture("zlib")))))
	local := openTable(t, orcFixture("zlib"), nil)
	request := table.ScanRequest{Columns: local.schema.Names()}
	want := must[[]string](t)(textRows(t, local, request))
	if got, err := textRows(t, openTable(t, dir, nil), request); len(got) != 900 || !slices.Equal(got, want) {
		t.Errorf("the bucket has %d rows, which differ: %v", len(got), err)
	}
}

// BenchmarkORC scans all columns of the files that WEIR_ORC names, or of a small one.
func BenchmarkORC(b *testing.B) {
	files, err := OpenTable(b.Context(), cmp.Or(os.Getenv("WEIR_ORC"), orcFixture("zstd")))
	if err != nil {
		b.Fatal(err)
	}
	r := run[table.Chunk]{t: b, src: files.Scan(files.schema.Names())}
	splits, err := r.discover()
	b.ReportAllocs()
	for err == nil && b.Loop() {
		reader := r.reader()
		for _, s := range splits {
			err = cmp.Or(err, reader.Add(s))
			for read := (operator.Records[table.Chunk]{}); err == nil && !read.Done; read.Reset() {
				_, err = reader.Read(&read, 1)
			}
		}
		err = cmp.Or(err, reader.Close())
	}
	if err != nil {
		b.Fatal(err)
	}
}
