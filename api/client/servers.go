package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/health"
)

// ClusterHealth returns how many failures the cluster tolerates.
func (c *Client) ClusterHealth(ctx context.Context) (health.Cluster, error) {
	return get[health.Cluster](ctx, c, "/v1/cluster", nil)
}

// RemoveNode removes a dead or drained agent permanently. With force it does so even if the streams need the agent's replicas.
func (c *Client) RemoveNode(ctx context.Context, id api.NodeID, force bool) (done api.Done, err error) {
	query := url.Values{"force": {strconv.FormatBool(force)}}
	return done, c.call(ctx, request{method: http.MethodDelete, path: nodePath(id, ""), query: query}, nil, &done)
}

// MoveLeader transfers the leadership to a server. If to is empty, the leader chooses one.
func (c *Client) MoveLeader(ctx context.Context, to api.NodeID) (api.Done, error) {
	query := url.Values{}
	if to != "" {
		query.Set("to", string(to))
	}
	return post[api.Done](ctx, c, "/v1/leader", query, nil)
}
