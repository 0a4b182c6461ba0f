package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
)

// venue says which broker of a spread cluster executes a request.
type venue int

const (
	// atRoot requests are forwarded. They are rare, and clients differ in where they send them.
	atRoot venue = iota
	// atCoordinator requests are refused by other brokers than the root's, so that the client finds the coordinator.
	atCoordinator
	// atAnyShard requests read what every shard has a copy of. A broker without a shard forwards them.
	atAnyShard
	// atBroker requests concern the broker that receives them.
	atBroker
)

func venueOf(req kmsg.Request) venue {
	switch kmsg.Key(req.Key()) {
	case kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.DescribeProducers,
		kmsg.DescribeLogDirs, kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.ListGroups, kmsg.ListTransactions:
		return atBroker
	case kmsg.Metadata, kmsg.DescribeCluster, kmsg.FindCoordinator, kmsg.DescribeConfigs, kmsg.ListConfigResources, kmsg.DescribeACLs,
		kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials:
		return atAnyShard
	case kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.ConsumerGroupHeartbeat,
		kmsg.ShareGroupHeartbeat, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn:
		return atCoordinator
	}
	if init, ok := req.(*kmsg.InitProducerIDRequest); ok && init.TransactionalID == nil {
		return atBroker
	}
	return atRoot
}

// dispatch executes, refuses or forwards a decoded request.
func (r *request) dispatch(api *api, frame []byte) error {
	if !r.isRoot() {
		switch where := venueOf(r.body); {
		case where == atCoordinator:
			r.respond(notCoordinator(r.body))
			return nil
		case where == atRoot, where == atAnyShard && r.log == nil:
			return r.forward(frame)
		}
	}
	if resp := r.precheck(); resp != nil {
		r.respond(resp)
		return nil
	}
	if api.listing {
		return r.serveListing(api)
	}
	resp := api.handle(r)
	if resp != nil && r.hasEnded() && venueOf(r.body) == atCoordinator {
		resp = notCoordinator(r.body)
	}
	if resp != nil {
		r.respond(resp)
	}
	return nil
}

// precheck does what a listing needs from other machines, before it takes one of the few turns. It may return the response.
func (r *request) precheck() kmsg.Response {
	switch req := r.body.(type) {
	case *kmsg.MetadataRequest:
		r.autoCreate(req)
	case *kmsg.OffsetFetchRequest:
		if (confirmations{}).confirm(r, r.Server) != nil {
			return notCoordinator(req)
		}
	case *kmsg.ListGroupsRequest:
		if !r.isRoot() {
			return &kmsg.ListGroupsResponse{ErrorCode: r.emptyListCode()}
		}
	case *kmsg.ListTransactionsRequest:
		if !r.isRoot() {
			return &kmsg.ListTransactionsResponse{ErrorCode: r.emptyListCode()}
		}
	}
	return nil
}

// emptyListCode is for the lists that clients collect from all brokers, and that only the root fills. While it is away,
// the other brokers make the client retry, or it would conclude that there is nothing.
func (r *request) emptyListCode() int16 {
	ctx, cancel := context.WithTimeout(r.ctx, rootPatience)
	defer cancel()
	id, err := coordinatorMethod.Send(ctx, r.o.Cluster.Peers, streamlog.Root, struct{}{})
	if err != nil || id == r.o.BrokerID {
		return kerr.CoordinatorLoadInProgress.Code
	}
	return 0
}

// rootPatience is how long a request that has an answer without the root waits for it.
const rootPatience = 3 * time.Second

// forwarded is a client's request on its way to the root, which authorises and audits it.
type forwarded struct {
	Frame    []byte `msgpack:"frame"`
	Listener string `msgpack:"listener"`
	From     string `msgpack:"from"`
	// User and UserID identify the token with which the client has logged in.
	User   string `msgpack:"user"`
	UserID string `msgpack:"user_id"`
}

// The requests of other brokers to the root.
const (
	// forwardMethod returns the frame of the response.
	forwardMethod streamlog.Method[forwarded, []byte] = "kafka.forward"
	// coordinatorMethod returns the id of the root's broker.
	coordinatorMethod streamlog.Method[struct{}, int32] = "kafka.coordinator"
	// passwordMethod returns the value of a key of passwords.
	passwordMethod streamlog.Method[string, []byte] = "kafka.password"
)

func (s *Server) serveBrokers() {
	forwardMethod.Handle(s.log, s.executeForwarded)
	beginSharingMethod.Handle(s.log, s.beginSharing)
	coordinatorMethod.Handle(s.log, func(context.Context, struct{}) (int32, error) { return s.o.BrokerID, nil })
	passwordMethod.Handle(s.log, func(_ context.Context, key string) ([]byte, error) { return s.log.Value(passwords, key), nil })
}

// forward has the root execute a request. If the outcome is unknown, it closes the connection, as a failing controller would.
func (r *request) forward(frame []byte) error {
	who := &r.login.principal
	var out []byte
	err := r.awaitRoot(r.ctx)
	if err == nil {
		out, err = forwardMethod.Send(r.ctx, r.o.Cluster.Peers, streamlog.Root, forwarded{frame, r.listenerName, r.from, who.Name, who.ID})
	}
	r.releaseFrame()
	if err != nil {
		if resp := notCoordinator(r.body); resp != nil {
			r.respond(resp)
			return nil
		}
		return fmt.Errorf("forwarding %s to the controller: %w", kmsg.NameForKey(r.body.Key()), err)
	}
	memory, err := r.responses.reserve(r.ctx, len(out))
	defer memory.release()
	if err == nil {
		r.write(out, r.memory, memory)
	}
	return err
}

// awaitRoot waits for the end of a failover with a request that is safe to repeat.
func (h *host) awaitRoot(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	for {
		_, err := coordinatorMethod.Send(ctx, h.o.Cluster.Peers, streamlog.Root, struct{}{})
		if err == nil || retry.Sleep(ctx, leaderPoll) != nil {
			return err
		}
	}
}

// executeForwarded runs a request on a connection without a socket.
func (s *Server) executeForwarded(ctx context.Context, f forwarded) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c := &connection{
		Server: s, shards: &shardSet{servers: []*Server{s}}, spread: true,
		serving: context.WithoutCancel(ctx), close: cancel, hangUp: func() {}, from: f.From, token: f.User,
	}
	if !c.useListener(f.Listener) {
		return nil, fmt.Errorf("it lacks the listener %.100q; add that to streams.listeners on all brokers", f.Listener)
	}
	if s.o.Authenticate != nil && (s.o.Users == nil || !c.logIn(s.tokenWith(f.User, f.UserID))) {
		return nil, fmt.Errorf("it does not know the token %.100q; give all brokers the same token_file", f.User)
	}
	r := &request{connection: c, ctx: ctx}
	defer r.memory.release()
	api, err := r.decode(f.Frame)
	if err != nil {
		return nil, err
	}
	if where := venueOf(r.body); where != atRoot && where != atAnyShard {
		return nil, errors.New("this kind of request cannot be forwarded")
	}
	r.precheck() // It answers no request that is forwarded.
	if api.listing {
		if err := r.awaitListing(); err != nil {
			return nil, err
		}
		defer func() { <-s.listings }()
	}
	out := r.encode(nil, api.handle(r))
	return out, context.Cause(ctx)
}
