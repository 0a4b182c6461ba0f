package file

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/table"
)

// parquetFile writes clicks with the library alone, and a column that they lack.
func parquetFile(t testing.TB, records []click, perGroup int64, codec compress.Compression) []byte {
	t.Helper()
	s := arrow.NewSchema([]arrow.Field{
		{Name: "other", Type: arrow.PrimitiveTypes.Float64},
		{Name: "n", Type: arrow.PrimitiveTypes.Int64},
		{Name: "user", Type: arrow.BinaryTypes.String, Nullable: true},
	}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	for _, r := range records {
		b.Field(0).(*array.Float64Builder).Append(1)
		b.Field(1).(*array.Int64Builder).Append(r.N)
		if r.User == "" {
			b.Field(2).AppendNull()
		} else {
			b.Field(2).(*array.StringBuilder).Append(r.User)
		}
	}
	var out bytes.Buffer
	w, err := pqarrow.NewFileWriter(s, &out, parquet.NewWriterProperties(parquet.WithMaxRowGroupLength(perGroup), parquet.WithCompression(codec), parquet.WithDataPageSize(64)), pqarrow.DefaultWriterProps())
	if err != nil {
		t.Fatal(err)
	}
	rec := b.NewRecordBatch()
	if err := w.Write(rec); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestParquetSplitsAndRestarts(t *testing.T) {
	dir := t.TempDir()
	n := 0
	rapid.Check(t, func(rt *rapid.T) {
		want := clicks(rapid.IntRange(0, 40).Draw(rt, "records"))
		for i := range want {
			if i%5 == 0 {
				want[i].User = ""
			}
		}
		codec := rapid.SampledFrom([]compress.Compression{compress.Codecs.Uncompressed, compress.Codecs.Snappy, compress.Codecs.Zstd, compress.Codecs.Gzip}).Draw(rt, "codec")
		data := parquetFile(t, want, rapid.Int64Range(1, 20).Draw(rt, "group"), codec)
		n++
		path := filepath.Join(dir, fmt.Sprint(n))
		if err := os.WriteFile(path, data, 0o666); err != nil {
			rt.Fatal(err)
		}
		r := run[click]{t: t, src: Parquet[click](path, SplitSize(rapid.Int64Range(10, 400).Draw(rt, "split"))),
			max:     rapid.IntRange(1, 9).Draw(rt, "max"),
			restart: func() bool { return rapid.IntRange(0, 3).Draw(rt, "restart") == 0 },
		}
		if err := r.all(); err != nil {
			rt.Fatal(err)
		}
		if !slices.Equal(r.values, want) || len(r.bad) > 0 {
			rt.Fatalf("got %v, want %v, bad %v", r.values, want, r.bad)
		}
	})
}

func TestParquetBad(t *testing.T) {
	good := parquetFile(t, clicks(100), 10, compress.Codecs.Snappy)
	page := bytes.Clone(good)
	for i := 20; i < 400; i++ {
		page[i] ^= 0x55
	}
	for name, data := range map[string][]byte{
		"not parquet": []byte("hello, this is no parquet file"),
		"short":       []byte("PAR1"),
		"cut off":     good[:len(good)/2],
		"page":        page,
	} {
		t.Run(name, func(t *testing.T) {
			path := write(t, "in.parquet", data)
			r := run[click]{t: t, src: Parquet[click](path)}
			// No policy for bad records passes over a file.
			if err := r.all(); err == nil || len(r.bad) > 0 || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "Parquet") {
				t.Errorf("got %v, bad %+v", err, r.bad)
			}
		})
	}
}

func TestParquetTypes(t *testing.T) {
	type row struct {
		I    int
		U8   uint16 `parquet:"u8"`
		F    float64
		B    bool
		S    *string
		Raw  []byte
		When time.Time
		Day  *time.Time
		Cost string
		Wide *string
		Gone *int64   `parquet:"not there"`
		Skip chan int `parquet:"-"`
	}
	s := arrow.NewSchema([]arrow.Field{
		{Name: "i", Type: arrow.PrimitiveTypes.Int32}, {Name: "u8", Type: arrow.PrimitiveTypes.Uint8},
		{Name: "f", Type: arrow.PrimitiveTypes.Float32, Nullable: true}, {Name: "b", Type: arrow.FixedWidthTypes.Boolean},
		{Name: "s", Type: arrow.BinaryTypes.String, Nullable: true}, {Name: "raw", Type: arrow.BinaryTypes.Binary},
		{Name: "when", Type: arrow.FixedWidthTypes.Timestamp_ms}, {Name: "day", Type: arrow.FixedWidthTypes.Date32},
		{Name: "cost", Type: &arrow.Decimal128Type{Precision: 9, Scale: 2}}, {Name: "wide", Type: &arrow.Decimal256Type{Precision: 50, Scale: 3}, Nullable: true},
	}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	if err := b.UnmarshalJSON([]byte(`{"i":-5,"u8":200,"f":1.5,"b":true,"s":"x","raw":"YWI=","when":"2026-01-02T03:04:05.006Z","day":"2026-01-02","cost":"-12.50","wide":"12345678901234567890123456789012345678901234567.125"}`)); err != nil {
		t.Fatal(err)
	}
	if err := b.UnmarshalJSON([]byte(`{"i":6,"u8":1,"f":null,"b":false,"s":null,"raw":"","when":"1969-01-02T03:04:05Z","day":"1960-01-02","cost":"0.05","wide":null}`)); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	w, err := pqarrow.NewFileWriter(s, &out, nil, pqarrow.DefaultWriterProps())
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Write(b.NewRecordBatch()); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	path := write(t, "in.parquet", out.Bytes())
	r := run[row]{t: t, src: Parquet[row](path)}
	if err := r.all(); err != nil {
		t.Fatal(err)
	}
	x, wide := "x", "12345678901234567890123456789012345678901234567.125"
	d1, d2 := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), time.Date(1960, 1, 2, 0, 0, 0, 0, time.UTC)
	want := []row{
		{I: -5, U8: 200, F: 1.5, B: true, S: &x, Raw: []byte("ab"), When: time.Date(2026, 1, 2, 3, 4, 5, 6e6, time.UTC), Day: &d1, Cost: "-12.50", Wide: &wide},
		{I: 6, U8: 1, Raw: []byte{}, When: time.Date(1969, 1, 2, 3, 4, 5, 0, time.UTC), Day: &d2, Cost: "0.05"},
	}
	if !reflect.DeepEqual(r.values, want) {
		t.Errorf("got %+v, want %+v; bad %v", r.values, want, r.bad)
	}

	type narrow struct{ I int16 }
	nr := run[narrow]{t: t, src: Parquet[narrow](path)}
	if err := nr.all(); err == nil || !strings.Contains(err.Error(), `the column "i"`) || !strings.Contains(err.Error(), "int16") {
		t.Errorf("a narrower field: %v", err)
	}
	type missing struct{ Zip string }
	mr := run[missing]{t: t, src: Parquet[missing](path)}
	if err := mr.all(); err == nil || !strings.Contains(err.Error(), `no column "Zip"`) {
		t.Errorf("a missing column: %v", err)
	}
}

func FuzzParquet(f *testing.F) {
	f.Add(parquetFile(f, clicks(10), 5, compress.Codecs.Snappy))
	f.Add(parquetFile(f, clicks(10), 5, compress.Codecs.Uncompressed))
	saved, err := filepath.Glob(others + "/*.parquet")
	ok(f, err)
	for _, name := range saved {
		f.Add(must[[]byte](f)(os.ReadFile(name)))
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, in []byte) { readDamaged(t, dir, in) })
}

// TestParquetDamaged changes bytes of files: what they say of themselves may then fit no value.
func TestParquetDamaged(t *testing.T) {
	names, err := filepath.Glob(others + "/*.parquet")
	ok(t, err)
	dir := t.TempDir()
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		in := must[[]byte](t)(os.ReadFile(names[r.IntN(len(names))]))
		for range 1 + r.IntN(4) {
			in[r.IntN(len(in))] = byte(r.Uint32())
		}
		func() {
			defer func() {
				if p := recover(); p != nil {
					t.Fatalf("seed %d: %v\n%s", seed, p, debug.Stack())
				}
			}()
			readDamaged(t, dir, in)
		}()
	}
}

// readDamaged reads a file into fields of all kinds. Types that do not fit are an error.
func readDamaged(t *testing.T, dir string, in []byte) {
	type mixed struct {
		ID, Opens, Half *string
		Closes, Takes   *time.Duration
		Price, Count    *float64
		Until           *time.Time
	}
	type fixed struct {
		ID    *[16]byte
		Half  *float32
		Count *int64
		Price *[]byte
	}
	path := filepath.Join(dir, "in")
	ok(t, os.WriteFile(path, in, 0o666))
	_ = (&run[click]{t: t, src: Parquet[click](path, SplitSize(100)), max: 3}).all()
	_ = (&run[mixed]{t: t, src: Parquet[mixed](path)}).all()
	_ = (&run[fixed]{t: t, src: Parquet[fixed](path), max: 3}).all()
	for _, w := range []table.Condition{table.NotNull("ID"), table.AtLeast("Price", 1), table.NotEqual("Half", "0"), table.Less("Closes", time.Hour), table.Greater("Until", time.Time{})} {
		_ = (&run[mixed]{t: t, src: Parquet[mixed](path, Where(w)), max: 3}).all()
	}
}

// TestParquetCategories reads columns that their writer had as numbers of a dictionary.
func TestParquetCategories(t *testing.T) {
	type row struct {
		S string
		B *[]byte `parquet:"s"`
	}
	schema := arrow.NewSchema([]arrow.Field{
		{Name: "S", Type: &arrow.DictionaryType{IndexType: arrow.PrimitiveTypes.Int8, ValueType: arrow.BinaryTypes.String}, Nullable: true},
		{Name: "s", Type: &arrow.DictionaryType{IndexType: arrow.PrimitiveTypes.Int32, ValueType: arrow.BinaryTypes.String}, Nullable: true},
	}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, schema)
	var want []string
	for i := range 50 {
		v := fmt.Sprint("category ", i%7)
		ok(t, b.Field(0).AppendValueFromString(v))
		if i%5 == 0 {
			b.Field(1).AppendNull()
			want = append(want, v+" nil")
			continue
		}
		ok(t, b.Field(1).AppendValueFromString(v))
		want = append(want, v+" "+v)
	}
	var out bytes.Buffer
	w, err := pqarrow.NewFileWriter(schema, &out, parquet.NewWriterProperties(parquet.WithMaxRowGroupLength(20)), pqarrow.NewArrowWriterProperties(pqarrow.WithStoreSchema()))
	ok(t, err)
	ok(t, w.Write(b.NewRecordBatch()))
	ok(t, w.Close())
	path := filepath.Join(t.TempDir(), "x.parquet")
	ok(t, os.WriteFile(path, out.Bytes(), 0o666))
	r := sourcetest.Start(t, Parquet[row](path), sourcetest.Options{Max: 9}, nil)
	r.ReadAll()
	var got []string
	for _, v := range r.Values() {
		text := "nil"
		if v.B != nil {
			text = string(*v.B)
		}
		got = append(got, v.S+" "+text)
	}
	if !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
}

// TestParquetDictionaryInPieces: texts of a dictionary are made with their neighbours, whichever row comes first; those that
// are not in UTF-8 stay bad in each row that has them.
func TestParquetDictionaryInPieces(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	records := make([]click, 3000)
	for i := range records {
		entry := r.IntN(200)
		records[i] = click{N: r.Int64N(10), User: strings.Repeat(fmt.Sprintf("%03d", entry), []int{0, 1, 9, 60, pieceBytes}[entry%5])}
		if entry%31 == 0 {
			records[i].User += "\xff"
		}
	}
	path := filepath.Join(t.TempDir(), "x.parquet")
	ok(t, os.WriteFile(path, parquetFile(t, records, 1000, compress.Codecs.Snappy), 0o666))
	for _, least := range []int64{0, 9} {
		var want []click
		bad := 0
		for _, v := range records {
			switch {
			case v.N < least:
			case strings.HasSuffix(v.User, "\xff"):
				bad++
			default:
				want = append(want, v)
			}
		}
		read := sourcetest.Start(t, Parquet[click](path, Where(table.AtLeast("n", least))), sourcetest.Options{Max: 100}, nil)
		read.ReadAll()
		if got := read.Values(); !slices.Equal(got, want) || len(read.Bad) != bad {
			t.Errorf("from %d on: %d records and %d bad ones, want %d and %d; or they are others", least, len(got), len(read.Bad), len(want), bad)
		}
	}
}

// TestParquetOfLargeRecords: as many rows are read at once as memory has room for.
func TestParquetOfLargeRecords(t *testing.T) {
	records := make([]click, 4000)
	for i := range records {
		records[i] = click{N: int64(i), User: fmt.Sprintf("%010000d", i)}
	}
	path := filepath.Join(t.TempDir(), "x.parquet")
	ok(t, os.WriteFile(path, parquetFile(t, records, 1<<20, compress.Codecs.Snappy), 0o666))
	r := sourcetest.Start(t, Parquet[click](path), sourcetest.Options{Max: 1000}, nil)
	most, n := 0, 0
	for {
		got, more, err := r.Step()
		ok(t, err)
		if !more {
			break
		}
		n += got
		most = max(most, got)
	}
	if n != len(records) || 10_000*most > bytesPerRead {
		t.Errorf("%d records of 10 kB, of which up to %d were read at once", n, most)
	}
	if got := r.Values(); !slices.Equal(got, records) {
		t.Error("they are not the same")
	}
}
