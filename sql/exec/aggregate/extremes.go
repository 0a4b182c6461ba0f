package aggregate

import (
	"encoding/binary"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
)

// extremesState holds the values of a group's min and max aggregates, best first, so that a retracted extremum is
// replaced in O(log n). An entry has the layout of [sortkey.FinishEntry], with the aggregate's index before the sort key.
const extremesState = "extremes"

// ordersValues reports whether the values of an aggregate are stored in [extremesState]. The exception is DISTINCT over
// a type with several representations of a value: existing state has only the normalised one.
func (s *streamAggregateSpec) ordersValues(a *logical.AggregateCall) bool {
	return s.retracting && (a.Name == "min" || a.Name == "max") && !(a.Distinct && rowenc.Variable(a.Arg.Type()))
}

// changeExtremes applies insertions and retractions to the min or max aggregate j.
func (o *streamAggregate) changeExtremes(h flow.Hash, key string, j int, values []string) error {
	if len(values) == 0 {
		return nil
	}
	a, p, set := o.aggregates[j], o.accumulator(j), o.extremes.Of(h, key)
	if p.Rows > 0 && o.values.Resident().Entries() > 0 {
		o.migrateExtremes(&set, j)
	}
	rows := p.Rows
	for _, change := range values {
		sign := 1 - 2*int64(change[0])
		entry := o.extremeEntry(j, change[1:])
		if sign < 0 && o.HasTTL() && set.Count(entry) <= 0 { // The value has expired.
			continue
		}
		if set.Add(entry, sign) <= 0 && sign < 0 && o.ReadsCDC(0) {
			return o.Unmatched(0)
		}
		rows += sign
	}
	*p = eval.Partial{}
	if best, ok := o.firstExtreme(&set, j); ok {
		if err := a.Add(p, o.decodeValue(j, best), 0); err != nil {
			return err
		}
	}
	p.Rows = rows
	return nil
}

// extremeEntry returns the entry for an argument of aggregate j. It is valid until the next use of o.buf.
func (o *streamAggregate) extremeEntry(j int, encoded string) string {
	order := sortkey.Column{Type: o.aggregates[j].ArgType, Descending: o.aggregates[j].Name == "max"}
	o.buf = order.Append(binary.BigEndian.AppendUint16(o.buf[:0], uint16(j)), o.decodeValue(j, encoded), 0)
	o.buf = sortkey.FinishEntry(o.buf, len(o.buf), encoded)
	return rowenc.Lent(o.buf)
}

// firstExtreme returns the best value of aggregate j. It is valid until the set is modified.
func (o *streamAggregate) firstExtreme(set *ordered.Set, j int) (encoded string, ok bool) {
	o.buf = binary.BigEndian.AppendUint16(o.buf[:0], uint16(j))
	c := set.Seek(rowenc.Lent(o.buf))
	if !c.Valid() || !strings.HasPrefix(c.Value(), rowenc.Lent(o.buf)) {
		return "", false
	}
	_, encoded = sortkey.SplitEntry(c.Value())
	return encoded, true
}

// migrateExtremes moves the values of aggregate j out of the map in which earlier releases stored them.
func (o *streamAggregate) migrateExtremes(set *ordered.Set, j int) {
	if _, migrated := o.firstExtreme(set, j); migrated {
		return
	}
	h, key := set.Key()
	var names []string
	rows := int64(0)
	o.values.Each(h, key, func(name string, count int64) bool {
		if name[0] == byte(j) && name[1] == byte(j>>8) {
			set.Add(o.extremeEntry(j, name[2:]), count)
			names = append(names, name)
			rows += count
		}
		return true
	})
	for _, name := range names {
		o.values.Delete(h, key, name)
	}
	o.accumulator(j).Rows = rows // with DISTINCT, it counted each value once
}
