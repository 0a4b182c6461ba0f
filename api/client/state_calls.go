package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/frames"
)

// stateCalls is a connection for look-ups in a job's state, which cost a part of what requests of HTTP do. It is made
// when it is first used, and again when the server has ended it. Where there can be none, requests do as well.
type stateCalls struct {
	now atomic.Pointer[frames.Caller]
	mu  sync.Mutex // held while it is made
	// next is when it may be tried again after it could not be made.
	next time.Time
}

const (
	dialWithin = 3 * time.Second
	retryCalls = 5 * time.Second
)

// stateCall asks for one StateCall to be answered over a connection; ok is false where a request has to be sent instead: the
// server is of an older release, or the job is not ready and the request repeated until it is.
func (c *Client) stateCall(ctx context.Context, job string, body []byte) (reply []byte, ok bool, err error) {
	s, _ := c.calls.LoadOrStore(job, &stateCalls{})
	for range 2 { // the connection may just end
		conn := s.(*stateCalls).get(ctx, c, job)
		if conn == nil {
			return nil, false, nil
		}
		data, err := conn.Call(ctx, func(dst []byte) []byte { return append(dst, body...) })
		switch {
		case ctx.Err() != nil:
			return nil, true, ctx.Err()
		case errors.Is(err, frames.ErrTooLarge):
			return nil, true, fmt.Errorf("client: %w", err)
		case err != nil || len(data) == 0:
			continue
		case data[0] == 0:
			return data[1:], true, nil
		}
		var told api.ErrorBody
		if json.Unmarshal(data[1:], &told) != nil || told.Error.Retryable {
			return nil, false, nil
		}
		return nil, true, &told.Error
	}
	return nil, false, nil
}

// get is the connection; nil if there is none now.
func (s *stateCalls) get(ctx context.Context, c *Client, job string) *frames.Caller {
	if now := s.good(); now != nil {
		return now
	}
	if !s.mu.TryLock() {
		return nil // somebody makes one
	}
	defer s.mu.Unlock()
	if now := s.good(); now != nil || time.Now().Before(s.next) {
		return now
	}
	made, err := c.dialState(ctx, job)
	if err != nil {
		s.next = time.Now().Add(retryCalls)
	}
	s.now.Store(made)
	return made
}

// good is the connection if it has not ended.
func (s *stateCalls) good() *frames.Caller {
	now := s.now.Load()
	if now == nil {
		return nil
	}
	select {
	case <-now.Ended():
		return nil
	default:
		return now
	}
}

func (s *stateCalls) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.now.Swap(nil); now != nil {
		_ = now.Close() // nobody asks any more
	}
}

// dialState connects to the server that answered last.
func (c *Client) dialState(ctx context.Context, job string) (*frames.Caller, error) {
	ctx, stop := context.WithTimeout(ctx, dialWithin)
	defer stop()
	to := *c.addresses[int(c.first.Load())%len(c.addresses)]
	to.Path = jobPath(job, "/state/calls")
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, to.String(), nil)
	if err != nil {
		return nil, err
	}
	if c.config.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.config.Token)
	}
	conn, err := c.dialHTTP1(ctx, &to)
	if err != nil {
		return nil, err
	}
	caller, answer, err := frames.Ask(conn, r, api.StateProtocol, dialWithin)
	if answer != nil {
		return nil, errorOf(answer, to.Host)
	}
	return caller, err
}

// dialHTTP1 returns a connection that can be upgraded to another protocol.
func (c *Client) dialHTTP1(ctx context.Context, to *url.URL) (net.Conn, error) {
	port := to.Port()
	if port == "" {
		port = to.Scheme // they are known by name
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", net.JoinHostPort(to.Hostname(), port))
	if err != nil {
		return nil, err
	}
	if to.Scheme == "https" {
		config := c.config.TLS.Clone()
		if config == nil {
			config = &tls.Config{}
		}
		config.NextProtos = []string{"http/1.1"}
		if config.ServerName == "" {
			config.ServerName = to.Hostname()
		}
		t := tls.Client(conn, config)
		if err := t.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		conn = t
	}
	return conn, nil
}
