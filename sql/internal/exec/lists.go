package exec

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// lists are the packed rows that an operator keeps of each key. Unlike those of [state.Lists] they can be taken out all at once: a job that
// goes on behind the end of its input must find none of what was sent there.
type lists struct{ all *state.Untyped }

func newLists(ctx *operator.Context, name string) (l lists, err error) {
	l.all, err = state.NewUntyped(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: name}, reflect.TypeFor[string](), reflect.TypeFor[struct{}](), reflect.TypeFor[[]string]())
	return l, err
}

// Get returns the rows of a key, oldest first. They are lent until the next call.
func (l lists) Get(h flow.Hash, key string) []string {
	p := l.all.Find(h, layout.NoEscape(unsafe.Pointer(&key)), nil)
	if p == nil {
		return nil
	}
	return *(*[]string)(p)
}

// Append adds a row.
func (l lists) Append(h flow.Hash, key, row string) {
	p, _ := state.RefOf[string, struct{}, []string](l.all, h, key, struct{}{})
	*p = append(*p, row)
}

// Set replaces the rows of a key, of which there is one at least.
func (l lists) Set(h flow.Hash, key string, rows []string) {
	p, _ := state.RefOf[string, struct{}, []string](l.all, h, key, struct{}{})
	*p = rows
}

// Delete removes the rows of a key.
func (l lists) Delete(h flow.Hash, key string) {
	l.all.Delete(h, layout.NoEscape(unsafe.Pointer(&key)), nil)
}

// Take calls f for each key, and removes all. f may use other lists. After an error it is called no more.
func (l lists) Take(f func(h flow.Hash, key string, rows []string) error) (err error) {
	l.all.Empty(false, func(h flow.Hash, k, _, v unsafe.Pointer) {
		if err == nil && f != nil {
			err = f(h, *(*string)(k), *(*[]string)(v))
		}
	})
	return err
}
