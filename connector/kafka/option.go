package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// Defaults.
const (
	// DefaultBuffer is the limit in bytes of a reader's fetched records, and of a writer's unacknowledged records.
	DefaultBuffer = 32 << 20
	// DefaultOutage is how long an outage may last before the task fails.
	DefaultOutage = 2 * time.Minute
	// DefaultDiscovery is the partition discovery interval of an unbounded source.
	DefaultDiscovery = time.Minute
	// DefaultMaxMessage is the maximum size in bytes of a batch, and therefore of a message, that a sink sends to a
	// topic whose limit it cannot read. Kafka's own default is slightly larger, 1,048,588.
	DefaultMaxMessage = 1_000_012
	// DefaultTransaction is the default transaction timeout.
	DefaultTransaction = 5 * time.Minute
	// DefaultPrefix is the prefix of transactional ids and of the consumer groups that store commit markers.
	DefaultPrefix = "weir-"
)

// SourceOption is an option of a source, SinkOption is an option of a sink, and Option applies to both.
type (
	SourceOption interface{ applySource(*sourceOptions) }
	SinkOption   interface{ applySink(*sinkOptions) }
	Option       interface {
		SourceOption
		SinkOption
	}
)

type clientOptions struct {
	brokers []string
	kgo     []kgo.Opt
	outage  time.Duration
	buffer  int
	err     error // of an option that can't be right
}

func (o *clientOptions) refuse(format string, args ...any) {
	if o.err == nil {
		o.err = &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("kafka: "+format, args...)}
	}
}

type sourceOptions struct {
	clientOptions
	topics      []string
	pattern     *regexp.Regexp
	start, end  bound
	discovery   time.Duration
	uncommitted bool
	lost        Lost
	group       string // whose offsets are kept up to date, "" for none
}

type sinkOptions struct {
	clientOptions
	topic       string
	atLeastOnce bool
	maxMessage  int32 // 0 for what the topic takes
	transaction time.Duration
	prefix      string
	unknown     Unknown

	testing struct {
		step func(step string) error // called between the steps of a commit
	}
}

// bound is a place in each partition.
type bound struct {
	kind    boundKind
	time    time.Time
	offsets map[Partition]int64
	group   string
	reset   string // auto.offset.reset: where a partition starts for which the group has no offset
	// option, if set, is the table option with the offsets, which must then exist when the job starts.
	option string
}

type boundKind uint8

const (
	boundNone boundKind = iota // earliest as a start, none as an end
	boundLatest
	boundTime
	boundOffsets
	boundGroup
)

func (b bound) String() string {
	switch b.kind {
	case boundLatest:
		return "latest"
	case boundTime:
		return b.time.UTC().Format(time.RFC3339Nano)
	case boundOffsets:
		return fmt.Sprintf("offsets of %d partitions", len(b.offsets))
	case boundGroup:
		return fmt.Sprintf("offsets of group %q", b.group)
	}
	return "earliest"
}

type (
	sourceOption func(*sourceOptions)
	clientOption func(*clientOptions)
	sinkOption   func(*sinkOptions)
)

func (o sourceOption) applySource(opts *sourceOptions) { o(opts) }
func (o sinkOption) applySink(opts *sinkOptions)       { o(opts) }
func (o clientOption) applySource(opts *sourceOptions) { o(&opts.clientOptions) }
func (o clientOption) applySink(opts *sinkOptions)     { o(&opts.clientOptions) }

// StartEarliest reads from the earliest available offset. This is the default.
func StartEarliest() SourceOption { return startAt(bound{}) }

// StartLatest reads only records that are written after the job starts. Partitions that are discovered later are read
// from their earliest offset.
func StartLatest() SourceOption { return startAt(bound{kind: boundLatest}) }

// StartAt reads from the first record whose timestamp is t or later.
func StartAt(t time.Time) SourceOption { return startAt(bound{kind: boundTime, time: t}) }

// StartOffsets reads the given partitions from the given offsets, and all other partitions from their earliest offset.
func StartOffsets(offsets map[Partition]int64) SourceOption {
	return startAt(bound{kind: boundOffsets, offsets: maps.Clone(offsets)})
}

// StartAfter reads the topic from the offsets that are recorded in a version of a table that was written from the
// topic, for example with iceberg.After. See hybrid.After.
func StartAfter(topic string, read table.Version) SourceOption {
	return sourceOption(func(o *sourceOptions) {
		offsets := map[Partition]int64{}
		for part, place := range read.After {
			number, err := strconv.ParseInt(part, 10, 32)
			offset, oerr := strconv.ParseInt(place, 10, 64)
			if err = errors.Join(err, oerr); err != nil {
				o.refuse("StartAfter: version %q records for the topic %s an invalid position (offset %q, partition %q): %w", read.ID, topic, place, part, err)
			}
			offsets[Partition{topic, int32(number)}] = offset
		}
		o.start = bound{kind: boundOffsets, offsets: offsets}
	})
}

// StartCommitted reads from the committed offsets of a consumer group, in order to take over from another consumer.
// Partitions for which the group has no offset are read from their earliest offset. The group's offsets are not
// changed.
func StartCommitted(group string) SourceOption {
	return startAt(bound{kind: boundGroup, group: group})
}

func startAt(b bound) SourceOption { return sourceOption(func(o *sourceOptions) { o.start = b }) }

// EndLatest bounds the source at the last record that existed when the job started. Records in or after a transaction
// that was open at that time are not read.
func EndLatest() SourceOption { return endAt(bound{kind: boundLatest}) }

// EndAt bounds the source before the first record whose timestamp is t or later. If no such record existed when the job
// started, it behaves like EndLatest.
func EndAt(t time.Time) SourceOption { return endAt(bound{kind: boundTime, time: t}) }

// EndOffsets reads only the given partitions, up to but excluding the given offsets. It waits for records that have not
// been written yet.
func EndOffsets(offsets map[Partition]int64) SourceOption {
	return endAt(bound{kind: boundOffsets, offsets: maps.Clone(offsets)})
}

func endAt(b bound) SourceOption { return sourceOption(func(o *sourceOptions) { o.end = b }) }

// Pattern reads all topics whose full name matches the regular expression, in addition to the named topics. Topics that
// are created later are read too.
func Pattern(expr string) SourceOption {
	return sourceOption(func(o *sourceOptions) {
		re, err := regexp.Compile("^(?:" + expr + ")$")
		if err != nil {
			o.refuse("Pattern(%q): %w", expr, err)
		}
		o.pattern = re
	})
}

// Discover sets the interval at which an unbounded source discovers new partitions and topics; 0 disables discovery.
// The default is one minute.
func Discover(every time.Duration) SourceOption {
	return sourceOption(func(o *sourceOptions) { o.discovery = every })
}

// ReadUncommitted also reads the records of open and aborted transactions (isolation.level=read_uncommitted).
func ReadUncommitted() SourceOption {
	return sourceOption(func(o *sourceOptions) { o.uncommitted = true })
}

// Buffer limits the bytes that a reader has fetched but not yet emitted, and the bytes that a writer has sent but the
// brokers have not acknowledged. The default is 32 MiB. A single record may be larger.
func Buffer(bytes int) Option {
	return clientOption(func(o *clientOptions) {
		if bytes < 1 {
			o.refuse("Buffer(%d): it must be positive", bytes)
		}
		o.buffer = bytes
	})
}

// Outage sets how long the brokers may be unreachable, or may accept none of a sink's records, before the task fails
// with a retryable error. The default is two minutes.
func Outage(d time.Duration) Option {
	return clientOption(func(o *clientOptions) {
		if d <= 0 {
			o.refuse("Outage(%v): it must be positive", d)
		}
		o.outage = d
	})
}

// TLS encrypts connections; a nil config uses the system's root certificates.
func TLS(config *tls.Config) Option {
	if config == nil {
		config = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	return with(kgo.DialTLSConfig(config))
}

// Dialer opens connections with dial, for example through a proxy. It cannot be combined with TLS: dial must set up TLS
// itself.
func Dialer(dial func(ctx context.Context, network, address string) (net.Conn, error)) Option {
	return with(kgo.Dialer(dial))
}

// ClientID sets the client.id that brokers use in their logs and quotas. The default is "weir".
func ClientID(id string) Option { return with(kgo.ClientID(id)) }

// SASLPlain authenticates with the SASL mechanism PLAIN; use it only over TLS.
func SASLPlain(user, password string) Option {
	return with(kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
}

// SASLScram256 authenticates with the SASL mechanism SCRAM-SHA-256.
func SASLScram256(user, password string) Option {
	return with(kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
}

// SASLScram512 authenticates with the SASL mechanism SCRAM-SHA-512.
func SASLScram512(user, password string) Option {
	return with(kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
}

// Partitioner chooses the partition, from 0 to n-1, of each message.
func Partitioner(choose func(topic string, key, value []byte, n int) int) SinkOption {
	return sinkOption(func(o *sinkOptions) {
		o.kgo = append(o.kgo, kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(func(topic string) func(*kgo.Record, int) int {
			return func(r *kgo.Record, n int) int { return choose(topic, r.Key, r.Value, n) }
		})))
	})
}

// AtLeastOnce writes records as they arrive instead of when their checkpoint completes. Latency is lower, but after a
// failure the records since the last checkpoint are written again.
func AtLeastOnce() SinkOption { return sinkOption(func(o *sinkOptions) { o.atLeastOnce = true }) }

// MaxMessage sets the maximum size of a message in bytes. The default is the topic's limit (max.message.bytes,
// 1,048,588 unless it was changed), but no more than [Buffer]. If the sink is not allowed to read the topic's
// configuration, the default is [DefaultMaxMessage].
func MaxMessage(bytes int) SinkOption {
	return sinkOption(func(o *sinkOptions) {
		if bytes < 512 || bytes > maxMaxMessage {
			o.refuse("MaxMessage(%d): it must be between 512 bytes and 64 MiB", bytes)
			return
		}
		o.maxMessage = int32(bytes)
	})
}

// maxMaxMessage is the largest message that may be written at all.
const maxMaxMessage = 64 << 20

// TransactionTimeout sets how long the brokers wait for a transaction of an exactly-once sink before they abort it. All
// records of a checkpoint are written in one transaction, so the timeout must be long enough for the largest
// checkpoint. It is also the longest time for which consumers are blocked if the job's host fails during a transaction
// and the job is not restarted. It must not exceed the brokers' transaction.max.timeout.ms (15 minutes). The default is
// 5 minutes.
func TransactionTimeout(d time.Duration) SinkOption {
	return sinkOption(func(o *sinkOptions) {
		if d < time.Second || d > 24*time.Hour {
			o.refuse("TransactionTimeout(%v): it must be between a second and a day", d)
		}
		o.transaction = d
	})
}

// TransactionPrefix sets the prefix of an exactly-once sink's transactional id and of the consumer group that stores
// its commit marker, for clusters whose ACLs require one. The job id and the operator id follow the prefix. The default
// is "weir-". The prefix must not change when a job resumes.
func TransactionPrefix(prefix string) SinkOption {
	return sinkOption(func(o *sinkOptions) { o.prefix = prefix })
}

// Unknown determines what an exactly-once sink does with the records of the checkpoint that a job resumes from, if it
// is unknown whether they were written; see [IfUnknown].
type Unknown uint8

const (
	// UnknownFails fails the job, so that an operator can decide. This is the default.
	UnknownFails Unknown = iota
	// UnknownWrites writes the records: if they were already written, they are duplicated.
	UnknownWrites
	// UnknownSkips skips the records: if they were not written, they are lost.
	UnknownSkips
)

// IfUnknown sets what happens when the commit marker of the last written checkpoint is missing. That is the case if the
// topic or the consumer group was deleted, or if the job was stopped for longer than the brokers retain offsets
// (offsets.retention.minutes, one week).
func IfUnknown(u Unknown) SinkOption {
	return sinkOption(func(o *sinkOptions) { o.unknown = u })
}

func with(opts ...kgo.Opt) Option {
	return clientOption(func(o *clientOptions) { o.kgo = append(o.kgo, opts...) })
}

// producer makes a client that writes; more options go before the user's.
func (o *sinkOptions) producer(watch *outage, more ...kgo.Opt) (*kgo.Client, error) {
	client, err := o.client(append([]kgo.Opt{
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(0), // batches form while requests are under way
		// The client refuses a record that is larger than all of its buffer.
		kgo.MaxBufferedBytes(max(o.buffer, int(o.most()))),
		kgo.MaxBufferedRecords(1 << 30), // the bytes are the bound
		kgo.WithHooks(watch),
	}, more...)...)
	if err == nil {
		watch.writes(client)
	}
	return client, err
}

func (o *clientOptions) ensureDefaults(brokers []string) {
	o.brokers = brokers
	o.outage = DefaultOutage
	o.buffer = DefaultBuffer
	if len(brokers) == 0 {
		o.refuse(`no broker is specified; give at least one address, such as "host:9092"`)
	}
	for _, b := range brokers {
		if b == "" {
			o.refuse("one of the broker addresses %q is empty", brokers)
		}
	}
}

// closeWith has the end of ctx close a client: a request to a broker that takes connections and says
// nothing heeds no context until the connection is made. The function that it returns ends that, and
// reports whether the client was closed.
func closeWith(ctx context.Context, client *kgo.Client) func() bool {
	closed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(closed)
		client.Close()
	})
	return func() bool {
		if stop() {
			return false
		}
		<-closed
		return true
	}
}

// client makes a client; more options go before the user's.
func (o *clientOptions) client(more ...kgo.Opt) (*kgo.Client, error) {
	opts := append([]kgo.Opt{kgo.SeedBrokers(o.brokers...), kgo.ClientID("weir"), kgo.MetadataMinAge(250 * time.Millisecond)}, more...)
	cl, err := kgo.NewClient(append(opts, o.kgo...)...)
	if err != nil {
		return nil, fmt.Errorf("kafka: creating a client for the brokers %q: %w", o.brokers, err)
	}
	return cl, nil
}
