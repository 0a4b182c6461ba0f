package iceberg

import (
	"fmt"

	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/parquet"
)

// storage maps primitive types to their Parquet types ("Parquet" in the specification's Appendix A).
var storage = map[string]parquet.Schema{
	"boolean":     {Physical: parquet.Bool},
	"int":         {Physical: parquet.Int32},
	"long":        {Physical: parquet.Int64},
	"float":       {Physical: parquet.Float},
	"double":      {Physical: parquet.Double},
	"string":      {Physical: parquet.Bytes, Meaning: parquet.Text},
	"binary":      {Physical: parquet.Bytes},
	"uuid":        {Physical: parquet.Fixed, Length: 16, Meaning: parquet.UUID},
	"date":        {Physical: parquet.Int32, Meaning: parquet.Date},
	"time":        {Physical: parquet.Int64, Meaning: parquet.TimeOfDay, Unit: parquet.Micros, Local: true},
	"timestamp":   {Physical: parquet.Int64, Meaning: parquet.Timestamp, Unit: parquet.Micros, Local: true},
	"timestamptz": {Physical: parquet.Int64, Meaning: parquet.Timestamp, Unit: parquet.Micros},
}

// storageOf returns the Parquet type of a primitive type.
func storageOf(typ string) (parquet.Schema, bool) {
	if s, ok := storage[typ]; ok {
		return s, true
	}
	if digits, scale, ok := decimalOf(typ); ok {
		s := parquet.Schema{Physical: parquet.Int32, Meaning: parquet.Decimal, Digits: digits, Scale: scale}
		if digits > 18 {
			s.Physical = parquet.Fixed
			s.Length = decimalSize(digits)
		} else if digits > 9 {
			s.Physical = parquet.Int64
		}
		return s, true
	}
	s := parquet.Schema{Physical: parquet.Fixed}
	n, _ := fmt.Sscanf(typ, "fixed[%d]", &s.Length)
	return s, n == 1
}

// decimalSize returns the number of bytes that a decimal with the given precision needs.
func decimalSize(digits int) int { return unscaled.PowerOfTen(digits).BitLen()/8 + 1 }

// firstEntry selects the first value for every row of a batch.
var firstEntry [parquet.ScanRows]uint32

// constantColumn returns a batch of a Parquet column in which all rows have the value v, given in binary form.
func constantColumn(s *parquet.Schema, v string) *parquet.Values {
	c := &parquet.Values{At: firstEntry[:]}
	n, _ := whole(v)
	x, _ := double(v)
	if s.Meaning == parquet.Decimal {
		n = unscaled.Int([]byte(v)).Int64()
		v = twosComplement(unscaled.Int([]byte(v)), s.Length)
	}
	switch s.Physical {
	case parquet.Bool:
		c.Bools = []bool{v != "\x00"}
	case parquet.Int32:
		c.Int32s = []int32{int32(n)}
	case parquet.Int64:
		c.Int64s = []int64{n}
	case parquet.Float:
		c.Floats = []float32{float32(x)}
	case parquet.Double:
		c.Doubles = []float64{x}
	default:
		c.Texts = []string{v}
	}
	return c
}
