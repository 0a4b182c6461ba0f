package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

// Streams is the stream storage of a server.
type Streams interface {
	List(cursor string, limit int) streams.List
	Describe(name string) (streams.Info, error)
	Create(ctx context.Context, name string, spec streams.Spec) (streams.Info, error)
	Alter(ctx context.Context, name string, spec streams.Spec) (streams.Info, error)
	Delete(ctx context.Context, name, id string) (api.Done, error)
	Truncate(ctx context.Context, name string, before streams.Positions) (streams.Info, error)
	OffsetsAt(ctx context.Context, name string, millis int64) (streams.Positions, error)
	Produce(ctx context.Context, name string, r streams.Produce) (streams.Positions, error)
	// Await does the waiting of a fetch.
	Await(ctx context.Context, name string, r streams.Fetch) error
	Fetch(name string, r streams.Fetch) (streams.Fetched, error)
	Version(ctx context.Context, name string, r streams.VersionRequest) (streams.Version, error)
	Read(ctx context.Context, dst []byte, name string, r streams.Read) ([]byte, error)
	Commit(ctx context.Context, writes []streams.Write, frames io.Reader) error
	Mirror(ctx context.Context, name string, m streams.Mirror, frames io.Reader, size int64) error
	Status(ctx context.Context) (streams.Status, error)
	// Confirm returns nil if the server has everything that was acknowledged before the call.
	Confirm(ctx context.Context) error
	Groups() streams.GroupList
	Group(name string) (streams.Group, error)
	ResetGroup(ctx context.Context, group, stream string, to streams.Positions) (streams.Group, error)
	DeleteGroup(ctx context.Context, group string) (api.Done, error)
	Backup(ctx context.Context, to io.Writer) error
}

const (
	backupLimit = 7 * 24 * time.Hour
	maxBackups  = 2
	// maxGroupName is the longest string of the Kafka protocol.
	maxGroupName = math.MaxInt16
)

// A group is named in the query, because its name may contain any character.
var groupParam = param{"group", text, "the name of the consumer group; required"}

// storageRoutes are the routes of stream storage.
var storageRoutes = []route{
	{method: "GET", path: "/v1/streams", id: "listStreams", summary: "List the stored streams", role: token.Read, local: true,
		query: paging, response: streams.List{}, handle: stored(listStreams)},
	{method: "GET", path: "/v1/streams/{stream}", id: "getStream", summary: "Get a stream and the offsets of its partitions", role: token.Read, local: true,
		query:    []param{{"partial", boolean, "succeed even if some partitions are offline, and include the stream's moves"}},
		response: streams.Info{}, handle: stored(describeStream)},
	{method: "POST", path: "/v1/streams/{stream}", id: "createStream", summary: "Create a stream", role: token.Submit, grant: "create", local: true,
		request: streams.Spec{}, response: streams.Info{}, handle: changeStream(Streams.Create)},
	{method: "DELETE", path: "/v1/streams/{stream}", id: "deleteStream", summary: "Delete a stream, with its records and committed offsets",
		role: token.Admin, grant: "manage", local: true, query: []param{{"id", text, "delete the stream only if it has this ID"}},
		response: api.Done{}, handle: stored(func(s Streams, c *call) (any, error) { return s.Delete(c.ctx, c.about, c.query.Get("id")) })},
	{method: "POST", path: "/v1/streams/{stream}/alter", id: "alterStream", summary: "Change the settings of a stream, or add partitions",
		role: token.Admin, grant: "manage", local: true, request: streams.Spec{}, response: streams.Info{}, handle: changeStream(Streams.Alter)},
	{method: "POST", path: "/v1/streams/{stream}/truncate", id: "truncateStream", summary: "Delete the records before some offsets",
		role: token.Admin, grant: "manage", local: true, request: streams.Positions{}, response: streams.Info{}, handle: changeStream(Streams.Truncate)},
	{method: "GET", path: "/v1/streams/{stream}/offsets", id: "getStreamOffsets", role: token.Read, local: true,
		summary: "Get, for each partition, the offset of the first record at or after a time, or its end",
		query:   []param{{"time_ms", integer, "the time in Unix milliseconds; required"}}, response: streams.Positions{}, handle: stored(streamOffsets)},
	{method: "POST", path: "/v1/streams/{stream}/produce", id: "produceRecords", summary: "Append records atomically, and get their offsets once they are durable",
		role: token.Submit, grant: "produce", local: true, records: true, request: streams.Produce{}, response: streams.Positions{}, handle: stored(produceRecords)},
	{method: "POST", path: "/v1/streams/{stream}/fetch", id: "fetchRecords", summary: "Read records, or wait for new ones", limit: time.Minute,
		role: token.Data, grant: "consume", local: true, records: true, reads: true, request: streams.Fetch{}, response: streams.Fetched{}, handle: stored(fetchRecords)},

	{method: "POST", path: "/v1/streams/{stream}/version", id: "pinStreamVersion", summary: "Resolve a version of a stream into splits, and pin it against retention",
		role: token.Data, grant: "consume", local: true, reads: true, request: streams.VersionRequest{}, response: streams.Version{}, handle: stored(pinVersion)},
	{method: "POST", path: "/v1/streams/{stream}/read", id: "readBatches", summary: "Read record batches in Kafka's format, or wait for new ones", limit: time.Minute,
		role: token.Data, grant: "consume", local: true, records: true, reads: true, unmetered: true,
		request: streams.Read{}, raw: "application/octet-stream", handle: stored(readBatches)},
	{method: "POST", path: "/v1/streams/{stream}/commit", id: "commitBatches", summary: "Append record batches to this and other streams atomically, with commit markers",
		role: token.Submit, grant: "produce", local: true, records: true, unmetered: true, upload: true, limit: commitLimit, response: api.Done{}, handle: stored(commitBatches)},
	{method: "POST", path: "/v1/streams/{stream}/mirror", id: "mirrorBatches", summary: "Append record batches with their own offsets to a mirror stream",
		role: token.Submit, grant: "produce", local: true, records: true, unmetered: true, upload: true, limit: time.Minute, response: api.Done{}, handle: stored(mirrorBatches)},
	{method: "POST", path: "/v1/streams/{stream}/hold", id: "holdStream", summary: "Create, advance or release the hold of a source on a stream's records",
		role: token.Admin, grant: "manage", local: true, request: streams.HoldRequest{}, response: streams.Info{}, handle: changeStream(holdStream)},
	{method: "GET", path: "/v1/stream-holds", id: "listStreamHolds", summary: "List the holds of all streams, or wait for a change", role: token.Read, local: true,
		query: []param{{"after", text, "wait for up to 20 seconds while the holds have this version"}}, response: streams.HoldList{}, handle: stored(listHolds)},
	{method: "GET", path: "/v1/stream-status", id: "getStreamStatus", summary: "Get the brokers with their load, the moves, and the state of the replicas", role: token.Read, local: true,
		response: streams.Status{}, handle: stored(func(s Streams, c *call) (any, error) { return s.Status(c.ctx) })},

	{method: "GET", path: "/v1/consumer-groups", id: "listConsumerGroups", summary: "List the consumer groups with their lag", role: token.Read, local: true,
		response: streams.GroupList{}, handle: stored(func(s Streams, _ *call) (any, error) { return s.Groups(), nil })},
	{method: "GET", path: "/v1/consumer-group", id: "getConsumerGroup", summary: "Get a consumer group's offset and lag in each partition",
		role: token.Read, local: true, query: []param{groupParam},
		response: streams.Group{}, handle: inGroup(func(s Streams, c *call) (any, error) { return s.Group(c.about) })},
	{method: "DELETE", path: "/v1/consumer-group", id: "deleteConsumerGroup", summary: "Delete the committed offsets of a group without members",
		role: token.Data, grant: "group", local: true, query: []param{groupParam},
		response: api.Done{}, handle: inGroup(func(s Streams, c *call) (any, error) { return s.DeleteGroup(c.ctx, c.about) })},
	{method: "POST", path: "/v1/consumer-group/reset", id: "resetConsumerGroup", summary: "Set the committed offsets of a group without members",
		role: token.Data, grant: "group", local: true, query: []param{groupParam, {"stream", text, "the stream, which the token must be allowed to consume; required"}},
		request: streams.Positions{}, response: streams.Group{}, handle: inGroup(resetGroup)},

	{method: "GET", path: "/v1/stream-backup", id: "backupStreams", role: token.Admin, local: true, limit: backupLimit,
		summary: "Download a consistent backup of all streams; if it fails midway, the trailer Weir-Error gives the reason",
		raw:     "application/octet-stream", handle: stored(backupStreams)},
}

// SharedStreams is implemented by [Streams] that limit what each token may store.
type SharedStreams interface {
	// ChargeTo returns the context for the requests of a token.
	ChargeTo(ctx context.Context, token string) context.Context
}

func stored(handle func(Streams, *call) (any, error)) func(*Server, *call) (any, error) {
	return func(s *Server, c *call) (any, error) {
		if s.opts.Streams == nil {
			return nil, api.Errorf(api.CodeNotFound, "this server does not store streams").
				WithHint("set listen.kafka, as in weir agent --dev --listen-kafka 127.0.0.1:9092")
		}
		storage, unavailable := s.opts.Streams()
		if unavailable != nil {
			if forwarded, err := c.forwardToLeader(); forwarded || err != nil {
				return nil, err
			}
			return nil, unavailable
		}
		if c.route.grant != "" {
			if err := c.requireGrant(c.route.role, c.route.grant, c.about); err != nil {
				return nil, err
			}
		}
		if !c.route.records && c.route.id != "getStreamStatus" { // the status reports a failed confirmation itself
			if err := storage.Confirm(c.ctx); err != nil {
				return nil, err
			}
		}
		if shared, ok := storage.(SharedStreams); ok {
			c.ctx = shared.ChargeTo(c.ctx, c.who.Name)
		}
		response, err := handle(storage, c)
		if body, ok := c.r.Body.(*deadlineBody); ok && err != nil && body.interrupted.Load() {
			return nil, api.Errorf(api.CodeUnavailable, "the request was interrupted before its body had arrived").WithHint("send it again")
		}
		// A former leader cannot write, and the records that it returns are correct. Its errors may be outdated, however.
		if e, ok := errors.AsType[*api.Error](err); ok && c.route.records && (e.Code == api.CodeNotFound || e.Code == api.CodeConflict) {
			return nil, cmp.Or(storage.Confirm(c.ctx), err)
		}
		return response, err
	}
}

func inGroup(handle func(Streams, *call) (any, error)) func(*Server, *call) (any, error) {
	return stored(func(s Streams, c *call) (any, error) {
		if c.about == "" || len(c.about) > maxGroupName {
			return nil, invalid("the name of the group must have 1 to %d bytes", maxGroupName)
		}
		return handle(s, c)
	})
}

func changeStream[T any](change func(Streams, context.Context, string, T) (streams.Info, error)) func(*Server, *call) (any, error) {
	return stored(func(s Streams, c *call) (any, error) {
		var request T
		if err := c.body(&request); err != nil {
			return nil, err
		}
		c.detail = api.Shorten(fmt.Sprintf("%+v", request), maxError)
		return change(s, c.ctx, c.about, request)
	})
}

func listStreams(s Streams, c *call) (any, error) {
	p, err := c.page()
	if err != nil {
		return nil, err
	}
	return s.List(p.Cursor, p.Limit), nil
}

func streamOffsets(s Streams, c *call) (any, error) {
	t, given, err := c.number("time_ms")
	if err != nil {
		return nil, err
	}
	if !given {
		return nil, invalid("the parameter time_ms is required")
	}
	return s.OffsetsAt(c.ctx, c.about, int64(min(t, math.MaxInt64)))
}

func resetGroup(s Streams, c *call) (any, error) {
	stream := c.query.Get("stream")
	if err := c.requireGrant(token.Data, "consume", stream); err != nil {
		return nil, err
	}
	var to streams.Positions
	if err := c.body(&to); err != nil {
		return nil, err
	}
	c.detail = api.Shorten(fmt.Sprintf("stream %s, %+v", stream, to.Items), maxError)
	return s.ResetGroup(c.ctx, c.about, stream, to)
}

func backupStreams(s Streams, c *call) (any, error) {
	return nil, c.sendArchive("streams.tar", func(to io.Writer) error { return s.Backup(c.ctx, to) })
}
