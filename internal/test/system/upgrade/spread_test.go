//go:build integration

package upgrade

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/internal/test/kit/leaders"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// spreadAll uses every feature of streams with the release, with today's version, and after the streams have spread. In
// between, it rolls back a cluster whose servers have all been upgraded.
func spreadAll(t *testing.T, old, now version, config map[string]any) {
	s := newSite(t, old.weir)
	s.startCluster(localcluster.Options{Servers: 3, Streams: config})
	restart := func(v version) {
		for _, n := range s.Servers() {
			s.must(n.Kill())
			n.Use(v.weir)
		}
		for _, n := range s.Servers() {
			s.must(n.Start(s.ctx))
		}
		s.must(s.Ready(s.ctx))
		s.awaitStreams()
	}
	s.createStreams()
	s.writeStreams(0)
	restart(now)
	s.writeStreams(1)
	restart(old)
	s.checkStreams()

	restart(now)
	s.spread(now, "events", "payments", "retries", "tasks", "latest", "orders")
	s.writeStreams(2)
	s.truncateEvents()
	s.awaitExport()
	s.checkStreams()
}

// rolledStreams are the streams of [rollStorage].
var rolledStreams = []string{"numbers", "copied", "payments", "retries", "untouched"}

// untouchedValue is the value of records that only the release writes.
var untouchedValue = []byte("This record was written before the upgrade.")

func (s *site) writeUntouched() {
	c := s.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for p := range int32(2) {
		s.expect(committedRecords, s.produce(c, &kgo.Record{Topic: "untouched", Partition: p, Value: untouchedValue}))
	}
}

// checkNotSpread checks that no server has written files that would prevent a rollback.
func (s *site) checkNotSpread() {
	s.t.Helper()
	shards, err := filepath.Glob(s.path("server*/data/stream-replicas/shard-*"))
	if err != nil || len(shards) > 0 {
		s.t.Fatalf("the streams have spread without the command: %v (%v)", shards, err)
	}
}

// spread runs the command, and waits until the balancer has given partitions to every server. It then moves some further.
func (s *site) spread(now version, streams ...string) {
	s.t.Helper()
	s.checkNotSpread()
	s.eventually(func() error {
		cmd := s.CLI(s.ctx, "stream", "spread", "--yes")
		cmd.Path = now.weir
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("spreading the streams: %w\n%s", err, out)
		}
		return nil
	})
	c := s.kafka()
	s.eventually(func() error {
		p, err := leaders.Find(s.ctx, c, streams...)
		for _, n := range s.Servers() {
			if err == nil && p.Led(n.Kafka) == 0 {
				return fmt.Errorf("%s leads no partition: %+v", n.Name, p)
			}
		}
		return err
	})
	random := rand.New(rand.NewPCG(1, 0))
	s.eventually(func() error {
		ctx, cancel := context.WithTimeout(s.ctx, 10*time.Second)
		defer cancel()
		return leaders.Shuffle(ctx, c, random, streams...)
	})
}

// checkCannotSpread checks that an upgraded leader refuses the command while a server runs the release.
func (s *site) checkCannotSpread() {
	s.t.Helper()
	if _, err := s.Client(token.Admin).SpreadStreams(s.ctx); err == nil {
		s.t.Fatal("the streams have spread although a server could not read them")
	}
	s.checkNotSpread()
}

// checkNotConverted checks that the release's records are still in the files of the root, and in no others.
func (s *site) checkNotConverted() {
	s.t.Helper()
	for pattern, want := range map[string]bool{"*.fragment": true, "shard-*/*.fragment": false} {
		files, err := filepath.Glob(s.path("server*/data/stream-replicas/" + pattern))
		s.must(err)
		found := false
		for _, name := range files {
			data, _ := os.ReadFile(name) // Maintenance may have deleted it.
			found = found || bytes.Contains(data, untouchedValue)
		}
		if len(files) == 0 || found != want {
			s.t.Errorf("the %d files %s have records of the release: %t, want %t", len(files), pattern, found, want)
		}
	}
}
