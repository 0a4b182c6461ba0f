package streamlog

import (
	"maps"
	"sync"
)

// cache keeps recently used parts of sealed files. It has two generations: when the current one reaches half of the
// capacity, it replaces the previous one.
type cache struct {
	capacity int
	mu       struct {
		sync.Mutex
		current, previous map[cacheKey][]byte
		size              int
	}
}

type cacheKey struct {
	file           *file
	position, size int64
}

// moved returns the key of the part that is n parts of this size later.
func (k cacheKey) moved(n int64) cacheKey { return cacheKey{k.file, k.position + n*k.size, k.size} }

// cacheOverhead estimates the memory of a map entry.
const cacheOverhead = 96

func newCache(capacity int) *cache {
	c := &cache{capacity: capacity}
	c.mu.current = map[cacheKey][]byte{}
	return c
}

// get returns nil if the part is not cached.
func (c *cache) get(key cacheKey) []byte {
	c.mu.Lock()
	current, previous := c.mu.current[key], c.mu.previous[key]
	c.mu.Unlock()
	if current != nil || previous == nil {
		return current
	}
	c.put(key, previous)
	return previous
}

// has does not count as a use.
func (c *cache) has(key cacheKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.current[key] != nil || c.mu.previous[key] != nil
}

func (c *cache) put(key cacheKey, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.size+len(data) > c.capacity/2 {
		c.mu.current, c.mu.previous, c.mu.size = map[cacheKey][]byte{}, c.mu.current, 0
	}
	c.mu.current[key] = data
	c.mu.size += len(data) + cacheOverhead
}

// evict removes all parts of a file.
func (c *cache) evict(f *file) {
	c.mu.Lock()
	defer c.mu.Unlock()
	matches := func(key cacheKey, _ []byte) bool { return key.file == f }
	maps.DeleteFunc(c.mu.current, matches)
	maps.DeleteFunc(c.mu.previous, matches)
}
