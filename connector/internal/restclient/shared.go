package restclient

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// A process has at most maxConnections to each server, and a [Cache] has at most maxEntries.
const maxConnections, maxEntries = 32, 256

// transport has the connections of all clients. The default transport would keep only two for each server.
var transport = sync.OnceValue(func() http.RoundTripper {
	t, ok := http.DefaultTransport.(*http.Transport)
	if !ok {
		return http.DefaultTransport
	}
	t = t.Clone()
	t.MaxConnsPerHost = maxConnections
	t.MaxIdleConnsPerHost = maxConnections
	return t
})

// Cache shares a response among the clients that have the same URL, token, login and headers. Each table has its own
// client, because it is built from the table's options. The zero value is ready for concurrent use.
type Cache[V any] struct {
	mu      sync.Mutex
	entries map[[sha256.Size]byte]*entry[V]
}

type entry[V any] struct {
	lock  *semaphore.Weighted // guards the other fields, and is held during a request
	value V
	until time.Time
}

// Get returns the value for a client and a key. If there is none, or if it has expired or is stale, one caller at a time
// loads it, with its lifetime. stale may be nil.
func (s *Cache[V]) Get(ctx context.Context, c *Client, key string, stale func(V) bool,
	load func(context.Context) (V, time.Duration, error)) (none V, _ error) {
	e := s.entry(sha256.Sum256(fmt.Appendf(nil, "%q %q %#v %q %q %q", c.URL, c.Token, c.Login, c.LoginParameters, c.Header, key)))
	if err := e.lock.Acquire(ctx, 1); err != nil {
		return none, err
	}
	defer e.lock.Release(1)
	if time.Now().After(e.until) || stale != nil && stale(e.value) {
		value, life, err := load(ctx)
		if err != nil {
			return none, err
		}
		e.value = value
		e.until = time.Now().Add(life)
	}
	return e.value, nil
}

func (s *Cache[V]) entry(key [sha256.Size]byte) *entry[V] {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries[key] == nil {
		if s.entries == nil || len(s.entries) == maxEntries {
			s.entries = map[[sha256.Size]byte]*entry[V]{}
		}
		s.entries[key] = &entry[V]{lock: semaphore.NewWeighted(1)}
	}
	return s.entries[key]
}
