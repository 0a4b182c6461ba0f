//go:build integration

package streams

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestKills kills the agent while an idempotent producer writes and a consumer follows. Record n of a partition must be
// acknowledged with offset n, and be at that offset for the live consumer and for one that starts afterwards.
func TestKills(t *testing.T) {
	const partitions, perKill = 3, 30_000
	kills, _ := strconv.Atoi(os.Getenv("WEIR_STREAM_KILLS"))
	total := (cmp.Or(kills, 5) + 1) * perKill
	a, padding := start(t, false), strings.Repeat("x", 1000)
	client := func(options ...kgo.Opt) *kgo.Client {
		c, err := kgo.NewClient(append(options, kgo.SeedBrokers(a.kafka), kgo.MetadataMinAge(50*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
		a.must(err)
		t.Cleanup(c.Close)
		return c
	}
	producer := client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(16<<10),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.StopProducerOnDataLossDetected())
	_, err := kadm.NewClient(producer).CreateTopic(a.ctx, partitions, 1, nil, "t")
	a.must(err)
	var failure sync.Once
	check := func(r *kgo.Record, err error) {
		if err != nil || string(r.Key) != fmt.Sprint(r.Offset*partitions+int64(r.Partition)) || string(r.Value) != padding {
			failure.Do(func() {
				t.Errorf("record %s has offset %d of partition %d, error %v", r.Key, r.Offset, r.Partition, err)
			})
		}
	}
	consume := func(c *kgo.Client) {
		var next [partitions]int64
		for n := 0; n < total && !t.Failed(); {
			for _, r := range c.PollFetches(a.ctx).Records() {
				check(r, nil)
				if r.Offset != next[r.Partition] {
					check(r, fmt.Errorf("offset %d is next", next[r.Partition]))
				}
				next[r.Partition]++
				n++
			}
			if a.ctx.Err() != nil {
				t.Errorf("read only %d of %d records", n, total)
			}
		}
	}
	var live sync.WaitGroup
	t.Cleanup(live.Wait)
	follower := client(kgo.ConsumeTopics("t"))
	live.Go(func() { consume(follower) })
	for i := range total {
		if i > 0 && i%perKill == 0 {
			a.must(a.Nodes()[0].Kill())
			a.must(a.Nodes()[0].Start(a.ctx))
		}
		producer.Produce(a.ctx, &kgo.Record{Topic: "t", Partition: int32(i % partitions), Key: fmt.Append(nil, i), Value: []byte(padding)}, check)
	}
	a.must(producer.Flush(a.ctx))
	live.Wait()
	consume(client(kgo.ConsumeTopics("t")))
}
