package parquet

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/schema"
)

// others writes the table by arrow-go, with other encodings than ours.
func (t *table) others(tb testing.TB, opts ...parquet.WriterProperty) []byte {
	tb.Helper()
	nodes := make(schema.FieldList, len(t.schema))
	for i, s := range t.schema {
		repetition := parquet.Repetitions.Required
		if s.Optional {
			repetition = parquet.Repetitions.Optional
		}
		n, err := schema.NewPrimitiveNode(s.Name, repetition, parquet.Type(s.Physical), -1, int32(s.Length))
		if err != nil {
			tb.Fatal(err)
		}
		nodes[i] = n
	}
	root, err := schema.NewGroupNode("schema", parquet.Repetitions.Required, nodes, -1)
	if err != nil {
		tb.Fatal(err)
	}
	var b bytes.Buffer
	w := file.NewParquetWriter(&b, root, file.WithWriterProps(parquet.NewWriterProperties(opts...)))
	g, err := w.AppendRowGroupChecked()
	if err != nil {
		tb.Fatal(err)
	}
	for i := range t.schema {
		c, err := g.NextColumn()
		if err != nil {
			tb.Fatal(err)
		}
		if err := writeOther(c, t.values[i], t.schema[i].Optional); err != nil {
			tb.Fatal(err)
		}
		if err := c.Close(); err != nil {
			tb.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		tb.Fatal(err)
	}
	return b.Bytes()
}

func writeOther(c file.ColumnChunkWriter, rows []any, optional bool) error {
	var levels []int16
	if optional {
		for _, v := range rows {
			if v == nil {
				levels = append(levels, 0)
			} else {
				levels = append(levels, 1)
			}
		}
	}
	var err error
	switch c := c.(type) {
	case *file.BooleanColumnChunkWriter:
		_, err = c.WriteBatch(some[bool](rows), levels, nil)
	case *file.Int32ColumnChunkWriter:
		_, err = c.WriteBatch(some[int32](rows), levels, nil)
	case *file.Int64ColumnChunkWriter:
		_, err = c.WriteBatch(some[int64](rows), levels, nil)
	case *file.Float32ColumnChunkWriter:
		_, err = c.WriteBatch(some[float32](rows), levels, nil)
	case *file.Float64ColumnChunkWriter:
		_, err = c.WriteBatch(some[float64](rows), levels, nil)
	case *file.ByteArrayColumnChunkWriter:
		var v []parquet.ByteArray
		for _, s := range some[string](rows) {
			v = append(v, parquet.ByteArray(s))
		}
		_, err = c.WriteBatch(v, levels, nil)
	case *file.FixedLenByteArrayColumnChunkWriter:
		var v []parquet.FixedLenByteArray
		for _, s := range some[string](rows) {
			v = append(v, parquet.FixedLenByteArray(s))
		}
		_, err = c.WriteBatch(v, levels, nil)
	default:
		err = fmt.Errorf("no column of %T", c)
	}
	return err
}

// some are the values without the rows that have none.
func some[T any](rows []any) (v []T) {
	for _, r := range rows {
		if r != nil {
			v = append(v, r.(T))
		}
	}
	return v
}

// TestReadsOthers reads what another library has written, in each encoding of the format.
func TestReadsOthers(t *testing.T) {
	codec := func(c compress.Compression) parquet.WriterProperty { return parquet.WithCompression(c) }
	encoding := func(names []string, e parquet.Encoding) (opts []parquet.WriterProperty) {
		for _, n := range names {
			opts = append(opts, parquet.WithDictionaryFor(n, false), parquet.WithEncodingFor(n, e), parquet.WithDictionaryFor(n+"?", false), parquet.WithEncodingFor(n+"?", e))
		}
		return opts
	}
	numbers := []string{"day", "byte", "long", "big", "time", "clock"}
	small := parquet.WithDataPageSize(4 << 10)
	for name, opts := range map[string][]parquet.WriterProperty{
		"dictionaries":       {codec(compress.Codecs.Snappy)},
		"plain":              {parquet.WithDictionaryDefault(false), small},
		"second version":     {parquet.WithDataPageVersion(parquet.DataPageV2), codec(compress.Codecs.Zstd), small},
		"second version, v2": {parquet.WithDataPageVersion(parquet.DataPageV2), parquet.WithVersion(parquet.V2_LATEST), parquet.WithDictionaryDefault(false), codec(compress.Codecs.Gzip)},
		"Brotli":             {codec(compress.Codecs.Brotli)},
		"LZ4_RAW":            {codec(compress.Codecs.Lz4Raw)},
		"differences":        append(encoding(numbers, parquet.Encodings.DeltaBinaryPacked), small),
		"lengths":            encoding([]string{"text", "bytes"}, parquet.Encodings.DeltaLengthByteArray),
		"prefixes":           append(encoding([]string{"text", "bytes"}, parquet.Encodings.DeltaByteArray), small),
		"split":              encoding([]string{"float", "double", "long", "day", "uuid"}, parquet.Encodings.ByteStreamSplit),
		"truths":             encoding([]string{"bool"}, parquet.Encodings.RLE),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(3) {
				want := randomTable(rand.New(rand.NewPCG(seed, 2)), int(seed*seed*4000+seed))
				got, err := read(want.others(t, opts...), 1000)
				if err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				want.equal(t, got)
			}
		})
	}
}

// TestReadByOthers has another library read what is written here.
func TestReadByOthers(t *testing.T) {
	for _, codec := range []Codec{Uncompressed, Snappy, Gzip, Zstd} {
		want := randomTable(rand.New(rand.NewPCG(uint64(codec), 3)), 25_000)
		r, err := file.NewParquetReader(bytes.NewReader(want.write(t, codec, 22_000)), file.WithReadProps(parquet.NewReaderProperties(memory.DefaultAllocator)))
		if err != nil {
			t.Fatal(err)
		}
		got := &table{schema: want.schema, values: make([][]any, len(want.schema))}
		for g := range r.NumRowGroups() {
			for i := range want.schema {
				c, err := r.RowGroup(g).Column(i)
				if err != nil {
					t.Fatal(err)
				}
				if got.values[i], err = readOther(got.values[i], c, r.RowGroup(g).NumRows()); err != nil {
					t.Fatalf("%s: %v", want.schema[i].Name, err)
				}
			}
		}
		want.equal(t, got)
	}
}

func readOther(to []any, c file.ColumnChunkReader, rows int64) ([]any, error) {
	levels := make([]int16, rows)
	var values []any
	var err error
	add := func(n int, of func(i int) any) {
		for i := range n {
			values = append(values, of(i))
		}
	}
	for at := int64(0); at < rows && err == nil; {
		total, n := int64(0), 0
		switch c := c.(type) {
		case *file.BooleanColumnChunkReader:
			v := make([]bool, rows)
			total, n, err = c.ReadBatch(rows-at, v, levels[at:], nil)
			add(n, func(i int) any { return v[i] })
		case *file.Int32ColumnChunkReader:
			v := make([]int32, rows)
			total, n, err = c.ReadBatch(rows-at, v, levels[at:], nil)
			add(n, func(i int) any { return v[i] })
		case *file.Int64ColumnChunkReader:
			v := make([]int64, rows)
			total, n, err = c.ReadBatch(rows-at, v, levels[at:], nil)
			add(n, func(i int) any { return v[i] })
		case *file.Float32ColumnChunkReader:
			v := make([]float32, rows)
			total, n, err = c.ReadBatch(rows-at, v, levels[at:], nil)
			add(n, func(i int) any { return v[i] })
		case *file.Float64ColumnChunkReader:
			v := make([]float64, rows)
			total, n, err = c.ReadBatch(rows-at, v, levels[at:], nil)
			add(n, func(i int) any { return v[i] })
		case *file.ByteArrayColumnChunkReader:
			v := make([]parquet.ByteArray, rows)
			total, n, err = c.ReadBatch(rows-at, v, levels[at:], nil)
			add(n, func(i int) any { return string(v[i]) })
		case *file.FixedLenByteArrayColumnChunkReader:
			v := make([]parquet.FixedLenByteArray, rows)
			total, n, err = c.ReadBatch(rows-at, v, levels[at:], nil)
			add(n, func(i int) any { return string(v[i]) })
		}
		if total == 0 {
			return nil, fmt.Errorf("it ends after %d of %d rows", at, rows)
		}
		at += total
	}
	optional := c.Descriptor().MaxDefinitionLevel() == 1
	for _, l := range levels {
		if optional && l == 0 {
			to = append(to, nil)
			continue
		}
		to = append(to, values[0])
		values = values[1:]
	}
	return to, err
}
