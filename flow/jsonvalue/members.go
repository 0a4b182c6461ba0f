package jsonvalue

import (
	"encoding/json"
	"slices"
	"strings"
)

// Members finds the raw values of selected keys in JSON objects, for callers whose schema is known only at run time.
type Members struct {
	r         reader
	names     []string
	fold      bool
	keys      []matchedKey          // of the last object, by position: most objects have the same keys in the same order
	others    map[string]matchedKey // keys that equal no name
	exact     []bool                // by name, if fold is set: the current object has a key that matches exactly
	unmatched string                // a key of the current object that matches no name
}

// matchedKey is a key with the index of the name that it matches, or -1.
type matchedKey struct {
	key    string
	name   int
	folded bool
}

// MembersOf returns a Members that matches these keys exactly.
func MembersOf(names ...string) *Members { return &Members{names: names} }

// FoldedMembersOf is like [MembersOf], but a key that equals none of the names also matches the first name from which
// it differs only in case. An exact match takes precedence, wherever it is in the object.
func FoldedMembersOf(names ...string) *Members {
	return &Members{names: names, fold: true, exact: make([]bool, len(names))}
}

// Find sets each element of values, one per name, to a subslice of data, or to nil if the object lacks that key. If a
// key is repeated, the last occurrence wins. Find returns false if data is not a JSON object.
func (m *Members) Find(data []byte, values [][]byte) bool {
	clear(values)
	clear(m.exact)
	m.unmatched = ""
	position := 0
	return m.r.members(data, func(key, value []byte) {
		if position == len(m.keys) {
			m.keys = append(m.keys, m.match(key))
		} else if m.keys[position].key != string(key) {
			m.keys[position] = m.match(key)
		}
		switch k := &m.keys[position]; {
		case k.name < 0:
			m.unmatched = k.key
		case !m.fold:
			values[k.name] = value
		case !k.folded || !m.exact[k.name]:
			values[k.name] = value
			m.exact[k.name] = !k.folded
		}
		position = min(position+1, maxKnown-1) // Bounds the cache if objects have very many keys.
	})
}

// Unmatched returns a key of the last object that matches none of the names, or "".
func (m *Members) Unmatched() string { return m.unmatched }

// match looks up a key. It allocates only for a key that is not spelled like one of the names, once.
func (m *Members) match(key []byte) matchedKey {
	for i, name := range slices.Backward(m.names) {
		if name == string(key) {
			return matchedKey{key: name, name: i}
		}
	}
	if k, ok := m.others[string(key)]; ok {
		return k
	}
	k := matchedKey{key: string(key), name: -1, folded: true}
	if m.fold {
		k.name = slices.IndexFunc(m.names, func(name string) bool { return strings.EqualFold(name, k.key) })
	}
	if m.others == nil {
		m.others = map[string]matchedKey{}
	}
	if len(m.others) < maxKnown && len(key) <= maxCachedKey {
		m.others[k.key] = k
	}
	return k
}

// maxCachedKey is the length in bytes of the longest key that match remembers.
const maxCachedKey = 256

// EachMember calls f with each key of an object and its raw value, in order. It returns false if data is not a JSON
// object.
func EachMember(data []byte, f func(key string, value []byte)) bool {
	var r reader
	return r.members(data, func(key, value []byte) { f(string(key), value) })
}

// EachElement calls f with the raw value of each element of an array, in order. It returns false if data is not a JSON
// array.
func EachElement(data []byte, f func(value []byte)) bool {
	r := reader{data: data}
	r.space()
	if !r.literal("[") {
		return false
	}
	r.space()
	for more, ok := !r.literal("]"), false; more; {
		r.space()
		from := r.at
		if !r.skip(0) {
			return false
		}
		f(data[from:r.at:r.at])
		if more, ok = r.more(']'); !more && !ok {
			return false
		}
	}
	r.space()
	return r.at == len(data)
}

// TextOf returns the contents of a JSON string. The result shares memory with value if the string has no escapes.
func TextOf(value []byte) (text string, ok bool) {
	if len(value) < 2 || value[0] != '"' {
		return "", false
	}
	if end, escaped, ok := stringEnd(value, 1); ok && !escaped && end == len(value)-1 {
		return stringOf(value[1:end]), true
	}
	var unescaped string // It escapes to the heap, which the result must not.
	err := json.Unmarshal(value, &unescaped)
	return unescaped, err == nil
}

func (r *reader) members(data []byte, f func(key, value []byte)) bool {
	r.data = data
	r.at = 0
	r.spare = r.spare[:0]
	defer func() { r.data = nil }()
	r.space()
	if r.next() != '{' {
		return false
	}
	r.at++
	r.space()
	if r.next() == '}' {
		r.at++
	} else {
		for more, ok := true, false; more; {
			key, fine := r.quoted()
			r.space()
			if !fine || !r.literal(":") {
				return false
			}
			r.space()
			from := r.at
			if !r.skip(0) {
				return false
			}
			f(key, data[from:r.at:r.at])
			if more, ok = r.more('}'); !more && !ok {
				return false
			}
		}
	}
	r.space()
	return r.at == len(data)
}
