package ordered

// Cursor iterates over the values of a [Set] in ascending order. It is invalidated when the set is modified.
//
//	for c := set.Seek(from); c.Valid() && c.Value() < to; c.Next() { … }
type Cursor struct {
	set   Set
	leaf  page
	index int
	end   string // where the next leaf begins, or "" in the last leaf
}

// Seek returns a cursor at the first value that is not less than from.
func (s *Set) Seek(from string) (c Cursor) {
	c.leaf, c.end = s.leaf(from)
	c.set = *s
	if from != "" {
		c.index, _ = c.leaf.search(from)
	}
	if !c.Valid() {
		c.nextLeaf()
	}
	return c
}

// Valid reports whether the cursor is at a value.
func (c *Cursor) Valid() bool { return c.index < c.leaf.len() }

// Value returns the current value. The string is valid until the set is modified.
func (c *Cursor) Value() string { return c.leaf.value(c.index) }

// Count returns the count of the current value.
func (c *Cursor) Count() int64 { return c.leaf.count(c.index) }

// Next advances to the next value.
func (c *Cursor) Next() {
	c.index++
	if !c.Valid() {
		c.nextLeaf()
	}
}

// nextLeaf descends from the root again. Links between leaves would avoid that, but each split and removal would have
// to rewrite a neighbour.
func (c *Cursor) nextLeaf() {
	if c.end != "" {
		c.leaf, c.end = c.set.leaf(c.end)
		c.index = 0
	}
}

// Successor, appended to a value, gives the least string that is greater.
const Successor = "\x00"
