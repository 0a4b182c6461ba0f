package weirstore

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/base/unpack"
)

// A connection carries one request at a time, on the goroutine of its caller, as those of stream replicas do. A commit
// then never waits behind an upload, and is not handed from goroutine to goroutine.
const (
	// Protocol is the name in the Upgrade header of the HTTP API.
	Protocol = "weir-storage/1"
	// inlineSize is the largest body that follows its request at once. The server asks for a larger one when it needs it,
	// so that a request which finds no leader has not consumed its reader.
	inlineSize = 1 << 20
	// The limits on the fields of requests and of responses. The latter also applies to the data of a response.
	maxRequest  = 16 << 10
	maxResponse = 2 << 20
	// silence is how long a peer may make no progress during a request.
	silence = time.Minute
)

var errProtocol = errors.New("the peer does not follow the protocol of weir:// storage")

type wireRequest struct {
	Request `msgpack:",inline"`
	// Token is in the first request of a connection.
	Token string `msgpack:"token,omitempty"`
}

type wireResponse struct {
	Response `msgpack:",inline"`
	// Continue asks for the body. The actual response follows that.
	Continue bool `msgpack:"continue,omitempty"`
	// Size bytes of data follow.
	Size  int    `msgpack:"size,omitempty"`
	Error string `msgpack:"error,omitempty"`
	Code  int    `msgpack:"code,omitempty"`
}

// errorCodes has the errors that keep their identity, with the codes from 1 on.
var errorCodes = []error{store.ErrNotFound, store.ErrExists, store.ErrKey, ErrDenied, ErrUnavailable, store.ErrTemporary}

func encodeError(err error) wireResponse {
	return wireResponse{
		Error: fmt.Sprintf("%.4000s", err),
		Code:  1 + slices.IndexFunc(errorCodes, func(known error) bool { return errors.Is(err, known) }),
	}
}

type remoteError struct {
	text string
	code int
}

func (e *remoteError) Error() string { return e.text }

func (e *remoteError) Unwrap() error {
	if e.code < 1 || e.code > len(errorCodes) {
		return nil
	}
	return errorCodes[e.code-1]
}

// connection renews its deadline with each transfer. Setting a deadline fails only on a closed socket.
type connection struct {
	socket net.Conn
	in     *bufio.Reader
	out    *bufio.Writer
	fields bytes.Buffer
	// token has yet to be sent.
	token string
}

func newConnection(socket net.Conn) *connection {
	c := &connection{socket: socket}
	c.in = bufio.NewReaderSize(c, 16<<10)
	c.out = bufio.NewWriterSize(c, 64<<10)
	return c
}

func (c *connection) Read(p []byte) (int, error) {
	_ = c.socket.SetReadDeadline(time.Now().Add(silence))
	return c.socket.Read(p)
}

func (c *connection) Write(p []byte) (int, error) {
	_ = c.socket.SetWriteDeadline(time.Now().Add(silence))
	return c.socket.Write(p)
}

func (c *connection) close() { _ = c.socket.Close() } // Only responses acknowledge anything.

// writeFields buffers the length and the encoding of a message.
func (c *connection) writeFields(message any) error {
	c.fields.Reset()
	c.fields.Write(make([]byte, 4))
	encoder := msgpack.GetEncoder()
	defer msgpack.PutEncoder(encoder)
	encoder.Reset(&c.fields)
	encoder.UseCompactInts(true)
	if err := encoder.Encode(message); err != nil {
		return err
	}
	binary.LittleEndian.PutUint32(c.fields.Bytes(), uint32(c.fields.Len()-4))
	_, err := c.out.Write(c.fields.Bytes())
	if c.fields.Cap() > maxRequest {
		c.fields = bytes.Buffer{}
	}
	return err
}

func (c *connection) readFields(message any, limit uint32) error {
	head, err := c.in.Peek(4)
	if err != nil {
		return err
	}
	size := binary.LittleEndian.Uint32(head)
	if size > limit {
		return errProtocol
	}
	data := make([]byte, 4+size)
	if _, err := io.ReadFull(c.in, data); err != nil {
		return err
	}
	return unpack.Unmarshal(data[4:], message)
}
