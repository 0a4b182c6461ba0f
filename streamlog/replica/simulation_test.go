package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/internal/simulation"
	"github.com/weirflow/weir/streamlog/journal"
)

// client writes the file "journal" through one leader, and checks it against the history.
type client struct {
	*process
	history *simulation.History
	entries []string
	writer  *writer
}

func (w *world) newClient(history *simulation.History) *client {
	return &client{process: w.claim(), history: history}
}

func (c *client) open() error {
	required, p := len(*c.history), c.newPort()
	if err := c.recover(p); err != nil {
		return err
	}
	c.world.recovered = max(c.world.recovered, c.epoch)
	size, err := c.replay(p, "journal", func(_ int64, metadata []byte) error {
		c.entries = append(c.entries, string(metadata))
		return nil
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c.writer = &writer{leader: c.leader, port: p, current: fragment{File: "journal", End: size}}
	c.world.must(c.history.Observe(c.entries, required))
	return nil
}

func (c *client) append() error {
	e := journal.Entry{Metadata: fmt.Append(nil, c.epoch, "/", len(c.entries))}
	e.Add(e.Metadata)
	position := c.writer.current.End
	err := c.writer.append(e.Encode(position))
	if err == nil {
		if n := c.world.synced[[2]uint64{c.writer.current.id, uint64(position)}]; n < quorum {
			c.world.must(fmt.Errorf("an entry was acknowledged after %d replicas", n))
		}
		c.entries = append(c.entries, string(e.Metadata))
		c.world.must(c.history.Observe(c.entries, 0))
	}
	return err
}

// repair runs rounds at random times of a clock that jumps.
func (c *client) repair(rounds int) (status Status) {
	w := c.world
	r := repairer{leader: c.leader, port: c.newPort(), closeDegraded: func() {}, publish: func(s Status) { status = s }}
	for ; rounds > 0 && c.mu.failure == nil; rounds-- {
		w.Sleep(w.UpTo(10 * time.Second))
		now := time.Unix(1e9, 0).Add(w.Now)
		if w.lossy > 0 && w.Chance(4) {
			now = now.Add(w.UpTo(time.Hour)).Add(-w.UpTo(time.Hour))
		}
		c.watchNodes()
		_, _ = r.round(now)
	}
	return status
}

// run appends, repairs, and creates and removes another file, all at once.
func (c *client) run() {
	w := c.world
	if c.open() != nil {
		return
	}
	w.Go(func() { c.repair(5) })
	w.Go(func() {
		other := &writer{leader: c.leader, port: c.newPort(), current: fragment{File: "other"}}
		w.Sleep(w.UpTo(10 * time.Second))
		if c.remove(other.port, "other") == nil {
			_ = errors.Join(other.append((&journal.Entry{Metadata: []byte("x")}).Encode(0)), other.closeFragment())
		}
	})
	w.Go(func() {
		for range 4 {
			w.Sleep(w.UpTo(time.Minute))
			c.checkConfirm()
		}
	})
	for range 12 {
		_ = c.append() // a leader that knows that it is fenced is harmless, so this one ignores errors
		w.Sleep(w.UpTo(2 * time.Second))
		if w.Chance(6) {
			_ = c.writer.closeIfDegraded()
		}
	}
}

// damage loses a machine's disk, or flips a bit in each of its replicas.
func (w *world) damage(m *machine) {
	if w.Chance(2) {
		w.boot(m, vfs.NewCrashableMem())
		return
	}
	for _, f := range w.fragments() {
		if data := w.contents(m, f.id); len(data) > 0 {
			at := w.IntN(len(data))
			w.overwrite(m, f.id, at, []byte{data[at] ^ 1<<w.IntN(8)}, true)
		}
	}
}

// checkRedundancy checks that each closed fragment would survive the loss of one more disk.
func (w *world) checkRedundancy(want int) {
	for _, f := range w.fragments() {
		if n := w.intactReplicas(f); !f.Open && n < want {
			w.must(fmt.Errorf("%s has %d intact replicas on %v, want %d", f, n, f.Nodes, want))
		}
	}
}

// heal ends all faults. A new leader must then have every entry, accept writes, and restore all replicas.
func (w *world) heal(history *simulation.History) {
	for _, m := range w.machines {
		m.Down, m.Draining, m.silent, m.full, m.tear, m.kill = false, false, false, false, false, false
	}
	w.lossy, w.blocked = 0, func(*request) bool { return false }
	w.Sleep(time.Hour)
	c := w.newClient(history)
	if !w.must(c.open()) || !w.must(c.append()) || !w.must(c.writer.closeFragment()) {
		return
	}
	for range w.fragments() {
		c.repair(1) // the first round of a repairer scrubs one fragment
	}
	if status := c.repair(4); status.UnderReplicated > 0 {
		w.must(fmt.Errorf("the status is %+v", status))
	}
	w.checkRedundancy(Factor)
	replicas := 0
	for _, m := range w.machines {
		replicas += w.replicasOn(m)
	}
	if replicas != Factor*len(w.catalog.Fragments) {
		w.must(fmt.Errorf("%d fragments have %d replicas", len(w.catalog.Fragments), replicas))
	}
	for _, f := range w.fragments() {
		if zones := map[string]bool{w.machine(f.Nodes[0]).Zone: true, w.machine(f.Nodes[1]).Zone: true, w.machine(f.Nodes[len(f.Nodes)-1]).Zone: true}; len(zones) < Factor {
			w.must(fmt.Errorf("%s is on %v, which share a zone", f, f.Nodes))
		}
	}
}

// TestSimulation runs competing leaders under power failures, kills, full disks, partitions, delayed and lost messages,
// pauses, clock jumps and drains. One disk also loses or corrupts its data. In half of the schedules, two shards share
// the disks, and the second repeats its changes of the catalog.
func TestSimulation(t *testing.T) {
	simulation.Test(t, func(t *testing.T, s *simulation.Scheduler) {
		w := newWorld(t, s, 3+s.IntN(3)+3*(s.IntN(5)/4))
		redundancy := quorum
		w.lossy = 8 << s.IntN(5)
		leaders := []*client{w.newClient(new(simulation.History))}
		if w.Chance(2) {
			leaders = append(leaders, w.addShard().newClient(new(simulation.History)))
		}
		for _, c := range leaders {
			w.Go(c.run)
		}
		for range 30 {
			c := leaders[w.IntN(len(leaders))]
			w := c.world
			w.Sleep(w.UpTo(20 * time.Second))
			m := w.machines[w.IntN(len(w.machines))]
			switch n := w.IntN(16); {
			case n < 5:
				c.dead = w.Chance(2)
				leaders[w.shard] = w.newClient(c.history)
				w.Go(leaders[w.shard].run)
			case n < 11:
				fault := []*bool{&m.Down, &m.Draining, &m.silent, &m.full, &m.tear, &m.kill}[n-5]
				*fault = true
				w.After(w.UpTo(time.Minute), func() { *fault = false })
			case n < 13:
				epoch := c.epoch
				w.blocked = func(r *request) bool { return r.Epoch == epoch && r.Node == m.ID }
			case n == 13:
				w.cutPower(m)
			case n == 14:
				for _, m := range w.machines {
					w.cutPower(m)
				}
			case redundancy == quorum:
				w.checkRedundancy(redundancy)
				w.damage(m)
				redundancy--
			}
		}
		for _, c := range leaders {
			c.world.checkRedundancy(redundancy)
			c.world.heal(c.history)
		}
		w.checkRedundancy(Factor)
	})
}
