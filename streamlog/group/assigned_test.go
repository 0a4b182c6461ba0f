package group

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/streamlog"
)

func catalogOf(partitions ...int32) *streamlog.Catalog {
	c := &streamlog.Catalog{ByName: map[string]streamlog.Stream{}}
	for i, n := range partitions {
		c.ByName[fmt.Sprint("t", i)], c.Version = streamlog.Stream{ID: [16]byte{byte(i)}, Partitions: n}, c.Version+int(n)
	}
	return c
}

// heartbeater is a client of a consumer group. It repeats its subscription until it gets a response.
type heartbeater struct {
	Heartbeat
	received Assignment
	unsure   bool
}

func newHeartbeater(id, assignor string) *heartbeater {
	return &heartbeater{unsure: true, received: Assignment{}, Heartbeat: Heartbeat{Type: Consumer, Group: "g", Identity: Identity{Member: id},
		SessionTimeout: time.Hour, RebalanceTimeout: time.Minute, Pattern: new("t.*"), Assignor: &assignor, Owned: Assignment{}}}
}

func (m *heartbeater) beat(c *Coordinator, catalog *streamlog.Catalog, lost bool) error {
	h := m.Heartbeat
	if !m.unsure {
		h.Pattern = nil
	}
	reply, err := c.Reconcile(time.Unix(1, 0), catalog, h)
	m.unsure = lost || err != nil
	if err != nil {
		m.Epoch, m.Owned, m.received = JoinEpoch, Assignment{}, Assignment{}
	} else if !lost {
		m.Epoch = reply.Epoch
		if reply.Assignment != nil {
			m.received = reply.Assignment
		}
	}
	return err
}

func converge(c *Coordinator, catalog *streamlog.Catalog, members ...*heartbeater) {
	for range 6 {
		for _, m := range members {
			_ = m.beat(c, catalog, false) // It joins again.
			m.Owned = m.received
		}
	}
}

// TestConsumerGroup checks that no partition has two consumers, and that the group converges to a balanced assignment.
func TestConsumerGroup(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, sizes, assignor := NewCoordinator("x"), []int32{3, 4}, rapid.SampledFrom([]string{"uniform", "range"}).Draw(t, "assignor")
		members := []*heartbeater{newHeartbeater("a", assignor), newHeartbeater("b", assignor), newHeartbeater("c", assignor)}
		loads := func() (all []int) {
			consumed := partitionSet{}
			for _, m := range members {
				twice, once := consumed.count(m.Owned)
				all = append(all, once)
				if twice > 0 {
					t.Fatalf("%s consumes a partition of another member", m.Member)
				}
				for topic, indexes := range m.Owned {
					for _, i := range indexes {
						consumed[topicPartition{topic, i}] = true
					}
				}
			}
			return all
		}
		for range 60 {
			switch m, n := members[rapid.IntRange(0, 2).Draw(t, "member")], rapid.IntRange(0, 11).Draw(t, "step"); {
			case n < 7:
				if err := m.beat(c, catalogOf(sizes...), n == 6); err != nil && !errors.Is(err, kerr.FencedMemberEpoch) {
					t.Fatal(err)
				}
				for topic, indexes := range m.received { // It starts partitions at once, and revokes them later.
					m.Owned[topic] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Owned[topic], indexes))))
				}
			case n < 9:
				m.Owned = maps.Clone(m.received)
			case n == 9:
				m.Pattern, m.unsure = new(rapid.SampledFrom([]string{"t0", "t1", "t.*"}).Draw(t, "pattern")), true
			case n == 10:
				sizes[0]++
			default:
				m.Epoch = leaveEpoch
				_ = m.beat(c, catalogOf(sizes...), false) // It may not have joined.
				*m = *newHeartbeater(m.Member, assignor)
			}
			loads()
		}
		for _, m := range members {
			m.Pattern, m.unsure = new("t.*"), true
		}
		converge(c, catalogOf(sizes...), members...)
		all, spread := loads(), map[string]int{"uniform": 1, "range": 2}[assignor]
		if all[0]+all[1]+all[2] != int(sizes[0]+sizes[1]) || slices.Max(all)-slices.Min(all) > spread || c.Describe("g").State != string(Stable) {
			t.Fatalf("the members have %v partitions of %v", all, sizes)
		}
		c.Expire(time.Unix(1e6, 0))
		if c.usage.Total != 0 || c.HasMembers("g") {
			t.Fatalf("%d bytes remain", c.usage.Total)
		}
	})
}

func TestRevocationAndStaticMembers(t *testing.T) {
	c, catalog, a, b := NewCoordinator("x"), catalogOf(4), newHeartbeater("a", "uniform"), newHeartbeater("b", "uniform")
	b.Instance = new("host")
	converge(c, catalog, a)
	first := a.Epoch
	converge(c, catalog, a, b)
	if c.MayCommit(time.Time{}, "g", a.Identity, first) != kerr.StaleMemberEpoch.Code || c.MayCommit(time.Time{}, "g", a.Identity, a.Epoch) != 0 {
		t.Error("a commit from before a revocation must be rejected, and a later one accepted")
	}
	successor := newHeartbeater("c", "uniform")
	successor.Instance = b.Instance
	if !errors.Is(successor.beat(c, catalog, false), kerr.UnreleasedInstanceID) {
		t.Error("an instance has joined twice")
	}
	epoch := a.Epoch
	b.Epoch = staticLeaveEpoch
	err := b.beat(c, catalog, false)
	converge(c, catalog, a, successor)
	if err != nil || a.Epoch != epoch || fmt.Sprint(successor.Owned) != fmt.Sprint(b.Owned) {
		t.Errorf("the restart of a static member has caused a rebalance: %v", err)
	}
	a.Pattern, a.unsure = new("none"), true
	err = a.beat(c, catalog, false)
	c.Expire(c.Wake())
	converge(c, catalog, successor)
	if err != nil || len(successor.Owned[[16]byte{}]) != 4 {
		t.Errorf("a member that does not revoke has kept its partitions: %v", err)
	}
}
