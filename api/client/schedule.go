package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/weirflow/weir/api"
)

func schedulePath(name, rest string) string { return "/v1/schedules/" + inPlace(name) + rest }

// Schedules lists the schedules.
func (c *Client) Schedules(ctx context.Context, p Page) (api.ScheduleList, error) {
	return get[api.ScheduleList](ctx, c, "/v1/schedules", p.query())
}

// Schedule returns a schedule with its run history.
func (c *Client) Schedule(ctx context.Context, name string, w Wait) (api.ScheduleInfo, error) {
	return get[api.ScheduleInfo](ctx, c, schedulePath(name, ""), w.add(url.Values{}))
}

// SetSchedule creates a schedule, or replaces the schedule of the same job. With dry it only validates the request.
func (c *Client) SetSchedule(ctx context.Context, spec api.ScheduleSpec, dry bool) (done api.Scheduled, err error) {
	q := url.Values{}
	if dry {
		q.Set("dry_run", "true")
	}
	return done, c.call(ctx, request{method: http.MethodPost, path: "/v1/schedules", query: q, repeatable: true}, spec, &done)
}

// PauseSchedule stops a schedule from starting runs. A run in progress continues.
func (c *Client) PauseSchedule(ctx context.Context, name string) (api.Done, error) {
	return post[api.Done](ctx, c, schedulePath(name, "/pause"), nil, nil)
}

// ResumeSchedule resumes a paused schedule at its next scheduled time.
func (c *Client) ResumeSchedule(ctx context.Context, name string) (api.Done, error) {
	return post[api.Done](ctx, c, schedulePath(name, "/resume"), nil, nil)
}

// RunSchedule starts a run immediately. The response holds the version of the job that executes the run.
func (c *Client) RunSchedule(ctx context.Context, name string, r api.RunRequest) (api.Done, error) {
	return post[api.Done](ctx, c, schedulePath(name, "/run"), nil, r)
}

// DeleteSchedule deletes a schedule and its run history. A run in progress continues.
func (c *Client) DeleteSchedule(ctx context.Context, name string) (done api.Done, err error) {
	return done, c.call(ctx, request{method: http.MethodDelete, path: schedulePath(name, "")}, nil, &done)
}

// DeleteJob removes an ended job from the cluster. Its checkpoints and savepoints stay in storage.
func (c *Client) DeleteJob(ctx context.Context, name string) (done api.Done, err error) {
	return done, c.call(ctx, request{method: http.MethodDelete, path: jobPath(name, "")}, nil, &done)
}
