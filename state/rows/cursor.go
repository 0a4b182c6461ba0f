package rows

import (
	"bytes"

	"github.com/weirflow/weir/flow"
)

// Cursor reads and modifies the entries of a [Table]. An operator creates a few cursors, and reuses them.
//
//	for ok := c.Seek(key, ""); ok; ok = c.Next() { … }
//
// A cursor remembers the key of its entry, so it remains usable whatever happens to the table. If that entry has been
// deleted, it has an empty row and zero counts, and Next continues after it. A search for a later entry in the same leaf
// starts where the previous one ended, so reading a key and then modifying it costs one descent.
type Cursor struct {
	t     *Table
	group flow.KeyGroup
	hash  flow.Hash // of the last key that was sought
	// The entries that Next visits begin with the first scope bytes of target. A scan continues in the later key groups.
	scope    int
	scanning bool
	key      []byte // of the current entry
	wanted   []byte // the argument of search
	target   []byte // the argument of the last search

	// The other fields are valid while version is that of the index.
	version uint64
	leafRange
	found, matched int // the result of searchLeaf for target
	// The offsets of the current entry, of its value and of its end. end is 0 if they are unknown.
	at, valueAt, end int
	shared           int
}

// Cursor returns a new cursor, which is at no entry.
func (t *Table) Cursor() *Cursor { return &Cursor{t: t} }

// Seek moves to the first entry of a key whose order is not less than from, and reports whether there is one.
func (c *Cursor) Seek(k Key, from string) bool {
	c.aim(k, from)
	c.search()
	return c.settle(c.found)
}

// Find moves to the entry of a key that has an order, and reports whether it exists.
func (c *Cursor) Find(k Key, order string) bool { return c.Seek(k, order) && c.Order() == order }

// Scan moves to the first entry of a slice, and reports whether there is one. Next then visits the whole slice, key by key.
func (c *Cursor) Scan(slice int64) bool {
	c.wanted = AppendInteger(c.wanted[:0], slice)
	return c.start(c.t.groups.First, len(c.wanted), true)
}

// Next moves to the next entry of the key, or of the slice after Scan, and reports whether there is one. It must not be
// called after a move has returned false.
func (c *Cursor) Next() bool {
	if c.positioned() {
		return c.settle(c.end)
	}
	c.wanted = append(append(c.wanted[:0], c.key...), 0)
	c.search()
	return c.settle(c.found)
}

// Key returns the key of the entry. Its string is valid until the cursor moves.
func (c *Cursor) Key() Key {
	slice, key, _ := splitKey(stringOf(c.key))
	return Key{Hash: codecs().hash(key), Key: key, Slice: slice}
}

// Order returns the order of the entry. It is valid until the cursor moves.
func (c *Cursor) Order() string {
	if c.scanning {
		_, _, order := splitKey(stringOf(c.key))
		return order
	}
	return stringOf(c.key[c.scope:])
}

// Counts returns the counts of the entry.
func (c *Cursor) Counts() Counts {
	if !c.exists() {
		return Counts{}
	}
	return c.value().counts()
}

// Row returns the row of the entry, which may require a read from its file. The string never changes, so the output may
// refer to it. It is empty after an error.
func (c *Cursor) Row() string {
	if !c.exists() {
		return ""
	}
	if p, ok := c.value().position(); ok {
		return c.t.log.read(c.group, p, true)
	}
	inline := c.value().reference()
	row := c.t.log.allocate(len(inline) - 1)
	copy(row, inline)
	return stringOf(row)
}

// HasRow reports whether the entry has the given row. It does not read a row of a different size class.
func (c *Cursor) HasRow(row string) bool {
	if !c.exists() {
		return false
	}
	if p, ok := c.value().position(); ok {
		return p.class == classOf(recordSize(row)) && c.t.log.read(c.group, p, true) == row
	}
	inline := c.value().reference()
	return string(inline[:len(inline)-1]) == row
}

func (c *Cursor) value() value { return c.leaf[c.valueAt:c.end] }

func (c *Cursor) positioned() bool { return c.version == c.t.version && c.end > 0 }

// exists finds the current entry again if necessary, and returns false if it has been deleted.
func (c *Cursor) exists() bool { return c.positioned() || c.findAgain() }

func (c *Cursor) findAgain() bool {
	c.wanted = append(c.wanted[:0], c.key...)
	c.search()
	return c.atTarget()
}

// atTarget makes the target the current entry, and reports whether the search has found it.
func (c *Cursor) atTarget() bool {
	if c.found == len(c.leaf) {
		return false
	}
	shared, suffix, end := entryAt(c.leaf, c.found)
	if !bytes.Equal(c.leaf[suffix:valueStart(c.leaf, end)], c.target[shared:]) {
		return false
	}
	c.decode(c.found)
	return true
}

// aim prepares a search for an entry of a key.
func (c *Cursor) aim(k Key, order string) {
	c.enter(flow.KeyGroupOf(k.Hash, len(c.t.owners)))
	c.hash = k.Hash
	c.wanted = appendKey(c.wanted[:0], k)
	c.scope = len(c.wanted)
	c.scanning = false
	c.wanted = append(c.wanted, order...)
}

func (c *Cursor) enter(g flow.KeyGroup) {
	if g != c.group {
		c.group = g
		c.leaf = nil
	}
}

// start moves to the first entry of a key group that is not less than wanted.
func (c *Cursor) start(g flow.KeyGroup, scope int, scanning bool) bool {
	if int(g) >= len(c.t.owners) { // The task has no key groups.
		return false
	}
	c.enter(g)
	c.scope = scope
	c.scanning = scanning
	c.search()
	return c.settle(c.found)
}

// search finds the place of wanted in its leaf, and makes it the target and the current key.
func (c *Cursor) search() {
	if c.leaf != nil && c.version == c.t.version && string(c.wanted) >= string(c.target) && c.below(c.wanted) {
		c.matched = min(c.matched, commonPrefix(c.wanted, c.target))
	} else {
		c.leafRange = c.t.leafOf(c.group, c.hash, c.wanted)
		c.version = c.t.version
		c.found = leafHeader
		c.matched = 0
	}
	c.target = append(c.target[:0], c.wanted...)
	c.key = append(c.key[:0], c.wanted...)
	c.found, c.matched = searchLeaf(c.leaf, c.target, c.found, c.matched)
	c.end = 0
}

// below reports whether a key precedes the next leaf.
func (r *leafRange) below(key []byte) bool { return r.upper == nil || string(key) < string(r.upper) }

// settle moves to the entry at an offset, or to the first one of a later leaf, and reports whether it is in the scope.
func (c *Cursor) settle(at int) bool {
	for {
		scope := c.target[:c.scope]
		if at < len(c.leaf) {
			c.decode(at)
			if c.shared >= c.scope || bytes.HasPrefix(c.key, scope) {
				return true
			}
		}
		switch {
		case at == len(c.leaf) && c.upper != nil && bytes.HasPrefix(c.upper, scope):
			c.wanted = append(c.wanted[:0], c.upper...)
		case c.scanning && c.group+1 < c.t.groups.End:
			c.enter(c.group + 1)
			c.wanted = append(c.wanted[:0], scope...)
		default:
			return false
		}
		c.search()
		at = c.found
	}
}

// decode moves to the entry at an offset. The current key must have the prefix that it shares with its predecessor.
func (c *Cursor) decode(at int) {
	var suffix int
	c.shared, suffix, c.end = entryAt(c.leaf, at)
	c.at = at
	c.valueAt = valueStart(c.leaf, c.end)
	c.key = append(c.key[:c.shared], c.leaf[suffix:c.valueAt]...)
}
