package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// maxProbeInterval is the longest time for which a request runs without a probe of its server.
const maxProbeInterval = 2 * time.Second

var errSilent = errors.New("the server does not respond")

// liveness is a transport that fails the requests to a frozen or disconnected server. A timeout cannot do that, because a
// savepoint or a long poll also takes long, and the kernel of a frozen process still answers TCP keepalives.
type liveness struct {
	// Probes have their own connections, so that they do not wait for a large transfer over HTTP/2.
	requests, probes *http.Transport
	timeout          time.Duration
}

// RoundTrip probes the server until the body of the response is closed.
func (l *liveness) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	interval := min(l.timeout/2, maxProbeInterval)
	done := make(chan struct{})
	probing := time.AfterFunc(interval, func() {
		defer close(done)
		for !l.silent(ctx, r.URL) {
			if retry.Sleep(ctx, interval) != nil {
				return
			}
		}
		cancel(fmt.Errorf("%w within %s", errSilent, l.timeout))
	})
	body := &watchedBody{ctx: ctx, stop: func() {
		cancel(nil)
		if probing.Stop() {
			close(done)
		}
		<-done
	}}
	response, err := l.requests.RoundTrip(r.WithContext(ctx))
	if err != nil {
		defer body.stop()
		return nil, body.explain(err)
	}
	body.ReadCloser, response.Body = response.Body, body
	return response, nil
}

// silent sends OPTIONS *, which an HTTP server answers without a token, a rate limit or a handler. A refused connection
// is an answer too: a server that is shutting down still completes its requests.
func (l *liveness) silent(ctx context.Context, server *url.URL) bool {
	limited, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	probe := http.Request{Method: http.MethodOptions, URL: &url.URL{Scheme: server.Scheme, Host: server.Host, Path: "*"}, Header: http.Header{}}
	response, err := l.probes.RoundTrip(probe.WithContext(limited))
	if err == nil {
		drop(response)
	}
	return err != nil && limited.Err() != nil && ctx.Err() == nil
}

// CloseIdleConnections is called by [http.Client.CloseIdleConnections].
func (l *liveness) CloseIdleConnections() {
	l.requests.CloseIdleConnections()
	l.probes.CloseIdleConnections()
}

type watchedBody struct {
	io.ReadCloser
	ctx  context.Context
	stop func()
}

// explain replaces the error that a failed probe has caused.
func (b *watchedBody) explain(err error) error {
	if err != nil && !errors.Is(err, io.EOF) && errors.Is(context.Cause(b.ctx), errSilent) {
		return context.Cause(b.ctx)
	}
	return err
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	return n, b.explain(err)
}

func (b *watchedBody) Close() error {
	defer b.stop()
	return b.ReadCloser.Close()
}
