package rows

// Move gives the entry, which belongs to k, other counts and another order that k does not have yet. The row stays where
// it is, and the cursor follows the entry.
func (c *Cursor) Move(k Key, order string, counts Counts) {
	if !c.exists() {
		return
	}
	reference := append(make([]byte, 0, maxInline+1), c.value().reference()...)
	c.setValue(c.t.write("", Once())) // Delete must not release the record.
	c.Delete()
	c.Put(k, order, "", Once())
	if c.exists() {
		c.t.value = makeValue(c.t.value, reference, counts)
		c.setValue(c.t.value)
	}
	if c.t.sweep != nil { // It may have passed the new place, but not the old one.
		c.moveIfDoomed()
	}
}
