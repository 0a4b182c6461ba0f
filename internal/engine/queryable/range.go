package queryable

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/api"
)

// Keys lie in the order of their hashes, and stored ones not in that of their type either: a range is found by a look at all keys.

// span is the keys from one on, up to before another, in the order of their type: numbers by size, texts by bytes, structs and arrays by
// their parts.
type span struct {
	k        *keyType
	order    func(a, b unsafe.Pointer) int
	from, to unsafe.Pointer // nil where it is open
	one      unsafe.Pointer
}

// newSpan reads the ends, of which nil is none.
func newSpan(k *keyType, from, to []byte) (*span, error) {
	if k.goType == nil {
		return nil, refuse(Invalid, "keys of type %s have a custom encoding, so their order is unknown: scan without a range", k.schema)
	}
	s := &span{k: k, order: orderOf(k.goType), one: reflect.New(k.goType).UnsafePointer()}
	for _, end := range []struct {
		stored []byte
		to     *unsafe.Pointer
	}{{from, &s.from}, {to, &s.to}} {
		if end.stored == nil {
			continue
		}
		*end.to = reflect.New(k.goType).UnsafePointer()
		if rest, err := k.codec.Decode(end.stored, *end.to); err != nil || len(rest) > 0 {
			return nil, refuse(Invalid, "a bound of the range is not a key of type %s", k.schema)
		}
	}
	return s, nil
}

// has reports whether an entry's key, with or without a part behind it, is in the span.
func (s *span) has(stored []byte) (bool, error) {
	if _, err := s.k.codec.Decode(stored, s.one); err != nil {
		return false, fmt.Errorf("reading a key of type %s: %w", s.k.schema, err)
	}
	return (s.from == nil || s.order(s.one, s.from) >= 0) && (s.to == nil || s.order(s.one, s.to) < 0), nil
}

func ordered[T cmp.Ordered](a, b unsafe.Pointer) int { return cmp.Compare(*(*T)(a), *(*T)(b)) }

var orders = map[reflect.Kind]func(a, b unsafe.Pointer) int{
	reflect.Int8: ordered[int8], reflect.Int16: ordered[int16], reflect.Int32: ordered[int32], reflect.Int64: ordered[int64],
	reflect.Uint8: ordered[uint8], reflect.Uint16: ordered[uint16], reflect.Uint32: ordered[uint32], reflect.Uint64: ordered[uint64],
	reflect.Float32: ordered[float32], reflect.Float64: ordered[float64],
	reflect.String: func(a, b unsafe.Pointer) int { return strings.Compare(*(*string)(a), *(*string)(b)) },
	reflect.Bool:   ordered[uint8],
}

// orderOf compares values of a type that typeOf has made.
func orderOf(t reflect.Type) func(a, b unsafe.Pointer) int {
	type part struct {
		at    uintptr
		order func(a, b unsafe.Pointer) int
	}
	var parts []part
	switch t.Kind() {
	case reflect.Struct:
		for f := range t.Fields() {
			parts = append(parts, part{f.Offset, orderOf(f.Type)})
		}
	case reflect.Array:
		of := orderOf(t.Elem())
		for i := range t.Len() {
			parts = append(parts, part{uintptr(i) * t.Elem().Size(), of})
		}
	default:
		return orders[t.Kind()]
	}
	return func(a, b unsafe.Pointer) int {
		for _, p := range parts {
			if c := p.order(unsafe.Add(a, p.at), unsafe.Add(b, p.at)); c != 0 {
				return c
			}
		}
		return 0
	}
}

// ends are those of a range as people type them, in the form in which keys are stored.
func (k *Known) ends(r api.KeyRange) (from, to []byte, err error) {
	if k.layout != nil && r != (api.KeyRange{}) {
		return nil, nil, errWholeKeys(k)
	}
	for _, end := range []struct {
		word string
		to   *[]byte
	}{{r.From, &from}, {r.To, &to}} {
		if end.word == "" {
			continue
		}
		if *end.to, err = k.key.encodeWord(end.word); err != nil {
			return nil, nil, api.Errorf(api.CodeInvalid, "state %s: a bound of the range: %v", k.id(), err)
		}
	}
	return from, to, nil
}
