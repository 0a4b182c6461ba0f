package exec

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// ranker has the rows of its partitions, and sends them with their numbers at the end of the input.
type ranker struct {
	step[table.Chunk]
	of      *logical.Rank
	types   []table.Type // of the rows
	compare func(c *table.Chunk, a, b int32) int
	hash    operator.HashFunc[rowenc.Encoded]
	build   *rowenc.Builder
	sorting *rowenc.Builder // of the rows of a partition
	sorted  []bool          // the columns up to the last one of the order: whether they are of it

	rows   lists
	hashes []flow.Hash

	// What ranked lends.
	chunk   table.Chunk
	places  []int32
	numbers []int64
}

func newRanker(n *logical.Rank) *ranker {
	types := typesOf(n.Input.Columns())
	r := &ranker{of: n, types: types, compare: eval.CompareBy(n.Keys, types), hash: packedHash, build: rowenc.NewBuilder(typesOf(n.Columns())), sorting: rowenc.NewBuilder(types)}
	for _, k := range n.Keys {
		r.sorted = append(r.sorted, make([]bool, max(k.Column+1-len(r.sorted), 0))...)
		r.sorted[k.Column] = true
	}
	return r
}

func (r *ranker) Open(ctx *operator.Context) (err error) {
	if err := r.step.Open(ctx); err != nil {
		return err
	}
	r.rows, err = newLists(ctx, "rows")
	return err
}

func (r *ranker) Inlet(flow.Port) any { return r }

func (r *ranker) Receive(b *flow.Batch[rowenc.Encoded]) error {
	r.Metrics.RecordsIn.Add(int64(len(b.Values)))
	r.hashes = r.hashes[:0]
	hashes := operator.HashesOf(b, r.hash, r.hashes)
	for i, p := range b.Values {
		r.rows.Append(hashes[i], p.Key, p.Row)
		// Where only the first ones are wanted the others are forgotten each time that there are twice as many: where all are equal none can be.
		if most := r.of.Limit; most > 0 {
			if list := r.rows.Get(hashes[i], p.Key); int64(len(list))/2 > most+32 && len(list)&(len(list)-1) == 0 {
				places, _ := r.ranked(list)
				kept := make([]string, len(places))
				for j, at := range places {
					kept[j] = strings.Clone(list[at]) // it is a part of many, which go
				}
				r.rows.Set(hashes[i], p.Key, kept)
			}
		}
	}
	return nil
}

// ranked sorts rows. It returns where the wanted ones are, and their numbers, which are lent until the next call.
func (r *ranker) ranked(list []string) (places []int32, numbers []int64) {
	r.places = r.places[:0]
	for i, row := range list {
		r.sorting.ReadSome(row, r.sorted)
		r.sorting.Rows++
		r.places = append(r.places, int32(i))
	}
	r.chunk, r.numbers = r.sorting.Lend(), slices.Grow(r.numbers, len(list))
	c, places, numbers := &r.chunk, r.places, r.numbers
	slices.SortFunc(places, func(x, y int32) int {
		if n := r.compare(c, x, y); n != 0 {
			return n
		}
		return strings.Compare(list[x], list[y]) // so that equal ones stand as they do whenever they come
	})
	number, groups := int64(0), int64(0)
	for i := range places {
		equal := i > 0 && r.compare(c, places[i-1], places[i]) == 0
		if !equal {
			groups++
		}
		switch r.of.Name {
		case "row_number":
			number = int64(i) + 1
		case "rank":
			if !equal {
				number = int64(i) + 1
			}
		case "dense_rank":
			number = groups
		}
		if r.of.Limit > 0 && number > r.of.Limit {
			return places[:i], numbers
		}
		numbers = append(numbers, number)
	}
	return places, numbers
}

// EndInput sends the rows of all partitions, and forgets them.
func (r *ranker) EndInput(flow.Port) error {
	if r.stopped {
		return nil
	}
	b, width := r.build, len(r.types)
	err := r.rows.Take(func(_ flow.Hash, _ string, list []string) error {
		places, numbers := r.ranked(list)
		for i, at := range places {
			b.Read(list[at], 0, width)
			n := &b.Columns[width]
			n.Integers = append(n.Integers, numbers[i])
			if b.Rows++; b.Rows == eval.RowsPerChunk {
				if err := r.send(b.Take()); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.send(b.Take())
}
