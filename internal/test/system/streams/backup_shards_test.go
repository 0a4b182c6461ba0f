//go:build integration

package streams

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/localcluster"
)

// TestRestoreToOtherSizes passes a stream from three brokers to one machine, then to two brokers with a bucket, and then
// to four with replicas. Each cluster moves the partitions and adds records, so they end up with history in several shards.
func TestRestoreToOtherSizes(t *testing.T) {
	var file string
	var want []string
	for round, o := range []localcluster.Options{
		{Servers: 3, Streams: map[string]any{"storage": "replicated"}},
		{Streams: map[string]any{}},
		{Workers: 1, Brokers: 1, Streams: map[string]any{"storage": "bucket", "bucket": newS3(t).Location("bucket/streams")}},
		{Workers: 3, Brokers: 3, Streams: map[string]any{"storage": "replicated"}},
	} {
		if round > 0 {
			o.Prepare = func(to *localcluster.Cluster) error {
				_, err := to.Run(t.Context(), "stream", "restore", file, "--data-dir", to.Servers()[0].Data())
				return err
			}
		}
		a := startCluster(t, o)
		a.cli("stream", "create", "t", "--partitions", "3", "--if-not-exists")
		nodes := a.Nodes()
		a.place("t", nodes[1%len(nodes)], nodes[2%len(nodes)], nodes[3%len(nodes)])
		for partition := range 3 {
			value := fmt.Sprint(round, "-", partition)
			want = append(want, value)
			a.run(value+"\n", "kcat", "-b", a.kafka, "-P", "-X", "enable.idempotence=true", "-t", "t", "-p", fmt.Sprint(partition))
		}
		if got := slices.Sorted(strings.FieldsSeq(a.cli("stream", "consume", "t"))); !slices.Equal(got, want) {
			t.Fatalf("cluster %d has %v, want %v", round, got, want)
		}
		file = filepath.Join(t.TempDir(), "streams.tar")
		a.cli("stream", "backup", file)
		for _, n := range nodes {
			a.must(n.Kill())
		}
	}
}
