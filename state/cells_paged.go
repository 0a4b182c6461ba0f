package state

// Descriptor says which state this is.
func (c *cells) Descriptor() Descriptor { return c.f.desc }

// Bytes is the memory that the values take, without what keys and values point
// to; that is estimated and added if the store has a disk.
func (c *cells) Bytes() int64 { return c.t.memory() }

// Mount says that entries which the tables lack may be on a disk.
func (c *cells) Mount(m Mount) { c.t.mount(m, &c.f) }

// Entries is how many values there are, here and on disk.
func (c *cells) Entries() int64 { return int64(c.t.len()) }

// Counts is Entries by key group; nil if only the sum is known.
func (c *cells) Counts() []int64 { return c.t.pages.by }

// Changed is how many values have changed since the last Cut, about. It is asked at each step, and so also the time to look at their sizes.
func (c *cells) Changed() int {
	c.t.probe()
	return c.t.pages.dirtied
}

// Cut freezes what has changed since the last Cut.
func (c *cells) Cut(put Put, join bool) { c.t.cut(put, join) }

// Flush begins to put what has changed without freezing it.
func (c *cells) Flush(put Put) { c.t.flush(put) }

// Drain gives about n values of the cut to put.
func (c *cells) Drain(n int) (done bool) { return c.t.drain(n) }

// Settled says that all that was put is on disk.
func (c *cells) Settled() { c.t.settled() }

// Evict lets go of about n bytes.
func (c *cells) Evict(n int64) int64 { return c.t.evict(n) }
