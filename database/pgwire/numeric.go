package pgwire

import (
	"math/bits"
	"strconv"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/table"
)

// The binary format of numeric has four 16-bit fields: the number of digits, the weight of the first, the sign and the
// scale. The digits follow, in base 10,000. The value of a digit with weight w is multiplied by 10,000^w.
const (
	numericHeader   = 8
	numericBase     = 10_000
	numericNegative = 0x4000
	numericSpecial  = 0xC000 // NaN and the infinities
)

// appendUnits appends the decimal digits of the number's unscaled magnitude.
func appendUnits(b []byte, n table.Number) []byte {
	high, low := uint64(n.High), n.Low
	if n.High < 0 {
		var borrow uint64
		low, borrow = bits.Sub64(0, low, 0)
		high, _ = bits.Sub64(0, high, borrow)
	}
	if high == 0 {
		return strconv.AppendUint(b, low, 10)
	}
	const split = 1e19 // exceeds high, which is at most 2⁶³
	upper, lower := bits.Div64(high, low, split)
	b = strconv.AppendUint(b, upper, 10)
	for unit := uint64(split / 10); unit > 0; unit /= 10 {
		b = append(b, '0'+byte(lower/unit%10))
	}
	return b
}

func appendNumeric(b []byte, n table.Number) []byte {
	var buffer [40]byte
	digits := appendUnits(buffer[:0], n)
	if n.High < 0 {
		b = append(b, '-')
	}
	whole := len(digits) - int(n.Scale)
	switch {
	case n.Scale <= 0:
		return append(b, digits...)
	case whole > 0:
		return append(append(append(b, digits[:whole]...), '.'), digits[whole:]...)
	}
	b = append(b, "0."...)
	for range -whole {
		b = append(b, '0')
	}
	return append(b, digits...)
}

func appendBinaryNumeric(b []byte, n table.Number) []byte {
	scale := max(0, int(n.Scale))
	if n.Sign() == 0 {
		return be.AppendUint16(append(b, 0, 0, 0, 0, 0, 0), uint16(scale))
	}
	// Zeros are added on both sides, so that the decimal point lies between two groups of four digits.
	buffer := [48]byte{'0', '0', '0'}
	fraction := (scale + 3) / 4
	digits := append(appendUnits(buffer[:3], n), "000"[:4*fraction-scale]...)
	digits = digits[len(digits)%4:]
	weight := len(digits)/4 - fraction - 1
	for string(digits[len(digits)-4:]) == "0000" {
		digits = digits[:len(digits)-4]
	}
	b = be.AppendUint16(b, uint16(len(digits)/4))
	b = be.AppendUint16(b, uint16(weight))
	b = be.AppendUint16(b, numericNegative*uint16(boolByte(n.High < 0)))
	b = be.AppendUint16(b, uint16(scale))
	for ; len(digits) > 0; digits = digits[4:] {
		var group uint16
		for _, d := range digits[:4] {
			group = 10*group + uint16(d-'0')
		}
		b = be.AppendUint16(b, group)
	}
	return b
}

// numericText converts the binary format to text.
func numericText(s string) (string, error) {
	if len(s) < numericHeader || len(s) != numericHeader+2*int(uint16At(s)) {
		return "", errBinaryFormat
	}
	weight := int(int16(uint16At(s[2:])))
	sign := uint16At(s[4:])
	scale := int(uint16At(s[6:]))
	digits := s[numericHeader:]
	const maxWeight, maxScale = 250, 1000 // Larger ones cannot fit, and would make eight bytes a long text.
	switch {
	case sign >= numericSpecial:
		return "", database.Errorf("0A000", "NaN and infinity are not supported for type numeric").WithHint("use double precision")
	case sign != 0 && sign != numericNegative:
		return "", errBinaryFormat
	case weight > maxWeight || scale > maxScale:
		return "", database.Errorf("22003", "a numeric value can have at most %d digits", table.MaxDigits)
	}
	b := make([]byte, 0, 64)
	if sign == numericNegative {
		b = append(b, '-')
	}
	point := 0
	for w := max(weight, 0); 4*w > -scale-4; w-- {
		var group uint16
		if i := 2 * (weight - w); i >= 0 && i < len(digits) {
			group = uint16At(digits[i:])
		}
		if group >= numericBase {
			return "", errBinaryFormat
		}
		b = appendTwo(appendTwo(b, uint64(group/100)), uint64(group%100))
		if w == 0 {
			b = append(b, '.')
			point = len(b)
		}
	}
	if scale == 0 {
		point--
	}
	return string(b[:point+scale]), nil
}
