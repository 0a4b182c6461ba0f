// Package restclient sends the JSON requests of table catalogs: Iceberg REST catalogs and Unity Catalog. It
// authenticates them with a bearer token, with OAuth 2.0 client credentials or with a signature, and classifies errors.
//
// Invariants:
//
//  1. An error after which it is unknown whether the request was processed wraps [store.ErrTemporary].
//  2. Errors contain no token, client secret or header value, even if the server repeats them.
//  3. A signed request follows no redirect, and the user's headers follow none to another server.
//  4. The clients of a process share their connections, and those with the same credentials share one token.
//
// A [Client] is safe for concurrent use once its fields are set.
package restclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/obs/mask"
)

// ErrRefused is wrapped by the error for a request that the catalog would reject again.
var ErrRefused = errors.New("the catalog rejected the request")

// Signer signs requests.
type Signer interface {
	Sign(r *http.Request, body []byte) error
	// Expire discards cached credentials.
	Expire()
}

// Client is the client of one catalog.
type Client struct {
	// URL is the catalog's URL, without a trailing slash.
	URL string
	// Token is the bearer token, unless there is a Login. Default none.
	Token string
	Login *Login
	// LoginParameters are added to the request for a token, unless they are empty.
	LoginParameters url.Values
	// Signer signs each request to the catalog. Default none.
	Signer Signer
	// Defaults has the headers that the protocol defines, and Header the user's, which replace them. A header with an
	// empty value is not sent.
	Defaults, Header http.Header
	HTTP             *http.Client
}

// New returns a client without credentials.
func New(address string) *Client {
	c := &Client{URL: strings.TrimRight(address, "/"), LoginParameters: url.Values{}, Header: http.Header{}}
	c.HTTP = &http.Client{Transport: transport(), Timeout: time.Minute, CheckRedirect: c.checkRedirect}
	return c
}

func (c *Client) checkRedirect(r *http.Request, via []*http.Request) error {
	first := via[0].URL
	if len(via) >= 10 || c.Signer != nil || len(c.Header) > 0 && (r.URL.Host != first.Host || r.URL.Scheme != first.Scheme) {
		return http.ErrUseLastResponse
	}
	return nil
}

// String returns the URL without a password.
func (c *Client) String() string { return Redacted(c.URL) }

// Redacted returns a URL without its password.
func Redacted(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return "with a URL that cannot be parsed"
	}
	return u.Redacted()
}

// Validate checks the URL and the headers.
func (c *Client) Validate() error {
	if u, err := url.Parse(c.URL); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return errors.New("the URL of a REST catalog must look like https://catalog.example.com")
	}
	for name := range c.Header {
		if err := checkHeader(name, c.Header.Get(name)); err != nil {
			return fmt.Errorf("the header %q %w", name, err)
		}
	}
	return nil
}

func checkHeader(name, value string) error {
	switch {
	case !httpguts.ValidHeaderFieldName(name):
		return errors.New("is not a valid name of an HTTP header")
	case !httpguts.ValidHeaderFieldValue(value):
		return errors.New("has a line break or another control character in its value")
	case slices.Contains([]string{"Host", "Content-Length", "Transfer-Encoding", "Connection"}, http.CanonicalHeaderKey(name)):
		return errors.New("is set by the HTTP client; remove it")
	}
	return nil
}

// Denied reports whether a status rejects the credentials of a request.
func Denied(status int) bool {
	const expired = 419 // "AuthenticationTimeoutResponse" in Iceberg's REST specification
	return status == http.StatusUnauthorized || status == http.StatusForbidden || status == expired
}

// maxResponse bounds the size of a response, which may hold the metadata of a table.
const maxResponse = 1 << 30

// Do sends a request with body, if that is not nil, and decodes the response into to. The error for a response that is
// no success is a [*StatusError].
func (c *Client) Do(ctx context.Context, method, url string, body, to any) error {
	token, err := c.token(ctx, "")
	if err != nil {
		return err
	}
	err = c.send(ctx, token, method, url, body, to)
	// The request was not processed, and new credentials may help. A shared token may be older than a grant.
	switch status := Status(err); {
	case c.Signer != nil && status == http.StatusForbidden:
		c.Signer.Expire()
	case c.Login != nil && Denied(status):
		if token, err = c.token(ctx, token); err != nil {
			return err
		}
	default:
		return err
	}
	return c.send(ctx, token, method, url, body, to)
}

func (c *Client) send(ctx context.Context, token, method, url string, body, to any) (err error) {
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return fmt.Errorf("encoding a request to the catalog: %w", err)
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(text))
	if err != nil {
		return fmt.Errorf("%w: the URL of a request to %s is invalid", ErrRefused, c)
	}
	req.Header.Set("Content-Type", "application/json")
	if err := c.authenticate(req, token, text); err != nil {
		return err
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return fmt.Errorf("%w: sending a request to the catalog %s: %w", store.ErrTemporary, c, err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return fmt.Errorf("%w: reading the response of the catalog %s: %w", store.ErrTemporary, c, err)
	}
	if resp.StatusCode/100 != 2 {
		return c.statusError(resp, data, c.secrets(req, token))
	}
	if to != nil {
		if err := json.Unmarshal(data, to); err != nil {
			return fmt.Errorf("the response of the catalog %s cannot be parsed; check that the URL is that of its REST API: %w", c, err)
		}
	}
	return nil
}

// authenticate adds the headers, the token and the signature.
func (c *Client) authenticate(req *http.Request, token string, body []byte) error {
	maps.Copy(req.Header, c.Defaults)
	maps.Copy(req.Header, c.Header)
	maps.DeleteFunc(req.Header, func(_ string, values []string) bool { return values[0] == "" })
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if c.Signer == nil {
		return nil
	}
	if original := req.Header.Get("Authorization"); original != "" { // Iceberg's own clients move it there too.
		req.Header.Set("Original-Authorization", original)
	}
	if err := c.Signer.Sign(req, body); err != nil {
		return fmt.Errorf("signing a request to the catalog %s: %w", c, err)
	}
	return nil
}

// secrets returns the values that a request's error must not contain.
func (c *Client) secrets(req *http.Request, more ...string) *mask.Set {
	for _, values := range c.Header {
		more = append(more, values...)
	}
	return mask.New(append(more, req.Header.Get("X-Amz-Security-Token"))...)
}

// StatusError is the error for a response that is no success. It wraps [store.ErrTemporary] or [ErrRefused].
type StatusError struct {
	Status int
	// Text is the server's explanation.
	Text       string
	retryAfter time.Duration // 0 without the header
	catalog    string
}

func (e *StatusError) Error() string {
	if errors.Is(e, store.ErrTemporary) {
		return fmt.Sprintf("%v: the catalog %s responded with %d: %s", store.ErrTemporary, e.catalog, e.Status, e.Text)
	}
	return fmt.Sprintf("%v (%s): status %d, %s", ErrRefused, e.catalog, e.Status, e.Text)
}

func (e *StatusError) Unwrap() error {
	switch e.Status {
	case http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable,
		http.StatusGatewayTimeout, http.StatusRequestTimeout:
		return store.ErrTemporary
	}
	return ErrRefused
}

// Status returns the HTTP status of an error, or 0 if there was no response.
func Status(err error) int {
	if e, ok := errors.AsType[*StatusError](err); ok {
		return e.Status
	}
	return 0
}

// maxText bounds the length of a server's explanation.
const maxText = 1000

// statusError decodes the error formats of Iceberg, Unity Catalog and AWS.
func (c *Client) statusError(resp *http.Response, data []byte, secrets *mask.Set) *StatusError {
	var said struct {
		Error   struct{ Message, Type string }
		Code    string `json:"error_code"`
		Message string
	}
	_ = json.Unmarshal(data, &said) // A proxy may respond in another format.
	awsType, _, _ := strings.Cut(resp.Header.Get("X-Amzn-Errortype"), ":")
	kind := cmp.Or(said.Error.Type, said.Code, awsType)
	// After a wrong signature, AWS appends the request's headers.
	message, _, _ := strings.Cut(cmp.Or(said.Error.Message, said.Message), "The Canonical String")
	text := secrets.String(cmp.Or(strings.TrimSpace(kind+" "+message), http.StatusText(resp.StatusCode)))
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "…"
	}
	e := &StatusError{resp.StatusCode, text, parseRetryAfter(resp.Header.Get("Retry-After"), time.Now()), c.String()}
	if target, err := resp.Location(); err == nil && e.Status/100 == 3 {
		e.Text += fmt.Sprintf("; the request is redirected to %s://%s; if that is the catalog, use its URL", target.Scheme, target.Host)
	}
	if kind == "ThrottlingException" { // AWS Glue sends it with the status 400.
		e.Status = http.StatusTooManyRequests
	}
	return e
}
