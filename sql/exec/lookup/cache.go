package lookup

import "github.com/weirflow/weir/flow"

// entry has the rows of one key.
type entry struct {
	rows    []byte // encoded, one after another
	count   int64
	expires flow.Time
}

// entryOverhead estimates the memory of an entry and its slot in a map, in bytes.
const entryOverhead = 96

// cache approximates LRU with two generations, each of which takes half of the limits. It has no clock.
type cache struct {
	maxRows, maxBytes int64
	young, old        map[string]*entry
	rows, bytes       int64 // of the young generation
}

// get returns nil unless the cache has a valid entry.
func (c *cache) get(key []byte, now flow.Time) *entry {
	if e := c.young[string(key)]; e != nil && now < e.expires {
		return e
	}
	e := c.old[string(key)]
	if e == nil || now >= e.expires {
		return nil
	}
	c.put(string(key), e)
	return e
}

func (c *cache) put(key string, e *entry) {
	rows, bytes := max(e.count, 1), int64(len(key)+cap(e.rows)+entryOverhead)
	if rows > c.maxRows/2 || bytes > c.maxBytes/2 {
		return
	}
	if c.young == nil || c.rows+rows > c.maxRows/2 || c.bytes+bytes > c.maxBytes/2 {
		c.young, c.old, c.rows, c.bytes = map[string]*entry{}, c.young, 0, 0
	}
	c.young[key] = e
	c.rows += rows
	c.bytes += bytes
}
