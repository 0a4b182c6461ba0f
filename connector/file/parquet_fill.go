package file

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/internal/format/parquet"
)

// fillerOf chooses by the types of the field and the column. It is nil where the
// field cannot hold the column's values.
func fillerOf(f *field, s *parquet.Schema, tell misfit) filler {
	switch {
	case s.Meaning == parquet.Decimal:
		return decimalFiller(f, s, tell)
	case f.typ == timeType:
		return timeFiller(f, s, tell)
	case f.typ == bytesType:
		if s.Physical == parquet.Bytes || s.Physical == parquet.Fixed {
			return textFiller
		}
		return nil
	case isUUID(f.typ):
		if s.Physical == parquet.Fixed && s.Length == 16 {
			return each(f, tell, textsOfPage, func(v string) ([16]byte, bool) { return [16]byte([]byte(v)), true })
		}
		return nil
	case s.Meaning == parquet.TimeOfDay || s.Meaning == parquet.Span:
		return clockFiller(f, s, tell)
	case s.Meaning == parquet.Date || s.Meaning == parquet.Timestamp || s.Physical == parquet.Int96:
		if f.typ == ticksType {
			return ticksFiller(f, s, tell)
		}
		return nil
	case s.Meaning == parquet.Half && s.Physical == parquet.Fixed && s.Length == 2:
		switch f.typ.Kind() {
		case reflect.Float32:
			return each(f, tell, textsOfPage, func(v string) (float32, bool) { return half(v), true })
		case reflect.Float64:
			return each(f, tell, textsOfPage, func(v string) (float64, bool) { return float64(half(v)), true })
		}
		return nil
	}
	switch kindOf(f.typ) {
	case reflect.String:
		switch {
		case s.Meaning == parquet.UUID && s.Physical == parquet.Fixed && s.Length == 16:
			return each(f, tell, textsOfPage, uuidText)
		case s.Physical == parquet.Bytes:
			return textFiller
		}
	case reflect.Bool:
		if s.Physical == parquet.Bool {
			return each(f, tell, func(v *parquet.Values) []bool { return v.Bools }, func(v bool) (bool, bool) { return v, true })
		}
	case reflect.Int64:
		return numbers[int64](f, s, tell, 64, true)
	case reflect.Int32:
		return numbers[int32](f, s, tell, 32, true)
	case reflect.Int16:
		return numbers[int16](f, s, tell, 16, true)
	case reflect.Int8:
		return numbers[int8](f, s, tell, 8, true)
	case reflect.Uint64:
		return numbers[uint64](f, s, tell, 64, false)
	case reflect.Uint32:
		return numbers[uint32](f, s, tell, 32, false)
	case reflect.Uint16:
		return numbers[uint16](f, s, tell, 16, false)
	case reflect.Uint8:
		return numbers[uint8](f, s, tell, 8, false)
	case reflect.Float64:
		switch {
		case s.Physical == parquet.Double:
			return copied[float64, float64](f, doubles)
		case s.Physical == parquet.Float:
			return copied[float32, float64](f, floats)
		// pandas writes a column of whole numbers as integers, and as floats where one is missing.
		case s.Physical == parquet.Int64 && s.Meaning == parquet.Unsigned:
			return each(f, tell, uint64s, func(v uint64) (float64, bool) { return float64(v), exact(v) })
		case s.Physical == parquet.Int64:
			return each(f, tell, int64s, func(v int64) (float64, bool) { return float64(v), exact(magnitude(v)) })
		}
		return numbers[float64](f, s, tell, 53, true)
	case reflect.Float32:
		if s.Physical == parquet.Float {
			return copied[float32, float32](f, floats)
		}
		return numbers[float32](f, s, tell, 24, true)
	}
	return nil
}

func int32s(v *parquet.Values) []int32       { return v.Int32s }
func int64s(v *parquet.Values) []int64       { return v.Int64s }
func floats(v *parquet.Values) []float32     { return v.Floats }
func doubles(v *parquet.Values) []float64    { return v.Doubles }
func textsOfPage(v *parquet.Values) []string { return v.Texts }

func uint64s(v *parquet.Values) []uint64 {
	return unsafe.Slice((*uint64)(unsafe.Pointer(unsafe.SliceData(v.Int64s))), len(v.Int64s))
}

func magnitude(v int64) uint64 {
	if v < 0 {
		return -uint64(v)
	}
	return uint64(v)
}

// exact reports whether a float64 has n, and none beside it.
func exact(n uint64) bool { return bits.Len64(n)-bits.TrailingZeros64(n) <= 53 }

type number interface {
	int8 | int16 | int32 | int64 | uint8 | uint16 | uint32 | uint64 | float32 | float64
}

// numbers copies integers to a type that holds all of up to so many bits.
func numbers[To number](f *field, s *parquet.Schema, tell misfit, most int, signed bool) filler {
	width := 64
	unsigned := s.Meaning == parquet.Unsigned
	switch {
	case s.Physical == parquet.Int32:
		width = 32
	case s.Physical != parquet.Int64:
		return nil
	}
	if s.Bits > 0 {
		width = s.Bits
	}
	if width > most || unsigned && signed && width == most || !unsigned && !signed {
		return nil
	}
	switch {
	case s.Physical == parquet.Int64:
		return copied[int64, To](f, int64s) // with all bits, as the field has as many
	case unsigned:
		return each(f, tell, int32s, func(v int32) (To, bool) { return To(uint32(v)), true })
	}
	return copied[int32, To](f, int32s)
}

// copied copies numbers. A null is 0 already.
func copied[From, To number](f *field, values func(*parquet.Values) []From) filler {
	if f.pointer {
		return each(f, nil, values, func(v From) (To, bool) { return To(v), true })
	}
	return func(v *parquet.Values, n int, p unsafe.Pointer, stride uintptr) {
		from := values(v)
		p = unsafe.Add(p, f.offset)
		if v.At == nil {
			for i, x := range from[:n] {
				*(*To)(unsafe.Add(p, uintptr(i)*stride)) = To(x)
			}
			return
		}
		for i, at := range v.At[:n] {
			*(*To)(unsafe.Add(p, uintptr(i)*stride)) = To(from[at])
		}
	}
}

// each makes a filler of a conversion, which is false for a value that the field cannot hold. Nulls leave
// the field as it is: zero.
func each[From, To any](f *field, tell misfit, values func(*parquet.Values) []From, convert func(From) (To, bool)) filler {
	return func(v *parquet.Values, n int, p unsafe.Pointer, stride uintptr) {
		from := values(v)
		var own []To // of pointers: some values share their memory
		for i := range n {
			if v.Nulls != nil && v.Nulls[i] {
				continue
			}
			at := i
			if v.At != nil {
				at = int(v.At[i])
			}
			x, field, fits := from[at], f.at(p, i, stride), false
			if f.pointer {
				if len(own) == 0 {
					own = make([]To, min(n-i, max(1, pieceBytes/int(unsafe.Sizeof(*new(To))))))
				}
				to := &own[0]
				own = own[1:]
				*to, fits = convert(x)
				*(**To)(field) = to
			} else {
				*(*To)(field), fits = convert(x)
			}
			if !fits {
				tell(i, f, x)
			}
		}
	}
}

func uuidText(v string) (string, bool) {
	return fmt.Sprintf("%x-%x-%x-%x-%x", v[:4], v[4:6], v[6:8], v[8:10], v[10:]), true
}

// half reads a float of 16 bits: one for the sign, 5 for the power of two, 10 behind the point (IEEE 754, binary16).
func half(v string) float32 {
	b := uint32(binary.LittleEndian.Uint16([]byte(v)))
	sign, power, rest := b>>15<<31, b>>10&31, b&1023
	switch power {
	case 0:
		x := math.Ldexp(float64(rest), -24)
		return math.Float32frombits(math.Float32bits(float32(x)) | sign)
	case 31:
		power = 255 - 112
	}
	return math.Float32frombits(sign | (power+112)<<23 | rest<<13)
}
