package file

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/google/go-cmp/cmp"
	"github.com/pierrec/lz4/v4"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// others are files that others have written; make.py there says how.
const others = "testdata/columns"

// readAll reads all records, and wants none to be bad.
func readAll[T any](t *testing.T, src operator.Source[T]) []T {
	t.Helper()
	r := run[T]{t: t, src: src}
	ok(t, r.all())
	if len(r.bad) > 0 {
		t.Errorf("bad records: %+v", r.bad)
	}
	return r.values
}

func want[T any](t *testing.T, got []T, want ...T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestParquetTimesOfSpark(t *testing.T) {
	type row struct {
		ID    int64
		Until *time.Time
	}
	at := func(y int, m time.Month, d, h, min, s, us int) *time.Time {
		v := time.Date(y, m, d, h, min, s, us*1000, time.UTC)
		return &v
	}
	want(t, readAll(t, Parquet[row](others+"/int96.parquet")),
		row{1, at(2026, 1, 2, 3, 4, 5, 678901)}, row{2, at(9999, 12, 31, 23, 59, 59, 999999)}, row{3, nil}, row{4, at(1066, 10, 14, 0, 0, 0, 0)})
}

// TestParquetColumnOfManyTypes reads a folder of files as pandas writes them day by day.
func TestParquetColumnOfManyTypes(t *testing.T) {
	type must struct{ Price float64 }
	want(t, readAll(t, Parquet[must](others+"/prices-*.parquet")),
		must{5}, must{-7}, must{5.25}, must{}, must{}, must{}, must{8}, must{9}, must{19.99}, must{-0.07})
	type may struct{ Price *float64 }
	var got []float64
	for _, r := range readAll(t, Parquet[may](others+"/prices-*.parquet")) {
		if r.Price == nil {
			got = append(got, 0)
			continue
		}
		got = append(got, *r.Price)
	}
	want(t, got, 5, -7, 5.25, 0, 0, 0, 8, 9, 19.99, -0.07)
	type text struct{ Price *string }
	want(t, readAll(t, Parquet[text](others+"/prices-3-none.parquet")), text{}, text{})
}

func TestParquetTypesOfOthers(t *testing.T) {
	type texts struct {
		ID     *string
		Opens  string
		Closes *string
	}
	id, six := "01234567-89ab-cdef-0123-456789abcdef", "18:00:00"
	want(t, readAll(t, Parquet[texts](others+"/types.parquet")), texts{&id, "07:08:09", &six}, texts{nil, "23:59:59.5", nil})

	type values struct {
		ID     [16]byte
		Opens  time.Duration
		Closes *time.Duration
		Takes  time.Duration
		Half   float64
		Count  int64
	}
	raw, evening := [16]byte{1, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef, 1, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef}, 18*time.Hour
	want(t, readAll(t, Parquet[values](others+"/types.parquet")),
		values{raw, 7*time.Hour + 8*time.Minute + 9*time.Second, &evening, 90 * time.Minute, 1.5, 12},
		values{[16]byte{}, 24*time.Hour - time.Second/2, nil, -time.Second, -2.25, 1e17})

	type bytes struct{ ID []byte }
	want(t, readAll(t, Parquet[bytes](others+"/types.parquet")), bytes{raw[:]}, bytes{})

	type duck struct {
		ID    string
		Opens time.Duration
		Price float64
	}
	want(t, readAll(t, Parquet[duck](others+"/duckdb.parquet")),
		duck{"a1b2c3d4-0000-4000-8000-00000000000f", 7*time.Hour + 8*time.Minute + 9*time.Second + 250*time.Millisecond, 12.5})
}

// TestParquetAdvice: a column that does not fit is refused with the types that do.
func TestParquetAdvice(t *testing.T) {
	refusal := func(err error) string {
		t.Helper()
		if err == nil || flow.FailureOf(err).Domain != flow.DomainUser {
			t.Errorf("got %v", err)
			return ""
		}
		return err.Error()
	}
	type number struct{ ID int64 }
	n := run[number]{t: t, src: Parquet[number](others + "/types.parquet")}
	if text := refusal(n.all()); !strings.Contains(text, `column "id" of type uuid`) || !strings.HasSuffix(text, "make it string or []byte or [16]byte") {
		t.Error(text)
	}
	type list struct{ Tags string }
	l := run[list]{t: t, src: Parquet[list](others + "/types.parquet")}
	if text := refusal(l.all()); !strings.Contains(text, "exclude Tags with the tag `parquet:\"-\"`") {
		t.Error(text)
	}
	type two struct {
		ID string
		Id string
	}
	w := run[two]{t: t, src: Parquet[two](others + "/types.parquet")}
	if text := refusal(w.all()); !strings.Contains(text, `one column "id" that matches both of the fields ID and Id`) {
		t.Error(text)
	}
}

// columnsFile writes a Parquet file of rows in JSON.
func columnsFile(t testing.TB, fields []arrow.Field, rows string, opts ...parquet.WriterProperty) []byte {
	t.Helper()
	schema := arrow.NewSchema(fields, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, schema)
	for line := range strings.Lines(rows) {
		ok(t, b.UnmarshalJSON([]byte(line)))
	}
	var out bytes.Buffer
	w, err := pqarrow.NewFileWriter(schema, &out, parquet.NewWriterProperties(opts...), pqarrow.DefaultWriterProps())
	ok(t, err)
	ok(t, w.Write(b.NewRecordBatch()))
	ok(t, w.Close())
	return out.Bytes()
}

// TestParquetValuesThatDoNotFit: a value that its field cannot hold makes its record bad, and no other one.
func TestParquetValuesThatDoNotFit(t *testing.T) {
	path := write(t, "in.parquet", columnsFile(t, []arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}, {Name: "u", Type: arrow.PrimitiveTypes.Uint64}},
		`{"n":1,"u":9007199254740992}
{"n":9007199254740993,"u":9007199254740993}
{"n":-9007199254740992,"u":1}
{"n":2,"u":18446744073709551615}
{"n":-9223372036854775808,"u":18446744073709549568}`))
	type row struct {
		N float64
		U *float64
	}
	r := run[row]{t: t, src: Parquet[row](path), max: 2}
	ok(t, r.all())
	var got []float64
	for _, v := range r.values {
		got = append(got, v.N, *v.U)
	}
	want(t, got, 1, 1<<53, -1<<53, 1, math.MinInt64, 1<<64-2048)
	if len(r.bad) != 2 || string(r.bad[0].Raw) != "9007199254740993" || r.bad[0].Reason != `column "N": a float64 cannot represent the value exactly` ||
		r.bad[1].Where != path+": row 4, counted from row group 0" {
		t.Errorf("bad records: %+v", r.bad)
	}
}

// TestParquetBytes: no bytes are not the same as null, and a record's bytes are its own, also where the file has them once.
func TestParquetBytes(t *testing.T) {
	path := write(t, "in.parquet", columnsFile(t, []arrow.Field{{Name: "b", Type: arrow.BinaryTypes.Binary, Nullable: true}},
		strings.Repeat(`{"b":""}`+"\n"+`{"b":null}`+"\n"+`{"b":"YWI="}`+"\n", 3)))
	type row struct{ B []byte }
	got := readAll(t, Parquet[row](path))
	for i, r := range got {
		if r.B == nil != (i%3 == 1) || i%3 == 2 && string(r.B) != "ab" {
			t.Errorf("record %d has %q, nil: %v", i, r.B, r.B == nil)
		}
		clear(r.B)
	}
}

// TestParquetTextsInOtherEncodings: some writers put bytes into texts that are no UTF-8.
func TestParquetTextsInOtherEncodings(t *testing.T) {
	s := arrow.NewSchema([]arrow.Field{{Name: "S", Type: arrow.BinaryTypes.String}}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	for _, v := range []string{"Köln", "K\xf6ln", "", "a\xc3", "\xb6b", "Zoë"} {
		b.Field(0).(*array.StringBuilder).Append(v)
	}
	var out bytes.Buffer
	w, err := pqarrow.NewFileWriter(s, &out, nil, pqarrow.DefaultWriterProps())
	ok(t, err)
	ok(t, w.Write(b.NewRecordBatch()))
	ok(t, w.Close())
	path := write(t, "in.parquet", out.Bytes())
	type text struct{ S string }
	r := run[text]{t: t, src: Parquet[text](path)}
	ok(t, r.all())
	want(t, r.values, text{"Köln"}, text{}, text{"Zoë"})
	if len(r.bad) != 3 || string(r.bad[0].Raw) != "K\xf6ln" || !strings.Contains(r.bad[0].Reason, "not valid UTF-8") {
		t.Errorf("bad records: %+v", r.bad)
	}
	type raw struct{ S []byte }
	if got := readAll(t, Parquet[raw](path)); len(got) != 6 || string(got[1].S) != "K\xf6ln" {
		t.Errorf("as bytes: %q", got)
	}
}

// withFooter changes what a Parquet file tells of itself, and then the bytes of it.
func withFooter(t testing.TB, data []byte, change func(*metadata.FileMetaData), old, instead string) []byte {
	t.Helper()
	end := len(data) - 8
	from := end - int(binary.LittleEndian.Uint32(data[end:]))
	m, err := metadata.NewFileMetaData(data[from:end], nil)
	ok(t, err)
	change(m)
	footer, err := m.Serialize(t.Context())
	ok(t, err)
	if old != "" {
		if n := bytes.Count(footer, []byte(old)); n != 1 {
			t.Fatalf("the footer has %q %d times", old, n)
		}
		footer = bytes.Replace(footer, []byte(old), []byte(instead), 1)
	}
	return append(binary.LittleEndian.AppendUint32(slices.Concat(data[:from], footer), uint32(len(footer))), "PAR1"...)
}

// another makes a value of a type that has no name here.
func another[T any](*T) *T { return new(T) }

// TestParquetStrangers: what nobody reads is in nobody's way, and what has an unknown logical type is read as
// its physical type says.
func TestParquetStrangers(t *testing.T) {
	data := columnsFile(t, []arrow.Field{{Name: "strange", Type: arrow.BinaryTypes.String}, {Name: "n", Type: arrow.PrimitiveTypes.Int64}}, `{"strange":"x","n":7}`)
	path := write(t, "in.parquet", withFooter(t, data, func(f *metadata.FileMetaData) {
		m := f.FileMetaData
		strange := m.Schema[1]
		strange.ConvertedType, strange.LogicalType = nil, another(strange.LogicalType)
		strange.LogicalType.JSON = another(strange.LogicalType.JSON)
		group := another(strange)
		group.Name, group.NumChildren, group.RepetitionType = "nothing", new(int32), strange.RepetitionType
		m.Schema = slices.Insert(m.Schema, 1, group)
		*m.Schema[0].NumChildren++
		// LogicalType's member 12 is JSON, and nothing has the number 9.
	}, "\xcc\x00\x00", "\x9c\x00\x00"))
	type number struct{ N int64 }
	want(t, readAll(t, Parquet[number](path)), number{7})
	type both struct {
		N       int64
		Strange string
	}
	want(t, readAll(t, Parquet[both](path)), both{7, "x"})
	type group struct{ Nothing string }
	r := run[group]{t: t, src: Parquet[group](path)}
	if err := r.all(); err == nil || !strings.Contains(err.Error(), "lists or groups") {
		t.Errorf("a group: %v", err)
	}
}

// recoded is a codec whose way to files is another one's.
type recoded struct {
	compress.Codec
	encode func(src []byte) []byte
}

func (c recoded) Encode(_, src []byte) []byte             { return c.encode(src) }
func (c recoded) EncodeLevel(_, src []byte, _ int) []byte { return c.encode(src) }

// compressedBy writes a file whose pages encode has compressed.
func compressedBy(t *testing.T, c compress.Compression, encode func([]byte) []byte, fields []arrow.Field, rows string, opts ...parquet.WriterProperty) string {
	t.Helper()
	codec, err := compress.GetCodec(c)
	if err != nil { // the library has none for the old LZ4
		codec, err = compress.GetCodec(compress.Codecs.Lz4Raw)
	}
	ok(t, err)
	compress.RegisterCodec(c, recoded{codec, encode})
	defer compress.RegisterCodec(c, codec)
	return write(t, "in.parquet", columnsFile(t, fields, rows, append(opts, parquet.WithCompression(c))...))
}

// TestParquetOldLZ4 reads both ways in which the codec LZ4 was written before LZ4_RAW was there.
func TestParquetOldLZ4(t *testing.T) {
	block := func(src []byte) []byte {
		dst := make([]byte, lz4.CompressBlockBound(len(src)))
		n, err := lz4.CompressBlock(src, dst, nil)
		if err != nil || n == 0 && len(src) > 0 {
			t.Fatalf("%d bytes became %d: %v", len(src), n, err)
		}
		return dst[:n]
	}
	// Hadoop writes pages beyond its buffer's size as several blocks.
	hadoop := func(src []byte) []byte {
		out := binary.BigEndian.AppendUint32(nil, uint32(len(src)))
		for part := range slices.Chunk(src, 100) {
			packed := block(part)
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(packed))), packed...)
		}
		return out
	}
	type row struct {
		S string
		N *int32
	}
	fields := []arrow.Field{{Name: "s", Type: arrow.BinaryTypes.String}, {Name: "n", Type: arrow.PrimitiveTypes.Int32, Nullable: true}}
	text := strings.Repeat("lz4 ", 100)
	for name, encode := range map[string]func([]byte) []byte{"parquet-cpp": block, "Hadoop": hadoop} {
		t.Run(name, func(t *testing.T) {
			path := compressedBy(t, compress.Codecs.Lz4, encode, fields, strings.Repeat(`{"s":"`+text+`","n":5}`+"\n", 70), parquet.WithDictionaryDefault(false))
			got := readAll(t, Parquet[row](path))
			if len(got) != 70 || got[69].S != text || *got[0].N != 5 {
				t.Errorf("%d records, the first is %+v", len(got), got[:min(1, len(got))])
			}
		})
	}
}

func TestParquetUnknownCodec(t *testing.T) {
	data := columnsFile(t, []arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}, `{"n":7}`)
	path := write(t, "in.parquet", withFooter(t, data, func(f *metadata.FileMetaData) { f.RowGroups[0].Columns[0].MetaData.Codec = 3 }, "", ""))
	type row struct{ N int64 }
	r := run[row]{t: t, src: Parquet[row](path)}
	if err := r.all(); err == nil || len(r.bad) > 0 || !strings.Contains(err.Error(), "not supported: the codec LZO") || strings.Contains(err.Error(), "corrupt") {
		t.Errorf("got %v, bad %+v", err, r.bad)
	}
}

// TestParquetEmptyPages reads pages of version 2 that hold nulls alone, and so nothing to unpack.
func TestParquetEmptyPages(t *testing.T) {
	type row struct {
		S *string
		N *int64
	}
	fields := []arrow.Field{{Name: "s", Type: arrow.BinaryTypes.String, Nullable: true}, {Name: "n", Type: arrow.PrimitiveTypes.Int64, Nullable: true}}
	for _, c := range []compress.Compression{compress.Codecs.Snappy, compress.Codecs.Gzip, compress.Codecs.Brotli, compress.Codecs.Zstd, compress.Codecs.Lz4Raw} {
		codec, err := compress.GetCodec(c)
		ok(t, err)
		nothing := func(src []byte) []byte {
			if len(src) == 0 {
				return nil
			}
			return codec.Encode(nil, src)
		}
		path := compressedBy(t, c, nothing, fields, `{"s":null,"n":null}`+"\n"+`{"s":null,"n":null}`,
			parquet.WithDataPageVersion(parquet.DataPageV2), parquet.WithDictionaryDefault(false))
		t.Run(c.String(), func(t *testing.T) { want(t, readAll(t, Parquet[row](path)), row{}, row{}) })
	}
}
