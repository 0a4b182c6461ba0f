//go:build integration

package streams

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// history records what clients have observed. Record n goes to partition n%3.
type history struct {
	sync.Mutex
	sent         int
	acknowledged []*kgo.Record
	failures     []error
}

func (h *history) count() int {
	h.Lock()
	defer h.Unlock()
	return len(h.acknowledged) + len(h.failures)
}

func (h *history) produce(ctx context.Context, c *kgo.Client) {
	for ; ctx.Err() == nil; <-time.After(10 * time.Millisecond) {
		for n := 0; n < 5 && c.BufferedProduceRecords() < 1000; n++ {
			r := &kgo.Record{Topic: "input", Partition: int32(h.sent % 3), Value: valueOf(h.sent)}
			h.sent++
			c.Produce(context.WithoutCancel(ctx), r, func(r *kgo.Record, err error) {
				h.Lock()
				defer h.Unlock()
				if err != nil {
					h.failures = append(h.failures, err)
				} else {
					h.acknowledged = append(h.acknowledged, r)
				}
			})
		}
	}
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
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(a.brokers()...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...)
	a.must(err)
	a.t.Cleanup(c.Close)
	return c
}

// follow consumes in the background. The result waits for a number of records, and returns them.
func (a *agent) follow() func(n int) []*kgo.Record {
	c, read := a.kafkaClient(kgo.ConsumeTopics("input")), new(history)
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

// flipBits corrupts each file that matches a pattern.
func (a *agent) flipBits(random *rand.Rand, pattern string) {
	names, err := filepath.Glob(pattern)
	a.must(err)
	for _, name := range names {
		data, err := os.ReadFile(name)
		a.must(err)
		if len(data) > 0 {
			data[random.IntN(len(data))] ^= 1
			a.must(os.WriteFile(name, data, 0o600))
		}
	}
}

// injectFault causes one fault, and ends it after progress has returned. Only the disk of one server is ever damaged.
func (a *agent) injectFault(random *rand.Rand, progress func()) {
	leader, unlucky := a.awaitReplicas(), a.Servers()[0]
	faults := []string{"kill the leader", "pause the leader", "stop the leader", "kill all", "lose a disk", "flip bits"}
	fault := faults[random.IntN(len(faults))]
	a.t.Log(fault, "while", leader.Name, "leads")
	switch fault {
	case "kill the leader":
		a.must(leader.Kill())
		progress()
	case "pause the leader":
		a.must(leader.Signal(syscall.SIGSTOP))
		progress()
		a.must(leader.Signal(syscall.SIGCONT))
	case "stop the leader":
		a.must(leader.Stop(a.ctx))
	case "kill all":
		for _, n := range a.Servers() {
			a.must(n.Kill())
		}
	case "lose a disk":
		a.must(errors.Join(unlucky.Kill(), os.RemoveAll(filepath.Join(unlucky.Data(), "stream-replicas")), os.RemoveAll(filepath.Join(unlucky.Data(), "stream-cache"))))
	case "flip bits":
		a.must(unlucky.Kill())
		a.flipBits(random, filepath.Join(unlucky.Data(), "stream-replicas", "*.fragment"))
	}
	for _, n := range a.Servers() {
		if !n.Running() {
			a.must(n.Start(a.ctx))
		}
	}
	progress()
}

// startCopy runs a job that copies the input to two streams, and returns a function that kills it.
func (a *agent) startCopy() (kill func()) {
	cmd := a.CLI(a.ctx, "sql", "--state", filepath.Join(a.Dir(), "state"), "--checkpoint-interval", "300ms", "--parallelism", "2", "-e", `
		CREATE TABLE input (n bigint) WITH (connector = 'stream');
		CREATE TABLE debits (n bigint) WITH (connector = 'stream');
		CREATE TABLE credits (n bigint) WITH (connector = 'stream');
		EXECUTE STATEMENT SET BEGIN INSERT INTO debits SELECT -n FROM input; INSERT INTO credits SELECT n FROM input; END`)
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

// TestHistories runs an idempotent producer, a consumer and a job with two sinks against three servers, which fail at
// random. Every fourth run uses bucket-only storage. WEIR_STREAM_RUNS is the number of runs.
func TestHistories(t *testing.T) {
	runs, _ := strconv.ParseUint(os.Getenv("WEIR_STREAM_RUNS"), 10, 64)
	for seed := range cmp.Or(runs, 2) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			random, h := rand.New(rand.NewPCG(seed, 0)), new(history)
			o := localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}}
			if seed%2 == 1 { // the quota makes the files small, so that they are closed and offloaded
				o.Streams["bucket"], o.Streams["quota"] = newS3(t).Location("bucket/streams"), "8MiB"
			}
			if seed%4 == 1 {
				o.Streams["storage"] = "bucket"
			}
			a := startCluster(t, o)
			a.cli("stream", "create", "input", "--if-not-exists")
			producer := a.kafkaClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.StopProducerOnDataLossDetected(),
				kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(2*time.Second))
			live, killJob := a.follow(), a.startCopy()
			var producing sync.WaitGroup
			ctx, stop := context.WithCancel(a.ctx)
			defer stop()
			producing.Go(func() { h.produce(ctx, producer) })
			var times []time.Time
			for range 3 {
				a.injectFault(random, func() { a.awaitCount(h, h.count()+300) })
				times = append(times, time.Now())
				if random.IntN(2) == 0 {
					killJob()
					killJob = a.startCopy()
				}
			}
			stop()
			producing.Wait()
			a.awaitCount(h, h.sent)
			a.must(cmp.Or(h.failures...))
			a.must(errors.Join(checkRecords(h.acknowledged, h.sent), checkRecords(live(h.sent), h.sent), checkRecords(a.follow()(h.sent), h.sent)))
			a.eventually(func() error {
				if info, err := a.Client(token.Read).Stream(a.ctx, "credits"); info.Records < int64(h.sent) {
					return errors.Join(fmt.Errorf("the job has copied %d of %d records", info.Records, h.sent), err)
				}
				return nil
			})
			a.checkCopies(times[random.IntN(len(times))])
			if n := a.checkCopies(time.Now()); n != h.sent {
				t.Errorf("the job has copied %d of %d records", n, h.sent)
			}
			a.awaitReplicas()
		})
	}
}
