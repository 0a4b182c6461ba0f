package kafka

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

func (r *request) listTransactions(req *kmsg.ListTransactionsRequest) kmsg.Response {
	resp := kmsg.NewPtrListTransactionsResponse()
	all := r.log.Txns()
	hasState := matcher(req.StateFilters)
	slices.Sort(req.ProducerIDFilters)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t := all[name]
		_, listed := slices.BinarySearch(req.ProducerIDFilters, t.Producer.ID)
		old := req.DurationFilterMillis < 0 || time.Now().UnixMilli()-t.Since > req.DurationFilterMillis
		if hasState(string(t.State)) && (listed || len(req.ProducerIDFilters) == 0) && old {
			resp.TransactionStates = append(resp.TransactionStates,
				kmsg.ListTransactionsResponseTransactionState{TransactionalID: name, ProducerID: t.Producer.ID, TransactionState: string(t.State)})
		}
	}
	return resp
}

func (r *request) describeTransactions(req *kmsg.DescribeTransactionsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	named := seen{}
	for _, name := range req.TransactionalIDs {
		if named.again(name) {
			continue
		}
		t, partitions := r.log.Txn(name)
		out := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: name, State: string(t.State), TimeoutMillis: int32(t.TimeoutMillis),
			StartTimestamp: -1, ProducerID: t.Producer.ID, ProducerEpoch: t.Producer.Epoch}
		if t.State == "" {
			out.ErrorCode = kerr.TransactionalIDNotFound.Code
		}
		if t.State == streamlog.TxnOngoing {
			out.StartTimestamp = t.Since
		}
		for i, p := range partitions {
			if i == 0 || partitions[i-1].Stream != p.Stream {
				out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.Stream})
			}
			topic := &out.Topics[len(out.Topics)-1]
			topic.Partitions = append(topic.Partitions, p.Index)
		}
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	return resp
}

func (r *request) describeProducers(req *kmsg.DescribeProducersRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeProducersResponse()
	named := seen{}
	for _, t := range req.Topics {
		topic := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
		for _, i := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: i}
			if named.again(name) {
				continue
			}
			var producers []streamlog.ProducerStatus
			at, err := r.leaderNow(name)
			if err == nil {
				producers, err = at.log.Producers(name)
			}
			out := kmsg.DescribeProducersResponseTopicPartition{Partition: i, ErrorCode: code(err)}
			for _, p := range producers {
				out.ActiveProducers = append(out.ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
					ProducerID: p.ID, ProducerEpoch: int32(p.Epoch), LastSequence: p.LastSequence, LastTimestamp: p.AppendTime, CurrentTxnStartOffset: p.TxnStart,
				})
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
