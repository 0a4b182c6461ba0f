package service

import (
	"context"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// Broker executes the requests that jobs send to the leaders of partitions. It uses only the logs of its agent, so it continues while the
// root fails over. It is safe for concurrent use.
type Broker struct {
	// Agent is the id of the agent.
	Agent string
	// Logs returns the logs that the agent has open, and Brokers the brokers of the cluster.
	Logs    func() []*streamlog.Log
	Brokers func() []BrokerInfo
	// Grants, if set, reports whether a stored ACL allows an action.
	Grants func(token, action, name string) bool
	// Relays is for callers that cannot authenticate to other agents. The broker then reads from the other leaders for them.
	Relays bool
}

// Identity returns the id of the agent.
func (b *Broker) Identity() streams.Identity { return streams.Identity{Agent: b.Agent} }

// Allows reports whether a stored ACL allows an action, and whether the agent has the ACLs.
func (b *Broker) Allows(token, action, name string) (granted, known bool) {
	return b.Grants != nil && b.Grants(token, action, name), len(b.Logs()) > 0
}

// lowest returns the root if the agent has it, because its placement is the latest. It returns nil if no log is open.
func (b *Broker) lowest() (found *streamlog.Log) {
	for _, l := range b.Logs() {
		if found == nil || l.Shard() < found.Shard() {
			found = l
		}
	}
	return found
}

// Leaders returns the brokers that lead the partitions of a stream.
func (b *Broker) Leaders(name string) (out streams.Leaders, _ error) {
	l := b.lowest()
	if l == nil {
		return out, api.Errorf(api.CodeNoLeader, "the streams are being recovered").WithHint(brokersHint)
	}
	if _, err := l.Stream(name); err != nil || !l.Spread() {
		return out, apiError(err)
	}
	out.Relayed = b.Relays
	brokers := ownersOf(b.Brokers())
	index := map[streamlog.Shard]int32{}
	for _, leader := range l.Leaders(name) {
		if _, listed := index[leader.Shard]; !listed {
			index[leader.Shard] = int32(len(out.Shards))
			owner := brokers[leader.Shard]
			out.Shards = append(out.Shards, streams.Shard{Number: int32(leader.Shard), Broker: owner.Name, Agent: owner.Agent, URL: owner.URL})
		}
		out.Partitions = append(out.Partitions, index[leader.Shard])
	}
	return out, nil
}

// shard returns a service for reads and uploads.
func (b *Broker) shard(number int32) (*Service, error) {
	for _, l := range b.Logs() {
		if l.Shard() == streamlog.Shard(number) {
			return &Service{Log: l, local: true}, nil
		}
	}
	if l := b.lowest(); l != nil && b.Relays {
		return &Service{Log: l}, nil
	}
	return nil, api.Errorf(api.CodeUnavailable, "this broker does not have shard %d", number).WithHint("look up the leaders again")
}

// Await is [Service.Await] for partitions that a shard leads.
func (b *Broker) Await(ctx context.Context, shard int32, name string, request streams.Fetch) error {
	s, err := b.shard(shard)
	if err != nil {
		return err
	}
	return s.Await(ctx, name, request)
}

// Read is [Service.Read] for partitions that a shard leads.
func (b *Broker) Read(ctx context.Context, shard int32, dst []byte, name string, request streams.Read) ([]byte, error) {
	s, err := b.shard(shard)
	if err != nil {
		return dst, err
	}
	return s.Read(ctx, dst, name, request)
}

// Upload copies frames for a later commit, and charges them to a token.
func (b *Broker) Upload(token string, shard int32, name string, request streams.Upload, data []byte) error {
	s, err := b.shard(shard)
	if err != nil {
		return err
	}
	st, err := s.find(name, request.ID)
	if err != nil {
		return err
	}
	var frames []streamlog.Frame
	for len(data) >= streams.FrameHeaderSize {
		partition, size := streams.ParseFrameHeader(data)
		if size < batch.EmptySize || size > int64(len(data)-streams.FrameHeaderSize) {
			break
		}
		frames = append(frames, streamlog.Frame{Partition: int32(partition), Data: data[streams.FrameHeaderSize:][:size]})
		data = data[streams.FrameHeaderSize+size:]
	}
	if len(data) > 0 {
		return api.Errorf(api.CodeInvalid, "frame %d has no batch, or exceeds the request", len(frames)+1)
	}
	return apiError(s.Log.Upload(token, st, request.Name, request.Sequence, frames))
}
