package database

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// standbySimulation runs the clients of [simulation] on three servers. Their read-only sessions must never fail while their server lives.
type standbySimulation struct {
	simulation
	cluster  *testCluster
	sessions map[*testNode]*standbySessions
}

// standbySessions last as long as their server.
type standbySessions struct {
	reader, subscriber *testConn
	// received is the number of rows of the subscription.
	received int
}

// TestSimulatedStandbys runs seeded schedules of switches, takeovers, crashes and restarts, with readers and subscribers on all servers.
func TestSimulatedStandbys(t *testing.T) {
	from, end := seeds("WEIR_STANDBY_SCHEDULES", 40)
	const perCluster = 10
	for seed := from; seed < end && !t.Failed(); seed += perCluster {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &standbySimulation{sessions: map[*testNode]*standbySessions{}}
			m.random = rand.New(rand.NewPCG(seed, 61))
			m.reads = &atomic.Int64{}
			location := inMemory(t)
			if seed/perCluster%4 == 2 { // Only a directory has tails.
				location = func(*Options) {}
			}
			m.cluster = newTestCluster(t, 3, location, func(o *Options) {
				o.testing.checkpointInterval = []time.Duration{time.Millisecond, time.Hour}[m.random.IntN(2)]
				o.testing.baseEntries = 5 + m.random.Uint64N(20)
				o.testing.partBytes = 500 << m.random.IntN(6)
				o.testing.feedBytes = []int{0, 3000}[m.random.IntN(2)]
				o.testing.sliceBytes = 50
				o.testing.fileBytes = []int{0, 16}[seed/perCluster%2]
				if seed/perCluster%2 == 0 && m.random.IntN(2) == 0 { // The log is truncated under the standbys.
					o.testing.standbyGrace = time.Nanosecond
				}
			})
			m.testServer = &testServer{t: t, dir: t.TempDir(), options: m.cluster.primary.options}
			m.cluster.primary.connect().exec(simulatedSchema)
			for _, n := range m.cluster.nodes {
				m.openSessions(n)
			}
			for i := 0; i < perCluster && !t.Failed(); i++ {
				m.schedule()
				m.check()
			}
			m.restoreElsewhere()
		})
	}
}

func (m *standbySimulation) openSessions(n *testNode) {
	m.sessions[n] = &standbySessions{reader: n.replica(), subscriber: n.replica()}
	m.sessions[n].subscriber.exec("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE transfers")
}

// run starts a client.
func (m *standbySimulation) run(group *sync.WaitGroup, c *testConn, client func(*testConn, *rand.Rand)) {
	random := rand.New(rand.NewPCG(m.random.Uint64(), 0))
	group.Go(func() {
		for range 1 + random.IntN(4) {
			client(c, random)
		}
	})
}

func (m *standbySimulation) schedule() {
	c := m.cluster
	old := c.primary
	other := c.nodes[(slices.Index(c.nodes, old)+1+m.random.IntN(2))%3]
	var writers, readers sync.WaitGroup
	defer readers.Wait()
	defer writers.Wait()
	for _, client := range []func(*testConn, *rand.Rand){m.transfer, m.transfer, m.define} {
		m.run(&writers, old.connect(), client)
	}
	for _, n := range c.nodes {
		m.run(&readers, m.sessions[n].reader, m.read)
	}
	switch m.random.IntN(6) {
	case 0:
		c.switchTo(other)
	case 1: // The primary crashes at a write. Its successor may have missed the last commits.
		server := old.Server
		old.faults.crash = func() { server.fail(errClosed) }
		old.faults.arm(m.random.IntN(8), fault(m.random.IntN(int(faults))))
		thaw := other.freeze()
		writers.Wait()
		server.fail(errClosed)
		c.promote(other)
		thaw()
		c.announce()
		readers.Wait()
		m.restartNode(old)
	case 2:
		m.takeOver(other)
	case 3: // A primary that does not write has no other reason to look for a successor.
		writers.Wait()
		m.takeOver(other)
	case 4:
		other.fail(errClosed)
		writers.Wait()
		readers.Wait()
		m.restartNode(other)
	case 5: // A standby falls behind, and is read before it has caught up.
		late := other.replica()
		thaw := other.freeze()
		writers.Wait()
		m.run(&readers, late, m.read)
		time.AfterFunc(5*time.Millisecond, thaw)
	}
}

// takeOver promotes a server while the others still believe in the previous primary, and reads from those after a commit.
func (m *standbySimulation) takeOver(next *testNode) {
	c := m.cluster
	old := c.primary
	conns := []*testConn{old.connect()}
	for _, n := range c.nodes {
		conns = append(conns, n.replica())
	}
	c.promote(next)
	m.transfer(next.connect(), m.random)
	var readers sync.WaitGroup
	for _, conn := range conns[m.random.IntN(len(conns)):] {
		m.run(&readers, conn, m.read)
	}
	<-time.After(5 * time.Millisecond) // This varies who finds out first.
	c.announce()
	readers.Wait()
	if err := old.resign(); err != nil && !errors.Is(err, errDeposed) {
		m.t.Error(err)
	}
}

// restartNode follows a kill, a power failure or the loss of the disk.
func (m *standbySimulation) restartNode(n *testNode) {
	n.stop()
	switch m.random.IntN(4) {
	case 0:
		n.work = m.t.TempDir()
	case 1:
		loseUnsyncedFiles(m.t, n.work)
	}
	n.start()
	m.openSessions(n)
}

// loseUnsyncedFiles replaces the content of the copies that are not synced by zeros, as a power failure may.
func loseUnsyncedFiles(t testing.TB, work string) {
	c := &testConn{t: t}
	for _, pattern := range []string{bootFile, "*/store/blocks/*", "*/jobs/*/*/*"} {
		files, err := filepath.Glob(filepath.Join(work, copiesDirectory, pattern))
		c.must(err)
		for _, file := range files {
			info, err := os.Stat(file)
			c.must(err)
			c.must(errors.Join(os.Remove(file), os.WriteFile(file, make([]byte, info.Size()), 0o600), os.Chtimes(file, time.Time{}, info.ModTime())))
		}
	}
}

// check makes a commit, which every reader and subscriber must then have.
func (m *standbySimulation) check() {
	c := m.cluster.primary.connect()
	before := len(m.acknowledged)
	m.transfer(c, m.random)
	if len(m.acknowledged) == before {
		m.t.Fatal("the primary does not commit")
	}
	rows := c.exec("SELECT count(*) FROM transfers")[0]
	for _, n := range m.cluster.nodes {
		s := m.sessions[n]
		m.read(s.reader, m.random)
		for more := true; more; {
			changes := s.subscriber.exec("FETCH ALL FROM c WITH (timeout = '1 ms')")
			more = len(changes) > 0
			for _, change := range changes {
				diff, _ := strconv.Atoi(strings.Split(change, "|")[1])
				s.received += diff
			}
		}
		if fmt.Sprint(s.received) != rows {
			m.t.Errorf("a subscription has returned %d of %s rows", s.received, rows)
		}
	}
}

// restoreElsewhere checks the base snapshot and the log on a machine without a copy.
func (m *standbySimulation) restoreElsewhere() {
	for _, n := range m.cluster.nodes {
		n.fail(errClosed)
	}
	_ = m.cluster.primary.resign() // It has been killed.
	m.options.DialPrimary = nil
	m.options.testing.storage = nil
	m.start()
	defer m.stop()
	m.checkDurable()
}
