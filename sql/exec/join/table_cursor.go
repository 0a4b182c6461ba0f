package join

import (
	"math/bits"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// tableCursor probes a hash table for one task.
type tableCursor struct {
	*hashTable
	hasher *hashkey.Hasher
	// known has, for each entry of the key's dictionary that has been looked up, 1 plus its first match.
	known vector.Memo

	positions                    []uint64
	found, matches               []int32
	pending, candidates, indexes []int32
	spans                        [][2]int32
	entries                      []int32
	differs                      []bool
	stored                       block.Buffer
}

// attach directs the cursor to a table. All tables of a cursor have the same types.
func (f *tableCursor) attach(h *hashTable) {
	f.hashTable = h
	f.known.Forget()
	if f.hasher == nil {
		f.hasher = hashkey.NewLocalHasher(h.layout.KeyTypes())
	}
}

func (f *tableCursor) hashPositions(key []*table.Vector, rows []int32) []uint64 {
	f.positions = f.hasher.Hash(key, rows, f.positions)
	positions := f.positions
	limit := 64 * uint64(len(f.words))
	for n, hash := range positions {
		positions[n], _ = bits.Mul64(hash, limit)
	}
	return positions
}

// compare reports for each row whether its key differs from that of a row of the table, which is counted from 0.
func (f *tableCursor) compare(key []*table.Vector, rows, candidates []int32) []bool {
	f.differs = resized(f.differs, len(rows))
	clear(f.differs)
	for i, column := range f.layout.Key {
		stored := f.Columns[column].Gather(&f.stored, candidates)
		f.hasher.Differ(i, key[i], rows, &stored, f.differs)
	}
	return f.differs
}

// resized is like [eval.Sized], but leaves room to grow, since the number of matches varies from chunk to chunk.
func resized[T any](s []T, n int) []T {
	if s == nil || cap(s) < n {
		return make([]T, n, max(n, min(2*n, eval.RowsPerChunk)))
	}
	return s[:n]
}

// find returns the rows that have a match and, if wantMatches is true, the first match of each. Both slices are valid
// until the next call.
func (f *tableCursor) find(key []*table.Vector, rows []int32, wantMatches bool) (found, matches []int32) {
	f.found = resized(f.found, len(rows))
	f.matches = resized(f.matches, len(rows))
	if len(key) == 1 && key[0].Form.Dictionary != nil {
		return f.findCoded(key[0], rows)
	}
	rows = withoutNulls(key, rows, f.found)
	if !f.dense {
		return f.findHashed(key, rows)
	}
	values := key[0].Integers
	found = f.selectDense(values, rows, f.found)
	if !wantMatches {
		return found, nil
	}
	matches = f.matches[:len(found)]
	h := f.hashTable
	for i, row := range found {
		matches[i] = h.first[h.rank(uint64(values[row]-h.minimum))]
	}
	return found, matches
}

// runsOf returns the range of runs that has the duplicates of each first row. It is valid until the next call.
func (f *tableCursor) runsOf(heads []int32) [][2]int32 {
	f.spans = resized(f.spans, len(heads))
	spans := f.spans
	h := f.hashTable
	for i, head := range heads { // Loops of their own let the cache misses overlap.
		spans[i][0] = h.runOf[head-1] + 1
	}
	for i := range spans {
		spans[i][1] = spans[i][0] + h.runs[spans[i][0]-1]
	}
	return spans
}

// findCoded looks up each entry of a dictionary once.
func (f *tableCursor) findCoded(v *table.Vector, rows []int32) (found, matches []int32) {
	known, _ := f.known.Slots(v.Form.Dictionary)
	codes := v.Form.Codes
	f.entries = f.entries[:0]
	for _, row := range rows {
		if code := codes[row]; known[code] == 0 {
			known[code] = 1
			f.entries = append(f.entries, code)
		}
	}
	if len(f.entries) > 0 {
		found, matches = f.find([]*table.Vector{&v.Form.Dictionary.Values}, f.entries, true)
		for i, code := range found {
			known[code] += matches[i]
		}
	}
	found = f.found[:len(rows)]
	matches = f.matches[:len(rows)]
	n := 0
	for _, row := range eval.NonNull(v, rows, found) {
		match := known[codes[row]] - 1
		found[n] = row
		matches[n] = match
		n += function.Bit(match != 0)
	}
	return found[:n], matches[:n]
}

func (f *tableCursor) findHashed(key []*table.Vector, rows []int32) (found, matches []int32) {
	h := f.hashTable
	positions := f.hashPositions(key, rows)
	found = f.found
	n := 0
	for i, p := range positions {
		found[n] = rows[i]
		positions[n] = p
		n += int(h.words[p/64] >> (p % 64) & 1)
	}
	found = found[:n]
	matches = f.matches[:n]
	for i, p := range positions[:n] { // Loops of their own let the cache misses overlap.
		matches[i] = h.rank(p)
	}
	for i, rank := range matches {
		matches[i] = h.first[rank]
	}
	f.verify(key, found, matches)
	n = 0
	for i, match := range matches {
		found[n] = found[i]
		matches[n] = match
		n += function.Bit(match != 0)
	}
	return found[:n], matches[:n]
}

// verify replaces the first row with the position of each key by the first row with that key, or by 0.
func (f *tableCursor) verify(key []*table.Vector, rows, matches []int32) {
	n := len(rows)
	f.pending = append(f.pending[:0], rows...)
	f.candidates = resized(f.candidates, n)
	f.indexes = resized(f.indexes, n)
	for i, match := range matches {
		f.candidates[i] = match - 1
		f.indexes[i] = int32(i)
	}
	for n > 0 {
		differs := f.compare(key, f.pending[:n], f.candidates[:n])
		n = 0
		for i, differ := range differs {
			if differ {
				index := f.indexes[i]
				matches[index] = f.collision(matches[index])
				f.pending[n] = rows[index]
				f.candidates[n] = matches[index] - 1
				f.indexes[n] = index
				n += function.Bit(matches[index] != 0)
			}
		}
	}
}
