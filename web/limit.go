package web

import (
	"container/list"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// rateLimits count requests for each token, or each address of those without one.
type rateLimits struct {
	rate  rate.Limit
	burst int
	mu    struct {
		sync.Mutex
		of map[string]*rateLimit
	}
}

type rateLimit struct {
	*rate.Limiter
	used time.Time
}

// maxMeters bounds the addresses that are remembered. When there are more, those that have been
// quiet the longest are forgotten: they start with a full burst again.
const maxMeters = 4096

func newMeters(perSecond float64, burst int) *rateLimits {
	m := &rateLimits{rate: rate.Limit(perSecond), burst: burst}
	m.mu.of = map[string]*rateLimit{}
	return m
}

// take counts one request; false if that is too many.
func (m *rateLimits) take(key string, now time.Time) bool {
	return m.meter(key, now).AllowN(now, 1)
}

func (m *rateLimits) meter(key string, now time.Time) *rateLimit {
	m.mu.Lock()
	defer m.mu.Unlock()
	one, ok := m.mu.of[key]
	if !ok {
		if len(m.mu.of) >= maxMeters {
			m.forgetLocked()
		}
		one = &rateLimit{Limiter: rate.NewLimiter(m.rate, m.burst)}
		m.mu.of[key] = one
	}
	one.used = now
	return one
}

// forgetLocked removes the older half, roughly: map order picks, the mean decides.
func (m *rateLimits) forgetLocked() {
	var oldest, newest time.Time
	for _, one := range m.mu.of {
		if oldest.IsZero() || one.used.Before(oldest) {
			oldest = one.used
		}
		if one.used.After(newest) {
			newest = one.used
		}
	}
	middle := oldest.Add(newest.Sub(oldest) / 2)
	for key, one := range m.mu.of {
		if !one.used.After(middle) {
			delete(m.mu.of, key)
		}
	}
}

// semaphore is a counted number of things that may be going on at one time.
type semaphore chan struct{}

func (p semaphore) take() bool {
	select {
	case p <- struct{}{}:
		return true
	default:
		return false
	}
}

func (p semaphore) free() { <-p }

// boundedListener takes no more connections than it has places. When they are all taken, the oldest connection that has not
// asked for anything yet makes room: who connects and says nothing keeps nobody out.
type boundedListener struct {
	net.Listener
	max    int
	freed  chan struct{} // 1: there is a place
	closed chan struct{}
	once   sync.Once
	mu     struct {
		sync.Mutex
		taken  int
		silent list.List // of *boundedConn, the oldest first
	}
}

// boundedConn is a connection with a place.
type boundedConn struct {
	net.Conn
	l *boundedListener
	// by l.mu:
	placed bool
	silent *list.Element // nil: it has asked for something
}

func newBoundedListener(l net.Listener, n int) *boundedListener {
	return &boundedListener{Listener: l, max: n, freed: make(chan struct{}, 1), closed: make(chan struct{})}
}

func (l *boundedListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &boundedConn{Conn: raw, l: l}
	for !l.place(c) {
		select {
		case <-l.freed:
		case <-l.closed:
			return nil, errors.Join(net.ErrClosed, raw.Close())
		}
	}
	return c, nil
}

// place gives a connection a place, if there is one or can be.
func (l *boundedListener) place(c *boundedConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.taken >= l.max {
		oldest := l.mu.silent.Front()
		if oldest == nil {
			return false
		}
		old := oldest.Value.(*boundedConn)
		l.leaveLocked(old)
		_ = old.Conn.Close() // nothing was said on it
	}
	l.mu.taken++
	c.placed, c.silent = true, l.mu.silent.PushBack(c)
	return true
}

func (l *boundedListener) leaveLocked(c *boundedConn) {
	if c.placed {
		l.mu.taken--
	}
	if c.silent != nil {
		l.mu.silent.Remove(c.silent)
	}
	c.placed = false
	c.silent = nil
}

// heard is told by the server what becomes of a connection. With TLS it is active when both sides have shown their certificates.
func (l *boundedListener) heard(conn net.Conn, state http.ConnState) {
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	c, ok := conn.(*boundedConn)
	if !ok || state == http.StateNew {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.silent != nil {
		l.mu.silent.Remove(c.silent)
		c.silent = nil
	}
}

func (l *boundedListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

func (c *boundedConn) Close() error {
	c.l.mu.Lock()
	c.l.leaveLocked(c)
	c.l.mu.Unlock()
	select {
	case c.l.freed <- struct{}{}:
	default:
	}
	return c.Conn.Close()
}
