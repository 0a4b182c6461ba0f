package kafka

import (
	"context"
	"crypto/rand"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/group"
)

// coordinator gives a [group.Coordinator] its lock and its clock. The lock may be taken while the log's is held.
type coordinator struct {
	timer *time.Timer
	mu    struct {
		sync.Mutex
		groups *group.Coordinator
	}
}

func newCoordinator() *coordinator {
	c := &coordinator{timer: time.NewTimer(0)}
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

func (c *coordinator) run(ctx context.Context) {
	for {
		select {
		case <-c.timer.C:
			c.with((*group.Coordinator).Expire)
		case <-ctx.Done():
			return
		}
	}
}

const maxGroupName = 512

// inGroup calls f if the client may use the group, and returns the resulting Kafka error code.
func (r *request) inGroup(name string, f func(*group.Coordinator, time.Time) int16) (result int16) {
	if name == "" || len(name) > maxGroupName {
		return kerr.InvalidGroupID.Code
	}
	if err := r.authorise(UseGroup, name); err != nil {
		return code(err)
	}
	r.groups.with(func(c *group.Coordinator, now time.Time) { result = f(c, now) })
	return result
}

func (r *request) findCoordinator(req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := &kmsg.FindCoordinatorResponse{NodeID: r.o.BrokerID, Host: r.host, Port: r.port}
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: r.o.BrokerID, Host: r.host, Port: r.port})
	}
	return resp
}

// rejoinDelay gives the members of a group time to notice a restart of the server, by their next heartbeat, before their
// partitions are assigned to others.
const rejoinDelay = 5 * time.Second

func (r *request) joinGroup(req *kmsg.JoinGroupRequest) kmsg.Response {
	if _, known := slices.BinarySearch(r.earlierGroups, req.Group); known && time.Since(r.started) < rejoinDelay {
		select {
		case <-time.After(rejoinDelay - time.Since(r.started)):
		case <-r.ctx.Done():
			return nil
		}
	}
	host, _, _ := net.SplitHostPort(r.socket.RemoteAddr().String())
	reply := make(chan kmsg.Response, 1)
	if code := r.inGroup(req.Group, func(c *group.Coordinator, now time.Time) int16 {
		c.Join(now, group.Client{ID: r.clientID, Host: "/" + host}, req, func(resp *kmsg.JoinGroupResponse) { reply <- resp })
		return 0
	}); code != 0 {
		return group.JoinError(code, req.MemberID)
	}
	return r.await(reply)
}

func (r *request) syncGroup(req *kmsg.SyncGroupRequest) kmsg.Response {
	reply := make(chan kmsg.Response, 1)
	if code := r.inGroup(req.Group, func(c *group.Coordinator, now time.Time) int16 {
		c.Sync(now, req, func(resp *kmsg.SyncGroupResponse) { reply <- resp })
		return 0
	}); code != 0 {
		return &kmsg.SyncGroupResponse{ErrorCode: code}
	}
	return r.await(reply)
}

// await waits for the other members. The coordinator has copied what it needs of the request.
func (r *request) await(reply <-chan kmsg.Response) kmsg.Response {
	r.releaseFrame()
	r.memory.release()
	select {
	case resp := <-reply:
		return resp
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
	return resp
}
