package frames

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// ErrNoUpgrade says that a request of HTTP does not ask for a connection of frames, or can't have one.
var ErrNoUpgrade = errors.New("frames: the request does not ask for an upgrade to the frames protocol")

// Upgrade answers a request of HTTP that asks for another protocol, and then replies to frames on its connection until it
// ends, ctx does, or over has passed. After an error nothing was answered.
func Upgrade(ctx context.Context, w http.ResponseWriter, r *http.Request, protocol string, over time.Duration, do func(*Request)) error {
	if !strings.EqualFold(r.Header.Get("Upgrade"), protocol) || r.ProtoMajor != 1 {
		return ErrNoUpgrade
	}
	c, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoUpgrade, err)
	}
	ctx, stop := context.WithTimeout(ctx, over)
	defer stop()
	if err := c.SetDeadline(time.Time{}); err != nil {
		return c.Close()
	}
	if _, err := fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", protocol); err != nil {
		return c.Close()
	}
	_ = Answer(ctx, c, buffered.Reader, do) // who speaks otherwise is cut off, and nothing else happens
	return nil
}

// OrError replies with a 0 and what do appends; or with a 1 and, as JSON, what told makes of the error of do.
func OrError(do func(ctx context.Context, body, dst []byte) ([]byte, error), told func(error) any) func(ctx context.Context, body, dst []byte) []byte {
	return func(ctx context.Context, body, dst []byte) []byte {
		done, err := do(ctx, body, append(dst, 0))
		if err == nil {
			return done
		}
		text, err := json.Marshal(told(err))
		if err != nil {
			text = nil // the other side takes it for an error of its own
		}
		return append(append(dst, 1), text...)
	}
}

// Ask sends the request of HTTP that Upgrade answers over a new connection. Where the answer is another one, it is returned
// in place of a Caller, and its body closes the connection.
func Ask(c net.Conn, r *http.Request, protocol string, within time.Duration) (*Caller, *http.Response, error) {
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", protocol)
	in := NewReader(c)
	answer, err := ask(c, in, r, within)
	if err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	if answer.StatusCode != http.StatusSwitchingProtocols {
		answer.Body = closing{answer.Body, c}
		return nil, answer, nil
	}
	return NewCaller(c, in), nil, nil
}

func ask(c net.Conn, in *bufio.Reader, r *http.Request, within time.Duration) (*http.Response, error) {
	if err := c.SetDeadline(time.Now().Add(within)); err != nil {
		return nil, err
	}
	if err := r.Write(c); err != nil {
		return nil, err
	}
	answer, err := http.ReadResponse(in, r)
	if err != nil {
		return nil, err
	}
	return answer, c.SetDeadline(time.Time{})
}

// closing closes a connection with the body that is read over it.
type closing struct {
	io.ReadCloser
	c net.Conn
}

func (b closing) Close() error { return errors.Join(b.ReadCloser.Close(), b.c.Close()) }
