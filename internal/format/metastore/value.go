package metastore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/thrift/lib/go/thrift"
)

// Struct is a Thrift struct, by field id. A value is a bool, int8, int16, int32, int64, float64, string, Struct, [List]
// or [Map].
type Struct map[int16]any

// List is a Thrift list or set.
type List struct {
	Of    thrift.TType
	Items []any
	isSet bool
}

// Map is a Thrift map. Items alternates between keys and values.
type Map struct {
	Key, Value thrift.TType
	Items      []any
}

// Field returns a field of a struct, or the zero value if it is absent or has another type.
func Field[T any](s Struct, id int16) T {
	v, _ := s[id].(T)
	return v
}

// Items returns the elements of a list that have the type T.
func Items[T any](s Struct, id int16) (all []T) {
	for _, item := range Field[List](s, id).Items {
		if v, ok := item.(T); ok {
			all = append(all, v)
		}
	}
	return all
}

// Properties returns a field of the type map<string,string>. The result is not nil.
func Properties(s Struct, id int16) map[string]string {
	all := map[string]string{}
	for pair := range slices.Chunk(Field[Map](s, id).Items, 2) {
		key, _ := pair[0].(string)
		all[key], _ = pair[1].(string)
	}
	return all
}

// ListOf returns a list of the given values.
func ListOf[T any](values ...T) List {
	var zero T
	l := List{Of: typeOf(zero)}
	for _, v := range values {
		l.Items = append(l.Items, v)
	}
	return l
}

// MapOf returns a value of the type map<string,string>.
func MapOf(properties map[string]string) Map {
	m := Map{Key: thrift.STRING, Value: thrift.STRING}
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		m.Items = append(m.Items, key, properties[key])
	}
	return m
}

// with returns a copy of s in which some fields are replaced.
func (s Struct) with(fields Struct) Struct {
	all := Struct{}
	maps.Copy(all, s)
	maps.Copy(all, fields)
	return all
}

func typeOf(v any) thrift.TType {
	switch v := v.(type) {
	case bool:
		return thrift.BOOL
	case int8:
		return thrift.BYTE
	case int16:
		return thrift.I16
	case int32:
		return thrift.I32
	case int64:
		return thrift.I64
	case float64:
		return thrift.DOUBLE
	case string:
		return thrift.STRING
	case Map:
		return thrift.MAP
	case List:
		if v.isSet {
			return thrift.SET
		}
		return thrift.LIST
	}
	return thrift.STRUCT
}

// Write encodes a value in the binary protocol, in which structs and containers have no end to write.
func Write(ctx context.Context, p *thrift.TBinaryProtocol, value any) (err error) {
	var items []any
	switch v := value.(type) {
	case bool:
		return p.WriteBool(ctx, v)
	case int8:
		return p.WriteByte(ctx, v)
	case int16:
		return p.WriteI16(ctx, v)
	case int32:
		return p.WriteI32(ctx, v)
	case int64:
		return p.WriteI64(ctx, v)
	case float64:
		return p.WriteDouble(ctx, v)
	case string:
		return p.WriteString(ctx, v)
	case List: // A set has the same header.
		items, err = v.Items, p.WriteListBegin(ctx, v.Of, len(v.Items))
	case Map:
		items, err = v.Items, p.WriteMapBegin(ctx, v.Key, v.Value, len(v.Items)/2)
	case Struct:
		for _, id := range slices.Sorted(maps.Keys(v)) {
			if err := errors.Join(p.WriteFieldBegin(ctx, "", typeOf(v[id]), id), Write(ctx, p, v[id])); err != nil {
				return err
			}
		}
		return p.WriteFieldStop(ctx)
	default:
		return fmt.Errorf("the Go type %T has no Thrift type", value)
	}
	for i := 0; i < len(items) && err == nil; i++ {
		err = Write(ctx, p, items[i])
	}
	return err
}

const (
	// maxMessage bounds the memory of a decoded message. A single string may exceed it by maxString.
	maxMessage = 256 << 20
	maxString  = 64 << 20
	maxDepth   = 32
	// valueOverhead and structOverhead estimate the memory of a value besides its text.
	valueOverhead, structOverhead = 48, 320
)

var errTooLarge = fmt.Errorf("the response takes more than %d MiB, or is nested more than %d levels deep", maxMessage>>20, maxDepth)

// Protocol returns the binary protocol over a transport, with this package's limits.
func Protocol(t thrift.TTransport, framed bool) *thrift.TBinaryProtocol {
	limits := &thrift.TConfiguration{MaxMessageSize: maxString, MaxFrameSize: maxString, TBinaryStrictRead: new(true)}
	if framed {
		t = thrift.NewTFramedTransportConf(t, limits)
	}
	return thrift.NewTBinaryProtocolConf(t, limits)
}

// Read decodes the body of a message.
func Read(ctx context.Context, p *thrift.TBinaryProtocol) (Struct, error) {
	return (&decoder{ctx: ctx, p: p, left: maxMessage}).fields(0)
}

type decoder struct {
	ctx  context.Context
	p    *thrift.TBinaryProtocol
	left int // bytes of memory
}

func (d *decoder) fields(depth int) (Struct, error) {
	s := Struct{}
	for d.left -= structOverhead; ; {
		_, t, id, err := d.p.ReadFieldBegin(d.ctx)
		if err != nil || t == thrift.STOP {
			return s, err
		}
		if s[id], err = d.value(t, depth+1); err != nil {
			return nil, err
		}
	}
}

func (d *decoder) value(t thrift.TType, depth int) (any, error) {
	d.left -= valueOverhead
	if d.left < 0 || depth > maxDepth {
		return nil, errTooLarge
	}
	switch t {
	case thrift.BOOL:
		return d.p.ReadBool(d.ctx)
	case thrift.BYTE:
		return d.p.ReadByte(d.ctx)
	case thrift.I16:
		return d.p.ReadI16(d.ctx)
	case thrift.I32:
		return d.p.ReadI32(d.ctx)
	case thrift.I64:
		return d.p.ReadI64(d.ctx)
	case thrift.DOUBLE:
		return d.p.ReadDouble(d.ctx)
	case thrift.STRING:
		text, err := d.p.ReadString(d.ctx)
		d.left -= len(text)
		return text, err
	case thrift.STRUCT:
		return d.fields(depth)
	case thrift.LIST, thrift.SET:
		of, n, err := d.p.ReadListBegin(d.ctx)
		if err != nil {
			return nil, err
		}
		items, err := d.items(n, depth, of)
		return List{Of: of, Items: items, isSet: t == thrift.SET}, err
	case thrift.MAP:
		key, value, n, err := d.p.ReadMapBegin(d.ctx)
		if err != nil {
			return nil, err
		}
		items, err := d.items(n, depth, key, value)
		return Map{key, value, items}, err
	}
	return nil, fmt.Errorf("the response has the unknown Thrift type %d", t)
}

// items reads n groups of values with the given types.
func (d *decoder) items(n, depth int, types ...thrift.TType) (all []any, _ error) {
	for range n {
		for _, t := range types {
			v, err := d.value(t, depth+1)
			if err != nil {
				return nil, err
			}
			all = append(all, v)
		}
	}
	return all, nil
}
