package pgwire

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// watchDelay is the longest time for which a disconnect goes unnoticed.
	watchDelay = 100 * time.Millisecond
	// maxReadAhead limits what the watcher reads of pipelined messages. A disconnect after more than that is noticed
	// only by the next write.
	maxReadAhead = 64 << 10
)

// longAgo is a deadline that interrupts a read.
var longAgo = time.Unix(1, 0)

// socket reads from a client, and notices a disconnect while the connection's goroutine does something else.
//
// Only a read reveals a disconnect. A second goroutine that does all reading would cost each statement a hand-off, and
// a timer for each statement would wake the runtime's poller. Instead, a timer is set at most once per watchDelay. If
// it fires between two calls of Read, its goroutine reads ahead until the next call interrupts it. An idle connection
// waits in Read, and has no timer.
type socket struct {
	conn net.Conn
	life context.Context
	end  context.CancelCauseFunc

	// These belong to the watcher while there is one.
	ahead []byte
	err   error

	mu struct {
		sync.Mutex
		timer       *time.Timer
		armed, busy bool
		watcher     chan struct{} // is closed when the watcher has returned; nil if none was started
	}
}

func (s *socket) Read(p []byte) (n int, err error) {
	s.stopWatching()
	switch {
	case len(s.ahead) > 0:
		n = copy(p, s.ahead)
		if s.ahead = s.ahead[n:]; len(s.ahead) == 0 {
			s.ahead = nil
		}
	case s.err != nil:
		return 0, s.err
	case s.life.Err() != nil: // stopWatching may have removed the deadline of a shutdown.
		return 0, s.life.Err()
	default:
		if n, err = s.conn.Read(p); err != nil {
			return n, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.busy = true
	if s.mu.timer == nil {
		s.mu.timer = time.AfterFunc(watchDelay, s.watch)
	} else if !s.mu.armed {
		s.mu.timer.Reset(watchDelay)
	}
	s.mu.armed = true
	return n, nil
}

func (s *socket) watch() {
	s.mu.Lock()
	s.mu.armed = false
	if !s.mu.busy || s.mu.watcher != nil {
		s.mu.Unlock()
		return
	}
	done := make(chan struct{})
	s.mu.watcher = done
	s.mu.Unlock()

	defer close(done)
	for s.err == nil && len(s.ahead) < maxReadAhead {
		s.ahead = slices.Grow(s.ahead, 512)
		n, err := s.conn.Read(s.ahead[len(s.ahead):cap(s.ahead)])
		s.ahead = s.ahead[:len(s.ahead)+n]
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return
		} else {
			s.err = err
			if err != nil {
				s.end(errClosed)
			}
		}
	}
}

// stopWatching returns when no watcher runs. None starts before Read has returned again.
func (s *socket) stopWatching() {
	s.mu.Lock()
	done := s.mu.watcher
	s.mu.busy = false
	s.mu.watcher = nil
	s.mu.Unlock()
	if done != nil {
		s.conn.SetReadDeadline(longAgo)
		<-done
		s.conn.SetReadDeadline(time.Time{})
	}
}
