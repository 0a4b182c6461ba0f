package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/streamlog/internal/simulation"
)

// addShard returns the world of a second shard on the same disks. Its catalog is in the cluster's registry.
func (w *world) addShard() *world {
	other := &world{hardware: w.hardware, shard: 1, registry: registry.New(), synced: map[[2]uint64]int{}}
	w.must(other.propose(&registry.RegisterNode{Node: api.Node{ID: "owner", Name: "owner"}}))
	w.must(other.propose(&registry.AssignShard{Shard: other.shard, Owner: "owner"}))
	return other
}

func (w *world) propose(c registry.Command) error {
	entry, err := registry.Encode(c, 1, "")
	w.must(err)
	result := w.registry.Apply(w.registry.Applied()+1, entry)
	v := w.registry.View()
	w.catalog = Contents{ID: "catalog", Epoch: v.Shard(w.shard).Epoch, Last: v.Shard(w.shard).Last, Fragments: v.FragmentsOf(w.shard)}
	return result.Err()
}

// forward numbers a change and repeats it, as an agent does. The attempts without an answer may arrive after later changes.
func (p *process) forward(c Change) error {
	w := p.world
	for p.forwarding {
		w.Sleep(time.Second)
	}
	p.forwarding = true
	defer func() { p.forwarding = false }()
	list := func(records map[uint64][]byte) (all []registry.Fragment) {
		for _, id := range slices.Sorted(maps.Keys(records)) {
			all = append(all, registry.Fragment{ID: id, Record: records[id]})
		}
		return all
	}
	p.forwarded++
	command := &registry.ChangeShard{Shard: w.shard, Sequence: p.forwarded,
		Change: registry.ChangeStreams{Epoch: c.Epoch, Last: c.Last, Add: list(c.Add), Replace: list(c.Replace), Delete: c.Delete}}
	for w.lossy > 0 && w.Chance(3) {
		w.After(w.UpTo(5*time.Minute), func() { _ = w.propose(command) })
		w.Sleep(w.UpTo(time.Second))
	}
	w.Sleep(w.latency())
	if p.dead {
		return context.Canceled
	}
	err := w.propose(command)
	w.Sleep(w.latency())
	return err
}

// checkConfirm checks that a leader whose successor has recovered cannot confirm its epoch.
func (c *client) checkConfirm() {
	if recovered := c.world.recovered; c.confirm(c.newPort()) && recovered > c.epoch {
		c.world.must(fmt.Errorf("epoch %d was confirmed after epoch %d had recovered", c.epoch, recovered))
	}
}

func TestConfirmWithoutOneDisk(t *testing.T) {
	scenario(t, 3, func(w *world, old *client) {
		w.machines[w.IntN(3)].silent = true
		if started := w.Now; !old.confirm(old.newPort()) || w.Now-started > 2*grace {
			t.Error("two disks have not confirmed the epoch in time")
		}
		w.must(w.newClient(old.history).open())
		old.checkConfirm()
	})
}

func TestNewBrokerCopiesNothing(t *testing.T) {
	scenario(t, 9, func(root *world, _ *client) {
		w := root.addShard()
		for _, m := range w.machines {
			m.Writes = true
		}
		c := w.newClient(new(simulation.History))
		late := w.machine(c.mu.ring.nodes[1].ID)
		late.Down = true
		c.watchNodes()
		w.must(errors.Join(c.open(), c.append()))
		late.Down = false
		requests := map[operation]int{}
		w.blocked = func(r *request) bool {
			requests[r.Op]++
			return false
		}
		w.Sleep(time.Second)
		c.repair(1)
		w.must(errors.Join(c.writer.closeIfDegraded(), c.append()))
		w.Sleep(time.Minute)
		c.repair(1)
		if all := w.fragments(); len(all) != 2 || !slices.Contains(all[1].Nodes, late.ID) || w.replicasOn(late) != 1 || requests[opCopy] > 0 {
			t.Errorf("after the requests %v, the fragments are %#v", requests, all)
		}
	})
}

func TestMergeStatus(t *testing.T) {
	encoded, err := json.Marshal(Status{2, 1, 0, []NodeStatus{{Node{ID: "b"}, errSilent, 2, 20, 5, true, 1}}})
	var remote Status
	err = errors.Join(err, json.Unmarshal(encoded, &remote))
	got := MergeStatus(Status{1, 0, 0, []NodeStatus{{Node: Node{ID: "a"}}, {Node{ID: "b"}, nil, 1, 10, 7, false, 0}}}, remote)
	want := Status{3, 1, 0, []NodeStatus{{Node: Node{ID: "a"}}, {Node{ID: "b"}, errSilent, 3, 30, 7, true, 1}}}
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v (%v), want %v", got, err, want)
	}
}
