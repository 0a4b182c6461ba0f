package agent

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/scheduler/control"
)

// led is a server of which a test says whether it leads.
type led struct {
	raftNode
	term uint64
	ok   bool
}

func (l *led) Leading() (uint64, bool) { return l.term, l.ok }

// TestSeen: a deposed or re-elected leader does not report the heartbeat times of an earlier term.
func TestSeen(t *testing.T) {
	r := &led{term: 2, ok: true}
	l := newLeader(r, control.Options{})
	l.mu.term = 2
	l.mu.contacts["a"] = &contact{at: time.UnixMicro(7)}
	for _, c := range []struct {
		term uint64
		ok   bool
		id   api.NodeID
		want int64
	}{{2, true, "a", 7}, {2, true, "b", 0}, {2, false, "a", 0}, {3, true, "a", 0}} {
		r.term, r.ok = c.term, c.ok
		if got := l.lastSeen(c.id); got != c.want {
			t.Errorf("term %d, leading %t: agent %s was heard of at %d, want %d", c.term, c.ok, c.id, got, c.want)
		}
	}
}

// slowDisk is a log that is slow to commit executor statuses.
type slowDisk struct {
	led
	registry *registry.Registry
	takes    time.Duration

	mu      sync.Mutex
	applied []registry.Command
}

func (s *slowDisk) Registry() *registry.Registry { return s.registry }

func (s *slowDisk) Apply(ctx context.Context, c registry.Command, by string) (registry.Result, error) {
	if _, ok := c.(*registry.UpdateAllocs); ok {
		select {
		case <-time.After(s.takes):
		case <-ctx.Done():
			return registry.Result{}, context.Cause(ctx)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = append(s.applied, c)
	return registry.Result{}, nil
}

// TestSlowDisk: an agent gets its lease immediately, however slow the log is, and its latest statuses are committed.
func TestSlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &slowDisk{led: led{term: 1, ok: true}, registry: registry.New(), takes: 5 * time.Second}
		l := newLeader(r, control.Options{})
		l.mu.term = 1
		end := l.beginTerm(t.Context())
		status := func(s api.AllocState) []api.AllocStatus { return []api.AllocStatus{{Alloc: "j.1", State: s}} }
		for i, s := range []api.AllocState{api.AllocPending, api.AllocRunning, api.AllocRunning} {
			began := time.Now()
			o, err := l.Report(t.Context(), &api.Report{Seq: uint64(i + 1), Life: 1, Node: api.Node{ID: "a"}, Allocs: status(s)})
			if err != nil {
				t.Fatal(err)
			}
			if o.Lease == 0 || time.Since(began) > time.Second {
				t.Errorf("report %d: a lease of %d us after %v", i+1, o.Lease, time.Since(began))
			}
		}
		time.Sleep(2*r.takes + time.Second)
		end()
		var told []api.AllocState
		for _, c := range r.applied {
			if u, ok := c.(*registry.UpdateAllocs); ok {
				told = append(told, u.Statuses[0].State)
			}
		}
		if len(told) != 2 || told[0] != api.AllocPending || told[1] != api.AllocRunning {
			t.Errorf("what came into the log: %v", told)
		}
		if err := l.recordStatus(t.Context(), "a", l.mu.contacts["a"]); err != errLeadershipLost {
			t.Errorf("told to who leads no more: %v", err)
		}
	})
}

// TestBrief: orders that an agent has are left out if it asks for that, and only then.
func TestBrief(t *testing.T) {
	r := &slowDisk{led: led{term: 1, ok: true}, registry: registry.New()}
	node := api.Node{ID: "a", Name: "a", Slots: 2, RPC: "a:1"}
	index := uint64(0)
	put := func(c registry.Command) {
		t.Helper()
		index++
		entry, err := registry.Encode(c, int64(index), "")
		if err == nil {
			result := r.registry.Apply(index, entry)
			err = result.Err()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	put(&registry.RegisterNode{Node: node, Life: 1})
	put(&registry.SubmitJob{Spec: api.JobSpec{Name: "j", Parallelism: 1, SlotsPerExecutor: 1, Submitted: 1}})
	v := r.registry.View()
	d := control.Decide(control.From(v, map[api.NodeID]control.Heard{"a": {At: 2}}, 2, ""), control.Options{})
	for _, c := range d.Commands(v.Index(), true) {
		put(c)
	}
	l := newLeader(r, control.Options{})
	l.mu.term = 1
	defer l.beginTerm(t.Context())()
	sum := l.orders(&api.Report{Node: node}).Sum
	for _, c := range []struct {
		brief bool
		have  uint64
		want  int
	}{{true, 0, 1}, {true, sum, 0}, {false, sum, 1}, {true, sum + 1, 1}} {
		o, err := l.Report(t.Context(), &api.Report{Seq: 2, Life: 1, Node: node, Have: c.have, Brief: c.brief})
		if err != nil {
			t.Fatal(err)
		}
		if len(o.Allocs) != c.want || o.Sum != sum || o.Lease == 0 {
			t.Errorf("%+v: the orders are %+v", c, o)
		}
	}
}
