//go:build integration

package streams

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// history records what clients have observed. Record n goes to partition n%3.
type history struct {
	sync.Mutex
	sent         int
	acknowledged []*kgo.Record
	failures     []error

	stop func()
	// leaders has the port of the broker that has acknowledged the latest batch of each partition.
	leaders       [3]atomic.Int32
	leaderChanges atomic.Int64
}

func (h *history) count() int {
	h.Lock()
	defer h.Unlock()
	return len(h.acknowledged) + len(h.failures)
}

// OnProduceBatchWritten implements [kgo.HookProduceBatchWritten].
func (h *history) OnProduceBatchWritten(broker kgo.BrokerMetadata, _ string, partition int32, _ kgo.ProduceBatchMetrics) {
	if before := h.leaders[partition].Swap(broker.Port); before != 0 && before != broker.Port {
		h.leaderChanges.Add(1)
	}
}

// startHistory produces 250 records a second to the topic input, without waiting for their acknowledgements.
func (a *agent) startHistory() *history {
	h := new(history)
	c := a.impatientClient(kgo.WithHooks(h), kgo.ProducerLinger(0))
	h.stop = a.repeat("records", 40*time.Millisecond, func() error {
		for n := 0; n < 10 && c.BufferedProduceRecords() < 1000; n++ {
			c.Produce(a.ctx, &kgo.Record{Topic: "input", Partition: int32(h.sent % 3), Value: valueOf(h.sent)}, h.record)
			h.sent++
		}
		return nil
	}).stop
	return h
}

func (h *history) record(r *kgo.Record, err error) {
	h.Lock()
	defer h.Unlock()
	if err != nil {
		h.failures = append(h.failures, err)
	} else {
		h.acknowledged = append(h.acknowledged, r)
	}
}

// checkHistory stops the producer, and checks what it, a live consumer and a new consumer have observed.
func (a *agent) checkHistory(h *history, live func(n int) []*kgo.Record) {
	a.t.Helper()
	h.stop()
	a.awaitCount(h, h.sent)
	a.must(cmp.Or(h.failures...))
	a.must(errors.Join(checkRecords(h.acknowledged, h.sent), checkRecords(live(h.sent), h.sent), checkRecords(a.readAll("input"), h.sent)))
}

func valueOf(n int) []byte { return fmt.Appendf(nil, `{"n": %d, "padding": "%0300d"}`, n, n) }

// checkRecords checks that an observer has seen each of the first records once, in order, and at the right offset.
func checkRecords(records []*kgo.Record, want int) error {
	var next [3]int64
	for _, r := range records {
		if r.Offset != next[r.Partition] || !bytes.Equal(r.Value, valueOf(int(r.Offset)*3+int(r.Partition))) {
			return fmt.Errorf("partition %d has %.20s at offset %d, where offset %d is next", r.Partition, r.Value, r.Offset, next[r.Partition])
		}
		next[r.Partition]++
	}
	if len(records) != want {
		return fmt.Errorf("there are %d records, want %d", len(records), want)
	}
	return nil
}

func (a *agent) kafkaClient(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.WithContext(a.ctx), kgo.SeedBrokers(a.brokers()...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...)
	a.must(err)
	a.t.Cleanup(c.Close)
	return c
}

func (a *agent) follow() func(n int) []*kgo.Record { return a.followTopic("input") }

// followTopic consumes committed records in the background. The result waits for a number of records, and returns them.
func (a *agent) followTopic(topic string) func(n int) []*kgo.Record {
	c := a.impatientClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))
	read := new(history)
	var polling sync.WaitGroup
	a.t.Cleanup(polling.Wait)
	polling.Go(func() {
		for a.ctx.Err() == nil {
			records := c.PollFetches(a.ctx).Records()
			read.Lock()
			read.acknowledged = append(read.acknowledged, records...)
			read.Unlock()
		}
	})
	return func(n int) []*kgo.Record {
		a.awaitCount(read, n)
		read.Lock()
		defer read.Unlock()
		return read.acknowledged
	}
}

func (a *agent) awaitCount(h *history, n int) {
	a.t.Helper()
	a.eventually(func() error {
		if got := h.count(); got < n {
			return fmt.Errorf("%d of %d records have arrived", got, n)
		}
		return nil
	})
}

// flipBits corrupts some files.
func (a *agent) flipBits(random *rand.Rand, names ...string) {
	for _, name := range names {
		data, err := os.ReadFile(name)
		a.must(err)
		if len(data) > 0 {
			data[random.IntN(len(data))] ^= 1
			a.must(os.WriteFile(name, data, 0o600))
		}
	}
}

// startCopy runs a job that copies the input to two streams, and returns a function that kills it. The padding
// makes one output large enough to be sent to the leaders, while the other travels with the commit.
func (a *agent) startCopy() (kill func()) {
	cmd := a.CLI(a.ctx, "sql", "--state", filepath.Join(a.Dir(), "state"), "--checkpoint-interval", "300ms", "--parallelism", "2", "-e", `
		CREATE TABLE input (n bigint, padding text) WITH (connector = 'stream');
		CREATE TABLE debits (n bigint) WITH (connector = 'stream');
		CREATE TABLE credits (n bigint, padding text) WITH (connector = 'stream');
		EXECUTE STATEMENT SET BEGIN INSERT INTO debits SELECT -n FROM input; INSERT INTO credits SELECT * FROM input; END`)
	var output bytes.Buffer
	cmd.Stderr = &output
	a.must(cmd.Start())
	kill = sync.OnceFunc(func() {
		if _, err := cmd.Process.Kill(), cmd.Wait(); cmd.ProcessState.Exited() {
			a.t.Errorf("the job has ended: %v\n%s", err, &output)
		}
	})
	a.t.Cleanup(kill)
	return kill
}

// checkCopies checks that both outputs had the same records, once each, at a time. It returns their number.
func (a *agent) checkCopies(at time.Time) (records int) {
	out := a.cli("sql", "-o", "csv", "-e", fmt.Sprintf(`
		CREATE TABLE debits (n bigint) WITH (connector = 'stream', at = '%s');
		CREATE TABLE credits (n bigint) WITH (connector = 'stream', at = '%[1]s');
		SELECT count(*) AS a, count(DISTINCT c.n) AS b, count(DISTINCT d.n) AS c FROM credits c FULL JOIN debits d ON c.n = -d.n`, at.Format(time.RFC3339Nano)))
	var credits, debits int
	if _, err := fmt.Sscanf(out, "a,b,c\n%d,%d,%d", &records, &credits, &debits); err != nil || credits != records || debits != records {
		a.t.Fatalf("the outputs differ as of %s: %s (%v)", at, out, err)
	}
	return records
}
