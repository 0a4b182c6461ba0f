package frames

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// Caller sends requests.
type Caller struct {
	out    *sender
	done   chan struct{}
	places chan struct{}
	mu     struct {
		sync.Mutex
		last    uint64
		waiting map[uint64]*waiting
		err     error
		ended   bool
	}
}

// waiting is who waits for a reply.
type waiting struct {
	ctx  context.Context // see Hold
	tell func(reply []byte, err error)
	late *time.Timer // nil where nobody waits for a time
	out  *sender     // to which tell may add something; or nil
}

// NewCaller makes one for a connection that is read through in. It starts a goroutine, which ends with Close or when the
// connection breaks.
func NewCaller(c net.Conn, in *bufio.Reader) *Caller {
	p := &Caller{out: newSender(c, MaxRequest), done: make(chan struct{}), places: make(chan struct{}, maxUnderWay)}
	p.mu.waiting = map[uint64]*waiting{}
	go p.read(in)
	return p
}

// errClosed is why requests end whose connection is closed here.
var errClosed = errors.New("frames: the connection is closed")

// answered is a reply, or why there is none.
type answered struct {
	reply []byte
	err   error
}

// Call sends the request that body appends to dst, and returns the reply. An error says that the other side can't be reached,
// or is ErrTooLarge, ErrFull where ctx is that of a reply to somebody else (see [Hold]), or that of ctx.
func (p *Caller) Call(ctx context.Context, body func(dst []byte) []byte) ([]byte, error) {
	frame := body(make([]byte, headSize, 512))
	if len(frame)-headSize > MaxRequest {
		return nil, ErrTooLarge
	}
	select {
	case p.places <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-p.done:
		return nil, p.why()
	}
	got := make(chan answered, 1)
	id, ok := p.add(&waiting{ctx: ctx, tell: func(reply []byte, err error) { got <- answered{reply, err} }}, 0)
	if !ok {
		return nil, p.why()
	}
	p.out.add(outgoing{id: id, frame: frame})
	p.out.flush()
	select {
	case a := <-got:
		return a.reply, a.err
	case <-ctx.Done():
		p.take(id)
		return nil, context.Cause(ctx)
	}
}

// Begin sends a request without waiting, on behalf of another one, r, which is being begun to answer. tell is called once, by any goroutine,
// and must not wait: with the reply, or with an error as of Call, which is context.DeadlineExceeded after the time within. It need not call
// r.Flush. Begin reports false, and has done nothing, where the connection has ended or has too many requests under way.
func (p *Caller) Begin(r *Request, within time.Duration, body func(dst []byte) []byte, tell func(reply []byte, err error)) bool {
	frame := body(make([]byte, headSize, 512))
	if len(frame)-headSize > MaxRequest {
		return false
	}
	select {
	case p.places <- struct{}{}:
	default:
		return false
	}
	id, ok := p.add(&waiting{ctx: r, tell: tell, out: r.out}, within)
	if !ok {
		return false
	}
	p.out.add(outgoing{id: id, frame: frame})
	r.later.add(p.out)
	return true
}

// add notes who waits, for which there is a place, and tells him if it takes too long; 0 is no time. False says that the connection has ended.
func (p *Caller) add(w *waiting, within time.Duration) (id uint64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.ended {
		<-p.places
		return 0, false
	}
	p.mu.last++
	id = p.mu.last
	p.mu.waiting[id] = w
	if within > 0 {
		w.late = time.AfterFunc(within, func() {
			if p.take(id) != nil {
				w.end(nil, context.DeadlineExceeded)
			}
		})
	}
	return id, true
}

// take finds who waits for a reply, once; nil if nobody does any more.
func (p *Caller) take(id uint64) *waiting {
	p.mu.Lock()
	w := p.mu.waiting[id]
	delete(p.mu.waiting, id)
	p.mu.Unlock()
	if w != nil {
		<-p.places
		w.stop()
	}
	return w
}

// end is tell for who has nothing else to do.
func (w *waiting) end(reply []byte, err error) {
	w.tell(reply, err)
	if w.out != nil {
		w.out.flush()
	}
}

func (w *waiting) stop() {
	if w.late != nil {
		w.late.Stop()
	}
}

func (p *Caller) read(in *bufio.Reader) {
	defer close(p.done)
	later := &later{}
	for {
		if !ready(in) {
			later.flush()
		}
		if err := p.readOne(in, later); err != nil {
			p.fail(err)
			break
		}
	}
	p.mu.Lock()
	left := p.mu.waiting
	p.mu.waiting = nil
	p.mu.ended = true
	p.mu.Unlock()
	for _, w := range left {
		<-p.places
		w.stop()
		w.end(nil, p.why())
	}
	later.flush()
}

// readOne reads a reply, or passes over one that nobody waits for or has room for.
func (p *Caller) readOne(in *bufio.Reader, later *later) error {
	id, n, err := readHead(in, MaxReply)
	if err != nil {
		return err
	}
	w := p.take(id)
	if w != nil && w.out != nil {
		later.add(w.out)
	}
	if w == nil || !Hold(w.ctx, n) {
		if w != nil {
			w.tell(nil, ErrFull)
		}
		_, err := in.Discard(n)
		return err
	}
	body, err := readBody(in, n)
	if err != nil {
		p.fail(err)
		w.tell(nil, p.why())
		return err
	}
	w.tell(body, nil)
	return nil
}

// fail closes the connection, for the first reason that is told.
func (p *Caller) fail(err error) {
	p.mu.Lock()
	if p.mu.err == nil {
		p.mu.err = err
	}
	p.mu.Unlock()
	_ = p.out.c.Close()
}

func (p *Caller) why() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return fmt.Errorf("frames: the connection has ended: %w", p.mu.err)
}

// Ended is closed when the connection is of no use any more.
func (p *Caller) Ended() <-chan struct{} { return p.done }

// Close ends all requests under way.
func (p *Caller) Close() error {
	p.fail(errClosed)
	<-p.done
	p.out.close()
	return nil
}
