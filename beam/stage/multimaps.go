package stage

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/state"
)

// multimaps stores multimap state: a map from map keys to bags, for each user key and window. A bag's name is the
// window followed by the map key. index lists the names, so that a map can be enumerated.
type multimaps struct {
	bags
	index *state.Maps[string, string, bool]
}

func (m *multimaps) open(s state.Store, d state.Descriptor) (err error) {
	if err = m.bags.open(s, d); err != nil {
		return err
	}
	d.Name += " keys"
	m.index, err = state.NewMaps[string, string, bool](s, d)
	return err
}

// mapChange is a bundle's uncommitted change to a map: an optional clear, followed by changes to entries.
type mapChange struct {
	cleared bool
	entries map[string]*bagChange // by bag name
}

func (c *mapChange) entry(name string) *bagChange {
	e := c.entries[name]
	if e == nil {
		if c.entries == nil {
			c.entries = map[string]*bagChange{}
		}
		e = &bagChange{cleared: c.cleared}
		c.entries[name] = e
	}
	return e
}

// clear clears the map, and discards earlier changes to its entries.
func (c *mapChange) clear() {
	c.cleared = true
	c.entries = nil
}

// windowPrefix returns the prefix of the names of a window's bags.
func windowPrefix(window string) string { return asString(coder.AppendBytes(nil, asBytes(window))) }

// read is bags.read for the values of one map key.
func (m *multimaps) read(o stateKey, name string, c *mapChange, token []byte) (data, next []byte, err error) {
	var e *bagChange
	if c != nil {
		if e = c.entries[name]; e == nil && c.cleared {
			return nil, nil, nil
		}
	}
	return m.bags.read(o, name, e, token)
}

// keys returns a page of a map's keys after a continuation token: see list.
func (m *multimaps) keys(o stateKey, window string, c *mapChange, token []byte) (data, next []byte) {
	keys, more := m.list(o, window, c, token)
	for _, e := range keys {
		data = append(data, e.data...)
	}
	if more {
		next = tokenAfter(keys[len(keys)-1].key)
	}
	return data, next
}

// entries returns a page of a map's keys after a continuation token, each with an iterable of its values.
func (m *multimaps) entries(o stateKey, window string, c *mapChange, value *coder.Coder, token []byte) (data, next []byte, err error) {
	keys, more := m.list(o, window, c, token)
	for i, e := range keys {
		if len(data) >= responseBytes {
			return data, tokenAfter(keys[i-1].key), nil
		}
		data = append(data, e.data...)
		if data, err = m.values(data, o, windowPrefix(window)+e.key, c, value); err != nil {
			return nil, nil, err
		}
	}
	if more {
		next = tokenAfter(keys[len(keys)-1].key)
	}
	return data, next, nil
}

// values appends all values of one map key as an iterable: their count, then the values.
func (m *multimaps) values(data []byte, o stateKey, name string, c *mapChange, value *coder.Coder) ([]byte, error) {
	start := len(data)
	data = append(data, 0, 0, 0, 0)
	for token := []byte(nil); ; {
		some, next, err := m.read(o, name, c, token)
		if err != nil {
			return nil, err
		}
		data = append(data, some...)
		if len(data)-start > maxValues {
			return nil, fmt.Errorf("a key of the map has more than %d MB of values, too many for one entry; read the keys, and the values of each", maxValues>>20)
		}
		if token = next; token == nil {
			break
		}
	}
	n := uint32(0)
	for rest := data[start+4:]; len(rest) > 0; n++ {
		size, err := value.Skip(rest)
		if err != nil {
			return nil, err
		}
		rest = rest[size:]
	}
	binary.BigEndian.PutUint32(data[start:], n)
	return data, nil
}

// maxValues limits the bytes of one entry's values, because a worker reads an entry as a whole.
const maxValues = 256 << 20

// tokenAfter returns the continuation token that resumes after key. It has a prefix, because a key may be empty but a
// token may not.
func tokenAfter(key string) []byte { return append([]byte{1}, key...) }

// list returns a map's keys after a continuation token in byte order, as many as fit into a response, and whether more
// remain.
func (m *multimaps) list(o stateKey, window string, c *mapChange, token []byte) (keys []entry[string], more bool) {
	prefix := windowPrefix(window)
	var found firstEntries[string]
	add := func(name string) {
		if key := name[len(prefix):]; len(token) == 0 || key > asString(token[1:]) {
			found.add(key, asBytes(key))
		}
	}
	if c == nil || !c.cleared {
		m.index.Each(o.hash, o.key, func(name string, _ bool) bool {
			if strings.HasPrefix(name, prefix) && (c == nil || c.entries[name] == nil) {
				add(name)
			}
			return true
		})
	}
	if c != nil {
		for name, e := range c.entries {
			if _, base := m.index.Get(o.hash, o.key, name); len(e.added) > 0 || base && !e.cleared {
				add(name)
			}
		}
	}
	found.cut()
	return found.entries, found.more
}

// write applies a bundle's change, and reports whether it added a map key.
func (m *multimaps) write(o stateKey, window string, c *mapChange, keepTokens bool) (more bool) {
	if c.cleared {
		m.clear(o, window)
	}
	for name, e := range c.entries {
		switch was, is := m.bags.write(o, name, e, keepTokens); {
		case was && !is:
			m.index.Put(o.hash, o.key, strings.Clone(name), true)
			more = true
		case !was && is:
			m.index.Delete(o.hash, o.key, name)
		}
	}
	return more
}

// clear removes a window's map.
func (m *multimaps) clear(o stateKey, window string) {
	prefix := windowPrefix(window)
	var names []string
	m.index.Each(o.hash, o.key, func(name string, _ bool) bool {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
		return true
	})
	for _, name := range names {
		m.bags.clear(o, name)
		m.index.Delete(o.hash, o.key, name)
	}
}
