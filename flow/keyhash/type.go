package keyhash

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// Type hashes and compares keys whose type is unknown at compile time, given their addresses. Its hashes equal those of
// [For].
type Type struct {
	hasher
	size   uintptr
	plain  bool
	word   bool // it is an integer of 8 bytes
	floats bool // there are floats in it
	layout *layout.Type
}

// types holds *Type by reflect.Type.
var types sync.Map

// Of is the Type of a key type. The error is a [*TypeError].
func Of(t reflect.Type) (*Type, error) {
	if known, ok := types.Load(t); ok {
		return known.(*Type), nil
	}
	h, err := compile(t)
	if err != nil {
		return nil, err
	}
	plain := Plain(t)
	known, _ := types.LoadOrStore(t, &Type{hasher: h, size: t.Size(), plain: plain,
		word: plain && t.Size() == 8 && scalar(t.Kind()), floats: anyFloat(h.leaves), layout: layout.Of(t)})
	return known.(*Type), nil
}

// Layout returns the memory layout of the keys.
func (t *Type) Layout() *layout.Type { return t.layout }

// Hash is the hash of the key at p.
func (t *Type) Hash(p unsafe.Pointer) flow.Hash {
	if t.word {
		return OfWord(*(*uint64)(p))
	}
	switch t.kind {
	case reflect.String:
		return flow.Hash(xxh3.HashString(*(*string)(p)))
	case reflect.Invalid:
		return flow.Hash(hashLeaves(seed, t.leaves, p))
	}
	return hashScalar(t.kind, p)
}

// IsWord reports whether [OfWord] hashes keys of the type.
func (t *Type) IsWord() bool { return t.word }

// OfWord is the hash of an integer of 8 bytes.
func OfWord(v uint64) flow.Hash { return hashUint(v) }

// Equal compares the keys at a and b as == does, except that all NaNs are equal.
func (t *Type) Equal(a, b unsafe.Pointer) bool {
	if t.plain {
		return equalBytes(a, b, t.size)
	}
	return equalLeaves(t.leaves, a, b)
}

func equalBytes(a, b unsafe.Pointer, n uintptr) bool {
	return unsafe.String((*byte)(a), n) == unsafe.String((*byte)(b), n)
}

func equalLeaves(leaves []leaf, a, b unsafe.Pointer) bool {
	for i := range leaves {
		l := &leaves[i]
		if !l.equal(unsafe.Add(a, l.off), unsafe.Add(b, l.off)) {
			return false
		}
	}
	return true
}

func (l *leaf) equal(a, b unsafe.Pointer) bool {
	switch l.kind {
	case reflect.String:
		return *(*string)(a) == *(*string)(b)
	case reflect.Float32:
		return equalFloats(float64(*(*float32)(a)), float64(*(*float32)(b)))
	case reflect.Float64:
		return equalFloats(*(*float64)(a), *(*float64)(b))
	case reflect.Bool, reflect.Int8, reflect.Uint8:
		return *(*uint8)(a) == *(*uint8)(b)
	case reflect.Int16, reflect.Uint16:
		return *(*uint16)(a) == *(*uint16)(b)
	case reflect.Int32, reflect.Uint32:
		return *(*uint32)(a) == *(*uint32)(b)
	case reflect.Int64, reflect.Uint64:
		return *(*uint64)(a) == *(*uint64)(b)
	case reflect.Int, reflect.Uint, reflect.Uintptr:
		return *(*uint)(a) == *(*uint)(b)
	}
	if l.parts == nil {
		return equalBytes(a, b, uintptr(l.count))
	}
	for k := range l.count {
		at := uintptr(k) * l.stride
		if !equalLeaves(l.parts, unsafe.Add(a, at), unsafe.Add(b, at)) {
			return false
		}
	}
	return true
}

// Plain reports whether two values of a type are equal exactly when all their bits are equal.
func Plain(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Bool, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		return true
	case reflect.Array:
		return Plain(t.Elem())
	case reflect.Struct:
		var sum uintptr
		for i := range t.NumField() {
			f := t.Field(i)
			if f.Name == "_" || !Plain(f.Type) {
				return false
			}
			sum += f.Type.Size()
		}
		return sum == t.Size()
	}
	return false
}
