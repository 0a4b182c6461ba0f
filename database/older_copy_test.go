package database

import (
	"errors"
	"os"
	"testing"
)

func TestSinkAheadOfCopiedStorage(t *testing.T) {
	events := newEventStream(t)
	s := newTestServer(t, withStreamServer(events.Server))
	c := s.connect()
	const target = " WITH (connector = 'stream', stream = 'out', format = 'json'"
	c.exec("CREATE TABLE t (i int) APPEND ONLY; CREATE SINK copied FROM t" + target + ", 'commit-interval' = '1 ms')")
	c.exec("CREATE TABLE written (i int)" + target + ", 'scan.bounded.mode' = 'latest-offset')")
	insert := func(i string, want ...string) {
		c.exec("INSERT INTO t VALUES (" + i + ")")
		c.eventually("SELECT i FROM written", want...)
	}
	copyWhileStopped := func(to, from string) {
		s.stop()
		c.must(errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))))
		s.start()
		c = s.connect()
	}
	saved := t.TempDir()
	insert("1", "1")
	copyWhileStopped(saved, s.options.Location)
	insert("2", "1", "2")
	copyWhileStopped(s.options.Location, saved)
	c.eventually("SELECT state FROM weir_catalog.objects WHERE error LIKE '%is ahead%after-restore%'", "retrying")
	c.exec("ALTER SINK copied SET ('after-restore' = 'resume')")
	insert("3", "1", "2", "3")
	c = s.restart()
	insert("4", "1", "2", "3", "4")
}

func TestHistoryBeforeFirstCommitOfUpgrade(t *testing.T) {
	s := newTestServer(t, func(o *Options) { o.MaxFormat = func() int { return partsFormat } })
	c := s.connect()
	c.exec("CREATE TABLE t (i int)")
	const query = "SELECT * FROM t FOR SYSTEM_TIME AS OF now() - INTERVAL '30 minutes'"
	c.fails(query, "55000", "need version")
	s.stop()
	s.options.MaxFormat = nil
	s.start()
	s.connect().fails(query, snapshotTooOld, "before the history")
}
