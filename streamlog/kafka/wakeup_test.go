package kafka

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWakeups(t *testing.T) {
	for software, hangs := range map[[2]string]bool{
		{"librdkafka", "2.10.0"}:                                  true,
		{"confluent-kafka-javascript", "1.3.0-librdkafka-2.12.1"}: true,
		{"confluent-kafka-python", "2.5.3-rdkafka-2.5.3"}:         false,
		{"apache-kafka-java", "4.4.0"}:                            false,
	} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := pipe(t, vfs.NewMem())
			call := func(w wire, req kmsg.Request) kmsg.Response {
				w.send(req)
				return w.receive(req.ResponseKind())
			}
			connect := func() wire {
				w := b.connect()
				call(w, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software[0], ClientSoftwareVersion: software[1]})
				return w
			}
			isClosed := func(w wire) bool {
				_ = w.SetReadDeadline(time.Now().Add(time.Minute))
				_, err := w.Read(make([]byte, 1))
				_ = w.SetReadDeadline(time.Time{})
				return !errors.Is(err, os.ErrDeadlineExceeded)
			}
			w := connect()
			b.equal(isClosed(w), false)
			p := call(w, &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 900_000}).(*kmsg.InitProducerIDResponse)
			add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: "g"}
			call(w, add)
			call(connect(), &kmsg.TxnOffsetCommitRequest{TransactionalID: "x", ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: "g"})
			b.equal(isClosed(w), false)
			call(w, add)
			b.equal(isClosed(w), hangs)
			b.equal(isClosed(connect()), hangs)

			b = &broker{Server: must(NewServer(b.log, b.o)), t: t, ctx: b.ctx} // The next leader inherits the transaction.
			b.equal(isClosed(connect()), hangs)
			w = connect()
			call(w, &kmsg.MetadataRequest{})
			b.equal(isClosed(w), false)
			b.equal(isClosed(connect()), false)
		})
	}
}
