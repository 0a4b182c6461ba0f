package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"go.uber.org/goleak"

	"github.com/weirflow/weir/streamlog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// broker is a server on loopback.
type broker struct {
	*Server
	t    testing.TB
	ctx  context.Context
	addr string
	stop func()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func start(t testing.TB, o Options) *broker {
	return startOn(t, o, streamlog.Options{Dir: t.TempDir()})
}

func startOn(t testing.TB, o Options, storage streamlog.Options) *broker {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	if o.Advertise == "" {
		o.Advertise = l.Addr().String()
	}
	log := must(streamlog.Open(storage))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 10*time.Minute)
	b := &broker{Server: must(NewServer(log, o)), t: t, ctx: ctx, addr: l.Addr().String()}
	served := make(chan error)
	go func() { served <- b.Serve(ctx, l) }()
	b.stop = sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-served, log.Close()); err != nil {
			t.Error(err)
		}
		for i, budget := range []*budget{b.frames, b.elements, b.responses, b.largeFetches, b.smallFetches, b.largeChunks, b.smallChunks} {
			if !budget.free.TryAcquire(budget.size) {
				t.Errorf("budget %d has a reservation that was never released", i)
			}
		}
	})
	t.Cleanup(b.stop)
	return b
}

func (b *broker) client(options ...kgo.Opt) *kgo.Client {
	c := must(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(b.addr), kgo.MetadataMinAge(20 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.HeartbeatInterval(100 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond)}, options...)...))
	b.t.Cleanup(c.Close)
	return c
}

func (b *broker) topic(name string, partitions int32) {
	must(b.log.Create(b.ctx, streamlog.Stream{Name: name, Partitions: partitions}, false))
}

func (b *broker) is(err, want error) {
	b.t.Helper()
	if !errors.Is(err, want) {
		b.t.Fatalf("got error %v, want %v", err, want)
	}
}

func (b *broker) equal(got, want any) {
	b.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		b.t.Fatalf("got  %.1000s\nwant %.1000s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (b *broker) poll(c *kgo.Client, n int) (all []*kgo.Record) {
	b.t.Helper()
	for len(all) < n {
		fetches := c.PollRecords(b.ctx, n-len(all))
		b.is(fetches.Err(), nil)
		all = append(all, fetches.Records()...)
	}
	return all
}

func (b *broker) eventually(what string, condition func() bool) {
	b.t.Helper()
	for deadline := time.After(time.Minute); !condition(); {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-deadline:
			b.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func sample(topic string, n int, partitions int32) (all []*kgo.Record) {
	for i := range n {
		all = append(all, &kgo.Record{
			Topic: topic, Partition: int32(i) % partitions, Key: fmt.Append(nil, i), Value: []byte(strings.Repeat("v", i%300)),
			Timestamp: time.UnixMilli(int64(1000 + 10*i)), Headers: []kgo.RecordHeader{{Key: "h", Value: fmt.Append(nil, -i)}},
		})
	}
	return all
}

// byPartition describes records in the order in which each partition has them.
func byPartition(records []*kgo.Record) map[int32][]string {
	all := map[int32][]string{}
	for _, r := range records {
		all[r.Partition] = append(all[r.Partition], fmt.Sprintf("%d %s=%s %d %s", r.Offset, r.Key, r.Value, r.Timestamp.UnixMilli(), r.Headers))
	}
	return all
}

func TestRoundTrip(t *testing.T) {
	b := start(t, Options{AutoCreate: true, Partitions: 3})
	for codec, compression := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		topic := fmt.Sprint("codec", codec)
		c := b.client(kgo.ProducerBatchCompression(compression), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics(topic))
		sent := sample(topic, 1000, 3)
		b.is(c.ProduceSync(b.ctx, sent...).FirstErr(), nil)
		got := b.poll(c, len(sent))
		b.equal(byPartition(got), byPartition(sent))
		b.equal(slices.ContainsFunc(got, func(r *kgo.Record) bool { return int(r.Attrs.CompressionType()) == codec }), true)
		admin := kadm.NewClient(c)
		b.equal(must(admin.ListOffsetsAfterMilli(b.ctx, 1295, topic))[topic][0].Offset, 10)
		b.equal(must(admin.ListMaxTimestampOffsets(b.ctx, topic))[topic][0].Offset, 333)
	}
}

// The power fails again and again while a producer has batches in flight.
func TestExactlyOnceAcrossPowerFailures(t *testing.T) {
	disk := vfs.NewCrashableMem()
	var current atomic.Pointer[broker]
	boot := func() {
		current.Store(startOn(t, Options{Advertise: "127.0.0.1:1"}, streamlog.Options{Dir: "/s", FS: disk, ExtentSize: 50_000}))
	}
	boot()
	var sockets struct {
		sync.Mutex
		all []net.Conn
	}
	dial := kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		sockets.Lock()
		defer sockets.Unlock()
		c, err := net.Dial("tcp", current.Load().addr)
		if err == nil {
			sockets.all = append(sockets.all, c)
		}
		return c, err
	})
	current.Load().topic("t", 4)
	producer := current.Load().client(dial, kgo.ProducerBatchMaxBytes(1000), kgo.StopProducerOnDataLossDetected())
	sent := sample("t", 5000, 4)
	results := make(chan error, len(sent))
	for chunk := range slices.Chunk(sent, 500) {
		for _, r := range chunk {
			producer.Produce(t.Context(), r, func(_ *kgo.Record, err error) { results <- err })
		}
		for i := range chunk {
			current.Load().is(<-results, nil)
			if i != 50 {
				continue
			}
			sockets.Lock()
			for _, c := range sockets.all {
				c.Close() // no acknowledgement arrives after this
			}
			disk = disk.CrashClone(vfs.CrashCloneCfg{})
			current.Load().stop()
			boot()
			sockets.Unlock()
		}
	}
	b := current.Load()
	b.equal(byPartition(b.poll(b.client(dial, kgo.ConsumeTopics("t")), len(sent))), byPartition(sent))
	for i := range int32(4) {
		b.equal(must(b.log.Range(streamlog.Partition{Stream: "t", Index: i})).End, len(sent)/4)
	}
}

func TestConsumerGroups(t *testing.T) {
	for _, balancer := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()} {
		b := start(t, Options{})
		b.topic("t", 4)
		producer := b.client()
		admin := kadm.NewClient(producer)
		join := func() *kgo.Client {
			return b.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.Balancers(balancer), kgo.DisableAutoCommit())
		}
		first, second := join(), join()
		b.eventually("both members have partitions", func() bool {
			d := must(admin.DescribeGroups(b.ctx, "g"))["g"]
			return len(d.Members) == 2 && len(d.AssignedPartitions()["t"]) == 4
		})
		sent := sample("t", 100, 4)
		b.is(producer.ProduceSync(b.ctx, sent...).FirstErr(), nil)
		got := b.poll(first, 20)
		b.is(first.CommitRecords(b.ctx, got...), nil)
		b.equal(must(admin.Lag(b.ctx, "g"))["g"].Lag.Total(), 80)
		b.is(must(admin.DeleteGroups(b.ctx, "g")).Error(), kerr.NonEmptyGroup)
		b.is(must(admin.DeleteOffsets(b.ctx, "g", kadm.TopicsSet{"t": {0: {}}}))["t"][0], kerr.GroupSubscribedToTopic)
		b.equal(must(admin.ListGroups(b.ctx, "stable")).Groups(), []string{"g"})
		first.Close()
		b.eventually("one member has all partitions", func() bool {
			d := must(admin.DescribeGroups(b.ctx, "g"))["g"]
			return len(d.Members) == 1 && d.State == "Stable"
		})
		b.equal(byPartition(append(got, b.poll(second, 80)...)), byPartition(sent))
		second.Close()
		b.is(must(admin.DeleteGroups(b.ctx, "g")).Error(), nil)
		b.equal(len(must(admin.ListGroups(b.ctx))), 0)
	}
}

func TestAdministration(t *testing.T) {
	b := start(t, Options{})
	c := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(1))
	admin := kadm.NewClient(c)
	create := func(name string, partitions int32, replicas int16, key, value string) error {
		_, err := admin.CreateTopic(b.ctx, partitions, replicas, map[string]*string{key: &value}, name)
		return err
	}
	b.is(must(admin.ValidateCreateTopics(b.ctx, 1, 1, nil, "t")).Error(), nil)
	b.is(create("t", 1, 3, "retention.ms", "-1"), kerr.InvalidReplicationFactor)
	b.is(create("t", 0, 1, "retention.ms", "-1"), kerr.InvalidPartitions)
	b.is(create("t", 1<<30, 1, "retention.ms", "-1"), kerr.InvalidPartitions)
	b.is(create("a/b", 1, 1, "retention.ms", "-1"), kerr.InvalidTopicException)
	b.is(create("t", 1, 1, "retention.ms", "7d"), kerr.InvalidConfig)
	b.is(create("t", 1, 1, "cleanup.policy", "compacted"), kerr.InvalidConfig)
	b.is(create("t", 1, 1, "retention", "1"), kerr.InvalidConfig)
	b.is(c.ProduceSync(b.ctx, &kgo.Record{Topic: "absent"}).FirstErr(), kerr.UnknownTopicOrPartition)
	b.equal(len(b.log.Streams()), 0)

	b.is(create("t", -1, -1, "max.message.bytes", "1000"), nil)
	b.is(create("t", 1, 1, "retention.ms", "-1"), kerr.TopicAlreadyExists)
	b.is(must(admin.UpdatePartitions(b.ctx, 3, "t")).Error(), nil)
	b.is(must(admin.UpdatePartitions(b.ctx, 2, "t")).Error(), kerr.InvalidPartitions)
	b.is(c.ProduceSync(b.ctx, &kgo.Record{Topic: "t", Value: make([]byte, 1000)}).FirstErr(), kerr.MessageTooLarge)
	b.is(c.ProduceSync(b.ctx, sample("t", 30, 3)...).FirstErr(), nil)

	explicit := func() map[string]string {
		all := map[string]string{}
		for _, c := range must(admin.DescribeTopicConfigs(b.ctx, "t"))[0].Configs {
			if c.Source.String() == "DYNAMIC_TOPIC_CONFIG" {
				all[c.Key] = *c.Value
			}
		}
		return all
	}
	change := []kadm.AlterConfig{{Name: "retention.ms", Value: new("3600000")}}
	b.is(must(admin.AlterTopicConfigs(b.ctx, change, "t"))[0].Err, nil)
	b.equal(explicit(), "map[max.message.bytes:1000 retention.ms:3600000]")
	b.is(must(admin.AlterTopicConfigsState(b.ctx, change, "t"))[0].Err, nil)
	b.equal(explicit(), "map[retention.ms:3600000]")

	at := kadm.Offsets{"t": {1: {Topic: "t", Partition: 1, At: 4}}}
	b.equal(must(admin.DeleteRecords(b.ctx, at))["t"][1].LowWatermark, 4)
	b.equal(must(admin.ListStartOffsets(b.ctx, "t"))["t"][1].Offset, 4)
	b.equal(must(admin.DescribeBrokerLogDirs(b.ctx, 1, nil)).Size() > 300, true)
	b.is(admin.CommitAllOffsets(b.ctx, "g", at), nil)
	b.equal(must(admin.FetchOffsets(b.ctx, "g"))["t"][1].At, 4)
	must(admin.DeleteTopic(b.ctx, "t"))
	b.topic("t", 3)
	b.equal(len(must(admin.FetchOffsets(b.ctx, "g"))), 0)
}

func TestPermissions(t *testing.T) {
	var revoked atomic.Bool
	var audited sync.Map
	b := start(t, Options{
		AutoCreate: true,
		Audit:      func(e AuditEvent) { audited.Store(fmt.Sprint(e.Request, " ", e.Subject, " denied=", e.Denied), true) },
		// A token lists its permissions.
		Authenticate: func(token string) (Principal, bool) {
			may := func(a Action, name string) bool { return slices.Contains(strings.Fields(token), string(a)+":"+name) }
			return Principal{Name: "name", May: may}, token != "wrong" && !revoked.Load()
		},
	})
	as := func(token string, options ...kgo.Opt) *kgo.Client {
		return b.client(append(options, kgo.SASL(plain.Auth{User: "user", Pass: token}.AsMechanism()), kgo.RequestRetries(0))...)
	}
	b.is(as("wrong").Ping(b.ctx), kerr.SaslAuthenticationFailed)
	b.equal(b.client().Ping(b.ctx) != nil, true)

	at, every := kadm.Offsets{"t": {0: {Topic: "t"}}}, "create:t produce:t consume:t manage:t group:g"
	admin := func(token string) *kadm.Client { return kadm.NewClient(as(token)) }
	for _, c := range []struct {
		needs string
		try   func(token string) error
	}{
		{"create:t", func(k string) error { return must(admin(k).CreateTopics(b.ctx, 1, 1, nil, "t")).Error() }},
		{"produce:t", func(k string) error { return as(k).ProduceSync(b.ctx, sample("t", 1, 1)...).FirstErr() }},
		{"consume:t", func(k string) error { return as(k, kgo.ConsumeTopics("t")).PollFetches(b.ctx).Err() }},
		{"consume:t group:g", func(k string) error {
			member := as(k, kgo.ConsumeTopics("t"), kgo.ConsumerGroup("g"), kgo.DisableAutoCommit())
			defer member.Close()
			return member.PollFetches(b.ctx).Err()
		}},
		{"consume:t group:g", func(k string) error { return must(admin(k).CommitOffsets(b.ctx, "g", at)).Error() }},
		{"group:g", func(k string) error { _, err := admin(k).DeleteGroup(b.ctx, "g"); return err }},
		{"manage:t", func(k string) error { return must(admin(k).UpdatePartitions(b.ctx, 2, "t")).Error() }},
		{"manage:t", func(k string) error { return must(admin(k).AlterTopicConfigs(b.ctx, nil, "t"))[0].Err }},
		{"manage:t", func(k string) error { return must(admin(k).DeleteRecords(b.ctx, at)).Error() }},
		{"manage:t", func(k string) error { return must(admin(k).DeleteTopics(b.ctx, "t")).Error() }},
	} {
		for need := range strings.FieldsSeq(c.needs) {
			want := kerr.TopicAuthorizationFailed
			if need == "group:g" {
				want = kerr.GroupAuthorizationFailed
			}
			b.is(c.try(strings.Replace(every, need, need+"x", 1)), want)
		}
		b.is(c.try(c.needs), nil)
	}
	producer := as("produce:u", kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(1))
	b.is(producer.ProduceSync(b.ctx, sample("u", 1, 1)...).FirstErr(), kerr.UnknownTopicOrPartition)
	events := maps.Collect(audited.Range)
	for _, want := range []string{"DeleteTopics t denied=false", "Produce t denied=true", "SASLAuthenticate  denied=true"} {
		if events[want] == nil {
			t.Errorf("%q is not among the audited events %v", want, events)
		}
	}
	revoked.Store(true)
	b.eventually("the revoked token stops working", func() bool { return producer.Ping(b.ctx) != nil })
}

// Clients make progress when their requests together exceed the memory many times.
func TestLittleMemory(t *testing.T) {
	b := start(t, Options{Memory: 400 << 10})
	var consumers []*kgo.Client
	var sent [][]*kgo.Record
	var producers sync.WaitGroup
	for i := range 8 {
		topic := fmt.Sprint("t", i)
		b.topic(topic, 100)
		c := b.client(kgo.ConsumeTopics(topic), kgo.BrokerMaxWriteBytes(150<<10), kgo.ProducerBatchMaxBytes(100<<10),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.FetchMaxWait(10*time.Millisecond))
		records := sample(topic, 3000, int32(1+14*i))
		consumers, sent = append(consumers, c), append(sent, records)
		producers.Go(func() {
			if err := c.ProduceSync(b.ctx, records...).FirstErr(); err != nil {
				t.Error(err)
			}
		})
	}
	producers.Wait()
	for i, c := range consumers {
		b.equal(byPartition(b.poll(c, 3000)), byPartition(sent[i]))
	}
}
