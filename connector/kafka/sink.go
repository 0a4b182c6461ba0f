package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Sink writes to a topic. If topic is "", each message must name its own topic.
//
// The sink is exactly-once. Records are staged in the job's checkpoint storage and written when their checkpoint
// completes, in one short transaction. The transaction also stores a commit marker: the checkpoint number, as an offset
// of a consumer group that is named after the job and the sink. A commit that is repeated after a failure finds the
// marker and writes nothing. Consumers with isolation.level=read_committed see each record once, at most one checkpoint
// interval after the job produced it. A transaction blocks them only for as long as it takes to write the records of
// one checkpoint.
//
// A second run over the same input writes all records again, after those of the first run, because the sink never
// deletes records. If a job with persistent state is restarted from scratch (--fresh), the run summary reports this.
// Give such a run its own topic, or use a compacted topic, in which the last record of each key counts.
//
// With [AtLeastOnce], records are written as they arrive. All in-sync replicas have acknowledged them before their
// checkpoint is taken, and after a failure the records since the last checkpoint are written again.
func Sink[T any](brokers []string, topic string, encode Encoder[T], opts ...SinkOption) operator.Sink[T] {
	s := &sink[T]{encode: encode}
	s.ensureDefaults(brokers)
	s.topic = topic
	s.transaction = DefaultTransaction
	s.prefix = DefaultPrefix
	for _, o := range opts {
		o.applySink(&s.sinkOptions)
	}
	if encode == nil {
		s.refuse("the encoder is nil; use kafka.ToJSON, kafka.ToString, or your own function")
	}
	return s
}

type sink[T any] struct {
	sinkOptions
	encode Encoder[T]
}

// Validate says what is wrong with the options, before the job runs.
func (s *sink[T]) Validate() error { return s.err }

func (s *sink[T]) Info() operator.SinkInfo {
	attrs := []graph.Attr{{Key: "brokers", Value: strings.Join(s.brokers, ",")}}
	if s.topic != "" {
		attrs = append(attrs, graph.Attr{Key: "topic", Value: s.topic})
	}
	guarantee := graph.ExactlyOnce
	if s.atLeastOnce {
		guarantee = graph.AtLeastOnce
	}
	return operator.SinkInfo{Kind: "kafka", Attrs: attrs, Guarantee: guarantee}
}

// Committer makes the job's side; there is none with AtLeastOnce.
func (s *sink[T]) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	switch {
	case s.err != nil:
		return nil, s.err
	case s.atLeastOnce:
		return nil, nil
	}
	return newCommitter(&s.sinkOptions, ctx), nil
}

func (s *sink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	switch {
	case s.err != nil:
		return nil, s.err
	case s.atLeastOnce:
		return newDirectWriter(s, ctx)
	case ctx.Staging == nil:
		return nil, errors.New("kafka: this run has no storage in which to stage records until their checkpoint completes; use kafka.AtLeastOnce to write them immediately")
	}
	return newStageWriter(s, ctx), nil
}

// admitter is the part of a writer that encodes values, and checks the messages against the settings of their topics.
type admitter[T any] struct {
	*sink[T]
	task   *operator.WriterContext
	topics topics
	last   string // the topic of the last message
	wants  takes  // what it takes
	count  int64  // messages written, for errors
}

func (s *sink[T]) admitter(task *operator.WriterContext) *admitter[T] {
	return &admitter[T]{sink: s, task: task, topics: topics{sinkOptions: &s.sinkOptions, task: task}}
}

// admit passes the messages of a batch to write, with their timestamps.
func (w *admitter[T]) admit(b *flow.Batch[T], write func(m Message, milli int64, timed bool) error) error {
	var bytes int64
	now := time.Now().UnixMilli()
	for i := range b.Values {
		m, err := w.encodeOne(b.Values[i], &w.count)
		if err != nil {
			if err := w.task.Refuse(i, b.Values[i], b.Time(i), err); err != nil {
				return err
			}
			continue
		}
		if m.Topic != w.last {
			if w.wants, err = w.topics.takes(m.Topic); err != nil {
				return err
			}
			w.last = m.Topic
		}
		if err := w.wants.key(&m); err != nil {
			return err
		}
		milli, timed, err := w.topics.stamp(w.wants, &m, b.Time(i), now)
		if err == nil {
			err = write(m, milli, timed)
		}
		if err != nil {
			return err
		}
		bytes += int64(len(m.Key) + len(m.Value))
	}
	w.task.Metrics.Bytes.Add(bytes)
	return nil
}

// encodeOne makes a message of a value. count is the number of those before it.
func (s *sink[T]) encodeOne(v T, count *int64) (Message, error) {
	m, err := s.encode(v)
	*count++
	if err != nil {
		return m, fmt.Errorf("kafka: %w", flow.During(fmt.Sprintf("encoding record %d of this subtask", *count),
			&flow.Failure{Domain: flow.DomainUser, Cause: err}))
	}
	if m.Topic == "" {
		if m.Topic = s.topic; m.Topic == "" {
			return m, fmt.Errorf("kafka: %w", flow.During(fmt.Sprintf("record %d of this subtask", *count), &flow.Failure{Domain: flow.DomainUser,
				Message: "neither the sink nor the message names a topic: set Message.Topic in the encoder, or give the sink a topic"}))
		}
	}
	return m, nil
}

// messageTime is a message's timestamp in milliseconds; there may be none.
func messageTime(m *Message, event flow.Time) (milli int64, ok bool) {
	t := m.Time
	if t == 0 {
		t = event
	}
	if t < 0 || t == flow.MaxTime { // Kafka's times begin with 1970
		return 0, false
	}
	return int64(t.FloorTo(1000, 0)) / 1000, true
}

func newDirectWriter[T any](s *sink[T], ctx *operator.WriterContext) (operator.Writer[T], error) {
	w := &writer[T]{admitter: s.admitter(ctx)}
	w.ctx, w.cancel = context.WithCancelCause(ctx.Context)
	w.outage = &outage{limit: s.clientOptions.outage, brokers: s.brokers, log: ctx.Log, metrics: ctx.Metrics}
	// Calls to the client block during an outage: they are ended through ctx.
	w.outage.over = func() { w.cancel(w.outage.failure()) }
	var err error
	if w.client, err = s.producer(w.outage, kgo.ProducerBatchMaxBytesFn(w.topics.limit)); err != nil {
		w.cancel(nil)
		return nil, err
	}
	w.promise = w.acknowledged
	return w, nil
}

// writer is the task's side of an at-least-once sink: it hands messages to a
// producing client of its own.
type writer[T any] struct {
	*admitter[T]
	ctx     context.Context
	cancel  context.CancelCauseFunc
	client  *kgo.Client
	outage  *outage
	promise func(*kgo.Record, error)
	failed  atomic.Pointer[error] // the first error of a record
}

func (w *writer[T]) Write(b *flow.Batch[T]) error {
	records := make([]kgo.Record, b.Len()) // they are the client's until acknowledged
	err := w.admit(b, func(m Message, milli int64, timed bool) error {
		r := &records[0]
		records = records[1:]
		*r = kgo.Record{Topic: m.Topic, Key: m.Key, Value: m.Value, Headers: m.Headers}
		if timed {
			r.Timestamp = time.UnixMilli(milli)
		}
		w.client.Produce(w.ctx, r, w.promise)
		return nil
	})
	return cmp.Or(w.outage.failure(), err, w.failure())
}

// acknowledged is called by the client, for each record.
func (w *writer[T]) acknowledged(r *kgo.Record, err error) {
	if err == nil || w.failed.Load() != nil {
		return
	}
	n := batchBytes(&Message{Key: r.Key, Value: r.Value, Headers: r.Headers})
	limit := w.topics.limit(r.Topic)
	if errors.Is(err, kerr.MessageTooLarge) && n > int64(limit) {
		err = tooLarge(r.Topic, n, limit)
	} else {
		f := &flow.Failure{Domain: flow.DomainExternal, Cause: err, Retryable: isRetryable(err)}
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			f.Domain = flow.DomainUser
			f.Retryable = false
		}
		err = fmt.Errorf("kafka: writing to topic %q of the brokers %q%s: %w", r.Topic, w.brokers, refusal(err), f)
	}
	w.failed.CompareAndSwap(nil, &err)
}

// failure is the first error, if there was one. That of an outage goes before
// those of the records which it ended.
func (w *writer[T]) failure() error {
	if err := w.outage.failure(); err != nil {
		return err
	}
	if err := w.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Idle has nothing to do: records are under way already.
func (*writer[T]) Idle() error { return nil }

// Prepare waits until all that was written is acknowledged.
func (w *writer[T]) Prepare(b flow.Barrier) ([]byte, error) {
	err := w.client.Flush(w.ctx)
	if failure := w.failure(); failure != nil {
		return nil, failure
	}
	if err != nil {
		return nil, fmt.Errorf("kafka: flushing the records of %s: %w", b, err)
	}
	return nil, nil
}

func (*writer[T]) Tick(flow.Time) error { return nil }

// Close drops what is not acknowledged: it is of an epoch that did not end.
func (w *writer[T]) Close() error {
	w.cancel(context.Canceled)
	w.outage.close()
	w.client.Close()
	return nil
}
