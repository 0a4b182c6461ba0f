package packed

import (
	"errors"
	"slices"
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
)

// encoding is how the values of a column are written.
type encoding uint8

const (
	asMsgpack encoding = iota
	asNumber
	asBool
	asString
)

// column is one leaf of all records of a batch. Its methods take the address of the first record, and one word of
// scratch memory for each record.
type column struct {
	Number
	encoding encoding
	stride   uintptr
	codec    *codec.Type
	shared   bool // see sharesStrings
}

func newColumn(leaf codec.Leaf, stride uintptr, shared bool) column {
	c := column{Number: Number{Offset: leaf.Offset, Size: leaf.Type.Layout().Size}, stride: stride, codec: leaf.Type, shared: shared}
	switch leaf.Type.Schema().Kind {
	case codec.KindInt8, codec.KindInt16, codec.KindInt32, codec.KindInt64:
		c.encoding = asNumber
		c.Signed = true
	case codec.KindUint8, codec.KindUint16, codec.KindUint32, codec.KindUint64, codec.KindFloat32, codec.KindFloat64:
		c.encoding = asNumber
	case codec.KindBool:
		c.encoding = asBool
	case codec.KindString:
		c.encoding = asString
	}
	return c
}

func (c *column) at(records unsafe.Pointer, i int) unsafe.Pointer {
	return unsafe.Add(records, uintptr(i)*c.stride+c.Offset)
}

// numbers returns the values in place if they have 64 bits, and otherwise widens them into words.
func (c *column) numbers(records unsafe.Pointer, words []uint64) vector {
	if c.Size == 8 {
		return vector{first: c.at(records, 0), stride: c.stride, len: len(words)}
	}
	c.Load(words, records, c.stride)
	return vectorOf(words)
}

func (c *column) append(dst []byte, records unsafe.Pointer, words []uint64) []byte {
	switch c.encoding {
	case asMsgpack:
		for i := range words {
			dst = c.codec.Append(dst, c.at(records, i))
		}
	case asString:
		for i := range words {
			words[i] = uint64(len(*(*string)(c.at(records, i))))
		}
		dst = appendNumbers(dst, vectorOf(words))
		for i := range words {
			dst = append(dst, *(*string)(c.at(records, i))...)
		}
	default:
		dst = appendNumbers(dst, c.numbers(records, words))
	}
	return dst
}

func (c *column) read(src []byte, records unsafe.Pointer, words []uint64) (rest []byte, err error) {
	if c.encoding == asMsgpack {
		for i := range words {
			if src, err = c.codec.Decode(src, c.at(records, i)); err != nil {
				return nil, err
			}
		}
		return src, nil
	}
	if c.encoding == asNumber && c.Size == 8 {
		return readNumbers(src, c.numbers(records, words))
	}
	src, err = readNumbers(src, vectorOf(words))
	switch {
	case err != nil:
		return nil, err
	case c.encoding == asString:
		return c.readStrings(src, records, words)
	case c.encoding == asBool && slices.Max(words) > 1:
		return nil, errors.New("a boolean is neither 0 nor 1")
	}
	c.Store(words, records, c.stride)
	return src, nil
}

func (c *column) readStrings(src []byte, records unsafe.Pointer, lengths []uint64) (rest []byte, err error) {
	rest = src
	for _, n := range lengths {
		if n > uint64(len(rest)) {
			return nil, errTruncated
		}
		rest = rest[n:]
	}
	if !c.shared {
		for i, n := range lengths {
			*(*string)(c.at(records, i)) = string(src[:n])
			src = src[n:]
		}
		return rest, nil
	}
	all := string(src[:len(src)-len(rest)])
	for i, n := range lengths {
		*(*string)(c.at(records, i)) = all[:n]
		all = all[n:]
	}
	return rest, nil
}

// hash sets words to the hashes that the column's values have as integer or string keys. It reports false for a column
// of msgpack values.
func (c *column) hash(records unsafe.Pointer, words []uint64) bool {
	switch c.encoding {
	case asMsgpack:
		return false
	case asString:
		for i := range words {
			words[i] = xxh3.HashString(*(*string)(c.at(records, i)))
		}
	default:
		keys := c.numbers(records, words)
		for i := range words {
			words[i] = uint64(keyhash.OfWord(*keys.at(i)))
		}
	}
	return true
}
