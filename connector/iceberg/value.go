package iceberg

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/parquet"
)

// Values are texts of their binary form (Appendix D of the specification): numbers and times are little
// endian, and texts are themselves. nil is no value.

func littleInt(n int32) string  { return string(binary.LittleEndian.AppendUint32(nil, uint32(n))) }
func littleLong(n int64) string { return string(binary.LittleEndian.AppendUint64(nil, uint64(n))) }

// whole reads an integer of 4 or 8 bytes: a column of ints may have become one of longs.
func whole(v string) (int64, bool) {
	switch len(v) {
	case 4:
		return int64(int32(binary.LittleEndian.Uint32([]byte(v)))), true
	case 8:
		return int64(binary.LittleEndian.Uint64([]byte(v))), true
	}
	return 0, false
}

func double(v string) (float64, bool) {
	switch len(v) {
	case 4:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32([]byte(v)))), true
	case 8:
		return math.Float64frombits(binary.LittleEndian.Uint64([]byte(v))), true
	}
	return 0, false
}

// valueIn is value i of a file's column.
func valueIn(v *parquet.Slices, i int) string {
	switch {
	case v.Bools != nil:
		if v.Bools[i] {
			return "\x01"
		}
		return "\x00"
	case v.Int32s != nil:
		return littleInt(v.Int32s[i])
	case v.Int64s != nil:
		return littleLong(v.Int64s[i])
	case v.Floats != nil:
		return littleInt(int32(math.Float32bits(v.Floats[i])))
	case v.Doubles != nil:
		return littleLong(int64(math.Float64bits(v.Doubles[i])))
	}
	return strings.Clone(v.Texts[i])
}

// fromAvro converts a partition value of a manifest to the binary form of its current type.
func fromAvro(typ string, v any) (*string, error) {
	var s string
	switch v := v.(type) {
	case nil:
		return nil, nil
	case time.Time:
		s = littleLong(v.UnixMicro())
		switch typ {
		case "date":
			s = littleInt(int32(v.Unix() / 86400))
		case "timestamp_ns", "timestamptz_ns":
			s = littleLong(v.UnixNano())
		}
	case bool:
		s = valueIn(&parquet.Slices{Bools: []bool{v}}, 0)
	case int32:
		s = littleInt(v)
	case int64:
		s = littleLong(v)
	case float32:
		s = littleInt(int32(math.Float32bits(v)))
	case float64:
		s = littleLong(int64(math.Float64bits(v)))
	case string:
		s = v
	case []byte:
		s = string(v)
	case [16]byte:
		s = string(v[:])
	case time.Duration:
		s = littleLong(v.Microseconds())
	case *big.Rat:
		s = decimalValue(typ, v)
	default:
		return nil, fmt.Errorf("%w: a partition value of type %s that is stored as %T", ErrUnsupported, typ, v)
	}
	s = promote(typ, s)
	return &s, nil
}

// promote converts a value that was stored with a narrower type, or a UUID that was stored as a string.
func promote(typ, v string) string {
	switch {
	case typ == "long" && len(v) == 4:
		n, _ := whole(v)
		return littleLong(n)
	case typ == "double" && len(v) == 4:
		x, _ := double(v)
		return littleLong(int64(math.Float64bits(x)))
	case typ == "uuid" && len(v) == 36:
		if b, err := hex.DecodeString(strings.ReplaceAll(v, "-", "")); err == nil {
			return string(b)
		}
	}
	return v
}

// decimalOf parses a decimal type.
func decimalOf(typ string) (digits, scale int, ok bool) {
	if !isDecimal(typ) {
		return 0, 0, false
	}
	n, _ := fmt.Sscanf(strings.ReplaceAll(typ, " ", ""), "decimal(%d,%d)", &digits, &scale)
	return digits, scale, n == 2 && 0 <= scale && scale <= 38 && 0 < digits && digits <= 38
}

// twosComplement encodes a number in size bytes, big-endian.
func twosComplement(n *big.Int, size int) string {
	modulus := new(big.Int).Lsh(big.NewInt(1), uint(8*size))
	return string(new(big.Int).Mod(n, modulus).FillBytes(make([]byte, size)))
}

// decimalNumber decodes a decimal, and decimalValue encodes it.
func decimalNumber(typ, v string) *big.Rat {
	_, scale, _ := decimalOf(typ)
	return new(big.Rat).SetFrac(unscaled.Int([]byte(v)), unscaled.PowerOfTen(min(max(scale, 0), 38)))
}

func decimalValue(typ string, number *big.Rat) string {
	_, scale, _ := decimalOf(typ)
	n := new(big.Int).Mul(number.Num(), unscaled.PowerOfTen(min(max(scale, 0), 38)))
	n.Quo(n, number.Denom())
	return twosComplement(n, n.BitLen()/8+1)
}

// toAvro is the way back, for the types that can be written.
func toAvro(typ string, v *string) any {
	if v == nil {
		return nil
	}
	switch typ {
	case "boolean":
		return *v != "\x00"
	case "int", "date":
		n, _ := whole(*v)
		return int32(n)
	case "long", "timestamp", "timestamptz", "time":
		n, _ := whole(*v)
		return n
	case "string":
		return *v
	case "uuid":
		var id [16]byte
		copy(id[:], *v)
		return id
	}
	return []byte(*v)
}

// avroTypes are those of partitions that can be written ("Avro" in the specification's Appendix A).
var avroTypes = map[string]string{
	"boolean": `"boolean"`, "int": `"int"`, "long": `"long"`, "string": `"string"`, "binary": `"bytes"`,
	"date":        `{"type":"int","logicalType":"date"}`,
	"time":        `{"type":"long","logicalType":"time-micros"}`,
	"timestamp":   `{"type":"long","logicalType":"timestamp-micros","adjust-to-utc":false}`,
	"timestamptz": `{"type":"long","logicalType":"timestamp-micros","adjust-to-utc":true}`,
}

// avroType returns the Avro type of a partition field whose values have the given type, or "" if it cannot be written.
// A void field can have any type, because its value is always null.
func avroType(f partition, typ string) string {
	fixed := func(size int, more string) string {
		return fmt.Sprintf(`{"type":"fixed","name":"fixed_%d","size":%d%s}`, f.ID, size, more)
	}
	if typ == "uuid" {
		return fixed(16, `,"logicalType":"uuid"`)
	}
	if known := avroTypes[typ]; known != "" || f.Transform != void {
		return known
	}
	if digits, scale, ok := decimalOf(typ); ok {
		return fixed(decimalSize(digits), fmt.Sprintf(`,"logicalType":"decimal","precision":%d,"scale":%d`, digits, scale))
	}
	if stored, ok := storageOf(typ); ok && stored.Physical == parquet.Fixed {
		return fixed(stored.Length, "")
	}
	if typ == "float" || typ == "double" {
		return strconv.Quote(typ)
	}
	return `"int"` // The source column was dropped, and its schema has expired.
}

// textOf formats a value for messages and for package file, which parses it like a value of a CSV file.
func textOf(typ, v string) string {
	n, _ := whole(v)
	switch typ {
	case "boolean":
		return strconv.FormatBool(v != "\x00")
	case "int", "long":
		return strconv.FormatInt(n, 10)
	case "float", "double":
		x, _ := double(v)
		return strconv.FormatFloat(x, 'g', -1, 64)
	case "date":
		return time.Unix(86400*n, 0).UTC().Format(time.DateOnly)
	case "timestamp", "timestamptz":
		return time.UnixMicro(n).UTC().Format("2006-01-02 15:04:05.000000")
	case "timestamp_ns", "timestamptz_ns":
		return time.Unix(0, n).UTC().Format("2006-01-02 15:04:05.000000")
	case "time":
		return time.UnixMicro(n).UTC().Format("15:04:05.000000")
	case "uuid":
		if s := hex.EncodeToString([]byte(v)); len(v) == 16 {
			return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
		}
	}
	if _, scale, ok := decimalOf(typ); ok && v != "" {
		return decimalNumber(typ, v).FloatString(scale)
	}
	return v
}

// compareValues is the order of values of a type.
func compareValues(typ string) func(a, b string) int {
	switch typ {
	case "string", "binary", "uuid", "boolean":
		return strings.Compare
	}
	return func(a, b string) int {
		n, _ := whole(a)
		m, _ := whole(b)
		return cmp.Compare(n, m)
	}
}
