//go:build integration

package streams

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestBucket stores four times the quota with a Kafka producer, across a kill. It reads the records back from the
// bucket, and from a backup of it.
func TestBucket(t *testing.T) {
	s3 := newS3(t)
	a := startWith(t, false, map[string]any{"bucket": s3.Location("bucket/streams"), "quota": "8MiB"})
	node := a.Nodes()[0]
	weir := func(args ...string) string {
		out, err := a.Run(a.ctx, append([]string{"stream"}, args...)...)
		a.must(err)
		return out
	}
	weir("create", "history")
	client, err := kgo.NewClient(kgo.SeedBrokers(a.kafka), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	a.must(err)
	defer client.Close()
	var want [3]strings.Builder
	for round := range 64 {
		var records []*kgo.Record
		for i := range 500 {
			r := &kgo.Record{Topic: "history", Partition: int32(i % 3), Value: fmt.Appendf(nil, "%01000d", round*500+i)}
			records = append(records, r)
			fmt.Fprintf(&want[r.Partition], "%s\n", r.Value)
		}
		a.must(client.ProduceSync(a.ctx, records...).FirstErr())
		if round == 30 {
			a.must(node.Kill())
			a.must(node.Start(a.ctx))
		}
	}
	check := func() {
		for p := range want {
			if got := weir("consume", "history", "--partition", fmt.Sprint(p)); strings.TrimSpace(got) != strings.TrimSpace(want[p].String()) {
				t.Fatalf("partition %d differs: it has %d bytes, want %d", p, len(got), want[p].Len())
			}
		}
	}
	check()

	dir := t.TempDir()
	backup := filepath.Join(dir, "backup.tar")
	weir("backup", backup)
	s3.Refuse(func(*http.Request) int { return http.StatusForbidden })
	_, err = a.Run(a.ctx, "stream", "backup", backup+"2")
	a.contains(fmt.Sprint(err), "the bucket is unavailable")
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("the failed backup left a file: %v", files)
	}
	a.must(node.Kill())
	a.must(os.RemoveAll(filepath.Join(node.Data(), "streams")))
	weir("restore", backup, "--data-dir", node.Data())
	a.must(node.Start(a.ctx))
	a.must(a.Ready(a.ctx))
	check()
}
