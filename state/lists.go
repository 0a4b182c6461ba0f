package state

import (
	"errors"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/layout"
)

// Lists holds a list of values per key. An empty list is the same as no list.
//
// A list is stored as one entry. Appending to a list on disk reads and writes the whole list, once per checkpoint, so
// use a map keyed by sequence number for a list that grows without bound.
type Lists[K comparable, V any] struct{ l lists }

// lists is Lists for whoever does not know the types. The store sees it.
type lists struct {
	cells
	size    int64 // of a value of a list
	spilled int64 // bytes of the lists themselves, where cells do not count them
}

// NewLists declares a list state in s. It rejects types that cannot be encoded.
func NewLists[K comparable, V any](s Store, d Descriptor) (*Lists[K, V], error) {
	l := &Lists[K, V]{}
	o, err := checked(&Options[V]{})
	if err != nil {
		return nil, err
	}
	if err := l.l.declare(s, d, typesOf[K, struct{}, []V](), &o); err != nil {
		return nil, err
	}
	return l, nil
}

// Append adds values at the list's end.
func (l *Lists[K, V]) Append(h flow.Hash, k K, v ...V) {
	if len(v) == 0 {
		return
	}
	p, _ := ref[K, struct{}, []V](&l.l.t, h, k, struct{}{})
	appendTo(p, v, &l.l)
}

func appendTo[V any](list *[]V, v []V, l *lists) {
	before := cap(*list)
	*list = append(*list, v...)
	l.account(cap(*list) - before)
}

// Get returns the list in insertion order. The slice is read-only, and valid until the next call on l.
func (l *Lists[K, V]) Get(h flow.Hash, k K) []V {
	if p := get[K, struct{}, []V](&l.l.t, h, k, struct{}{}); p != nil {
		return *p
	}
	return nil
}

// Set replaces the list with a copy of v, which may be a subslice of the result of Get.
func (l *Lists[K, V]) Set(h flow.Hash, k K, v []V) {
	if len(v) == 0 {
		l.Delete(h, k)
		return
	}
	p, _ := ref[K, struct{}, []V](&l.l.t, h, k, struct{}{})
	replace(p, v, &l.l)
}

// replace gives a list the contents of v, which may be a part of it, in the same memory if it
// fits well.
func replace[V any](list *[]V, v []V, l *lists) {
	old := *list
	if len(v) > cap(old) || cap(old) > 4*len(v) {
		*list = slices.Clone(v)
		l.account(cap(*list) - cap(old))
		return
	}
	*list = old[:copy(old[:len(v)], v)]
	if len(v) < len(old) {
		clear(old[len(v):]) // what it held must not be kept alive
	}
}

// Delete removes the list and reports whether there was one.
func (l *Lists[K, V]) Delete(h flow.Hash, k K) bool { return l.l.delete(h, unsafe.Pointer(&k)) }

// Each calls f for every list, in any order, until f returns false. The lists are valid only during the call, and f
// must not call methods of l. With a disk-backed store, Each scans the whole state on disk.
func (l *Lists[K, V]) Each(f func(h flow.Hash, k K, v []V) bool) {
	t := &l.l.t
	t.each(func(h flow.Hash, e unsafe.Pointer) bool { return f(h, *(*K)(e), *(*[]V)(t.valueOf(e))) })
}

// Resident returns the store's byte-level view of the state.
func (l *Lists[K, V]) Resident() Paged { return &l.l }

// declare registers lists of type t.value.
func (l *lists) declare(s Store, d Descriptor, t types, o *options) error {
	if err := checkList(d, t.value); err != nil {
		return err
	}
	d.Kind = KindList
	l.size = int64(t.value.Elem().Size())
	if err := l.init(d, t, o.reader(t.value, true)); err != nil {
		return err
	}
	return s.Register(l)
}

// checkList refuses lists of what cannot be encoded, naming the state.
func checkList(d Descriptor, t reflect.Type) error {
	if _, err := codec.Of(t.Elem()); err != nil {
		return labelledState(d, err)
	}
	return nil
}

func (l *lists) delete(h flow.Hash, k unsafe.Pointer) bool {
	if l.t.pages == nil {
		if p := l.t.get(h, k, nil); p != nil {
			l.account(-(*layout.Slice)(p).Cap)
		}
	}
	return l.t.remove(h, k, nil)
}

// Bytes is the memory that keys and lists take, without what they point to; that is
// estimated and added if the store has a disk.
func (l *lists) Bytes() int64 { return l.cells.Bytes() + l.spilled }

// Loader takes entries that were written with another schema, or the same.
func (l *lists) Loader(maxParallelism int, written Schema) (Loader, error) {
	return l.loader(maxParallelism, written, func(v unsafe.Pointer) { l.account((*layout.Slice)(v).Cap) })
}

// account counts memory that a list takes more. l may be nil, and counts nothing then.
func (l *lists) account(n int) {
	if l != nil && n != 0 && l.t.pages == nil {
		l.spilled += int64(n) * l.size
	}
}

// errNoValues says that there is a list without values.
var errNoValues = errors.New("empty list")
