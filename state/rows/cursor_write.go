package rows

import "bytes"

// AfterAppended follows the prefix of [Cursor.Append] in orders that sort after all appended entries.
const AfterAppended = "\xff"

// hotSpare is the spare capacity of a leaf that has grown by several rows of one key, and is likely to get more.
const hotSpare = 192

// Put sets the entry of a key that has an order, and moves to it. It copies the strings, and reads no row.
func (c *Cursor) Put(k Key, order, row string, counts Counts) {
	c.aim(k, order)
	c.put(row, counts)
}

// Append adds an entry after those that were appended with the same prefix, and moves to it. Its order is the prefix
// followed by a sequence number, which is omitted for the first. Any other order of the key that begins with the prefix
// must continue with [AfterAppended].
func (c *Cursor) Append(k Key, prefix, row string, counts Counts) {
	next := c.nextSequence(k, prefix)
	c.wanted = appendSequence(c.wanted, next)
	c.put(row, counts)
}

// AppendAll is [Cursor.Append] without a prefix for one copy of each row, but it modifies each leaf only once. It leaves
// the cursor at no particular entry.
func (c *Cursor) AppendAll(k Key, rows []string) {
	t := c.t
	next := c.nextSequence(k, "")
	for len(rows) > 0 {
		c.wanted = appendSequence(c.wanted[:c.scope], next)
		c.search()
		t.entry = appendEntry(t.entry[:0], c.target, c.matched, t.write(rows[0], Once()))
		last := c.found // the offset of the last new entry
		n := 1
		for ; n < len(rows) && !t.overfull(len(c.leaf)+len(t.entry)); n++ {
			last = c.found + len(t.entry)
			c.wanted = appendSequence(c.wanted[:c.scope], next+int64(n))
			shared := c.scope + commonPrefix(c.key[c.scope:], c.wanted[c.scope:])
			t.entry = appendEntry(t.entry, c.wanted, shared, t.write(rows[n], Once()))
			c.key, c.wanted = c.wanted, c.key
		}
		rows = rows[n:]
		next += int64(n)
		if len(rows) == 0 && !c.atEndOfTree(c.found) {
			last = 0
		}
		spare := 0
		if n > 1 && !t.overfull(len(c.leaf)+len(t.entry)) {
			spare = hotSpare
		}
		c.replaceAndSplit(c.found, c.shortenSuccessor(), last, spare)
	}
}

// nextSequence returns the sequence number of the next entry with a prefix, and leaves the key and the prefix in wanted.
// The entries with that number and all greater ones belong to the same leaf.
func (c *Cursor) nextSequence(k Key, prefix string) int64 {
	c.aim(k, prefix)
	c.search()
	size := len(c.wanted)
	c.wanted = append(c.wanted, AfterAppended...)
	at := c.found
	next := int64(0)
	if !c.below(c.wanted) { // The last entry is in a later leaf, or precedes its separator.
		c.search()
		at = leafHeader
		if bytes.HasPrefix(c.lower, c.wanted[:size]) { // It has not after an I/O error.
			next = sequenceOf(c.lower[size:])
		}
	}
	for ; at < len(c.leaf); at = c.end {
		c.decode(at)
		if string(c.key) >= string(c.wanted) || !bytes.HasPrefix(c.key, c.wanted[:size]) {
			break
		}
		next = sequenceOf(c.key[size:]) + 1
	}
	c.wanted = c.wanted[:size]
	return next
}

func appendSequence(dst []byte, n int64) []byte {
	if n == 0 {
		return dst
	}
	return AppendInteger(dst, n)
}

func sequenceOf(suffix []byte) (n int64) {
	if len(suffix) > 0 {
		n, _ = CutInteger(stringOf(suffix))
	}
	return n
}

// put sets the entry whose key is wanted, and reports whether it is new.
func (c *Cursor) put(row string, counts Counts) (fresh bool) {
	c.search()
	if c.atTarget() {
		c.setRow(row, counts)
		return false
	}
	t := c.t
	t.entry = appendEntry(t.entry[:0], c.target, c.matched, t.write(row, counts))
	c.replace(c.found, c.shortenSuccessor())
	return true
}

// shortenSuccessor handles an entry that shares more with the target, which is inserted before it, than with its former
// predecessor. It adds the new header to the entry buffer, and returns the end of the bytes that the buffer replaces.
func (c *Cursor) shortenSuccessor() (to int) {
	t := c.t
	to = c.found
	if to < len(c.leaf) {
		if shared, suffix, end := entryAt(c.leaf, to); shared == c.matched {
			more := commonPrefix(c.leaf[suffix:valueStart(c.leaf, end)], c.target[shared:])
			to = suffix + more
			t.entry = appendHeader(t.entry, shared+more, end-to)
		}
	}
	return to
}

// SetCounts changes the counts of the entry. An entry with zero counts still exists.
func (c *Cursor) SetCounts(counts Counts) {
	if c.exists() {
		c.t.value = makeValue(c.t.value, c.value().reference(), counts)
		c.setValue(c.t.value)
	}
}

func (c *Cursor) setRow(row string, counts Counts) {
	c.release()
	c.setValue(c.t.write(row, counts))
}

func (c *Cursor) setValue(v value) {
	c.t.entry = appendEntry(c.t.entry[:0], c.key, c.shared, v)
	c.replace(c.at, c.end)
	if c.version == c.t.version {
		c.decode(c.at)
	}
}

// release records that the entry no longer refers to its record.
func (c *Cursor) release() {
	if p, ok := c.value().position(); ok {
		c.t.log.release(c.group, p)
	}
}

// Delete removes the entry, without reading its row. Next moves to the entry after it.
func (c *Cursor) Delete() {
	if c.exists() {
		c.deleteInLeaf(false)
	}
}

// DeleteRest removes the entry, and all that Next would visit.
func (c *Cursor) DeleteRest() {
	for ok := c.exists() || c.Next(); ok; ok = c.Next() {
		c.deleteInLeaf(true)
	}
}

// deleteInLeaf removes the entry, and with rest the later entries of the scope that its leaf has.
func (c *Cursor) deleteInLeaf(rest bool) {
	t := c.t
	from := c.at
	common := c.shared // between the predecessor and all deleted keys
	t.entry = t.entry[:0]
	for c.release(); c.end < len(c.leaf); c.release() {
		shared, suffix, end := entryAt(c.leaf, c.end)
		common = min(common, shared)
		if !rest || shared < c.scope {
			t.entry = append(appendHeader(t.entry, common, shared-common+end-suffix), c.key[common:shared]...)
			c.replace(from, suffix)
			return
		}
		c.decode(c.end)
	}
	if from == leafHeader {
		t.removeLeaf(c.group, c.key)
	} else {
		c.replace(from, c.end)
	}
}

// replace puts the table's entry buffer in place of a part of the leaf, which does not precede the last search's result.
func (c *Cursor) replace(from, to int) {
	keep := 0
	if c.atEndOfTree(from) {
		keep = from
	}
	c.replaceAndSplit(from, to, keep, 0)
}

func (c *Cursor) atEndOfTree(offset int) bool { return offset == len(c.leaf) && c.upper == nil }

// replaceAndSplit implements replace. An overfull leaf is split in the middle, but not before the offset keep, so that
// ascending keys leave full leaves behind.
func (c *Cursor) replaceAndSplit(from, to, keep, spare int) {
	t := c.t
	place := t.modify(c.group, c.number)
	c.leaf = spliceWithSpare(c.leaf, from, to, t.entry, spare)
	t.assign(place, c.leaf)
	c.version = t.version
	c.end = 0
	if t.overfull(len(c.leaf)) {
		t.split(c.group, c.key, max(keep, len(c.leaf)/2))
	}
}
