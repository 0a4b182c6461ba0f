package block_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

var types = []table.Type{table.Int64.Of(), table.Decimal.Of(), table.Text.Of(), table.Bool.Of(), table.Float64.Of(), table.Interval.Of()}

// randomChunk returns a chunk whose values have at most so many bits. Only those of 64 bits differ in their scales.
func randomChunk(r *rand.Rand, bits int) table.Chunk {
	c := table.Chunk{Rows: 1 + r.IntN([]int{3, 300, 6000}[r.IntN(3)])}
	for _, t := range types {
		v := optest.RandomVector(r, t, c.Rows)
		v.Nulls = [][]bool{nil, nil, v.Nulls, v.Nulls, slices.Repeat([]bool{true}, c.Rows)}[r.IntN(5)]
		c.Columns = append(c.Columns, v)
	}
	for i := range c.Rows {
		x := int64(r.Uint64()) >> (64 - bits)
		c.Columns[0].Integers[i] = x
		c.Columns[1].Numbers[i] = vector.Number(x, int32(2+bits/60))
		if bits == 64 {
			c.Columns[1].Numbers[i] = table.Number{High: x >> 62, Low: uint64(x), Scale: r.Int32N(3)}
		}
		c.Columns[2].Texts[i] = fmt.Sprint(x)[1:] + strings.Repeat("x", r.IntN(1000)/999*r.IntN(70000))
	}
	if r.IntN(2) == 0 {
		c.Chosen = slices.DeleteFunc(eval.AllRows(c.Rows), func(int32) bool { return r.IntN(4) == 0 })
	}
	return c
}

func rowsOf(c *table.Chunk) (rows []string) {
	flat := vector.Own(c)
	columns := block.Layout{Key: []int{0, 1, 2, 3, 4, 5}}.KeyOf(&flat, nil)
	for _, row := range eval.Selection(&flat) {
		rows = append(rows, string(rowenc.AppendRow(nil, types, columns, int(row))))
	}
	return rows
}

func collect(to *[]string) func(*table.Chunk) error {
	return func(c *table.Chunk) error {
		*to = append(*to, rowsOf(c)...)
		return nil
	}
}

// Blocks, queues and partitions return exactly what they were lent, while the values outgrow each representation.
func TestRoundTrip(t *testing.T) {
	vectortest.Poison(t)
	b := block.New(types)
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 1))
		encodings := vectortest.NewEncoder(r)
		account := mempool.New([]int64{1, 1 << 30}[seed%2]).Open(0)
		dir := spillfile.Dir{Path: t.TempDir()}
		queue := block.NewQueue(dir, account.Reserve("queue", ""))
		partitions := block.NewPartitions(dir, types, 1)
		encoder := block.NewEncoder(types)
		var want []string
		var wantIn [block.PartitionCount][]string
		var buffers block.Buffers
		for _, bits := range []int{1, 8, 9, 16, 17, 32, 33, 60, 64, 3}[seed%3*3:] {
			c := randomChunk(r, bits)
			var hashes []uint64
			for _, row := range rowsOf(&c) {
				index := r.Uint64N(block.PartitionCount)
				hashes = append(hashes, index*block.PartitionCount)
				wantIn[index] = append(wantIn[index], row)
				want = append(want, row)
			}
			check(t, vector.Lend(encodings.Chunk(&c), func(c table.Chunk) error {
				b.Append(c.Columns, eval.Selection(&c))
				check(t, queue.Add(string(encoder.Append(nil, c.Columns, eval.Selection(&c)))))
				return partitions.Add(c.Columns, eval.Selection(&c), hashes)
			}))
			if !slices.Equal(rowsOf(new(b.Slice(&buffers, 0, b.Len()))), want) {
				t.Fatalf("seed %d: the block differs after values of %d bits", seed, bits)
			}
		}
		b.Reset()
		decoder := block.NewDecoder(types)
		var got []string
		check(t, queue.Drain(t.Context(), decoder, collect(&got)))
		if !slices.Equal(got, want) {
			t.Errorf("seed %d: the queue differs", seed)
		}
		check(t, partitions.Flush())
		for index, want := range wantIn {
			got = nil
			check(t, partitions.Read(t.Context(), index, decoder, collect(&got)))
			if rows := partitions.Rows(index); int(rows) != len(want) || !slices.Equal(got, want) {
				t.Fatalf("seed %d: partition %d differs", seed, index)
			}
		}
		partitions.Close()
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Small integers and decimals take four bytes and repeated strings two, even if the input is flat.
func TestCompactColumns(t *testing.T) {
	b := block.New(types[:3])
	columns := []table.Vector{{Integers: []int64{1, -5}}, {Numbers: []table.Number{{Low: 5, Scale: 2}, {Scale: 2}}}, {Texts: []string{"a", "b"}}}
	b.Append(columns, slices.Repeat([]int32{0, 1}, 1<<16))
	c := b.Slice(new(block.Buffers), 7, 2)
	if size := b.Bytes() / int64(b.Len()); size != 10 || !c.Columns[1].Form.Narrow || c.Columns[2].Form.Dictionary == nil {
		t.Errorf("a row takes %d bytes, and is returned as %+v", size, c.Columns)
	}
}

// A column gives up its dictionary before the codes overflow, however often its strings repeat.
func TestManyRepeatedStrings(t *testing.T) {
	var v table.Vector
	for i := range 200_000 {
		v.Texts = append(v.Texts, fmt.Sprint(i/2))
	}
	rows := eval.AllRows(len(v.Texts))
	c := block.NewColumn(table.Text.Of())
	c.Append(&v, rows)
	if !slices.Equal(c.GatherFlat(new(block.Buffer), rows).Texts, v.Texts) {
		t.Error("the strings differ")
	}
}
