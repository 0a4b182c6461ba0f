package replica

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/internal/simulation"
	"github.com/weirflow/weir/streamlog/journal"
)

// scenario runs a script after a leader has written three entries to all replicas.
func scenario(t *testing.T, nodes int, script func(*world, *client)) {
	t.Setenv("WEIR_STREAM_SCHEDULES", "10")
	simulation.Test(t, func(t *testing.T, s *simulation.Scheduler) {
		w := newWorld(t, s, nodes)
		c := w.newClient(new(simulation.History))
		w.must(errors.Join(c.open(), c.append(), c.append(), c.append()))
		w.Sleep(time.Second)
		script(w, c)
	})
}

func (w *world) expectError(err error, text string) {
	w.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		w.t.Errorf("VIOLATION: got %v, want an error with %q", err, text)
	}
}

func TestPowerFailureOnAllNodes(t *testing.T) {
	scenario(t, 3, func(w *world, c *client) {
		w.must(c.append())
		for _, m := range w.machines {
			w.cutPower(m)
		}
		w.heal(c.history)
	})
}

func TestFlippedBitIsBypassedAndRepaired(t *testing.T) {
	scenario(t, 3, func(w *world, c *client) {
		f := c.writer.current
		w.overwrite(w.machine(c.o.Self), f.id, 5, []byte{1}, true)
		r, _ := c.newReader(c.newPort(), "journal")
		_, err := journal.ReadMetadata(r, f.End, 0)
		w.expectError(err, "corrupt")
		if !r.Reject() {
			t.Error("there is no other replica to try")
		}
		_, err = journal.ReadMetadata(r, f.End, 0)
		w.must(errors.Join(err, c.writer.closeIfDegraded()))
		c.repair(1)
		if w.intactReplicas(f) != Factor {
			t.Error("the replica was not repaired")
		}
	})
}

// One replica never hears from the new leader, which must neither wait for it nor let the old leader continue.
func TestLostFenceRequest(t *testing.T) {
	scenario(t, 3, func(w *world, old *client) {
		w.blocked = func(r *request) bool { return r.Epoch > old.epoch && r.Node == "0" }
		started, c := w.Now, w.newClient(old.history)
		w.must(errors.Join(c.open(), c.append()))
		if w.Now-started > time.Second {
			t.Errorf("the recovery took %s", w.Now-started)
		}
		w.expectError(old.append(), journal.ErrFenced.Error())
		w.heal(c.history)
	})
}

func TestTwoLostDisksNeedConsent(t *testing.T) {
	scenario(t, 3, func(w *world, old *client) {
		w.boot(w.machines[0], vfs.NewCrashableMem())
		w.boot(w.machines[1], vfs.NewCrashableMem())
		w.expectError(w.newClient(old.history).open(), "streams.unclean_recovery")
		c := w.newClient(old.history)
		c.o.UncleanRecovery = true
		w.must(c.open())
		w.heal(c.history)
	})
}

func TestWrongCatalogDeletesNothing(t *testing.T) {
	scenario(t, 3, func(w *world, old *client) {
		right := w.catalog
		w.catalog.Last, w.catalog.Fragments = 0, map[uint64][]byte{}
		w.expectError(w.newClient(old.history).open(), "rolled back")
		w.catalog.ID = "another"
		c := w.newClient(new(simulation.History))
		w.expectError(errors.Join(c.open(), c.append()), "another cluster")
		c.repair(2)
		w.catalog = right
		w.heal(old.history)
	})
}

func TestDrain(t *testing.T) {
	scenario(t, 4, func(w *world, c *client) {
		m := w.machine(c.writer.current.Nodes[0])
		m.Draining = true
		c.repair(1)
		w.must(c.writer.closeIfDegraded())
		c.repair(2)
		if w.replicasOn(m) > 0 {
			t.Error("the drained node has replicas")
		}
		w.checkRedundancy(Factor)
	})
}

func TestReaderOutlivesRemoval(t *testing.T) {
	scenario(t, 3, func(w *world, c *client) {
		r, err := c.newReader(c.newPort(), "journal")
		w.must(errors.Join(err, c.writer.closeFragment(), c.remove(c.newPort(), "journal")))
		c.repair(1)
		w.must(journal.Verify(r, c.writer.current.End))
	})
}

func TestSlowReplicaUsesBoundedMemory(t *testing.T) {
	scenario(t, 3, func(w *world, c *client) {
		w.machines[0].silent = true
		for range maxLagEntries + 10 {
			w.must(c.append())
			if len(c.writer.window) > maxLagEntries {
				t.Errorf("%d entries are retained", len(c.writer.window))
			}
		}
		w.heal(c.history)
	})
}

func TestUncleanRecoveryKeepsAnUnreachableFile(t *testing.T) {
	scenario(t, 3, func(w *world, old *client) {
		w.blocked = func(r *request) bool { return r.Op == opInspect }
		c := w.newClient(old.history)
		c.o.UncleanRecovery = true
		w.expectError(c.open(), "the start of the file")
		c.repair(2)
		w.heal(old.history)
	})
}

func TestUncleanRecoveryNamesMissingAgents(t *testing.T) {
	scenario(t, 3, func(w *world, c *client) {
		f := c.writer.current
		w.must(c.writer.closeFragment())
		c.o.UncleanRecovery, w.blocked = true, func(*request) bool { return true }
		_, err := c.readEntries(c.newPort(), f, f.Start, nil)
		w.expectError(err, "; agent ")
		w.expectError(err, "start those of the agents that still have their disks")
		if !errors.Is(err, journal.ErrCorrupt) || errors.Is(err, journal.ErrUnreachable) {
			t.Errorf("the recovery would wait for the file: %v", err)
		}
	})
}

func TestScanReportsCorruption(t *testing.T) {
	scenario(t, 3, func(w *world, c *client) {
		f := c.writer.current
		w.must(c.writer.closeFragment())
		w.overwrite(w.machine(c.o.Self), f.id, int(f.End)-1, []byte{0}, true)
		r, _ := c.newReader(c.newPort(), "journal")
		w.must(journal.Verify(r, f.End))
		if !c.fragments()[0].suspect {
			t.Error("no repair was requested")
		}
	})
}
