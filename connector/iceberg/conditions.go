package iceberg

import (
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/table"
)

// test tells of files whether they may have a row that meets a condition.
type test struct {
	column   int32
	typ      string
	relation table.Relation
	// null reports whether a row without a value meets it: as nil in a pointer, or as zero.
	null bool
	// wanted are the values that the condition names, where others don't meet it.
	wanted []string
	lake.Comparison
}

// zeros are the values that a field has which is no pointer, where a row has none.
var zeros = map[string]string{"boolean": "\x00", "int": littleInt(0), "long": littleLong(0), "double": littleLong(0), "string": "", "binary": "",
	"date": littleInt(int32(time.Time{}.Unix() / 86400)), "timestamp": littleLong(time.Time{}.UnixMicro()), "timestamptz": littleLong(time.Time{}.UnixMicro())}

func testOf(w table.Condition, c *column, pointer bool) test {
	t := test{column: c.ID, typ: c.simple(), relation: w.Relation, null: w.Relation == table.IsNull}
	t.Comparison = compare(w, t.typ)
	if !pointer && w.Relation != table.IsNull && w.Relation != table.IsNotNull {
		zero, known := zeros[t.typ]
		t.null = !known || t.Is == nil || t.Is(zero)
	}
	if w.Relation == table.IsEqual || w.Relation == table.IsOneOf {
		for _, v := range w.Values {
			b, ok := binaryOf(t.typ, v)
			if !ok {
				t.wanted = nil
				break
			}
			t.wanted = append(t.wanted, b)
		}
	}
	return t
}

// binaryOf is a condition's value as the table has it, for the types that have buckets.
func binaryOf(typ string, v any) (string, bool) {
	switch typ {
	case "int", "long": // which have the same buckets
		n, ok := lake.Whole(v)
		return littleLong(n), ok
	case "string":
		return lake.Text(v)
	case "timestamp", "timestamptz":
		at, ok := lake.Moment(v)
		return littleLong(at.UnixMicro()), ok && at.Nanosecond()%1000 == 0
	}
	return "", false
}

// compare has a condition tell of values of a type; it has no functions if it can't.
func compare(w table.Condition, typ string) lake.Comparison {
	switch typ {
	case "int", "long":
		return lake.Compare(w, lake.Whole, whole, table.OrderOf[int64], nil)
	case "double":
		return lake.Compare(w, lake.Real, double, table.OrderOf[float64], nil)
	case "string":
		return lake.Compare(w, lake.Text, func(v string) (string, bool) { return v, true }, table.OrderOf[string], nil)
	case "boolean":
		return lake.Compare(w, lake.Truth, func(v string) (int64, bool) {
			if v == "\x00" {
				return 0, true
			}
			return 1, true
		}, table.OrderOf[int64], nil)
	case "date", "timestamp", "timestamptz":
		return lake.Compare(w, lake.Moment, moment, lake.InTime, nil)
	}
	if isDecimal(typ) {
		return lake.CompareDecimals(w, func(v string) string { return textOf(typ, v) })
	}
	return lake.Comparison{}
}

func isDecimal(typ string) bool { return strings.HasPrefix(typ, "decimal(") }

// moment reads a date or a time, which the size tells: a column of dates may have become one of times.
func moment(v string) (time.Time, bool) {
	n, ok := whole(v)
	if len(v) == 4 {
		return time.Unix(86400*n, 0), ok
	}
	return time.UnixMicro(n), ok
}

// mayList reports whether a manifest may name a file with rows that are wanted, by the partitions that it has.
func (p *plan) mayList(m *manifest, sp *spec, types []string) bool {
	if len(m.Partitions) != len(sp.Fields) {
		return true
	}
	for i, f := range sp.Fields {
		s := &m.Partitions[i]
		if s.Least == nil || s.Greatest == nil || s.Null || s.NaN != nil && *s.NaN {
			continue
		}
		for _, t := range p.tests {
			if t.column == f.Source && !t.between(f.Transform, string(*s.Least), string(*s.Greatest)) {
				return false
			}
		}
	}
	return true
}

// between reports whether a row may meet the condition whose partition is from one to another.
func (t *test) between(by transform, from, to string) bool {
	if t.May == nil || isDecimal(t.typ) && by != identity {
		return t.relation != table.IsNull // all rows have a value
	}
	least, _, err := by.span(t.typ, from)
	_, greatest, gerr := by.span(t.typ, to)
	return err != nil || gerr != nil || t.May(least, greatest)
}

// may reports whether a file may have a row that is wanted.
func (p *plan) may(e *entry, sp *spec, types []string) bool {
	for _, t := range p.tests {
		for i, f := range sp.Fields {
			if f.Source == t.column && !t.inPartition(f.Transform, e.partition[i]) {
				return false
			}
		}
		nulls, known := valueOf[int64](e.File.Nulls, t.column)
		if t.null && (!known || nulls > 0) {
			continue
		}
		if t.relation == table.IsNull { // and no row is without a value
			return false
		}
		if known && nulls == e.File.Records && nulls > 0 {
			return false
		}
		least, ok := valueOf[string](e.File.Least, t.column)
		greatest, gok := valueOf[string](e.File.Greatest, t.column)
		if ok && gok && t.May != nil && !t.May(least, greatest) {
			return false
		}
	}
	return true
}

// inPartition reports whether a row of a partition may meet the condition.
func (t *test) inPartition(by transform, v *string) bool {
	kind, _ := by.split()
	switch {
	case kind == "" || kind == "void":
		return true
	case v == nil:
		return t.null
	case kind == "bucket":
		return t.inBucket(by, *v)
	case by == identity && t.Is != nil: // A file may lack the column, so the reader cannot evaluate the condition.
		return t.Is(*v)
	}
	return t.between(by, *v, *v)
}

// inBucket reports whether one of the values that are wanted is in the bucket.
func (t *test) inBucket(by transform, bucket string) bool {
	for _, v := range t.wanted {
		if b, err := by.of(t.typ, v); err != nil || b == bucket {
			return true
		}
	}
	return len(t.wanted) == 0
}
