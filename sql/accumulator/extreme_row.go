package accumulator

import (
	"encoding/binary"
	"math"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// extremeRows has the first or the last row of each group, in an order or as the rows arrive.
//
// Encoding and comparing whole rows is slow, so each row first gets a score of 64 bits from its first sort key. A better
// row never has a lower score. Only the rows that have their group's highest score after a whole chunk are encoded.
type extremeRows struct {
	counts
	call             *logical.AggregateCall
	order            []sortkey.Column
	last, skipsNulls bool
	// best has the length-prefixed sort key and the encoded row of each group, or nothing.
	best    textCells
	highest []uint64 // empty without an order

	some       selection
	scores     []uint64
	contenders []int32
	key, buf   []byte
	unpacker   unpacker
}

func newExtremeRows(a *logical.AggregateCall) *extremeRows {
	return &extremeRows{call: a, order: orderOf(a), last: a.Name == "last_value",
		skipsNulls: a.Name == "any_value" || a.Name == "arg_min" || a.Name == "arg_max"}
}

// orderOf returns the order of an aggregate's packed rows.
func orderOf(a *logical.AggregateCall) (order []sortkey.Column) {
	for _, k := range eval.ArgumentOrder(a) {
		order = append(order, sortkey.Column{Index: k.Column, Type: a.ArgTypes[k.Column], Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	return order
}

func appendSortKey(b []byte, order []sortkey.Column, args []*table.Vector, row int) []byte {
	for i := range order {
		b = order[i].Append(b, args[order[i].Index], row)
	}
	return b
}

func (a *extremeRows) resize(groups int) {
	a.counts.resize(groups)
	a.best.resize(groups)
	if a.order != nil {
		a.highest = resized(a.highest, groups)
	}
}

func (a *extremeRows) bytes() int64 {
	return a.counts.bytes() + a.best.bytes() + 8*int64(len(a.highest))
}

func (a *extremeRows) update(args []*table.Vector, s *selection) error {
	if a.skipsNulls {
		s = a.some.where(a.some.where(s, args[0].Nulls, false), args[len(args)-1].Nulls, false)
	}
	a.count(s)
	if a.order != nil {
		a.updateInOrder(args, s)
		return nil
	}
	single := a.call.Name == "single"
	for i, id := range s.ids {
		switch {
		case a.last || a.best.cells[id].length == 0:
			a.set(id, args, s.rows[i])
		case single:
			return function.ErrMultipleRows(a.call.Place)
		}
	}
	return nil
}

func (a *extremeRows) updateInOrder(args []*table.Vector, s *selection) {
	scores := a.score(args[a.order[0].Index], s.rows)
	highest := a.highest
	for i, id := range s.ids {
		highest[id] = max(highest[id], scores[i])
	}
	contenders := reuse(&a.contenders, len(s.ids))
	n := 0
	for i, id := range s.ids {
		contenders[n] = int32(i)
		n += function.Bit(scores[i] == highest[id])
	}
	for k, i := range contenders[:n] {
		if k%prefetchedCells == 0 {
			a.best.prefetch(s.ids, contenders[k:min(k+prefetchedCells, n)])
		}
		id := s.ids[i]
		a.key = appendSortKey(a.key[:0], a.order, args, int(s.rows[i]))
		if key, row := a.get(id); row == "" || (rowenc.Lent(a.key) < key) != a.last {
			a.set(id, args, s.rows[i])
		}
	}
}

// score returns the scores of some rows.
func (a *extremeRows) score(v *table.Vector, rows []int32) []uint64 {
	by := &a.order[0]
	scores := reuse(&a.scores, len(rows))
	flip := allBits(by.Descending == a.last)
	switch by.Type.Kind.Store() {
	case table.InIntegers:
		for i, row := range rows {
			scores[i] = integerWord(v.Integers[row]) ^ flip
		}
	case table.InFloats:
		for i, row := range rows {
			scores[i] = floatWord(v.Floats[row]) ^ flip
		}
	default:
		for i, row := range rows {
			a.key = binary.BigEndian.AppendUint64(by.Append(a.key[:0], v, int(row)), 0)
			scores[i] = binary.BigEndian.Uint64(a.key) ^ allBits(!a.last)
		}
	}
	if v.Nulls != nil {
		for i, row := range rows {
			if v.Nulls[row] {
				scores[i] = allBits(by.NullsFirst != a.last)
			}
		}
	}
	return scores
}

func allBits(set bool) uint64 {
	if set {
		return math.MaxUint64
	}
	return 0
}

// set stores a row, whose sort key is a.key.
func (a *extremeRows) set(id int32, args []*table.Vector, row int32) {
	a.buf = rowenc.AppendRow(rowenc.AppendText(a.buf[:0], rowenc.Lent(a.key)), a.call.ArgTypes, args, int(row))
	a.best.set(id, rowenc.Lent(a.buf))
}

func (a *extremeRows) get(id int32) (key, row string) {
	if cell := a.best.get(id); cell != "" {
		return rowenc.CutText(cell)
	}
	return "", ""
}

func (a *extremeRows) stateTypes() []table.Type { return a.call.ArgTypes }

func (a *extremeRows) states(ids []int32, to []output) {
	for j, t := range a.call.ArgTypes {
		to[j].flat(t.Kind.Store(), len(ids))
	}
	for i, id := range ids {
		_, row := a.get(id)
		readRow(row, a.call.ArgTypes, to, i, len(ids))
	}
}

func (a *extremeRows) merge(states []*table.Vector, s *selection) error { return a.update(states, s) }

func (a *extremeRows) export(id int) eval.Partial {
	_, row := a.get(int32(id))
	return eval.Partial{Rows: a.rows[id], Text: row}
}

func (a *extremeRows) load(p *eval.Partial, s *selection) error {
	return a.update(a.unpacker.unpack(a.call.ArgTypes, []string{p.Text}, s.rows), s)
}

func (a *extremeRows) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	store := f.DataType.Kind.Store()
	to.flat(store, n)
	for i := range n {
		_, row := a.get(int32(from + i))
		to.read(row, store, i, n)
	}
	return nil
}
