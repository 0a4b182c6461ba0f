package file

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// randomColumn returns a vector of at most distinct values. The shares of NULLs are given in quarters.
func randomColumn(random *rand.Rand, t table.Type, rows int, distinct int64, nulls int) table.Vector {
	v := table.NewVector(t.Kind.Store(), rows)
	for i := range rows {
		switch n := random.Int64N(distinct) - distinct/2; {
		case random.IntN(4) < nulls:
			v.SetNull(i, rows)
		case v.Bools != nil:
			v.Bools[i] = n%2 == 0
		case v.Integers != nil:
			v.Integers[i] = n
		case v.Floats != nil:
			v.Floats[i] = float64(n) / 4
		case v.Numbers != nil:
			v.Numbers[i] = vector.Number(n, 2)
		case t.Kind == table.Bytes: // These fill pages and dictionaries.
			v.Texts[i] = strings.Repeat(fmt.Sprintf("%16d", n), 20)
		default:
			v.Texts[i] = fmt.Sprintf("%16d", n)
		}
	}
	return v
}

func beginChunks(t *testing.T, to *bytes.Buffer, columns []table.Column) *chunkEncoder {
	e, err := RowSink("out", "parquet", columns).encoder(to)
	if err != nil {
		t.Fatal(err)
	}
	return e.(*chunkEncoder)
}

// scannedRows returns the rows of a table, its bad records and its error as text.
func scannedRows(t *testing.T, from *Table, columns []table.Column) (rows []connector.Row, failures string) {
	r := run[table.Chunk]{t: t, src: from.Scan((&table.Schema{Columns: columns}).Names()), max: 1}
	err := r.all()
	for _, c := range r.values {
		for i := range c.Rows {
			rows = append(rows, connector.RowOf(columns, &c, i))
		}
	}
	return rows, fmt.Sprint(r.bad, err)
}

// Chunks in any encoding give the same values and statistics as their rows.
func TestChunksAreWrittenLikeRows(t *testing.T) {
	types := []table.Type{table.Bool.Of(), table.Int32.Of(), table.Int64.Of(), table.Float32.Of(), table.Float64.Of(),
		table.Text.Of(), table.Bytes.Of(), table.UUID.Of(), table.JSON.Of(), {Kind: table.Decimal, Digits: 9, Scale: 2},
		{Kind: table.Decimal, Digits: 18, Scale: 1}, {Kind: table.Decimal, Digits: 30, Scale: 4}}
	for seed := range 2 * len(types) {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		columns := []table.Column{{Name: "v", Type: types[seed/2], Optional: true}}
		var files [2]bytes.Buffer
		byChunk := beginChunks(t, &files[0], columns)
		byRow := beginChunks(t, &files[1], columns)
		encodings := vectortest.NewEncoder(random)
		var err error
		for n := range 30 {
			distinct := int64(1 << 20)
			if seed%2 == 0 && n < 22 {
				distinct = 20
			}
			c := table.Chunk{Rows: 1500}
			c.Columns = []table.Vector{randomColumn(random, columns[0].Type, c.Rows, distinct, random.IntN(12)-7)}
			for i := range c.Rows {
				if random.IntN(4) > 0 {
					c.Chosen = append(c.Chosen, int32(i))
					err = errors.Join(err, byRow.encode(new(connector.RowOf(columns, &c, i))))
				}
			}
			err = errors.Join(err, vector.Lend(encodings.Chunk(&c), func(c table.Chunk) (err error) {
				for n := 0; len(c.Chosen) > 0 && err == nil; c.Chosen = c.Chosen[n:] {
					n, err = byChunk.encodeSome(&c, c.Chosen)
				}
				return err
			}))
			if n == 1 && seed%2 == 0 {
				err = errors.Join(err, byChunk.w.Flush(), byRow.w.Flush())
			}
		}
		if err := errors.Join(err, byChunk.finish(), byRow.finish()); err != nil {
			t.Fatal(err)
		}
		var rows [2][]connector.Row
		var bounds [2]parquet.Bounds
		for i := range files {
			data := files[i].Bytes()
			rows[i], _ = scannedRows(t, openTable(t, write(t, "v.parquet", data), nil), columns)
			footer, err := parquet.ReadFooter(bytes.NewReader(data), int64(len(data)))
			if err != nil {
				t.Fatal(err)
			}
			bounds[i] = footer.Bounds(len(footer.Groups)-1, 0)
		}
		if len(rows[0]) < 30_000 || !reflect.DeepEqual(rows[0], rows[1]) || !reflect.DeepEqual(bounds[0], bounds[1]) {
			t.Errorf("seed %d, %s: the files differ: %d and %d rows, bounds %v", seed, columns[0].Type, len(rows[0]), len(rows[1]), bounds)
		}
	}
}

func TestChunksAreRejectedLikeRows(t *testing.T) {
	invalid := table.Vector{Texts: []string{"\xff"}}
	for _, test := range []struct {
		typ   table.Type
		value table.Vector
	}{
		{table.Text.Of(), invalid},
		{table.Text.Of(), vector.Constant(vector.NewDictionary(invalid, 1), 1)},
		{table.Int32.Of(), table.Vector{Integers: []int64{math.MaxInt32 + 1}}},
		{table.Type{Kind: table.Decimal, Digits: 18, Scale: 2}, vector.Narrow([]int64{-1e18}, 2, nil)},
		{table.Type{Kind: table.Decimal, Digits: 4, Scale: 2}, vector.Narrow([]int64{100}, 0, nil)},
		{table.Type{Kind: table.Decimal, Digits: 20, Scale: 18}, vector.Narrow([]int64{100}, 0, nil)},
	} {
		columns := []table.Column{{Name: "v", Type: test.typ}}
		c := table.Chunk{Rows: 1, Columns: []table.Vector{test.value}, Lent: true}
		e := beginChunks(t, &bytes.Buffer{}, columns)
		_, got := e.encodeSome(&c, []int32{0})
		want := e.encode(new(connector.RowOf(columns, new(vector.Own(&c)), 0)))
		if got == nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got the error %v, want %v", test.typ, got, want)
		}
	}
}
