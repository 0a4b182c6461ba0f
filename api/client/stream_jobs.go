package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
)

// StreamStatus returns the leader of the streams and the state of their replicas.
func (c *Client) StreamStatus(ctx context.Context) (streams.Status, error) {
	return get[streams.Status](ctx, c, "/v1/stream-status", nil)
}

// PinStreamVersion resolves a version of a stream, and pins it against retention.
func (c *Client) PinStreamVersion(ctx context.Context, name string, r streams.VersionRequest) (out streams.Version, err error) {
	return out, c.call(ctx, request{method: http.MethodPost, path: streamPath(name, "/version"), repeatable: true}, r, &out)
}

// ReadBatches returns frames of record batches; see [streams.Read]. Jobs use package connector/stream instead.
func (c *Client) ReadBatches(ctx context.Context, name string, read streams.Read) ([]byte, error) {
	return c.readFrames(ctx, request{method: http.MethodPost, path: streamPath(name, "/read"), repeatable: true}, read)
}

func (c *Client) readFrames(ctx context.Context, r request, read streams.Read) ([]byte, error) {
	if err := r.setJSON(read); err != nil {
		return nil, err
	}
	response, err := c.do(ctx, r)
	if err != nil {
		return nil, err
	}
	defer drop(response)
	if response.ContentLength < 0 || response.ContentLength > maxResponse {
		return nil, fmt.Errorf("client: the response of %s has the invalid length %d", response.Request.URL.Host, response.ContentLength)
	}
	frames := make([]byte, response.ContentLength)
	_, err = io.ReadFull(response.Body, frames)
	return frames, err
}

// MirrorBatches appends frames to a mirror stream atomically; see [streams.Mirror]. After a timeout or a lost
// connection, the end offsets reveal the outcome.
func (c *Client) MirrorBatches(ctx context.Context, name string, m streams.Mirror, frames []byte) error {
	return c.sendFrames(ctx, request{method: http.MethodPost, path: streamPath(name, "/mirror")}, m, frames)
}

// sendFrames sends a line of JSON, and frames after it.
func (c *Client) sendFrames(ctx context.Context, r request, header any, frames ...[]byte) error {
	line, err := json.Marshal(header)
	if err != nil {
		return fmt.Errorf("client: %w", err)
	}
	line = append(line, '\n')
	r.kind = "application/octet-stream"
	r.size = int64(len(line))
	for _, frame := range frames {
		r.size += int64(len(frame))
	}
	r.body = func() (io.ReadCloser, error) { return io.NopCloser(new(append(net.Buffers{line}, frames...))), nil }
	return c.call(ctx, r, nil, new(api.Done))
}

// CommitBatches executes writes atomically; see [streams.Write]. frames is called for each attempt. After a timeout or
// a lost connection, the markers reveal the outcome. Jobs use package connector/stream instead.
func (c *Client) CommitBatches(ctx context.Context, writes []streams.Write, frames func() io.ReadCloser) error {
	if len(writes) == 0 {
		return nil
	}
	line, err := json.Marshal(writes)
	if err != nil {
		return fmt.Errorf("client: %w", err)
	}
	line = append(line, '\n')
	r := request{method: http.MethodPost, path: streamPath(writes[0].Stream, "/commit"), kind: "application/octet-stream", size: int64(len(line))}
	for _, w := range writes {
		r.size += w.Bytes
	}
	r.body = func() (io.ReadCloser, error) {
		rest := frames()
		return struct {
			io.Reader
			io.Closer
		}{io.MultiReader(bytes.NewReader(line), rest), rest}, nil
	}
	return c.call(ctx, r, nil, new(api.Done))
}
