package streamlog

import (
	"maps"
	"sync"
)

// cache keeps recently used parts of sealed files. It has two generations: when the current one reaches half of the
// capacity, it replaces the previous one.
type cache[V any] struct {
	capacity int
	mu       struct {
		sync.Mutex
		current, previous map[cacheKey]cached[V]
		size              int
	}
}

type cached[V any] struct {
	value V
	// size is never 0.
	size int
}

type cacheKey struct {
	file           string
	position, size int64
}

// moved returns the key of the part that is n parts of this size later.
func (k cacheKey) moved(n int64) cacheKey { return cacheKey{k.file, k.position + n*k.size, k.size} }

// cacheOverhead estimates the memory of a map entry.
const cacheOverhead = 96

func newCache[V any](capacity int) *cache[V] {
	c := &cache[V]{capacity: capacity}
	c.mu.current = map[cacheKey]cached[V]{}
	return c
}

// get returns the zero value if the part is not cached.
func (c *cache[V]) get(key cacheKey) V {
	c.mu.Lock()
	current, previous := c.mu.current[key], c.mu.previous[key]
	c.mu.Unlock()
	if current.size > 0 || previous.size == 0 {
		return current.value
	}
	c.put(key, previous.value, previous.size)
	return previous.value
}

// has does not count as a use.
func (c *cache[V]) has(key cacheKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.current[key].size > 0 || c.mu.previous[key].size > 0
}

func (c *cache[V]) put(key cacheKey, value V, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.size+size > c.capacity/2 {
		c.mu.current, c.mu.previous, c.mu.size = map[cacheKey]cached[V]{}, c.mu.current, 0
	}
	c.mu.current[key] = cached[V]{value, size}
	c.mu.size += size + cacheOverhead
}

// evict removes all parts of a file.
func (c *cache[V]) evict(f *file) {
	c.mu.Lock()
	defer c.mu.Unlock()
	matches := func(key cacheKey, _ cached[V]) bool { return key.file == f.Name }
	maps.DeleteFunc(c.mu.current, matches)
	maps.DeleteFunc(c.mu.previous, matches)
}
