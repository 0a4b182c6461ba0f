package codec

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow/layout"
)

// Codec encodes and decodes values of type T. It is a type-safe wrapper around [Type].
type Codec[T any] struct{ t Type }

// For returns the codec of type T, which is compiled on the first call and cached. The error is a [*TypeError] that
// names the part of T that cannot be encoded.
func For[T any]() (*Codec[T], error) {
	t, err := Of(reflect.TypeFor[T]())
	return (*Codec[T])(unsafe.Pointer(t)), err
}

// Check returns the error that [For] would return.
func Check[T any]() error {
	_, err := Of(reflect.TypeFor[T]())
	return err
}

// Append appends *v, with structs in array form. It may overwrite the spare capacity of dst beyond the returned slice.
// It panics with an [*EncodeError] if a custom marshaler returns an error or a value is infinitely nested.
func (c *Codec[T]) Append(dst []byte, v *T) []byte { return c.t.Append(dst, unsafe.Pointer(v)) }

// AppendNamed is like [Codec.Append], but writes structs in named form: as maps from field name to value, which any
// msgpack reader can read by name. Empty fields that are tagged omitempty are omitted.
func (c *Codec[T]) AppendNamed(dst []byte, v *T) []byte {
	return c.t.AppendNamed(dst, unsafe.Pointer(v))
}

// AppendStable is like [Codec.Append], but sorts map entries by their encoded bytes, so that equal values have equal
// encodings. It costs one sort per map, and nothing for types without maps.
func (c *Codec[T]) AppendStable(dst []byte, v *T) []byte {
	return c.t.AppendStable(dst, unsafe.Pointer(v))
}

// TryAppend is like [Codec.Append], but returns the [*EncodeError] instead of panicking. On an error, dst is returned
// unchanged.
func (c *Codec[T]) TryAppend(dst []byte, v *T) (out []byte, err error) {
	return c.t.TryAppend(dst, unsafe.Pointer(v))
}

// Decode decodes one value from the start of src into *v and returns the remaining bytes. All of *v is overwritten;
// after an error, which is a [*DecodeError], *v may be partly decoded. *v and src share no memory afterwards.
func (c *Codec[T]) Decode(src []byte, v *T) (rest []byte, err error) {
	return c.t.Decode(src, unsafe.Pointer(v))
}

// AppendValues appends vals as one msgpack array, structs in array form.
func (c *Codec[T]) AppendValues(dst []byte, vals []T) []byte {
	return c.t.AppendValues(dst, unsafe.Pointer(unsafe.SliceData(vals)), len(vals))
}

// DecodeValues decodes an array written by AppendValues, appends its values to vals, and returns the remaining bytes.
// On an error, vals is returned with its original length.
func (c *Codec[T]) DecodeValues(src []byte, vals []T) (_ []T, rest []byte, err error) {
	rest, err = c.t.DecodeValues(src, (*layout.Slice)(unsafe.Pointer(&vals)))
	return vals, rest, err
}

// Pointerless reports whether values of T contain no pointers, in which case a batch of them need not be cleared for
// the garbage collector.
func (c *Codec[T]) Pointerless() bool { return c.t.Pointerless() }

// Schema returns the schema of T.
func (c *Codec[T]) Schema() Schema { return c.t.Schema() }

// MemSize estimates the memory in bytes that vals occupy, including what they point to, for memory budgets. It takes
// constant time for fixed-size types, and otherwise examines the lengths of strings, slices and maps. A value that is
// reachable through two pointers is counted twice.
func (c *Codec[T]) MemSize(vals []T) int {
	return c.t.MemSize(unsafe.Pointer(unsafe.SliceData(vals)), len(vals))
}

// Reading performs schema resolution: it returns a codec that decodes array-form data that was encoded with the schema
// written. Fields are matched by name or alias, added fields get their default (zero unless a tag sets one), removed
// fields are skipped, and numeric types may be widened. The codec encodes in the same way as c. The error is a
// [*SchemaError]. It names each pair of types where the new type cannot hold every value of the old one, and each
// removed field that may have been renamed to an added field; an alias or a default on the added field resolves that
// ambiguity.
func (c *Codec[T]) Reading(written Schema) (*Codec[T], error) { return c.ReadingFor(written, ForValue) }

// ReadingFor is like [Codec.Reading], for the given use.
func (c *Codec[T]) ReadingFor(written Schema, use Use) (*Codec[T], error) {
	t, err := c.t.Reading(written, use)
	return (*Codec[T])(unsafe.Pointer(t)), err
}
