package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/internal/replica/topicformat"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Replica is a Kafka cluster as the target of a replication; see package replicate. Each table has a topic, with a message for
// each new row and a tombstone for each deleted key. The messages of a checkpoint are written in one transaction. options are
// those of SQL, such as brokers and format.
func Replica(options map[string]string) connector.DatabaseTarget {
	return replica.FromOptions(options, writeDatabase)
}

func writeDatabase(d *connector.Definition) (connector.DatabaseTarget, error) {
	o := &tableOptions{OptionReader: d.Reader()}
	o.readClientOptions()
	o.readSinkOptions()
	partitions := int(o.Int("partitions", 0, 1, math.MaxInt32))
	replicas := int(o.Int("replication-factor", 0, 1, math.MaxInt32))
	if o.Err() != nil {
		return nil, o.Err()
	}
	s := Sink(o.brokers, "", func(m Message) (Message, error) { return m, nil }, o.sink...).(*sink[Message])
	if s.err != nil {
		return nil, s.err
	}
	t := replica.NewTopicTarget(topicformat.Of(d).Encoder, topicReader{&s.sinkOptions}, func(task *operator.WriterContext) (replica.Topics, error) {
		w, err := s.Writer(task)
		return &topicWriter{Writer: w, sink: s, task: task, partitions: partitions, replicas: replicas}, err
	})
	t.Info = s.Info()
	t.Committer = func(_ *replica.Job, job *operator.CommitterContext) (operator.Committer, error) {
		if s.atLeastOnce {
			return nil, nil
		}
		c := newCommitter(&s.sinkOptions, job)
		return struct { // It must not count its records, because definitions are records that become no messages.
			operator.Committer
			operator.Recoverer
		}{c, c}, nil
	}
	return t, nil
}

// topicWriter implements [replica.Topics].
type topicWriter struct {
	operator.Writer[Message]
	sink *sink[Message]
	task *operator.WriterContext
	// partitions and replicas are those of new topics, or 0 for the brokers' defaults.
	partitions, replicas int
	batch                flow.Batch[Message]
}

func (w *topicWriter) Create(name string, keyed bool) error {
	w.Writer.(interface{ forget(topic string) }).forget(name)
	client, err := w.sink.client()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(w.task.Context, 2*w.sink.contact())
	defer cancel()
	admin := kadm.NewClient(client)
	// A user who may only write to the topics of an administrator would be denied the attempt to create one.
	if topics, err := admin.ListTopics(ctx, name); err == nil && !absent(topics, name) {
		return nil
	}
	configs := map[string]*string{}
	if keyed {
		configs["cleanup.policy"] = new("compact")
	}
	const brokerDefault = -1
	partitions := cmp.Or(w.partitions, brokerDefault)
	replicas := cmp.Or(min(w.replicas, math.MaxInt16), brokerDefault)
	_, err = admin.CreateTopic(ctx, int32(partitions), int16(replicas), configs, name)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return w.sink.failure(fmt.Sprintf("creating topic %q", name), err)
	}
	return nil
}

func (w *topicWriter) Write(name, writer string, messages []connector.Message) error {
	var headers []Header
	if writer != "" {
		headers = []Header{{Key: replica.WriterHeader, Value: []byte(writer)}}
	}
	w.batch.Reset()
	for _, m := range messages {
		w.batch.Values = append(w.batch.Values, Message{Topic: name, Key: m.Key, Value: m.Value, Headers: headers})
	}
	return w.Writer.Write(&w.batch)
}

func (w *topicWriter) Empty() ([]byte, error) {
	if w.sink.atLeastOnce {
		return nil, nil
	}
	return msgpack.Marshal(&staged{})
}

func (w *admitter[T]) forget(topic string) {
	w.last = ""
	w.topics.mu.Lock()
	defer w.topics.mu.Unlock()
	delete(w.topics.mu.known, topic)
}

// topicReader implements [replica.TopicReader].
type topicReader struct{ *sinkOptions }

// with calls do with a new client.
func (r topicReader) with(name string, do func(*kgo.Client) error, opts ...kgo.Opt) error {
	client, err := r.client(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := do(client); err != nil {
		return r.failure(fmt.Sprintf("reading topic %q", name), err)
	}
	return nil
}

func (r topicReader) Ranges(ctx context.Context, name string) (ranges []replica.Range, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*r.contact())
	defer cancel()
	err := r.with(name, func(client *kgo.Client) error {
		admin := kadm.NewClient(client)
		if topics, err := admin.ListTopics(ctx, name); err != nil || absent(topics, name) {
			return err
		}
		starts, err := admin.ListStartOffsets(ctx, name)
		if err != nil {
			return err
		}
		ends, err := admin.ListEndOffsets(ctx, name)
		for p := range int32(len(ends[name])) {
			ranges = append(ranges, replica.Range{Partition: p, Start: starts[name][p].Offset, End: ends[name][p].Offset})
		}
		return cmp.Or(err, starts.Error(), ends.Error())
	})
	return ranges, err
}

// Read keeps the transaction markers, because one of them is usually the last record of a range.
func (r topicReader) Read(ctx context.Context, name string, of replica.Range, visit func(key, value, writer []byte) error) error {
	return r.with(name, func(client *kgo.Client) (err error) {
		for next := of.Start; next < of.End && err == nil; {
			limited, cancel := context.WithTimeout(ctx, time.Minute)
			fetches := client.PollFetches(limited)
			cancel()
			err = fetches.Err()
			fetches.EachRecord(func(record *kgo.Record) {
				next = record.Offset + 1
				if err == nil && record.Offset < of.End && !record.Attrs.IsControl() {
					var writer []byte
					if len(record.Headers) > 0 && record.Headers[0].Key == replica.WriterHeader {
						writer = record.Headers[0].Value
					}
					err = visit(record.Key, record.Value, writer)
				}
			})
		}
		return err
	}, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{name: {of.Partition: kgo.NewOffset().At(of.Start)}}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.DisableFetchSessions())
}

func (r topicReader) Limit(ctx context.Context, name string) int {
	ctx, cancel := context.WithTimeout(ctx, 2*r.contact())
	defer cancel()
	var wants takes
	err := r.with(name, func(client *kgo.Client) (err error) {
		wants, err = r.settings(ctx, kadm.NewClient(client), name, slog.New(slog.DiscardHandler))
		return err
	})
	if err != nil {
		wants = r.assumed()
	}
	return int(int64(wants.limit) - batchBytes(&Message{}))
}
