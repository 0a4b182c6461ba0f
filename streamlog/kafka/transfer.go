package kafka

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// A client that holds memory for which others are waiting must transfer a chunk within stallTimeout.
const (
	transferChunk = 512 << 10
	stallTimeout  = 2 * time.Second
)

var errStalled = errors.New("the client is too slow to send its request or to read its response, and others need the memory (streams.buffers)")

func (c *connection) read(frame []byte, held reservation) error {
	if c.in.Buffered() < len(frame) {
		_ = c.socket.SetReadDeadline(time.Now().Add(transferTimeout))
	}
	if err := c.transfer(frame, func(chunk []byte) (int, error) { return io.ReadFull(c.in, chunk) }, held, reservation{}); err != nil {
		return fmt.Errorf("reading a request of %d bytes: %w", len(frame), err)
	}
	return nil
}

// write sends a frame. A failure closes the connection.
func (c *connection) write(frame []byte, forRequest, forResponse reservation) {
	_ = c.socket.SetWriteDeadline(time.Now().Add(transferTimeout))
	if err := c.transfer(frame, c.socket.Write, forRequest, forResponse); err != nil {
		c.close(fmt.Errorf("sending a response of %d bytes: %w", len(frame), err))
	}
}

// transfer closes the connection if it stalls while one of the reservations is wanted. It uses a timer instead of a
// deadline, because a TLS connection cannot continue after a write has timed out.
func (c *connection) transfer(frame []byte, move func([]byte) (int, error), first, second reservation) error {
	if first.from == nil && second.from == nil {
		_, err := move(frame)
		return err
	}
	for chunk := range slices.Chunk(frame, transferChunk) {
		moved, watched := make(chan struct{}), make(chan struct{})
		stalled := time.AfterFunc(stallTimeout, func() {
			defer close(watched)
			for !first.wanted() && !second.wanted() {
				select {
				case <-moved:
					return
				case <-time.After(contentionInterval):
				}
			}
			c.close(errStalled)
		})
		_, err := move(chunk)
		close(moved)
		if !stalled.Stop() {
			<-watched
		}
		if err != nil {
			return err
		}
	}
	return nil
}
