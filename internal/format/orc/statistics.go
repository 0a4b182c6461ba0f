package orc

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/weirflow/weir/table"
)

// Statistics summarises column i in the whole file.
func (f *File) Statistics(i int) table.ColumnStatistics {
	if id := f.roots[i]; id < len(f.statistics) && f.Check(i) == nil {
		return f.parseStatistics(f.statistics[id], id, f.Rows, false)
	}
	return table.ColumnStatistics{}
}

// StripeStatistics summarises the column in a stripe, which need not be open.
func (c *Column) StripeStatistics(stripe int) (s table.ColumnStatistics, _ error) {
	var p parser
	r, id := c.r, c.values.id
	if r.stripeStats == nil {
		message, err := r.readMetadata(r.file.stripeStats)
		if err != nil && !errors.Is(err, ErrUnsupported) { // The row indexes can stand in for statistics that are too large.
			return s, fmt.Errorf("the statistics of the stripes: %w", err)
		}
		if r.stripeStats = p.messages(message); p.err != nil || len(r.stripeStats) != len(r.file.Stripes) {
			r.stripeStats = make([][]byte, len(r.file.Stripes))
		}
	}
	if columns := p.messages(r.stripeStats[stripe]); p.err == nil && len(columns) == len(r.file.types) {
		s = r.file.parseStatistics(columns[id], id, r.file.Stripes[stripe].Rows, false)
	}
	return s, nil
}

// GroupStatistics summarises the column in a row group of the current stripe.
func (c *Column) GroupStatistics(group int64) (table.ColumnStatistics, error) {
	r := c.r
	message, err := c.values.indexEntry(group)
	if err != nil {
		return table.ColumnStatistics{}, c.failed(err)
	}
	rows := min(r.GroupRows(), r.stripe.Rows-group*r.GroupRows())
	return r.file.parseStatistics(message, c.values.id, rows, isUTC(r.zoneName)), nil
}

// Versions of the Java writer. Other writers begin at 6.
const (
	fixedBounds   = 1 // HIVE-8732: before it, maxima could be wrong, and strings were ordered by UTF-16
	utcTimestamps = 6 // ORC-135; this version also has wrong bounds for decimals of up to 18 digits (ORC-517)
)

// statisticsFields maps a kind to the field of ColumnStatistics that has its bounds. CHAR is absent because its bounds
// include the padding.
var statisticsFields = map[kind]int{byteKind: 2, shortKind: 2, intKind: 2, longKind: 2, floatKind: 3, doubleKind: 3, stringKind: 4,
	varcharKind: 4, booleanKind: 5, decimalKind: 6, dateKind: 7, timestampKind: 9, instantKind: 9}

// parseStatistics converts a ColumnStatistics message. inUTC says that the writer's time zone is known to be UTC.
func (f *File) parseStatistics(message []byte, id int, rows int64, inUTC bool) (s table.ColumnStatistics) {
	var (
		p       parser
		t       = &f.types[id]
		typed   [6]*field // the fields of the statistics for the column's type, by number
		values  = int64(-1)
		hasNull bool
	)
	for x := range p.fields(message) {
		switch int(x.number) {
		case 1:
			values = x.count()
		case 10:
			hasNull = x.value != 0
		case statisticsFields[t.kind]:
			for y := range p.fields(x.data) {
				if int(y.number) < len(typed) {
					typed[y.number] = &y
				}
			}
		}
	}
	if p.err != nil || values < 0 || values > rows || f.writerVersion < fixedBounds || t.nested() {
		return s
	}
	if hasNull == (values < rows) { // Not all writers set the flag, so only the two together are reliable.
		s.Nulls = rows - values
		s.NullsKnown = true
	}
	if values > 0 {
		s.Min, s.Max = f.bounds(t, typed, values, inUTC)
	}
	return s
}

// bounds returns the minimum and the maximum, or nil for both.
func (f *File) bounds(t *fileType, typed [6]*field, values int64, inUTC bool) (low, high any) {
	first, second := typed[1], typed[2]
	switch t.sql.Kind {
	case table.Bool:
		var p parser
		if first != nil {
			if counts := p.appendList(nil, *first); len(counts) == 1 && counts[0] <= uint64(values) {
				return counts[0] == uint64(values), counts[0] > 0
			}
		}
		return nil, nil
	case table.Text: // Long strings have truncated bounds instead.
		first, second = cmp.Or(first, typed[4]), cmp.Or(second, typed[5])
	case table.Timestamp, table.Instant:
		first, second = typed[3], typed[4]
	}
	if first == nil || second == nil {
		return nil, nil
	}
	switch t.sql.Kind {
	case table.Float32, table.Float64:
		// A NaN can make a writer lose the bounds of other values, and only the sum reveals it.
		if typed[3] == nil || math.IsNaN(math.Float64frombits(typed[3].value)) {
			return nil, nil
		}
		a, b := math.Float64frombits(first.value), math.Float64frombits(second.value)
		if t.kind == floatKind {
			return float64(float32(a)), float64(float32(b))
		}
		return a, b
	case table.Text:
		// The Java writer replaces invalid UTF-8 in the bounds, and the C++ writer compares only up to a zero byte.
		a, b := string(first.data), string(second.data)
		if strings.ContainsAny(a+b, "\x00\ufffd") {
			return nil, nil
		}
		return a, b
	case table.Decimal:
		return f.decimalBounds(t.sql, string(first.data), string(second.data))
	case table.Date:
		return f.dateBound(first.signed()), f.dateBound(second.signed())
	case table.Timestamp, table.Instant:
		return f.timestampBounds(first.signed(), second.signed(), inUTC || t.kind == instantKind)
	}
	return first.signed(), second.signed()
}

func (f *File) decimalBounds(t table.Type, first, second string) (low, high any) {
	a, errA := table.ParseNumber(first)
	b, errB := table.ParseNumber(second)
	if errA != nil || errB != nil || t.Digits == 0 || f.writer == javaWriter && f.writerVersion == utcTimestamps && t.Digits <= maxDigits64 {
		return nil, nil
	}
	a, okA := rescale(a, int32(t.Scale))
	b, okB := rescale(b, int32(t.Scale))
	if !okA || !okB {
		return nil, nil
	}
	return a, b
}

func (f *File) dateBound(day int64) time.Time {
	if f.hybrid && day < gregorianStart {
		day = prolepticDay(day)
	}
	return time.Unix(day*secondsPerDay, 0).UTC()
}

// timestampBounds widens bounds in milliseconds. Writers disagree on whether they are in the writer's zone, and round
// times before 1970 in different directions.
func (f *File) timestampBounds(first, second int64, inUTC bool) (low, high any) {
	margin := 2 * time.Second
	if !inUTC {
		margin = 24 * time.Hour
	}
	if f.writerVersion < utcTimestamps || f.hybrid && first < year1900*1000 {
		return nil, nil
	}
	return time.UnixMilli(first).Add(-margin).UTC(), time.UnixMilli(second).Add(margin).UTC()
}
