package join

import (
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
)

// joinSide stores the rows of one input of a [streamJoin] by key.
type joinSide interface {
	// add inserts n copies of a row, or deletes -n copies. It returns false if the side had fewer.
	add(h flow.Hash, key, row string, n int64) (matched bool)
	// each calls f for the rows of a key, until f returns false. f must not modify the side.
	each(h flow.Hash, key string, f rowVisitor)
	// eachKey calls f for all rows of all keys, until f returns false. f must not access the side.
	eachKey(f func(h flow.Hash, key, row string, count int64) bool)
	// retain returns a row that was passed to a callback in a form that the output may reference.
	retain(output *base.ChangeBuilder, row string) string
	has(h flow.Hash, key string) bool
	clear(h flow.Hash, key string)
	prefetch(hashes []flow.Hash)
}

// rowVisitor receives a stored row and its number of copies.
type rowVisitor func(row string, count int64) (more bool)

var sideNames = [2]string{"left", "right"}

// sideStates returns the states of a side.
func sideStates(side int, appendOnly bool) []graph.State {
	if !appendOnly {
		return multisetStates(sideNames[side] + " rows")
	}
	return []graph.State{
		opgraph.ValueState(sideNames[side]+" last", "exec.lastBlock"),
		opgraph.ValueState(sideNames[side]+" full", "[]uint8"),
	}
}

func openSide(ctx *operator.Context, side int, appendOnly bool) (_ joinSide, err error) {
	states := sideStates(side, appendOnly)
	if !appendOnly {
		s := &multisetSide{}
		return s, s.rows.open(ctx, states[0].Name, nil)
	}
	s := &logSide{}
	s.last, err = state.NewCells[string, struct{}, lastBlock](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: states[0].Name})
	if err != nil {
		return nil, err
	}
	s.full, err = state.NewCells[string, int64, []byte](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: states[1].Name})
	return s, err
}

// multisetSide counts equal rows, and supports retractions.
type multisetSide struct{ rows multisets }

func (s *multisetSide) add(h flow.Hash, key, row string, n int64) bool {
	set := s.rows.Of(h, key)
	return set.Add(row, n)+n >= 0 || n > 0
}

func (s *multisetSide) each(h flow.Hash, key string, f rowVisitor) {
	set := s.rows.Of(h, key)
	for c := set.Seek(""); c.Valid() && f(c.Value(), c.Count()); {
		c.Next()
	}
}

func (s *multisetSide) eachKey(f func(h flow.Hash, key, row string, count int64) bool) {
	more := true
	_ = s.rows.Each(func(set *ordered.Set) error { // the callback returns no error
		h, key := set.Key()
		for c := set.Seek(""); more && c.Valid(); c.Next() {
			more = f(h, key, c.Value(), c.Count())
		}
		return nil
	})
}

func (*multisetSide) retain(output *base.ChangeBuilder, row string) string { return output.Retain(row) }

func (s *multisetSide) has(h flow.Hash, key string) bool {
	set := s.rows.Of(h, key)
	return !set.Empty()
}

func (s *multisetSide) clear(h flow.Hash, key string) {
	set := s.rows.Of(h, key)
	set.Clear()
}

func (s *multisetSide) prefetch(hashes []flow.Hash) { s.rows.Prefetch(hashes) }

// logSide appends the rows of a key to a sequence of blocks. It cannot delete a row, but it is cheaper than a multiset:
// an insertion needs no search, a checkpoint writes only the last block, and the output can reference the stored bytes.
type logSide struct {
	last *state.Cells[string, struct{}, lastBlock]
	full *state.Cells[string, int64, []byte] // by block number
}

// lastBlock is the block to which rows are appended, each prefixed by its length.
type lastBlock struct {
	Rows   []byte
	Number int64
}

// blockBytes is the size at which a block is full.
const blockBytes = 8 << 10

func (s *logSide) add(h flow.Hash, key, row string, _ int64) bool {
	b, _ := s.last.Ref(h, key, struct{}{})
	if len(b.Rows) > 0 && len(b.Rows)+len(row) > blockBytes {
		s.full.Put(h, key, b.Number, b.Rows)
		b.Rows = nil
		b.Number++
	}
	if need := len(b.Rows) + binary.MaxVarintLen32 + len(row); need > cap(b.Rows) {
		b.Rows = append(make([]byte, 0, max(need, min(2*len(b.Rows), blockBytes))), b.Rows...)
	}
	b.Rows = rowenc.AppendText(b.Rows, row)
	return true
}

func (s *logSide) each(h flow.Hash, key string, f rowVisitor) {
	if last := s.last.Find(h, key, struct{}{}); last != nil {
		s.scan(h, key, *last, f)
	}
}

func (s *logSide) eachKey(f func(h flow.Hash, key, row string, count int64) bool) {
	s.last.Each(func(h flow.Hash, key string, _ struct{}, last *lastBlock) bool {
		return s.scan(h, key, *last, func(row string, count int64) bool { return f(h, key, row, count) })
	})
}

// scan calls f for the rows in all blocks of a key, and reports whether it reached the end.
func (s *logSide) scan(h flow.Hash, key string, last lastBlock, f rowVisitor) bool {
	for number := range last.Number + 1 {
		block := &last.Rows
		if number < last.Number {
			if block = s.full.Find(h, key, number); block == nil {
				return false // an I/O error, which fails the task
			}
		}
		for rows := rowenc.Lent(*block); rows != ""; {
			var row string
			if row, rows = rowenc.CutText(rows); !f(row, 1) {
				return false
			}
		}
	}
	return true
}

func (*logSide) retain(_ *base.ChangeBuilder, row string) string { return row }

func (s *logSide) has(h flow.Hash, key string) bool { return s.last.Find(h, key, struct{}{}) != nil }

func (s *logSide) clear(h flow.Hash, key string) {
	if last := s.last.Find(h, key, struct{}{}); last != nil {
		for number := range last.Number {
			s.full.Delete(h, key, number)
		}
		s.last.Delete(h, key, struct{}{})
	}
}

func (s *logSide) prefetch(hashes []flow.Hash) { s.last.Ahead(hashes, struct{}{}) }
