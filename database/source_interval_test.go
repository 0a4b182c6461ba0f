package database

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
)

func TestDefaultCommitInterval(t *testing.T) {
	for location, want := range map[string]time.Duration{"s3://b/p": time.Second, "gs://b": time.Second, "weir://": 0, "/data": 0, "s3": 0} {
		d := &database{localCopy: &localCopy{server: &Server{o: Options{Location: location}}}}
		if got := d.sourceInterval([]*metadata.Object{{}, {CommitInterval: time.Minute}}); got != want {
			t.Errorf("%s has the interval %s, want %s", location, got, want)
		}
	}
}

func TestCommitIntervalBoundsRequests(t *testing.T) {
	events := newEventStream(t)
	var storage outage
	c := newTestServer(t, storage.configure(t), withStreamServer(events.Server)).connect()
	events.produce(0, `{"n": 1}`)
	c.exec("CREATE SOURCE events (n int) WITH (connector = 'stream', 'commit-interval' = '1 h')")
	c.want("SELECT count(*) FROM events", "1") // CREATE does not wait for the interval.
	c.fails("ALTER SOURCE events SET ('commit-interval' = 'often')", "22023", "duration")
	c.exec(fmt.Sprintf("ALTER SOURCE events SET ('commit-interval' = '%s')", bucketCommitInterval))
	events.produce(0, `{"n": 1}`)
	c.eventually("SELECT count(*) FROM events", "2")

	counter := &plannedOutage{} // It never begins.
	counter.left.Store(math.MaxInt64)
	storage.planned.Store(counter)
	began := time.Now()
	for range 120 {
		events.produce(0, `{"n": 1}`)
		c.must(retry.Sleep(t.Context(), 15*time.Millisecond))
	}
	c.eventually("SELECT count(*) FROM events", "122")
	requests := math.MaxInt64 - counter.left.Load()
	elapsed := time.Since(began)
	t.Logf("%d requests in %s", requests, elapsed)
	if limit := 12 * int64(elapsed/time.Second+2); requests == 0 || requests > limit {
		t.Errorf("want between 1 and %d requests", limit)
	}
}

func TestBacklogDoesNotAwaitCommitInterval(t *testing.T) {
	dir := t.TempDir()
	c := newTestServer(t, inMemory(t)).connect()
	writeFile(t, dir, "a.json", wideRows(0, 0))
	c.exec("CREATE SOURCE events (id int, note text)" + strings.TrimSuffix(monitored(dir, "json"), ")") + ", 'commit-interval' = '1 h')")
	writeFile(t, dir, "b.json", wideRows(1, 300))
	c.eventually("SELECT count(*) > 100 FROM events", "true")
}
