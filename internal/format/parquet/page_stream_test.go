package parquet

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
)

// scanInPlace reads the first row group as a scan does: all columns in turn, with one Memory, skipping rows at random.
func scanInPlace(r *rand.Rand, data []byte, got func(c *Column, row int, v *Values, n int)) error {
	file := bytes.NewReader(data)
	f, err := ReadFooter(file, file.Size())
	if err != nil || len(f.Groups) == 0 {
		return err
	}
	memory := NewMemory()
	defer memory.Release()
	all := make([]*Column, len(f.Columns))
	for i := range all {
		if all[i], err = f.Column(file, i); err != nil {
			return err
		}
		all[i].Use(memory)
		all[i].InPlace()
		if err := all[i].Open(0); err != nil {
			return err
		}
	}
	for row := 0; row < int(f.Groups[0].Rows) && len(all) > 0; {
		n := 1 + r.IntN([]int{10, 5000, 20_000}[r.IntN(3)])
		for _, c := range all {
			left, err := c.Left()
			if err != nil {
				return err
			}
			n = min(n, left)
		}
		taken := map[*Column]*Values{}
		for _, c := range all {
			if r.IntN(3) == 0 {
				err = c.Skip(int64(n))
			} else {
				taken[c], err = c.Take(n)
			}
			if err != nil {
				return err
			}
		}
		for c, v := range taken {
			got(c, row, v, n)
		}
		row += n
	}
	return nil
}

// largePages makes another library write each column as one PLAIN page.
func largePages(codec compress.Compression, version parquet.DataPageVersion) []parquet.WriterProperty {
	return []parquet.WriterProperty{parquet.WithDictionaryDefault(false), parquet.WithDataPageSize(1 << 30),
		parquet.WithCompression(codec), parquet.WithDataPageVersion(version)}
}

func TestInPlace(t *testing.T) {
	vectortest.Poison(t)
	r := rand.New(rand.NewPCG(1, 5))
	want := randomTable(r, 80_000)
	streamed, abandoned := false, false
	for i, opts := range [][]parquet.WriterProperty{
		largePages(compress.Codecs.Snappy, parquet.DataPageV1),
		largePages(compress.Codecs.Snappy, parquet.DataPageV2),
		largePages(compress.Codecs.Uncompressed, parquet.DataPageV1),
		{parquet.WithDataPageSize(16 << 10), parquet.WithDictionaryPageSizeLimit(32 << 10), parquet.WithCompression(compress.Codecs.Snappy)},
	} {
		succeed(t, scanInPlace(r, want.others(t, opts...), func(c *Column, row int, v *Values, n int) {
			if !slices.Equal(appendRows(nil, c.schema, v, n), want.values[c.schema.leaf][row:row+n]) {
				t.Fatalf("file %d: the %d rows of %s from row %d on are wrong", i, n, c.schema.Name, row)
			}
			streamed = streamed || c.codec == Snappy && c.stream != nil && c.stream.left == 0 && !c.wholePages
			abandoned = abandoned || c.wholePages
		}))
	}
	if kernel.Accelerated() && (!streamed || !abandoned) {
		t.Errorf("a page was streamed to its end: %v; a stream was abandoned: %v", streamed, abandoned)
	}
}

func TestInPlaceDamaged(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 5))
	large := &table{schema: []Schema{{Name: "n", Physical: Int64, Optional: true}, {Name: "s", Physical: Bytes}}, values: make([][]any, 2)}
	for range 40_000 {
		for i := range large.values {
			large.values[i] = append(large.values[i], valueOf(&large.schema[i], r.Uint64N(20)*0x1e3779b97f4a7c15))
		}
	}
	files := [][]byte{randomTable(r, 300).write(t, Snappy, 300), randomTable(r, 300).write(t, Uncompressed, 300),
		large.others(t, largePages(compress.Codecs.Snappy, parquet.DataPageV1)...),
		large.others(t, largePages(compress.Codecs.Snappy, parquet.DataPageV2)...)}
	refused := 0
	for i := range 1200 {
		data := bytes.Clone(files[i%len(files)])
		for range 1 + r.IntN(3) {
			data[r.IntN([]int{100, len(data), len(data)}[r.IntN(3)])] = byte(r.Uint32())
		}
		if err := scanInPlace(r, data, func(*Column, int, *Values, int) {}); errors.Is(err, ErrDamaged) || errors.Is(err, ErrUnsupported) {
			refused++
		} else if err != nil {
			t.Fatalf("the error is not one of damage: %v", err)
		}
	}
	if refused < 300 {
		t.Errorf("only %d files were refused", refused)
	}
}

func TestPoolIsBounded(t *testing.T) {
	var l freeList[uint64]
	buffer := make([]uint64, maxPooled/8/3)
	for range 5 {
		l.put(buffer)
	}
	if len(l.buffers) != 3 || l.get(100) != nil || l.get(len(buffer)+1) != nil || l.get(len(buffer)) == nil || l.total != 2*len(buffer) {
		t.Errorf("the list has %d buffers with %d words", len(l.buffers), l.total)
	}
}
