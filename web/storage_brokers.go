package web

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

// Broker serves the partitions that an agent leads to jobs. It does not need the cluster's leader.
type Broker interface {
	Identity() streams.Identity
	// Allows is like [StoredGrants]. An agent without an open shard does not know the answer.
	Allows(token, action, name string) (granted, known bool)
	// Leaders fails with [api.CodeNoLeader] if the agent has no open shard.
	Leaders(name string) (streams.Leaders, error)
	// Await and Read are like those of [Streams], but fail unless the shard leads the partitions.
	Await(ctx context.Context, shard int32, name string, r streams.Fetch) error
	Read(ctx context.Context, shard int32, dst []byte, name string, r streams.Read) ([]byte, error)
	Upload(token string, shard int32, name string, u streams.Upload, frames []byte) error
}

// SpreadStreams is implemented by [Streams] whose partitions may have different leaders.
type SpreadStreams interface {
	// DescribePartially is like Describe, but also succeeds while some partitions are offline.
	DescribePartially(ctx context.Context, name string) (streams.Info, error)
	Reassign(ctx context.Context, name string, r streams.Reassignment) (streams.Info, error)
	StartSpreading(ctx context.Context) (api.Done, error)
}

var shardParam = param{"shard", integer, "the shard that leads the partitions; required"}

var brokerRoutes = []route{
	{method: "POST", path: "/v1/stream-spread", id: "spreadStreams", summary: "Let all brokers lead partitions; the cluster can then no longer be downgraded",
		role: token.Admin, local: true, response: api.Done{}, handle: stored(spreadStreams)},
	{method: "POST", path: "/v1/streams/{stream}/reassign", id: "reassignPartitions", summary: "Move partitions to another broker, or cancel their moves",
		role: token.Admin, local: true, request: streams.Reassignment{}, response: streams.Info{}, handle: changeStream(reassignPartitions)},
	{method: "GET", path: "/v1/streams/{stream}/leaders", id: "getPartitionLeaders", summary: "Get the addresses of the brokers that lead a stream's partitions",
		role: token.Read, local: true, unmetered: true, response: streams.Leaders{}, handle: brokered(partitionLeaders)},
	{method: "GET", path: "/v1/stream-broker", id: "getBrokerIdentity", summary: "Get the id of this broker's agent", local: true, every: true,
		response: streams.Identity{}, handle: brokered(func(b Broker, _ *call) (any, error) { return b.Identity(), nil })},
	{method: "POST", path: "/v1/streams/{stream}/leader-read", id: "readFromLeader", summary: "Read record batches of partitions that this broker leads",
		role: token.Data, grant: "consume", local: true, every: true, records: true, reads: true, unmetered: true, limit: time.Minute,
		query: []param{shardParam}, request: streams.Read{}, raw: "application/octet-stream", handle: inShard(readFromLeader)},
	{method: "POST", path: "/v1/streams/{stream}/upload", id: "uploadBatches", summary: "Give this broker record batches that a later commit appends",
		role: token.Submit, grant: "produce", local: true, every: true, records: true, unmetered: true, upload: true, limit: time.Minute,
		query: []param{shardParam}, response: api.Done{}, handle: inShard(uploadBatches)},
}

func errNoBroker() error {
	return api.Errorf(api.CodeNotFound, "this agent is not a broker").WithHint("weir stream status lists the brokers")
}

func describeStream(s Streams, c *call) (any, error) {
	partial, err := c.flag("partial")
	if err != nil {
		return nil, err
	}
	if spread, ok := s.(SpreadStreams); ok && partial {
		return spread.DescribePartially(c.ctx, c.about)
	}
	return s.Describe(c.about)
}

func spreadStreams(s Streams, c *call) (any, error) {
	if spread, ok := s.(SpreadStreams); ok {
		return spread.StartSpreading(c.ctx)
	}
	return nil, errNoBroker()
}

func reassignPartitions(s Streams, ctx context.Context, name string, r streams.Reassignment) (streams.Info, error) {
	if spread, ok := s.(SpreadStreams); ok {
		return spread.Reassign(ctx, name, r)
	}
	return streams.Info{}, errNoBroker()
}

func brokered(handle func(Broker, *call) (any, error)) func(*Server, *call) (any, error) {
	return func(s *Server, c *call) (any, error) {
		if s.opts.Broker == nil {
			return nil, errNoBroker()
		}
		return handle(s.opts.Broker, c)
	}
}

func partitionLeaders(b Broker, c *call) (any, error) {
	leaders, err := b.Leaders(c.about)
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodeNoLeader {
		if forwarded, err := c.forwardToLeader(); forwarded || err != nil {
			return nil, err
		}
	}
	return leaders, err
}

// brokerShard is the [batchReader] of one shard.
type brokerShard struct {
	broker Broker
	number int32
}

func (s brokerShard) Await(ctx context.Context, name string, r streams.Fetch) error {
	return s.broker.Await(ctx, s.number, name, r)
}

func (s brokerShard) Read(ctx context.Context, dst []byte, name string, r streams.Read) ([]byte, error) {
	return s.broker.Read(ctx, s.number, dst, name, r)
}

// inShard makes the handler of a request that is never forwarded.
func inShard(handle func(brokerShard, *call) (any, error)) func(*Server, *call) (any, error) {
	return brokered(func(b Broker, c *call) (any, error) {
		if err := c.requireGrant(c.route.role, c.route.grant, c.about); err != nil {
			return nil, err
		}
		number, given, err := c.number(shardParam.name)
		if err != nil || !given || number > math.MaxInt32 {
			return nil, invalid("the parameter shard must be the number of a shard").WithHint("GET /v1/streams/STREAM/leaders lists them")
		}
		return handle(brokerShard{b, int32(number)}, c)
	})
}

func readFromLeader(s brokerShard, c *call) (any, error) { return nil, c.sendBatches(s) }

func uploadBatches(s brokerShard, c *call) (any, error) {
	if err := c.checkFramesLength(); err != nil {
		return nil, err
	}
	if err := c.await(c.server.batchUploads); err != nil {
		return nil, err
	}
	defer c.server.batchUploads.free()
	var request streams.Upload
	body := bufio.NewReader(c.r.Body)
	line, err := body.ReadSlice('\n')
	if err != nil || json.Unmarshal(line, &request) != nil {
		return nil, invalid("the body must begin with a line of at most %d bytes that has a JSON object", body.Size())
	}
	frames := frameBuffers.Get().(*[]byte)
	defer frameBuffers.Put(frames)
	*frames = append((*frames)[:0], make([]byte, int(c.r.ContentLength)-len(line))...)
	if _, err := io.ReadFull(body, *frames); err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "receiving the records: %v", err)
	}
	return api.Done{Message: "received"}, s.broker.Upload(c.who.Name, s.number, c.about, request, *frames)
}
