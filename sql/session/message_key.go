package session

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/sql/session/rowjson"
	"github.com/weirflow/weir/table"
)

// keyEncoder returns the message key of a row. The chunk has only the columns of the primary key.
type keyEncoder func(key *table.Chunk, row int) ([]byte, error)

// newKeyEncoder returns the encoder that the option key.format selects for a primary key.
func newKeyEncoder(format string, key []table.Column) (keyEncoder, error) {
	invalid := func(reason string, args ...any) (keyEncoder, error) {
		return nil, &connector.OptionError{Option: "key.format", Reason: fmt.Sprintf(reason, args...)}
	}
	switch {
	case format == "" || format == "json":
		objects := rowjson.NewForKeys(key)
		return func(c *table.Chunk, row int) ([]byte, error) { return objects.Append(nil, c, row) }, nil
	case format != "raw":
		return invalid("is %q, but keys can be written only as json or raw", format)
	case len(key) != 1:
		return invalid("is raw, which requires a primary key of one column, but the key has %d", len(key))
	}
	encode := rawEncoder(key[0].Type.Kind)
	if encode == nil {
		return invalid("is raw, which does not support the type %s: declare the key %q as text", key[0].Type, key[0].Name)
	}
	return func(c *table.Chunk, row int) ([]byte, error) {
		if c.Columns[0].Null(row) {
			return nil, fmt.Errorf("the key %q is NULL, which the key format raw cannot represent: filter out such rows", key[0].Name)
		}
		return encode(&c.Columns[0], row), nil
	}, nil
}

// rawEncoder returns the encoding of Flink's raw format, in which numbers are big-endian, or nil if it lacks the type.
func rawEncoder(k table.Kind) func(v *table.Vector, row int) []byte {
	order := binary.BigEndian
	switch k {
	case table.Text, table.Bytes:
		return func(v *table.Vector, row int) []byte { return append([]byte{}, v.Texts[row]...) } // nil would be no key.
	case table.Bool:
		return func(v *table.Vector, row int) []byte {
			if v.Bools[row] {
				return []byte{1}
			}
			return []byte{0}
		}
	case table.Int16:
		return func(v *table.Vector, row int) []byte { return order.AppendUint16(nil, uint16(v.Integers[row])) }
	case table.Int32:
		return func(v *table.Vector, row int) []byte { return order.AppendUint32(nil, uint32(v.Integers[row])) }
	case table.Int64:
		return func(v *table.Vector, row int) []byte { return order.AppendUint64(nil, uint64(v.Integers[row])) }
	case table.Float32:
		return func(v *table.Vector, row int) []byte {
			return order.AppendUint32(nil, math.Float32bits(float32(v.Floats[row])))
		}
	case table.Float64:
		return func(v *table.Vector, row int) []byte { return order.AppendUint64(nil, math.Float64bits(v.Floats[row])) }
	}
	return nil
}
