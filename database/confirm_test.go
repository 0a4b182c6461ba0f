package database

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

var errNotElected = errors.New("another server has been elected")

// electedUnless confirms every election until lost is set. No read can rely on a lease.
func electedUnless(lost *atomic.Bool) func(*Options) {
	return func(o *Options) {
		o.testing.lease = time.Nanosecond
		o.ConfirmLeader = func(context.Context) error {
			if lost.Load() {
				return errNotElected
			}
			return nil
		}
	}
}

// silentLog answers no read of a log once silent is set.
type silentLog struct {
	store.Storage
	silent atomic.Bool
}

func (s *silentLog) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if s.silent.Load() && strings.Contains(key, "/log/") {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return s.Storage.Get(ctx, key)
}

func TestReadsNeedStorageOrElection(t *testing.T) {
	var shared outage
	var log silentLog
	var lost atomic.Bool
	c := newTestCluster(t, 2, shared.configure(t), electedUnless(&lost), func(*Options) {
		log.Storage = shared.Storage
		shared.Storage = &log
	})
	writer := c.primary.connect()
	writer.exec("CREATE TABLE t (x int PRIMARY KEY); INSERT INTO t VALUES (1)")
	read := func() {
		t.Helper()
		c.nodes[1].replica().want("TABLE t", "1")
		c.primary.replica().want("TABLE t", "1")
		writer.want("TABLE t", "1")
	}
	lost.Store(true)
	read()

	shared.keys.Store(new(""))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if writer.d.confirmClaim(ctx) == nil {
		t.Error("a read was confirmed by neither the storage nor the election")
	}
	lost.Store(false)
	read()

	log.silent.Store(true)
	shared.keys.Store(nil)
	read()
}

// The leader's reads would miss the commits of a server that has claimed the storage after losing the election.
func TestLateClaimDoesNotPromote(t *testing.T) {
	var lost atomic.Bool
	c := newTestCluster(t, 2, inMemory(t), electedUnless(&lost))
	lost.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := c.nodes[1].Lead(ctx, cancel); !errors.Is(err, errNotElected) {
		t.Errorf("the promotion has ended with %v", err)
	}
}

func TestStandbyReadsBlocksWithoutStorage(t *testing.T) {
	var shared outage
	c := newTestCluster(t, 2, shared.configure(t), withSmallFiles, electedUnless(new(atomic.Bool)))
	dir := t.TempDir()
	writeFile(t, dir, "a.json", wideRows(1, 3))
	writer := c.primary.connect()
	writer.exec("CREATE SOURCE events (id int, note text)" + monitored(dir, "json"))
	writer.eventually("SELECT count(*) FROM events", "3")
	written, err := writer.d.store.LocalBlockFiles()
	writer.must(err)
	reader := c.nodes[1].replica()
	c.await("the standby's block files", func() bool {
		names, err := reader.d.store.LocalBlockFiles()
		return err == nil && len(names) >= max(len(written), 1)
	})
	shared.keys.Store(new("databases/"))
	defer shared.keys.Store(nil)
	reader.want("SELECT sum(id) FROM events", "6")
}
