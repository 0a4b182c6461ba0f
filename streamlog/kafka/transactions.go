package kafka

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/group"
)

const maxTxnName = 1024

func txnProducer(name string, id int64, epoch int16, version2 bool) streamlog.TxnProducer {
	return streamlog.TxnProducer{Name: name, ProducerEpoch: streamlog.ProducerEpoch{ID: id, Epoch: epoch}, Version2: version2}
}

// confirmRejection closes the connection instead of rejecting a transactional producer, if this broker has lost the lead.
// The producer may have obtained its epoch from the new leader.
func (r *request) confirmRejection(at *Server, err error) {
	if errors.Is(err, streamlog.ErrProducerFenced) || errors.Is(err, streamlog.ErrUnknownTxn) || errors.Is(err, streamlog.ErrTxnState) {
		if err := at.log.Confirm(r.ctx); err != nil {
			r.abandon(err)
		}
	}
}

// inTxn calls f if the client may use a transactional id, and returns a Kafka error code. knowsFenced says that the version
// of the request has the code PRODUCER_FENCED.
func (r *request) inTxn(name string, knowsFenced bool, f func() error) int16 {
	if name == "" || len(name) > maxTxnName {
		return kerr.InvalidRequest.Code
	}
	err := r.authorise(Transact, name)
	if err == nil {
		err = f()
	}
	if err == nil {
		return 0
	}
	r.confirmRejection(r.Server, err)
	r.warn("rejecting a request of a transactional producer", "client", r.from, "err", err) // the response has no message
	switch {
	case knowsFenced && errors.Is(err, streamlog.ErrProducerFenced):
		return kerr.ProducerFenced.Code
	case code(err) == kerr.RequestTimedOut.Code: // Every client repeats the request after this code.
		return kerr.CoordinatorNotAvailable.Code
	}
	return groupCode(err)
}

// initProducerID assigns a random id, which needs no stored counter: among the producers that a partition remembers,
// two equal ids of 63 bits are improbable.
func (r *request) initProducerID(req *kmsg.InitProducerIDRequest) kmsg.Response {
	if req.TransactionalID == nil {
		return &kmsg.InitProducerIDResponse{ProducerID: rand.Int64()}
	}
	owner := streamlog.NoEpoch
	timeout := time.Duration(req.TransactionTimeoutMillis) * time.Millisecond
	result := r.inTxn(*req.TransactionalID, req.Version >= 4, func() (err error) {
		if timeout <= 0 || timeout > streamlog.MaxTxnTimeout {
			return errorf(kerr.InvalidTransactionTimeout, "set transaction.timeout.ms to at most %d", streamlog.MaxTxnTimeout.Milliseconds())
		}
		owner, err = r.log.InitProducer(r.ctx, txnProducer(*req.TransactionalID, req.ProducerID, req.ProducerEpoch, false), timeout)
		return err
	})
	return &kmsg.InitProducerIDResponse{ErrorCode: result, ProducerID: owner.ID, ProducerEpoch: owner.Epoch}
}

// addPartitionsToTxn adds all partitions or none.
func (r *request) addPartitionsToTxn(req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	var names []streamlog.Partition
	var result int16
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	for _, t := range req.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, i := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: i}
			out := kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: i, ErrorCode: r.checkPartition(Produce, name)}
			names = append(names, name)
			topic.Partitions = append(topic.Partitions, out)
			if out.ErrorCode != 0 {
				result = kerr.OperationNotAttempted.Code
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if result == 0 {
		result = r.addToTxn(txnProducer(req.TransactionalID, req.ProducerID, req.ProducerEpoch, false), names)
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			t.Partitions[i].ErrorCode = cmp.Or(t.Partitions[i].ErrorCode, result)
		}
	}
	return resp
}

func (r *request) addToTxn(by streamlog.TxnProducer, names []streamlog.Partition) int16 {
	return r.inTxn(by.Name, r.body.GetVersion() >= 2, func() error { return r.log.AddToTxn(r.ctx, by, names) })
}

func (r *request) addOffsetsToTxn(req *kmsg.AddOffsetsToTxnRequest) kmsg.Response {
	result := code(r.authorise(UseGroup, req.Group))
	if result == 0 {
		result = r.addToTxn(txnProducer(req.TransactionalID, req.ProducerID, req.ProducerEpoch, false), nil)
	}
	if result == 0 {
		r.expectOffsets(req.TransactionalID)
	}
	return &kmsg.AddOffsetsToTxnResponse{ErrorCode: result}
}

func (r *request) txnOffsetCommit(req *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	commit := r.newOffsetCommit(req.Group, func(c *group.Coordinator, now time.Time) int16 {
		return c.MayCommitInTxn(now, req.Group, group.Identity{Member: req.MemberID, Instance: req.InstanceID}, req.Generation)
	})
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range req.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))}
		for i, p := range t.Partitions {
			topic.Partitions[i].Partition = p.Partition
			commit.add(streamlog.Partition{Stream: t.Topic, Index: p.Partition}, p.Offset, p.Metadata, &topic.Partitions[i].ErrorCode)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	by := txnProducer(req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Version >= 5)
	commit.finish(func() int16 {
		return r.inTxn(by.Name, false, func() error { return r.log.CommitOffsetsInTxn(r.ctx, by, req.Group, commit.offsets, commit.fence) })
	})
	return resp
}

func (r *request) endTxn(req *kmsg.EndTxnRequest) kmsg.Response {
	next := streamlog.NoEpoch
	outcome := streamlog.TxnAborted
	if req.Commit {
		outcome = streamlog.TxnCommitted
	}
	result := r.inTxn(req.TransactionalID, req.Version >= 2, func() (err error) {
		next, err = r.log.EndTxn(r.ctx, txnProducer(req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Version >= 5), outcome)
		return err
	})
	return &kmsg.EndTxnResponse{ErrorCode: result, ProducerID: next.ID, ProducerEpoch: next.Epoch}
}
