package exec

import (
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/state"
)

// sideRows are those of one side of a join of streams, by their keys. They are kept in one of two ways: counted, where rows are taken back or many may be equal; or
// listed, one behind the other in blocks, which takes a fraction of the time and of the entries on disk.
type sideRows struct {
	counted *state.Maps[string, string, int64] // how often there is a row, by key and row

	last *state.Cells[string, struct{}, lastBlock]
	full *state.Cells[string, int64, []byte] // by their numbers
}

// lastBlock is the one to which rows are added, each behind its length. What was written to a block never changes: rows that were sent are parts of it.
type lastBlock struct {
	Rows   []byte
	Number int64
}

// blockBytes is from what size on a block is full. The last one is written in each epoch in which it grows.
const blockBytes = 8 << 10

var sideNames = [2]string{"left", "right"}

// sideStates are the states of a side.
func sideStates(side int, listed bool) []graph.State {
	if !listed {
		return []graph.State{counted(sideNames[side] + " rows")}
	}
	return []graph.State{{Name: sideNames[side] + " last", Kind: "value", Key: "string", Value: "exec.lastBlock"}, {Name: sideNames[side] + " full", Kind: "value", Key: "string", Value: "[]uint8"}}
}

func (s *sideRows) open(ctx *operator.Context, side int, listed bool) (err error) {
	states := sideStates(side, listed)
	at := func(i int) state.Descriptor { return state.Descriptor{Operator: ctx.Operator, Name: states[i].Name} }
	if !listed {
		s.counted, err = state.NewMaps[string, string, int64](ctx.State, at(0))
		return err
	}
	if s.last, err = state.NewCells[string, struct{}, lastBlock](ctx.State, at(0)); err == nil {
		s.full, err = state.NewCells[string, int64, []byte](ctx.State, at(1))
	}
	return err
}

// put adds a row, or with -1 takes it back.
func (s *sideRows) put(h flow.Hash, key, row string, n int64) {
	if s.counted != nil {
		if before, _ := s.counted.Get(h, key, row); before+n == 0 {
			s.counted.Delete(h, key, row)
		} else {
			s.counted.Put(h, key, row, before+n)
		}
		return
	}
	b, _ := s.last.Ref(h, key, struct{}{})
	if len(b.Rows) > 0 && len(b.Rows)+len(row) > blockBytes {
		s.full.Put(h, key, b.Number, b.Rows)
		b.Rows, b.Number = nil, b.Number+1
	}
	if need := len(b.Rows) + binary.MaxVarintLen32 + len(row); need > cap(b.Rows) {
		b.Rows = append(make([]byte, 0, max(need, min(2*len(b.Rows), blockBytes))), b.Rows...)
	}
	b.Rows = rowenc.AppendText(b.Rows, row)
}

// each calls f for the rows of a key until it returns false. f may not change them.
func (s *sideRows) each(h flow.Hash, key string, f func(row string, times int64) bool) {
	if s.counted != nil {
		s.counted.Each(h, key, f)
		return
	}
	found := s.last.Find(h, key, struct{}{})
	if found == nil {
		return
	}
	last := *found
	for number := range last.Number + 1 {
		block := &last.Rows
		if number < last.Number {
			if block = s.full.Find(h, key, number); block == nil {
				return // The disk has failed, which ends the task.
			}
		}
		for rows := rowenc.Lent(*block); rows != ""; {
			var row string
			if row, rows = rowenc.CutText(rows); !f(row, 1) {
				return
			}
		}
	}
}

func (s *sideRows) has(h flow.Hash, key string) (some bool) {
	if s.counted == nil {
		return s.last.Find(h, key, struct{}{}) != nil
	}
	s.counted.Each(h, key, func(string, int64) bool { some = true; return false })
	return some
}

// forget forgets the rows of a key.
func (s *sideRows) forget(h flow.Hash, key string) {
	if s.counted != nil {
		s.counted.Clear(h, key)
		return
	}
	if last := s.last.Find(h, key, struct{}{}); last != nil {
		for number := range last.Number {
			s.full.Delete(h, key, number)
		}
		s.last.Delete(h, key, struct{}{})
	}
}
