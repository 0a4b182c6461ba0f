package weirstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

// maxIdle is the number of connections that a [Remote] keeps.
const maxIdle = 32

// Remote is the [Handler] that sends requests to a [Server]. It starts no goroutines.
type Remote struct {
	// Dial opens a connection. Its errors are returned as they are.
	Dial  func(context.Context) (net.Conn, error)
	Token string

	mu struct {
		sync.Mutex
		idle   []idleConnection
		closed bool
	}
}

type idleConnection struct {
	*connection
	since time.Time
}

// Local returns the handler for a value of [Env].
func Local(access string) (*Remote, error) {
	token, address, ok := strings.Cut(access, "@")
	if !ok {
		return nil, errors.New("weir:// is available only to the jobs of a cluster with stream storage, on agents that support it; " +
			"submit the job to such a cluster, or name a directory or bucket")
	}
	return &Remote{Token: token, Dial: func(ctx context.Context) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil { // The agent has stopped, so waiting for a leader would not help.
			return nil, fmt.Errorf("%w: connecting to the agent: %w", store.ErrTemporary, err)
		}
		return socket, nil
	}}, nil
}

// Do implements [Handler].
func (r *Remote) Do(ctx context.Context, q *Request) (Response, error) {
	c := r.takeIdle()
	if c == nil {
		socket, err := r.Dial(ctx)
		if err != nil {
			return Response{}, err
		}
		c = newConnection(socket)
		c.token = r.Token
	}
	keep := context.AfterFunc(ctx, c.close)
	response, err := c.exchange(q)
	if !keep() || err != nil || !r.putIdle(c) {
		c.close()
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return Response{}, context.Cause(ctx)
	case err != nil:
		r.closeIdle() // They are probably broken too.
		return Response{}, &remoteError{fmt.Sprintf("%v: %v", ErrUnavailable, err), 1 + slices.Index(errorCodes, ErrUnavailable)}
	case response.Error != "":
		return Response{}, &remoteError{response.Error, response.Code}
	}
	return response.Response, nil
}

// takeIdle returns nil if there is no connection that the server will certainly keep open for a while.
func (r *Remote) takeIdle() *connection {
	var latest idleConnection
	r.mu.Lock()
	if n := len(r.mu.idle); n > 0 {
		latest = r.mu.idle[n-1]
		r.mu.idle = slices.Delete(r.mu.idle, n-1, n)
	}
	r.mu.Unlock()
	if latest.connection != nil && time.Since(latest.since) > silence*3/4 {
		latest.close()
		r.closeIdle()
		return nil
	}
	return latest.connection
}

func (r *Remote) putIdle(c *connection) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.closed || len(r.mu.idle) == maxIdle {
		return false
	}
	r.mu.idle = append(r.mu.idle, idleConnection{c, time.Now()})
	return true
}

func (r *Remote) closeIdle() {
	r.mu.Lock()
	idle := r.mu.idle
	r.mu.idle = nil
	r.mu.Unlock()
	for _, c := range idle {
		c.close()
	}
}

// Close closes each connection as soon as it is idle.
func (r *Remote) Close() {
	r.mu.Lock()
	r.mu.closed = true
	r.mu.Unlock()
	r.closeIdle()
}

// exchange leaves the connection unusable if it returns an error.
func (c *connection) exchange(q *Request) (wireResponse, error) {
	if err := c.writeFields(&wireRequest{*q, c.token}); err != nil {
		return wireResponse{}, err
	}
	c.token = ""
	if q.Size > inlineSize {
		if r, err := c.receive(q); err != nil || !r.Continue {
			return r, err
		}
	}
	if q.Size > 0 {
		if _, err := io.CopyN(c.out, q.Body, q.Size); err != nil {
			return wireResponse{}, err
		}
	}
	return c.receive(q)
}

func (c *connection) receive(q *Request) (r wireResponse, err error) {
	if err := c.out.Flush(); err != nil {
		return r, err
	}
	if err := c.readFields(&r, maxResponse); err != nil || r.Size == 0 {
		return r, err
	}
	if r.Size < 0 || r.Size > maxResponse || q.Buffer == nil {
		return r, errProtocol
	}
	*q.Buffer = slices.Grow((*q.Buffer)[:0], r.Size)[:r.Size]
	r.Data = *q.Buffer
	_, err = io.ReadFull(c.in, r.Data)
	return r, err
}
