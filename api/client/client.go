// Package client is a client for the HTTP API of a cluster.
//
// A [Client] has a list of server addresses and uses the first server that responds. It retries reads, and also uploads
// and submissions, which servers deduplicate. It retries other changes only if the request did not reach a server, or
// if the server reports that nothing was changed. Errors returned by a server are of type *api.Error; use errors.As.
//
// A Client is safe for concurrent use. It starts no goroutine that outlives a call, except for its connections, which
// stay open until CloseIdle.
package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
)

// Config holds a cluster's addresses and the client's credentials.
type Config struct {
	// Addresses are URLs of servers, such as https://10.0.0.1:7470.
	Addresses []string
	// TLS configures https connections. If it is nil, the system's root certificates are used.
	TLS *tls.Config
	// Token, if not empty, is sent with each request. It is never sent over plain HTTP, except to a loopback address.
	Token string
	// Rounds is the number of times that all addresses are tried; default 3. It is multiplied by 3 during a leader
	// election, and by 15 for long-polling reads (see [Wait]), whose caller has reached the cluster before and should
	// outlast a server restart.
	Rounds int
	// Pause is the initial delay between rounds, and doubles up to 2 s; default 200 ms.
	Pause time.Duration
	// Retrying, if not nil, is called before each further round, with the latest error and the time since the request
	// began. It is not called for long-polling reads.
	Retrying func(err error, elapsed time.Duration)
	// SilenceTimeout, if positive, makes the client probe a server while a request to it is in progress. The request fails
	// as on a lost connection if a probe has no answer for this long. Slow requests to a live server are not affected.
	SilenceTimeout time.Duration
}

// Client sends requests to a cluster.
type Client struct {
	config    Config
	addresses []*url.URL
	http      *http.Client
	transport *http.Transport
	first     atomic.Int64 // the address that answered last
	calls     sync.Map     // *stateCalls by job
}

// ErrUnreachable is wrapped by the error of a request for which no server could be reached.
var ErrUnreachable = errors.New("no server could be reached")

// errBroken is wrapped by errors of streams that have begun and ended before their time.
var errBroken = errors.New("the stream ended unexpectedly")

// Bounds of what is read.
const (
	maxResponse = 64 << 20
	maxLine     = 1 << 20
	maxHops     = 3
)

// How long servers may be away: with the defaults, half a minute for who waits, and five seconds where they
// are there and elect a leader.
const (
	longestPause   = 2 * time.Second
	patientRounds  = 15
	electionRounds = 3
)

// New returns a client. It does not connect until the first request.
func New(c Config) (*Client, error) {
	if len(c.Addresses) == 0 {
		return nil, errors.New("client: name the address of a server")
	}
	if c.Rounds <= 0 {
		c.Rounds = 3
	}
	if c.Pause <= 0 {
		c.Pause = 200 * time.Millisecond
	}
	cl := &Client{config: c}
	for _, a := range c.Addresses {
		u, err := url.Parse(a)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Trim(u.Path, "/") != "" || u.User != nil {
			return nil, fmt.Errorf("client: the address %q must be a URL such as https://10.0.0.1:7470", a)
		}
		if err := cl.safe(u); err != nil {
			return nil, err
		}
		cl.addresses = append(cl.addresses, &url.URL{Scheme: u.Scheme, Host: u.Host})
	}
	cl.transport = &http.Transport{
		DialContext:           (&net.Dialer{Timeout: 3 * time.Second}).DialContext,
		TLSClientConfig:       c.TLS.Clone(),
		TLSHandshakeTimeout:   5 * time.Second,
		ExpectContinueTimeout: 5 * time.Second,
		ResponseHeaderTimeout: 11 * time.Minute, // a savepoint may take 10
		MaxIdleConnsPerHost:   64,               // who looks up keys asks from many goroutines
		IdleConnTimeout:       time.Minute,
		ForceAttemptHTTP2:     true,
	}
	// Redirects are followed by hand: the token must go along, and to a safe place only.
	cl.http = &http.Client{Transport: cl.transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	if c.SilenceTimeout > 0 {
		probes := &http.Transport{TLSClientConfig: c.TLS.Clone(), TLSHandshakeTimeout: 2 * c.SilenceTimeout, IdleConnTimeout: time.Minute, ForceAttemptHTTP2: true}
		cl.http.Transport = &liveness{requests: cl.transport, probes: probes, timeout: c.SilenceTimeout}
	}
	return cl, nil
}

// CloseIdle closes idle connections and the connections used for state queries.
func (c *Client) CloseIdle() {
	c.http.CloseIdleConnections()
	c.calls.Range(func(_, s any) bool {
		s.(*stateCalls).close()
		return true
	})
}

// safe refuses to send a token where others can read it.
func (c *Client) safe(u *url.URL) error {
	if u.Scheme == "https" || c.config.Token == "" {
		return nil
	}
	host := u.Hostname()
	if ip := net.ParseIP(host); host == "localhost" || ip != nil && ip.IsLoopback() {
		return nil
	}
	return fmt.Errorf("client: %s is plain HTTP to a remote host, over which a token is never sent: use https", u)
}

// request is one call, that can be sent several times.
type request struct {
	method, path string
	query        url.Values
	kind         string // of the body
	size         int64
	body         func() (io.ReadCloser, error) // nil for none
	repeatable   bool                          // may be repeated, whatever happened
	patient      bool                          // it waits, or goes on: servers may be away for longer
}

// do sends the request until a server has answered it, and returns a response of success.
func (c *Client) do(ctx context.Context, r request) (*http.Response, error) {
	var last error
	started := time.Now()
	backoff := retry.Backoff{Min: c.config.Pause, Max: longestPause}
	for round := 0; round < c.rounds(r, last); round++ {
		if round > 0 {
			if c.config.Retrying != nil && !r.patient {
				c.config.Retrying(last, time.Since(started))
			}
			// The factor makes the mean delay the configured pause, so that the rounds outlast an election.
			if retry.Sleep(ctx, backoff.Next()*4/3) != nil {
				return nil, fmt.Errorf("%w, after %w", ctx.Err(), last)
			}
		}
		first := int(c.first.Load())
		for i := range c.addresses {
			at := (first + i) % len(c.addresses)
			response, err := c.send(ctx, c.addresses[at], r)
			if err == nil {
				c.first.Store(int64(at))
				return response, nil
			}
			if e, ok := errors.AsType[*api.Error](last); i == 0 || !ok || e.Code != api.CodeNoLeader { // that says more than a server that is down
				last = err
			}
			if ctx.Err() != nil || !c.mayRepeat(err, r) {
				return nil, err
			}
		}
	}
	return nil, last
}

// rounds is how often all addresses are tried, with what came of the last try.
func (c *Client) rounds(r request, last error) int {
	if r.patient {
		return c.config.Rounds + patientRounds
	}
	if e, ok := errors.AsType[*api.Error](last); ok && e.Code == api.CodeNoLeader {
		return c.config.Rounds + electionRounds
	}
	return c.config.Rounds
}

// mayRepeat says whether another try does no harm, and may help.
func (c *Client) mayRepeat(err error, r request) bool {
	if e, ok := errors.AsType[*api.Error](err); ok {
		// A leader that is gone may have done it, which is no harm then.
		gone := e.Code == api.CodeUnavailable || e.Code == api.CodeTimeout && r.method == http.MethodPost
		return e.Retryable || r.repeatable && gone
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return false
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return true // nothing was sent
	}
	return r.repeatable && errors.Is(err, ErrUnreachable)
}

// send sends the request to one server, and to the one that it names.
func (c *Client) send(ctx context.Context, to *url.URL, r request) (*http.Response, error) {
	u := *to
	u.Path, u.RawQuery = r.path, r.query.Encode()
	for range maxHops {
		response, err := c.once(ctx, &u, r)
		if err != nil {
			return nil, err
		}
		switch {
		case response.StatusCode == http.StatusTemporaryRedirect:
			next, err := response.Location()
			drop(response)
			if err != nil {
				return nil, fmt.Errorf("client: %s: %w", u.Host, err)
			}
			if u.Scheme == "https" && next.Scheme != "https" {
				return nil, fmt.Errorf("client: %s redirects from https to %s, which is not followed", u.Host, next)
			}
			if err := c.safe(next); err != nil {
				return nil, err
			}
			u = *next
		case response.StatusCode/100 == 2:
			return response, nil
		default:
			return nil, errorOf(response, u.Host)
		}
	}
	return nil, &api.Error{Code: api.CodeNoLeader, Message: "the servers redirect the request in a loop", Hint: "try again in a moment", Retryable: true}
}

func (c *Client) once(ctx context.Context, u *url.URL, r request) (*http.Response, error) {
	var body io.ReadCloser
	if r.body != nil {
		var err error
		if body, err = r.body(); err != nil {
			return nil, err
		}
	}
	q, err := http.NewRequestWithContext(ctx, r.method, u.String(), body)
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	q.ContentLength = r.size
	if r.kind != "" {
		q.Header.Set("Content-Type", r.kind)
	}
	if r.size > 64<<10 {
		// A server that refuses it, or sends it on, says so before the body is sent.
		q.Header.Set("Expect", "100-continue")
	}
	if c.config.Token != "" {
		q.Header.Set("Authorization", "Bearer "+c.config.Token)
	}
	response, err := c.http.Do(q)
	if err == nil {
		return response, nil
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // it says the URL with the query
	}
	return nil, fmt.Errorf("%w: %s: %w", ErrUnreachable, u.Host, err)
}

// errorOf reads what a server told.
func errorOf(r *http.Response, host string) error {
	defer drop(r)
	data, err := io.ReadAll(io.LimitReader(r.Body, maxLine))
	var b api.ErrorBody
	if err != nil || json.Unmarshal(data, &b) != nil || b.Error.Code == "" {
		return &api.Error{Code: api.CodeInternal, Message: fmt.Sprintf("%s responded with %s, which is not a response of a Weir server", host, r.Status)}
	}
	return &b.Error
}

// drop reads a little of what is left, so that the connection can be used again.
func drop(r *http.Response) {
	_, _ = io.CopyN(io.Discard, r.Body, 4096) // it is only for the connection's sake
	r.Body.Close()
}

func (r *request) setJSON(body any) error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(body); err != nil {
		return fmt.Errorf("client: %w", err)
	}
	data := bytes.TrimSpace(text.Bytes())
	r.kind = "application/json"
	r.size = int64(len(data))
	r.body = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data)), nil }
	return nil
}

// call sends a value and reads one; either may be nil.
func (c *Client) call(ctx context.Context, r request, in, out any) error {
	r.repeatable, r.patient = r.repeatable || r.method == http.MethodGet, r.query.Has(waitParam)
	if in != nil {
		if err := r.setJSON(in); err != nil {
			return err
		}
	}
	response, err := c.do(ctx, r)
	if err != nil {
		return err
	}
	defer drop(response)
	if err := json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(out); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return fmt.Errorf("client: reading the response of %s: %w", response.Request.URL.Host, err)
	}
	return nil
}
