package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/group"
)

// coordinator gives a [group.Coordinator] its lock and its clock. The lock may be taken while the log's is held.
type coordinator struct {
	timer *time.Timer
	// queue is held from taking changes until the log has queued them, and is taken before both locks.
	queue chan *memberQueue
	mu    struct {
		sync.Mutex
		groups *group.Coordinator
	}
}

func newCoordinator() *coordinator {
	c := &coordinator{timer: time.NewTimer(0), queue: make(chan *memberQueue, 1)}
	c.queue <- &memberQueue{unqueued: map[string][]byte{}}
	c.mu.groups = group.NewCoordinator(rand.Text())
	return c
}

func (c *coordinator) with(f func(*group.Coordinator, time.Time)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.mu.groups, time.Now())
	if wake := c.mu.groups.Wake(); !wake.IsZero() {
		c.timer.Reset(time.Until(wake))
	}
}

// expireMembers removes the members that time out, and the offsets of unused groups, until ctx ends.
func (s *Server) expireMembers(ctx context.Context) {
	if !s.isRoot() {
		awaitEnd(ctx)
		return
	}
	for _, name := range s.log.Groups() {
		if s.hasMembers(name) { // They may time out before the first check.
			s.log.KeepOffsets(name)
		}
	}
	check := time.NewTicker(s.log.OffsetsCheckInterval())
	defer check.Stop()
	for {
		select {
		case <-check.C:
			s.log.ExpireOffsets(s.hasMembers)
		case <-s.groups.timer.C:
			s.groups.with((*group.Coordinator).Expire)
			_, _ = s.queueMembers(ctx) // After an error, the next request stores the changes.
		case <-ctx.Done():
			return
		}
	}
}

func (s *Server) hasMembers(name string) (has bool) {
	s.groups.with(func(c *group.Coordinator, _ time.Time) { has = c.HasMembers(name) })
	return has
}

const maxGroupName = 512

func checkGroupName(name string) error {
	if name == "" || len(name) > maxGroupName {
		return kerr.InvalidGroupID
	}
	return nil
}

// inGroup calls f if the client may use the group, and returns the resulting Kafka error code.
func (r *request) inGroup(name string, f func(*group.Coordinator, time.Time) int16) (result int16) {
	if err := cmp.Or(checkGroupName(name), r.authorise(UseGroup, name)); err != nil {
		return code(err)
	}
	r.groups.with(func(c *group.Coordinator, now time.Time) { result = f(c, now) })
	return result
}

func (r *request) findCoordinator(req *kmsg.FindCoordinatorRequest) kmsg.Response {
	root, found := r.rootBroker(r.brokers())
	resp := &kmsg.FindCoordinatorResponse{NodeID: root.NodeID, Host: root.Host, Port: root.Port}
	if !found {
		resp.ErrorCode = kerr.CoordinatorNotAvailable.Code
	}
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators,
			kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: root.NodeID, Host: root.Host, Port: root.Port, ErrorCode: resp.ErrorCode})
	}
	return resp
}

// rejoinDelay gives members that were not stored time to notice a restart of the server, by their next heartbeat, before
// their partitions are assigned to others.
const rejoinDelay = 5 * time.Second

// prepareJoin returns nil when a member of a type may join a group.
func (r *request) prepareJoin(name string, typ group.Type) error {
	if r.may(UseGroup, name) {
		r.log.KeepOffsets(name)
	}
	if _, known := slices.BinarySearch(r.earlierGroups, name); known && time.Since(r.opened) < rejoinDelay {
		_ = retry.Sleep(r.ctx, rejoinDelay-time.Since(r.opened))
	}
	return cmp.Or(r.ctx.Err(), r.checkGroupType(name, typ))
}

func (r *request) client() group.Client {
	host, _, _ := net.SplitHostPort(r.from)
	return group.Client{ID: r.clientID, Host: "/" + host, Token: r.token}
}

func (r *request) joinGroup(req *kmsg.JoinGroupRequest) kmsg.Response {
	if err := r.prepareJoin(req.Group, group.Classic); r.ctx.Err() != nil {
		return nil
	} else if err != nil {
		return group.JoinError(kerr.InconsistentGroupProtocol.Code, req.MemberID)
	}
	reply := make(chan kmsg.Response, 1)
	if code := r.inGroup(req.Group, func(c *group.Coordinator, now time.Time) int16 {
		c.Join(now, r.client(), req, func(resp *kmsg.JoinGroupResponse) { reply <- resp })
		return 0
	}); code != 0 {
		return group.JoinError(code, req.MemberID)
	}
	return r.await(reply, group.JoinError(kerr.CoordinatorNotAvailable.Code, req.MemberID))
}

func (r *request) syncGroup(req *kmsg.SyncGroupRequest) kmsg.Response {
	reply := make(chan kmsg.Response, 1)
	if code := r.inGroup(req.Group, func(c *group.Coordinator, now time.Time) int16 {
		c.Sync(now, req, func(resp *kmsg.SyncGroupResponse) { reply <- resp })
		return 0
	}); code != 0 {
		return &kmsg.SyncGroupResponse{ErrorCode: code}
	}
	return r.await(reply, &kmsg.SyncGroupResponse{ErrorCode: kerr.CoordinatorNotAvailable.Code})
}

// await waits for the other members, and until the group is stored. The coordinator has copied what it needs of the request.
func (r *request) await(reply <-chan kmsg.Response, unavailable kmsg.Response) kmsg.Response {
	r.releaseFrame()
	r.memory.release()
	select {
	case resp := <-reply:
		if r.storeMembers(r.ctx) != nil {
			return unavailable
		}
		return resp
	case <-r.ended:
		return unavailable
	case <-r.ctx.Done():
		return nil
	}
}

func (r *request) heartbeat(req *kmsg.HeartbeatRequest) kmsg.Response {
	return &kmsg.HeartbeatResponse{ErrorCode: r.inGroup(req.Group, func(c *group.Coordinator, now time.Time) int16 {
		return c.Heartbeat(now, req.Group, group.Identity{Member: req.MemberID, Instance: req.InstanceID}, req.Generation)
	})}
}

func (r *request) leaveGroup(req *kmsg.LeaveGroupRequest) kmsg.Response {
	resp := kmsg.NewPtrLeaveGroupResponse()
	resp.ErrorCode = r.inGroup(req.Group, func(c *group.Coordinator, now time.Time) int16 {
		if req.Version < 3 {
			return c.Leave(now, req.Group, group.Identity{Member: req.MemberID})
		}
		for _, m := range req.Members {
			code := c.Leave(now, req.Group, group.Identity{Member: m.MemberID, Instance: m.InstanceID})
			resp.Members = append(resp.Members, kmsg.LeaveGroupResponseMember{MemberID: m.MemberID, InstanceID: m.InstanceID, ErrorCode: code})
		}
		return 0
	})
	if resp.ErrorCode == 0 {
		resp.ErrorCode = code(r.storeMembers(r.ctx))
	}
	return resp
}
