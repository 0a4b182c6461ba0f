package kafka

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/journal"
)

const (
	idleTimeout     = 10 * time.Minute // Kafka's connections.max.idle.ms
	loginTimeout    = 30 * time.Second
	transferTimeout = time.Minute // for one request or response
	maxProduce      = 100 << 20   // Kafka's socket.request.max.bytes
	maxRequest      = 8 << 20     // for other requests
	maxInFlight     = 16
)

// connection is the state of one client. Apart from the socket and the queue, only the reading goroutine uses it.
type connection struct {
	// Server is the first of shards. Both, and spread, are chosen again for each request.
	*Server
	shards *shardSet
	spread bool
	// impatientUntil is when requests wait for moves again.
	impatientUntil time.Time
	// from is the address of the client.
	from    string
	serving context.Context
	socket  net.Conn
	in      *bufio.Reader
	// close ends the connection for a reason.
	close context.CancelCauseFunc
	login login
	origin
	sleeper
	// rejected holds, for each partition, a batch that its producer will retry; see appendBatch.
	rejected map[streamlog.Partition]rejection
	// mutedUntil is when a throttled client may send its next request.
	mutedUntil      time.Time
	hasShareSession bool
	fetchSessions   []*fetchSession
	// charged is the context of requests once the connection has been charged to the token with the name token.
	charged context.Context
	token   string
	// hangUp closes the socket.
	hangUp func()

	// queue holds the produce requests that wait for a commit, and unanswered counts them. The first one creates it.
	queue      chan *produced
	unanswered sync.WaitGroup
	responder  sync.WaitGroup
}

// request is a request in progress.
type request struct {
	*connection
	ctx         context.Context
	body        kmsg.Request
	correlation int32
	clientID    string
	// memory covers the decoded request and its response. A handler that responds later takes it over.
	memory      reservation
	frame       *buffer
	frameMemory reservation
	moveWait    *moveWait
	// uncreated has the reasons why topics could not be created automatically.
	uncreated map[string]error
}

func (h *host) serveConnection(serving context.Context, socket net.Conn) {
	ctx, cancel := context.WithCancelCause(serving)
	c := &connection{Server: h.vacant, from: socket.RemoteAddr().String(), serving: serving, socket: socket, close: cancel}
	c.useListener(listenerName(serving))
	if c.listener.TLS != nil {
		c.socket = tls.Server(socket, c.listener.TLS)
	}
	c.in = bufio.NewReader(c.socket)
	c.login.deadline = time.Now().Add(loginTimeout)
	_ = socket.SetWriteDeadline(c.login.deadline) // for the TLS handshake; if the socket is closed, reading fails too
	c.hangUp = sync.OnceFunc(func() {
		resetOnClose(socket, serving.Err() != nil || errors.Is(context.Cause(ctx), journal.ErrUnreachable))
		_ = socket.Close()
	})
	defer c.closeShareSessions(serving)
	defer c.hangUp()
	defer context.AfterFunc(ctx, c.hangUp)()

	for ctx.Err() == nil {
		if err := c.serveRequest(ctx); err != nil {
			cancel(err)
		}
	}
	if c.queue != nil {
		close(c.queue)
		c.responder.Wait()
	}
	c.releaseCharges()
	for _, ordinary := range []error{io.EOF, context.Canceled, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(context.Cause(ctx), ordinary) {
			return
		}
	}
	c.warn("closing the connection of a Kafka client", "client", socket.RemoteAddr(), "err", context.Cause(ctx))
}

// abandon closes the connection before any further response is written.
func (c *connection) abandon(reason error) {
	c.close(reason)
	c.hangUp()
}

// serveRequest reads and executes one request.
func (c *connection) serveRequest(ctx context.Context) error {
	ctx, err := c.identify(ctx)
	if err != nil {
		return err
	}
	if !c.mutedUntil.IsZero() {
		_ = retry.Sleep(ctx, min(time.Until(c.mutedUntil), idleTimeout))
	}
	deadline := time.Now().Add(idleTimeout)
	if !c.loggedIn() {
		deadline = c.login.deadline
	}
	_ = c.socket.SetReadDeadline(deadline)
	head, err := c.in.Peek(8)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return io.EOF
	} else if err != nil {
		return err
	}
	size := int(int32(binary.BigEndian.Uint32(head)))
	key := kmsg.Key(binary.BigEndian.Uint16(head[4:]))
	if key == relayKey && c.login.step == awaitingHandshake {
		return c.readRelayHeader(size)
	}
	if err := c.admit(size, key); err != nil {
		return err
	}
	if ctx, err = c.identify(ctx); err != nil { // A client with a certificate logs in by its first request.
		return err
	}
	if key != kmsg.Produce {
		c.unanswered.Wait()
	}
	r := &request{connection: c, ctx: ctx}
	if r.frameMemory, err = c.frames.reserve(ctx, bufferSize(size)); err != nil {
		return err
	}
	r.frame = newBuffer(size)
	defer r.releaseFrame()
	frame := r.frame.bytes[:size]
	_, _ = c.in.Discard(4) // Peek has buffered them
	if err := c.read(frame, r.frameMemory); err != nil {
		return err
	}
	if err := c.chooseServer(); err != nil {
		return err
	}
	if c.login.step == awaitingBareToken {
		return c.authenticateBare(frame)
	}
	return r.execute(frame)
}

// releaseFrame must precede any wait for a client. The byte slices of the decoded request are invalid afterwards.
func (r *request) releaseFrame() {
	if r.frame != nil {
		r.frame.release()
		r.frameMemory.release()
		r.frame = nil
	}
}

// admit checks what the first bytes of a frame reveal, before any memory is reserved for it.
func (c *connection) admit(size int, key kmsg.Key) error {
	if c.login.step != awaitingBareToken {
		if size>>16 == 0x1603 {
			return errors.New("the client uses TLS, and the agent has no certificate; correct the client's security.protocol")
		}
		if apis()[key] == nil {
			return fmt.Errorf("API key %d (%s) is not supported", key, key.Name())
		}
		if err := c.checkLogin(key); err != nil {
			return err
		}
	}
	limit := maxRequest
	if !c.loggedIn() {
		limit = unreserved
	} else if key == kmsg.Produce {
		limit = min(maxProduce, int(c.frames.size))
	}
	if size < 0 || size > limit {
		return fmt.Errorf("a request of %d bytes exceeds the limit of %d; lower the client's max.request.size", uint32(size), limit)
	}
	return nil
}

var errVersion = errors.New("not supported; use a client for Kafka 0.11 or later")

func (r *request) execute(frame []byte) error {
	defer r.memory.release()
	api, err := r.decode(frame)
	if errors.Is(err, errVersion) && r.body.Key() == kmsg.ApiVersions.Int16() {
		r.respond(r.supportedVersions(kerr.UnsupportedVersion.Code)) // in version 0, which every client can read
		return nil
	} else if err != nil {
		return err
	}
	r.watchForHang()
	return r.dispatch(api, frame)
}

// decode fills in the request. The caller must release its memory, also after an error.
func (r *request) decode(frame []byte) (*api, error) {
	header := kbin.Reader{Src: frame}
	key := kmsg.Key(header.Int16())
	version := header.Int16()
	r.correlation = header.Int32()
	r.body = key.Request()
	if id := header.NullableString(); id != nil {
		r.clientID = *id
	}
	api := apis()[key]
	if !header.Ok() || api == nil {
		return nil, errors.New("malformed request header")
	}
	if version < api.min || version > api.max {
		return nil, fmt.Errorf("version %d of %s is %w", version, key.Name(), errVersion)
	}
	r.body.SetVersion(version)
	body, elements, err := api.shape.check(header.Src, r.body)
	if err == nil {
		r.memory, err = r.elements.reserve(r.ctx, elements*elementSize)
	}
	if err == nil {
		err = r.body.ReadFrom(body)
	}
	if err != nil {
		return nil, fmt.Errorf("decoding version %d of %s: %w", version, key.Name(), err)
	}
	return api, nil
}

func (r *request) awaitListing() error {
	select {
	case r.listings <- struct{}{}:
		return nil
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

// serveListing answers a request whose response can be far larger than the request.
func (r *request) serveListing(api *api) error {
	r.releaseFrame()
	if err := r.awaitListing(); err != nil {
		return err
	}
	out := r.encode(nil, api.handle(r))
	memory, err := r.responses.reserve(r.ctx, cap(out))
	defer memory.release()
	<-r.listings
	if err == nil {
		r.write(out, r.memory, memory)
	}
	return err
}

// respond sends a response whose size the request's own reservation covers.
func (r *request) respond(resp kmsg.Response) {
	buf := newBuffer(0)
	defer buf.release()
	r.releaseFrame()
	r.write(r.encode(buf.bytes, resp), r.memory, reservation{})
}

// encode builds the frame of a response in an empty slice.
func (r *request) encode(empty []byte, resp kmsg.Response) []byte {
	resp.SetVersion(r.body.GetVersion())
	out := kbin.AppendInt32(append(empty, 0, 0, 0, 0), r.correlation)
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		out = append(out, 0) // no tagged fields
	}
	out = resp.AppendTo(out)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	return out
}
