package window

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
)

// blockRows is the number of rows that are evaluated together, unless their frames are larger.
const blockRows = eval.RowsPerChunk

// update evaluates the rows of the current partition that some ascending spans of changes affect. It proceeds in blocks
// from the first row to the last, so the carry before a block is up to date. A carry that changes is a further change.
func (s *streamOver) update(changes []span) error {
	r := &s.reach
	totalChanged, err := s.updateTotals(changes[0].from)
	if err != nil {
		return err
	}
	if totalChanged {
		changes = append(changes[:0], span{0, r.size})
	}
	var pending span
	for pending.from < r.size && (pending.len() > 0 || len(changes) > 0) {
		if pending.len() == 0 {
			from := max(pending.to, r.affectedFrom(changes[0].from))
			pending = span{from, max(from, r.affectedTo(changes[0].to))}
			changes = changes[1:]
		}
		for len(changes) > 0 && r.affectedFrom(changes[0].from) <= pending.to {
			pending.to = max(pending.to, r.affectedTo(changes[0].to))
			changes = changes[1:]
		}
		if pending.len() == 0 {
			continue
		}
		block, loaded := s.nextBlock(pending)
		carriedTo, err := s.updateBlock(block, loaded, s.emitUpdate)
		if err != nil {
			return err
		}
		pending.from = block.to
		if carriedTo == block.to { // The change may go on for long, so the blocks grow.
			carriedTo += 2 * block.len()
		}
		if carriedTo > 0 {
			pending.to = max(pending.to, r.affectedTo(carriedTo))
		}
	}
	return nil
}

// nextBlock returns the first of some rows, and their reach. It takes enough rows to amortise the reading of the reach.
func (s *streamOver) nextBlock(rows span) (block, loaded span) {
	block = span{rows.from, min(rows.to, rows.from+blockRows)}
	loaded = s.reach.of(block)
	if block != rows && loaded.len() > 2*block.len() {
		block.to = min(rows.to, rows.from+loaded.len())
		loaded = s.reach.of(block)
	}
	return block, loaded
}

// load reads some rows into s.entries and into the evaluator. It returns what is computed for the row before them.
func (s *streamOver) load(rows span) (before string, err error) {
	s.unstepped += rows.len()
	if s.unstepped >= blockRows {
		s.unstepped = 0
		s.store.Step() // stay within the memory budget
		s.partition.use(s.partition.rows.Key())
	}
	previous, found := s.partition.at(rows.from - 1)
	c := s.partition.rows.Seek(previous.key)
	if found {
		c.Next()
	}
	w := s.evaluator
	var bytes int64
	clear(s.entries)
	s.entries = s.entries[:0]
	for ; c.Valid() && len(s.entries) < rows.len(); c.Next() {
		entry := s.output.Retain(c.Value())
		s.entries = append(s.entries, entry)
		w.input.Read(decodeStoredRow(entry).row, 0, len(w.types))
		w.input.Rows++
		bytes += int64(len(entry))
		if err := w.reserve(len(s.entries), bytes); err != nil {
			return "", err
		}
	}
	if len(s.entries) < rows.len() {
		return "", cmp.Or(s.store.Err(), errors.New("the state of a window function lacks rows of a partition"))
	}
	w.current.rows = w.input.Lend()
	w.begin(bytes)
	return s.output.Retain(previous.computed), nil
}

// updateTotals computes the functions that have one result for the whole partition, and reports whether any may have
// changed. The rows before a position are unchanged, and are not read.
func (s *streamOver) updateTotals(from int) (changed bool, err error) {
	if !slices.ContainsFunc(s.functions, (*streamFunction).isTotal) {
		return false, nil
	}
	var unchanged string // what is computed for the last such row
	for at := from; at < s.reach.size; at += blockRows {
		before, err := s.load(span{at, min(at+blockRows, s.reach.size)})
		if err != nil {
			return false, err
		}
		if at == from {
			unchanged = before
		}
		for _, f := range s.functions {
			var carry string
			_, carry, before = cutComputed(before)
			if !f.isTotal() {
				continue
			}
			if at > from { // The stored carry is out of date.
				carry = f.carries[blockRows]
			}
			if err := f.carry(carry, s.evaluator.current.Chunk); err != nil {
				return false, err
			}
		}
	}
	for _, f := range s.functions {
		var emitted string
		emitted, _, unchanged = cutComputed(unchanged)
		if !f.isTotal() {
			continue
		}
		total, err := f.finish(f.carries[len(f.carries)-1])
		if err != nil {
			return false, err
		}
		f.total = f.arena.Clone(total)
		changed = changed || total != emitted
	}
	return changed, nil
}

// updateBlock evaluates and stores a block of rows, whose reach is given. It passes the rows whose results have changed
// to emit, and returns the position after the last row whose carry has changed, or 0.
func (s *streamOver) updateBlock(block, loaded span, emit func(r storedRow, computed string) error) (carriedTo int, err error) {
	if err := s.evaluate(loaded); err != nil {
		return 0, err
	}
	for position := block.from; position < block.to; position++ {
		i := position - loaded.from
		r := decodeStoredRow(s.entries[i])
		s.computed = s.computed[:0]
		stored := r.computed
		resultChanged := false
		for j := range s.functions {
			result, carry, err := s.resultOf(j, i)
			if err != nil {
				return 0, err
			}
			s.computed = rowenc.AppendText(rowenc.AppendText(s.computed, result), carry)
			var oldResult, oldCarry string
			oldResult, oldCarry, stored = cutComputed(stored)
			resultChanged = resultChanged || result != oldResult
			if carry != oldCarry {
				carriedTo = position + 1
			}
		}
		computed := rowenc.Lent(s.computed)
		if computed != r.computed {
			s.partition.replace(s.entries[i], storedRow{r.key, computed, r.row})
		}
		if !resultChanged {
			continue
		}
		if err := emit(r, computed); err != nil {
			return 0, err
		}
	}
	return carriedTo, nil
}

// evaluate loads some rows, and computes their carries and the functions that are not carried. The results are valid
// for the rows whose reach is loaded.
func (s *streamOver) evaluate(rows span) error {
	before, err := s.load(rows)
	for j := 0; j < len(s.functions) && err == nil; j++ {
		var carry string
		_, carry, before = cutComputed(before)
		if f := s.functions[j]; f.carried {
			err = f.carry(carry, s.evaluator.current.Chunk)
		} else {
			err = s.evaluator.computeResults(j)
		}
	}
	return err
}

// resultOf returns the encoded result and the carry of function j for the loaded row i.
func (s *streamOver) resultOf(j, i int) (result, carry string, err error) {
	f := s.functions[j]
	switch {
	case !f.carried:
		return f.encode(&s.evaluator.results[j], i), "", nil
	case f.isTotal():
		return f.total, f.carries[i+1], nil
	}
	_, end := s.evaluator.current.frame(&f.WindowFunction, i)
	result, err = f.finish(f.carries[end])
	return result, f.carries[i+1], err
}
