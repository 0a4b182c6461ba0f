//go:build integration

package streams

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/kit/leaders"
	"github.com/weirflow/weir/internal/test/localcluster"
)

// activity repeats a step in the background. Steps may fail during a fault, so a test waits for them to succeed again.
type activity struct {
	name      string
	succeeded atomic.Int64
	failure   atomic.Pointer[error]
	// stop waits for the step in progress.
	stop func()
}

func (a *agent) repeat(name string, pause time.Duration, step func() error) *activity {
	ctx, cancel := context.WithCancel(a.ctx)
	var running sync.WaitGroup
	v := &activity{name: name, stop: func() {
		cancel()
		running.Wait()
	}}
	v.failure.Store(new(error))
	a.t.Cleanup(v.stop)
	running.Go(func() {
		for retry.Sleep(ctx, pause) == nil {
			started := time.Now()
			err := step()
			if took := time.Since(started); took > 8*time.Second {
				a.t.Logf("%s: a step of the %s has taken %.0f s (%v)", time.Now().Format(time.TimeOnly), name, took.Seconds(), err)
			}
			if err == nil {
				v.succeeded.Add(1)
			} else if ctx.Err() == nil {
				v.failure.Store(&err)
			}
		}
	})
	return v
}

// awaitSteps waits for n more successful steps of each activity. The first may have begun before the call.
func (a *agent) awaitSteps(n int64, all ...*activity) {
	a.t.Helper()
	var before []int64
	for _, v := range all {
		before = append(before, v.succeeded.Load())
	}
	a.eventually(func() (err error) {
		for i, v := range all {
			if v.succeeded.Load() < before[i]+n {
				err = errors.Join(err, fmt.Errorf("the %s make no progress; the last error is %v", v.name, *v.failure.Load()))
			}
		}
		return err
	})
}

// keepMoving moves a partition of each topic in every step. A step succeeds when the metadata shows the new leaders.
func (a *agent) keepMoving(seed uint64, pause time.Duration, topics ...string) *activity {
	c := a.impatientClient()
	random := rand.New(rand.NewPCG(seed, 1))
	return a.repeat("moves", pause, func() error {
		ctx, cancel := context.WithTimeout(a.ctx, 5*time.Second)
		defer cancel()
		return leaders.Shuffle(ctx, c, random, topics...)
	})
}

// impatientClient soon gives up on a broker that is paused. It produces to the partition that a record names.
func (a *agent) impatientClient(options ...kgo.Opt) *kgo.Client {
	return a.kafkaClient(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.StopProducerOnDataLossDetected(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(2*time.Second))...)
}

// place moves partition i of a topic to brokers[i].
func (a *agent) place(topic string, brokers ...*localcluster.Node) {
	a.t.Helper()
	for i, n := range brokers {
		a.cli("stream", "reassign", topic, "--partition", fmt.Sprint(i), "--to", n.Name)
	}
	c := a.kafkaClient()
	a.eventually(func() error {
		p, err := leaders.Find(a.ctx, c, topic)
		for i, n := range brokers {
			if err == nil && p.Addresses[p.Leaders[topic][i]] != n.Kafka {
				return fmt.Errorf("%s does not lead partition %d: %+v", n.Name, i, p)
			}
		}
		return err
	})
}

// TestWritesWithoutRoot prolongs a failover of the root: one server is already gone when the leader is killed, so no
// election can succeed. Meanwhile the remaining server and two workers serve their partitions, also to a new consumer.
func TestWritesWithoutRoot(t *testing.T) {
	t.Parallel()
	a := startCluster(t, localcluster.Options{Servers: 3, Workers: 2, Brokers: 2,
		Streams: map[string]any{"storage": "replicated", "balance": map[string]any{"enabled": false}}})
	a.must(a.AwaitBrokers(a.ctx))
	absent := a.Servers()[(a.awaitReplicas().Index()+1)%3]
	a.drain(absent)
	a.must(absent.Kill())
	root := a.awaitReplicas()
	remaining := a.Servers()[3-root.Index()-absent.Index()]
	a.cli("stream", "create", "input", "--if-not-exists")
	a.place("input", append(a.Workers(), remaining)...)
	h := a.startHistory()
	live := a.follow()
	live(100)

	a.awaitReplicas() // Without a root, a shard could not replace a missing replica.
	a.must(root.Kill())
	live(h.count() + 1500) // This takes six seconds, which is longer than the lease of an agent.
	a.follow()(h.count())

	a.must(root.Start(a.ctx))
	a.cli("stream", "create", "later", "--if-not-exists")
	live(h.count() + 100)
	a.checkHistory(h, live)
}

// drain waits until an agent has neither partitions nor replicas.
func (a *agent) drain(n *localcluster.Node) {
	a.t.Helper()
	a.cli("node", "drain", n.Name)
	a.cli("stream", "status", "--check")
	a.eventually(func() error {
		if left := a.fragments(n); len(left) > 0 {
			return fmt.Errorf("the drained agent has %v", left)
		}
		return nil
	})
}

// TestJoinAndDrain adds a worker to a running cluster. The balancer gives it partitions, and a drain removes them.
func TestJoinAndDrain(t *testing.T) {
	t.Parallel()
	a := startCluster(t, localcluster.Options{Servers: 3, Workers: 1, Brokers: 1, Spares: 1, Streams: map[string]any{"storage": "replicated"}})
	a.must(a.AwaitBrokers(a.ctx))
	a.cli("stream", "create", "input", "--if-not-exists")
	a.cli("stream", "create", "wide", "--partitions", "24", "--if-not-exists")
	h := a.startHistory()
	live := a.follow()
	transfers := a.startTransfers()
	c := a.impatientClient()
	a.repeat("writes", 100*time.Millisecond, func() error {
		var records []*kgo.Record
		for p := range int32(24) {
			records = append(records, &kgo.Record{Topic: "wide", Partition: p, Value: make([]byte, 2000)})
		}
		return c.ProduceSync(a.ctx, records...).FirstErr()
	})
	live(100)

	worker := a.Workers()[0]
	a.must(worker.Start(a.ctx))
	a.eventually(func() error {
		p, err := leaders.Find(a.ctx, c, "input", "transfers", "wide")
		if err == nil && p.Led(worker.Kafka) == 0 {
			return fmt.Errorf("the new broker leads no partition: %+v", p)
		}
		return err
	})
	a.place("input", worker)
	a.place("transfers", worker)
	a.awaitSteps(3, transfers.activity)

	a.drain(worker)
	p, err := leaders.Find(a.ctx, c, "input", "transfers", "wide")
	if err != nil || p.Led(worker.Kafka) > 0 {
		t.Fatalf("after the drain of %s, the placement is %+v (%v)", worker.Kafka, p, err)
	}
	a.must(worker.Kill())
	a.awaitSteps(3, transfers.activity)
	a.checkHistory(h, live)
	transfers.finish()
}
