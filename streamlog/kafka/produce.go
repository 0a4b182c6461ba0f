package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// minProduceTimeout protects clients that send a tiny timeout. Kafka applies it only to replication.
const minProduceTimeout = 10 * time.Second

// produced is a produce request whose batches are queued.
type produced struct {
	request
	resp *kmsg.ProduceResponse
	// commit is that of the last batch. Commits complete in order.
	commit   *streamlog.Commit
	deadline time.Time
}

func (r *request) produce(req *kmsg.ProduceRequest) kmsg.Response {
	timeout := max(time.Duration(req.TimeoutMillis)*time.Millisecond, minProduceTimeout)
	p := &produced{resp: kmsg.NewPtrProduceResponse(), deadline: time.Now().Add(timeout)}
	var failure, denied error
	by := streamlog.TxnProducer{Version2: req.Version >= 12}
	bytes := 0
	if req.TransactionID != nil {
		by.Name, denied = *req.TransactionID, r.authorise(Transact, *req.TransactionID)
	}
	for _, t := range req.Topics {
		topicErr := cmp.Or(denied, r.authorise(Produce, t.Topic))
		if req.Acks < -1 || req.Acks > 1 {
			topicErr = kerr.InvalidRequiredAcks
		}
		topic := kmsg.ProduceResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.ProduceResponseTopicPartition, len(t.Partitions))}
		for i, in := range t.Partitions {
			var a streamlog.Appended
			name := streamlog.Partition{Stream: t.Topic, Index: in.Partition}
			err := topicErr
			bytes += len(in.Records)
			if err == nil {
				a, err = r.appendBatch(by, name, in.Records)
			}
			out := &topic.Partitions[i]
			out.Default()
			out.Partition = in.Partition
			if err != nil {
				out.BaseOffset = -1
				out.ErrorCode = code(err)
				out.ErrorMessage = message(err)
				failure = err
				if bad, ok := errors.AsType[*batch.RecordError](err); ok {
					out.ErrorRecords = []kmsg.ProduceResponseTopicPartitionErrorRecord{{RelativeOffset: bad.Index, ErrorMessage: message(bad.Reason)}}
				}
				r.warn("rejecting records of a Kafka client", "client", r.socket.RemoteAddr(), "to", name, "err", err)
				continue
			}
			out.BaseOffset = a.Offset
			out.LogAppendTime = a.AppendTime
			out.LogStartOffset = a.Start
			p.commit = a.Commit
		}
		p.resp.Topics = append(p.resp.Topics, topic)
	}
	req.Topics = nil // they refer to the frame
	r.releaseFrame()
	r.confirmRejection(failure)
	p.resp.ThrottleMillis = r.throttle(producerRate, bytes)
	if req.Acks != 0 {
		p.request = *r
		r.memory = reservation{}
		r.acknowledgeLater(p)
	} else if failure != nil {
		r.close(fmt.Errorf("a write with acks=0 failed: %w", failure)) // as in Kafka, this is all that the client learns
	}
	return nil
}

// rejection is a batch that has failed with a retriable error.
type rejection struct {
	batch.Producer
	kind *kerr.Error
}

// appendBatch keeps an idempotent producer's batches in order after one was rejected for a temporary reason. The log does
// that by itself only for a producer that it knows: otherwise it would accept the second batch as the first.
//
// The later batches get the error of the first, and not OUT_OF_ORDER_SEQUENCE_NUMBER. That error makes librdkafka raise
// its epoch and renumber the batches of all partitions, which duplicates those that were stored after a timeout.
func (r *request) appendBatch(by streamlog.TxnProducer, to streamlog.Partition, data []byte) (streamlog.Appended, error) {
	if first, ok := r.rejected[to]; ok {
		if p := batch.ProducerOf(data); p.ID == first.ID && p.Epoch == first.Epoch && p.Sequence > first.Sequence {
			return streamlog.Appended{}, errorf(first.kind, "the batch with sequence number %d must be retried first", first.Sequence)
		}
		delete(r.rejected, to)
	}
	a, err := r.log.AppendInTxn(r.ctx, by, to, data)
	if p := batch.ProducerOf(data); err != nil && p.ID >= 0 && kindOf(err).Retriable && streamlog.ValidateName(to.Stream) == nil {
		if r.rejected == nil {
			r.rejected = map[streamlog.Partition]rejection{}
		}
		r.rejected[to] = (rejection{p, kindOf(err)})
		if len(r.rejected) > maxRejected {
			r.close(errors.New("writes to too many partitions were rejected"))
		}
	}
	return a, err
}

// maxRejected bounds a connection's memory of rejected batches. On a new connection the producer retries in order.
const maxRejected = 4096

// acknowledgeLater starts the connection's second goroutine on demand, because most connections never produce.
func (c *connection) acknowledgeLater(p *produced) {
	if c.queue == nil {
		c.queue = make(chan *produced, maxInFlight)
		c.responder.Go(func() {
			for p := range c.queue {
				p.acknowledge()
				c.unanswered.Done()
			}
		})
	}
	c.unanswered.Add(1)
	c.queue <- p
}

// acknowledge responds when the batches are durable.
func (p *produced) acknowledge() {
	defer p.memory.release()
	if err := p.wait(); err != nil {
		for _, t := range p.resp.Topics {
			for i := range t.Partitions {
				if out := &t.Partitions[i]; out.ErrorCode == 0 {
					out.BaseOffset = -1
					out.ErrorCode = kerr.RequestTimedOut.Code
					out.ErrorMessage = message(err)
				}
			}
		}
	}
	p.respond(p.resp)
}

func (p *produced) wait() error {
	if p.commit == nil {
		return nil
	}
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	return p.commit.Wait(ctx)
}
