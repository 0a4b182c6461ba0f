package group

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

// restarting is a coordinator that is replaced by one that has only the stored values.
type restarting struct {
	*Coordinator
	t       *testing.T
	now     time.Time
	catalog *streamlog.Catalog
	values  map[string][]byte
}

func newRestarting(t *testing.T) *restarting {
	return &restarting{NewCoordinator("first"), t, time.Unix(1000, 0),
		&streamlog.Catalog{ByName: map[string]streamlog.Stream{"t": {Name: "t", ID: [16]byte{1}, Partitions: 2}}}, map[string][]byte{}}
}

func (r *restarting) restart() {
	r.t.Helper()
	maps.Copy(r.values, r.Changes())
	maps.DeleteFunc(r.values, func(_ string, value []byte) bool { return value == nil })
	r.now = r.now.Add(time.Hour)
	r.Coordinator = NewCoordinator(r.now.String())
	if err := r.Restore(r.now, r.catalog, r.values); err != nil {
		r.t.Fatal(err)
	}
}

func TestStoredClassicGroup(t *testing.T) {
	r, instance := newRestarting(t), new("instance")
	join := func(instance *string) (resp *kmsg.JoinGroupResponse) {
		r.Join(r.now, Client{}, &kmsg.JoinGroupRequest{Group: "g", InstanceID: instance, SessionTimeoutMillis: 10_000, ProtocolType: "p",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}, func(got *kmsg.JoinGroupResponse) { resp = got })
		return resp
	}
	sync := func(member string, assignment []byte) (got string) {
		r.Sync(r.now, &kmsg.SyncGroupRequest{Group: "g", MemberID: member, InstanceID: instance, Generation: 1,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member, MemberAssignment: assignment}}},
			func(resp *kmsg.SyncGroupResponse) { got = string(resp.MemberAssignment) })
		return got
	}
	first := join(instance).MemberID
	sync(first, []byte("partitions"))
	r.restart()
	if code := r.MayCommit(r.now, "g", Identity{first, instance}, 1); code != 0 {
		t.Errorf("the member may not commit after a restart: %v", kerr.ErrorForCode(code))
	}
	second := join(instance).MemberID
	r.restart()
	if got, code := sync(second, nil), r.Heartbeat(r.now, "g", Identity{first, instance}, 1); got != "partitions" || code != kerr.FencedInstanceID.Code {
		t.Errorf("the successor of a static member has %q, and its predecessor gets %v", got, kerr.ErrorForCode(code))
	}
	join(new("other"))
	r.restart()
	if len(r.values) > 0 {
		t.Errorf("a rebalancing group is stored: %q", r.values)
	}
}

func TestStoredConsumerGroup(t *testing.T) {
	r, topic, last := newRestarting(t), [16]byte{1}, map[string]HeartbeatReply{}
	heartbeat := func(member string, owned Assignment) []int32 {
		t.Helper()
		r.restart()
		reply, err := r.Reconcile(r.now, r.catalog, Heartbeat{Type: Consumer, Group: "g", Identity: Identity{Member: member}, Epoch: last[member].Epoch,
			SessionTimeout: time.Minute, RebalanceTimeout: time.Hour, Pattern: new("t"), Owned: owned})
		last[member] = reply
		if err != nil {
			t.Fatal(err)
		}
		return reply.Assignment[topic]
	}
	both := heartbeat("a", nil)
	early, kept := heartbeat("b", nil), heartbeat("a", Assignment{topic: both})
	if early = append(early, heartbeat("b", nil)...); len(both) != 2 || len(kept) != 1 || len(early) != 0 {
		t.Fatalf("a had %v and is to keep %v, but b has %v before the revocation", both, kept, early)
	}
	heartbeat("a", Assignment{topic: kept})
	if got := heartbeat("b", nil); len(got) != 1 || got[0] == kept[0] {
		t.Fatalf("a has %v, and b has %v", kept, got)
	}
	heartbeat("b", last["b"].Assignment)
	if r.MayCommit(r.now, "g", Identity{Member: "a"}, last["a"].Epoch) != 0 {
		t.Error("a may not commit after a restart")
	}
	r.Expire(r.Wake())
	r.restart()
	if len(r.values) > 0 {
		t.Errorf("expired members are stored: %q", r.values)
	}
	if _, err := r.Reconcile(r.now, r.catalog, Heartbeat{Type: Consumer, Group: "g", Identity: Identity{Member: "a"}, Epoch: 1}); !errors.Is(err, kerr.UnknownMemberID) {
		t.Errorf("an expired member gets %v", err)
	}
}
