package client

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"github.com/weirflow/weir/api"
)

// Requests for the diagnostics that the web UI shows.

// History returns a job's metrics over the last hour.
func (c *Client) History(ctx context.Context, name string) (api.JobHistory, error) {
	return get[api.JobHistory](ctx, c, jobPath(name, "/history"), nil)
}

// Flame returns the flame graph of the chain that runs the operator with the given ID. It profiles the CPU for the
// period over, or 10 seconds if that is 0, and then samples stacks for up to 3 more seconds.
func (c *Client) Flame(ctx context.Context, name, operator string, over time.Duration) (api.Flame, error) {
	q := url.Values{"operator": {operator}}
	if over > 0 {
		q.Set("seconds", strconv.Itoa(int((over+time.Second-1)/time.Second)))
	}
	return get[api.Flame](ctx, c, jobPath(name, "/flame"), q)
}

// CheckpointHistory returns the recent checkpoints of a running job with their timing, including pending and aborted ones.
func (c *Client) CheckpointHistory(ctx context.Context, name string) (api.CheckpointHistory, error) {
	return get[api.CheckpointHistory](ctx, c, jobPath(name, "/checkpoints/history"), nil)
}

// Subtasks returns the metrics of each subtask of the operator with the given ID.
func (c *Client) Subtasks(ctx context.Context, name, operator string) (api.SubtaskList, error) {
	return get[api.SubtaskList](ctx, c, jobPath(name, "/subtasks"), url.Values{"operator": {operator}})
}

// Sample returns a sample of the records on an edge of the job graph.
func (c *Client) Sample(ctx context.Context, name string, q api.SampleQuery) (api.Sample, error) {
	return get[api.Sample](ctx, c, jobPath(name, "/sample"), q.Values())
}
