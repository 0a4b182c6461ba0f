package kafka

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// machine is a broker whose power can fail. Its clients follow it if they have the option dial.
type machine struct {
	*broker
	disk    *vfs.MemFS
	address atomic.Pointer[string]
	dial    kgo.Opt
}

func newMachine(t *testing.T) *machine {
	m := &machine{disk: vfs.NewCrashableMem()}
	m.dial = kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", *m.address.Load()) })
	m.boot(t)
	return m
}

func (m *machine) boot(t testing.TB) {
	m.broker = startOn(t, Options{}, streamlog.Options{Dir: "/s", FS: m.disk})
	m.address.Store(&m.addr)
}

func (m *machine) cutPower() {
	m.disk = m.disk.CrashClone(vfs.CrashCloneCfg{})
	m.stop()
	m.boot(m.t)
}

func (w wire) call(req kmsg.Request) kmsg.Response {
	w.send(req)
	return w.receive(req.ResponseKind())
}

// inBothProtocols runs a test with the options of a client that has version 1 of transactions, and of one that has KIP-890.
func inBothProtocols(t *testing.T, test func(t *testing.T, protocol kgo.Opt)) {
	t.Run("version 1", func(t *testing.T) { test(t, kgo.MaxVersions(kversion.V3_5_0())) })
	t.Run("version 2", func(t *testing.T) { test(t, kgo.MaxVersions(kversion.Stable())) })
}

// begin starts a transaction that writes each value to both partitions of the topic t.
func (b *broker) begin(c *kgo.Client, values ...string) {
	b.t.Helper()
	b.is(c.BeginTransaction(), nil)
	for _, v := range values {
		b.is(c.ProduceSync(b.ctx, &kgo.Record{Topic: "t", Value: []byte(v)}, &kgo.Record{Topic: "t", Partition: 1, Value: []byte(v)}).FirstErr(), nil)
	}
}

// expectValues checks the first records in both partitions of the topic t.
func (b *broker) expectValues(level kgo.IsolationLevel, want ...string) {
	b.t.Helper()
	c := b.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(level))
	defer c.Close()
	var got [2][]string
	for _, r := range b.poll(c, 2*len(want)) {
		got[r.Partition] = append(got[r.Partition], string(r.Value))
	}
	b.equal(got, [2][]string{want, want})
}

func TestReadCommitted(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, protocol kgo.Opt) {
		b := start(t, Options{})
		b.topic("t", 2)
		slow, quick, admin := b.client(protocol, kgo.TransactionalID("slow")), b.client(protocol, kgo.TransactionalID("quick")), kadm.NewClient(b.client())
		b.begin(quick, "aborted")
		b.is(quick.EndTransaction(b.ctx, kgo.TryAbort), nil)
		b.begin(slow, "slow")
		b.begin(quick, "quick")
		b.is(quick.EndTransaction(b.ctx, kgo.TryCommit), nil)

		b.expectValues(kgo.ReadUncommitted(), "aborted", "slow", "quick")
		b.equal(must(admin.ListCommittedOffsets(b.ctx, "t"))["t"][1].Offset, 2)
		b.equal(must(admin.ListEndOffsets(b.ctx, "t"))["t"][1].Offset, 5)
		b.equal(must(admin.ListTransactions(b.ctx, nil, []string{"Ongoing"})).TransactionalIDs(), "[slow]")
		b.equal(must(admin.DescribeTransactions(b.ctx, "slow"))["slow"].Topics.Sorted(), "[{t [0 1]}]")
		w := b.connect()
		defer w.Close()
		fetched := w.call(&kmsg.FetchRequest{Version: 11, IsolationLevel: 1, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
			{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 2, PartitionMaxBytes: 1 << 20}}},
		}}).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		b.equal([]any{fetched.ErrorCode, fetched.LastStableOffset, fetched.HighWatermark, len(fetched.RecordBatches)}, "[0 2 5 0]")

		b.is(slow.EndTransaction(b.ctx, kgo.TryCommit), nil)
		b.expectValues(kgo.ReadCommitted(), "slow", "quick")
	})
}

func TestNewProducerFencesTheOld(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, protocol kgo.Opt) {
		b := start(t, Options{})
		b.topic("t", 2)
		old, next := b.client(protocol, kgo.TransactionalID("p")), b.client(protocol, kgo.TransactionalID("p"))
		b.begin(old, "old")
		b.begin(next, "new")
		b.is(old.EndTransaction(b.ctx, kgo.TryCommit), kerr.ProducerFenced)
		b.is(next.EndTransaction(b.ctx, kgo.TryCommit), nil)
		b.expectValues(kgo.ReadCommitted(), "new")
	})
}

func TestTransactionsSurvivePowerFailures(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, protocol kgo.Opt) {
		m := newMachine(t)
		m.topic("t", 2)
		c := m.client(protocol, m.dial, kgo.TransactionalID("p"))
		for i, commit := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
			m.begin(c, fmt.Sprint(i))
			m.cutPower()
			m.equal(must(m.log.StableRange(streamlog.Partition{Stream: "t"})).End, 2*i)
			m.is(c.EndTransaction(m.ctx, commit), nil)
			m.cutPower()
		}
		m.expectValues(kgo.ReadCommitted(), "0", "2")
	})
}

func TestOffsetsInTransactions(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, protocol kgo.Opt) {
		b := start(t, Options{})
		b.topic("in", 1)
		b.topic("t", 2)
		c := b.client()
		b.is(c.ProduceSync(b.ctx, sample("in", 3, 1)...).FirstErr(), nil)
		session := must(kgo.NewGroupTransactSession(protocol, kgo.SeedBrokers(b.addr), kgo.TransactionalID("p"), kgo.ConsumerGroup("g"),
			kgo.ConsumeTopics("in"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(100*time.Millisecond)))
		defer session.Close()
		for i, commit := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit, kgo.TryCommit} {
			key := b.poll(session.Client(), 1)[0].Key
			b.is(session.Begin(), nil)
			b.is(session.ProduceSync(b.ctx, &kgo.Record{Topic: "t", Value: key}, &kgo.Record{Topic: "t", Partition: 1, Value: key}).FirstErr(), nil)
			b.equal(must(session.End(b.ctx, commit)), commit)
			b.equal(must(kadm.NewClient(c).FetchOffsets(b.ctx, "g"))["in"][0].At, max(i, 1))
		}
		b.expectValues(kgo.ReadCommitted(), "0", "1", "2")
	})
}

// rawProducer sends the requests of the transactional id p, for partition 0 of the topic t.
type rawProducer struct {
	wire
	id       int64
	epoch    int16
	version2 bool
}

func (p *rawProducer) version(first, second int16) int16 {
	if p.version2 {
		return second
	}
	return first
}

func (p *rawProducer) init(timeout time.Duration) error {
	resp := p.call(&kmsg.InitProducerIDRequest{Version: 4, TransactionalID: new("p"), TransactionTimeoutMillis: int32(timeout.Milliseconds()),
		ProducerID: -1, ProducerEpoch: -1}).(*kmsg.InitProducerIDResponse)
	p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (p *rawProducer) write(sequence int32) error {
	records := batch.Build(batch.Producer{ID: p.id, Epoch: p.epoch, Sequence: sequence}, batch.Record{}).InTransaction()
	return kerr.ErrorForCode(p.call(&kmsg.ProduceRequest{Version: p.version(11, 12), TransactionID: new("p"), Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}}).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

func (p *rawProducer) commitOffset(offset int64) error {
	return kerr.ErrorForCode(p.call(&kmsg.TxnOffsetCommitRequest{Version: p.version(4, 5), TransactionalID: "p", Group: "g", ProducerID: p.id,
		ProducerEpoch: p.epoch, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}},
		}}).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func (p *rawProducer) end(commit bool) error {
	resp := p.call(&kmsg.EndTxnRequest{Version: p.version(4, 5), TransactionalID: "p", ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit}).(*kmsg.EndTxnResponse)
	if p.version2 && resp.ErrorCode == 0 {
		p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// committedOffset returns the offset of the group g, or the error.
func (w wire) committedOffset(stable bool) any {
	p := w.call(&kmsg.OffsetFetchRequest{Version: 7, Group: "g", RequireStable: stable,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return kerr.ErrorForCode(p.ErrorCode)
	}
	return p.Offset
}

func TestTransactionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := pipe(t, vfs.NewMem())
		p := &rawProducer{wire: w, version2: true}
		b.is(p.init(streamlog.MaxTxnTimeout+time.Millisecond), kerr.InvalidTransactionTimeout)
		b.is(p.init(10*time.Second), nil)
		time.Sleep(time.Minute) // the timeout begins with the first write
		b.is(p.write(0), nil)
		b.is(p.commitOffset(7), nil)
		time.Sleep(9 * time.Second)
		b.equal([]any{w.fetch(0).LastStableOffset, w.committedOffset(true), w.committedOffset(false)}, []any{0, kerr.UnstableOffsetCommit, -1})
		time.Sleep(3 * time.Second)
		b.equal([]any{w.fetch(0).LastStableOffset, w.committedOffset(true)}, "[2 -1]")
		b.is(p.write(1), kerr.InvalidProducerEpoch)
		b.is(p.end(true), kerr.ProducerFenced)
	})
}

func TestWriteOutsideATransaction(t *testing.T) {
	b, w := pipe(t, vfs.NewMem())
	p := &rawProducer{wire: w}
	b.is(p.init(time.Minute), nil)
	b.is(p.write(0), kerr.InvalidTxnState)
	b.is(p.commitOffset(1), kerr.InvalidTxnState)
	b.is(p.end(true), kerr.InvalidTxnState)
	p.id++
	b.is(p.write(0), kerr.InvalidProducerIDMapping)
	b.equal(must(b.log.Range(streamlog.Partition{Stream: "t"})).End, 0)
}

func TestDelayedEndTxn(t *testing.T) {
	b, w := pipe(t, vfs.NewMem())
	p := &rawProducer{wire: w, version2: true}
	b.is(p.init(time.Minute), nil)
	b.is(p.write(0), nil)
	delayed := *p
	b.is(p.end(false), nil)
	b.is(p.commitOffset(7), nil)
	b.is(delayed.end(false), kerr.ProducerFenced)
	b.is(delayed.write(1), kerr.InvalidProducerEpoch)
	b.is(p.end(true), nil)
	b.equal([]any{w.committedOffset(true), w.fetch(0).HighWatermark}, "[7 2]")
}

func TestTransactionsNeedAGrant(t *testing.T) {
	b := start(t, Options{Authenticate: func(token string) (Principal, bool) {
		return Principal{May: func(a Action, name string) bool { return slices.Contains(strings.Fields(token), string(a)+":"+name) }}, true
	}})
	b.topic("t", 2)
	as := func(token string) *kgo.Client {
		return b.client(kgo.TransactionalID("p"), kgo.SASL(plain.Auth{User: "user", Pass: token}.AsMechanism()))
	}
	owner := as("produce:t transaction:p")
	b.begin(owner, "x")
	b.is(as("produce:t transaction:other").BeginTransaction(), kerr.TransactionalIDAuthorizationFailed)
	b.is(owner.EndTransaction(b.ctx, kgo.TryCommit), nil) // the denied producer has not fenced it
}

func TestCompactedTopic(t *testing.T) {
	b := start(t, Options{})
	c := b.client()
	admin := kadm.NewClient(c)
	must(admin.CreateTopic(b.ctx, 1, 1, map[string]*string{"cleanup.policy": new("compact"), "segment.bytes": new("1")}, "t"))
	b.is(c.ProduceSync(b.ctx, &kgo.Record{Topic: "t", Value: []byte("no key")}).FirstErr(), kerr.InvalidRecord)
	var records []*kgo.Record
	for _, key := range "abacbd" {
		records = append(records, &kgo.Record{Topic: "t", Key: []byte{byte(key)}, Value: make([]byte, 100)})
	}
	records[4].Value = nil
	b.is(c.ProduceSync(b.ctx, records...).FirstErr(), nil)
	b.is(b.log.Compact(b.ctx), nil)
	read := func(n int) (all []string) {
		for _, r := range b.poll(b.client(kgo.ConsumeTopics("t")), n) {
			all = append(all, fmt.Sprint(r.Offset, ":", string(r.Key), ":", len(r.Value)))
		}
		return all
	}
	b.equal(read(4), "[2:a:100 3:c:100 4:b:0 5:d:100]")

	at := kadm.Offsets{"t": {0: {Topic: "t", At: 3}}}
	b.is(must(admin.DeleteRecords(b.ctx, at)).Error(), kerr.PolicyViolation)
	b.equal(read(1), "[2:a:100]")
	b.is(must(admin.AlterTopicConfigs(b.ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact,delete")}}, "t"))[0].Err, nil)
	b.equal(must(admin.DeleteRecords(b.ctx, at))["t"][0].LowWatermark, 3)
	b.equal(read(3), "[3:c:100 4:b:0 5:d:100]")
}
