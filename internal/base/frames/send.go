package frames

import (
	"encoding/binary"
	"net"
	"sync"
	"syscall"
	"time"
)

// sender writes frames to a connection. They are added to a queue first, and written at once with all others that have come by then. Who adds
// one calls flush when he has nothing more to add for now: he writes if nobody else does, as far as he need not wait for that. So the
// goroutine that has made a frame sends it, and nobody has to be woken.
type sender struct {
	c    net.Conn
	raw  syscall.RawConn // nil where it can't be tried to write without waiting
	most int             // bytes of a body
	work sync.WaitGroup
	mu   struct {
		sync.Mutex
		queue   []outgoing
		large   bool // one of them takes long to make
		writing bool
		closed  bool
	}
	// The rest is of who writes.
	spare []outgoing
	buf   []byte
	until time.Time // the deadline that is set
}

// outgoing is a frame, or what makes one.
type outgoing struct {
	id    uint64
	frame []byte // its first headSize bytes are left free
	body  func(dst []byte) []byte
	of    *Request // that it replies to, or nil
}

// readBuffer is what a connection takes before it is read. On loopback a segment has up to 64 kB: with the system's own size large frames would
// wait for a timer again and again.
const readBuffer = 512 << 10

func newSender(c net.Conn, most int) *sender {
	own := c
	if t, ok := c.(interface{ NetConn() net.Conn }); ok {
		own = t.NetConn() // below TLS
	}
	if b, ok := own.(interface{ SetReadBuffer(bytes int) error }); ok {
		_ = b.SetReadBuffer(readBuffer) // it works without
	}
	return &sender{c: c, raw: rawOf(c), most: most}
}

func (s *sender) add(o outgoing) {
	s.mu.Lock()
	closed := s.mu.closed
	if !closed {
		s.mu.queue = append(s.mu.queue, o)
		s.mu.large = s.mu.large || o.of != nil && o.body != nil && o.of.large()
	}
	s.mu.Unlock()
	if closed {
		o.end()
	}
}

// spawn runs f, unless the connection is closed.
func (s *sender) spawn(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return false
	}
	s.work.Go(f)
	return true
}

// flush sees to it that what was added is written. It does not wait.
func (s *sender) flush() {
	s.mu.Lock()
	if s.mu.writing || len(s.mu.queue) == 0 {
		s.mu.Unlock()
		return
	}
	s.mu.writing = true
	slowly := s.raw == nil || s.mu.large
	s.mu.Unlock()
	if !slowly {
		all := s.take()
		left := s.write(all, s.try)
		s.done(all)
		if left == nil && !s.more() {
			return
		}
		s.spawn(func() { s.writeAll(left) })
		return
	}
	s.spawn(func() { s.writeAll(nil) })
}

// writeAll writes what is left of an earlier write, and then all that is in the queue.
func (s *sender) writeAll(left []byte) {
	if left != nil {
		s.send(left)
	}
	for {
		all := s.take()
		s.write(all, s.send)
		s.done(all)
		if !s.more() {
			return
		}
	}
}

func (s *sender) take() []outgoing {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.mu.queue
	s.mu.queue = s.spare[:0]
	s.mu.large = false
	return all
}

// done is for frames that were written, or have no way any more.
func (s *sender) done(all []outgoing) {
	for i := range all {
		all[i].end()
	}
	clear(all)
	s.spare = all[:0]
}

// more reports whether there is more to write. If not, the next one who flushes writes.
func (s *sender) more() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.writing = len(s.mu.queue) > 0
	return s.mu.writing
}

// write makes frames, and hands them to a function that returns what it has not written.
func (s *sender) write(all []outgoing, to func([]byte) []byte) (left []byte) {
	buf := s.buf[:0]
	for i := range all {
		o, at := &all[i], len(buf)
		if o.body != nil {
			buf = o.body(append(buf, make([]byte, headSize)...))
		} else {
			buf = append(buf, o.frame...)
		}
		size := len(buf) - at
		if size-headSize > s.most {
			s.hangUp()
			return nil
		}
		binary.LittleEndian.PutUint32(buf[at:], uint32(size-headSize))
		binary.LittleEndian.PutUint64(buf[at+4:], o.id)
		if o.of != nil {
			o.of.hold(size, true)
		}
		if len(buf) < bufferSize && i < len(all)-1 {
			continue
		}
		if left != nil {
			left = append(left, buf...)
		} else if rest := to(buf); len(rest) > 0 {
			left = append([]byte{}, rest...)
		}
		if buf = buf[:0]; cap(buf) > 4*bufferSize {
			buf = nil
		}
	}
	s.buf = buf
	return left
}

// send writes all.
func (s *sender) send(data []byte) []byte {
	if now := time.Now(); s.until.Sub(now) < longestWrite/2 {
		s.until = now.Add(longestWrite)
		if s.c.SetWriteDeadline(s.until) != nil {
			return nil // it is closed
		}
	}
	if _, err := s.c.Write(data); err != nil {
		s.hangUp()
	}
	return nil
}

// try writes what the connection takes at once.
func (s *sender) try(data []byte) []byte {
	if !s.until.IsZero() { // that of an earlier write: once it has passed, this one would fail by it
		s.until = time.Time{}
		if s.c.SetWriteDeadline(s.until) != nil {
			return nil // it is closed
		}
	}
	n, err := tryWrite(s.raw, data)
	if err != nil {
		s.hangUp()
		return nil
	}
	return data[n:]
}

// hangUp has the reader of the connection end, and so all else. It does not wait for him, as Close would: he may wait for whoever calls this.
func (s *sender) hangUp() {
	if s.raw == nil {
		_ = s.c.Close()
		return
	}
	_ = shutDown(s.raw) // an error says that the connection has ended already, which he sees as well
}

func (o *outgoing) end() {
	if o.of != nil {
		o.of.end()
	}
}

// close closes the connection, and returns when nobody writes any more, nor works on a reply.
func (s *sender) close() {
	_ = s.c.Close()
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.work.Wait()
}

// later is the connections to which something was added that is not written yet.
type later []*sender

func (l *later) add(s *sender) {
	for _, one := range *l {
		if one == s {
			return
		}
	}
	*l = append(*l, s)
}

func (l *later) flush() {
	for _, s := range *l {
		s.flush()
	}
	clear(*l)
	*l = (*l)[:0]
}
