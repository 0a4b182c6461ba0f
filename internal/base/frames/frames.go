// Package frames multiplexes concurrent requests over one connection: each request and each reply is a frame.
//
//	frame: uint32 length of the body · uint64 number of the request · body        little endian
//
// A [Caller] sends requests, [Answer] replies to them, in any order. What is in the bodies is for those who use it, and so is
// how a connection begins: [Upgrade] makes one of a request of HTTP.
//
// Many small requests cost little: one that can be answered without waiting needs no goroutine of its own ([Request.Reply],
// [Caller.Begin]), and frames that are ready at one time are written at once, by whoever has made the last of them. A process that is busy
// calls [Poll], so that requests need not wait for a processor.
//
// Queryable state uses this package rather than gRPC, which carries all other calls, because a lookup is little more
// than its round trip. Over loopback a call of 64 bytes takes 0.41 of the time of a unary gRPC call with one caller,
// and 0.23 with 64 callers (BenchmarkCall).
//
// Invariants:
//
//  1. Frames, and requests under way, are bounded on both sides, by number and in bytes. A reply that is large has to be told of
//     while it is made ([Hold]), and is given up where the other side has not read those before it.
//  2. Whatever bytes come, the connection ends with an error; no more memory is taken than was received.
//  3. No goroutine outlives [Answer], or [Caller.Close].
//
// A Caller may be used from any goroutine.
package frames

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

const (
	headSize   = 4 + 8
	bufferSize = 64 << 10
	// maxUnderWay is how many requests a connection has at one time, on either side.
	maxUnderWay = 1024
	// longestWrite is how long the other side may not read.
	longestWrite = 10 * time.Second
)

// Bounds of bodies, in bytes.
const (
	MaxRequest = 4 << 20
	MaxReply   = 64 << 20
)

// ErrTooLarge says that a request is larger than MaxRequest.
var ErrTooLarge = fmt.Errorf("frames: a request of more than %d bytes", MaxRequest)

// NewReader is what a connection is read through.
func NewReader(c io.Reader) *bufio.Reader { return bufio.NewReaderSize(c, bufferSize) }

// ready reports whether there is a whole frame to read without waiting.
func ready(r *bufio.Reader) bool {
	if r.Buffered() < headSize {
		return false
	}
	head, err := r.Peek(headSize)
	return err == nil && r.Buffered()-headSize >= int(binary.LittleEndian.Uint32(head))
}

// readHead reads the number of a request, and how many bytes its body has.
func readHead(r *bufio.Reader, most int) (id uint64, n int, err error) {
	head, err := r.Peek(headSize)
	if err != nil {
		if err == io.EOF && len(head) > 0 {
			err = io.ErrUnexpectedEOF
		}
		return 0, 0, err
	}
	size := binary.LittleEndian.Uint32(head)
	if size > uint32(most) {
		return 0, 0, fmt.Errorf("frames: a body of %d bytes exceeds the limit of %d", size, most)
	}
	id = binary.LittleEndian.Uint64(head[4:])
	_, err = r.Discard(headSize)
	return id, int(size), err
}

func readBody(r *bufio.Reader, n int) ([]byte, error) {
	body := make([]byte, min(n, bufferSize))
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, err
	}
	for len(body) < n { // the length is believed only as far as there are bytes
		more := min(n-len(body), len(body))
		body = append(body, make([]byte, more)...)
		if _, err := io.ReadFull(r, body[len(body)-more:]); err != nil {
			return nil, err
		}
	}
	return body, nil
}

// Request is one that came over a connection, and the context of all that is done for it. It has to be replied to once, by Reply or Apart.
type Request struct {
	context.Context
	Body []byte

	id  uint64
	out *sender
	share
	done  func() // gives its place to another one
	later *later // of who has read it; see Caller.Begin
}

// Value is of context.Context.
func (r *Request) Value(key any) any {
	if key == (shareKey{}) {
		return &r.share
	}
	return r.Context.Value(key)
}

// Reply has what body appends to dst sent by the next call of Flush. Within the function that Answer calls nobody has to call that.
func (r *Request) Reply(body func(dst []byte) []byte) {
	r.out.add(outgoing{id: r.id, body: body, of: r})
}

// Flush sends the replies to all requests of the connection. It does not wait.
func (r *Request) Flush() { r.out.flush() }

// Apart replies with what do appends to dst, on a goroutine of its own, so do may wait. It must end with its context.
func (r *Request) Apart(do func(ctx context.Context, body, dst []byte) []byte) {
	if !r.out.spawn(func() {
		frame := do(r, r.Body, make([]byte, headSize, 512))
		r.hold(len(frame), true)
		r.out.add(outgoing{id: r.id, frame: frame, of: r})
		r.out.flush()
	}) {
		r.end()
	}
}

func (r *Request) end() {
	r.give()
	r.done()
}

// Answer replies to the requests of a connection, which is read through in, until it ends or ctx does. It closes the
// connection. do is called for one request after the other, and must not wait.
func Answer(ctx context.Context, c net.Conn, in *bufio.Reader, do func(*Request)) error {
	return answer(ctx, c, in, newRoom(maxHeld), do)
}

func answer(ctx context.Context, c net.Conn, in *bufio.Reader, room *room, do func(*Request)) error {
	a := &answering{out: newSender(c, MaxReply), places: make(chan struct{}, maxUnderWay), room: room, do: do}
	defer a.out.close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	a.ctx = ctx
	a.done = func() { <-a.places }
	if fd := ownFD(a.out.raw); fd >= 0 {
		start, err := in.Peek(in.Buffered())
		if err != nil {
			return err
		}
		return (&intake{answering: a, fd: fd}).run(start)
	}
	for {
		if !ready(in) {
			a.later.flush() // all that has come together is seen to
		}
		id, n, err := readHead(in, MaxRequest)
		if errors.Is(err, io.EOF) || ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		body, err := readBody(in, n)
		if err != nil {
			return err
		}
		if !a.enter() {
			return nil
		}
		a.one(id, body)
	}
}

// answering is a connection whose requests are answered.
type answering struct {
	ctx    context.Context
	out    *sender
	places chan struct{}
	done   func() // gives one back
	room   *room
	do     func(*Request)
	later  later
}

// admit has another request be under way if it may now.
func (a *answering) admit() bool {
	if a.room.full() {
		return false
	}
	select {
	case a.places <- struct{}{}:
		return true
	default:
		return false
	}
}

// enter waits until it may. False says that the connection is over.
func (a *answering) enter() bool {
	if a.admit() {
		return true
	}
	a.later.flush() // what it waits for may not be sent yet
	a.room.wait(a.ctx)
	select {
	case a.places <- struct{}{}:
		return true
	case <-a.ctx.Done():
		return false
	}
}

func (a *answering) one(id uint64, body []byte) {
	r := &Request{Context: a.ctx, Body: body, id: id, out: a.out, share: share{room: a.room, made: len(body)}, done: a.done, later: &a.later}
	r.hold(len(body), true)
	a.later.add(a.out)
	a.do(r)
}
