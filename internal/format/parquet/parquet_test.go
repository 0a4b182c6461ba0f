package parquet

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// table is a file's values by column: nil where a row has none.
type table struct {
	schema []Schema
	values [][]any
}

// columns are all that can be written.
var columns = []Schema{
	{Name: "bool", Physical: Bool},
	{Name: "day", Physical: Int32, Meaning: Date},
	{Name: "byte", Physical: Int32, Meaning: Unsigned, Bits: 8},
	{Name: "long", Physical: Int64},
	{Name: "big", Physical: Int64, Meaning: Unsigned, Bits: 64},
	{Name: "time", Physical: Int64, Meaning: Timestamp, Unit: Micros},
	{Name: "clock", Physical: Int64, Meaning: TimeOfDay, Unit: Nanos, Local: true},
	{Name: "float", Physical: Float},
	{Name: "double", Physical: Double},
	{Name: "text", Physical: Bytes, Meaning: Text},
	{Name: "bytes", Physical: Bytes},
	{Name: "uuid", Physical: Fixed, Length: 16, Meaning: UUID},
}

// randomTable has a shape that comes from the seed: few or many values, nulls in runs or not.
func randomTable(r *rand.Rand, rows int) *table {
	t := &table{}
	for _, s := range columns {
		for _, optional := range []bool{false, true} {
			s.Optional = optional
			if optional {
				s.Name += "?"
			}
			t.schema = append(t.schema, s)
			distinct, nulls := 1+r.IntN([]int{1, 10, 1000, math.MaxInt32}[r.IntN(4)]), r.IntN(3)
			column, null := make([]any, rows), false
			for i := range column {
				if nulls == 1 || nulls == 2 && i%100 == 0 {
					null = r.IntN(2) == 0
				}
				if !optional || !null {
					column[i] = valueOf(&s, uint64(r.IntN(distinct))*0x9e3779b97f4a7c15)
				}
			}
			t.values = append(t.values, column)
		}
	}
	return t
}

func valueOf(s *Schema, x uint64) any {
	switch s.Physical {
	case Bool:
		return x&8 == 0
	case Int32:
		if s.Bits == 8 {
			return int32(x >> 56)
		}
		return int32(x >> 32)
	case Int64:
		return int64(x)
	case Float:
		return float32(int32(x>>32)) / 3
	case Double:
		return float64(int64(x)) / 3
	case Fixed:
		return fmt.Sprintf("%016x", x)
	}
	return strings.Repeat("ü", int(x>>60)) + fmt.Sprint(x>>32)
}

func (t *table) write(tb testing.TB, codec Codec, rowsPerGroup int) []byte {
	tb.Helper()
	var b bytes.Buffer
	w, err := NewWriter(&b, t.schema, codec, "test version 1.0 (build none)")
	if err != nil {
		tb.Fatal(err)
	}
	for row := range t.values[0] {
		if row > 0 && row%rowsPerGroup == 0 {
			if err := w.Flush(); err != nil {
				tb.Fatal(err)
			}
		}
		for i, c := range w.Columns {
			if err := appendValue(c, t.values[i][row]); err != nil {
				tb.Fatal(err)
			}
		}
	}
	if err := w.Close(); err != nil {
		tb.Fatal(err)
	}
	return b.Bytes()
}

func appendValue(c *ColumnWriter, v any) error {
	switch v := v.(type) {
	case nil:
		return c.Null()
	case bool:
		return c.Bool(v)
	case int32:
		return c.Int32(v)
	case int64:
		return c.Int64(v)
	case float32:
		return c.Float(v)
	case float64:
		return c.Double(v)
	case string:
		return c.Text(v)
	}
	panic("no such value")
}

// read returns all that a file has, by pieces of some rows.
func read(data []byte, piece int) (*table, error) {
	r := bytes.NewReader(data)
	f, err := ReadFooter(r, int64(len(data)))
	if err != nil {
		return nil, err
	}
	t := &table{schema: f.Columns, values: make([][]any, len(f.Columns))}
	for i := range f.Columns {
		c, err := f.Column(r, i)
		if err != nil {
			return nil, err
		}
		for g := range f.Groups {
			if err := c.Open(g); err != nil {
				return nil, err
			}
			for {
				n, err := c.Left()
				if err != nil {
					return nil, err
				}
				if n == 0 {
					break
				}
				v, err := c.Take(min(n, piece))
				if err != nil {
					return nil, err
				}
				t.values[i] = appendRows(t.values[i], &f.Columns[i], v, min(n, piece))
			}
		}
	}
	return t, nil
}

func appendRows(to []any, s *Schema, v *Values, n int) []any {
	for i := range n {
		if v.Nulls != nil && v.Nulls[i] {
			to = append(to, nil)
			continue
		}
		if v.At != nil {
			i = int(v.At[i])
		}
		switch s.Physical {
		case Bool:
			to = append(to, v.Bools[i])
		case Int32:
			to = append(to, v.Int32s[i])
		case Int64:
			to = append(to, v.Int64s[i])
		case Int96:
			to = append(to, v.Moments[i])
		case Float:
			to = append(to, v.Floats[i])
		case Double:
			to = append(to, v.Doubles[i])
		case Bytes, Fixed:
			to = append(to, strings.Clone(v.Texts[i]))
		}
	}
	return to
}

func (t *table) equal(tb testing.TB, got *table) {
	tb.Helper()
	if len(got.values) != len(t.values) {
		tb.Fatalf("%d columns, not %d", len(got.values), len(t.values))
	}
	for i, want := range t.values {
		if len(got.values[i]) != len(want) {
			tb.Fatalf("%s has %d rows, not %d", t.schema[i].Name, len(got.values[i]), len(want))
		}
		for row, w := range want {
			if g := got.values[i][row]; g != w {
				tb.Fatalf("%s, row %d: %v (%T), not %v (%T)", t.schema[i].Name, row, g, g, w, w)
			}
		}
	}
}

func TestRoundTrip(t *testing.T) {
	codecs := []Codec{Uncompressed, Snappy, Gzip, Zstd}
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 1))
			want := randomTable(r, []int{0, 1, 7, 3000, 50_000}[min(r.IntN(6), 4)])
			data := want.write(t, codecs[seed%4], 1+r.IntN(40_000))
			got, err := read(data, 1+r.IntN(5000))
			if err != nil {
				t.Fatal(err)
			}
			want.equal(t, got)
			for i := range want.schema {
				s := got.schema[i]
				s.leaf, s.Flat = 0, false
				if s != want.schema[i] {
					t.Errorf("the schema is %+v, not %+v", s, want.schema[i])
				}
			}
		})
	}
}

func TestSkip(t *testing.T) {
	want := randomTable(rand.New(rand.NewPCG(3, 1)), 45_000)
	data := want.write(t, Snappy, 50_000)
	r := bytes.NewReader(data)
	f, err := ReadFooter(r, int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	for i := range f.Columns {
		c, err := f.Column(r, i)
		if err == nil {
			err = c.Open(0)
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Skip(39_999); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Left(); err != nil {
			t.Fatal(err)
		}
		v, err := c.Take(1)
		if err != nil {
			t.Fatal(err)
		}
		if got := appendRows(nil, &f.Columns[i], v, 1); got[0] != want.values[i][39_999] {
			t.Errorf("%s: %v, not %v", f.Columns[i].Name, got[0], want.values[i][39_999])
		}
		if err := c.Skip(6000); !errors.Is(err, ErrDamaged) {
			t.Errorf("behind the end: %v", err)
		}
	}
}

// TestDamaged changes bytes all over a file. What comes of it is an error or other values, never a
// panic.
func TestDamaged(t *testing.T) {
	r := rand.New(rand.NewPCG(15, 1))
	files := [][]byte{}
	for _, codec := range []Codec{Uncompressed, Snappy, Zstd} {
		files = append(files, randomTable(r, 300).write(t, codec, 200))
	}
	refused := 0
	for i := range 2000 {
		data := bytes.Clone(files[i%len(files)])
		for range 1 + r.IntN(3) {
			at := r.IntN(len(data))
			if r.IntN(2) == 0 {
				at = len(data) - 1 - r.IntN(min(len(data), 4000)) // the footer
			}
			data[at] = byte(r.Uint32())
		}
		if r.IntN(10) == 0 {
			data = data[:r.IntN(len(data))]
		}
		if _, err := read(data, 64); err != nil {
			refused++
			if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrUnsupported) {
				t.Fatalf("not told as damage: %v", err)
			}
		}
	}
	if refused < 300 {
		t.Errorf("only %d files were refused", refused)
	}
}

func FuzzRead(f *testing.F) {
	r := rand.New(rand.NewPCG(16, 1))
	for _, codec := range []Codec{Uncompressed, Snappy} {
		f.Add(randomTable(r, 20).write(f, codec, 15))
	}
	f.Fuzz(func(_ *testing.T, data []byte) { _, _ = read(data, 64) })
}

func TestHybrid(t *testing.T) {
	r := rand.New(rand.NewPCG(17, 1))
	for range 300 {
		width := uint(r.IntN(32) + 1)
		want := make([]uint32, r.IntN(300))
		for i := range want {
			if i > 0 && r.IntN(4) != 0 {
				want[i] = want[i-1]
			} else {
				want[i] = r.Uint32() & uint32(uint64(1)<<width-1)
			}
		}
		h, err := newHybrid(appendHybrid(nil, want, width), width)
		if err != nil {
			t.Fatal(err)
		}
		got := make([]uint32, 0, len(want))
		for len(got) < len(want) {
			n := min(1+r.IntN(40), len(want)-len(got))
			got = got[:len(got)+n]
			part := got[len(got)-n:]
			if most, err := h.read(part); err != nil || most != slices.Max(part) {
				t.Fatalf("%d is the greatest of %v: %v", most, part, err)
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("width %d: %v, not %v", width, got, want)
		}
	}
}
