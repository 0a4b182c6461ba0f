package file

import (
	"encoding/binary"
	"math/big"
	"reflect"
	"strconv"
	"strings"

	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/parquet"
)

// decimalFiller is for numbers that are stored without their point: as integers, or in bytes.
func decimalFiller(f *field, s *parquet.Schema, tell misfit) filler {
	scale := s.Scale
	switch {
	case scale < 0 || scale > maxScale:
		return nil
	case s.Physical == parquet.Int32:
		return decimals(f, tell, scale, int32s, func(v int32) (int64, *big.Int) { return int64(v), nil })
	case s.Physical == parquet.Int64:
		return decimals(f, tell, scale, int64s, func(v int64) (int64, *big.Int) { return v, nil })
	case s.Physical == parquet.Fixed || s.Physical == parquet.Bytes:
		return decimals(f, tell, scale, textsOfPage, unscaledBytes)
	}
	return nil
}

// maxScale is more than any database has.
const maxScale = 1000

// decimals reads numbers without their point: large ones come as a big one.
func decimals[From any](f *field, tell misfit, scale int, values func(*parquet.Values) []From, number func(From) (int64, *big.Int)) filler {
	text := func(v From) string {
		n, large := number(v)
		if large != nil {
			return pointed(large.String(), scale)
		}
		return pointed(strconv.FormatInt(n, 10), scale)
	}
	switch {
	case f.typ.Kind() == reflect.String:
		return each(f, tell, values, func(v From) (string, bool) { return text(v), true })
	case f.typ.Kind() == reflect.Float64:
		return each(f, tell, values, func(v From) (float64, bool) {
			// A division rounds once if both numbers are exact, and so gives the float that the text would.
			if n, large := number(v); large == nil && exact(magnitude(n)) && scale < len(tens) {
				return float64(n) / tens[scale], true
			}
			x, err := strconv.ParseFloat(text(v), 64)
			return x, err == nil
		})
	case kindOf(f.typ) == reflect.Int64 && f.typ != durationType && scale == 0:
		return each(f, tell, values, func(v From) (int64, bool) {
			n, large := number(v)
			return n, large == nil
		})
	}
	return nil
}

// tens are the powers of ten that a float64 has exactly.
var tens = [...]float64{1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22}

// unscaledBytes reads a number as LogicalTypes.md has it in "DECIMAL": two's complement, the highest byte first. It is large
// if an int64 can't hold it.
func unscaledBytes(v string) (int64, *big.Int) {
	fill := byte(0)
	if len(v) > 0 && v[0] >= 0x80 {
		fill = 0xff
	}
	for len(v) > 8 && v[0] == fill && (v[1]^fill) < 0x80 {
		v = v[1:]
	}
	if len(v) <= 8 {
		b := [8]byte{fill, fill, fill, fill, fill, fill, fill, fill}
		copy(b[8-len(v):], v)
		return int64(binary.BigEndian.Uint64(b[:])), nil
	}
	return 0, unscaled.Int([]byte(v))
}

// pointed puts the point into a number, such as "-12.50".
func pointed(digits string, scale int) string {
	if scale == 0 {
		return digits
	}
	sign := ""
	if digits[0] == '-' {
		sign, digits = "-", digits[1:]
	}
	if len(digits) <= scale {
		digits = strings.Repeat("0", scale+1-len(digits)) + digits
	}
	return sign + digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
}
