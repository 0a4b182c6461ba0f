package backup

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/objectstore"
	"github.com/weirflow/weir/streamlog/shardtest"
)

func TestIncrementsOfShards(t *testing.T) {
	ctx := t.Context()
	s := newSite(t)
	defer func(single *streamlog.Log) { s.Log = single }(s.Log)
	c := shardtest.New(t, 3, nil)
	s.Log = c.Root()
	s.must(s.Log.Create(ctx, streamlog.Stream{Name: "events", Partitions: 3}, false))
	c.Settle()
	p := streamlog.Partition{Stream: "events", Index: 2}
	produce := func(size int) {
		appended, err := c.Log(2).Append(ctx, p, batch.Build(batch.NoProducer, batch.Record{Value: []byte(strings.Repeat("x", size))}))
		s.must(nil, err)
		s.must(nil, appended.Wait(ctx))
	}
	produce(900_000)
	s.add()
	for name, change := range map[string]func(){"nothing": func() {}, "a failover": func() { c.Restart(2) }, "a record": func() { produce(3000) }} {
		change()
		if n := s.add(); n > 10_000 {
			t.Errorf("after %s, a backup has copied %d bytes", name, n)
		}
	}

	dir := t.TempDir()
	s.must(nil, Pipe(func(to io.Writer) error { return s.repository.Export(ctx, to, 0) }, func(from io.Reader) error {
		_, err := Restore(ctx, from, RestoreOptions{DataDir: dir})
		return err
	}))
	restored := shardtest.New(t, 3, func(o *streamlog.Options) {
		o.FS = vfs.Default
		o.Dir = streamlog.ShardDir(filepath.Join(dir, logDir), o.Shard)
	})
	st, err := objectstore.Open(restored.Root(), "weir://")
	s.must(nil, err)
	_, m, err := store.OpenJob(st, "job", store.JobOptions{}).Claim(ctx, 0)
	s.must(nil, err)
	if offsets, err := restored.Log(2).Range(p); err != nil || offsets.End != 2 || m.Epoch != 1 {
		t.Errorf("the restored cluster has the offsets %v (%v), and checkpoint %d", offsets, err, m.Epoch)
	}
}
