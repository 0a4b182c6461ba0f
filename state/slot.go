package state

import (
	"math/bits"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/flow/layout"
)

// shape is what the entries of a table are: a key, a namespace and a value, one behind the
// other in a slot. Tables are compiled once and not for each type that is kept in them: what
// a program's own types add is to find a key; see lookup.go.
type shape struct {
	*layout.Type            // of a slot
	nameAt, valueAt uintptr // where namespace and value begin in it; the key is at the start

	keys, names matching // how keys and namespaces are compared
	key, name   *keyhash.Type
	words       int       // of a namespace that is whole words without padding; else 0
	strings     []uintptr // in a key
	small       bool      // keys are hashed as fast as a hash is read
	integer     bool      // keys are integers of 8 bytes
	flat        bool      // keys are a word, and so are namespaces unless they have no size
	floats      bool      // there are floats in keys or namespaces: == misses those that are NaN
}

// matching says how two keys, or two namespaces, are compared.
type matching uint8

const (
	byParts matching = iota // by keyhash
	byText                  // they are strings
	byWord                  // they are equal when their 8 bytes are
	always                  // they have no size
)

func matchingOf(t reflect.Type) matching {
	switch {
	case t.Size() == 0:
		return always
	case t.Kind() == reflect.String:
		return byText
	case t.Size() == 8 && keyhash.Plain(t):
		return byWord
	}
	return byParts
}

// shapeOf is the shape of entries of these types. The error is that of a key or a namespace
// that cannot be hashed.
func shapeOf(k, n, v reflect.Type) (*shape, error) {
	t := reflect.StructOf([]reflect.StructField{{Name: "Key", Type: k}, {Name: "Name", Type: n}, {Name: "Value", Type: v}})
	s := &shape{Type: layout.Of(t), nameAt: t.Field(1).Offset, valueAt: t.Field(2).Offset, keys: matchingOf(k), names: matchingOf(n),
		small: k.Size() > 0 && k.Size() <= 16 && keyhash.Plain(k)}
	var err error
	if s.key, err = keyhash.Of(k); err != nil {
		return nil, err
	}
	s.integer = s.key.IsWord()
	if s.name, err = keyhash.Of(n); err != nil {
		return nil, err
	}
	if n.Size()%8 == 0 && keyhash.Plain(n) {
		s.words = int(n.Size() / 8)
	}
	s.flat = s.keys == byWord && (s.names == byWord || s.names == always)
	s.floats = s.key.Floats() || s.name.Floats()
	s.strings = layout.Strings(k)
	return s, nil
}

// nameOf and valueOf are where the namespace and the value of the entry at e are.
func (s *shape) nameOf(e unsafe.Pointer) unsafe.Pointer  { return unsafe.Add(e, s.nameAt) }
func (s *shape) valueOf(e unsafe.Pointer) unsafe.Pointer { return unsafe.Add(e, s.valueAt) }

// keyBeside is where the key of the entry is whose value is at v.
func (s *shape) keyBeside(v unsafe.Pointer) unsafe.Pointer { return unsafe.Add(v, -int(s.valueAt)) }

// holds reports whether the entry at e has a key and a namespace.
func (s *shape) holds(e, k, n unsafe.Pointer) bool {
	switch s.keys {
	case byText:
		if *(*string)(e) != *(*string)(k) {
			return false
		}
	case byWord:
		if *(*uint64)(e) != *(*uint64)(k) {
			return false
		}
	case byParts:
		if !s.key.Equal(e, k) {
			return false
		}
	}
	switch s.names {
	case always:
		return true
	case byWord:
		return *(*uint64)(unsafe.Add(e, s.nameAt)) == *(*uint64)(n)
	}
	return s.name.Equal(unsafe.Add(e, s.nameAt), n)
}

// hashOf is the hash of the key at k.
func (s *shape) hashOf(k unsafe.Pointer) flow.Hash {
	if s.integer {
		return keyhash.OfWord(*(*uint64)(k))
	}
	return s.key.Hash(k)
}

// place is where an entry belongs: well mixed in all bits if h is.
func (s *shape) place(h flow.Hash, n unsafe.Pointer) uint64 {
	if s.names == always {
		return uint64(h)
	}
	return uint64(h) ^ s.mixed(n)
}

// mixed spreads a namespace over all bits.
func (s *shape) mixed(n unsafe.Pointer) uint64 {
	switch s.words {
	case 0:
		return uint64(s.name.Hash(n)) * mix1
	case 1:
		return mum(*(*uint64)(n)^mix1, mix2)
	case 2:
		w := (*[2]uint64)(n)
		return mum(w[0]^mix1, w[1]^mix2)
	}
	x := uint64(mix2)
	for _, w := range unsafe.Slice((*uint64)(n), s.words) {
		x = mum(x^w^mix1, mix2)
	}
	return x
}

// ownStrings gives a value strings of its own at some offsets. See [Own].
func ownStrings(p unsafe.Pointer, offsets []uintptr) {
	for _, o := range offsets {
		s := (*string)(unsafe.Add(p, o))
		*s = strings.Clone(*s)
	}
}

// fill gives an empty slot its key, with strings of its own, and its namespace.
func (s *shape) fill(e, k, n unsafe.Pointer) {
	if s.flat {
		*(*uint64)(e) = *(*uint64)(k)
		if s.names != always {
			*(*uint64)(unsafe.Add(e, s.nameAt)) = *(*uint64)(n)
		}
		return
	}
	s.key.Layout().Set(e, k)
	ownStrings(e, s.strings)
	if s.names != always {
		s.name.Layout().Set(unsafe.Add(e, s.nameAt), n)
	}
}

// lending is the shape of a table whose keys own their memory already, elsewhere.
func (s *shape) lending() *shape {
	l := *s
	l.strings = nil
	return &l
}

const (
	mix1 = 0x9e3779b97f4a7c15
	mix2 = 0xd6e8feb86659fd93
)

func mum(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

// keep copies the key at k to a place of its own.
func (s *shape) keep(k unsafe.Pointer) unsafe.Pointer {
	l := s.key.Layout()
	p := l.Make(1)
	l.Set(p, k)
	return p
}
