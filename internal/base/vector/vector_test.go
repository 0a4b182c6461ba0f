package vector_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/table"
)

var kinds = []table.Kind{table.Bool, table.Int64, table.Float64, table.Text, table.Decimal, table.Interval}

func randomChunk(r *rand.Rand) *table.Chunk {
	c := &table.Chunk{Rows: 1 + r.IntN(30)}
	for _, kind := range kinds {
		v := table.NewVector(kind.Store(), c.Rows)
		for i := range c.Rows {
			text := strconv.Itoa(r.IntN(4)) + map[table.Kind]string{table.Decimal: ".50", table.Interval: " days"}[kind]
			if v.SetText(kind.Of(), i, text) != nil || r.IntN(20) == 0 {
				v.SetNull(i, c.Rows)
			}
		}
		c.Columns = append(c.Columns, v)
	}
	selects := r.IntN(2) == 0
	for i := range c.Rows {
		c.Gone = append(c.Gone, r.IntN(2) == 0)
		if selects && r.IntN(2) == 0 {
			c.Chosen = append(c.Chosen, int32(i))
		}
	}
	return c
}

// shown returns the selected rows of a flat chunk.
func shown(c *table.Chunk) (text string) {
	for i := range c.Len() {
		if c.Chosen != nil {
			i = int(c.Chosen[i])
		}
		for j, kind := range kinds {
			if !c.Columns[j].Null(i) {
				text += c.Columns[j].Text(kind.Of(), i)
			}
			text += ","
		}
		text += fmt.Sprintln(c.Back(i))
	}
	return text
}

func TestCopiesOutlastTheLoan(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 1))
	encoder := vectortest.NewEncoder(r)
	var buffer vector.ChunkBuffer
	for range 500 {
		c := randomChunk(r)
		var flat string
		var owned table.Chunk
		_ = vector.Lend(encoder.Chunk(c), func(lent table.Chunk) error {
			flat = shown(buffer.Flat(&lent))
			owned = vector.Own(&lent)
			return nil
		})
		if want := shown(c); flat != want || shown(&owned) != want || owned.Lent {
			t.Fatalf("flat:\n%sowned:\n%swant:\n%s", flat, shown(&owned), want)
		}
	}
}

func TestLendOverwrites(t *testing.T) {
	texts := table.Vector{Texts: []string{"a"}}
	c := table.Chunk{Rows: 1, Columns: []table.Vector{{Integers: []int64{7}}, texts, vector.Constant(vector.NewDictionary(texts, 1), 1)}}
	var integers []int64
	var text, entry string
	_ = vector.Lend(c, func(lent table.Chunk) error {
		integers = lent.Columns[0].Integers
		text = lent.Columns[1].Texts[0]
		entry = lent.Columns[2].Form.Dictionary.Values.Texts[0]
		return nil
	})
	if integers[0] == 7 || text == "a" || entry == "a" {
		t.Errorf("one of %v, %q and %q has survived", integers, text, entry)
	}
}

func TestArena(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 2))
	var a vector.Arena
	for range 3 {
		var got, want []string
		for i := range 1000 {
			want = append(want, strings.Repeat(strconv.Itoa(i), r.IntN(1<<r.IntN(17))))
			got = append(got, a.Clone(want[i]))
		}
		if !slices.Equal(got, want) {
			t.Fatal("two strings overlap")
		}
		a.Reset()
	}
}

func TestShield(t *testing.T) {
	c := &table.Chunk{Rows: 3, Chosen: []int32{0, 2}, Lent: true, Columns: []table.Vector{vector.Narrow([]int64{1, 2, 3}, 0, nil)}}
	var lent bool
	last := func(c *table.Chunk) ([]int32, error) {
		lent = c.Lent
		return []int32{int32(c.Rows - 1)}, nil
	}
	marked := vector.Borrowing(last)
	wrapped := func(c *table.Chunk) ([]int32, error) { return marked(c) }
	for i, f := range []table.RowFilter{marked, last, wrapped} {
		if passed, err := vector.Shield(f)(c); err != nil || !slices.Equal(passed, []int32{2}) || lent != (i == 0) {
			t.Errorf("filter %d selects %v with the error %v, and lent is %t", i, passed, err, lent)
		}
	}
}
