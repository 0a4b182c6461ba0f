//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"golang.org/x/sys/unix"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/kit/netns"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

const (
	// linkRate is the number of bytes per second that a broker with a capped link may send.
	linkRate = 2_000_000
	// baselineBinary is a build of another revision, if the file exists.
	baselineBinary = "bin/weir-baseline"
)

// brokers is a cluster of Weir or of Kafka. Broker i is host i+1, and the clients are host 0.
type brokers struct {
	hosts *netns.Bridge
	size  int
	dir   string
	// pids has the brokers that have been started.
	pids    []int
	options []kgo.Opt
	control *kgo.Client
	// weir is nil for Kafka.
	weir     *localcluster.Cluster
	cleanups []func() error
}

// withHosts calls f with hosts that have no brokers yet, and then removes everything.
func withHosts(prefix string, size int, f func(*brokers) error) (err error) {
	b := &brokers{size: size}
	defer func() {
		for _, cleanup := range slices.Backward(b.cleanups) {
			err = errors.Join(err, cleanup())
		}
	}()
	if b.dir, err = os.MkdirTemp("", "weir-bench-"); err != nil {
		return err
	}
	b.cleanups = append(b.cleanups, func() error { return os.RemoveAll(b.dir) })
	if b.hosts, err = netns.OpenBridge(prefix, size); err != nil {
		return err
	}
	b.cleanups = append(b.cleanups, b.hosts.Close)
	return f(b)
}

// withWeir calls f with a cluster in which every agent is a broker. The last ones are spares, which are not started.
func withWeir(ctx context.Context, agents, spares int, f func(*brokers) error) error {
	return withHosts("wsb", agents, func(b *brokers) error {
		o := localcluster.Options{Binary: "bin/weir", Brokers: agents - 3, Spares: spares, Streams: map[string]any{}}
		if err := b.startWeir(ctx, o); err != nil {
			return err
		}
		if err := b.weir.AwaitBrokers(ctx); err != nil {
			return err
		}
		return f(b)
	})
}

// withBaseline calls f with a cluster whose leader serves all partitions.
func withBaseline(ctx context.Context, agents int, f func(*brokers) error) error {
	return withHosts("wso", agents, func(b *brokers) error {
		o := localcluster.Options{Binary: baselineBinary, Streams: map[string]any{}}
		if _, err := os.Stat(o.Binary); err != nil {
			o.Binary = "bin/weir"
			o.Streams["spread"] = false
		}
		if err := b.startWeir(ctx, o); err != nil {
			return err
		}
		return f(b)
	})
}

func (b *brokers) startWeir(ctx context.Context, o localcluster.Options) (err error) {
	o.Dir = filepath.Join(b.dir, "weir")
	o.Servers = 3
	o.Workers = b.size - o.Servers
	o.Secure = true
	o.Env = []string{"GOGC=", "GOMEMLIMIT="}
	o.Streams["storage"] = "replicated"
	o.Host = func(node int) string { return b.hosts.Addr(node + 1) }
	o.Wrap = func(node int) []string { return b.hosts.Wrap(node + 1) }
	if b.weir, err = localcluster.Start(ctx, o); err != nil {
		return err
	}
	b.cleanups = append(b.cleanups, b.weir.Close)
	for _, n := range b.weir.Nodes()[:b.size-o.Spares] {
		b.pids = append(b.pids, n.PID())
	}
	id, err := certs.Load(b.weir.Files("user"), certs.Options{})
	if err != nil {
		return err
	}
	password, err := os.ReadFile(b.weir.TokenFile(token.Admin))
	if err != nil {
		return err
	}
	b.options = []kgo.Opt{kgo.SeedBrokers(b.weir.Servers()[0].Kafka), kgo.DialTLSConfig(id.ClientConfig(certs.Server, certs.Agent)),
		kgo.SASL(plain.Auth{User: "weir", Pass: strings.TrimSpace(string(password))}.AsMechanism())}
	if b.control, err = b.client(); err != nil {
		return err
	}
	return await(ctx, func() error { return b.control.Ping(ctx) })
}

// client returns a client that is closed with the cluster at the latest. It produces to the partition that a record names.
func (b *brokers) client(options ...kgo.Opt) (*kgo.Client, error) {
	defaults := []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond })}
	c, err := kgo.NewClient(slices.Concat(defaults, b.options, options)...)
	if err == nil {
		b.cleanups = append(b.cleanups, func() error {
			c.Close()
			return nil
		})
	}
	return c, err
}

// create creates a topic on the first three brokers of Kafka, or on all of Weir, and waits for its leaders.
func (b *brokers) create(ctx context.Context, topic string) (err error) {
	admin := kadm.NewClient(b.control)
	if b.weir == nil {
		err = b.createInKafka(ctx, topic)
	} else {
		_, err = admin.CreateTopic(ctx, partitions, -1, nil, topic)
	}
	if err != nil {
		return fmt.Errorf("creating %s: %w", topic, err)
	}
	return await(ctx, func() error {
		ends, err := admin.ListEndOffsets(ctx, topic)
		return errors.Join(err, ends.Error())
	})
}

// await repeats a check until it succeeds, for up to three minutes.
func await(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for {
		if err := check(); err == nil || retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// withCaps calls f while all links are capped.
func (b *brokers) withCaps(f func() error) error {
	for i := range b.size {
		if err := b.hosts.Cap(i+1, linkRate); err != nil {
			return err
		}
	}
	err := f()
	for i := range b.size {
		err = errors.Join(err, b.hosts.Uncap(i+1))
	}
	return err
}

// usage has the CPU seconds of each broker, the bytes that it has sent, and those that it has sent or received.
type usage struct {
	seconds          float64
	cpu, sent, bytes []float64
}

// measure returns what the brokers have used during some work. It fails if another server has become the leader.
func (b *brokers) measure(ctx context.Context, work func() error) (usage, error) {
	n := len(b.pids)
	u := usage{cpu: make([]float64, n), sent: make([]float64, n), bytes: make([]float64, n)}
	before, err := b.leader(ctx)
	if err := errors.Join(err, u.addCounters(b.pids, -1)); err != nil {
		return u, err
	}
	started := time.Now()
	err = work()
	u.seconds = time.Since(started).Seconds()
	if err := errors.Join(err, u.addCounters(b.pids, 1)); err != nil {
		return u, err
	}
	after, err := b.leader(ctx)
	if err == nil && after != before {
		err = errors.New("the servers have elected another leader; measure again on a quiet machine")
	}
	return u, err
}

// leader returns the index of the server that leads Weir's cluster, or of Kafka's controller.
func (b *brokers) leader(ctx context.Context) (int, error) {
	if b.weir == nil {
		return 0, nil
	}
	n, err := b.weir.Leader(ctx)
	if err != nil {
		return 0, err
	}
	return n.Index(), nil
}

func (u usage) addCounters(pids []int, sign float64) error {
	for i, pid := range pids {
		var cpu unix.Timespec
		clock := int32(^pid<<3 | 2) // This is the result of clock_getcpuclockid(3). The ticks in /proc are too coarse.
		if err := unix.ClockGettime(clock, &cpu); err != nil {
			return fmt.Errorf("the CPU time of broker %d: %w", i+1, err)
		}
		devices, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", pid))
		if err != nil {
			return err
		}
		_, counters, _ := strings.Cut(string(devices), "eth0:")
		var received, other, sent float64
		if _, err := fmt.Sscan(counters, &received, &other, &other, &other, &other, &other, &other, &other, &sent); err != nil {
			return fmt.Errorf("the traffic of broker %d: %w", i+1, err)
		}
		u.cpu[i] += sign * time.Duration(cpu.Nano()).Seconds()
		u.sent[i] += sign * sent
		u.bytes[i] += sign * (sent + received)
	}
	return nil
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}

// largestShare is in percent.
func largestShare(values []float64) float64 { return 100 * slices.Max(values) / sum(values) }
