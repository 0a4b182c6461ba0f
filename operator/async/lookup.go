package async

import (
	"context"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// LookupConfig configures a lookup join.
type LookupConfig[L any, K comparable, R, Out any] struct {
	// Key extracts the lookup key of a record. It runs on the task's goroutine.
	Key func(L) K
	// Lookup queries the external system, and returns false if the key has no match. It is called concurrently from
	// many goroutines and must honour its context.
	Lookup func(context.Context, K) (R, bool, error)
	// Join combines a record with the result of its lookup. It runs on the task's goroutine.
	Join func(v L, found R, ok bool) Out
	// CacheSize is the number of lookup results, including misses, that each subtask caches. The least recently used
	// entry is evicted first. Default: no cache.
	CacheSize int
	// CacheTTL is how long a cached result remains valid. Default: no expiry.
	CacheTTL time.Duration
	Options
}

// found is the answer to a lookup.
type found[R any] struct {
	value R
	ok    bool
}

// NewLookup returns an operator that joins each record with the result of a lookup of its key. Concurrent lookups of
// the same key share one call.
func NewLookup[L any, K comparable, R, Out any](cfg LookupConfig[L, K, R, Out]) operator.Operator {
	ask := func(ctx context.Context, k K) (found[R], error) {
		v, ok, err := cfg.Lookup(ctx, k)
		return found[R]{v, ok}, err
	}
	answer := func(v L, f found[R]) Out { return cfg.Join(v, f.value, f.ok) }
	b := &lookups[K, found[R], entry[L, Out]]{
		cache: newCache[K, found[R]](cfg.CacheSize, flow.Span(cfg.CacheTTL)),
		calls: map[K]*call[K, found[R], entry[L, Out]]{},
	}
	return newCaller(cfg.Options, cfg.Key, ask, answer, b)
}

// lookups is the book of a lookup join.
type lookups[K comparable, R, E any] struct {
	cache *cache[K, R]
	calls map[K]*call[K, R, E]
}

func (l *lookups[K, R, E]) find(k K, now flow.Time) (R, bool) { return l.cache.get(k, now) }
func (l *lookups[K, R, E]) underWay(k K) *call[K, R, E]       { return l.calls[k] }
func (l *lookups[K, R, E]) begin(c *call[K, R, E]) {
	if itself := c.question; itself == c.question { // one with a NaN in it would stay for ever
		l.calls[c.question] = c
	}
}
func (l *lookups[K, R, E]) end(c *call[K, R, E], now flow.Time) {
	delete(l.calls, c.question)
	if c.err == nil {
		l.cache.put(c.question, c.answer, now)
	}
}
