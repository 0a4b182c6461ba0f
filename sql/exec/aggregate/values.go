package aggregate

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// addDistinct adds values of an append-only input to the DISTINCT aggregates that have not counted them yet.
func (o *streamAggregate) addDistinct(h flow.Hash, key string, j int, values []string) error {
	for _, encoded := range values {
		name, bits := o.distincts.read(o.aggregates[j], j, encoded)
		o.expiry.Touch(h, key, name)
		seen, _ := o.values.Get(h, key, name)
		bits &^= uint64(seen)
		if bits == 0 {
			continue
		}
		o.values.Put(h, key, name, seen|int64(bits))
		if err := o.distincts.count(o.aggregates, j, bits, o.accumulator); err != nil {
			return err
		}
	}
	return nil
}

// changeValues applies insertions and retractions to the stored values of aggregate j, and updates its accumulator.
func (o *streamAggregate) changeValues(h flow.Hash, key string, j int, values []string) (err error) {
	a, p, stale := o.aggregates[j], o.accumulator(j), false
	for _, encoded := range values {
		sign := 1 - 2*int64(encoded[0])
		encoded := encoded[1:]
		v := o.decodeValue(j, encoded)
		o.buf = append(o.buf[:0], byte(j), byte(j>>8))
		if a.Distinct {
			o.buf = rowenc.AppendKey(o.buf, a.ArgType, v, 0) // 1.0 equals 1.00
		} else {
			o.buf = append(o.buf, encoded...)
		}
		name := rowenc.Lent(o.buf)
		before, _ := o.values.Get(h, key, name)
		if before <= 0 && sign < 0 && o.ReadsCDC(0) {
			return o.Unmatched(0)
		}
		if before <= 0 && sign < 0 && o.HasTTL() { // The value has expired.
			continue
		}
		if before+sign == 0 {
			o.values.Delete(h, key, name)
		} else {
			o.values.Put(h, key, name, before+sign)
		}
		switch {
		case stale, a.Distinct && (before > 0) == (before+sign > 0):
		case reversible(a.AggregateCall):
			err = o.change(j, v, sign)
		case a.Name == "single": // An update may insert the new row of a scalar subquery before it retracts the old one.
			stale = true
		case sign > 0:
			err = a.Add(p, v, 0)
		case a.Own == nil && a.Compare(v, 0, a.Best(p), 0) != 0: // The value is not the minimum or maximum.
			p.Rows--
		default:
			stale = true
		}
		if err != nil {
			return err
		}
	}
	if stale {
		return o.recompute(h, key, j)
	}
	return nil
}

// recompute rebuilds the accumulator of aggregate j from its stored values.
func (o *streamAggregate) recompute(h flow.Hash, key string, j int) error {
	type value struct {
		name  string
		count int64
	}
	var values []value
	o.values.Each(h, key, func(name string, count int64) bool {
		if name[0] == byte(j) && name[1] == byte(j>>8) {
			values = append(values, value{name, count})
		}
		return true
	})
	slices.SortFunc(values, func(x, y value) int { return strings.Compare(x.name, y.name) }) // for order-sensitive aggregates
	a, p := o.aggregates[j], o.accumulator(j)
	*p = eval.Partial{}
	for _, stored := range values {
		var v table.Vector
		rowenc.ReadValue(stored.name[2:], a.Store, &v, v.Grow(a.Store))
		if a.Distinct {
			stored.count = 1
		}
		for range stored.count {
			if err := a.Add(p, &v, 0); err != nil {
				return err
			}
		}
	}
	return nil
}
