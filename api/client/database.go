package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/weirflow/weir/api"
)

// Catalog returns the databases of the SQL server, with the state of their objects.
func (c *Client) Catalog(ctx context.Context) (api.Catalog, error) {
	return get[api.Catalog](ctx, c, "/v1/database/catalog", nil)
}

// DatabasePassword returns the password for a connection from [Client.DialDatabase].
func (c *Client) DatabasePassword() string { return c.config.Token }

// DialDatabase connects to the SQL server through the HTTP API. The caller speaks the PostgreSQL protocol on the
// connection, without starting TLS.
func (c *Client) DialDatabase(ctx context.Context) (conn net.Conn, err error) {
	first := int(c.first.Load())
	for i := range c.addresses {
		at := (first + i) % len(c.addresses)
		if conn, err = c.dialDatabase(ctx, *c.addresses[at]); err == nil {
			c.first.Store(int64(at))
			break
		} else if ctx.Err() != nil || !errors.Is(err, ErrUnreachable) {
			break
		}
	}
	return conn, err
}

func (c *Client) dialDatabase(ctx context.Context, to url.URL) (net.Conn, error) {
	to.Path = "/v1/database/session"
	r := &http.Request{Method: http.MethodGet, URL: &to, Header: http.Header{"Connection": {"Upgrade"}, "Upgrade": {api.DatabaseProtocol}}}
	if c.config.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.config.Token)
	}
	dialling, cancel := context.WithTimeout(ctx, dialWithin)
	defer cancel()
	conn, err := c.dialHTTP1(dialling, &to)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrUnreachable, to.Host, err)
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // That ends the request with an error.
	var response *http.Response
	if err = r.Write(conn); err == nil {
		response, err = http.ReadResponse(bufio.NewReader(conn), r) // Nothing follows it until the client speaks.
	}
	switch {
	case err != nil:
		err = fmt.Errorf("%w: %s: %w", ErrUnreachable, to.Host, err)
	case response.StatusCode != http.StatusSwitchingProtocols:
		err = errorOf(response, to.Host)
	default:
		return conn, nil
	}
	_ = conn.Close() // The error above says more.
	return nil, err
}
