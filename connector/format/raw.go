package format

import (
	"context"
	"errors"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/weirflow/weir/table"
)

// rawCodec stores one column as the whole key or value, as Flink's raw format does.
type rawCodec struct {
	option       string // that selects the format
	littleEndian bool
}

// errNoBytes is the result of encoding NULL, which a message represents by having no key or no value.
var errNoBytes = errors.New("the value is NULL")

// rawSizes has the types that the format supports, with their size in bytes, or 0 if that varies.
var rawSizes = map[table.Kind]int{table.Text: 0, table.Bytes: 0, table.JSON: 0,
	table.Bool: 1, table.Int16: 2, table.Int32: 4, table.Int64: 8, table.Float32: 4, table.Float64: 8}

func openRaw(o *options) codec {
	o.oneOf("charset", "UTF-8")
	return &rawCodec{o.formatOption(), o.oneOf("endianness", "big-endian", "little-endian") == "little-endian"}
}

func (c *rawCodec) check(all []table.Column) (k table.Kind, size int, err error) {
	if len(all) != 1 {
		return 0, 0, invalid(c.option, "is raw, which requires exactly one column, but applies to %d: %q", len(all), names(all))
	}
	size, ok := rawSizes[all[0].Type.Kind]
	if !ok {
		return 0, 0, invalid(c.option, "is raw, which does not support the type %s: declare %q as text", all[0].Type, all[0].Name)
	}
	return all[0].Type.Kind, size, nil
}

// shift returns the position of a number's i-th byte, in bits.
func (c *rawCodec) shift(i, size int) int {
	if c.littleEndian {
		return 8 * i
	}
	return 8 * (size - 1 - i)
}

func (c *rawCodec) decoder(_ context.Context, all, _ []table.Column) (decodeFunc, error) {
	k, size, err := c.check(all)
	return func(data []byte, into []table.Vector, row int) error {
		switch {
		case len(into) == 0:
			return nil
		case size > 0 && len(data) != size:
			return fmt.Errorf("it has %d bytes, but a raw %s has %d; if it consists of digits, use the format csv", len(data), k, size)
		case size == 0 && k != table.Bytes && !utf8.Valid(data):
			return fmt.Errorf("it is not valid UTF-8; declare %q as bytea", all[0].Name)
		}
		v, bits := &into[0], uint64(0)
		for i := range size {
			bits |= uint64(data[i]) << c.shift(i, size)
		}
		v.Nulls[row] = false
		switch k {
		case table.JSON:
			return v.SetText(all[0].Type, row, asString(data))
		case table.Text, table.Bytes:
			v.Texts[row] = asString(data)
		case table.Bool:
			v.Bools[row] = bits != 0
		case table.Float32:
			v.Floats[row] = float64(math.Float32frombits(uint32(bits)))
		case table.Float64:
			v.Floats[row] = math.Float64frombits(bits)
		default:
			v.Integers[row] = int64(bits) << (64 - 8*size) >> (64 - 8*size)
		}
		return nil
	}, err
}

func (c *rawCodec) encoder(all []table.Column) (encodeFunc, error) {
	k, size, err := c.check(all)
	return func(b []byte, from []table.Vector, row int) ([]byte, error) {
		var bits uint64
		switch v := &from[0]; {
		case v.Null(row):
			return nil, errNoBytes
		case size == 0:
			return append(b, v.Texts[row]...), nil
		case k == table.Float32:
			bits = uint64(math.Float32bits(float32(v.Floats[row])))
		case k == table.Float64:
			bits = math.Float64bits(v.Floats[row])
		case k != table.Bool:
			bits = uint64(v.Integers[row])
		case v.Bools[row]:
			bits = 1
		}
		for i := range size {
			b = append(b, byte(bits>>c.shift(i, size)))
		}
		return b, nil
	}, err
}
