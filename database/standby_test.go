package database

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/storage"
)

// downloads counts the reads of base snapshots and of the large files of jobs.
type downloads struct {
	store.Storage
	bases, states atomic.Int64
}

func (d *downloads) count(key string) {
	if strings.Contains(key, "/files/") {
		d.bases.Add(1)
	} else if strings.HasPrefix(key, "jobs/") && (strings.HasSuffix(key, ".sst") || strings.HasSuffix(key, ".rows")) {
		d.states.Add(1)
	}
}

func (d *downloads) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	d.count(key)
	return d.Storage.Get(ctx, key)
}

func (d *downloads) Fetch(ctx context.Context, key, path string) error {
	d.count(key)
	return d.Storage.Fetch(ctx, key, path)
}

func (d *downloads) configure(t testing.TB) func(*Options) {
	return func(o *Options) {
		shared := &outage{}
		shared.configure(t)(o)
		d.Storage = shared.Storage
		shared.Storage = d
		o.testing.baseEntries = 5
		o.testing.checkpointInterval = time.Hour
	}
}

func (d *downloads) want(t *testing.T, bases, states bool) {
	t.Helper()
	gotBases := d.bases.Swap(0)
	gotStates := d.states.Swap(0)
	if gotBases > 0 != bases || gotStates > 0 != states {
		t.Fatalf("%d files of base snapshots and %d of jobs were downloaded", gotBases, gotStates)
	}
}

// createJoin leaves a base snapshot, and a view whose job has a row file of more than a megabyte.
func (c *testConn) createJoin() {
	c.exec(`CREATE TABLE l AS SELECT i, repeat(md5(i::text), 30) AS v FROM generate_series(1, 2000) g (i); CREATE TABLE r (i int);
		CREATE MATERIALIZED VIEW joined AS SELECT l.i, v FROM l JOIN r ON l.i = r.i; CREATE TABLE filler (i int)`)
	c.awaitBase()
}

// awaitBase commits until there is another base snapshot.
func (c *testConn) awaitBase() {
	before := c.d.store.Flushed()
	c.await("a base snapshot", func() bool {
		c.exec("INSERT INTO filler VALUES (0)")
		return c.d.store.Flushed() > before
	})
}

func (c *testConn) wantJoined(n int) {
	c.t.Helper()
	c.exec("INSERT INTO r VALUES ($1)", fmt.Sprint(n))
	c.want("SELECT count(*) FROM joined WHERE v = repeat(md5(i::text), 30)", fmt.Sprint(n))
}

func TestSwitchDownloadsAndReplaysNothing(t *testing.T) {
	var d downloads
	c := newTestCluster(t, 2, d.configure(t))
	old := c.nodes[0]
	interrupted := make(chan *Error, 1)
	writer := old.connectWith(ConnOptions{Interrupt: func(e *Error) { interrupted <- e }})
	writer.createJoin()
	writer.wantJoined(1)
	reader := old.replica()
	reader.want("BEGIN READ ONLY; SELECT i FROM joined", "1")
	writer.must(old.PrepareSwitch(t.Context()))
	d.want(t, false, true)
	writer.must(old.resign())
	c.promote(c.nodes[1])
	next := c.primary.connect()
	next.wantJoined(2)
	d.want(t, false, false)
	next.want("SELECT rows_in FROM weir_catalog.objects WHERE name = 'joined'", "1")
	c.announce()
	reader.want("SELECT i FROM joined", "1")
	reader.want("COMMIT; FLUSH; SELECT i FROM joined", "1", "2")
	reader.fails("INSERT INTO r VALUES (3)", "25006", "replica")
	writer.fails("TABLE r", (<-interrupted).Code, "moving")
	writer.Close()
	if _, err := old.Connect(ConnOptions{}); err == nil || reader.BecomeWriter() {
		t.Error("a standby has accepted a writing session")
	}
	c.switchTo(old)
	if !reader.BecomeWriter() {
		t.Fatal("a session of the primary cannot become a writer")
	}
	reader.wantJoined(3)
}

func TestRestartUsesLocalCopy(t *testing.T) {
	var d downloads
	s := newTestServer(t, d.configure(t))
	s.work = s.options.Work
	s.connect().createJoin()
	for n := 1; n <= 2; n++ {
		s.restart().wantJoined(n)
		d.want(t, false, false)
	}
	s.stop()
	loseUnsyncedFiles(t, s.work)
	s.start()
	s.connect().wantJoined(3)
	d.want(t, false, true)
	s.work = t.TempDir()
	s.restart().wantJoined(4)
	d.want(t, true, true)
}

func TestStandbyRestartsFromItsCopy(t *testing.T) {
	var d downloads
	c := newTestCluster(t, 2, d.configure(t))
	writer := c.primary.connect()
	writer.exec("CREATE TABLE filler (i int)")
	writer.awaitBase()
	standby := c.nodes[1]
	c.await("a flush", func() bool { return standby.first.store.Flushed() > 0 })
	c.primary.first.standbys.forgetAbsent()
	standby.stop()
	writer.awaitBase()
	writer.awaitBase()
	standby.start()
	standby.replica().want("TABLE filler", writer.exec("TABLE filler")...)
	d.want(t, false, false)
}

func (t *standbyTable) forgetAbsent() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.absent = nil
}

func TestFrozenStandbyHoldsNothing(t *testing.T) {
	var d downloads
	c := newTestCluster(t, 2, d.configure(t), func(o *Options) {
		o.testing.feedBytes = 2000
		o.testing.standbyGrace = time.Nanosecond
	})
	writer := c.primary.connect()
	writer.exec("CREATE TABLE filler (i int)")
	reader := c.nodes[1].replica()
	reader.want("BEGIN READ ONLY; TABLE filler")
	thaw := c.nodes[1].freeze()
	c.await("the truncation of the log", func() bool {
		writer.awaitBase()
		return writer.d.store.Truncated() > 25
	})
	writer.awaitBase()
	table := &writer.d.standbys
	table.mu.Lock()
	queued := len(table.feeds[0].pending.Steps)
	table.mu.Unlock()
	if queued > 8 {
		t.Errorf("%d commits wait for the standby", queued)
	}
	thaw()
	c.nodes[1].replica().want("TABLE filler", writer.exec("TABLE filler")...)
	d.want(t, true, false)
	reader.want("TABLE filler") // Its snapshot is in the replaced copy.
	reader.exec("COMMIT")
	c.await("the removal of the replaced copy", func() bool {
		dirs, _ := filepath.Glob(filepath.Join(reader.d.keptDir(), "store", "db-*"))
		return len(dirs) == 1
	})
	c.await("silence", func() bool {
		before := c.nodes[1].traffic.Load()
		<-time.After(100 * time.Millisecond) // There would be five reports.
		return c.nodes[1].traffic.Load() == before
	})
}

func TestStandbyFollowsDatabases(t *testing.T) {
	c := newTestCluster(t, 2, inMemory(t))
	c.primary.connect().exec("CREATE DATABASE other")
	reader := c.nodes[1].connectWith(ConnOptions{Database: "other", Replica: true})
	writer := c.primary.connectWith(ConnOptions{Database: "other"})
	writer.exec("CREATE TABLE t AS SELECT 1 AS x")
	writer.Close()
	for _, n := range []int{1, 0} {
		c.switchTo(c.nodes[n])
		reader.want("TABLE t", "1")
	}
	c.primary.connect().exec("DROP DATABASE other")
	reader.fails("TABLE t", "57P04", "dropped")
	reader.Close()
	c.await("the removal of the copy", func() bool {
		_, err := os.Stat(reader.d.keptDir())
		return errors.Is(err, os.ErrNotExist)
	})
}

func TestStandbyKeepsBlockFilesOfItsSnapshots(t *testing.T) {
	c := newTestCluster(t, 2, inMemory(t), withSmallFiles)
	c.primary.first.standbys.forgetAbsent()
	dir := t.TempDir()
	writeFile(t, dir, "a.json", wideRows(1, 3))
	writer := c.primary.connect()
	writer.exec("CREATE SOURCE events (id int, note text)" + monitored(dir, "json"))
	writer.eventually("SELECT count(*) FROM events", "3")
	writeFile(t, dir, "b.json", "not JSON\n")
	writer.eventually("SELECT state FROM weir_catalog.objects WHERE name = 'events'", "retrying")
	reader := c.nodes[1].replica()
	c.await("the warning", func() bool {
		reader.exec("SELECT id FROM events LIMIT 0")
		return len(reader.notices) > 0
	})
	reader.noticed("events is failing")
	reader.exec("BEGIN READ ONLY; SELECT 1")
	writer.exec("DROP SOURCE events")
	writer.must(writer.d.purgeExpired(time.Now().Add(48 * time.Hour)))
	writer.must(writer.d.collectFiles())
	reader.want("SELECT sum(id) FROM events", "6")
	reader.exec("COMMIT")
	writer.awaitBlockFiles(0)
	c.await("the removal of the local files", func() bool {
		names, err := reader.d.store.LocalBlockFiles()
		return err == nil && len(names) == 0
	})
}

func TestStandbyReadsStreamReferences(t *testing.T) {
	events := newEventStream(t)
	c := newTestCluster(t, 2, inMemory(t), withStreamServer(events.Server))
	writer := c.primary.connect()
	writer.exec("CREATE SOURCE events (n int) WITH (connector = 'stream')")
	events.produce(0, `{"n": 1}`, `{"n": 2}`)
	reader := c.nodes[1].replica()
	reader.eventually("SELECT sum(n) FROM events", "3")
	reader.wantReferenced("events", 2)
	reader.exec("BEGIN READ ONLY; SELECT 1")
	thaw := c.nodes[1].freeze()
	events.truncate(0, 2)
	time.AfterFunc(50*time.Millisecond, thaw)
	reader.want("SELECT sum(n) FROM events", "3")
	reader.exec("COMMIT")
	c.switchTo(c.nodes[1])
	events.produce(0, `{"n": 4}`)
	reader.eventually("SELECT sum(n) FROM events", "7")
	events.truncate(0, 3) // The new primary gives up its hold.
	c.nodes[0].replica().want("SELECT sum(n) FROM events", "7")
}

func TestSuccessorOutlastsLease(t *testing.T) {
	c := newTestCluster(t, 2, inMemory(t), func(o *Options) { o.testing.lease = 300 * time.Millisecond })
	old := c.primary.connect()
	old.exec("CREATE TABLE t (x int)")
	c.nodes[1].replica().want("TABLE t")
	c.promote(c.nodes[1])
	c.primary.connect().exec("INSERT INTO t VALUES (1)")
	old.fails("TABLE t", "57P01", "taken over")
}

func TestUnconfirmedReads(t *testing.T) {
	var shared outage
	c := newTestCluster(t, 2, shared.configure(t), func(o *Options) {
		o.testing.lease = time.Nanosecond
		o.testing.stallPatience = 20 * time.Millisecond
		o.testing.primaryPatience = 300 * time.Millisecond
	})
	var terminated atomic.Bool
	reader := &testConn{t: t}
	c.await("a session", func() bool {
		reader.Conn, _ = c.nodes[1].Connect(ConnOptions{Replica: true, Interrupt: func(*Error) { terminated.Store(true) }})
		return reader.Conn != nil
	})
	defer reader.Close()
	writer := c.primary.connect()
	writer.exec("CREATE TABLE t (x int PRIMARY KEY)")
	shared.keys.Store(new("/log/"))
	reader.fails("SELECT 1", "57P03", "cannot confirm")
	writer.want("SELECT 1", "1")
	writer.noticed("still the primary")
	for _, text := range []string{"TABLE t", "DELETE FROM t", "SUBSCRIBE t", "SELECT * FROM t FOR SYSTEM_TIME AS OF now()", "BEGIN READ ONLY; SELECT 1; TABLE t"} {
		writer.fails(text, "57P03", "still the primary")
	}
	c.nodes[1].follow(nil)
	c.await("the end of the idle session", terminated.Load)
	c.await("the report", func() bool {
		role := c.nodes[1].Role()
		return !role.Following && role.Readable && role.Lag > 0 && role.Problem != ""
	})
}

func TestStandbyMessages(t *testing.T) {
	step := storage.Step{To: storage.Position{Sequence: 1, Offset: 2}, Operations: []byte{3}, Flush: 4}
	answer := &confirmation{Epoch: 5, Failing: map[string]jobFailure{"6": {Error: Error{Code: "58000"}}}}
	near, far := net.Pipe()
	go func() {
		link := newStandbyLink(near)
		defer link.hangUp()
		for _, m := range []any{&hello{standbyProtocol, 1, true}, &standbyMessage{true, &progress{true, 1, 2, 3}},
			&primaryMessage{Steps: []storage.Step{step}, Jobs: []string{"6"}, Checkpoints: 7, Confirmation: answer}} {
			_ = link.send(m) // The comparison fails.
		}
	}()
	c := &testConn{t: t}
	sent, err := io.ReadAll(far)
	c.must(err)
	const golden = "testdata/standby_messages.txt"
	if os.Getenv("WEIR_UPDATE") != "" {
		c.must(os.WriteFile(golden, []byte(hex.Dump(sent)), 0o666))
	}
	if want, err := os.ReadFile(golden); err != nil || string(want) != hex.Dump(sent) {
		t.Errorf("the messages differ from %s (%v):\n%s", golden, err, hex.Dump(sent))
	}
}
