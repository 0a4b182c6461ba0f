package kafka

import (
	"sync"

	"golang.org/x/time/rate"
)

// maxWarningKinds bounds the memory of [warnings].
const maxWarningKinds = 4096

// warnings limits the rate of the log, because clients retry quickly. Many responses have no room for a reason, which is
// then only in the log. Each message and token therefore has its own limit, so that one failing client hides no other.
type warnings struct {
	mu struct {
		sync.Mutex
		limits map[warningKind]*rate.Limiter
	}
}

type warningKind struct{ message, token string }

func (w *warnings) allow(kind warningKind) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.limits == nil || len(w.mu.limits) > maxWarningKinds {
		w.mu.limits = map[warningKind]*rate.Limiter{}
	}
	if w.mu.limits[kind] == nil {
		w.mu.limits[kind] = rate.NewLimiter(1, 20)
	}
	return w.mu.limits[kind].Allow()
}

// warn logs a constant message at a limited rate.
func (a *acceptor) warn(message string, args ...any) {
	if a.warnings.allow(warningKind{message: message}) {
		a.o.Log.Warn(message, args...)
	}
}

// warn also names the client's token.
func (c *connection) warn(message string, args ...any) {
	if c.token == "" {
		c.acceptor.warn(message, args...)
	} else if c.warnings.allow(warningKind{message, c.token}) {
		c.o.Log.Warn(message, append(args, "token", c.token)...)
	}
}
