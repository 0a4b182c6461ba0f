package rows

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/state"
)

// MapKey is the map key under which an entry appears in savepoints and queries.
type MapKey struct {
	Slice int64
	Order string
}

// MapValue is the value of a [MapKey].
type MapValue struct {
	Row    string
	Counts Counts
}

type codecSet struct {
	hash     func(string) flow.Hash
	key      *codec.Codec[string]
	mapKey   *codec.Codec[MapKey]
	mapValue *codec.Codec[MapValue]
	number   *codec.Codec[uint64]
	page     *codec.Codec[[]byte]
}

var codecs = sync.OnceValue(func() *codecSet {
	return &codecSet{must(keyhash.For[string]()), must(codec.For[string]()), must(codec.For[MapKey]()), must(codec.For[MapValue]()),
		must(codec.For[uint64]()), must(codec.For[[]byte]())}
})

func must[T any](v T, err error) T {
	if err != nil {
		panic("state/rows: a plain type is not supported: " + err.Error())
	}
	return v
}

func formOf(d state.Descriptor) state.Resident {
	return must(state.NewMaps[string, MapKey, MapValue](unregistered{}, d)).Resident()
}

// AsMap describes the map state as which a table appears.
func AsMap(d state.Descriptor) state.Stored {
	d.Kind = state.KindMap
	return state.Stored{Descriptor: d, Schema: mapSchema()}
}

var mapSchema = sync.OnceValue(func() state.Schema { return formOf(state.Descriptor{}).Schema() })

// DecodeEntry decodes the map key and the value of an entry of that state.
func DecodeEntry(mapKey, value []byte) (k MapKey, v MapValue, err error) {
	err = errors.Join(decodeAll(codecs().mapKey, mapKey, &k), decodeAll(codecs().mapValue, value, &v))
	return k, v, err
}

func decodeAll[T any](c *codec.Codec[T], src []byte, to *T) error {
	rest, err := c.Decode(src, to)
	if err == nil && len(rest) > 0 {
		return fmt.Errorf("%d trailing bytes", len(rest))
	}
	return err
}

// Resident is a store's view of a table, as a map state. A store with a disk calls Attach.
type Resident struct{ t *Table }

var (
	_ state.Finder     = Resident{}
	_ state.Maintainer = Resident{}
)

// Descriptor implements [state.Resident].
func (r Resident) Descriptor() state.Descriptor { return r.t.form.Descriptor() }

// Schema implements [state.Resident].
func (Resident) Schema() state.Schema { return mapSchema() }

// Bytes returns the memory of the index and the rows, in a store without a disk.
func (r Resident) Bytes() int64 {
	return r.t.pages.Resident().Bytes() + r.t.capacity + r.t.log.memory
}

// Form implements [state.Finder].
func (r Resident) Form() state.Resident { return r.t.form }

// Find implements [state.Finder].
func (r Resident) Find(h flow.Hash, prefix []byte, f func(key, value []byte) bool) error {
	return r.t.each(flow.KeyGroupOf(h, len(r.t.owners)), prefix, nil, f)
}

// Maintain rewrites segments and concatenates files.
func (r Resident) Maintain() (more bool) {
	const resampleAfter = 4096 // modifications
	t := r.t
	if t.log.dir != nil && t.version-t.sampled >= resampleAfter {
		t.sampled = t.version
		t.pages.Resident().(state.Resampler).Resample()
	}
	more = t.rewriteStep()
	return t.log.mergeStep() || more
}

// Freeze implements [state.Resident].
func (r Resident) Freeze(maxParallelism int, groups flow.KeyGroupRange) (state.Frozen, error) {
	_, err := r.t.pages.Resident().Freeze(maxParallelism, groups) // It checks the key groups, and frees unused memory.
	return r, err
}

// Each implements [state.Frozen].
func (r Resident) Each(g flow.KeyGroup, f func(key, value []byte) error) error {
	var failed error
	err := r.t.each(g, nil, nil, func(key, value []byte) bool {
		failed = f(key, value)
		return failed == nil
	})
	return errors.Join(err, failed)
}

// Loader implements [state.Resident].
func (r Resident) Loader(_ int, written state.Schema) (state.Loader, error) {
	if !mapSchema().Holds(written) {
		return nil, fmt.Errorf("%w: %s was not stored as a table of rows", state.ErrIncompatible, r.Descriptor())
	}
	return loader(r), nil
}

type loader Resident

func (loader) Done() {}

func (l loader) Load(g flow.KeyGroup, key, value []byte) error {
	if err := l.load(g, key, value); err != nil {
		return fmt.Errorf("%w: %s: %w", state.ErrCorrupt, l.t.form.Descriptor(), err)
	}
	return nil
}

func (l loader) load(g flow.KeyGroup, key, value []byte) error {
	k, rest, err := decodeKey(key)
	if err != nil {
		return err
	}
	mapKey, v, err := DecodeEntry(rest, value)
	if err != nil {
		return err
	}
	k.Slice = mapKey.Slice
	c := l.t.own
	c.aim(k, mapKey.Order)
	if c.group != g {
		return fmt.Errorf("a key of key group %d is stored in key group %d", c.group, g)
	}
	if !c.put(v.Row, v.Counts) {
		return errors.New("duplicate entry")
	}
	return nil
}

// decodeKey decodes the key at the start of an entry's key.
func decodeKey(stored []byte) (k Key, rest []byte, err error) {
	rest, err = codecs().key.Decode(stored, &k.Key)
	k.Hash = codecs().hash(k.Key)
	return k, rest, err
}

// Attach makes the table store its rows in a log, and returns the state with the pages of its index. The loader of that
// state reads the map form.
func (r Resident) Attach(l *Log) state.Paged {
	r.t.log = l
	pages := r.t.pages.Resident()
	return pagedIndex{pages, pages.(state.Preloader), r}
}

type pagedIndex struct {
	state.Paged
	state.Preloader
	of Resident
}

func (p pagedIndex) Loader(maxParallelism int, written state.Schema) (state.Loader, error) {
	return p.of.Loader(maxParallelism, written)
}

// each passes entries of a key group to f in the map form: see [Reader.Each].
func (t *Table) each(g flow.KeyGroup, prefix, from []byte, f func(key, value []byte) bool) error {
	c := t.Cursor()
	var first, key, value []byte
	if len(from) > 0 {
		var mapKey MapKey
		k, rest, err := decodeKey(from)
		if err != nil || decodeAll(codecs().mapKey, rest, &mapKey) != nil {
			return fmt.Errorf("%w: the scan does not continue at an entry of this state", state.ErrOtherKey)
		}
		k.Slice = mapKey.Slice
		first = append(appendKey(nil, k), mapKey.Order...)
	}
	var owner string
	var mapKey MapKey
	var mapValue MapValue
	visit := func(ok bool) (more bool) {
		for ; ok; ok = c.Next() {
			mapKey.Slice, owner, mapKey.Order = splitKey(stringOf(c.key))
			key = codecs().mapKey.Append(codecs().key.Append(key[:0], &owner), &mapKey)
			if !bytes.HasPrefix(key, prefix) || string(c.key) < string(first) {
				continue
			}
			mapValue = MapValue{c.Row(), c.Counts()}
			value = codecs().mapValue.Append(value[:0], &mapValue)
			if !f(key, value) {
				return false
			}
		}
		return true
	}
	if len(prefix) == 0 {
		c.wanted = bytes.Clone(first)
		visit(c.start(g, 0, false))
		return nil
	}
	k, _, err := decodeKey(prefix)
	if err != nil {
		return fmt.Errorf("%w: %w", state.ErrOtherKey, err)
	}
	for slice, ok := c.nextSlice(g, math.MinInt64); ok; slice, ok = c.nextSlice(g, slice+1) {
		k.Slice = slice
		if !visit(c.Seek(k, "")) || slice == math.MaxInt64 {
			break
		}
	}
	return nil
}
