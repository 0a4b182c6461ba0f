package streamlog

import "sync"

// indexCache keeps recently used indexes of sealed files. It has two generations: when the current one reaches half of
// the capacity, it replaces the previous one.
type indexCache struct {
	capacity int
	mu       struct {
		sync.Mutex
		current, previous map[indexKey]index
		size              int
	}
}

type indexKey struct {
	file     *file
	position uint32
}

// indexOverhead estimates the memory of a map entry.
const indexOverhead = 96

func newIndexCache(capacity int) *indexCache {
	c := &indexCache{capacity: capacity}
	c.mu.current = map[indexKey]index{}
	return c
}

// get returns nil if the index is not cached.
func (c *indexCache) get(key indexKey) index {
	c.mu.Lock()
	current, previous := c.mu.current[key], c.mu.previous[key]
	c.mu.Unlock()
	if current != nil || previous == nil {
		return current
	}
	c.put(key, previous)
	return previous
}

func (c *indexCache) put(key indexKey, x index) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.size+len(x) > c.capacity/2 {
		c.mu.current, c.mu.previous, c.mu.size = map[indexKey]index{}, c.mu.current, 0
	}
	c.mu.current[key] = x
	c.mu.size += len(x) + indexOverhead
}
