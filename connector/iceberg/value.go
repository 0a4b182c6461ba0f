package iceberg

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/parquet"
)

// Values are texts of their binary form (Appendix D of the specification): numbers and times are little
// endian, and texts are themselves. nil is no value.

var timeType = reflect.TypeFor[time.Time]()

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

// appendTo appends the value of a record's field. It reports false where there is none.
func (f *rowField) appendTo(b []byte, row unsafe.Pointer) ([]byte, bool) {
	if f.typ == nil {
		return appendValue(b, f.kind, &(*(*connector.Row)(row))[f.column])
	}
	p := unsafe.Add(row, f.offset)
	if f.pointer {
		if p = *(*unsafe.Pointer)(p); p == nil {
			return b, false
		}
	}
	if f.typ == timeType {
		return binary.LittleEndian.AppendUint64(b, uint64((*time.Time)(p).UnixMicro())), true
	}
	switch f.typ.Kind() {
	case reflect.Bool:
		if *(*bool)(p) {
			return append(b, 1), true
		}
		return append(b, 0), true
	case reflect.Int16:
		return binary.LittleEndian.AppendUint32(b, uint32(*(*int16)(p))), true
	case reflect.Int32:
		return binary.LittleEndian.AppendUint32(b, uint32(*(*int32)(p))), true
	case reflect.Int, reflect.Int64:
		return binary.LittleEndian.AppendUint64(b, uint64(*(*int64)(p))), true
	case reflect.Array: // a UUID
		return append(b, unsafe.Slice((*byte)(p), f.typ.Len())...), true
	}
	return append(b, *(*string)(p)...), true // also of bytes, which begin as a string does
}

// fromAvro is a value of a partition as a manifest has it, for a column of the type.
func fromAvro(typ string, v any) *string {
	var s string
	switch v := v.(type) {
	case time.Time:
		if s = littleLong(v.UnixMicro()); typ == "date" {
			s = littleInt(int32(v.Unix() / 86400))
		}
	case nil:
		return nil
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
	case *big.Rat: // the sign and the digits tell it from others, which is all that is asked of decimals
		s = v.RatString()
	default:
		return nil
	}
	return &s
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
		return [16]byte([]byte(*v))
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
	"uuid":        `{"type":"fixed","name":"uuid_fixed","size":16,"logicalType":"uuid"}`,
}

// textOf is a value for people and for package file, which reads it as it does the values of CSV.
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
	case "time":
		return time.UnixMicro(n).UTC().Format("15:04:05.000000")
	}
	var digits, scale int
	if n, _ := fmt.Sscanf(typ, "decimal(%d,%d)", &digits, &scale); n == 2 && v != "" { // units in two's complement, the highest byte first
		units := new(big.Int).SetBytes([]byte(v))
		if v[0] >= 0x80 {
			units.Sub(units, new(big.Int).Lsh(big.NewInt(1), uint(8*len(v))))
		}
		return new(big.Rat).SetFrac(units, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil)).FloatString(scale)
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
