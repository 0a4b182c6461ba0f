package kafka

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// callAs sends a request with a client id.
func (w wire) callAs(client string, req kmsg.Request) kmsg.Response {
	must(w.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(client)).AppendRequest(nil, req, 1)))
	return w.receive(req.ResponseKind())
}

// setQuota sets a quota of a client id or, with nil, the default.
func (w wire) setQuota(client *string, quota string, rate float64) error {
	return kerr.ErrorForCode(w.call(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: client}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: quota, Value: rate}},
	}}}).(*kmsg.AlterClientQuotasResponse).Entries[0].ErrorCode)
}

func TestProducerQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, admin := pipe(t, vfs.NewMem())
		records := batch.Build(batch.NoProducer, batch.Record{Value: make([]byte, 1000)})
		b.is(admin.setQuota(nil, producerRate, float64(len(records))), nil)
		b.is(admin.setQuota(new("fast"), producerRate, float64(4*len(records))), nil)
		// produce returns the throttle time of each request, and when the last was answered.
		produce := func(client string, connections ...wire) (throttled []int32, took time.Duration) {
			started := time.Now()
			for _, w := range connections {
				resp := w.callAs(client, &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
					{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
				}}).(*kmsg.ProduceResponse)
				b.equal(resp.Topics[0].Partitions[0].ErrorCode, 0)
				throttled = append(throttled, resp.ThrottleMillis)
			}
			return throttled, time.Since(started)
		}
		expect := func(want, client string, connections ...wire) {
			t.Helper()
			throttled, took := produce(client, connections...)
			b.equal([]any{throttled, took}, want)
		}
		one, two := b.connect(), b.connect()
		expect("[[0 1000 1000 1000] 2s]", "ignores the throttle", one, one, one, one)
		expect("[[0 1000 2000] 0s]", "has three connections", b.connect(), b.connect(), b.connect())
		expect("[[0 0 0 0 250 250] 250ms]", "fast", two, two, two, two, two, two)
	})
}

func TestConsumerQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := pipe(t, vfs.NewMem())
		for range 20 {
			b.enqueue(10)
		}
		b.is(w.setQuota(new("slow"), consumerRate, float64(b.log.Size(streamlog.Partition{Stream: "t"})/10)), nil)
		consume := func(client string) (fetches int, took time.Duration) {
			w, started := b.connect(), time.Now()
			for offset := int64(0); offset < 200; fetches++ {
				data := w.callAs(client, &kmsg.FetchRequest{Version: 11, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
					{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: 1 << 20}}},
				}}).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
				for ; len(data) > 0; data = data[len(batch.First(data)):] {
					offset = batch.First(data).End()
				}
			}
			return fetches, time.Since(started)
		}
		fetches, took := consume("slow")
		b.equal([]any{fetches, took}, "[10 8s]")
		fetches, took = consume("other")
		b.equal([]any{fetches, took}, "[1 0s]")
	})
}

func TestQuotaAdministration(t *testing.T) {
	m := newMachine(t)
	admin := kadm.NewClient(m.client(m.dial))
	user, anyClient := kadm.ClientQuotaEntityComponent{Type: "user", Name: new("u")}, kadm.ClientQuotaEntityComponent{Type: "client-id"}
	alter := func(op kadm.AlterClientQuotaOp, entity ...kadm.ClientQuotaEntityComponent) error {
		return must(admin.AlterClientQuotas(m.ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{op}}}))[0].Err
	}
	describe := func(strict bool) map[string]float64 {
		all := map[string]float64{}
		for _, q := range must(admin.DescribeClientQuotas(m.ctx, strict, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: new("u")}})) {
			for _, v := range q.Values {
				all[v.Key] = v.Value
			}
		}
		return all
	}
	m.is(alter(kadm.AlterClientQuotaOp{Key: "request_percentage", Value: 10}, user), kerr.InvalidRequest)
	m.is(alter(kadm.AlterClientQuotaOp{Key: producerRate}, user), kerr.InvalidRequest)
	m.is(alter(kadm.AlterClientQuotaOp{Key: producerRate, Value: 1}, kadm.ClientQuotaEntityComponent{Type: "ip"}), kerr.InvalidRequest)
	m.is(alter(kadm.AlterClientQuotaOp{Key: producerRate, Value: 1000}, user), nil)
	m.is(alter(kadm.AlterClientQuotaOp{Key: consumerRate, Value: 2000}, user, anyClient), nil)
	m.is(alter(kadm.AlterClientQuotaOp{Key: consumerRate, Value: 3000}, anyClient), nil)
	m.cutPower()
	m.equal(describe(false), "map[consumer_byte_rate:2000 producer_byte_rate:1000]")
	m.equal(describe(true), "map[producer_byte_rate:1000]")
	m.is(alter(kadm.AlterClientQuotaOp{Key: producerRate, Remove: true}, user), nil)
	m.equal(describe(true), "map[]")
}
