package kafka_test

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// refuseAhead has brokers refuse times that are more than an hour ahead, as Kafka 4 does by itself (KIP-1030).
func refuseAhead(t *testing.T, c *kfake.Cluster) {
	c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.ProduceRequest)
		for _, topic := range req.Topics {
			for _, p := range topic.Partitions {
				var b kmsg.RecordBatch
				if err := b.ReadFrom(p.Records); err != nil {
					t.Error(err)
				}
				if time.UnixMilli(b.MaxTimestamp).After(time.Now().Add(time.Hour)) {
					return refusal(req, kerr.InvalidTimestamp), nil, true
				}
			}
		}
		return nil, nil, false
	})
}

// hideSettings has brokers keep the settings of topics to themselves, as for a user without the right DESCRIBE_CONFIGS.
func hideSettings(c *kfake.Cluster) {
	c.ControlKey(int16(kmsg.DescribeConfigs), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.DescribeConfigsRequest)
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		for _, asked := range req.Resources {
			at := kmsg.NewDescribeConfigsResponseResource()
			at.ResourceType, at.ResourceName, at.ErrorCode = asked.ResourceType, asked.ResourceName, kerr.TopicAuthorizationFailed.Code
			resp.Resources = append(resp.Resources, at)
		}
		return resp, nil, true
	})
}

// setting is a topic's.
func setting(t *testing.T, b []string, topic, name, value string) {
	t.Helper()
	_, err := kadm.NewClient(client(t, b)).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	must(t, err)
}

// publish writes one record with an event time and commits its epoch, if there is one to commit. It calls
// between before that.
func publish(t *testing.T, sink operator.Sink[string], value string, at flow.Time, between func()) error {
	t.Helper()
	staging := &sinktest.Staging{}
	w, err := sink.Writer(&operator.WriterContext{Context: t.Context(), Job: "j", Attempt: 1, Operator: "out", Log: slog.Default(), Metrics: &obs.Operator{}, Staging: staging})
	must(t, err)
	defer w.Close()
	if err := w.Write(&flow.Batch[string]{Values: []string{value}, Times: []flow.Time{at}}); err != nil {
		return err
	}
	prepared, err := w.Prepare(flow.Barrier{Epoch: 1})
	if err != nil {
		return err
	}
	between()
	k, err := sink.Committer(&operator.CommitterContext{Job: "j", Attempt: 1, Operator: "out", Log: slog.Default(), Staging: staging})
	must(t, err)
	if k == nil {
		return nil
	}
	defer k.Close()
	return k.Commit(t.Context(), 1, [][]byte{prepared})
}

// wantTimeOfWriting reads a topic's only record, whose time must be about now.
func wantTimeOfWriting(t *testing.T, b []string, topic string, opts ...kafka.SourceOption) {
	t.Helper()
	j := sourcetest.Start(t, source(b, []string{topic}, append(opts, kafka.EndLatest())...), real(), nil)
	j.ReadAll()
	if len(j.Records) != 1 {
		t.Fatalf("%d records", len(j.Records))
	}
	if d := time.Since(j.Records[0].Time.Std()).Abs(); d > time.Minute {
		t.Errorf("its time is %v from now", d)
	}
}

// TestResultsAhead: the result of a window that ends later than in an hour is written, whatever the sink and its rights.
func TestResultsAhead(t *testing.T) {
	t.Parallel()
	ahead := flow.TimeOf(time.Now().Add(2 * time.Hour))
	for name, opts := range map[string][]kafka.SinkOption{"exactly-once": nil, "at-least-once": {kafka.AtLeastOnce()}} {
		for _, hidden := range []bool{false, true} {
			c := fake(t, 1, "out")
			b := c.ListenAddrs()
			refuseAhead(t, c)
			if hidden {
				hideSettings(c)
			} else {
				setting(t, b, "out", "message.timestamp.after.max.ms", "3600000")
			}
			if err := publish(t, kafka.Sink(b, "out", kafka.ToString(), opts...), "v", ahead, func() {}); err != nil {
				t.Errorf("%s, settings hidden: %t: %v", name, hidden, err)
				continue
			}
			wantTimeOfWriting(t, b, "out")
		}
	}
}

// TestOlderThanRetention: a sink warns once if the brokers may delete its records at once.
func TestOlderThanRetention(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		age         time.Duration
		name, value string
		warnings    int
	}{
		{2 * time.Hour, "cleanup.policy", "delete", 1},
		{2 * time.Hour, "cleanup.policy", "compact,delete", 1},
		{time.Minute, "cleanup.policy", "delete", 0},
		{2 * time.Hour, "cleanup.policy", "compact", 0},
		{2 * time.Hour, "retention.ms", "-1", 0},
		{2 * time.Hour, "message.timestamp.type", "LogAppendTime", 0},
	} {
		b := fake(t, 1, "out").ListenAddrs()
		setting(t, b, "out", "retention.ms", "3600000")
		setting(t, b, "out", c.name, c.value)
		encode := func(v string) (kafka.Message, error) { return kafka.Message{Key: []byte(v)}, nil }
		for _, opts := range [][]kafka.SinkOption{nil, {kafka.AtLeastOnce()}} {
			var log strings.Builder
			w, err := kafka.Sink(b, "out", encode, opts...).Writer(&operator.WriterContext{Context: t.Context(), Job: "j", Attempt: 1, Operator: "out",
				Log: slog.New(slog.NewTextHandler(&log, nil)), Metrics: &obs.Operator{}, Staging: &sinktest.Staging{}})
			must(t, err)
			at := flow.TimeOf(time.Now().Add(-c.age))
			must(t, w.Write(&flow.Batch[string]{Values: []string{"a", "b"}, Times: []flow.Time{at, at}}))
			must(t, w.Close())
			if n := strings.Count(log.String(), "older than the topic's retention.ms"); n != c.warnings {
				t.Errorf("%+v: the log is %q", c, log.String())
			}
		}
	}
}

// TestTopicTakesLessSinceStaged: a time that the topic took when the record was staged, and refuses when the epoch
// is committed, is left out.
func TestTopicTakesLessSinceStaged(t *testing.T) {
	t.Parallel()
	ahead := flow.TimeOf(time.Now().Add(2 * time.Hour))
	for _, hidden := range []bool{false, true} {
		c := fake(t, 1, "out")
		b := c.ListenAddrs()
		setting(t, b, "out", "message.timestamp.after.max.ms", "86400000")
		must(t, publish(t, kafka.Sink(b, "out", kafka.ToString()), "v", ahead, func() {
			setting(t, b, "out", "message.timestamp.after.max.ms", "3600000")
			refuseAhead(t, c)
			if hidden {
				hideSettings(c)
			}
		}))
		wantTimeOfWriting(t, b, "out")
	}
}

// TestRefusedEpoch: where only a person can help, the job fails for good and says how; then the epoch is written.
func TestRefusedEpoch(t *testing.T) {
	t.Parallel()
	for code, want := range map[*kerr.Error]string{
		kerr.InvalidRecord:            "cleanup.policy",
		kerr.MessageTooLarge:          "max.message.bytes",
		kerr.TopicAuthorizationFailed: "WRITE",
	} {
		c := fake(t, 1, "out")
		b := c.ListenAddrs()
		var refuses atomic.Bool
		c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if !refuses.Load() {
				return nil, nil, false
			}
			return refusal(r.(*kmsg.ProduceRequest), code), nil, true
		})
		sink := kafka.Sink(b, "out", kafka.ToString())
		j := newJob("job")
		must(t, j.Start(t.Context(), sink))
		must(t, j.Write("v"))
		refuses.Store(true)
		_, err := j.End(t.Context())
		if err == nil || flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), `topic "out"`) {
			t.Errorf("%s: %v", code.Message, err)
		}
		refuses.Store(false)
		must(t, j.Start(t.Context(), sink))
		j.Stop()
		wantRecords(t, b, "out", []string{"v"})
	}
}

// TestSizesThatTopicsTake: a sink writes what the topic takes, and no batch that it would refuse.
func TestSizesThatTopicsTake(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "usual", "small")
	b := c.ListenAddrs()
	setting(t, b, "small", "max.message.bytes", "50000")
	var largest atomic.Int64
	c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		for _, topic := range r.(*kmsg.ProduceRequest).Topics {
			for _, p := range topic.Partitions {
				largest.Store(max(largest.Load(), int64(len(p.Records))))
			}
		}
		return nil, nil, false
	})
	random := func(n int) string { // so that it can't be compressed
		s := make([]byte, n)
		for i := range s {
			s[i] = byte(rand.Uint32())
		}
		return string(s)
	}
	for _, opts := range [][]kafka.SinkOption{nil, {kafka.AtLeastOnce()}} {
		// Kafka's own limit is 1,048,588 bytes.
		must(t, publish(t, kafka.Sink(b, "usual", kafka.ToString(), opts...), random(1_048_000), 0, func() {}))
		largest.Store(0)
		j := newJob("small")
		must(t, j.Start(t.Context(), kafka.Sink(b, "small", kafka.ToString(), opts...)))
		var many []string
		for range 300 {
			many = append(many, random(1000))
		}
		must(t, j.Write(many...))
		_, err := j.End(t.Context())
		must(t, err)
		j.Stop()
		if n := largest.Load(); n > 50_000 {
			t.Errorf("a batch has %d bytes", n)
		}
	}
}

// TestRights: the rights that docs/guide/kafka.md names are enough, and where one is missing a job fails before it has
// an epoch that can't be committed.
func TestRights(t *testing.T) {
	t.Parallel()
	literal, prefixed := kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed
	rights := []kfake.ACL{
		{Resource: kmsg.ACLResourceTypeTopic, Name: "out", Pattern: literal, Operation: kmsg.ACLOperationWrite, Allow: true},
		{Resource: kmsg.ACLResourceTypeTopic, Name: "out", Pattern: literal, Operation: kmsg.ACLOperationRead, Allow: true},
		{Resource: kmsg.ACLResourceTypeTransactionalId, Name: "weir-", Pattern: prefixed, Operation: kmsg.ACLOperationWrite, Allow: true},
		{Resource: kmsg.ACLResourceTypeGroup, Name: "weir-", Pattern: prefixed, Operation: kmsg.ACLOperationRead, Allow: true},
		{Resource: kmsg.ACLResourceTypeTopic, Name: "out", Pattern: literal, Operation: kmsg.ACLOperationDescribeConfigs, Allow: true},
	}
	for i, missing := range rights {
		needed := i < len(rights)-1
		c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "out"), kfake.EnableSASL(), kfake.EnableACLs(),
			kfake.User("PLAIN", "weir", "secret", slices.Delete(slices.Clone(rights), i, i+1)...))
		must(t, err)
		t.Cleanup(c.Close)
		j, in := newJob("job"), false
		err = j.Start(t.Context(), kafka.Sink(c.ListenAddrs(), "out", kafka.ToString(), kafka.SASLPlain("weir", "secret")))
		if err == nil {
			err = j.Write("v")
		}
		if err == nil {
			in, err = j.End(t.Context())
		}
		j.Stop()
		switch {
		case !needed && err != nil:
			t.Error(err)
		case needed && (err == nil || in || flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), strings.ToUpper(missing.Operation.String()))):
			t.Errorf("without %s on %s: %v, with an epoch: %t", missing.Operation, missing.Name, err, in)
		}
	}
}
