package weirstore

import (
	"context"
	"fmt"
	"io"
	"net"
)

// maxReads bounds the reads and listings of a server, each of which holds up to a chunk.
const maxReads = 128

// Server executes the requests of connections.
type Server struct{ reads chan struct{} }

// NewServer returns a server. It starts nothing.
func NewServer() *Server { return &Server{reads: make(chan struct{}, maxReads)} }

// Serve answers requests until ctx ends, or the connection fails or stays idle, and then closes it. admit returns the
// handler for the connection's token.
func (s *Server) Serve(ctx context.Context, socket net.Conn, admit func(token string) Handler) {
	c := newConnection(socket)
	defer c.close()
	defer context.AfterFunc(ctx, c.close)()
	var h Handler
	for {
		var q wireRequest
		if c.readFields(&q, maxRequest) != nil || q.Size < 0 {
			return
		}
		if h == nil {
			h = admit(q.Token)
		}
		if s.answer(ctx, c, h, &q.Request) != nil {
			return // The client reports the failure.
		}
	}
}

func (s *Server) answer(ctx context.Context, c *connection, h Handler, q *Request) error {
	if q.Size <= inlineSize { // By then the client has given up.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, silence)
		defer cancel()
	}
	if q.Op == Read || q.Op == List {
		select {
		case s.reads <- struct{}{}:
			defer func() { <-s.reads }()
		case <-ctx.Done():
			return ctx.Err()
		}
		q.Buffer = buffers.Get().(*[]byte)
		defer buffers.Put(q.Buffer)
	}
	body := &requestBody{connection: c, rest: io.LimitedReader{R: c.in, N: q.Size}, coming: q.Size <= inlineSize}
	q.Body = body
	result, err := h.Do(ctx, q)
	response := wireResponse{Response: result, Size: len(result.Data)}
	if err != nil && ctx.Err() != nil {
		return err // The client repeats a request whose connection fails.
	} else if err != nil {
		response = encodeError(err)
	}
	if body.coming && body.rest.N > 0 { // The client reads no response while it is sending.
		if _, err := io.Copy(io.Discard, body); err != nil {
			return err
		}
	}
	return c.respond(&response)
}

func (c *connection) respond(r *wireResponse) error {
	if err := c.writeFields(r); err != nil {
		return err
	}
	if _, err := c.out.Write(r.Data); err != nil {
		return err
	}
	return c.out.Flush()
}

// requestBody asks the client for a large body when it is first read.
type requestBody struct {
	connection *connection
	rest       io.LimitedReader
	coming     bool
	err        error
}

func (b *requestBody) Read(p []byte) (int, error) {
	if !b.coming {
		b.coming = true
		b.err = b.connection.respond(&wireResponse{Continue: true})
	}
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.rest.Read(p)
	if err != nil && b.rest.N > 0 {
		b.err = fmt.Errorf("the last %d bytes of the request are missing: %w", b.rest.N, err)
		return n, b.err
	}
	return n, err
}
