package frames

import (
	"context"
	"errors"
	"sync"
)

const (
	// maxHeld is how many bytes a connection has in large requests and replies at one time. One that is larger is alone.
	maxHeld = 128 << 20
	// small is up to which size they don't count: there are at most maxUnderWay of them.
	small = 64 << 10
)

// ErrFull says that a reply has no room now, since the other side has not read those before it.
var ErrFull = errors.New("frames: earlier replies have not been read yet")

// room is what the requests and replies of a connection hold, in bytes.
type room struct {
	most int
	mu   sync.Mutex
	held int
	free chan struct{} // has one when some became free
}

func newRoom(most int) *room { return &room{most: most, free: make(chan struct{}, 1)} }

// take adds n bytes if there is room, or in any case.
func (r *room) take(n int, anyhow bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !anyhow && r.held > 0 && r.held+n > r.most {
		return false
	}
	r.held += n
	return true
}

func (r *room) give(n int) {
	r.mu.Lock()
	r.held -= n
	r.mu.Unlock()
	select {
	case r.free <- struct{}{}:
	default:
	}
}

func (r *room) full() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.held >= r.most
}

// wait returns when there is some room, or ctx has ended.
func (r *room) wait(ctx context.Context) {
	for r.full() {
		select {
		case <-r.free:
		case <-ctx.Done():
			return
		}
	}
}

// share is what a request and its reply hold of a room.
type share struct {
	room *room
	mu   sync.Mutex
	made int  // bytes of the reply, as far as they were told
	held int  // of the room
	over bool // nothing is held any more: who works on a reply that was given up may still tell of it
}

type shareKey struct{}

// hold has so many bytes held, of which those of small requests and replies don't count.
func (s *share) hold(n int, anyhow bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holdLocked(n, anyhow)
}

func (s *share) holdLocked(n int, anyhow bool) bool {
	if n <= small || n <= s.held {
		return true
	}
	if s.over || !s.room.take(n-s.held, anyhow) {
		return false
	}
	s.held = n
	return true
}

// large reports whether the reply is one, as far as was told.
func (s *share) large() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.made > small
}

func (s *share) give() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held > 0 {
		s.room.give(s.held)
	}
	s.held = 0
	s.over = true
}

// Hold tells that the reply which ctx is for grows by n bytes. False says that its connection has no room for them, and that whoever
// makes the reply had better drop it (see [ErrFull]): the other side reads slower than it asks. Where ctx is no reply's there is always room.
func Hold(ctx context.Context, n int) bool {
	s, ok := ctx.Value(shareKey{}).(*share)
	if !ok {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.made += n
	return s.holdLocked(s.made, false)
}
