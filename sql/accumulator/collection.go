package accumulator

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// collection has all values of all groups, in one of two forms.
//
// The values of percentiles and mode start as a column of words beside a column of group ids, if their type allows it. At
// the end a counting sort brings each group's words together, and selection finds the results (collection_words.go).
//
// All other values are entries of an external sort by group and order. Words move there too if their memory is refused,
// or if a decimal does not fit in one. The results are then computed in one pass over the entries (collection_entries.go),
// so a group may be larger than memory.
type collection struct {
	call    *logical.AggregateCall
	options *Options
	order   []sortkey.Column
	ranks   bool
	// results has the calls that share the values.
	results []collectionResult
	counts  counts
	// sizes has the bytes of each group's result, approximately.
	sizes []int64
	// maxResult limits them, because a result is one value and cannot spill.
	maxResult int64

	words   wordColumns
	sorting bool // The values are entries.
	sorter  extsort.Sorter
	sorted  *extsort.Iterator
	// sorterBytes is the memory that the sorter has last been granted, and minSorterBytes what it is never refused.
	sorterBytes, minSorterBytes int64
	memory, resultMemory        *mempool.Reservation

	some             selection
	unpacker         unpacker
	key, value, text []byte
	modes            entryModes
}

type collectionResult struct {
	function *eval.AggregateFunction
	output
	// position is that of the current group's percentile.
	position eval.PercentilePosition
}

const (
	// minRunBytes is the memory that a collection uses even if it is refused.
	minRunBytes = 128 << 10
	// batchBytes limits the results of a batch of groups, unless it has only one.
	batchBytes = 1 << 20
)

func newCollection(a *logical.AggregateCall, o *Options) *collection {
	c := &collection{call: a, options: o, order: orderOf(a), ranks: ranks(a), minSorterBytes: minRunBytes,
		memory:       mempool.Reserve(o.Context, "the values of "+a.Name, ""),
		resultMemory: mempool.Reserve(o.Context, "one result of "+a.Name, ""), maxResult: eval.MaxValueBytes()}
	c.sorter.Dir = o.Dir
	c.sorter.Reserve = c.reserveForSorter
	if c.ranks {
		c.words.store = a.ArgTypes[0].Kind.Store()
		c.words.flip = allBits(c.order[0].Descending)
	}
	c.sorting = !c.words.usable()
	return c
}

func (c *collection) reserveForSorter(bytes int64) bool {
	granted := c.memory.TryResize(c.words.bytes()+bytes) || bytes <= c.minSorterBytes
	if granted {
		c.sorterBytes = bytes
	}
	return granted
}

func (c *collection) resize(groups int) {
	c.counts.resize(groups)
	c.sizes = resized(c.sizes, groups)
	c.words.resize(groups)
	if groups > 0 {
		return
	}
	// Only a collection that stayed in memory keeps it. Closing a file whose data is no longer needed can lose nothing.
	if c.sorting && (c.words.usable() || c.sorter.Stats.Runs > 0) {
		_ = c.sorter.Close()
		c.sorterBytes = 0
		c.memory.Free()
	}
	_ = c.sorter.Reset()
	c.sorter.Stats = extsort.Stats{}
	c.sorted = nil
	c.sorting = !c.words.usable()
	if cap(c.text) > batchBytes {
		c.text = nil
		c.resultMemory.Free()
	}
}

func (c *collection) free() {
	_ = c.sorter.Close() // The data is no longer needed.
	c.memory.Free()
	c.resultMemory.Free()
}

func (c *collection) bytes() int64 { return 3 * c.counts.bytes() }

func (c *collection) update(args []*table.Vector, s *selection) error {
	if c.ranks || c.call.Name == "string_agg" {
		s = c.some.where(s, args[0].Nulls, false)
	}
	if len(s.rows) == 0 {
		return nil
	}
	c.counts.count(s)
	if !c.sorting {
		if c.words.accepts(args[0], s.rows) && c.reserveForWords(len(s.rows)) {
			c.words.add(args[0], s)
			return nil
		}
		if err := c.startSorting(); err != nil {
			return err
		}
	}
	return c.addEntries(args, s.rows, s.ids)
}

func (c *collection) reserveForWords(more int) bool {
	bytes := c.words.bytesWith(more)
	return bytes == c.words.bytes() || c.memory.TryResize(bytes) || bytes <= minRunBytes
}

// startSorting turns the words into entries. Meanwhile the sorter may use the memory that was reserved for grouping them.
func (c *collection) startSorting() error {
	c.sorting = true
	c.minSorterBytes = max(minRunBytes, c.words.bytes()/4)
	err := c.words.drain(func(v *table.Vector, ids []int32) error {
		return c.addEntries([]*table.Vector{v}, eval.FirstRows[:len(ids)], ids)
	})
	c.minSorterBytes = minRunBytes
	c.memory.TryResize(c.sorterBytes)
	return err
}

func (c *collection) addEntries(args []*table.Vector, rows, ids []int32) error {
	for i, row := range rows {
		id := ids[i]
		c.key = appendSortKey(binary.BigEndian.AppendUint32(c.key[:0], uint32(id)), c.order, args, int(row))
		if c.ranks {
			c.value = rowenc.AppendValue(c.value[:0], c.call.ArgTypes[0], args[0], int(row))
			c.sizes[id] = max(c.sizes[id], int64(len(c.value)))
		} else {
			if err := c.encodePiece(args, int(row)); err != nil {
				return err
			}
			c.sizes[id] += int64(len(c.value))
		}
		if c.sizes[id] > c.maxResult && c.call.Name != "jsonb_object_agg" { // The keys of an object may repeat.
			return c.resultTooLarge()
		}
		if err := c.sorter.Add(c.options.Context, c.key, c.value); err != nil {
			return err
		}
	}
	return nil
}

func (c *collection) resultTooLarge() error {
	return parse.Errorf(c.call.Place, c.call.Name, "would return a value of more than %d MB", c.maxResult>>20).
		WithRemedy("", flow.RaiseMemory.Remedy().Suffix(", group by more columns, or filter the rows first"))
}

func (c *collection) load(p *eval.Partial, s *selection) error {
	for values := range slices.Chunk(p.Values, eval.RowsPerChunk) {
		all := selection{rows: eval.FirstRows[:len(values)], ids: slices.Repeat(s.ids, len(values))}
		if err := c.update(c.unpacker.unpack(c.call.ArgTypes, values, all.rows), &all); err != nil {
			return err
		}
	}
	return nil
}

// batch returns how many of n groups to finish together.
func (c *collection) batch(from, n int) int {
	var bytes int64
	for i, size := range c.sizes[from : from+n] {
		bytes += size
		if bytes > batchBytes {
			return max(i, 1)
		}
	}
	return n
}

// finish computes the results of all calls when it is called for the first one.
func (c *collection) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	at := slices.IndexFunc(c.results, func(r collectionResult) bool { return r.function == f })
	if at == 0 {
		for j := range c.results {
			c.results[j].flat(c.results[j].function.DataType.Kind.Store(), n)
		}
		if !c.sorting {
			c.finishWords(from, n)
		} else if err := c.finishEntries(from, n); err != nil {
			return err
		}
	}
	to.Vector = c.results[at].Vector
	c.counts.markEmpty(from, n, to)
	if c.results[at].alwaysNull() {
		to.only(&to.Vector, nil, n)
	}
	return nil
}

func (r *collectionResult) alwaysNull() bool {
	return r.function.DirectArg != nil && r.function.DirectArg.Null()
}
