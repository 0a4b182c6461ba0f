package base

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// Lists is a keyed state of encoded rows. Unlike [state.Lists], it can be emptied in one pass: a job that resumes after
// the end of its input must not find rows that it has already emitted.
type Lists struct{ all *state.Untyped }

// HashedKey is a key of keyed state with its hash.
type HashedKey struct {
	Hash flow.Hash
	Key  string
}

// OpenLists opens the state of a name.
func OpenLists(ctx *operator.Context, name string) (l Lists, err error) {
	l.all, err = state.NewUntyped(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: name},
		reflect.TypeFor[string](), reflect.TypeFor[struct{}](), reflect.TypeFor[[]string]())
	return l, err
}

// Len returns the number of keys.
func (l Lists) Len() int { return l.all.Len() }

// Keys returns all keys.
func (l Lists) Keys() (keys []HashedKey) {
	l.all.Each(func(h flow.Hash, k, _, _ unsafe.Pointer) bool {
		keys = append(keys, HashedKey{h, *(*string)(k)})
		return true
	})
	return keys
}

// Get returns the rows of a key in insertion order. The slice is valid until the next call.
func (l Lists) Get(h flow.Hash, key string) []string {
	p := l.all.Find(h, layout.NoEscape(unsafe.Pointer(&key)), nil)
	if p == nil {
		return nil
	}
	return *(*[]string)(p)
}

// Append adds a row.
func (l Lists) Append(h flow.Hash, key, row string) {
	p, _ := state.RefOf[string, struct{}, []string](l.all, h, key, struct{}{})
	*p = append(*p, row)
}

// Set replaces the rows of a key.
func (l Lists) Set(h flow.Hash, key string, rows []string) {
	p, _ := state.RefOf[string, struct{}, []string](l.all, h, key, struct{}{})
	*p = rows
}

// Delete removes the rows of a key.
func (l Lists) Delete(h flow.Hash, key string) {
	l.all.Delete(h, layout.NoEscape(unsafe.Pointer(&key)), nil)
}

// Take calls f for each key, and removes all keys. f may use other states. It is not called again after an error.
func (l Lists) Take(f func(h flow.Hash, key string, rows []string) error) (err error) {
	l.all.Empty(false, func(h flow.Hash, k, _, v unsafe.Pointer) {
		if err == nil && f != nil {
			err = f(h, *(*string)(k), *(*[]string)(v))
		}
	})
	return err
}
