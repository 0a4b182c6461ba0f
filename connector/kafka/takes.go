package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/operator"
)

// takes is what a topic takes. Brokers refuse the rest, and of an exactly-once sink they see
// records only when their epoch is committed: so sinks look at them before.
type takes struct {
	limit int32 // the largest batch, in bytes
	keyed bool  // no message without a key, since it is compacted
	// before and after are how far from now a time may be, in milliseconds.
	before, after int64
	// retention is the age of a timestamp, in milliseconds, at which the brokers may delete its record.
	retention int64
	unread    bool // the topic's settings may not be read: these are assumed
}

// defaultAfter is Kafka's own message.timestamp.after.max.ms, an hour since Kafka 4 (KIP-1030).
const defaultAfter = int64(time.Hour / time.Millisecond)

// clocks is how much the clocks of brokers may differ from this one's, in milliseconds.
const clocks = int64(time.Minute / time.Millisecond)

// assumed is what a topic takes whose settings may not be read: Kafka's defaults.
func (o *sinkOptions) assumed() takes {
	return takes{limit: o.largest(DefaultMaxMessage), before: math.MaxInt64, after: defaultAfter, retention: math.MaxInt64, unread: true}
}

// takesOf reads a topic's settings; what is not there allows all.
func (o *sinkOptions) takesOf(settings map[string]string) takes {
	number := func(name string) int64 {
		if n, err := strconv.ParseInt(settings[name], 10, 64); err == nil && n >= 0 {
			return n
		}
		return math.MaxInt64
	}
	t := takes{keyed: strings.Contains(settings["cleanup.policy"], "compact"), before: math.MaxInt64, after: math.MaxInt64,
		retention: math.MaxInt64, limit: o.largest(DefaultMaxMessage)}
	if n := number("max.message.bytes"); n > 0 && n < math.MaxInt64 {
		t.limit = o.largest(n)
	}
	if settings["message.timestamp.type"] != "LogAppendTime" {
		both := number("message.timestamp.difference.max.ms") // before Kafka 4 (KIP-937)
		t.before = min(both, number("message.timestamp.before.max.ms"))
		t.after = min(both, number("message.timestamp.after.max.ms"))
		if policy := settings["cleanup.policy"]; policy == "" || strings.Contains(policy, "delete") {
			t.retention = number("retention.ms")
		}
	}
	return t
}

// largest is the largest batch for a topic with this max.message.bytes.
func (o *sinkOptions) largest(topic int64) int32 { return int32(min(topic, int64(o.most()))) }

// most is the largest batch for any topic: the client refuses a record that is larger than all of its buffer.
func (o *sinkOptions) most() int32 {
	if o.maxMessage > 0 {
		return o.maxMessage
	}
	return int32(min(max(o.buffer, DefaultMaxMessage), maxMaxMessage))
}

// time reports whether a topic takes a time; both are in milliseconds since 1970.
func (t takes) time(milli, now int64) bool { return now-milli <= t.before && milli-now <= t.after }

// surely is time for brokers whose clocks differ from this one's.
func (t takes) surely(milli, now int64) bool {
	return now-milli <= t.before-min(clocks, t.before/2) && milli-now <= t.after-min(clocks, t.after/2)
}

// stamp is the timestamp that a message gets, in milliseconds; timed is false where it gets the time of writing.
func (t takes) stamp(m *Message, event flow.Time, now int64) (milli int64, timed bool, err error) {
	milli, timed = messageTime(m, event)
	switch {
	case !timed:
	case m.Time == 0:
		timed = t.surely(milli, now)
	case !t.unread && !t.time(milli, now):
		return 0, false, fmt.Errorf("kafka: writing to topic %q: the topic rejects the timestamp %s, which is too far from the current time; see its message.timestamp.after.max.ms and message.timestamp.before.max.ms: %w",
			m.Topic, time.UnixMilli(milli).UTC().Format(time.RFC3339), &flow.Failure{Domain: flow.DomainUser, Cause: kerr.InvalidTimestamp})
	}
	return milli, timed, nil
}

// stamp returns the timestamp of a message, and warns once if the brokers may delete the record as soon as it is written.
func (t *topics) stamp(wants takes, m *Message, event flow.Time, now int64) (milli int64, timed bool, err error) {
	milli, timed, err = wants.stamp(m, event, now)
	if timed && now-milli > wants.retention && !t.warnedOfRetention {
		t.warnedOfRetention = true
		t.task.Log.Warn("kafka: records have timestamps that are older than the topic's retention.ms, so the brokers may delete them before they are read; "+
			"raise the topic's retention.ms, or set its message.timestamp.type to LogAppendTime",
			"topic", m.Topic, "timestamp", time.UnixMilli(milli).UTC(), "retention.ms", wants.retention)
	}
	return milli, timed, err
}

// key refuses a message without a key where the topic does.
func (t takes) key(m *Message) error {
	if !t.keyed || m.Key != nil {
		return nil
	}
	return fmt.Errorf("kafka: writing to topic %q: the topic is compacted and rejects records without a key; give the messages a key: %w",
		m.Topic, &flow.Failure{Domain: flow.DomainUser, Cause: kerr.InvalidRecord})
}

// refusal says why brokers may have refused a record, and what to do; it is "" for errors that say so themselves.
func refusal(err error) string {
	switch {
	case errors.Is(err, kerr.MessageTooLarge):
		return ": the record is too large for the topic; raise its max.message.bytes, or write smaller records"
	case errors.Is(err, kerr.InvalidTimestamp):
		return ": the topic rejects a record's timestamp; raise its message.timestamp.after.max.ms or message.timestamp.before.max.ms, or check this host's clock"
	case errors.Is(err, kerr.InvalidRecord):
		return ": the topic rejects a record, as compacted topics do if it has no key; give the messages a key, or remove compact from its cleanup.policy"
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return ": grant the job's user WRITE on the topic"
	}
	return ""
}

// topics finds out what the topics of a writer take, once for each.
type topics struct {
	*sinkOptions
	task *operator.WriterContext
	// warnedOfRetention belongs to the task's goroutine.
	warnedOfRetention bool
	mu                struct {
		sync.Mutex
		known map[string]takes
	}
}

// maxTopics bounds what is remembered of topics.
const maxTopics = 10_000

// limit is the largest batch for a topic. Clients ask for it, on their goroutines.
func (t *topics) limit(topic string) int32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if wants, ok := t.mu.known[topic]; ok {
		return wants.limit
	}
	return t.largest(DefaultMaxMessage)
}

// takes is what a topic takes. It waits out an outage.
func (t *topics) takes(topic string) (takes, error) {
	t.mu.Lock()
	wants, ok := t.mu.known[topic]
	t.mu.Unlock()
	if ok {
		return wants, nil
	}
	for began := time.Now(); ; {
		wants, err := t.look(topic)
		if err == nil {
			t.know(topic, wants)
			return wants, nil
		}
		if t.task.Context.Err() != nil || !passing(err) || time.Since(began) >= t.clientOptions.outage {
			return takes{}, err
		}
		_ = retry.Sleep(t.task.Context, checkEvery) // The next request fails if the context has ended.
	}
}

func (t *topics) know(topic string, wants takes) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.known == nil || len(t.mu.known) >= maxTopics {
		t.mu.known = map[string]takes{}
	}
	t.mu.known[topic] = wants
}

// look asks the brokers for a topic and what it takes.
func (t *topics) look(topic string) (takes, error) {
	client, err := t.client()
	if err != nil {
		return takes{}, err
	}
	// An answer is waited for, and then a topic that the brokers do not know yet. After a late
	// answer there may be too little time to say that there is none: another try tells.
	ctx, cancel := context.WithTimeoutCause(t.task.Context, 2*t.contact(),
		t.failure(fmt.Sprintf("looking up topic %q", topic), kerr.UnknownTopicOrPartition))
	defer cancel()
	done := closeWith(ctx, client)
	defer func() {
		if !done() {
			client.Close()
		}
	}()
	adm := kadm.NewClient(client)
	if _, err := t.topicID(ctx, adm, topic); err != nil {
		return takes{}, err
	}
	if err := t.mayWrite(ctx, client, topic); err != nil {
		return takes{}, err
	}
	return t.settings(ctx, adm, topic, t.task.Log)
}

// topicID asks for a topic's id; it is an error if there is no such topic for a while.
func (o *clientOptions) topicID(ctx context.Context, adm *kadm.Client, topic string) (kadm.TopicID, error) {
	var since time.Time // it is unknown
	for {
		topics, err := adm.ListTopicsWithInternal(ctx, topic)
		t := topics[topic]
		switch {
		case err != nil && ctx.Err() != nil && !since.IsZero(): // there were answers
			return kadm.TopicID{}, context.Cause(ctx)
		case err == nil && absent(topics, topic):
			if since.IsZero() {
				since = time.Now()
			}
			if time.Since(since) >= o.contact() {
				return kadm.TopicID{}, fmt.Errorf("kafka: topic %q does not exist on the brokers %q; create it first, or correct the name: %w",
					topic, o.brokers, &flow.Failure{Domain: flow.DomainUser, Cause: kerr.UnknownTopicOrPartition})
			}
		case err != nil || t.Err != nil:
			return kadm.TopicID{}, o.failure(fmt.Sprintf("looking up topic %q", topic), cmp.Or(err, t.Err))
		default:
			return t.ID, nil
		}
		if err := retry.Sleep(ctx, checkEvery); err != nil {
			return kadm.TopicID{}, err
		}
	}
}

// mayWrite refuses a topic without the right to write to it: of an exactly-once sink the brokers
// would refuse the first epoch when it is committed.
func (o *sinkOptions) mayWrite(ctx context.Context, client *kgo.Client, topic string) error {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = true // KIP-430: a bit for each right
	asked := kmsg.NewMetadataRequestTopic()
	asked.Topic = kmsg.StringPtr(topic)
	req.Topics = append(req.Topics, asked)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return o.failure(fmt.Sprintf("checking the permissions on topic %q", topic), err)
	}
	for _, t := range resp.Topics {
		// Older brokers say nothing, which is the lowest number, or 0.
		if rights := t.AuthorizedOperations; rights > 0 && rights&(1<<kmsg.ACLOperationWrite) == 0 {
			return fmt.Errorf("kafka: writing to topic %q: the brokers %q denied access; grant the job's user WRITE on the topic: %w",
				topic, o.brokers, &flow.Failure{Domain: flow.DomainUser, Cause: kerr.TopicAuthorizationFailed})
		}
	}
	return nil
}

// settings asks what a topic takes. Where that may not be read, or the brokers know no such
// request, it is Kafka's defaults; no answer is an error.
func (o *sinkOptions) settings(ctx context.Context, adm *kadm.Client, topic string, log *slog.Logger) (takes, error) {
	configs, err := adm.DescribeTopicConfigs(ctx, topic)
	settings := map[string]string{}
	for _, c := range configs {
		err = errors.Join(err, c.Err)
		for _, kv := range c.Configs {
			settings[kv.Key] = kv.MaybeValue()
		}
	}
	switch {
	case err == nil:
		return o.takesOf(settings), nil
	case ctx.Err() != nil || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err):
		return takes{}, o.failure(fmt.Sprintf("reading the configuration of topic %q", topic), err)
	}
	log.Warn("kafka: not authorised to read a topic's configuration, so Kafka's defaults are assumed: records with a timestamp more than an hour in the future get the time of writing; grant the job's user DESCRIBE_CONFIGS on the topic",
		"topic", topic, "err", err)
	return o.assumed(), nil
}
