//go:build integration

package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/batch"
)

// producer is one incarnation of a transactional producer. A copy of it becomes a zombie when the original continues.
type producer struct {
	*client
	txnID     string
	id        int64
	epoch     int16
	version2  bool
	sequences [2]int32
}

func (c *client) newProducer(suffix string) *producer {
	p := &producer{client: c, txnID: c.name + suffix, version2: c.IntN(2) == 0}
	p.init()
	return p
}

// callIn sends a request in the producer's protocol. second is the first version of the request that has KIP-890.
func (p *producer) callIn(second int16, req kmsg.Request) kmsg.Response {
	if p.version2 {
		req.SetVersion(second)
		return p.call(req)
	}
	return p.callUpTo(second-1, req)
}

func (p *producer) become(id int64, epoch int16) {
	p.id = id
	p.epoch = epoch
	p.sequences = [2]int32{}
}

func (p *producer) init() {
	resp := p.call(&kmsg.InitProducerIDRequest{TransactionalID: &p.txnID, TransactionTimeoutMillis: timeoutMillis,
		ProducerID: -1, ProducerEpoch: -1}).(*kmsg.InitProducerIDResponse)
	p.become(resp.ProducerID, resp.ProducerEpoch)
}

func (p *producer) nextBatch(partition int32) batch.Batch {
	return batch.Build(batch.Producer{ID: p.id, Epoch: p.epoch, Sequence: p.sequences[partition]}, p.records()...)
}

func (p *producer) write(partition int32, announce bool) {
	if announce && !p.version2 {
		p.call(&kmsg.AddPartitionsToTxnRequest{TransactionalID: p.txnID, ProducerID: p.id, ProducerEpoch: p.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.name, Partitions: []int32{partition}}}})
	}
	b := p.nextBatch(partition).InTransaction()
	req := produceRequest(p.name, partition, b)
	req.TransactionID = &p.txnID
	if stored(p.callIn(12, req)) {
		p.sequences[partition] += b.Count()
	}
}

// writePlain sends a batch that is not marked as transactional, to a partition that knows the producer.
func (p *producer) writePlain(partition int32) {
	if b := p.nextBatch(partition); p.sequences[partition] > 0 && stored(p.call(produceRequest(p.name, partition, b))) {
		p.sequences[partition] += b.Count()
	}
}

func (p *producer) stageOffset() {
	if !p.version2 {
		p.call(&kmsg.AddOffsetsToTxnRequest{TransactionalID: p.txnID, ProducerID: p.id, ProducerEpoch: p.epoch, Group: p.name})
	}
	p.callIn(5, &kmsg.TxnOffsetCommitRequest{TransactionalID: p.txnID, ProducerID: p.id, ProducerEpoch: p.epoch, Group: p.name, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: p.name,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: p.Int32N(2), Offset: p.Int64N(1000), LeaderEpoch: -1}},
		}}})
}

func (p *producer) end(commit bool) {
	resp := p.callIn(5, &kmsg.EndTxnRequest{TransactionalID: p.txnID, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit}).(*kmsg.EndTxnResponse)
	if p.version2 && resp.ErrorCode == 0 {
		p.become(resp.ProducerID, resp.ProducerEpoch)
	}
	p.await("the markers", func() bool {
		return !strings.HasPrefix(p.ask(p.describe()).(*kmsg.DescribeTransactionsResponse).TransactionStates[0].State, "Prepare")
	})
}

func (p *producer) describe() kmsg.Request {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.txnID}}
}

func transactionScript(c *client) func() {
	c.createTopic()
	live := []*producer{c.newProducer("a"), c.newProducer("b")}
	var zombies []producer
	return func() {
		p := pick(c, live...)
		before := *p
		switch n := c.IntN(24); {
		case n < 6:
			p.write(c.Int32N(2), mostly(c, true, false))
		case n < 9:
			p.stageOffset()
		case n < 13:
			p.end(c.IntN(3) > 0)
		case n < 14:
			p.init()
		case n < 15:
			p.writePlain(c.Int32N(2))
		case n < 18 && zombies != nil:
			z := pick(c, zombies[max(len(zombies)-2, 0):]...)
			pick(c, z.stageOffset, func() { z.write(0, true) }, func() { z.writePlain(0) }, func() { z.end(c.IntN(2) == 0) })()
		case n < 19:
			c.commitOffset(member{generation: -1}, c.name, c.Int32N(2))
		case n < 20:
			c.call(&kmsg.DeleteGroupsRequest{Groups: []string{c.name}})
		case n < 22:
			req := fetchRequest(c.name, c.Int32N(2), c.Int64N(10))
			req.IsolationLevel = mostly[int8](c, 1, 0)
			c.call(req)
			c.listOffsets(-1)
		default:
			c.call(p.describe())
			c.call(&kmsg.ListTransactionsRequest{ProducerIDFilters: []int64{p.id}, DurationFilterMillis: -1})
			c.call(&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: c.name, Partitions: []int32{c.partition()}}}})
		}
		if p.epoch != before.epoch {
			zombies = append(zombies, before)
		}
		c.fetchOffsets()
	}
}
