package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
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
	// commits has that of the last batch in each shard, whose commits complete in order.
	commits  []shardCommit
	first    [1]shardCommit // spares most requests an allocation
	deadline time.Time
}

type shardCommit struct {
	*streamlog.Commit
	at *Server
}

func (p *produced) add(c shardCommit) {
	for i := range p.commits {
		if p.commits[i].at == c.at {
			p.commits[i] = c
			return
		}
	}
	p.commits = append(p.commits, c)
}

func (r *request) produce(req *kmsg.ProduceRequest) kmsg.Response {
	timeout := max(time.Duration(req.TimeoutMillis)*time.Millisecond, minProduceTimeout)
	p := &produced{resp: kmsg.NewPtrProduceResponse(), deadline: time.Now().Add(timeout)}
	p.commits = p.first[:0]
	var failure, denied error
	var failedAt *Server
	by := streamlog.TxnProducer{Version2: req.Version >= 12}
	bytes := 0
	if req.TransactionID != nil {
		by.Name, denied = *req.TransactionID, r.authorise(Transact, *req.TransactionID)
	}
	if r.spread && by.Name != "" && denied == nil {
		r.joinTxn(by, req)
	}
	for _, t := range req.Topics {
		topicErr := cmp.Or(denied, r.authorise(Produce, t.Topic))
		if req.Acks < -1 || req.Acks > 1 {
			topicErr = kerr.InvalidRequiredAcks
		}
		topic := kmsg.ProduceResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.ProduceResponseTopicPartition, len(t.Partitions))}
		for i, in := range t.Partitions {
			var a streamlog.Appended
			var at *Server
			name := streamlog.Partition{Stream: t.Topic, Index: in.Partition}
			err := topicErr
			bytes += len(in.Records)
			if err == nil || r.log == nil { // A broker without a shard must remember its rejections too.
				at, a, err = r.appendBatch(by, name, in.Records)
			}
			out := &topic.Partitions[i]
			out.Default()
			out.Partition = in.Partition
			if err != nil {
				out.BaseOffset = -1
				out.ErrorCode = code(err)
				out.ErrorMessage = message(err)
				failure = err
				failedAt = at
				if bad, ok := errors.AsType[*batch.RecordError](err); ok {
					out.ErrorRecords = []kmsg.ProduceResponseTopicPartitionErrorRecord{{RelativeOffset: bad.Index, ErrorMessage: message(bad.Reason)}}
				}
				if !misdirected(out.ErrorCode) {
					r.warn("rejecting records of a Kafka client", "client", r.from, "to", name, "err", err)
				}
				continue
			}
			out.BaseOffset = a.Offset
			out.LogAppendTime = a.AppendTime
			out.LogStartOffset = a.Start
			p.add(shardCommit{a.Commit, at})
		}
		p.resp.Topics = append(p.resp.Topics, topic)
	}
	req.Topics = nil // they refer to the frame
	r.releaseFrame()
	if failure != nil {
		r.confirmRejection(failedAt, failure)
		r.nameProduceLeaders(p.resp)
	}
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

// joinTxn adds the partitions of a request to its transaction with one call to the root for each shard.
func (r *request) joinTxn(by streamlog.TxnProducer, req *kmsg.ProduceRequest) {
	if len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1 {
		return
	}
	led := map[*Server][]streamlog.Partition{}
	for _, t := range req.Topics {
		for _, in := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: in.Partition}
			if at, err := r.leaderNow(name); err == nil && r.may(Produce, t.Topic) {
				producer := batch.ProducerOf(in.Records)
				by.ProducerEpoch = streamlog.ProducerEpoch{ID: producer.ID, Epoch: producer.Epoch}
				led[at] = append(led[at], name)
			}
		}
	}
	for at, names := range led {
		at.log.JoinTxn(r.ctx, by, names)
	}
}

func (r *request) nameProduceLeaders(resp *kmsg.ProduceResponse) {
	const withHints = 10
	var hints leaderHints
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			out := &t.Partitions[i]
			// An older client also profits from the wait for the move, because it asks for metadata next.
			id, epoch := hints.leaderOf(r, streamlog.Partition{Stream: t.Topic, Index: out.Partition}, out.ErrorCode)
			if r.body.GetVersion() >= withHints {
				out.CurrentLeader.LeaderID = id
				out.CurrentLeader.LeaderEpoch = epoch
			}
		}
	}
	if r.body.GetVersion() >= withHints {
		for _, b := range hints.named {
			resp.Brokers = append(resp.Brokers, kmsg.ProduceResponseBroker(b))
		}
	}
}

// rejection is a batch that has failed with a retriable error.
type rejection struct {
	batch.Producer
	kind *kerr.Error
	time time.Time
}

// expired reports whether the batches that were in flight behind the rejected one must have arrived.
func (j rejection) expired() bool { return time.Since(j.time) > 2*transferTimeout }

// overtaken reports whether the batch has been stored after all. Its producer has then retried it at another broker, from
// which the partition has returned.
func (j rejection) overtaken(at *Server, in streamlog.Partition) bool {
	producers, _ := at.log.Producers(in) // After an error the rejection stands.
	return slices.ContainsFunc(producers, func(p streamlog.ProducerStatus) bool {
		return p.ID == j.ID && (p.Epoch > j.Epoch || p.Epoch == j.Epoch && p.LastSequence >= j.Sequence)
	})
}

// appendBatch keeps an idempotent producer's batches in order after one was rejected for a temporary reason. The log does
// that by itself only for a producer that it knows: otherwise it would accept the second batch as the first.
//
// The later batches get the error of the first, and not OUT_OF_ORDER_SEQUENCE_NUMBER. That error makes librdkafka raise
// its epoch and renumber the batches of all partitions, which duplicates those that were stored after a timeout.
func (r *request) appendBatch(by streamlog.TxnProducer, to streamlog.Partition, data []byte) (at *Server, a streamlog.Appended, err error) {
	err = streamlog.ErrNotLeader
	if r.log != nil {
		at, _, err = r.leaderFor(to, anyEpoch)
	}
	p := batch.ProducerOf(data)
	if first, ok := r.rejected[to]; ok {
		follows := p.ID == first.ID && p.Epoch == first.Epoch && p.Sequence > first.Sequence
		if follows && !(r.spread && (first.expired() || err == nil && first.overtaken(at, to))) {
			return at, a, cmp.Or(err, errorf(first.kind, "the batch with sequence number %d must be retried first", first.Sequence))
		}
		delete(r.rejected, to)
	}
	if err == nil {
		a, err = at.log.AppendInTxn(r.ctx, by, to, data)
	}
	if err != nil && p.ID >= 0 && kindOf(err).Retriable && streamlog.ValidateName(to.Stream) == nil {
		r.reject(to, rejection{p, kindOf(err), time.Now()})
	}
	return at, a, err
}

func (c *connection) reject(in streamlog.Partition, j rejection) {
	if c.rejected == nil {
		c.rejected = map[streamlog.Partition]rejection{}
	}
	if c.spread && len(c.rejected) == maxRejected {
		maps.DeleteFunc(c.rejected, func(_ streamlog.Partition, j rejection) bool { return j.expired() })
	}
	c.rejected[in] = j
	if len(c.rejected) > maxRejected {
		c.close(errors.New("writes to too many partitions were rejected"))
	}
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
	if len(p.commits) == 0 {
		return nil
	}
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	for _, c := range p.commits {
		if err := c.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}
