package parquet

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/google/go-cmp/cmp"
)

// nestedType is a random type: as a field, as Arrow's type, and as a generator of JSON values that are not null.
type nestedType struct {
	field Field
	arrow arrow.DataType
	value func() any
}

func randomType(r *rand.Rand, name string, depth int) nestedType {
	leaf := func(p Physical, m Meaning, t arrow.DataType, value func() any) nestedType {
		return nestedType{Field{Schema: Schema{Name: name, Physical: p, Meaning: m, Optional: true}}, t, value}
	}
	nullable := func(t nestedType) any {
		if r.IntN(5) == 0 {
			return nil
		}
		return t.value()
	}
	several := func(each func(i int) any) func() any {
		return func() any {
			all := make([]any, r.IntN(4))
			for i := range all {
				all[i] = each(i)
			}
			return all
		}
	}
	kind := r.IntN(4)
	if depth > 0 && r.IntN(4) > 0 {
		kind = 4 + r.IntN(3)
	}
	switch kind {
	case 0:
		return leaf(Bool, Plain, arrow.FixedWidthTypes.Boolean, func() any { return r.IntN(2) == 0 })
	case 1:
		return leaf(Int32, Plain, arrow.PrimitiveTypes.Int32, func() any { return r.IntN(9) - 4 })
	case 2:
		return leaf(Int64, Plain, arrow.PrimitiveTypes.Int64, func() any { return r.Int64N(1 << 50) })
	case 3:
		return leaf(Bytes, Text, arrow.BinaryTypes.String, func() any { return fmt.Sprint("\"é", r.IntN(50)) })
	}
	a, b := randomType(r, "a", depth-1), randomType(r, "b", depth-1)
	switch kind {
	case 4:
		return nestedType{ListOf(name, a.field), arrow.ListOf(a.arrow), several(func(int) any { return nullable(a) })}
	case 5:
		return nestedType{MapOf(name, Field{Schema: Schema{Physical: Bytes, Meaning: Text}}, a.field), arrow.MapOf(arrow.BinaryTypes.String, a.arrow),
			several(func(i int) any { return map[string]any{"key": fmt.Sprint(i), "value": nullable(a)} })}
	}
	return nestedType{StructOf(name, a.field, b.field),
		arrow.StructOf(arrow.Field{Name: "a", Type: a.arrow, Nullable: true}, arrow.Field{Name: "b", Type: b.arrow, Nullable: true}),
		func() any { return map[string]any{"a": nullable(a), "b": nullable(b)} }}
}

// nestedFile returns random rows as a JSON array, their Arrow schema, and the file that this package writes of them.
func nestedFile(tb testing.TB, seed uint64, n int) (rows []byte, schema *arrow.Schema, file []byte) {
	r := rand.New(rand.NewPCG(seed, 0))
	x, y := randomType(r, "x", 3), randomType(r, "y", 1)
	var out bytes.Buffer
	w, err := NewNestedWriter(&out, []Field{x.field, y.field}, Uncompressed, "test")
	succeed(tb, err)
	all := make([]json.RawMessage, n)
	for i := range all {
		all[i], err = json.Marshal(map[string]any{"x": x.value(), "y": y.value()})
		succeed(tb, errors.Join(err, w.WriteJSON(all[i])))
		if i == n/10 {
			succeed(tb, w.Flush())
		}
	}
	rows, err = json.Marshal(all)
	succeed(tb, errors.Join(err, w.Close()))
	return rows, arrow.NewSchema([]arrow.Field{{Name: "x", Type: x.arrow, Nullable: true}, {Name: "y", Type: y.arrow, Nullable: true}}, nil), out.Bytes()
}

func succeed(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func readJSON(file []byte, keep func([]string) bool) (rows []any, err error) {
	f, err := ReadFooter(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	err = f.ReadJSON(bytes.NewReader(file), keep, func(b []byte) error {
		if len(rows) > 100_000 {
			return errors.New("too many rows")
		}
		rows = append(rows, nil)
		return json.Unmarshal(b, &rows[len(rows)-1])
	})
	return rows, err
}

func everyLeaf([]string) bool { return true }

// TestNested has each of this package and Arrow read what the other wrote, for random schemas.
func TestNested(t *testing.T) {
	for seed := range uint64(40) {
		n := 100
		if seed < 2 {
			n = 25_000 // more than a page
		}
		rows, schema, ours := nestedFile(t, seed, n)
		var want []any
		succeed(t, json.Unmarshal(rows, &want))
		compare := func(what string, got []any, err error) {
			t.Helper()
			if text, _ := json.Marshal(got); err != nil || !bytes.Equal(text, rows) {
				t.Fatalf("seed %d, %s: %v\n%s\n%.2000s", seed, what, err, schema, cmp.Diff(want[:100], got[:min(100, len(got))]))
			}
		}
		got, err := readJSON(ours, everyLeaf)
		compare("round trip", got, err)

		table, err := pqarrow.ReadTable(t.Context(), bytes.NewReader(ours), nil, pqarrow.ArrowReadProperties{}, memory.DefaultAllocator)
		succeed(t, err)
		got = nil
		for batches := array.NewTableReader(table, 0); batches.Next(); {
			var some []any
			text, err := batches.RecordBatch().MarshalJSON()
			succeed(t, errors.Join(err, json.Unmarshal(text, &some)))
			got = append(got, some...)
		}
		compare("read by Arrow", got, nil)

		batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, bytes.NewReader(rows))
		succeed(t, err)
		var theirs bytes.Buffer
		w, err := pqarrow.NewFileWriter(schema, &theirs, parquet.NewWriterProperties(parquet.WithDataPageSize(200), parquet.WithBatchSize(30),
			parquet.WithDictionaryDefault(seed&1 == 0), parquet.WithDataPageVersion([]parquet.DataPageVersion{parquet.DataPageV1, parquet.DataPageV2}[seed>>1&1])),
			pqarrow.DefaultWriterProps())
		succeed(t, err)
		succeed(t, errors.Join(w.Write(batch), w.Close()))
		got, err = readJSON(theirs.Bytes(), everyLeaf)
		compare("written by Arrow", got, err)
	}
}

// TestOldLists reads the two-level lists of older writers, without the leaves that are not wanted.
func TestOldLists(t *testing.T) {
	number := func(name string) Field { return Field{Schema: Schema{Name: name, Physical: Int32}} }
	bare := number("element")
	bare.Repeated = true
	var out bytes.Buffer
	w, err := NewNestedWriter(&out, []Field{
		{Schema: Schema{Name: "numbers", Meaning: List}, Fields: []Field{bare}},
		collection("structs", List, "array", number("n")),
		StructOf("s", number("wanted"), number("other")),
	}, Snappy, "test")
	succeed(t, err)
	succeed(t, errors.Join(w.WriteJSON([]byte(`{"numbers":[1,2],"structs":[{"n":3}],"s":{"wanted":4,"other":5}}`)), w.Close()))
	rows, err := readJSON(out.Bytes(), func(path []string) bool { return path[len(path)-1] != "other" })
	const want = `[{"numbers":[1,2],"s":{"wanted":4},"structs":[{"n":3}]}]`
	if got, _ := json.Marshal(rows); err != nil || string(got) != want {
		t.Errorf("%s, %v; want %s", got, err, want)
	}
}

// TestNestedDamaged changes each byte of a file: the reader must not panic.
func TestNestedDamaged(t *testing.T) {
	detected := 0
	for seed := range uint64(4) {
		_, _, file := nestedFile(t, seed, 10)
		for i := range file {
			for _, bit := range []byte{1, 2, 0x80} {
				file[i] ^= bit
				if _, err := readJSON(file, everyLeaf); errors.Is(err, ErrDamaged) {
					detected++
				}
				file[i] ^= bit
			}
		}
	}
	if detected < 1000 {
		t.Errorf("only %d changes were detected", detected)
	}
}

func FuzzReadJSON(f *testing.F) {
	for seed := range uint64(4) {
		_, _, file := nestedFile(f, seed, 10)
		f.Add(file)
	}
	f.Fuzz(func(_ *testing.T, file []byte) { _, _ = readJSON(file, everyLeaf) })
}
