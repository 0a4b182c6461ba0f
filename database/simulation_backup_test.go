package database

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/api/backups"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/backup"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/streamlog"
)

// backupSimulation is a server and its streams, which are backed up under load and replaced by their restores.
type backupSimulation struct {
	*testServer
	random     *rand.Rand
	events     *eventStream
	repository *backup.Repository
	// acknowledged is the latest number that the stream has. The table receives each number before it.
	acknowledged atomic.Int64
}

// TestSimulatedBackups takes incremental backups at random moments, restores one of them, and goes on with the restored cluster.
func TestSimulatedBackups(t *testing.T) {
	from, end := seeds("WEIR_BACKUP_SCHEDULES", 6)
	const perDatabase = 2
	for seed := from; seed < end; seed += perDatabase {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			m := &backupSimulation{random: rand.New(rand.NewPCG(seed, 61)), events: newEventStream(t)}
			m.testServer = newTestServer(t, withStreamServer(m.events.Server), func(o *Options) {
				o.testing.checkpointInterval = []time.Duration{time.Millisecond, time.Hour}[seed/perDatabase%2]
				o.testing.baseEntries = 2 + m.random.Uint64N(10)
				o.testing.fileBytes = []int{0, 0, 1}[seed/perDatabase%3]
			})
			defer m.detach()
			m.connect().exec(`CREATE TABLE numbers (i int) APPEND ONLY; CREATE SOURCE events (i int) WITH (connector = 'stream', 'commit-interval' = '1 ms');
				CREATE MATERIALIZED VIEW pairs AS SELECT i FROM numbers JOIN events USING (i);
				CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM pairs`)
			for _, name := range []string{"numbers", "events"} {
				m.events.must(m.events.service().Create(t.Context(), name+"_out", streams.Spec{Partitions: 1}))
				m.connect().exec(fmt.Sprintf(`CREATE SINK %[1]s_out FROM %[1]s WITH (connector = 'stream', format = 'json', 'commit-interval' = '1 ms');
					CREATE SOURCE %[1]s_back (i int) WITH (connector = 'stream', stream = '%[1]s_out')`, name))
			}
			for i := 0; i < perDatabase && !t.Failed(); i++ {
				m.schedule()
			}
		})
	}
}

func (m *backupSimulation) schedule() {
	m.newRepository()
	stop := m.load()
	defer stop()
	var least []int64
	for range 1 + m.random.IntN(3) {
		m.advance()
		least = append(least, m.acknowledged.Load())
		m.backUp(m.advance)
	}
	stop()
	chosen := m.random.IntN(len(least))
	c := m.restore(uint64(chosen + 1))

	inTable, err := strconv.ParseInt(c.exec("SELECT count(*) FROM numbers")[0], 10, 64)
	c.must(err)
	info, err := m.events.service().Describe("events")
	c.must(err)
	inStream := info.Ranges[0].End
	if inStream < least[chosen] || inTable != inStream && inTable != inStream+1 {
		m.t.Fatalf("the backup is not of one moment after %d: the table has %d numbers, and the stream %d", least[chosen], inTable, inStream)
	}
	// One more number shows that the sinks work, and follows all that they might repeat.
	n := inTable + 1
	c.exec(fmt.Sprintf("INSERT INTO numbers VALUES (%d)", n))
	for i := inStream + 1; i <= n; i++ {
		m.events.produce(0, fmt.Sprintf(`{"i": %d}`, i))
	}
	m.acknowledged.Store(n)
	for _, name := range []string{"events", "pairs", "numbers_back", "events_back"} {
		c.await(name, func() bool {
			c.want("SELECT name, error FROM weir_catalog.objects WHERE state IN ('failed', 'retrying')")
			return c.exec("SELECT max(i) FROM " + name)[0] == fmt.Sprint(n)
		})
		c.want("SELECT count(*), count(DISTINCT i) FROM "+name, fmt.Sprint(n, "|", n))
	}
	c.want("VERIFY MATERIALIZED VIEW pairs")
	c.want("VERIFY MATERIALIZED VIEW total")
}

// load writes numbers, and creates and drops a view, until stop is called.
func (m *backupSimulation) load() (stop func()) {
	var stopped atomic.Bool
	var writing sync.WaitGroup
	c := m.connect()
	random := rand.New(rand.NewPCG(m.random.Uint64(), 0))
	writing.Go(func() {
		for !stopped.Load() {
			i := m.acknowledged.Load() + 1
			c.exec(fmt.Sprintf("INSERT INTO numbers VALUES (%d)", i))
			m.events.produce(0, fmt.Sprintf(`{"i": %d}`, i))
			m.acknowledged.Store(i)
			switch random.IntN(60) {
			case 0:
				c.exec("CREATE MATERIALIZED VIEW IF NOT EXISTS extra AS SELECT i % 7 AS rest, count(*) FROM numbers GROUP BY 1")
			case 1:
				c.exec("DROP MATERIALIZED VIEW IF EXISTS extra")
			}
		}
	})
	return func() {
		stopped.Store(true)
		writing.Wait()
	}
}

// advance waits for a random number of writes.
func (m *backupSimulation) advance() {
	until := m.acknowledged.Load() + m.random.Int64N(30)
	m.conns[0].await("writes", func() bool { return m.acknowledged.Load() >= until || m.t.Failed() })
}

func (m *backupSimulation) newRepository() {
	st, err := store.Open(m.t.Context(), "mem://backups"+m.t.TempDir())
	m.events.must(nil, err)
	m.repository = backup.NewRepository(st)
}

// slowConn lets the cluster run for a while between the steps of a cut.
type slowConn struct {
	net.Conn
	random *rand.Rand
}

func (c slowConn) Write(p []byte) (int, error) {
	<-time.After(time.Millisecond << c.random.IntN(7))
	return c.Conn.Write(p)
}

func (c slowConn) Read(p []byte) (int, error) {
	<-time.After(time.Millisecond << c.random.IntN(6))
	return c.Conn.Read(p)
}

// backUp calls beforeCopy after the cut.
func (m *backupSimulation) backUp(beforeCopy func()) {
	ctx := m.t.Context()
	var serving sync.WaitGroup
	defer serving.Wait()
	s, err := backup.Take(ctx, backup.Cluster{Log: m.events.Log(), DatabaseStorage: m.options.Location, Registry: registry.New(), OpenStorage: store.Open,
		DialDatabase: func() (net.Conn, error) {
			ours, theirs := net.Pipe()
			serving.Go(func() { m.ServeBackup(ctx, theirs) })
			return slowConn{ours, m.random}, nil
		}})
	m.events.must(nil, err)
	defer s.Close()
	s.Servers = []string{"simulated"}
	beforeCopy()
	m.events.must(m.repository.Add(ctx, func(have []backups.File, read func(io.Reader) error) error {
		return backup.Pipe(func(to io.Writer) error { return s.Write(ctx, to, have) }, read)
	}, false, nil))
}

func (m *backupSimulation) restore(number uint64) *testConn {
	ctx := m.t.Context()
	dir := m.t.TempDir()
	var archive, log bytes.Buffer
	m.events.must(nil, m.repository.Export(ctx, &archive, number))
	plan, err := backup.Restore(ctx, &archive, backup.RestoreOptions{DataDir: dir})
	m.events.must(nil, err)
	m.events.must(nil, streamlog.Edit(streamlog.Options{Dir: filepath.Join(dir, "streams")}, func(l *streamlog.Log) error { return l.Backup(ctx, &log) }))
	m.stop()
	// A new address keeps the last requests of the old server away from the restored streams.
	m.events.Server = streamtest.Start(m.events.t)
	m.events.Restore(&log)
	m.options.Drivers = m.options.Drivers[:len(m.options.Drivers)-2] // those of the old streams
	withStreamServer(m.events.Server)(&m.options)
	m.options.Location = plan.DatabaseStorage
	m.start()
	return m.connect()
}

// detach replaces the server by an empty one, because the test removes the restored streams and directories before it stops the server.
func (m *backupSimulation) detach() {
	m.stop()
	m.options = Options{Location: filepath.Join(m.dir, "empty")}
	m.start()
}

func TestSinkAheadOfRestore(t *testing.T) {
	external := streamtest.Start(t)
	m := &backupSimulation{random: rand.New(rand.NewPCG(0, 0)), events: newEventStream(t)}
	m.testServer = newTestServer(t, withStreamServer(m.events.Server))
	defer m.detach()
	m.newRepository()
	c := m.connect()
	target := fmt.Sprintf(" WITH (connector = 'stream', stream = 'out', format = 'json', address = '%s'", external.URL)
	c.exec("CREATE TABLE t (i int) APPEND ONLY; CREATE SINK copied FROM t" + target + ", 'commit-interval' = '1 ms')")
	c.exec("CREATE TABLE written (i int)" + target + ", 'scan.bounded.mode' = 'latest-offset')")
	insert := func(i string, want ...string) {
		c.exec("INSERT INTO t VALUES (" + i + ")")
		c.eventually("SELECT i FROM written", want...)
	}
	insert("1", "1")
	m.backUp(func() {})
	c = m.restore(1)
	insert("2", "1", "2") // The target was not ahead.

	m.restore(1)
	const state = "SELECT state, error LIKE '%ahead of the backup%ALTER SINK%after-restore%' FROM weir_catalog.objects WHERE name = 'copied'"
	for range 2 {
		c = m.restart()
		c.eventually(state, "retrying|true")
	}
	c.fails("ALTER SINK copied SET ('after-restore' = 'yes')", "22023", "resume")
	c.exec("ALTER SINK copied SET ('after-restore' = 'resume')")
	insert("3", "1", "2", "3")
}
