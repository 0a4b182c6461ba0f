package file

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

type chunkReader = reader[table.Chunk]

// scanChunks passes the chunks of a scan to use, and returns the number of bytes that were read. prepare may be nil.
func scanChunks(t *testing.T, files *Table, request table.ScanRequest, prepare func(*chunkReader), use func(*table.Chunk)) (
	size int64, _ error,
) {
	t.Helper()
	job := &run[table.Chunk]{t: t, src: files.Source(request)}
	splits, err := job.discover()
	ok(t, err)
	r := job.reader().(*chunkReader)
	defer r.Close()
	if prepare != nil {
		prepare(r)
	}
	for _, split := range splits {
		ok(t, r.Add(split))
		for read := (operator.Records[table.Chunk]{}); !read.Done; read.Values = read.Values[:0] {
			if _, err := r.Read(&read, 1); err != nil {
				return size, err
			}
			size += read.Bytes
			for i := range read.Values {
				use(&read.Values[i])
			}
		}
	}
	return size, nil
}

func cellText(v *table.Vector, t table.Type, row int) string {
	if v.Null(row) {
		return "NULL"
	}
	return v.Text(t, row)
}

// scanTexts returns the values of a scan by row, and notes the encodings that occur.
func scanTexts(t *testing.T, files *Table, request table.ScanRequest, prepare func(*chunkReader), seen map[string]bool) (rows [][]string) {
	t.Helper()
	var chunks []table.Chunk
	_, err := scanChunks(t, files, request, prepare, func(c *table.Chunk) {
		for _, v := range c.Columns {
			seen["narrow"] = seen["narrow"] || v.Form.Narrow
			seen["constant"] = seen["constant"] || vector.IsConstant(&v)
			seen["dictionary"] = seen["dictionary"] || v.Form.Dictionary != nil && !vector.IsConstant(&v)
			if d := v.Form.Dictionary; d != nil && int(slices.Max(v.Form.Codes[:c.Rows])) >= d.Len {
				t.Fatalf("a code exceeds a dictionary of %d entries", d.Len)
			}
		}
		chunks = append(chunks, vector.Own(c))
	})
	ok(t, err)
	for _, c := range chunks {
		first := len(rows)
		rows = append(rows, make([][]string, c.Rows)...)
		for i, name := range request.Columns {
			typ := files.schema.Columns[files.schema.Find(name)].Type
			for row := range c.Rows {
				rows[first+row] = append(rows[first+row], cellText(&c.Columns[i], typ, row))
			}
		}
	}
	return rows
}

// textFilter passes the rows whose first column has a text that passes.
func textFilter(t table.Type, passes func(string) bool) table.RowFilter {
	var buffer vector.ChunkBuffer
	return func(c *table.Chunk) (passed []int32, _ error) {
		v := &buffer.Flat(c).Columns[0]
		for row := range c.Rows {
			if passes(cellText(v, t, row)) {
				passed = append(passed, int32(row))
			}
		}
		return passed, nil
	}
}

// randomParquet writes a file with a sorted id, and columns with few or many values and NULLs.
func randomParquet(t *testing.T, r *rand.Rand, rows int, opts ...parquet.WriterProperty) string {
	t.Helper()
	fields := []arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}}
	for i, typ := range []arrow.DataType{arrow.PrimitiveTypes.Int32, arrow.PrimitiveTypes.Int64, arrow.PrimitiveTypes.Float32,
		arrow.PrimitiveTypes.Float64, arrow.BinaryTypes.String, arrow.BinaryTypes.String, &arrow.Decimal128Type{Precision: 9, Scale: 1},
		&arrow.Decimal128Type{Precision: 15, Scale: 4}, &arrow.Decimal128Type{Precision: 22, Scale: 12},
		&arrow.Decimal128Type{Precision: 38, Scale: 12}} {
		fields = append(fields, arrow.Field{Name: fmt.Sprint("c", i), Type: typ, Nullable: true})
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	for i, column := range b.Fields() {
		// With the scale 12, a few values of the widest range do not fit 64 bits.
		distinct := []int{1, 7, 900, 18_450_000}[r.IntN(4)]
		nulls := []int{0, 0, 5, 95}[r.IntN(4)]
		run := []int{1, 12}[r.IntN(2)]
		value := 0
		for row := range rows {
			if i == 0 {
				value = row
			} else if r.IntN(run) == 0 {
				value = r.IntN(distinct) - distinct/2
			}
			if i > 0 && r.IntN(100) < nulls {
				column.AppendNull()
			} else if err := column.AppendValueFromString(fmt.Sprint(value)); err != nil {
				t.Fatal(err)
			}
		}
	}
	return writeRecords(t, b, opts...)
}

func writeRecords(t *testing.T, b *array.RecordBuilder, opts ...parquet.WriterProperty) string {
	t.Helper()
	var file bytes.Buffer
	w, err := pqarrow.NewFileWriter(b.Schema(), &file, parquet.NewWriterProperties(opts...), pqarrow.DefaultWriterProps())
	ok(t, err)
	ok(t, w.Write(b.NewRecordBatch()))
	ok(t, w.Close())
	path := filepath.Join(t.TempDir(), "random.parquet")
	ok(t, os.WriteFile(path, file.Bytes(), 0o600))
	return path
}

// TestLentParquet compares filtered scans, lent and not, with the filtered rows of a full scan that does not lend.
func TestLentParquet(t *testing.T) {
	vectortest.Poison(t)
	seen := map[string]bool{}
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 3))
		files := openTable(t, randomParquet(t, r, 9000, parquet.WithMaxRowGroupLength(5000), parquet.WithDictionaryDefault(seed > 1),
			parquet.WithDictionaryPageSizeLimit(12<<10), parquet.WithDataPageSize(2<<10<<r.IntN(6)), parquet.WithStoreDecimalAsInteger(seed%2 == 0),
			parquet.WithCompression(compress.Codecs.Snappy)), nil)
		all := scanTexts(t, files, table.ScanRequest{Columns: files.schema.Names()}, nil, seen)
		for round := range 12 {
			request := table.ScanRequest{Columns: files.schema.Names()}
			want := slices.Clone(all)
			var restrictions []restriction
			for range min(round, 1+r.IntN(3)) {
				i := r.IntN(len(request.Columns))
				c := files.schema.Columns[i]
				salt := r.Uint32()
				share := []uint32{5, 500, 950}[r.IntN(3)]
				passes := func(s string) bool { return crc32.Update(salt, crc32.IEEETable, []byte(s))%1000 < share }
				want = slices.DeleteFunc(want, func(row []string) bool { return !passes(row[i]) })
				newFilter := func() table.RowFilter { return textFilter(c.Type, passes) }
				if r.IntN(4) == 0 {
					restrictions = append(restrictions, restriction{column: c.Name, filter: newFilter()})
				} else {
					request.Predicates = append(request.Predicates, table.Predicate{Columns: []string{c.Name}, NewFilter: newFilter})
				}
			}
			got := scanTexts(t, files, request, func(reader *chunkReader) {
				reader.env.restrictions = restrictions
				if round%4 < 3 {
					reader.Lend()
				}
			}, seen)
			if !slices.EqualFunc(got, want, slices.Equal) {
				t.Fatalf("seed %d, round %d: the %d rows differ from the expected %d", seed, round, len(got), len(want))
			}
		}
	}
	if !seen["narrow"] || !seen["constant"] || !seen["dictionary"] {
		t.Errorf("the encodings are %v", seen)
	}
}

func TestUnscaledUnits(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 4))
	for range 20_000 {
		b := bytes.Repeat([]byte{-byte(r.IntN(2))}, r.IntN(19))
		for i := r.IntN(len(b) + 1); i < len(b); i += 1 + r.IntN(2) {
			b[i] = byte(r.Uint32())
		}
		want, large := unscaledBytes(string(b))
		got := []int64{0}
		if fits := unscaledUnits(got, []string{string(b)}); fits != (large == nil) || fits && got[0] != want {
			t.Fatalf("% x is read as %d, and fits: %v", b, got[0], fits)
		}
	}
}

func TestLentParquetDamaged(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 4))
	path := randomParquet(t, r, 200, parquet.WithBatchSize(40), parquet.WithDataPageSize(40), parquet.WithDictionaryPageSizeLimit(400))
	files := openTable(t, path, nil)
	sound, err := os.ReadFile(path)
	ok(t, err)
	failed := 0
	for range 600 {
		data := bytes.Clone(sound)
		for range 4 {
			data[r.IntN(len(data))] ^= 1 << r.IntN(8)
		}
		ok(t, os.WriteFile(path, data, 0o600))
		c := files.schema.Columns[r.IntN(len(files.schema.Columns))]
		p := table.Predicate{Columns: []string{c.Name}, Conditions: []table.Condition{table.NotNull(c.Name)},
			NewFilter: func() table.RowFilter { return textFilter(c.Type, func(s string) bool { return s != "NULL" }) }}
		request := table.ScanRequest{Columns: files.schema.Names(), Predicates: []table.Predicate{p}}
		if _, err := scanChunks(t, files, request, (*chunkReader).Lend, func(c *table.Chunk) { vector.Own(c) }); err != nil {
			failed++
		}
	}
	if failed < 100 {
		t.Errorf("only %d scans have failed", failed)
	}
}

// sortedParquet has four row groups of several pages, and is old enough for its footer to be cached.
func sortedParquet(t *testing.T) *Table {
	t.Helper()
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64}, {Name: "v", Type: arrow.PrimitiveTypes.Int64}}, nil))
	for i := range int64(400_000) {
		b.Field(0).(*array.Int64Builder).Append(i)
		b.Field(1).(*array.Int64Builder).Append(-i)
	}
	path := writeRecords(t, b, parquet.WithMaxRowGroupLength(100_000), parquet.WithDataPageSize(100<<10), parquet.WithDictionaryDefault(false))
	ok(t, os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)))
	return openTable(t, path, nil)
}

func TestScanReadsOnlyWhatItNeeds(t *testing.T) {
	files := sortedParquet(t)
	where := func(w table.Condition) []table.Predicate {
		p, err := table.PredicateOf(w, table.Int64.Of())
		ok(t, err)
		return []table.Predicate{p}
	}
	opaque := where(table.Equal("id", int64(150_000)))
	opaque[0].Conditions = nil
	opaque[0].Equivalent = false
	v := []string{"v"}
	for name, c := range map[string]struct {
		request table.ScanRequest
		dynamic []table.Condition // they apply after the first chunk
		rows    int
		percent int64 // of the file, at most
	}{
		"a cached footer":             {rows: 400_000},
		"pages with a surviving row":  {request: table.ScanRequest{Columns: v, Predicates: opaque}, rows: 1, percent: 54},
		"the statistics of pages":     {request: table.ScanRequest{Columns: v, Predicates: where(table.Equal("id", int64(150_000)))}, rows: 1, percent: 5},
		"row groups that pass wholly": {request: table.ScanRequest{Predicates: where(table.AtLeast("id", int64(99_999)))}, rows: 300_001, percent: 4},
		"dynamic conditions": {request: table.ScanRequest{Columns: v}, dynamic: []table.Condition{table.Greater("v", int64(-5))},
			rows: 100_000, percent: 14},
	} {
		rows := 0
		var conditions []table.Condition
		size, err := scanChunks(t, files, c.request, func(r *chunkReader) {
			r.Lend()
			r.Restrict("v", func() []table.Condition { return conditions }, nil)
		}, func(chunk *table.Chunk) {
			rows += chunk.Rows
			conditions = c.dynamic
		})
		if err != nil || rows != c.rows || 100*size > c.percent*files.Size() {
			t.Errorf("%s: %d rows from %d of %d bytes: %v", name, rows, size, files.Size(), err)
		}
	}
}

// TestLentRowFormats reads files of many blocks, so that blocks and vectors are reused.
func TestLentRowFormats(t *testing.T) {
	const rows = 3*rowsPerChunk + 7
	columns := []table.Column{{Name: "id", Type: table.Int64.Of()}, {Name: "price", Type: table.Decimal.Of()},
		{Name: "note", Type: table.Text.Of(), Optional: true}}
	texts := map[string][]byte{"csv": []byte("id,price,note\n")}
	for i := range rows {
		price := fmt.Sprintf("%d.%02d", i, i%100)
		if i == 5000 {
			price += "5" // Its chunk has two scales.
		}
		note := strconv.Quote(strings.Repeat(fmt.Sprint(i, "x"), i%41))
		if i%7 == 0 {
			note = ""
		}
		texts["csv"] = fmt.Appendf(texts["csv"], "%d,%s,%s\n", i, price, note)
		texts["json"] = fmt.Appendf(texts["json"], `{"id":%d,"price":%s,"note":%s}`+"\n", i, price, cmp.Or(note, "null"))
	}
	for format, text := range texts {
		path := filepath.Join(t.TempDir(), "rows."+format)
		ok(t, os.WriteFile(path, text, 0o600))
		files := openTable(t, path, columns)
		request := table.ScanRequest{Columns: files.schema.Names()}
		seen := map[string]bool{}
		want := scanTexts(t, files, request, nil, seen)
		got := scanTexts(t, files, request, (*chunkReader).Lend, seen)
		if len(got) != rows || !slices.EqualFunc(got, want, slices.Equal) || !seen["narrow"] {
			t.Errorf("%s: the %d lent rows with the encodings %v differ from the %d others", format, len(got), seen, len(want))
		}
		addresses := map[*int64]bool{}
		_, err := scanChunks(t, files, request, (*chunkReader).Lend, func(c *table.Chunk) { addresses[&c.Columns[0].Integers[0]] = true })
		if err != nil || len(addresses) != 1 {
			t.Errorf("%s: a column has %d buffers: %v", format, len(addresses), err)
		}
	}
}
