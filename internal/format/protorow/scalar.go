package protorow

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirflow/weir/table"
)

// occurrence is one value of a field on the wire.
type occurrence struct {
	bits uint64
	data []byte
	next int32 // the index of the field's next occurrence, or 0
}

// consume parses a value, and returns its length, which is negative after an error.
func (o *occurrence) consume(number protowire.Number, wire protowire.Type, data []byte) (n int) {
	switch wire {
	case protowire.VarintType:
		o.bits, n = protowire.ConsumeVarint(data)
	case protowire.BytesType:
		o.data, n = protowire.ConsumeBytes(data)
	case protowire.Fixed64Type:
		o.bits, n = protowire.ConsumeFixed64(data)
	case protowire.Fixed32Type:
		bits, size := protowire.ConsumeFixed32(data)
		o.bits = uint64(bits)
		n = size
	case protowire.StartGroupType:
		o.data, n = protowire.ConsumeGroup(number, data)
	default:
		return -1
	}
	return n
}

// append appends a value without its tag.
func (o *occurrence) append(b []byte, wire protowire.Type) []byte {
	switch wire {
	case protowire.VarintType:
		return protowire.AppendVarint(b, o.bits)
	case protowire.Fixed64Type:
		return protowire.AppendFixed64(b, o.bits)
	case protowire.Fixed32Type:
		return protowire.AppendFixed32(b, uint32(o.bits))
	}
	return protowire.AppendBytes(b, o.data)
}

// read converts an occurrence of a field that is not a message to the type f.item. A string shares its memory.
func (f *field) read(o *occurrence, v *table.Vector, row int) error {
	switch f.kind {
	case protoreflect.BoolKind:
		v.Bools[row] = o.bits != 0
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		v.Integers[row] = int64(o.bits)
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		v.Integers[row] = int64(int32(o.bits))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		v.Integers[row] = int64(uint32(o.bits))
	case protoreflect.Sint32Kind:
		v.Integers[row] = protowire.DecodeZigZag(o.bits & math.MaxUint32)
	case protoreflect.Sint64Kind:
		v.Integers[row] = protowire.DecodeZigZag(o.bits)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		v.Numbers[row] = table.Number{Low: o.bits}
	case protoreflect.FloatKind:
		v.Floats[row] = float64(math.Float32frombits(uint32(o.bits)))
	case protoreflect.DoubleKind:
		v.Floats[row] = math.Float64frombits(o.bits)
	case protoreflect.EnumKind:
		if symbol := f.Enum().Values().ByNumber(protoreflect.EnumNumber(o.bits)); symbol != nil {
			v.Texts[row] = string(symbol.Name())
		} else {
			v.Texts[row] = strconv.Itoa(int(int32(o.bits)))
		}
	default:
		if f.kind == protoreflect.StringKind && !utf8.Valid(o.data) {
			return errors.New("a string is not valid UTF-8")
		}
		v.Texts[row] = unsafe.String(unsafe.SliceData(o.data), len(o.data))
	}
	return nil
}

// write is the inverse of read.
func (f *field) write(v *table.Vector, row int) (o occurrence, err error) {
	switch f.kind {
	case protoreflect.BoolKind:
		o.bits = protowire.EncodeBool(v.Bools[row])
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		if o.bits = uint64(v.Integers[row]); o.bits > math.MaxUint32 {
			err = fmt.Errorf("%d is out of range for type %s", v.Integers[row], f.kind)
		}
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		o.bits = v.Numbers[row].Low
		if v.Numbers[row].High != 0 {
			err = fmt.Errorf("%s is out of range for type %s", v.Numbers[row], f.kind)
		}
	case protoreflect.FloatKind:
		o.bits = uint64(math.Float32bits(float32(v.Floats[row])))
	case protoreflect.DoubleKind:
		o.bits = math.Float64bits(v.Floats[row])
	case protoreflect.EnumKind:
		if symbol := f.Enum().Values().ByName(protoreflect.Name(v.Texts[row])); symbol != nil {
			o.bits = uint64(symbol.Number())
		} else if number, invalid := strconv.ParseInt(v.Texts[row], 10, 32); invalid == nil {
			o.bits = uint64(number)
		} else {
			err = fmt.Errorf("%.40q is not a value of the enum %s", v.Texts[row], f.Enum().Name())
		}
	case protoreflect.StringKind, protoreflect.BytesKind:
		o.data = unsafe.Slice(unsafe.StringData(v.Texts[row]), len(v.Texts[row]))
	default:
		o.bits = signedBits(f.kind, v.Integers[row])
	}
	return o, err
}

func signedBits(k protoreflect.Kind, x int64) uint64 {
	if k == protoreflect.Sint32Kind || k == protoreflect.Sint64Kind {
		return protowire.EncodeZigZag(x)
	}
	return uint64(x)
}
