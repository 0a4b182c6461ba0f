// Package peer carries the requests between the shards of a stream log over the network.
//
// A request is POST /shards/SHARD/METHOD in HTTP/1.1, on connections that the caller authenticates. Each request has a
// connection to itself, so that an order never waits behind the records of a read. The bodies are opaque here: the logs
// check the identity and the epoch of the sender.
package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sync/semaphore"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
)

const (
	maxConnections = 16384
	maxIdle        = 64
	// Requests above smallRequest share requestMemory. Orders have as much again, because other requests may wait for them.
	smallRequest  = 16 << 10
	requestMemory = streamlog.MaxMessage
	// transferTimeout bounds the transfer of a request or a reply, but not the time between them.
	transferTimeout = 2 * time.Minute
	idleTimeout     = time.Minute
	// locateInterval is how often a call checks that its shard still has the same owner.
	locateInterval = 250 * time.Millisecond
)

// Serve passes requests to a handler, such as [Handler], until ctx ends. The listener must authenticate them.
func Serve(ctx context.Context, l net.Listener, handler http.Handler) error {
	server := &http.Server{
		Handler: refuseBrowsers(handler), ReadHeaderTimeout: transferTimeout, IdleTimeout: 2 * idleTimeout, MaxHeaderBytes: 4 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(netutil.LimitListener(l, maxConnections)); ctx.Err() == nil {
		return fmt.Errorf("serving the shards of the streams: %w", err)
	}
	return nil
}

// refuseBrowsers protects a cluster without TLS, to whose ports any web page could otherwise post.
func refuseBrowsers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Origin") != "" {
			http.Error(w, "this port is only for agents", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Handler executes the requests of shards. The function local returns nil for a shard that is not open in this process.
func Handler(local func(streamlog.Shard) *streamlog.Log) http.Handler {
	orders := semaphore.NewWeighted(requestMemory)
	others := semaphore.NewWeighted(requestMemory)
	mux := http.NewServeMux()
	mux.HandleFunc("POST /shards/{shard}/{method}", func(w http.ResponseWriter, r *http.Request) {
		shard, err := strconv.ParseUint(r.PathValue("shard"), 10, 32)
		if err != nil || shard >= streamlog.MaxShards || r.ContentLength < 0 || r.ContentLength > streamlog.MaxMessage {
			http.Error(w, "the shard or the size of the request is invalid", http.StatusBadRequest)
			return
		}
		switch log := local(streamlog.Shard(shard)); {
		case log == nil:
			http.Error(w, "the shard is not open on this agent", http.StatusServiceUnavailable)
		case r.PathValue("method") == streamlog.OrdersMethod:
			serve(w, r, log, orders)
		default:
			serve(w, r, log, others)
		}
	})
	return mux
}

// serve ignores the errors of a broken connection, which the sender reports.
func serve(w http.ResponseWriter, r *http.Request, log *streamlog.Log, memory *semaphore.Weighted) {
	if r.ContentLength > smallRequest {
		if err := memory.Acquire(r.Context(), r.ContentLength); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		defer memory.Release(r.ContentLength)
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(transferTimeout))
	request := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	_ = control.SetReadDeadline(time.Time{})
	reply := log.Handle(r.Context(), r.PathValue("method"), request)
	_ = control.SetWriteDeadline(time.Now().Add(transferTimeout))
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(reply)))
	_, _ = w.Write(reply)
}

// Options configure a [Client]. All are required.
type Options struct {
	// Local returns a shard that is open in this process, or nil.
	Local func(streamlog.Shard) *streamlog.Log
	// Locate returns the host and port of a shard's owner, or "". It must be quick.
	Locate func(streamlog.Shard) (address string)
	// Dial returns an authenticated connection.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Client implements [streamlog.Peers]. It is safe for concurrent use.
type Client struct {
	o         Options
	transport *http.Transport
}

// NewClient returns a client that connects on demand.
func NewClient(o Options) *Client {
	return &Client{o, &http.Transport{
		MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: idleTimeout, DisableCompression: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			return o.Dial(ctx, address)
		},
	}}
}

// Close closes the idle connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Call implements [streamlog.Peers]. It gives up when the shard gets another owner, because a machine that has failed
// does not close its connections.
func (c *Client) Call(ctx context.Context, to streamlog.Shard, method string, request []byte) ([]byte, error) {
	if log := c.o.Local(to); log != nil {
		return log.Handle(ctx, method, request), nil
	}
	address := c.o.Locate(to)
	if address == "" {
		return nil, errors.New("it has no owner at the moment")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(locateInterval, func() {
		for c.o.Locate(to) == address {
			if retry.Sleep(ctx, locateInterval) != nil {
				return
			}
		}
		cancel(errors.New("its owner has changed"))
	}).Stop()
	reply, err := c.post(ctx, fmt.Sprintf("http://%s/shards/%d/%s", address, to, url.PathEscape(method)), request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	return reply, nil
}

func (c *Client) post(ctx context.Context, target string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.ContentLength < 0 || response.ContentLength > streamlog.MaxMessage {
		return nil, fmt.Errorf("the reply has %d bytes, and may have %d", response.ContentLength, streamlog.MaxMessage)
	}
	reply := make([]byte, response.ContentLength)
	if _, err := io.ReadFull(response.Body, reply); err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%.200s", bytes.TrimSpace(reply))
	}
	return reply, nil
}
