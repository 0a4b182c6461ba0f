package client

import (
	"net/http"

	"github.com/weirflow/weir/api/streams"
)

// SchemaRegistry returns the URLs of the cluster's schema registry, and a transport with the client's credentials, for a
// client of Confluent's API.
func (c *Client) SchemaRegistry() (urls []string, transport http.RoundTripper) {
	for _, u := range c.addresses {
		urls = append(urls, u.String()+streams.SchemaRegistryPath)
	}
	own := c.transport.Clone()
	own.DisableKeepAlives = true // Requests are rare, and nothing closes the transport.
	return urls, registryTransport{c, own}
}

type registryTransport struct {
	client *Client
	inner  http.RoundTripper
}

// RoundTrip adds the token to each request, including one that a follower has redirected to the leader.
func (t registryTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := t.client.safe(r.URL); err != nil {
		return nil, err
	}
	if r = r.Clone(r.Context()); t.client.config.Token != "" && r.Header.Get("Authorization") == "" {
		r.Header.Set("Authorization", "Bearer "+t.client.config.Token)
	}
	return t.inner.RoundTrip(r)
}
