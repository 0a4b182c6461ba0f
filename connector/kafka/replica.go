package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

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
	t := replica.NewTopicTarget(topicformat.Of(d).Encoder, func(task *operator.WriterContext) (replica.Topics, error) {
		w, err := s.Writer(task)
		return &topicWriter{Writer: w, sink: s, task: task, partitions: partitions, replicas: replicas}, err
	})
	t.Info = s.Info()
	t.Committer = func(_ *replica.Job, job *operator.CommitterContext) (operator.Committer, error) {
		if s.atLeastOnce {
			return nil, nil
		}
		return replica.WithoutAudit(newCommitter(&s.sinkOptions, job)), nil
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

func (w *topicWriter) Write(name string, messages []connector.Message) error {
	w.batch.Reset()
	for _, m := range messages {
		w.batch.Values = append(w.batch.Values, Message{Topic: name, Key: m.Key, Value: m.Value})
	}
	return w.Writer.Write(&w.batch)
}
