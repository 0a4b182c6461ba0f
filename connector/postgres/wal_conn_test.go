package postgres

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// TestWALConnPauses expects a pause only after a read of the WAL that did not fill its buffer.
func TestWALConnPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer client.Close()
		c, buffer := &walConn{Conn: client}, make([]byte, 4)
		for i, step := range []struct {
			message           string
			streaming, pauses bool
		}{{"a", false, false}, {"a", true, false}, {"full", true, true}, {"full", true, false}, {"a", true, false}, {"a", true, true}} {
			c.streaming.Store(step.streaming)
			go func() { _, _ = server.Write([]byte(step.message)) }() // The read reports a failure.
			began := time.Now()
			n, err := c.Read(buffer)
			if took := time.Since(began); err != nil || string(buffer[:n]) != step.message || (took == walReadInterval) != step.pauses {
				t.Errorf("read %d returned %q, %v after %v", i, buffer[:n], err, took)
			}
		}
	})
}
