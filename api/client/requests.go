package client

import (
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
)

// Page selects a page of a list.
type Page struct {
	Cursor string // the Next field of the previous page
	Limit  int    // 0 uses the server's default
}

func (p Page) query() url.Values {
	q := url.Values{}
	if p.Cursor != "" {
		q.Set("cursor", p.Cursor)
	}
	if p.Limit > 0 {
		q.Set("limit", strconv.Itoa(p.Limit))
	}
	return q
}

// Wait enables long polling: a read returns when its data is newer than the index, or when the time has passed. With
// the zero Wait a read returns immediately.
type Wait struct {
	Index uint64
	For   time.Duration // 0 uses the server's default
}

// waitParam is on requests that wait.
const waitParam = "wait"

func (w Wait) add(q url.Values) url.Values {
	if w.Index > 0 {
		q.Set(waitParam, strconv.FormatUint(w.Index, 10))
		if w.For > 0 {
			q.Set("wait_for", w.For.String())
		}
	}
	return q
}

func get[T any](ctx context.Context, c *Client, path string, q url.Values) (v T, err error) {
	return v, c.call(ctx, request{method: http.MethodGet, path: path, query: q}, nil, &v)
}

func post[T any](ctx context.Context, c *Client, path string, q url.Values, in any) (v T, err error) {
	return v, c.call(ctx, request{method: http.MethodPost, path: path, query: q}, in, &v)
}

// All reads all pages of a list.
func All[T any](read func(Page) (items []T, next string, err error)) ([]T, error) {
	all := []T{}
	for p := (Page{Limit: 1000}); ; {
		items, next, err := read(p)
		if err != nil {
			return nil, err
		}
		all = append(all, items...)
		if next == "" || next == p.Cursor {
			return all, nil
		}
		p.Cursor = next
	}
}

// jobPath is a path below a job, and nodePath below an agent. Names are checked by the server; here
// they are only kept in their place.
func jobPath(name, rest string) string { return "/v1/jobs/" + inPlace(name) + rest }

func nodePath(id api.NodeID, rest string) string { return "/v1/nodes/" + inPlace(string(id)) + rest }

func inPlace(name string) string { return strings.ReplaceAll(name, "/", "%2F") }

// Health returns the health of the first server that responds.
func (c *Client) Health(ctx context.Context) (api.Health, error) {
	return get[api.Health](ctx, c, "/v1/health", nil)
}

// Leader returns the current leader.
func (c *Client) Leader(ctx context.Context) (api.LeaderInfo, error) {
	return get[api.LeaderInfo](ctx, c, "/v1/leader", nil)
}

// Members lists the gossip members.
func (c *Client) Members(ctx context.Context, p Page) (api.MemberList, error) {
	return get[api.MemberList](ctx, c, "/v1/members", p.query())
}

// Jobs lists jobs.
func (c *Client) Jobs(ctx context.Context, p Page, w Wait) (api.JobList, error) {
	return get[api.JobList](ctx, c, "/v1/jobs", w.add(p.query()))
}

// Job returns a job and its executors.
func (c *Client) Job(ctx context.Context, name string, w Wait) (api.JobInfo, error) {
	return get[api.JobInfo](ctx, c, jobPath(name, ""), w.add(url.Values{}))
}

// Graph returns a job's execution plan.
func (c *Client) Graph(ctx context.Context, name string) (api.JobGraph, error) {
	return get[api.JobGraph](ctx, c, jobPath(name, "/graph"), nil)
}

// Stats returns a job's current metrics.
func (c *Client) Stats(ctx context.Context, name string) (api.JobStats, error) {
	return get[api.JobStats](ctx, c, jobPath(name, "/stats"), nil)
}

// Events lists a job's events.
func (c *Client) Events(ctx context.Context, name string, p Page) (api.JobEventList, error) {
	return get[api.JobEventList](ctx, c, jobPath(name, "/events"), p.query())
}

// Checkpoints lists a job's retained checkpoints.
func (c *Client) Checkpoints(ctx context.Context, name string, p Page) (api.CheckpointList, error) {
	return get[api.CheckpointList](ctx, c, jobPath(name, "/checkpoints"), p.query())
}

// Savepoints lists a job's savepoints.
func (c *Client) Savepoints(ctx context.Context, name string, p Page) (api.CheckpointList, error) {
	return get[api.CheckpointList](ctx, c, jobPath(name, "/savepoints"), p.query())
}

// Submit submits a job. The submission is applied only once, even if the request has to be retried.
func (c *Client) Submit(ctx context.Context, spec api.JobSpec, dry bool) (done api.Submitted, err error) {
	q := url.Values{}
	if dry {
		q.Set("dry_run", "true")
	} else {
		q.Set("request", rand.Text())
	}
	return done, c.call(ctx, request{method: http.MethodPost, path: "/v1/jobs", query: q, repeatable: true}, spec, &done)
}

// Stop drains a job: its sources stop, and the records already read are processed and committed.
func (c *Client) Stop(ctx context.Context, name string) (api.Done, error) {
	return post[api.Done](ctx, c, jobPath(name, "/stop"), nil, nil)
}

// Cancel stops a job immediately.
func (c *Client) Cancel(ctx context.Context, name string) (api.Done, error) {
	return post[api.Done](ctx, c, jobPath(name, "/cancel"), nil, nil)
}

// Save takes a savepoint.
func (c *Client) Save(ctx context.Context, name string, r api.SaveRequest) (api.Done, error) {
	return post[api.Done](ctx, c, jobPath(name, "/save"), nil, r)
}

// Restart restarts a job from its latest checkpoint.
func (c *Client) Restart(ctx context.Context, name string) (api.Done, error) {
	return post[api.Done](ctx, c, jobPath(name, "/restart"), nil, nil)
}

// Rollback replaces a job's current version with an earlier one.
func (c *Client) Rollback(ctx context.Context, name string, r api.RollbackRequest) (api.Done, error) {
	return post[api.Done](ctx, c, jobPath(name, "/rollback"), nil, r)
}

// Rescale changes a job's parallelism.
func (c *Client) Rescale(ctx context.Context, name string, r api.RescaleRequest) (api.Done, error) {
	return post[api.Done](ctx, c, jobPath(name, "/rescale"), nil, r)
}

// Nodes lists agents.
func (c *Client) Nodes(ctx context.Context, p Page, w Wait) (api.NodeList, error) {
	return get[api.NodeList](ctx, c, "/v1/nodes", w.add(p.query()))
}

// Node returns one agent.
func (c *Client) Node(ctx context.Context, id api.NodeID, w Wait) (api.NodeInfo, error) {
	return get[api.NodeInfo](ctx, c, nodePath(id, ""), w.add(url.Values{}))
}

// Drain stops scheduling on an agent and moves its executors elsewhere. Executors that cannot be moved are stopped
// after the duration within, or never if it is 0.
func (c *Client) Drain(ctx context.Context, id api.NodeID, within time.Duration) (api.Done, error) {
	q := url.Values{}
	if within != 0 {
		q.Set("deadline", within.String())
	}
	return post[api.Done](ctx, c, nodePath(id, "/drain"), q, nil)
}

// Undrain allows scheduling on an agent again.
func (c *Client) Undrain(ctx context.Context, id api.NodeID) (api.Done, error) {
	return post[api.Done](ctx, c, nodePath(id, "/undrain"), nil, nil)
}

// Audit returns the latest entries of the audit log.
func (c *Client) Audit(ctx context.Context, limit int) (api.AuditList, error) {
	return get[api.AuditList](ctx, c, "/v1/audit", Page{Limit: limit}.query())
}

// GossipKeys lists the gossip encryption keys.
func (c *Client) GossipKeys(ctx context.Context) (api.GossipKeyList, error) {
	return get[api.GossipKeyList](ctx, c, "/v1/gossip/keys", nil)
}

// AddGossipKey adds a key to all agents, so that they can decrypt gossip with it.
func (c *Client) AddGossipKey(ctx context.Context, key []byte) (api.GossipKeyList, error) {
	return post[api.GossipKeyList](ctx, c, "/v1/gossip/keys/add", nil, api.GossipKeyRequest{Key: key})
}

// UseGossipKey makes all agents encrypt gossip with a key.
func (c *Client) UseGossipKey(ctx context.Context, name string) (api.GossipKeyList, error) {
	return post[api.GossipKeyList](ctx, c, "/v1/gossip/keys/use", nil, api.GossipKeyRequest{Name: name})
}

// RemoveGossipKey removes a key from all agents.
func (c *Client) RemoveGossipKey(ctx context.Context, name string) (api.GossipKeyList, error) {
	return post[api.GossipKeyList](ctx, c, "/v1/gossip/keys/remove", nil, api.GossipKeyRequest{Name: name})
}

// Artifact describes an uploaded program. It returns an *api.Error with CodeNotFound if the program has not been
// uploaded.
func (c *Client) Artifact(ctx context.Context, hash string) (api.ArtifactInfo, error) {
	return get[api.ArtifactInfo](ctx, c, "/v1/artifacts/"+hash, nil)
}

// Upload uploads a program. open is called once for each attempt.
func (c *Client) Upload(ctx context.Context, hash string, size int64, open func() (io.ReadCloser, error)) (info api.ArtifactInfo, err error) {
	r := request{method: http.MethodPut, path: "/v1/artifacts/" + hash, kind: "application/octet-stream", size: size, body: open, repeatable: true}
	return info, c.call(ctx, r, nil, &info)
}

// ProfileQuery selects a profile.
type ProfileQuery struct {
	Kind    string
	Seconds int         // for kinds that are sampled
	Alloc   api.AllocID // empty selects the job's coordinator
}

// Profile profiles an executor of a job, and returns the profile in the format of go tool pprof. The caller must close
// the reader, which returns an error if the profile is truncated.
func (c *Client) Profile(ctx context.Context, name string, p ProfileQuery) (io.ReadCloser, error) {
	q := url.Values{"kind": {p.Kind}, "seconds": {strconv.Itoa(p.Seconds)}}
	if p.Alloc != "" {
		q.Set("alloc", string(p.Alloc))
	}
	response, err := c.do(ctx, request{method: http.MethodGet, path: jobPath(name, "/profile"), query: q})
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}
