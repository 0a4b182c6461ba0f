package avrorow

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"unicode/utf8"
	"unsafe"

	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// The limits of one record. Values of the type null take no bytes, so the size of the input does not bound the output.
const (
	maxDepth = 100
	maxItems = 1 << 24
	maxJSON  = 256 << 20
)

var errTruncated = errors.New("the Avro record is truncated, or was written with another schema")

// reader reads the binary encoding. After the first error it returns zero values.
type reader struct {
	data     []byte
	err      error
	depth    int
	resolved map[*node]*resolution // of the nested records
	items    int64                 // the fields, elements and entries of the current record
	one      table.Vector          // has room for one value of any type
}

func newReader() reader { return reader{one: jsonrow.Scalar()} }

func (r *reader) reset(data []byte) {
	r.data = data
	r.err = nil
	r.depth = 0
	r.items = 0
}

func (r *reader) fail(err error) {
	if r.err == nil && err != nil {
		r.err = err
		r.data = nil
	}
}

func (r *reader) long() int64 {
	v, n := binary.Varint(r.data)
	if n <= 0 {
		r.fail(errTruncated)
		return 0
	}
	r.data = r.data[n:]
	return v
}

// zeros stands in for a value of a fixed size after an error.
var zeros [16]byte

func (r *reader) take(n int64) (b []byte) {
	if n < 0 || n > int64(len(r.data)) {
		r.fail(errTruncated)
		return zeros[:]
	}
	b, r.data = r.data[:n], r.data[n:]
	return b
}

var nullNode = &node{}

// branch returns the type of the next value, which for a union is one of its branches.
func (r *reader) branch(n *node) *node {
	if n.wire != union {
		return n
	}
	i := r.long()
	if uint64(i) >= uint64(len(n.children)) {
		r.fail(fmt.Errorf("a union has no branch %d", i))
		return nullNode
	}
	return n.children[i]
}

func (r *reader) bytes(n *node) []byte {
	if n.wire == fixed {
		return r.take(int64(n.size))
	}
	return r.take(r.long())
}

// primitive reads a value that is neither null nor composite, as the type n.typ. Strings share the memory of the input.
func (r *reader) primitive(n *node, v *table.Vector, row int) {
	switch n.wire {
	case boolean:
		v.Bools[row] = r.take(1)[0] != 0
	case long:
		v.Integers[row] = r.integer(n)
	case float:
		v.Floats[row] = float64(math.Float32frombits(binary.LittleEndian.Uint32(r.take(4))))
	case double:
		v.Floats[row] = math.Float64frombits(binary.LittleEndian.Uint64(r.take(8)))
	case enum:
		if i := r.long(); uint64(i) < uint64(len(n.names)) {
			v.Texts[row] = n.names[i]
		} else {
			r.fail(fmt.Errorf("an enum has no symbol %d", i))
		}
	default:
		r.fail(setBytes(n, v, row, r.bytes(n)))
	}
}

func (r *reader) integer(n *node) int64 {
	x := r.long()
	switch k := n.typ.Kind; {
	case (k == table.Int32 || k == table.Date) && x != int64(int32(x)), n.perSecond == 1e3 && x*1000/1000 != x:
		r.fail(fmt.Errorf("%d is out of range for type %s", x, n.typ))
	case n.perSecond == 1e3:
		return x * 1000
	case n.perSecond == 1e9:
		return (x - (x%1000+1000)%1000) / 1000
	}
	return x
}

func setBytes(n *node, v *table.Vector, row int, b []byte) error {
	text := unsafe.String(unsafe.SliceData(b), len(b))
	switch k := n.typ.Kind; {
	case n.decimal && len(b) > unscaled.Max:
		return fmt.Errorf("a decimal has %d bytes", len(b))
	case k == table.Decimal && len(b) > 0 && len(b) <= 8:
		x := int64(int8(b[0]))
		for _, c := range b[1:] {
			x = x<<8 | int64(c)
		}
		v.Numbers[row] = table.Number{High: x >> 63, Low: uint64(x), Scale: int32(n.scale)}
	case n.decimal:
		return v.SetText(n.typ, row, unscaled.Text(b, n.scale))
	case k == table.UUID && n.wire == sized, k == table.JSON:
		return v.SetText(n.typ, row, text)
	case k == table.Interval:
		order := binary.LittleEndian
		v.Intervals[row] = table.Span{Months: int32(order.Uint32(b)), Days: int32(order.Uint32(b[4:])), Micros: 1000 * int64(order.Uint32(b[8:]))}
	case k == table.Text && !utf8.Valid(b):
		return errors.New("a string is not valid UTF-8")
	default:
		v.Texts[row] = text
	}
	return nil
}

// members yields the name and the type of each field of a record, element of an array or entry of a map. The caller
// must read each value.
func (r *reader) members(n *node, yield func(name string, value *node)) {
	r.depth++
	if r.depth > maxDepth {
		r.fail(fmt.Errorf("the Avro record is nested more than %d levels deep", maxDepth))
	}
	defer func() { r.depth-- }()
	if n.wire == record {
		for i := 0; i < len(n.children) && r.count(); i++ {
			yield(n.names[i], n.children[i])
		}
		return
	}
	for count := r.long(); count != 0; count = r.long() {
		if count < 0 {
			count = -count
			r.long() // the size of the block
		}
		for ; count > 0 && r.count(); count-- {
			r.one.Texts[0] = ""
			if n.wire == mapping {
				r.primitive(&mapKey, &r.one, 0)
			}
			yield(r.one.Texts[0], n.children[0])
		}
	}
}

var mapKey = primitives["string"]

// count counts one member, and reports whether reading may continue.
func (r *reader) count() bool {
	r.items++
	if r.items > maxItems {
		r.fail(fmt.Errorf("the Avro record has more than %d values", maxItems))
	}
	return r.err == nil
}

func (r *reader) skip(n *node) {
	switch n = r.branch(n); n.wire {
	case null:
	case long, enum:
		r.long()
	case sized, fixed:
		r.bytes(n)
	case record, array, mapping:
		r.members(n, func(_ string, value *node) { r.skip(value) })
	default:
		r.primitive(n, &r.one, 0)
	}
}

// appendJSON reads a value, and appends it in the form of [table.Vector.AppendJSON].
func (r *reader) appendJSON(b []byte, n *node) []byte {
	tagged := n.tagged
	switch n = r.branch(n); {
	case n.wire == null:
		return append(b, "null"...)
	case n.wire == record && tagged:
		return append(r.appendJSON(append(jsonrow.AppendString(append(b, '{'), n.name), ':'), n), '}')
	case n.wire < record:
		r.primitive(n, &r.one, 0)
		b, _ = r.one.AppendJSON(b, n.typ, 0) // Only arrays and JSON can fail.
		return b
	}
	brackets := "{}"
	field := 0
	keys := n.keys
	defaults := ""
	if changed := r.resolved[n]; changed != nil {
		keys = changed.keys
		defaults = changed.defaults
	}
	if n.wire == array {
		brackets = "[]"
	}
	b = append(b, brackets[0])
	start := len(b)
	r.members(n, func(name string, value *node) {
		if len(b) > start {
			b = append(b, ',')
		}
		switch n.wire {
		case record:
			b = append(b, keys[field]...)
			field++
		case mapping:
			b = append(jsonrow.AppendString(b, name), ':')
		default: // The elements of an array have no names.
		}
		if b = r.appendJSON(b, value); len(b) > maxJSON {
			r.fail(fmt.Errorf("a value has more than %d MiB", maxJSON>>20))
		}
	})
	return append(append(b, defaults...), brackets[1])
}
