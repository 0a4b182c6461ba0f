package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
)

func streamPath(name, rest string) string { return "/v1/streams/" + inPlace(name) + rest }

// Streams lists the stored streams.
func (c *Client) Streams(ctx context.Context, p Page) (streams.List, error) {
	return get[streams.List](ctx, c, "/v1/streams", p.query())
}

// Stream returns a stream with the offsets of its partitions. It fails while one of them is offline.
func (c *Client) Stream(ctx context.Context, name string) (streams.Info, error) {
	return get[streams.Info](ctx, c, streamPath(name, ""), nil)
}

// CreateStream creates a stream. It fails with [api.CodeConflict] if the stream exists.
func (c *Client) CreateStream(ctx context.Context, name string, spec streams.Spec) (streams.Info, error) {
	return post[streams.Info](ctx, c, streamPath(name, ""), nil, spec)
}

// AlterStream changes the settings of a stream, or adds partitions.
func (c *Client) AlterStream(ctx context.Context, name string, spec streams.Spec) (streams.Info, error) {
	return post[streams.Info](ctx, c, streamPath(name, "/alter"), nil, spec)
}

// DeleteStream deletes a stream with its records and committed offsets. If id is not empty, it must be the stream's.
func (c *Client) DeleteStream(ctx context.Context, name, id string) (done api.Done, err error) {
	return done, c.call(ctx, request{method: http.MethodDelete, path: streamPath(name, ""), query: url.Values{"id": {id}}}, nil, &done)
}

// TruncateStream deletes the records before some positions.
func (c *Client) TruncateStream(ctx context.Context, name string, before streams.Positions) (streams.Info, error) {
	return post[streams.Info](ctx, c, streamPath(name, "/truncate"), nil, before)
}

// StreamOffsets returns, for each partition, the offset of the first record whose timestamp is t or later, or its end.
func (c *Client) StreamOffsets(ctx context.Context, name string, t time.Time) (streams.Positions, error) {
	return get[streams.Positions](ctx, c, streamPath(name, "/offsets"), url.Values{"time_ms": {strconv.FormatInt(max(t.UnixMilli(), 0), 10)}})
}

// Produce appends records atomically, and returns their positions once they are durable. It is not idempotent: after
// a timeout or a lost connection, the records may or may not be stored.
func (c *Client) Produce(ctx context.Context, name string, r streams.Produce) (streams.Positions, error) {
	return post[streams.Positions](ctx, c, streamPath(name, "/produce"), nil, r)
}

// Fetch reads records.
func (c *Client) Fetch(ctx context.Context, name string, r streams.Fetch) (out streams.Fetched, err error) {
	return out, c.call(ctx, request{method: http.MethodPost, path: streamPath(name, "/fetch"), repeatable: true}, r, &out)
}

// ConsumerGroups lists the consumer groups with their lag.
func (c *Client) ConsumerGroups(ctx context.Context) (streams.GroupList, error) {
	return get[streams.GroupList](ctx, c, "/v1/consumer-groups", nil)
}

// ConsumerGroup returns a consumer group with its progress in each partition.
func (c *Client) ConsumerGroup(ctx context.Context, group string) (streams.Group, error) {
	return get[streams.Group](ctx, c, "/v1/consumer-group", url.Values{"group": {group}})
}

// ResetConsumerGroup sets the committed offsets of a group that has no members.
func (c *Client) ResetConsumerGroup(ctx context.Context, group, stream string, to streams.Positions) (streams.Group, error) {
	return post[streams.Group](ctx, c, "/v1/consumer-group/reset", url.Values{"group": {group}, "stream": {stream}}, to)
}

// DeleteConsumerGroup deletes the committed offsets of a group that has no members.
func (c *Client) DeleteConsumerGroup(ctx context.Context, group string) (done api.Done, err error) {
	return done, c.call(ctx, request{method: http.MethodDelete, path: "/v1/consumer-group", query: url.Values{"group": {group}}}, nil, &done)
}

// BackupStreams passes a consistent backup of all streams, which is a tar archive, to read.
func (c *Client) BackupStreams(ctx context.Context, read func(io.Reader) error) error {
	return c.readArchive(ctx, request{method: http.MethodGet, path: "/v1/stream-backup", repeatable: true}, read)
}

func (c *Client) readArchive(ctx context.Context, r request, read func(io.Reader) error) error {
	response, err := c.do(ctx, r)
	if err != nil {
		return err
	}
	err = read(backupBody{response.Body})
	drop(response)
	if reason := response.Trailer.Get(streams.BackupErrorTrailer); reason != "" {
		return api.Errorf(api.CodeInternal, "%s", reason)
	}
	return err
}

// backupBody distinguishes a lost connection from the end of the data.
type backupBody struct{ io.Reader }

func (b backupBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, context.Canceled) {
		err = fmt.Errorf("the connection to the server was lost: %w; take the backup again", err)
	}
	return n, err
}
