package kafka

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// storeBatches appends batches of one record each to a partition of the topic t.
func (b *broker) storeBatches(partition int32, n, size int, letter byte) {
	for i := range n {
		records := batch.Build(batch.NoProducer, batch.Record{Timestamp: int64(i), Value: bytes.Repeat([]byte{letter}, size)})
		b.is(must(b.log.Append(b.ctx, streamlog.Partition{Stream: "t", Index: partition}, records)).Wait(b.ctx), nil)
	}
}

// fetchFrom returns a request for the partitions of the topic t whose offset is not negative.
func fetchFrom(offsets ...int64) *kmsg.FetchRequest {
	topic := kmsg.FetchRequestTopic{Topic: "t"}
	for i, offset := range offsets {
		if offset >= 0 {
			topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{Partition: int32(i), FetchOffset: offset, PartitionMaxBytes: 1 << 20})
		}
	}
	req := kmsg.NewPtrFetchRequest()
	req.Version = 12
	req.Topics = append(req.Topics, topic)
	return req
}

func TestFetchVersions(t *testing.T) {
	b, w := pipe(t, vfs.NewMem())
	p := &rawProducer{wire: w, version2: true}
	b.is(p.init(time.Minute), nil)
	b.is(p.write(0), nil)
	b.is(p.end(false), nil)
	b.storeBatches(0, 3, 10_000, 'a')
	reader := b.log.NewReader()
	defer reader.Close()
	records, _, err := reader.Read(nil, streamlog.Partition{Stream: "t"}, 0, 1<<20)
	b.is(err, nil)
	for isolation := range int8(2) {
		want := kmsg.NewFetchResponseTopicPartition()
		want.HighWatermark = 5
		want.LastStableOffset = 5
		want.LogStartOffset = 0
		want.RecordBatches = records
		if isolation == readCommitted {
			want.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: p.id}}
		}
		req := fetchFrom(0)
		req.IsolationLevel = isolation
		req.Topics[0].TopicID = must(b.log.Stream("t")).ID
		for req.Version = apis()[kmsg.Fetch].min; req.Version <= apis()[kmsg.Fetch].max; req.Version++ {
			frame := (&request{body: req, correlation: 1}).encode(nil,
				&kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Topic: "t", TopicID: req.Topics[0].TopicID, Partitions: []kmsg.FetchResponseTopicPartition{want}}}})
			got := make([]byte, len(frame))
			w.send(req)
			must(io.ReadFull(w, got))
			b.equal(got, frame)
		}
	}
}

func TestSlowConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := pipe(t, vfs.NewMem())
		b.largeFetches = newBudget(4 << 20) // for two responses
		fill := func(letter byte) {
			b.storeBatches(0, 40, 20_000, letter)
			b.storeBatches(1, 2, 400_000, letter)
		}
		fill('a')
		req := fetchFrom(0, 0)
		want := w.call(req).AppendTo(nil)
		b.equal(len(want) > 1_600_000, true)
		var slow []wire
		for i := range 10 {
			slow = append(slow, b.connect())
			slow[i].send(req)
			synctest.Wait()
		}
		time.Sleep(20 * time.Second)
		started := time.Now()
		b.equal(bytes.Equal(w.call(req).AppendTo(nil), want), true)
		b.equal(time.Since(started), "0s")
		for _, s := range slow[1:] {
			b.equal(bytes.Equal(s.receive(req.ResponseKind()).AppendTo(nil), want), true)
		}

		// Other records of the same size must not complete a response.
		b.is(b.log.Delete(b.ctx, b.log.Streams()[0]), nil)
		b.topic("t", 2)
		fill('b')
		b.equal(len(must(io.ReadAll(slow[0]))) <= largeChunk, true)
		synctest.Wait()
		b.equal(b.largeFetches.free.TryAcquire(b.largeFetches.size), true)
	})
}

func TestFetchSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := pipe(t, vfs.NewMem())
		var id, epoch int32
		// expect compares the partitions of the next response as index:start-end, with a + if they have records.
		expect := func(req *kmsg.FetchRequest, want string) {
			t.Helper()
			req.SessionID = id
			req.SessionEpoch = epoch
			req.MinBytes = 1
			req.MaxBytes = 1
			req.MaxWaitMillis = 5000
			resp := w.call(req).(*kmsg.FetchResponse)
			b.equal(resp.ErrorCode, 0)
			id = resp.SessionID
			epoch++
			var got []string
			for _, topic := range resp.Topics {
				for _, p := range topic.Partitions {
					got = append(got, fmt.Sprintf("%d:%d-%d%.*s", p.Partition, p.LogStartOffset, p.HighWatermark, len(p.RecordBatches), "+"))
				}
			}
			b.equal(got, want)
		}
		expect(fetchFrom(0, 0), "[0:0-0 1:0-0]")
		expect(fetchFrom(), "[]")
		b.storeBatches(0, 2, 1, 'a')
		b.storeBatches(1, 1, 1, 'a')
		expect(fetchFrom(), "[0:0-2+ 1:0-1]")
		expect(fetchFrom(1), "[1:0-1+]") // The partitions take turns.
		expect(fetchFrom(-1, 1), "[0:0-2+]")
		expect(fetchFrom(2), "[]")
		time.AfterFunc(time.Second, func() { b.storeBatches(1, 1, 1, 'a') })
		expect(fetchFrom(), "[1:0-2+]")
		forget := fetchFrom()
		forget.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: []int32{1}}}
		expect(forget, "[]")
		b.is(b.log.DeleteRecords(b.ctx, map[streamlog.Partition]int64{{Stream: "t"}: 1}), nil)
		expect(fetchFrom(), "[0:1-2]")

		b.is(b.log.Delete(b.ctx, b.log.Streams()[0]), nil)
		b.topic("t", 1)
		expect(fetchFrom(0), "[0:0-0]")
		b.storeBatches(0, 1, 1, 'a')
		expect(fetchFrom(), "[0:0-1+]")

		b.equal(w.call(forget).(*kmsg.FetchResponse).ErrorCode, kerr.InvalidFetchSessionEpoch.Code)
		b.equal(b.connect().call(forget).(*kmsg.FetchResponse).ErrorCode, kerr.FetchSessionIDNotFound.Code)
		w.Close()
		synctest.Wait()
		b.equal(b.sessionTable.report().Total, 0)

		b.sessionTable.mu.limit.Size = 1
		w = b.connect()
		epoch = newSession
		expect(fetchFrom(0), "[0:0-1+]")
		b.equal(id, 0)
	})
}
