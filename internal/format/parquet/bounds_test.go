package parquet

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/parquet"
)

// TestBounds looks whether all values are between the least and the greatest, of row groups and pages, as this package and
// another one write them.
func TestBounds(t *testing.T) {
	known := map[bool]int{}
	for seed := range uint64(4) {
		want := randomTable(rand.New(rand.NewPCG(seed, 5)), 9000)
		for _, data := range [][]byte{
			want.write(t, Snappy, 4000),
			want.others(t, parquet.WithMaxRowGroupLength(4000), parquet.WithDataPageSize(2000), parquet.WithDictionaryDefault(seed%2 == 0), parquet.WithStats(true)),
			want.others(t, parquet.WithDataPageSize(2000), parquet.WithPageIndexEnabled(true)),
		} {
			r := bytes.NewReader(data)
			f, err := ReadFooter(r, int64(len(data)))
			if err != nil {
				t.Fatal(err)
			}
			for i := range f.Columns {
				row := 0
				c, err := f.Column(r, i)
				if err != nil {
					t.Fatal(err)
				}
				for g := range f.Groups {
					rows := int(f.Groups[g].Rows)
					whole := f.Bounds(g, i)
					if within(t, &f.Columns[i], &whole, want.values[i][row:row+rows]) {
						known[false]++
					}
					if err := c.Open(g); err != nil {
						t.Fatal(err)
					}
					for end := row + rows; row < end; {
						n, b, err := c.Next()
						if err != nil || n == 0 {
							t.Fatalf("a page of %d rows, error %v", n, err)
						}
						if within(t, &f.Columns[i], &b, want.values[i][row:row+n]) {
							known[true]++
						}
						if err := c.Skip(int64(n)); err != nil {
							t.Fatal(err)
						}
						row += n
					}
				}
			}
		}
	}
	if known[false] < 300 || known[true] < 300 {
		t.Errorf("of %d row groups and %d pages the bounds are known", known[false], known[true])
	}
}

// within reports whether bounds are known.
func within(t *testing.T, s *Schema, b *Bounds, rows []any) bool {
	t.Helper()
	nulls, outside := int64(0), 0
	between := func(least, greatest, v any) bool { return order(s, least, v) <= 0 && order(s, v, greatest) <= 0 }
	var ends []any
	if b.Slices.Len() == 2 {
		ends = appendRows(nil, s, &Values{Slices: b.Slices}, 2)
	}
	for _, v := range rows {
		switch {
		case v == nil:
			nulls++
		case ends != nil && !between(ends[0], ends[1], v):
			outside++
		}
	}
	if outside > 0 || b.Nulls >= 0 && b.Nulls != nulls {
		t.Fatalf("%s: %d of %d values are not between %v, and %d are null, not %d", s.Name, outside, len(rows), ends, nulls, b.Nulls)
	}
	return ends != nil
}

func order(s *Schema, a, b any) int {
	switch a := a.(type) {
	case bool:
		return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
	case int32:
		if s.Meaning == Unsigned {
			return cmp.Compare(uint32(a), uint32(b.(int32)))
		}
		return cmp.Compare(a, b.(int32))
	case int64:
		if s.Meaning == Unsigned {
			return cmp.Compare(uint64(a), uint64(b.(int64)))
		}
		return cmp.Compare(a, b.(int64))
	case float32:
		return cmp.Compare(a, b.(float32))
	case float64:
		return cmp.Compare(a, b.(float64))
	case string:
		return cmp.Compare(a, b.(string))
	}
	return math.MaxInt
}
