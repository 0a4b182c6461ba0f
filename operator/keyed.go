package operator

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
)

// Key is the key selector of a keyed operator.
type Key[T any, K comparable] struct {
	// Of extracts the key.
	Of func(T) K
	// Hash computes the hashes of the keys of a column of records.
	Hash HashFunc[T]
}

// NewKey compiles the hash function for the key type. It rejects a type whose hash would differ between processes, with
// an error that names the field.
func NewKey[T any, K comparable](of func(T) K) (Key[T, K], error) {
	h, err := keyhash.Columns(of)
	if err != nil {
		return Key[T, K]{}, err
	}
	return Key[T, K]{Of: of, Hash: h}, nil
}

// CheckKey rejects a type that cannot be used as a state key, with an error that names the field. Every field is part
// of a key, so none can be omitted when the key is stored.
func CheckKey(t reflect.Type) error {
	_, err := codec.Of(t)
	if e, ok := errors.AsType[*codec.TypeError](err); ok && e.Unexported {
		return fmt.Errorf("type %s cannot be used as a state key: its field %s is not exported, and would be lost when state is stored; export it, or use another key", e.Type, e.Path)
	}
	if err != nil {
		return fmt.Errorf("this type cannot be used as a state key: %w", err)
	}
	return nil
}

// hasher holds the hashes of a batch that came without them.
type hasher[T any, K comparable] struct {
	key Key[T, K]
	buf []flow.Hash
}

// hashes returns the hashes of the batch's keys: those that the exchange has
// computed, where the batch comes from one.
func (h *hasher[T, K]) hashes(b *flow.Batch[T]) []flow.Hash {
	if len(b.Hashes) == len(b.Values) {
		return b.Hashes
	}
	h.buf = h.key.Hash(b.Values, h.buf[:0])
	return h.buf
}
