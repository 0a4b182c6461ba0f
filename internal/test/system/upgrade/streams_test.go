package upgrade

import (
	"fmt"
	"maps"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/released"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
)

// streamStorage is a way to store streams. Each has an archive with the same content.
type streamStorage struct {
	name    string
	servers int
	config  map[string]any
	// folders are archived with the bucket.
	folders []string
	// compactAgain makes the test wait until today's version has compacted the release's files, which takes 30 seconds.
	compactAgain bool
}

const backupFile = "backup.tar"

var (
	// The quota reduces the size that a file needs to be offloaded.
	offloading = map[string]any{"bucket": inBucket("streams"), "quota": "8MiB", "local_size": "1KiB"}
	bucketOnly = map[string]any{"bucket": inBucket("streams"), "quota": "8MiB", "storage": "bucket"}

	streamStorages = []streamStorage{
		{name: "offloaded", servers: 1, config: offloading, folders: []string{"server1/data"}, compactAgain: true},
		{name: "local", servers: 1, folders: []string{"server1/data"}},
		{
			name: "replicated", servers: 3, config: map[string]any{"storage": "replicated"},
			folders: []string{"server1/data", "server2/data", "server3/data"},
		},
		{name: "bucket", servers: 1, config: bucketOnly},
		// The backup includes offloaded files, and is restored to a server without a bucket.
		{name: "backup", servers: 1, config: offloading, folders: []string{backupFile}},
	}
)

func (k streamStorage) archive() string { return "streams-" + k.name + ".tar.zst" }

func (k streamStorage) options() localcluster.Options {
	o := localcluster.Options{Servers: k.servers, Streams: map[string]any{}}
	maps.Copy(o.Streams, k.config)
	return o
}

// TestStoredStreams opens the streams that each release was killed with, in each kind of storage. It compares all of
// their content with what was written, writes more, and compares again.
func TestStoredStreams(t *testing.T) {
	t.Parallel()
	weir := program.Path(t, "cmd/weir")
	if released.Update() {
		t.Run("record", func(t *testing.T) {
			for _, k := range streamStorages {
				t.Run(k.name, func(t *testing.T) {
					t.Parallel()
					k.record(newSite(t, weir))
				})
			}
		})
	}
	eachStorageRelease(t, func(t *testing.T, r release) {
		for _, k := range streamStorages {
			t.Run(k.name, func(t *testing.T) {
				t.Parallel()
				k.open(newSite(t, weir), r)
			})
		}
	})
}

// record writes two rounds. The first ends up in closed files that are compacted, offloaded and exported. The second
// remains in the tail of the journal.
func (k streamStorage) record(s *site) {
	o := k.options()
	o.Host = privateHosts()
	s.startCluster(o)
	s.createStreams()
	s.writeStreams(0)
	s.writeLargeEvents()
	s.awaitExport()
	s.cli("stream", "truncate", "orders", "--before", "latest", "--yes")
	s.truncateEvents()
	s.awaitCompaction()
	if k.config["bucket"] != nil {
		s.awaitOffloading()
	}
	s.exportEvery("86400000")
	s.writeStreams(1)
	s.checkStreams()
	s.expect(abortedRecords, s.begin("open", 30).records)
	s.begin("committed", 40).commit() // after the last stable offset
	if k.name == "backup" {
		s.cli("stream", "backup", s.path(backupFile))
	}
	s.killAndPack(k.archive(), k.folders...)
}

func (k streamStorage) open(s *site, r release) {
	s.unpack(r.file(k.archive()))
	o := k.options()
	if k.name == "backup" {
		o.Streams = map[string]any{}
		if out, err := s.command(s.weir, "backup", "restore", backupFile, "--data-dir", s.path("server1/data")).CombinedOutput(); err != nil {
			s.t.Fatalf("restoring the backup: %v\n%s", err, out)
		}
	}
	s.startCluster(o)
	s.retryBatch(1)
	// The open transaction has timed out, unless the archive is less than an hour old. A new producer aborts it either way.
	s.begin("open", 50).abort()
	s.checkStreams()

	s.exportEvery("1000")
	s.writeStreams(2)
	if k.compactAgain {
		s.awaitCompaction()
	}
	s.awaitExport()
	s.checkStreams()
	s.checkHistory(fmt.Sprintf("CREATE TABLE orders WITH (connector = 'iceberg', path = '%s');", inBucket("history")))
}
