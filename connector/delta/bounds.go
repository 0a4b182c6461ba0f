package delta

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// fileStats is the form in which the sink writes [stats].
//
// A file has bounds for all of its columns, or for none. The protocol allows any subset, but deltalake's PyArrow reader
// takes a missing bound for NULL, and then skips the file for every filter on that column. Binary and nested columns, and
// columns without values, are exempt.
type fileStats struct {
	NumRecords int64            `json:"numRecords"`
	MinValues  map[string]any   `json:"minValues,omitempty"`
	MaxValues  map[string]any   `json:"maxValues,omitempty"`
	NullCount  map[string]int64 `json:"nullCount"`
}

// statsOf returns the statistics of a file's columns, except for the partition columns.
func statsOf(r io.ReaderAt, footer *parquet.Footer, records int64, partitions pairs) (fileStats, error) {
	s := fileStats{records, map[string]any{}, map[string]any{}, map[string]int64{}}
	for i := range footer.Columns {
		c := &footer.Columns[i]
		if _, partition := partitions[c.Name]; partition || !c.Flat {
			continue
		}
		nulls, bounds := lake.Bounds(footer, i)
		if nulls >= 0 {
			s.NullCount[c.Name] = nulls
		}
		switch {
		case s.MinValues == nil, nulls == records, c.Physical == parquet.Bytes && c.Meaning != parquet.Text:
			continue
		case bounds.Len() == 0 && c.Meaning == parquet.Text: // Long strings are too expensive to read again.
			bounds.Texts = []string{"", greatestString}
		case bounds.Len() == 0, bounds.Floats != nil, bounds.Doubles != nil: // The footer's bounds ignore NaN.
			var err error
			if bounds, err = scanBounds(r, footer, i); err != nil {
				return s, fmt.Errorf("reading the column %q: %w", c.Name, err)
			}
		}
		least, greatest := boundOf(c, &bounds, 0), boundOf(c, &bounds, 1)
		s.MinValues[c.Name], s.MaxValues[c.Name] = least, greatest
		if least == nil || greatest == nil {
			s.MinValues, s.MaxValues = nil, nil
		}
	}
	return s, nil
}

// greatestString is a maximum that is truncated to an empty prefix. Spark pads its prefixes with the same character.
const greatestString = "\U0010FFFF\U0010FFFF\U0010FFFF\U0010FFFF"

// scanBounds reads a column of numbers or booleans, and returns its minimum and maximum. NaN is less than all numbers.
func scanBounds(r io.ReaderAt, footer *parquet.Footer, column int) (b parquet.Slices, _ error) {
	c, err := footer.Column(r, column)
	if err != nil {
		return b, err
	}
	values := make([]*parquet.Values, 1)
	err = footer.Scan([]*parquet.Column{c}, values, func(n int) error {
		v := values[0]
		b.Bools = widen(b.Bools, v.Bools, v, n, func(x, y bool) bool { return !x && y })
		b.Int32s = widen(b.Int32s, v.Int32s, v, n, cmp.Less)
		b.Int64s = widen(b.Int64s, v.Int64s, v, n, cmp.Less)
		b.Floats = widen(b.Floats, v.Floats, v, n, cmp.Less)
		b.Doubles = widen(b.Doubles, v.Doubles, v, n, cmp.Less)
		b.Texts = widen(b.Texts, v.Texts, v, n, lessSigned)
		for i, borrowed := range b.Texts {
			b.Texts[i] = strings.Clone(borrowed)
		}
		return nil
	})
	return b, err
}

// widen extends a minimum and a maximum, or nil, by n rows of v. values is one of the slices of v.
func widen[V any](bounds, values []V, v *parquet.Values, n int, less func(x, y V) bool) []V {
	if len(values) == 0 {
		return bounds
	}
	for row := range n {
		if v.Nulls != nil && v.Nulls[row] {
			continue
		}
		at := row
		if v.At != nil {
			at = int(v.At[row])
		}
		switch x := values[at]; {
		case bounds == nil:
			bounds = []V{x, x}
		case less(x, bounds[0]):
			bounds[0] = x
		case less(bounds[1], x):
			bounds[1] = x
		}
	}
	return bounds
}

// lessSigned compares big-endian two's complement numbers of the same length.
func lessSigned(x, y string) bool { return int8(x[0]) < int8(y[0]) || x[0] == y[0] && x < y }

// boundOf returns a value in the form of the log, or nil if it has none.
func boundOf(c *parquet.Schema, v *parquet.Slices, i int) any {
	switch {
	case v.Len() == 0:
		return nil
	case c.Meaning == parquet.Decimal:
		return decimal(v, i, c.Scale)
	case v.Bools != nil:
		return v.Bools[i]
	case v.Int32s != nil && c.Meaning == parquet.Date:
		return rowValue(table.Date, &connector.Value{Integer: int64(v.Int32s[i])})
	case v.Int32s != nil:
		return v.Int32s[i]
	case v.Int64s != nil && c.Meaning == parquet.Timestamp:
		return timestamp(v.Int64s[i], c.Local)
	case v.Int64s != nil:
		return v.Int64s[i]
	case v.Floats != nil:
		return finite(float64(v.Floats[i]))
	case v.Doubles != nil:
		return finite(v.Doubles[i])
	}
	return v.Texts[i]
}

// finite returns nil for NaN, on whose order readers disagree, and for the infinities, which JSON lacks.
func finite(x float64) any {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	return x
}

func decimal(v *parquet.Slices, i, scale int) json.Number {
	return json.Number(new(big.Rat).SetFrac(unitsOf(v, i), unscaled.PowerOfTen(scale)).FloatString(scale))
}

// unitsOf returns the digits of a decimal, or an integer.
func unitsOf(v *parquet.Slices, i int) *big.Int {
	units := new(big.Int)
	switch {
	case i < len(v.Int32s):
		units.SetInt64(int64(v.Int32s[i]))
	case i < len(v.Int64s):
		units.SetInt64(v.Int64s[i])
	case i < len(v.Texts):
		return unscaled.Int([]byte(v.Texts[i]))
	}
	return units
}

// timestamp formats a bound, truncated to milliseconds. A timestamp_ntz is local, and has no zone.
func timestamp(micros int64, local bool) string {
	text := time.UnixMicro(micros).UTC().Format("2006-01-02T15:04:05.000")
	if local {
		return text
	}
	return text + "Z"
}
