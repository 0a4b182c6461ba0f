//go:build integration

package streams

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// mirrorMaker is the topic to which MirrorMaker 2 copies the input.
	mirrorMaker = "source.input"
	// catchUpLimit is the time after which a client counts as hung.
	catchUpLimit = 2 * time.Minute
)

// clientMatrix runs a program for each client, which copies the compacted topic "input" to a topic with its own name.
type clientMatrix struct {
	*agent
	// want has the committed values that compaction has left.
	want []string
	mu   struct {
		sync.Mutex
		// copied omits the clients that have failed the test.
		copied map[string][]string
	}
}

// TestClientMatrix takes many clients through compaction, transactions, continuous moves and failovers.
func TestClientMatrix(t *testing.T) {
	dir := os.Getenv("WEIR_KAFKA_MATRIX")
	if dir == "" {
		t.Skip("make stream-clients runs it")
	}
	m := &clientMatrix{agent: startReplicated(t)}
	m.fillAndCompact()
	outputs := m.startClients(dir)
	m.awaitCopies("compaction")
	m.pause() // A client that loops at the end of a compacted partition now repeats records.
	m.awaitCopies("idling")

	// A client may take a second to find a new leader, and would never catch up with faster moves.
	moves := m.keepMoving(0, 2*time.Second, append(outputs, "input")...)
	for range 10 {
		m.write(1)
		m.awaitSteps(1, moves)
	}
	m.awaitCopies("moves")

	m.withoutLeader(func() {
		m.awaitPartition(mirrorMaker, 2, 2)
		m.pause() // The idle clients learn that their coordinator has gone.
		m.write(3)
		m.awaitCopies("the loss of the leader")
	})
	for round := range 3 {
		leader := m.awaitReplicas()
		follower := m.Servers()[(leader.Index()+1)%3]
		m.write(10) // The clients are now in the middle of their transactions.
		m.must(errors.Join(leader.Kill(), follower.Kill()))
		m.pause()
		if round%2 == 1 {
			leader, follower = follower, leader
		}
		m.must(follower.Start(m.ctx))
		m.cli("stream", "list")
		m.must(leader.Start(m.ctx))
		m.write(3)
		m.awaitCopies("a restart of two servers")
		m.awaitSteps(1, moves)
	}
	m.contains(m.cli("stream", "describe", mirrorMaker), "compression.type=gzip", "segment.index.bytes=4096")
}

func (a *agent) pause() { a.must(retry.Sleep(a.ctx, 3*time.Second)) }

// transact writes a value for each of five keys, and returns the values.
func (m *clientMatrix) transact(c *kgo.Client, first int, prefix string, end kgo.TransactionEndTry) (values []string) {
	var records []*kgo.Record
	for i := first; i < first+5; i++ {
		values = append(values, fmt.Sprint(prefix, i))
		records = append(records, &kgo.Record{Topic: "input", Key: fmt.Append(nil, i), Value: fmt.Append(nil, prefix, i)})
	}
	m.must(c.BeginTransaction())
	m.must(c.ProduceSync(m.ctx, records...).FirstErr())
	m.must(c.EndTransaction(m.ctx, end))
	return values
}

// write alternates between aborted and committed transactions.
func (m *clientMatrix) write(commits int) {
	c := m.kafkaClient(kgo.TransactionalID("writer"))
	for range commits {
		m.transact(c, len(m.want), "aborted", kgo.TryAbort)
		m.want = append(m.want, m.transact(c, len(m.want), "v", kgo.TryCommit)...)
	}
}

func (m *clientMatrix) fillAndCompact() {
	m.cli("stream", "create", "input", "--partitions", "1", "--if-not-exists", "--config", "cleanup.policy=compact",
		"--config", "max.compaction.lag.ms=1000", "--config", "compression.type=gzip", "--config", "segment.index.bytes=4096")
	m.transact(m.kafkaClient(kgo.TransactionalID("writer")), 0, "replaced", kgo.TryCommit)
	m.write(3)
	m.eventually(func() error {
		m.pause()
		if got := strings.Fields(m.cli("stream", "consume", "input")); !slices.Equal(got, m.want) {
			return fmt.Errorf("compaction has left %v", got)
		}
		return nil
	})
}

// startClients returns the topics that the programs write, except for that of MirrorMaker.
func (m *clientMatrix) startClients(dir string) (outputs []string) {
	in := func(name string) string { return filepath.Join(dir, name) }
	java := func(jars string, args ...string) *exec.Cmd {
		return m.jvm(nil, append([]string{"-cp", in("classes") + string(filepath.ListSeparator) + jars}, args...)...) // The last -cp applies.
	}
	m.mu.copied = map[string][]string{mirrorMaker: nil}
	for name, cmd := range map[string]*exec.Cmd{
		"kafka-go":       exec.CommandContext(m.ctx, in("bin/copy"), "kafka-go"),
		"sarama":         exec.CommandContext(m.ctx, in("bin/copy"), "sarama"),
		"kafkajs":        exec.CommandContext(m.ctx, "node", in("copy.js")),
		"aiokafka":       exec.CommandContext(m.ctx, in("venv/bin/python"), in("copy_aiokafka.py")),
		"librdkafka-2.5": exec.CommandContext(m.ctx, in("venv/bin/python"), in("copy_rdkafka.py")),
		"librdkafka":     m.python(in("copy_rdkafka.py")),
		"java-2":         java(in("java2/*"), "Copy"),
		"java-3":         java(in("java3/*"), "Copy"),
		"java-4":         java(m.installed("lib/*"), "Copy"),
	} {
		m.cli("stream", "create", name, "--partitions", "1", "--if-not-exists")
		cmd.Args = append(cmd.Args, m.bootstrap(), "input", name)
		m.background(cmd)
		m.mu.copied[name] = nil
		outputs = append(outputs, name)
	}
	properties := filepath.Join(m.t.TempDir(), "mirror.properties")
	m.must(os.WriteFile(properties, fmt.Appendf(nil, mirrorMakerProperties, m.bootstrap()), 0o600))
	m.background(java(in("mirror/*"), "org.apache.kafka.connect.mirror.MirrorMaker", properties, "--clusters", "target"))

	reader := m.kafkaClient(kgo.ConsumeTopics(append(outputs, mirrorMaker)...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMaxAge(2*time.Second))
	var polling sync.WaitGroup
	m.t.Cleanup(polling.Wait)
	polling.Go(func() {
		for m.ctx.Err() == nil {
			reader.PollFetches(m.ctx).EachRecord(func(r *kgo.Record) {
				m.mu.Lock()
				defer m.mu.Unlock()
				if before, ok := m.mu.copied[r.Topic]; ok {
					m.mu.copied[r.Topic] = append(before, string(r.Value))
				}
			})
		}
	})
	return outputs
}

// The cluster is both the source and the target.
const mirrorMakerProperties = `clusters = source, target
source.bootstrap.servers = %s
target.bootstrap.servers = %[1]s
source->target.enabled = true
source->target.topics = input
source.consumer.isolation.level = read_committed
emit.heartbeats.enabled = false
offset.flush.interval.ms = 1000
target.plugin.discovery = service_load
target.scheduled.rebalance.max.delay.ms = 1000
`

// awaitCopies waits until each client has copied everything, or has failed.
func (m *clientMatrix) awaitCopies(after string) {
	m.t.Helper()
	started := time.Now()
	var slowest []string
	m.eventually(func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		var behind []string
		for name, got := range m.mu.copied {
			got = withoutExcused(name, got)
			switch {
			case slices.Equal(got, m.want):
			case len(got) < len(m.want) && slices.Equal(got, m.want[:len(got)]) && time.Since(started) < catchUpLimit:
				behind = append(behind, name)
			default:
				m.t.Errorf("%s after %s, %s has copied %.20q, want v0 to v%d", time.Since(started), after, name, got[:min(len(got), 300)], len(m.want)-1)
				delete(m.mu.copied, name)
			}
		}
		if behind == nil {
			return nil
		}
		slowest = behind
		return fmt.Errorf("after %s, %v are behind", after, behind)
	})
	m.t.Logf("after %s, the wait took %.1f s; the slowest were %v", after, time.Since(started).Seconds(), slowest)
}

// withoutExcused removes what a client copies by design. Two of them copy at least once, and so may repeat a record at each
// failover. kafka-go also filters neither aborted records nor transaction markers, which all have one value.
func withoutExcused(name string, values []string) (rest []string) {
	if name != "kafka-go" && name != mirrorMaker {
		return values
	}
	const maxCopies = 5
	copies := map[string]int{}
	for _, value := range values {
		if name == "kafka-go" && value == string(make([]byte, 6)) {
			continue
		}
		copies[value]++
		if copies[value] > maxCopies || copies[value] == 1 && !(name == "kafka-go" && strings.HasPrefix(value, "aborted")) {
			rest = append(rest, value)
		}
	}
	return rest
}

// awaitPartition waits for a number of brokers, and of the three replicas of a topic that are in sync.
func (a *agent) awaitPartition(topic string, brokers, inSync int, options ...kgo.Opt) {
	a.t.Helper()
	admin := kadm.NewClient(a.kafkaClient(options...))
	a.eventually(func() error {
		ctx, cancel := context.WithTimeout(a.ctx, 10*time.Second)
		defer cancel()
		found, err := admin.Metadata(ctx, topic)
		if p := found.Topics[topic].Partitions[0]; err == nil && (len(found.Brokers) != brokers || len(p.Replicas) != 3 || len(p.ISR) != inSync) {
			return fmt.Errorf("the brokers are %v, and the partition is %+v", found.Brokers, p)
		}
		return err
	})
}
