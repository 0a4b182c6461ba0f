package database

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

func (c *testConn) blockFiles() (keys []string) {
	c.t.Helper()
	for info, err := range c.d.server.storage.List(c.t.Context(), c.d.prefix()+"blocks/") {
		c.must(err)
		keys = append(keys, info.Key)
	}
	return keys
}

func (c *testConn) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// awaitBlockFiles collects garbage until some files are left. Background work may hold a snapshot for a moment.
func (c *testConn) awaitBlockFiles(want int) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; c.must(retry.Sleep(c.t.Context(), 5*time.Millisecond)) {
		c.must(c.d.collectFiles())
		if files := c.blockFiles(); len(files) == want {
			return
		} else if time.Now().After(deadline) {
			c.t.Fatalf("got the block files %q, want %d", files, want)
		}
	}
}

// bytesInStore returns the size of all keys and values with rows or changes.
func (c *testConn) bytesInStore() (size int) {
	s := c.d.acquire()
	defer s.release()
	for _, kind := range []byte{logKeys, rowKeys} {
		c.must(s.each([]byte{kind}, func(key, value []byte) error {
			size += len(key) + len(value)
			return nil
		}))
	}
	return size
}

// wideRows returns JSON lines, each of which is larger than the files of [withSmallFiles].
func wideRows(from, to int) string {
	var lines strings.Builder
	for id := from; id <= to; id++ {
		fmt.Fprintf(&lines, `{"id": %d, "note": "%s"}`+"\n", id, strings.Repeat("x", 20_000))
	}
	return lines.String()
}

func withSmallFiles(o *Options) { o.testing.fileBytes = 10_000 }

func TestBlocksAreWrittenOnce(t *testing.T) {
	for name, chunkBytes := range map[string]int64{"with chunks": 1 << 30, "without memory for chunks": 0} {
		t.Run(name, func(t *testing.T) {
			s := newTestServer(t, inMemory(t), withSmallFiles)
			s.chunks.Limit = chunkBytes
			dir := t.TempDir()
			c := s.connect()
			c.exec("CREATE SOURCE events (id int, note text)" + monitored(dir, "json"))
			c.exec("CREATE MATERIALIZED VIEW even AS SELECT note, id FROM events WHERE id % 2 = 0")
			writeFile(t, dir, "a.json", `{"id": 0, "note": ""}`+"\n")
			c.eventually("SELECT id FROM even", "0")
			c.awaitBlockFiles(0) // A trickle creates none.

			writeFile(t, dir, "b.json", wideRows(1, 500))
			const totals = "SELECT count(*), sum(id), sum(length(note)) FROM "
			c.eventually(totals+"even", "251|62750|5000000")
			if size := c.bytesInStore(); size > 100_000 {
				t.Errorf("Pebble has %d bytes of 15 MB of rows", size)
			}
			c = s.restart()
			c.exec("CREATE MATERIALIZED VIEW late AS SELECT * FROM events")
			c.want(totals+"late", "501|125250|10000000")
			c.want(totals+"events", "501|125250|10000000")
			c.want("VERIFY MATERIALIZED VIEW even")
		})
	}
}

func TestExpiredFilesOutliveTheirReaders(t *testing.T) {
	s := newTestServer(t, inMemory(t), withSmallFiles)
	dir := t.TempDir()
	c := s.connect()
	c.exec("CREATE SOURCE events (id int, note text)" + monitored(dir, "json"))
	c.exec("ALTER SOURCE events SET (retention = '1 h')")
	writeFile(t, dir, "a.json", wideRows(1, 3))
	c.eventually("SELECT sum(id) FROM events", "6")
	reader := s.connect()
	reader.want("BEGIN READ ONLY; SELECT sum(id) FROM events", "6")
	c.must(c.d.expire(time.Now().Add(2 * time.Hour)))
	c.must(c.d.collectFiles())
	c.want("SELECT count(*) FROM events", "0")
	reader.want("SELECT sum(id) FROM events", "6")
	reader.exec("COMMIT")
	c.awaitBlockFiles(0)
	s.restart().want("SELECT count(*) FROM events", "0")
}

func TestViewInBlocksHasReaders(t *testing.T) {
	s := newTestServer(t, inMemory(t), withStreams(t), func(o *Options) { o.testing.fileBytes = 8 })
	c := s.connect()
	c.exec("CREATE TABLE t (x int) APPEND ONLY; INSERT INTO t VALUES (1), (2)")
	c.exec("CREATE MATERIALIZED VIEW v AS SELECT x FROM t; CREATE INDEX ON v (x)")
	c.exec("CREATE SINK copied FROM v WITH (connector = 'stream', format = 'debezium-json', 'commit-interval' = '10 ms')")
	c.exec("CREATE SOURCE back (x int) WITH (connector = 'stream', stream = 'copied', format = 'debezium-json')")
	subscriber := s.connect()
	subscriber.exec("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE v")
	fetch := func(want string) {
		t.Helper()
		var rows []string
		for len(rows) < len(strings.Fields(want)) {
			rows = append(rows, subscriber.exec("FETCH 1 FROM c")...)
		}
		if got := withoutCheckpoints(rows); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	fetch("1|1 1|2")
	c.exec("INSERT INTO t VALUES (3), (4)")
	fetch("1|3 1|4")
	c.eventually("TABLE back", "1", "2", "3", "4")
	c.exec("DROP SINK copied") // It only appends.
	c.exec("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT x + 1 AS x FROM t")
	fetch("-1|1 1|5")
	c.exec("INSERT INTO t VALUES (4)")
	for _, query := range []string{"TABLE v", "SELECT x FROM v WHERE x > 0"} {
		c.want(query, "2", "3", "4", "5", "5")
	}
}

func TestDamagedBlockFileIsNamed(t *testing.T) {
	s := newTestServer(t, withSmallFiles)
	dir := t.TempDir()
	c := s.connect()
	c.exec("CREATE SOURCE events (id int, note text)" + monitored(dir, "json"))
	writeFile(t, dir, "a.json", wideRows(1, 1))
	c.eventually("SELECT id FROM events", "1")
	key := c.blockFiles()[0]
	path := filepath.Join(s.options.Location, key)
	intact, err := os.ReadFile(path)
	c.must(err)
	for i := range intact {
		damaged := append([]byte(nil), intact...)
		damaged[i] ^= 1
		for _, data := range [][]byte{damaged, intact[:i]} {
			c.must(os.WriteFile(path, data, 0o600))
			c.fails("SELECT id FROM events", "XX001", key)
		}
	}
	c.must(os.Remove(path))
	c.fails("SELECT id FROM events", "XX001", key)
	c.must(os.WriteFile(path, intact, 0o600)) // The local copy is still damaged.
	c.want("SELECT id FROM events", "1")
}

func TestFormatRisesWhenAllServersAcceptIt(t *testing.T) {
	var accepted atomic.Int32
	s := newTestServer(t, withSmallFiles, func(o *Options) { o.MaxFormat = func() int { return int(accepted.Load()) } })
	dir := t.TempDir()
	c := s.connect()
	c.exec("CREATE SOURCE events (id int, note text)" + monitored(dir, "json"))
	c.exec("CREATE MATERIALIZED VIEW copied AS SELECT * FROM events")
	writeFile(t, dir, "a.json", wideRows(1, 20))
	c.eventually("SELECT count(*) FROM copied", "20")
	c.must(c.d.upgradeFormat())
	if files := c.blockFiles(); files != nil || c.d.storesParts() {
		t.Fatalf("an earlier release cannot read the database, which has the files %q", files)
	}
	accepted.Store(LatestFormat)
	c.must(c.d.upgradeFormat())
	writeFile(t, dir, "b.json", wideRows(21, 21))
	c.eventually("SELECT count(*) FROM copied", "21")
	c.awaitBlockFiles(2)
	accepted.Store(firstFormat)
	c = s.restart()
	c.want("VERIFY MATERIALIZED VIEW copied")
	if !c.d.storesParts() {
		t.Error("the version has fallen")
	}
}
