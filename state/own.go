package state

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow/layout"
)

// Own returns a function that deep-copies the strings in a key, or nil if the type contains no strings.
//
// A key is often a substring of something larger: a word is part of a line, and the line is part of an input block.
// Storing the key without a copy would keep the block alive, so the memory of a word count would grow with its input.
// Code that retains a key beyond one call must store a copy. The copy is made once per key, not once per record.
func Own[K any]() func(K) K {
	offsets := layout.Strings(reflect.TypeFor[K]())
	if len(offsets) == 0 {
		return nil
	}
	return func(k K) K {
		ownStrings(unsafe.Pointer(&k), offsets)
		return k
	}
}
