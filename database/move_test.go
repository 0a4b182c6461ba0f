package database

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/weirflow/weir/checkpoint/store"
	storemove "github.com/weirflow/weir/checkpoint/store/move"
)

// The old server survives the move. It has a tail, block files, a view, a second database, and a neighbour in its directory.
func TestMoveUnderLoad(t *testing.T) {
	old := newTestServer(t, func(o *Options) { o.testing.baseEntries = 8 })
	c := old.connect()
	c.exec("CREATE DATABASE other")
	c.exec(`CREATE TABLE t (n bigint PRIMARY KEY); CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM t; CREATE TABLE large (s text);
		INSERT INTO large SELECT md5(n::text) FROM generate_series(1, 20000) AS g (n)`)
	if len(c.blockFiles()) == 0 {
		t.Fatal("there is no block file")
	}
	m := &storemove.Move{Data: StoredData{}, From: storemove.Location{Name: old.options.Location}, To: storemove.Location{Name: "mem://moved" + old.dir}}
	for _, l := range []*storemove.Location{&m.From, &m.To} {
		var err error
		l.Storage, err = store.Open(t.Context(), l.Name)
		c.must(err)
	}
	neighbour := store.OpenJob(m.From, "database-sync", store.JobOptions{})
	_, _, err := neighbour.Claim(t.Context(), 0)
	c.must(err)

	acknowledged := 0
	insert := func() error {
		_, err := c.try(t.Context(), fmt.Sprintf("INSERT INTO t VALUES (%d)", acknowledged))
		return err
	}
	for ; acknowledged < 20; acknowledged++ {
		c.must(insert())
	}
	var writing sync.WaitGroup
	writing.Go(func() {
		for insert() == nil {
			acknowledged++
		}
	})
	c.must(m.DeleteSource(t.Context()))
	writing.Wait()
	c.must(neighbour.CheckClaim(t.Context()))

	moved := newTestServer(t, func(o *Options) { o.Location = m.To.Name }).connect()
	moved.want(fmt.Sprint("SELECT count(*) FROM t WHERE n < ", acknowledged), fmt.Sprint(acknowledged))
	moved.want("SHOW DATABASES", "other", "weir")
	moved.want("SELECT count(DISTINCT s) FROM large", "20000")
	moved.exec("INSERT INTO t VALUES (-1)")
	moved.want("VERIFY MATERIALIZED VIEW total")

	stale := &testServer{t: t, dir: t.TempDir(), options: old.options}
	err = stale.open()
	if mark, ok := errors.AsType[*store.MovedError](err); !ok || mark.To != m.To.Name {
		t.Errorf("opening the old location: %v", err)
	}
}
