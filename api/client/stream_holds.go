package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/weirflow/weir/api/streams"
)

// HoldStream creates, advances or releases a hold, and returns the stream with its holds.
func (c *Client) HoldStream(ctx context.Context, name string, r streams.HoldRequest) (out streams.Info, err error) {
	return out, c.call(ctx, request{method: http.MethodPost, path: streamPath(name, "/hold"), repeatable: true}, r, &out)
}

// StreamHolds returns the holds of all streams. It waits for up to 20 seconds while they have the version after.
func (c *Client) StreamHolds(ctx context.Context, after string) (streams.HoldList, error) {
	return get[streams.HoldList](ctx, c, "/v1/stream-holds", url.Values{"after": {after}})
}
