package kafka

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

func (b *broker) configuredTopic(name string, config streamlog.Config) error {
	_, err := b.log.Create(b.ctx, streamlog.Stream{Name: name, Partitions: 1, Config: config}, false)
	return err
}

func TestTopicSettings(t *testing.T) {
	b := start(t, Options{})
	all := streamlog.Config{}
	for _, s := range streamlog.Settings {
		all[s.Name] = s.Default
	}
	b.is(b.configuredTopic("all", all), nil)
	b.is(b.configuredTopic("case", streamlog.Config{"preallocate": "True", "cleanup.policy": ""}), nil)
	for name, value := range map[string]string{"remote.storage.enable": "TRUE", "min.insync.replicas": "2", "preallocate": "1", "compression.type": "xz"} {
		b.is(b.configuredTopic("t", streamlog.Config{name: value}), streamlog.ErrInvalidConfig)
	}
}

func TestCompressionType(t *testing.T) {
	b := start(t, Options{})
	for codec, name := range batch.Codecs {
		b.is(b.configuredTopic(name, streamlog.Config{"compression.type": name}), nil)
		c := b.client(kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ConsumeTopics(name))
		sent := sample(name, 300, 1)
		b.is(c.ProduceSync(b.ctx, sent...).FirstErr(), nil)
		got := b.poll(c, len(sent))
		b.equal(byPartition(got), byPartition(sent))
		for _, r := range got {
			b.equal(r.Attrs.CompressionType(), codec)
		}
	}
}

func TestRecordLimits(t *testing.T) {
	b := start(t, Options{})
	for i, c := range []struct {
		name, value string
		ahead       time.Duration
		want        error
	}{
		{"retention.ms", "-1", 59 * time.Minute, nil},
		{"retention.ms", "-1", 2 * time.Hour, kerr.InvalidTimestamp},
		{"message.timestamp.type", "LogAppendTime", 2 * time.Hour, nil},
		{"message.timestamp.after.max.ms", "9223372036854775807", 2 * time.Hour, nil},
		{"message.timestamp.before.max.ms", "3600000", -time.Minute, nil},
		{"message.timestamp.before.max.ms", "3600000", -2 * time.Hour, kerr.InvalidTimestamp},
		{"message.timestamp.difference.max.ms", "86400000", 2 * time.Hour, nil},
		{"message.timestamp.difference.max.ms", "86400000", -25 * time.Hour, kerr.InvalidTimestamp},
		{"max.decompressed.message.bytes", "1000", 0, nil},
		{"max.decompressed.message.bytes", "999", 0, kerr.InvalidRecord},
	} {
		record := &kgo.Record{Topic: fmt.Sprint("t", i), Value: make([]byte, 1000), Timestamp: time.Now().Add(c.ahead)}
		b.is(b.configuredTopic(record.Topic, streamlog.Config{c.name: c.value}), nil)
		b.is(b.client().ProduceSync(b.ctx, record).FirstErr(), c.want)
	}
}

func TestClusterDefaults(t *testing.T) {
	storage := streamlog.Options{Dir: "/s", FS: vfs.NewMem(), MaintenanceInterval: 20 * time.Millisecond, Defaults: streamlog.Config{"retention.ms": "86400000"}}
	b := startOn(t, Options{}, storage)
	retention := func(topic string) string {
		for _, c := range must(kadm.NewClient(b.client()).DescribeTopicConfigs(b.ctx, topic))[0].Configs {
			if c.Key == "retention.ms" {
				return fmt.Sprint(*c.Value, " ", c.Source)
			}
		}
		return ""
	}
	alter := func(c kadm.AlterConfig) error {
		return must(kadm.NewClient(b.client()).AlterBrokerConfigs(b.ctx, []kadm.AlterConfig{c}))[0].Err
	}
	b.topic("inherits", 1)
	b.is(b.configuredTopic("keeps", streamlog.Config{"retention.ms": "-1"}), nil)
	b.equal(retention("inherits"), "86400000 STATIC_BROKER_CONFIG")
	b.is(alter(kadm.AlterConfig{Name: "log.retention.ms", Value: new("soon")}), kerr.InvalidConfig)
	b.is(alter(kadm.AlterConfig{Name: "log.cleanup.policy", Value: new("compact")}), kerr.InvalidConfig)
	b.is(alter(kadm.AlterConfig{Name: "log.retention.ms", Value: new("1")}), nil)
	for written := int64(1); written <= 2; written++ {
		b.equal(retention("inherits"), "1 DYNAMIC_DEFAULT_BROKER_CONFIG")
		b.is(b.client().ProduceSync(b.ctx, &kgo.Record{Topic: "keeps"}, &kgo.Record{Topic: "inherits"}).FirstErr(), nil)
		b.eventually("the record expires", func() bool { return must(b.log.Range(streamlog.Partition{Stream: "inherits"})).Start == written })
		b.equal(must(b.log.Range(streamlog.Partition{Stream: "keeps"})).Start, 0)
		b.stop()
		b = startOn(t, Options{}, storage)
	}
	b.is(alter(kadm.AlterConfig{Op: kadm.DeleteConfig, Name: "log.retention.ms"}), nil)
	b.equal(retention("inherits"), "86400000 STATIC_BROKER_CONFIG")
	b.equal(retention("keeps"), "-1 DYNAMIC_TOPIC_CONFIG")
}

func TestInternalNames(t *testing.T) {
	b := start(t, Options{AutoCreate: true})
	c := b.client(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(1))
	b.is(c.ProduceSync(b.ctx, &kgo.Record{Topic: "__consumer_offsets"}).FirstErr(), kerr.UnknownTopicOrPartition)
	b.is(must(kadm.NewClient(c).CreateTopics(b.ctx, 1, 1, nil, "__transaction_state")).Error(), kerr.InvalidTopicException)
	b.equal(len(b.log.Streams()), 0)
}
