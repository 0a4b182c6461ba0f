package frames

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// Poll looks whether requests have come over the connections of this process that are answered, and begins to answer them. It is for
// goroutines that compute for long, which call it now and then, since a request that comes while they have all processors waits otherwise:
// for Go's scheduler to look at connections, and then for the operating system to let another thread run. It costs next to nothing where
// nobody asks.
func Poll() {
	all := polled.all.Load()
	if all == nil {
		return
	}
	now := time.Now().UnixNano()
	if next := polled.next.Load(); now < next || !polled.next.CompareAndSwap(next, now+int64(pollEvery)) {
		return
	}
	for _, a := range *all {
		if now-a.asked.Load() < int64(pollAfter) {
			a.poll()
		}
	}
	if end := time.Now().UnixNano(); end-now > int64(pollEvery) {
		polled.next.Store(end + end - now) // however many ask, half of the time is for what is computed
	}
}

const (
	pollEvery = 20 * time.Microsecond
	// pollAfter is for how long after a request another one is expected.
	pollAfter = 50 * time.Millisecond
)

var polled struct {
	sync.Mutex
	all  atomic.Pointer[[]*intake] // nil for none; never changed
	next atomic.Int64              // when it is looked again
}

// intake reads the requests of a connection that can be read without waiting. Whoever has the lock reads.
type intake struct {
	*answering
	asked atomic.Int64 // when a request came last
	mu    sync.Mutex
	fd    int    // of its own, -1 once it is closed
	buf   []byte // what was read and not parsed
}

func (a *intake) join(there bool) {
	polled.Lock()
	defer polled.Unlock()
	var all []*intake
	if now := polled.all.Load(); now != nil {
		for _, one := range *now {
			if one != a {
				all = append(all, one)
			}
		}
	}
	if there {
		all = append(all, a)
	}
	if len(all) == 0 {
		polled.all.Store(nil)
		return
	}
	polled.all.Store(&all)
}

// run reads until the connection ends. start was read before.
func (a *intake) run(start []byte) error {
	a.buf = append(a.buf, start...)
	a.join(true)
	defer func() {
		a.join(false)
		a.mu.Lock()
		defer a.mu.Unlock()
		closeFD(a.fd)
		a.fd = -1
	}()
	var err error
	for err == nil {
		a.mu.Lock()
		_, err = a.begin(true)
		a.mu.Unlock()
		if err != nil {
			break
		}
		n := 0
		if rerr := a.out.raw.Read(func(fd uintptr) bool {
			a.mu.Lock()
			defer a.mu.Unlock()
			n, err = a.read(int(fd))
			return n > 0 || err != nil // else it is called again when there is something
		}); err == nil {
			err = rerr
		}
	}
	a.mu.Lock() // somebody may still read by poll
	rest := len(a.buf)
	a.mu.Unlock()
	if errors.Is(err, io.EOF) && rest == 0 || a.ctx.Err() != nil {
		return nil
	}
	return err
}

// poll reads what there is. Errors are for run, which comes to them as well.
func (a *intake) poll() {
	if !a.mu.TryLock() {
		return
	}
	defer a.mu.Unlock()
	if a.fd < 0 {
		return
	}
	n, err := a.read(a.fd)
	if n == 0 || err != nil {
		return
	}
	all, err := a.begin(false)
	if err != nil {
		a.out.hangUp() // nothing may come any more that run would see it by
	}
	if !all {
		a.out.spawn(func() {
			a.mu.Lock()
			defer a.mu.Unlock()
			if _, err := a.begin(true); err != nil {
				a.out.hangUp()
			}
		})
	}
}

// read adds what has come to buf: 0 bytes without an error is nothing.
func (a *intake) read(fd int) (int, error) {
	if cap(a.buf)-len(a.buf) < bufferSize/2 {
		a.buf = append(make([]byte, 0, max(bufferSize, 2*len(a.buf))), a.buf...)
	}
	n, err := tryRead(fd, a.buf[len(a.buf):cap(a.buf)])
	a.buf = a.buf[:len(a.buf)+n]
	return n, err
}

// keep has buf hold the rest of it, and not the memory of a large request that is gone.
func (a *intake) keep(rest []byte) {
	if cap(a.buf) > 4*bufferSize && len(rest) < bufferSize/2 {
		a.buf = make([]byte, 0, bufferSize)
	}
	a.buf = append(a.buf[:0], rest...)
}

// begin begins to answer all requests that are whole. all is false where one has to wait for others to be answered, and that is not wanted.
func (a *intake) begin(wait bool) (all bool, err error) {
	defer a.later.flush()
	at := 0
	defer func() { a.keep(a.buf[at:]) }()
	for len(a.buf)-at >= headSize {
		n := int(binary.LittleEndian.Uint32(a.buf[at:]))
		if n > MaxRequest {
			return true, fmt.Errorf("frames: a body of %d bytes exceeds the limit of %d", n, MaxRequest)
		}
		if len(a.buf)-at-headSize < n {
			break
		}
		if !a.admit() {
			if !wait {
				return false, nil
			}
			if !a.enter() {
				return true, a.ctx.Err()
			}
		}
		id := binary.LittleEndian.Uint64(a.buf[at+4:])
		at += headSize
		a.one(id, append([]byte(nil), a.buf[at:at+n]...))
		at += n
		a.asked.Store(time.Now().UnixNano())
	}
	return true, nil
}
