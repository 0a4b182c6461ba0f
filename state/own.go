package state

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow/layout"
)

// Own returns a function that copies a key so that it owns the memory of its
// strings, or nil for types that have none.
//
// A key is often a part of something larger: a word is a part of the line that it
// stood in, and a line a part of the block that was read. To keep the key as it is
// would keep the block, and a count of words would grow with its input. Whoever
// stores a key for longer than a call stores its own copy; that happens once a
// key, not once a record.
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
