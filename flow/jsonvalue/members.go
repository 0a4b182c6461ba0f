package jsonvalue

import "encoding/json"

// Members finds the raw values of selected keys in JSON objects, for callers whose schema is known only at run time.
type Members struct {
	r     reader
	names []string
	order []int // by place in the last object: which name it was, or -1
}

// MembersOf returns a Members that matches these keys exactly.
func MembersOf(names ...string) *Members { return &Members{names: names} }

// Find sets each element of values, one per name, to a subslice of data, or to nil if the object lacks that key. If a
// key is repeated, the last occurrence wins. Find returns false if data is not a JSON object.
func (m *Members) Find(data []byte, values [][]byte) bool {
	clear(values)
	place := 0
	return m.r.members(data, func(key, value []byte) {
		if place == len(m.order) {
			m.order = append(m.order, -1)
		}
		// Most objects have the same keys in the same order.
		if i := m.order[place]; i < 0 || m.names[i] != string(key) {
			m.order[place] = -1
			for i, n := range m.names {
				if n == string(key) {
					m.order[place] = i
				}
			}
		}
		if i := m.order[place]; i >= 0 {
			values[i] = value
		}
		place++
		if place == maxKnown { // and not each object has keys of its own
			place--
		}
	})
}

// EachMember calls f with each key of an object and its raw value, in order. It returns false if data is not a JSON
// object.
func EachMember(data []byte, f func(key string, value []byte)) bool {
	var r reader
	return r.members(data, func(key, value []byte) { f(string(key), value) })
}

// TextOf returns the contents of a JSON string. The result shares memory with value if the string has no escapes.
func TextOf(value []byte) (text string, ok bool) {
	if len(value) < 2 || value[0] != '"' {
		return "", false
	}
	if end, escaped, ok := stringEnd(value, 1); ok && !escaped && end == len(value)-1 {
		return stringOf(value[1:end]), true
	}
	err := json.Unmarshal(value, &text)
	return text, err == nil
}

func (r *reader) members(data []byte, f func(key, value []byte)) bool {
	r.data, r.at, r.spare = data, 0, r.spare[:0]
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
			if r.space(); !fine || !r.literal(":") {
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
