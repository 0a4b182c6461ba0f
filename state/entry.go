package state

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/flow/layout"
)

// format turns the entries of one state into bytes and back. It takes addresses of keys,
// namespaces and values.
type format struct {
	desc  Descriptor
	shape *shape
	key   *codec.Type
	ns    *codec.Type
	value *codec.Type
	// settled is where a key, and then a namespace, are settled that hold floats: of those that
	// are equal one form is stored. nil where there are none.
	settled unsafe.Pointer

	// unsettled says that an entry may be there twice, under keys that are equal and were stored
	// in two forms: then one of the two counts.
	unsettled bool

	opening
	// decode is what open found, in the format of a loader.
	decode decodeFunc
}

// opening is what [Options] say of a state's stored values.
type opening struct {
	// open finds how to read values that were written with some schema, where there is more to it
	// than fields by name.
	open    func(written Schema) (decodeFunc, error)
	version int
	life    life
}

// decodeFunc reads one value from the start of src into that at v and returns what is
// behind it. It returns errExpired for a value that is no longer there.
type decodeFunc func(src []byte, v unsafe.Pointer) (rest []byte, err error)

// types are those of a state's entries. stamped is that of values with a time to live, where
// there may be one.
type types struct{ key, ns, value, stamped reflect.Type }

func typesOf[K, N, V any]() types {
	return types{key: reflect.TypeFor[K](), ns: reflect.TypeFor[N](), value: reflect.TypeFor[V]()}
}

// newFormat refuses types that cannot be hashed or encoded, naming the state.
func newFormat(d Descriptor, t types) (f format, err error) {
	f.desc = d
	if f.key, err = codec.Of(t.key); err != nil {
		return f, fmt.Errorf("%s: key: %w", d, err)
	}
	if f.ns, err = codec.Of(t.ns); err != nil {
		return f, fmt.Errorf("%s: %s: %w", d, d.Kind.part(), err)
	}
	if f.value, err = codec.Of(t.value); err != nil {
		return f, fmt.Errorf("%s: value: %w", d, err)
	}
	if _, err = keyhash.Of(t.key); err != nil {
		return f, fmt.Errorf("%s: key: %w", d, err)
	}
	if f.shape, err = shapeOf(t.key, t.ns, t.value); err != nil {
		return f, fmt.Errorf("%s: %s: %w", d, d.Kind.part(), err)
	}
	if f.shape.floats {
		f.settled = f.shape.Make(1)
	}
	return f, nil
}

func (f *format) schema() Schema {
	return Schema{Kind: f.desc.Kind, Key: f.key.Schema(), Namespace: f.ns.Schema(), Value: f.value.Schema(),
		Settled: f.settled != nil, Told: true, Version: f.version, Life: f.life.after}
}

// reading is the format of entries that were written with another schema.
func (f format) reading(written Schema) (format, error) {
	if written.Kind != f.desc.Kind {
		return f, fmt.Errorf("%w: %s was a %s; rename the new state, and allow dropped state (--allow-dropped-state) to drop the old one",
			ErrIncompatible, f.desc, written.Kind)
	}
	own := f.schema()
	written = written.told(written.Told)
	f.unsettled = own.Settled && !written.Settled
	errs := []error{
		adapt(&f.key, own.Key, written.Key, "key", codec.ForKey),
		adapt(&f.ns, own.Namespace, written.Namespace, f.desc.Kind.part(), codec.ForPart),
	}
	if f.open == nil {
		errs = append(errs, adapt(&f.value, own.Value, written.Value, "value", codec.ForValue))
	} else {
		var err error
		if f.decode, err = f.open(written); err != nil {
			errs = append(errs, labelled("value", err))
		}
	}
	if err := merged(errs); err != nil {
		return f, fmt.Errorf("%w: %s: %w; %s", ErrIncompatible, f.desc, err, advice)
	}
	return f, nil
}

func adapt(c **codec.Type, own, written codec.Schema, part string, use codec.Use) error {
	if reflect.DeepEqual(own, written) {
		return nil
	}
	r, err := (*c).Reading(written, use)
	if err != nil {
		return labelled(part, err)
	}
	*c = r
	return nil
}

// bare reports that there is nothing to say of a namespace.
func (f *format) bare() bool { return f.shape.names == always }

func (f *format) appendKey(dst []byte, k, n unsafe.Pointer) []byte {
	dst = f.appendOwner(dst, k)
	if !f.bare() {
		if f.settled != nil {
			to := f.shape.nameOf(f.settled)
			f.ns.Layout().Set(to, n)
			f.shape.name.Settle(to)
			n = to
		}
		dst = f.ns.Append(dst, n)
	}
	return dst
}

// appendOwner is appendKey without the namespace: what the keys of all entries of k begin with.
func (f *format) appendOwner(dst []byte, k unsafe.Pointer) []byte {
	if f.settled != nil {
		f.key.Layout().Set(f.settled, k)
		f.shape.key.Settle(f.settled)
		k = f.settled
	}
	return f.key.Append(dst, k)
}

// decodeKey reads what appendKey wrote into the key at k and the namespace at n, and checks
// that it is of the key group that it was found in.
func (f *format) decodeKey(src []byte, g flow.KeyGroup, maxParallelism int, k, n unsafe.Pointer) (flow.Hash, error) {
	rest, err := f.key.Decode(src, k)
	if err == nil && !f.bare() {
		rest, err = f.ns.Decode(rest, n)
	}
	if err != nil {
		return 0, f.corrupt("key", err)
	}
	if len(rest) > 0 {
		return 0, f.corrupt("key", fmt.Errorf("%d trailing bytes", len(rest)))
	}
	h := f.shape.key.Hash(k)
	if own := flow.KeyGroupOf(h, maxParallelism); own != g {
		return 0, f.corrupt("key", fmt.Errorf("a key of key group %d is stored in key group %d", own, g))
	}
	return h, nil
}

func (f *format) decodeValue(src []byte, v unsafe.Pointer) error {
	var rest []byte
	var err error
	if f.decode != nil {
		rest, err = f.decode(src, layout.NoEscape(v))
		runtime.KeepAlive(v)
	} else {
		rest, err = f.value.Decode(src, v)
	}
	if errors.Is(err, errExpired) {
		return err
	}
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d trailing bytes", len(rest))
	}
	if err != nil {
		return f.corrupt("value", err)
	}
	return nil
}

// pointerless reports that entries point to no memory.
func (f *format) pointerless() bool {
	return f.key.Pointerless() && f.ns.Pointerless() && f.value.Pointerless()
}

// behind is the memory that an entry points to.
func (f *format) behind(k, n, v unsafe.Pointer) int {
	return f.key.MemSize(k, 1) + f.ns.MemSize(n, 1) + f.value.MemSize(v, 1) -
		int(f.key.Layout().Size+f.ns.Layout().Size+f.value.Layout().Size)
}

// twice is the error of an entry that is there already.
func (f *format) twice() error {
	if f.unsettled {
		return nil
	}
	return f.corrupt("key", errTwice)
}

func (f *format) corrupt(part string, err error) error {
	return fmt.Errorf("%w: %s: %s: %w", ErrCorrupt, f.desc, part, err)
}

// caught turns the panic of a value that cannot be encoded into an error.
func caught(d Descriptor, err *error) {
	switch r := recover().(type) {
	case nil:
	case *codec.EncodeError:
		*err = fmt.Errorf("%s: %w", d, r)
	default:
		panic(r)
	}
}

// groups is things in the order of their key groups.
type groups[E any] struct {
	first flow.KeyGroup
	ends  []int // by key group, from first: where its part of all ends
	all   []E
}

func (g *groups[E]) of(at flow.KeyGroup) []E {
	i := int(at) - int(g.first)
	if i < 0 || i >= len(g.ends) {
		return nil
	}
	if i == 0 {
		return g.all[:g.ends[0]]
	}
	return g.all[g.ends[i-1]:g.ends[i]]
}

// byGroup sorts what each yields by key group, in linear time and keeping the
// order within a group.
func byGroup[E any](d Descriptor, n, maxParallelism int, r flow.KeyGroupRange,
	each func(func(flow.Hash, E) bool)) (*groups[E], error) {
	ends := make([]int, max(r.Len(), 0)+1)
	var err error
	each(func(h flow.Hash, _ E) bool {
		g := flow.KeyGroupOf(h, maxParallelism)
		if !r.Contains(g) {
			err = fmt.Errorf("%s holds a key of key group %d, but its task owns %s: its records were not partitioned by key, "+
				"or the hash was not computed by flow/keyhash", d, g, r)
			return false
		}
		ends[g-r.First+1]++ // one too far: the start of the group for now
		return true
	})
	if err != nil {
		return nil, err
	}
	for i := 1; i < len(ends); i++ {
		ends[i] += ends[i-1]
	}
	all := make([]E, n)
	each(func(h flow.Hash, e E) bool {
		i := flow.KeyGroupOf(h, maxParallelism) - r.First
		all[ends[i]] = e
		ends[i]++
		return true
	})
	return &groups[E]{first: r.First, ends: ends[:len(ends)-1], all: all}, nil
}
