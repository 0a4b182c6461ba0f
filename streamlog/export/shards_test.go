package export

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/schemaregistry"
	"github.com/weirflow/weir/streamlog/shardtest"
)

func TestExportMovesWithTheFirstPartition(t *testing.T) {
	c := shardtest.New(t, 3, nil)
	r := &rig{Server: streamtest.Start(t), t: t, dir: filepath.Join(t.TempDir(), "table")}
	var exporters []*Exporter
	for shard := range streamlog.Shard(3) {
		registry, err := schemaregistry.Open(c.Log(shard))
		r.must(err)
		exporters = append(exporters, Start(c.Log(shard), registry, slog.New(slog.DiscardHandler)))
		t.Cleanup(exporters[shard].Close)
	}
	st, err := c.Root().Create(t.Context(), streamlog.Stream{Name: "s", Partitions: 3,
		Config: streamlog.Config{streamlog.IcebergLocation: r.dir, streamlog.IcebergInterval: "1000"}}, false)
	r.must(err)
	await := func(what string, condition func() bool) {
		for deadline := time.Now().Add(time.Minute); !condition(); r.must(retry.Sleep(t.Context(), 5*time.Millisecond)) {
			if time.Now().After(deadline) {
				t.Fatalf("timed out waiting until %s; the export reports %v", what, exporters[0].Failure(st))
			}
		}
	}
	for _, to := range []streamlog.Shard{1, 0, 2} {
		c.Settle()
		for i := range st.Partitions {
			p := streamlog.Partition{Stream: "s", Index: i}
			appended, err := c.Leader(p).Append(t.Context(), p, batch.Build(batch.Producer{ID: -1, Epoch: -1, Sequence: -1}, batch.Record{Value: []byte("v")}))
			r.must(err)
			r.must(appended.Wait(t.Context()))
		}
		r.must(c.Root().Move(t.Context(), map[streamlog.Partition]streamlog.Shard{{Stream: "s"}: to}))
		r.must(c.Root().AwaitMoves(t.Context(), nil))
		await("every shard knows of the export", func() bool { return c.Root().ExportLag(st)+c.Log(1).ExportLag(st) == 0 })
	}
	r.expect("SELECT _partition, count(*), sum(_offset) FROM lake GROUP BY 1", "0|3|3 1|3|3 2|3|3")
	if _, err := (&export{Exporter: exporters[1], stream: st}).claim(t.Context(), 1); !errors.Is(err, streamlog.ErrNotLeader) {
		t.Errorf("a former exporter may commit: %v", err)
	}

	file := filepath.Join(t.TempDir(), "file")
	r.must(os.WriteFile(file, nil, 0o600))
	r.must(c.Root().Alter(t.Context(), "s", false, func(st *streamlog.Stream) error {
		st.Config[streamlog.IcebergLocation] = filepath.Join(file, "table")
		return nil
	}))
	await("the root reports the failure", func() bool { return exporters[0].Failure(st) != nil && c.Log(1).ExportLag(st) == 9 })
}

func TestRootLearnsThatATableHasDiverged(t *testing.T) {
	c := shardtest.New(t, 2, func(o *streamlog.Options) {
		o.Eligible = func(shard streamlog.Shard) bool { return shard != streamlog.Root }
	})
	r := &rig{t: t}
	root := Start(c.Root(), nil, slog.New(slog.DiscardHandler))
	defer root.Close()
	st, err := c.Root().Create(t.Context(), streamlog.Stream{Name: "s", Partitions: 1, Config: streamlog.Config{streamlog.IcebergLocation: t.TempDir()}}, false)
	r.must(err)
	root.Close() // Its supervisor might not know the stream yet, and would forget the failure.
	x := &export{Exporter: &Exporter{log: c.Log(1)}, stream: st}
	for _, failure := range []error{diverged("the table is newer"), errors.New("the bucket is down")} {
		r.must(x.report(t.Context(), failure))
		if got := root.Failure(st); got == nil || errors.Is(got, streamlog.ErrConflict) != errors.Is(failure, streamlog.ErrConflict) {
			t.Errorf("the root has %#v instead of %#v", got, failure)
		}
	}
}
