package client

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"

	"github.com/weirflow/weir/api"
)

// Proxy returns a handler that forwards requests to the cluster with this client's certificate and token. It uses the
// server that responded last, and fails over to another one if that is unreachable. The caller is responsible for
// access control.
func (c *Client) Proxy() http.Handler {
	return &httputil.ReverseProxy{
		Transport:     proxied{c},
		FlushInterval: -1,
		ErrorLog:      slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug), // the browser is told
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.Header.Del("Cookie") // it is for the one who asks here
			p.Out.Header.Del("Origin")
			if c.config.Token != "" {
				p.Out.Header.Set("Authorization", "Bearer "+c.config.Token)
			}
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			e := api.Errorf(api.CodeUnavailable, "no server could be reached: %v", err)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(e.Code.Status())
			_ = json.NewEncoder(w).Encode(api.ErrorBody{Error: *e}) // who has gone needs no answer
		},
	}
}

// proxied sends a request to the first server that can be reached.
type proxied struct{ c *Client }

func (p proxied) RoundTrip(r *http.Request) (*http.Response, error) {
	c := p.c
	first := int(c.first.Load())
	var last error
	for i := range c.addresses {
		at := (first + i) % len(c.addresses)
		one := r.Clone(r.Context())
		if r.Body != nil {
			one.Body = io.NopCloser(r.Body) // another server may need it; the caller closes it
		}
		one.URL = &url.URL{Scheme: c.addresses[at].Scheme, Host: c.addresses[at].Host, Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: r.URL.RawQuery}
		one.Host = c.addresses[at].Host
		response, err := c.transport.RoundTrip(one)
		if err == nil {
			c.first.Store(int64(at))
			return response, nil
		}
		last = err
		if op, ok := errors.AsType[*net.OpError](err); !ok || op.Op != "dial" {
			break // it may have got there
		}
	}
	return nil, last
}
