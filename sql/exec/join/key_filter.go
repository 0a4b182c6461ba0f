package join

import (
	"math/bits"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// keyFilter summarises the keys of a build stage for its runtime filters. It is immutable, and does not refer to the
// table's pages, so a reader that prefetches may still use it after they have been released.
type keyFilter struct {
	types []table.Type
	// The bitmap is exact if the key is dense. Otherwise it is a Bloom filter with four bits in one word for each key, which
	// passes at most 1 in 200 other keys. See Lang et al., "Performance-optimal filtering", 2019.
	keyBitmap
	// values has, for each column of the key, all of its values if listed is true, and otherwise the least and the greatest.
	// It has none for the types by which scans do not skip data.
	values [][]logical.Expr
	listed bool
	empty  bool
}

const (
	minBloomWords = 512
	// maxListedKeys is the number of rows up to which a scan compares each key with its statistics.
	maxListedKeys = 32
)

// newKeyFilter returns the filter of a table for which markDense has been called.
func newKeyFilter(h *hashTable) *keyFilter {
	f := &keyFilter{types: h.layout.KeyTypes(), keyBitmap: h.keyBitmap, listed: h.Len() <= maxListedKeys, empty: h.Len() == 0}
	for i, column := range h.layout.Key {
		f.values = append(f.values, f.valuesOf(&h.Columns[column], f.types[i]))
	}
	if f.dense {
		return f
	}
	f.words = make([]uint64, max(minBloomWords, h.Len()/4))
	hasher := hashkey.NewLocalHasher(f.types)
	var key []*table.Vector
	var hashes []uint64
	for _, c := range h.chunks(h.layout.Key) {
		key = h.layout.KeyOf(c, key)
		hashes = hasher.Hash(key, eval.Selection(c), hashes)
		for _, hash := range hashes {
			word, mask := bloomBits(f.words, hash)
			*word |= mask
		}
	}
	return f
}

func (f *keyFilter) valuesOf(c *block.Column, t table.Type) (values []logical.Expr) {
	var v table.Vector
	switch integers := t.Kind.Store() == table.InIntegers; {
	case f.listed && (integers || t.Kind == table.Text):
		v = c.GatherFlat(new(block.Buffer), eval.AllRows(c.Len()))
	case integers:
		least, greatest := c.Bounds()
		v.Integers = []int64{least, greatest}
	}
	for i := range int32(len(v.Integers) + len(v.Texts)) {
		values = append(values, &logical.Const{Value: vector.Copy(&v, []int32{i}), DataType: t})
	}
	return values
}

// implied returns predicates that hold if an expression equals a value in a column of the key.
func (f *keyFilter) implied(column int, e logical.Expr) []logical.Expr {
	values := f.values[column]
	switch {
	case len(values) == 0 && !f.empty || e.Type().Kind != f.types[column].Kind:
		return nil
	case f.listed:
		return []logical.Expr{logical.BoolCall(parse.Place{}, "in", append([]logical.Expr{e}, values...)...)}
	}
	return []logical.Expr{logical.BoolCall(parse.Place{}, ">=", e, values[0]), logical.BoolCall(parse.Place{}, "<=", e, values[1])}
}

func bloomBits(words []uint64, hash uint64) (word *uint64, mask uint64) {
	index, _ := bits.Mul64(hash, uint64(len(words)))
	return &words[index], 1<<(hash%64) | 1<<(hash>>6%64) | 1<<(hash>>12%64) | 1<<(hash>>18%64)
}

// selector returns a function for one task, which selects at least the rows whose key is in the filter. Its result is
// valid until the next call.
func (f *keyFilter) selector() func(key []*table.Vector, rows []int32, n int) []int32 {
	hasher := hashkey.NewLocalHasher(f.types)
	var decoded vector.Buffer
	var passed []int32
	var hashes []uint64
	return func(key []*table.Vector, rows []int32, n int) []int32 {
		passed = resized(passed, len(rows))
		to := passed
		if f.dense {
			return withoutNulls(key, f.selectDense(decoded.Decode(key[0], rows, n).Integers, rows, to), to)
		}
		hashes = hasher.Hash(key, rows, hashes)
		count := 0
		for i, hash := range hashes {
			word, mask := bloomBits(f.words, hash)
			to[count] = rows[i]
			count += function.Bit(*word&mask == mask)
		}
		return withoutNulls(key, to[:count], to)
	}
}

// Conditions returns what a pushed predicate implies for one of its columns, now that its stages are complete. A scan
// uses them to skip row groups.
func (all Stages) Conditions(p logical.ScanPredicate, column int) (conditions []table.Condition) {
	var implied []logical.Expr
	for _, conjunct := range logical.Conjuncts(all.withValues(p.Expr)) {
		c, ok := conjunct.(*logical.Call)
		if !ok || c.Name != logical.RuntimeFilter {
			implied = append(implied, conjunct)
		} else if result := all[c.Build].result(); result != nil && result.filter != nil {
			for i, arg := range c.Args {
				implied = append(implied, result.filter.implied(i, arg)...)
			}
		}
	}
	for _, e := range implied {
		if logical.Within(e, column, column+1) {
			single := logical.ScanPredicate{Expr: logical.Shift(e, -column), Columns: p.Columns[column : column+1]}
			conditions = append(conditions, single.Describe().Conditions...)
		}
	}
	return conditions
}
