package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
)

// PartialStream is like [Client.Stream], but also succeeds while some partitions are offline. Their ranges have an error and no offsets.
func (c *Client) PartialStream(ctx context.Context, name string) (streams.Info, error) {
	info, err := get[streams.Info](ctx, c, streamPath(name, ""), url.Values{"partial": {"true"}})
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodeInvalid { // Release 0.3.0 lacks the parameter.
		return c.Stream(ctx, name)
	}
	return info, err
}

// SpreadStreams lets all brokers of an upgraded cluster lead partitions. Afterwards the cluster cannot be downgraded.
func (c *Client) SpreadStreams(ctx context.Context) (done api.Done, err error) {
	return done, c.call(ctx, request{method: http.MethodPost, path: "/v1/stream-spread", repeatable: true}, nil, &done)
}

// ReassignStream moves partitions to a broker, and waits for up to ten seconds. The result shows the moves that are still in progress.
func (c *Client) ReassignStream(ctx context.Context, name string, r streams.Reassignment) (out streams.Info, err error) {
	return out, c.call(ctx, request{method: http.MethodPost, path: streamPath(name, "/reassign"), repeatable: !r.Cancel}, r, &out)
}

// StreamLeaders returns the brokers that lead the partitions of a stream. Jobs use package connector/stream instead.
func (c *Client) StreamLeaders(ctx context.Context, name string) (streams.Leaders, error) {
	return get[streams.Leaders](ctx, c, streamPath(name, "/leaders"), nil)
}

// BrokerIdentity returns the identity of the broker at the client's address. It needs no token.
func (c *Client) BrokerIdentity(ctx context.Context) (streams.Identity, error) {
	return get[streams.Identity](ctx, c, "/v1/stream-broker", nil)
}

func shardRequest(shard int32, name, action string) request {
	return request{method: http.MethodPost, path: streamPath(name, action), query: url.Values{"shard": {strconv.Itoa(int(shard))}}, repeatable: true}
}

// ReadFromLeader is like [Client.ReadBatches] for partitions that one shard of the broker at the client's address leads. A broker's errors may be
// outdated, so only those of ReadBatches are final.
func (c *Client) ReadFromLeader(ctx context.Context, shard int32, name string, read streams.Read) ([]byte, error) {
	return c.readFrames(ctx, shardRequest(shard, name, "/leader-read"), read)
}

// UploadBatches gives frames to the shard that leads their partitions; see [streams.Upload]. They must not be modified afterwards.
func (c *Client) UploadBatches(ctx context.Context, shard int32, name string, upload streams.Upload, frames [][]byte) error {
	return c.sendFrames(ctx, shardRequest(shard, name, "/upload"), upload, frames...)
}
