package kafka

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/keystore"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// tableOptions translates the options of a table.
type tableOptions struct {
	*connector.OptionReader
	brokers, topics []string
	source          []SourceOption
	sink            []SinkOption
}

func (o *tableOptions) both(option Option) {
	o.source, o.sink = append(o.source, option), append(o.sink, option)
}

func splitList(text, separator string) []string {
	return strings.Fields(strings.ReplaceAll(text, separator, " "))
}

// newTableOptions reads the options that reading and writing share.
func newTableOptions(d *connector.Definition) *tableOptions {
	o := &tableOptions{OptionReader: d.Reader(), topics: splitList(d.Option("topic"), ";")}
	if pattern := d.Option("topic-pattern"); pattern == "" {
		o.Need("topic")
	} else if _, err := regexp.Compile(pattern); err != nil {
		o.Fail("topic-pattern", "is not a valid regular expression: %v", err)
	} else {
		o.source = append(o.source, Pattern(pattern))
	}
	o.readClientOptions()
	return o
}

func (o *tableOptions) readClientOptions() {
	o.brokers = splitList(o.Need("brokers", "properties.bootstrap.servers"), ",")
	if id := o.Option("properties.client.id"); id != "" {
		o.both(ClientID(id))
	}
	o.readSecurity()
}

var jaas = lazyregexp.New(`username=(?:"([^"]*)"|'([^']*)')\s+password=(?:"([^"]*)"|'([^']*)')`)

func (o *tableOptions) readSecurity() {
	const protocolOption, loginOption = "properties.security.protocol", "properties.sasl.jaas.config"
	protocol := o.OneOf(protocolOption, "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
	config, err := keystore.Config(func(option string) (string, string) { return "properties." + option, o.Option("properties." + option) })
	o.OneOf("properties.ssl.endpoint.identification.algorithm", "https")
	o.Check(err)
	if strings.HasSuffix(protocol, "SSL") {
		o.both(TLS(config))
	} else if config != nil {
		o.Fail(protocolOption, "must be SSL or SASL_SSL, because the table has a trust store or a key store")
	}
	login := jaas.FindStringSubmatch(o.Option(loginOption))
	if !strings.HasPrefix(protocol, "SASL_") {
		for _, option := range []string{loginOption, "properties.sasl.mechanism"} {
			o.Ignore(option, fmt.Sprintf("has no effect unless '%s' is SASL_SSL or SASL_PLAINTEXT", protocolOption))
		}
		return
	} else if login == nil {
		o.Fail(loginOption, `must contain username="…" password="…"`)
		return
	}
	mechanisms := map[string]func(user, password string) Option{"PLAIN": SASLPlain, "SCRAM-SHA-256": SASLScram256, "SCRAM-SHA-512": SASLScram512}
	name := cmp.Or(o.OneOf("properties.sasl.mechanism", slices.Sorted(maps.Keys(mechanisms))...), "PLAIN")
	o.both(mechanisms[name](login[1]+login[2], login[3]+login[4]))
}

func (o *tableOptions) readSourceOptions() {
	const discovery = "scan.topic-partition-discovery.interval"
	group := o.Option("properties.group.id")
	reset := o.OneOf("properties.auto.offset.reset", "earliest", "latest", "none")
	if group != "" {
		o.source = append(o.source, CommitTo(group))
	}
	start := o.bound("scan.startup.", "earliest-offset", "group-offsets")
	// Flink's default mode, group-offsets, is the one to which auto.offset.reset applies.
	if mode := o.Option("scan.startup.mode"); strings.EqualFold(mode, "group-offsets") || mode == "" && reset != "" && group != "" {
		start = (bound{kind: boundGroup, group: group, reset: reset})
		if group == "" {
			o.Fail("scan.startup.mode", "is group-offsets, which requires a consumer group: add 'properties.group.id' = '…'")
		}
	} else if mode == "" && reset == "latest" {
		start.kind = boundLatest
	}
	o.source = append(o.source, startAt(start))
	if end := o.bound("scan.bounded.", "unbounded"); end.kind != boundNone {
		o.source = append(o.source, endAt(end))
	}
	if o.Option(discovery) != "" {
		o.source = append(o.source, Discover(o.DurationOrZero(discovery)))
	}
	if o.OneOf("properties.isolation.level", "read_committed", "read_uncommitted") == "read_uncommitted" {
		o.source = append(o.source, ReadUncommitted())
	}
	o.OneOf("properties.enable.auto.commit", "false")
}

// bound returns where a scan starts or ends. It is the zero value for the other modes.
func (o *tableOptions) bound(prefix string, otherModes ...string) bound {
	mode := o.OneOf(prefix+"mode", append(otherModes, "latest-offset", "timestamp", "specific-offsets")...)
	for option, itsMode := range map[string]string{"timestamp-millis": "timestamp", "specific-offsets": "specific-offsets"} {
		if mode != itsMode {
			o.Ignore(prefix+option, fmt.Sprintf("has no effect without '%smode' = '%s'", prefix, itsMode))
		}
	}
	switch mode {
	case "latest-offset":
		return bound{kind: boundLatest}
	case "specific-offsets":
		return bound{kind: boundOffsets, offsets: o.offsets(prefix + mode), option: prefix + mode}
	case "timestamp":
		option := prefix + "timestamp-millis"
		o.Need(option)
		millis := o.Int(option, 0, math.MinInt64, math.MaxInt64)
		o.Advise(option, "it counts milliseconds since 1970")
		return bound{kind: boundTime, time: time.UnixMilli(millis)}
	}
	return bound{}
}

func (o *tableOptions) offsets(option string) map[Partition]int64 {
	all := map[Partition]int64{}
	for pair := range strings.SplitSeq(strings.ReplaceAll(o.Option(option), " ", ""), ";") {
		p := Partition{Topic: singleTopic(o.Definition)}
		offset := int64(0)
		_, err := fmt.Sscanf(pair+";", "partition:%d,offset:%d;", &p.Partition, &offset)
		if _, repeated := all[p]; repeated && err == nil {
			o.Fail(option, "lists partition %d twice; remove one of its offsets", p.Partition)
		}
		all[p] = offset
		if err != nil || p.Topic == "" || p.Partition < 0 || offset < 0 {
			o.Fail(option, "requires a single topic, and must have the form 'partition:0,offset:42;partition:1,offset:300'")
		}
	}
	return all
}

func (o *tableOptions) readSinkOptions() {
	if g := o.OneOf("sink.delivery-guarantee", "exactly-once", "at-least-once", "none"); g == "at-least-once" || g == "none" {
		o.sink = append(o.sink, AtLeastOnce())
	}
	if prefix := o.Option("sink.transactional-id-prefix"); prefix != "" {
		o.sink = append(o.sink, TransactionPrefix(prefix))
	}
	if millis := o.Int("properties.transaction.timeout.ms", 0, 1, math.MaxInt32); millis > 0 {
		o.sink = append(o.sink, TransactionTimeout(time.Duration(millis)*time.Millisecond))
	}
	if size := o.Size("properties.max.request.size", 0, 1, math.MaxInt32); size > 0 {
		o.sink = append(o.sink, MaxMessage(int(size)))
	}
	codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	if name := o.OneOf("properties.compression.type", slices.Sorted(maps.Keys(codecs))...); name != "" {
		o.sink = append(o.sink, with(kgo.ProducerBatchCompression(codecs[name])))
	}
	// These values say what the sink always does.
	o.OneOf("sink.partitioner", "default")
	o.OneOf("properties.acks", "all", "-1")
	o.OneOf("properties.enable.idempotence", "true")
}
