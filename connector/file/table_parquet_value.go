package file

import (
	"cmp"
	"encoding/binary"
	"math/big"
	"time"

	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// fill converts n values to a vector. It returns the first row that cannot be converted, and the reason.
func (c *vectorColumn) fill(to *table.Vector, v *parquet.Values, n int) (row int, reason string) {
	if row, reason = c.fillStored(to, v, n); reason == "" && c.wider != nil {
		return widen(to, n, c.is.Type, *c.wider)
	}
	return row, reason
}

func (c *vectorColumn) fillStored(to *table.Vector, v *parquet.Values, n int) (row int, reason string) {
	if v.Nulls == nil {
		to.Nulls = nil
	} else {
		to.Nulls = append(to.Nulls[:0], v.Nulls[:n]...)
	}
	s := c.schema
	switch c.is.Type.Kind {
	case table.Bool:
		to.Bools = gather(to.Bools, v, v.Bools, n, func(b bool) bool { return b })
	case table.Float32, table.Float64:
		switch s.Physical {
		case parquet.Float:
			to.Floats = gather(to.Floats, v, v.Floats, n, func(f float32) float64 { return float64(f) })
		case parquet.Fixed:
			to.Floats = gather(to.Floats, v, v.Texts, n, func(b string) float64 { return float64(half(cmp.Or(b, "\x00\x00"))) })
		default:
			to.Floats = gather(to.Floats, v, v.Doubles, n, func(f float64) float64 { return f })
		}
	case table.Interval:
		to.Intervals = gather(to.Intervals, v, v.Texts, n, func(stored string) table.Span {
			var b [12]byte // A NULL has no bytes.
			copy(b[:], stored)
			part := func(i int) uint32 { return binary.LittleEndian.Uint32(b[4*i:]) }
			return table.Span{Months: int32(part(0)), Days: int32(part(1)), Micros: 1000 * int64(part(2))}
		})
	case table.Decimal:
		return c.decimals(to, v, n)
	case table.Text, table.Bytes, table.UUID:
		if s.Meaning == parquet.Null {
			to.Texts = make([]string, n)
			break
		}
		if s.Meaning == parquet.Decimal && c.is.Type.Kind == table.Text {
			to.Texts = gather(to.Texts, v, v.Texts, n, func(b string) string { return unscaled.Text([]byte(b), s.Scale) })
			break
		}
		c.texts(to, v, n)
	case table.Timestamp, table.Instant, table.TimeOfDay:
		switch unit := s.Unit; {
		case s.Physical == parquet.Int96:
			to.Integers = gather(to.Integers, v, v.Moments, n, func(m parquet.Moment) int64 { return int64(m.Day)*24*int64(time.Hour/time.Microsecond) + m.Nanos/1000 })
		case s.Physical == parquet.Int32:
			to.Integers = gather(to.Integers, v, v.Int32s, n, func(x int32) int64 { return int64(x) * 1000 })
		case unit == parquet.Millis:
			to.Integers = gather(to.Integers, v, v.Int64s, n, func(x int64) int64 { return x * 1000 })
		case unit == parquet.Nanos:
			to.Integers = gather(to.Integers, v, v.Int64s, n, func(x int64) int64 { return (x - (x%1000+1000)%1000) / 1000 })
		default:
			to.Integers = gather(to.Integers, v, v.Int64s, n, func(x int64) int64 { return x })
		}
	default:
		switch {
		case s.Physical == parquet.Int64:
			to.Integers = gather(to.Integers, v, v.Int64s, n, func(x int64) int64 { return x })
		case s.Meaning == parquet.Unsigned:
			to.Integers = gather(to.Integers, v, v.Int32s, n, func(x int32) int64 { return int64(uint32(x)) })
		default:
			to.Integers = gather(to.Integers, v, v.Int32s, n, func(x int32) int64 { return int64(x) })
		}
	}
	return 0, ""
}

// gather converts n values, which may be dictionary-encoded, and reuses the memory of to. It is small enough to be
// inlined together with as.
func gather[From, To any](to []To, v *parquet.Values, from []From, n int, as func(From) To) []To {
	if cap(to) < n {
		to = make([]To, n)
	}
	to = to[:n]
	for i := range to {
		at := i
		if v.At != nil {
			at = int(v.At[i])
		}
		to[i] = as(from[at])
	}
	return to
}

// texts copies strings out of the page buffer. It copies a dictionary only once.
func (c *vectorColumn) texts(to *table.Vector, v *parquet.Values, n int) {
	if v.Entries != nil {
		if c.entries != v.Entries {
			c.entries, c.own = v.Entries, append(c.own[:0], v.Texts...)
			table.Own(c.own)
		}
		to.Texts = gather(to.Texts, v, c.own, n, func(s string) string { return s })
		return
	}
	to.Texts = gather(to.Texts, v, v.Texts, n, func(s string) string { return s })
	table.Own(to.Texts)
}

func (c *vectorColumn) decimals(to *table.Vector, v *parquet.Values, n int) (row int, reason string) {
	scale := int32(c.schema.Scale)
	of := func(x int64) table.Number { return table.Number{High: x >> 63, Low: uint64(x), Scale: scale} }
	switch {
	case c.schema.Meaning == parquet.Unsigned:
		to.Numbers = gather(to.Numbers, v, v.Int64s, n, func(x int64) table.Number { return table.Number{Low: uint64(x)} })
	case c.schema.Physical == parquet.Int32:
		to.Numbers = gather(to.Numbers, v, v.Int32s, n, func(x int32) table.Number { return of(int64(x)) })
	case c.schema.Physical == parquet.Int64:
		to.Numbers = gather(to.Numbers, v, v.Int64s, n, of)
	default:
		at, wrong := 0, -1
		to.Numbers = gather(to.Numbers, v, v.Texts, n, func(s string) table.Number {
			small, large := unscaledBytes(s)
			d := of(small)
			if large != nil {
				var err error
				if d, err = decimalOf(large, scale); err != nil && wrong < 0 && !to.Null(at) {
					wrong = at
				}
			}
			at++
			return d
		})
		if wrong >= 0 {
			return wrong, table.ErrDigits.Error()
		}
	}
	return 0, ""
}

func decimalOf(units *big.Int, scale int32) (table.Number, error) {
	return table.ParseNumber(pointed(units.String(), int(scale)))
}
