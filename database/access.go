package database

import (
	"bytes"
	"slices"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/table"
)

// maxRanges is the greatest number of key ranges into which IN lists are expanded.
const maxRanges = 100_000

// keyRange is the keys in [from, to). If to is nil, it is the single key from.
type keyRange struct{ from, to []byte }

// access is a way to read a relation: ranges of its own keys, or of those of an index.
type access struct {
	layout *zset.Layout
	ranges []keyRange
	// equal is the number of the key's first columns that are restricted to some values. bounded indicates a range of the next one.
	equal   int
	bounded bool
	// ordered indicates that the keys have the wanted order, or its opposite if reverse is set.
	ordered, reverse bool
}

// orderKey is an item of ORDER BY over the columns of a relation.
type orderKey struct {
	column                 int
	descending, nullsFirst bool
}

// restricted reports whether the access reads only a part of the relation.
func (a *access) restricted() bool { return a.equal > 0 || a.bounded }

func (a *access) isLookup() bool { return a.layout.Unique && a.equal == len(a.layout.Key) }

// rank orders accesses by how few rows they are likely to read.
func (a *access) rank() int {
	rank := 4 * a.equal
	for weight, holds := range map[int]bool{1 << 20: a.isLookup(), 2: a.bounded, 1: a.ordered} {
		if holds {
			rank += weight
		}
	}
	return rank
}

// chooseAccess returns the best access for some predicates and an order, which may be nil.
func (t *storedTable) chooseAccess(predicates []table.Predicate, order []orderKey) access {
	var conditions []table.Condition
	for _, p := range predicates {
		conditions = append(conditions, p.Conditions...)
	}
	best := t.accessBy(t.object.Storage, layoutOf(t.object, &t.object.Version), conditions, order)
	if best.isLookup() || conditions == nil && order == nil {
		return best
	}
	for _, index := range t.indexes() {
		l := &zset.Layout{Types: best.layout.Types, Key: index.Key}
		if a := t.accessBy(index.Storage, l, conditions, order); a.rank() > best.rank() {
			best = a
		}
	}
	return best
}

// indexes returns those that can be read. They lack the changes of the transaction, and have no history.
func (t *storedTable) indexes() []*metadata.Object {
	if t.pending != nil || t.past != nil {
		return nil
	}
	return slices.DeleteFunc(t.catalog.Indexes(t.object.ID), func(o *metadata.Object) bool { return !o.Ready || o.Failure != nil })
}

func (t *storedTable) accessBy(storage metadata.ID, l *zset.Layout, conditions []table.Condition, order []orderKey) access {
	a := access{layout: l}
	prefixes := [][]byte{keyOf(rowKeys, storage)}
	var low, high []byte // of the column after the equal ones
	for _, column := range l.Key {
		var values [][]byte
		values, low, high = restrictionOf(conditions, t.object.Columns[column].Name, l.Types[column])
		if values == nil || len(values)*len(prefixes) > maxRanges {
			break
		}
		longer := make([][]byte, 0, len(prefixes)*len(values))
		for _, prefix := range prefixes {
			for _, value := range values {
				longer = append(longer, slices.Concat(prefix, value))
			}
		}
		prefixes = longer
		low = nil
		high = nil
		a.equal++
	}
	a.bounded = low != nil || high != nil
	for _, prefix := range prefixes {
		r := keyRange{from: slices.Concat(prefix, low)}
		if high != nil {
			r.to = slices.Concat(prefix, high)
		} else if !a.isLookup() {
			r.to = successor(prefix)
		}
		if r.to == nil || bytes.Compare(r.from, r.to) < 0 {
			a.ranges = append(a.ranges, r)
		}
	}
	if order != nil && t.pending == nil && !l.Append {
		a.reverse = order[0].descending
		a.ordered = t.follows(order, l.Key, a.reverse) || len(prefixes) == 1 && t.follows(order, l.Key[a.equal:], a.reverse)
		a.reverse = a.reverse && a.ordered
	}
	return a
}

// follows reports whether an order is a prefix of that of some key columns, or of its reverse.
func (t *storedTable) follows(order []orderKey, key []int, reverse bool) bool {
	return len(order) <= len(key) && slices.EqualFunc(order, key[:len(order)], func(k orderKey, column int) bool {
		return k.column == column && k.descending == reverse && (k.nullsFirst == reverse || t.object.Columns[column].NotNull)
	})
}

// restrictionOf returns the sorted keys of the values that a column may have, or else the bounds of its keys. Each may be nil.
func restrictionOf(conditions []table.Condition, column string, t table.Type) (values [][]byte, low, high []byte) {
	for _, c := range conditions {
		if c.Column != column {
			continue
		}
		keys := make([][]byte, len(c.Values))
		for i, value := range c.Values {
			keys[i] = keyOfValue(t, value)
		}
		if slices.ContainsFunc(keys, func(key []byte) bool { return key == nil }) {
			continue
		}
		switch c.Relation {
		case table.IsEqual, table.IsOneOf:
			slices.SortFunc(keys, bytes.Compare)
			values = slices.CompactFunc(keys, bytes.Equal)
		case table.IsNull:
			values = [][]byte{zset.AppendKeyPart(nil, t, &table.Vector{Nulls: []bool{true}}, 0)}
		case table.IsAtLeast:
			low = keys[0]
		case table.IsGreater:
			low = successor(keys[0])
		case table.IsLess:
			high = keys[0]
		case table.IsAtMost:
			high = successor(keys[0])
		case table.IsBetween:
			low, high = keys[0], successor(keys[1])
		case table.IsNotEqual, table.IsNotNull:
		}
	}
	return values, low, high
}

// keyOfValue returns the sort key of a result of [table.Vector.Value], or nil if it is not a value of the type.
func keyOfValue(t table.Type, value any) []byte {
	var v table.Vector
	var store table.Store
	switch value := value.(type) {
	case bool:
		v.Bools = []bool{value}
		store = table.InBools
	case int64:
		v.Integers = []int64{value}
		store = table.InIntegers
	case float64:
		v.Floats = []float64{value}
		store = table.InFloats
	case table.Number:
		v.Numbers = []table.Number{value}
		store = table.InNumbers
	case string:
		v.Texts = []string{value}
		store = table.InTexts
	case time.Duration:
		v.Integers = []int64{value.Microseconds()}
		store = table.InIntegers
	case time.Time:
		const day = 24 * 60 * 60 * 1_000_000
		v.Integers = []int64{value.UnixMicro()}
		store = table.InIntegers
		if t.Kind == table.Date {
			if v.Integers[0]%day != 0 {
				return nil
			}
			v.Integers[0] /= day
		}
	}
	if store != t.Kind.Store() || t.Kind == table.Array {
		return nil
	}
	return zset.AppendKeyPart(nil, t, &v, 0)
}
