package grouptable

import (
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/table"
)

// directIndex is a cache in front of the hash table: an array with one dimension for each key column, which is indexed by
// dictionary codes or by the offsets of integers in their range. It is emptied when a chunk does not fit its dimensions.
type directIndex struct {
	dimensions []dimension
	// cells has the id of each key plus 1, or 0 if that is unknown. It is empty if the dimensions are not valid.
	cells []int32
	// credit is the number of cells that may be cleared. Rows earn it, which bounds the cost of changing dimensions.
	credit int
	// pause is the number of chunks after which keys that were unsuitable are examined again.
	pause int

	indexes []int32 // the cell of each row
	// These have an element for each key that find has missed.
	missingRows, missingCells, missingIDs []int32
}

const (
	maxCells    = 1 << 18
	cellsPerRow = 16
	pauseChunks = 8
	// smallDomain is the size up to which a dimension is not worth reducing.
	smallDomain = 32
)

// domain is a range of integers, of the units of decimals with one scale, or of the codes of one dictionary.
type domain struct {
	dictionary      uint64
	scale           int32
	least, greatest int64
	nullable        bool
}

// size returns the number of values, including NULL, or some number above maxCells.
func (d domain) size() int {
	return int(min(uint64(d.greatest-d.least), maxCells)) + 1 + int(bit(d.nullable))
}

func (d domain) union(other domain) domain {
	d.least = min(d.least, other.least)
	d.greatest = max(d.greatest, other.greatest)
	d.nullable = d.nullable || other.nullable
	return d
}

func (d domain) sameUnit(other domain) bool {
	return d.dictionary == other.dictionary && d.scale == other.scale
}

type dimension struct {
	indexed, needed domain // of the cells, and of the current chunk
	// The selected rows of the current chunk are in codes if the domain is a dictionary, and otherwise in words.
	codes []int32
	words []int64
	nulls []bool // by row of the chunk
}

func (x *directIndex) reset() {
	x.cells = x.cells[:0]
	x.credit = 0
}

// prepare reports whether the index covers the keys of some rows. It changes the dimensions if that is worthwhile.
func (x *directIndex) prepare(keys []*table.Vector, rows []int32) bool {
	x.credit = min(x.credit+cellsPerRow*len(rows), 2*maxCells)
	if x.pause > 0 {
		x.pause--
		return false
	}
	resize(&x.dimensions, len(keys))
	covered := len(x.cells) > 0
	cells := int64(1)
	for j, v := range keys {
		d := &x.dimensions[j]
		suitable := d.load(v, rows, len(keys) == 1)
		cells *= int64(d.needed.size())
		if !suitable || cells > maxCells {
			x.pause = pauseChunks
			return false
		}
		covered = covered && d.indexed.sameUnit(d.needed) && d.indexed.union(d.needed) == d.indexed
	}
	return covered || x.rebuild((*dimension).widened) || x.rebuild(func(d *dimension) domain { return d.needed })
}

// rebuild empties the index and gives it new domains, unless they have too many cells.
func (x *directIndex) rebuild(domainOf func(*dimension) domain) bool {
	cells := int64(1)
	for j := range x.dimensions {
		cells *= int64(domainOf(&x.dimensions[j]).size())
		if cells > int64(min(x.credit, maxCells)) {
			return false
		}
	}
	for j := range x.dimensions {
		x.dimensions[j].indexed = domainOf(&x.dimensions[j])
	}
	x.credit -= int(cells)
	clear(resize(&x.cells, int(cells)))
	return true
}

// widened returns a domain that is likely to cover the following chunks too.
func (d *dimension) widened() domain {
	wide := d.needed
	margin := int64(wide.size() / 16)
	wide.least = min(wide.least, wide.least-margin) // The margin may overflow.
	wide.greatest = max(wide.greatest, wide.greatest+margin)
	if both := wide.union(d.indexed); wide.sameUnit(d.indexed) && both.size() <= 2*wide.size()+smallDomain {
		return both
	}
	return wide
}

// load reads some rows of a key column, and reports whether they have a domain.
func (d *dimension) load(v *table.Vector, rows []int32, only bool) bool {
	d.nulls = v.Nulls
	d.needed = domain{nullable: v.Nulls != nil}
	switch dictionary := v.Form.Dictionary; {
	case dictionary != nil:
		gather(resize(&d.codes, len(rows)), v.Form.Codes, rows)
		// A large dictionary may repeat a few integers, and the same constant may have a new dictionary in each chunk.
		if dictionary.Values.Integers == nil || dictionary.Len > 1 && (only || dictionary.Len <= smallDomain) {
			d.needed.dictionary = dictionary.ID
			d.needed.greatest = int64(dictionary.Len - 1)
			return true
		}
		d.needed.scale = dictionary.Values.Form.Scale
		lookUp(resize(&d.words, len(rows)), dictionary.Values.Integers, d.codes)
	case len(v.Integers) > 0:
		d.needed.scale = v.Form.Scale
		gather(resize(&d.words, len(rows)), v.Integers, rows)
	case len(v.Bools) > 0:
		words := resize(&d.words, len(rows))
		for k, i := range rows {
			words[k] = bit(v.Bools[i])
		}
	default:
		return false
	}
	d.maskNulls(rows)
	d.needed.least, d.needed.greatest = kernel.MinMax(d.words)
	return true
}

// maskNulls replaces the undefined words of NULLs by one that does not extend the range.
func (d *dimension) maskNulls(rows []int32) {
	if d.nulls == nil {
		return
	}
	substitute := d.indexed.least
	if k := slices.IndexFunc(rows, func(i int32) bool { return !d.nulls[i] }); k >= 0 {
		substitute = d.words[k]
	}
	for k, i := range rows {
		d.words[k] ^= (d.words[k] ^ substitute) & -bit(d.nulls[i])
	}
}

// addOffsets extends the indexes of some rows by a dimension, in which NULL is last.
func addOffsets[T int32 | int64](indexes []int32, d *dimension, values []T, rows []int32) {
	size := int32(d.indexed.size())
	least := T(d.indexed.least)
	indexes = indexes[:len(values)]
	if d.nulls == nil {
		for k, value := range values {
			indexes[k] = indexes[k]*size + int32(value-least)
		}
		return
	}
	for k, value := range values {
		offset := int32(value - least)
		if d.nulls[rows[k]] {
			offset = size - 1
		}
		indexes[k] = indexes[k]*size + offset
	}
}

// find sets the ids of the rows that prepare has accepted, and reports whether all were known. Otherwise the caller
// must set missingIDs to the groups of missingRows, and call learn.
func (x *directIndex) find(rows, ids []int32) bool {
	indexes := resize(&x.indexes, len(rows))
	clear(indexes)
	for j := range x.dimensions {
		if d := &x.dimensions[j]; d.needed.dictionary != 0 {
			addOffsets(indexes, d, d.codes, rows)
		} else {
			addOffsets(indexes, d, d.words, rows)
		}
	}
	if x.read(ids) {
		return true
	}
	missingRows := resize(&x.missingRows, len(rows))
	missingCells := resize(&x.missingCells, len(rows))
	cells := x.cells
	n := 0
	for k, index := range indexes { // Each unknown cell is listed once, without a branch.
		missingRows[n] = rows[k]
		missingCells[n] = index
		unknown := int32(bit(cells[index] == 0))
		cells[index] -= unknown
		n += int(unknown)
	}
	x.missingRows = missingRows[:n]
	return false
}

func (x *directIndex) read(ids []int32) (known bool) {
	cells := x.cells
	ids = ids[:len(x.indexes)]
	var signs int32
	for k, index := range x.indexes {
		id := cells[index] - 1
		ids[k] = id
		signs |= id
	}
	return signs >= 0
}

func (x *directIndex) learn(ids []int32) {
	for k, id := range x.missingIDs {
		x.cells[x.missingCells[k]] = id + 1
	}
	x.read(ids)
}
