package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// wire is a client that sends exactly the requests it is given.
type wire struct{ net.Conn }

// pipe connects to a new server with a topic t, without a socket, so that it works in a synctest bubble.
func pipe(t *testing.T, disk vfs.FS) (*broker, wire) {
	log := must(streamlog.Open(streamlog.Options{Dir: "/s", FS: disk}))
	t.Cleanup(func() { log.Close() })
	b := &broker{Server: must(NewServer(log, Options{Advertise: "127.0.0.1:1", Memory: 1 << 20})), t: t, ctx: t.Context()}
	b.topic("t", 2)
	return b, b.connect()
}

func (b *broker) connect() wire {
	client, server := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { b.serveConnection(b.ctx, server) })
	b.t.Cleanup(func() {
		client.Close()
		serving.Wait()
	})
	return wire{client}
}

func encode(req kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, req, 1) }

func (w wire) send(req kmsg.Request) { must(w.Write(encode(req))) }

func (w wire) receive(resp kmsg.Response) kmsg.Response {
	var size [4]byte
	must(io.ReadFull(w, size[:]))
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	must(io.ReadFull(w, frame))
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		frame = frame[1:]
	}
	return must(resp, resp.ReadFrom(frame[4:]))
}

func (w wire) produce(topic string, sequence int32) {
	records := batch.Build(batch.Producer{ID: 1, Sequence: sequence}, batch.Record{}, batch.Record{})
	w.send(&kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}})
}

// produced returns the offset or the error.
func (w wire) produced() any {
	p := w.receive(&kmsg.ProduceResponse{Version: 9}).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return kerr.ErrorForCode(p.ErrorCode)
	}
	return p.BaseOffset
}

func (w wire) fetch(offset int64) kmsg.FetchResponseTopicPartition {
	w.send(&kmsg.FetchRequest{Version: 11, MinBytes: 1, MaxBytes: 1, MaxWaitMillis: 5000, Topics: []kmsg.FetchRequestTopic{
		{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: 1}}},
	}})
	return w.receive(&kmsg.FetchResponse{Version: 11}).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func slowDisk(delay time.Duration) vfs.FS {
	return errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData {
			time.Sleep(delay)
		}
		return nil
	}))
}

func TestRequestsInFlightShareASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := pipe(t, slowDisk(time.Second))
		started := time.Now()
		for i := range int32(5) {
			w.produce("t", 2*i)
			synctest.Wait()
		}
		for i := range 5 {
			b.equal(w.produced(), 2*i)
			b.equal(time.Since(started), time.Duration(min(i+1, 2))*time.Second)
		}
	})
}

func TestRetryAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := pipe(t, slowDisk(minProduceTimeout+time.Second))
		w.produce("t", 0)
		b.equal(w.produced(), kerr.RequestTimedOut)
		w.produce("t", 0)
		b.equal(w.produced(), 0)
		b.equal(w.fetch(0).HighWatermark, 2)
	})
}

func TestSecondBatchDoesNotOvertakeRejectedFirst(t *testing.T) {
	b, w := pipe(t, vfs.NewMem())
	w.produce("new", 0)
	b.equal(w.produced(), kerr.UnknownTopicOrPartition)
	b.topic("new", 1)
	w.produce("new", 2)
	b.equal(w.produced(), kerr.UnknownTopicOrPartition)
	w.produce("new", 0)
	w.produce("new", 2)
	b.equal([]any{w.produced(), w.produced()}, "[0 2]")
}

// OUT_OF_ORDER_SEQUENCE_NUMBER would make librdkafka send the first batch again with a new epoch.
func TestOutageKeepsTheProducersEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		b, w := pipe(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && failing.Load() {
				return errorfs.ErrInjected
			}
			return nil
		})))
		failing.Store(true)
		w.produce("t", 0)
		b.equal(w.produced(), kerr.RequestTimedOut)
		w.produce("t", 0)
		w.produce("t", 2)
		b.equal(w.produced(), kerr.KafkaStorageError)
		b.equal(w.produced(), kerr.KafkaStorageError)
		failing.Store(false)
		time.Sleep(time.Minute)
		w.produce("t", 0)
		w.produce("t", 2)
		b.equal([]any{w.produced(), w.produced(), w.fetch(0).HighWatermark}, "[0 2 4]")
	})
}

func TestFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := pipe(t, vfs.NewMem())
		started, records := time.Now(), batch.Build(batch.NoProducer, batch.Record{}, batch.Record{})
		b.equal(len(w.fetch(0).RecordBatches), 0)
		b.equal(time.Since(started), 5*time.Second)
		time.AfterFunc(time.Second, func() { must(b.log.Append(b.ctx, streamlog.Partition{Stream: "t"}, records)) })
		b.equal(w.fetch(0).RecordBatches, records) // although it exceeds the limits
		b.equal(w.fetch(1).RecordBatches, records) // from inside the batch
		b.equal(w.fetch(3).ErrorCode, kerr.OffsetOutOfRange.Code)
		time.AfterFunc(time.Second, func() { b.log.Delete(context.WithoutCancel(b.ctx), b.log.Streams()[0]) })
		b.equal(w.fetch(2).ErrorCode, kerr.UnknownTopicOrPartition.Code)
		b.equal(time.Since(started), 7*time.Second)
	})
}

// A client that stalls keeps its memory only until another one needs it.
func TestStalledClients(t *testing.T) {
	records := batch.Build(batch.NoProducer, batch.Record{Value: make([]byte, 300<<10)})
	fetch := func(topic string, partitions int, minBytes int32) kmsg.Request {
		return &kmsg.FetchRequest{Version: 11, MinBytes: minBytes, MaxWaitMillis: 30_000, Topics: []kmsg.FetchRequestTopic{
			{Topic: topic, Partitions: make([]kmsg.FetchRequestTopicPartition, partitions)},
		}}
	}
	produce := &kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}}
	for name, c := range map[string]struct {
		stalled []byte
		next    kmsg.Request
	}{
		"incomplete request": {encode(produce)[:100], produce},
		"unread metadata":    {encode(new(kmsg.MetadataRequest)), new(kmsg.MetadataRequest)},
		"long poll":          {encode(fetch("wide", 1000, 1)), fetch("wide", 1000, 0)},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, stalled := pipe(t, vfs.NewMem())
			b.topic("wide", 6000)
			must(stalled.Write(c.stalled))
			time.Sleep(10*time.Second + time.Millisecond)
			started, next := time.Now(), b.connect()
			next.send(c.next)
			next.receive(c.next.ResponseKind())
			if waited := time.Since(started); waited == 0 || waited > stallTimeout+contentionInterval {
				t.Errorf("%s: the next client waited for %v", name, waited)
			}
		})
	}
}

func TestJoinWaitsAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, _ := pipe(t, vfs.NewMem())
		old.is(old.log.CommitOffsets(old.ctx, "old", map[streamlog.Partition]streamlog.Offset{{Stream: "t"}: {}}, nil), nil)
		b := &broker{Server: must(NewServer(old.log, old.o)), t: t, ctx: old.ctx}
		w := b.connect()
		for i, name := range []string{"new", "old"} {
			w.send(&kmsg.JoinGroupRequest{Group: name, SessionTimeoutMillis: 10_000, ProtocolType: "p", Protocols: make([]kmsg.JoinGroupRequestProtocol, 1)})
			b.equal(w.receive(new(kmsg.JoinGroupResponse)).(*kmsg.JoinGroupResponse).Generation, 1)
			b.equal(time.Since(b.started), time.Duration(i)*rejoinDelay)
		}
	})
}

func TestNewerAPIVersions(t *testing.T) {
	b, w := pipe(t, vfs.NewMem())
	w.send(&kmsg.ApiVersionsRequest{Version: 99})
	resp := w.receive(new(kmsg.ApiVersionsResponse)).(*kmsg.ApiVersionsResponse)
	b.equal([]any{resp.ErrorCode, len(resp.ApiKeys)}, []any{kerr.UnsupportedVersion.Code, len(apis())})
}

// fill sets every field, and gives every array two elements.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "ReplicaState" {
				fill(v.Field(i))
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0))
		fill(v.Index(1))
	case reflect.String:
		v.SetString("t")
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(1)
	}
}

func everyRequest() (all []kmsg.Request) {
	for key, a := range apis() {
		for version := a.min; version <= a.max; version++ {
			req := key.Request()
			fill(reflect.ValueOf(req).Elem())
			req.SetVersion(version)
			all = append(all, req)
		}
	}
	return all
}

// Each shape covers exactly the bytes that kmsg encodes, and each request gets a response that kmsg decodes.
func TestShapes(t *testing.T) {
	for _, req := range everyRequest() {
		data, s := encode(req)[14:], apis()[kmsg.Key(req.Key())].shape
		for n := range len(data) + 1 {
			if _, _, err := s.check(data[:n], req); (err == nil) != (n == len(data)) {
				t.Fatalf("%T version %d, %d of %d bytes: %v", req, req.GetVersion(), n, len(data), err)
			}
		}
		_, w := pipe(t, vfs.NewMem())
		w.send(req)
		w.receive(req.ResponseKind())
	}
}

func framed(parts ...[]byte) []byte {
	body := slices.Concat(parts...)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func TestBadInputClosesOnlyItsConnection(t *testing.T) {
	b := start(t, Options{})
	good := wire{must(net.Dial("tcp", b.addr))}
	defer good.Close()
	heartbeat := encode(&kmsg.HeartbeatRequest{Version: 4})
	for name, data := range map[string][]byte{
		"HTTP":                 []byte("GET / HTTP/1.1\r\n\r\n"),
		"TLS":                  {0x16, 3, 1, 0, 200, 1, 0, 0},
		"negative size":        {255, 255, 255, 255, 0, 0, 0, 9},
		"oversized":            {127, 0, 0, 0, 0, 0, 0, 9},
		"zeros":                make([]byte, 100),
		"unsupported API":      encode(new(kmsg.WriteTxnMarkersRequest)),
		"unsupported version":  encode(&kmsg.FetchRequest{Version: 1}),
		"truncated":            framed(heartbeat[4 : len(heartbeat)-3]),
		"four billion tags":    framed(heartbeat[4:len(heartbeat)-1], []byte{255, 255, 255, 255, 15}),
		"too many elements":    encode(&kmsg.DeleteGroupsRequest{Groups: make([]string, maxElements+1)}),
		"failure without acks": encode(&kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{Partitions: make([]kmsg.ProduceRequestTopicPartition, 1)}}}),
	} {
		c := must(net.Dial("tcp", b.addr))
		c.SetDeadline(time.Now().Add(20 * time.Second))
		c.Write(data)
		if n, err := c.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: the connection stays open", name)
		}
		c.Close()
		good.send(new(kmsg.MetadataRequest))
		good.receive(new(kmsg.MetadataResponse))
	}
}

func TestIdleConnections(t *testing.T) {
	b := start(t, Options{MaxConnections: 1001})
	b.topic("t", 1)
	var all []wire
	for i := range 1002 {
		all = append(all, wire{must(net.Dial("tcp", b.addr))})
		defer all[i].Close()
		if i%100 == 0 {
			b.eventually("the connections are accepted", func() bool { return b.Connections() > int64(i) })
		}
	}
	all[1000].produce("t", 0)
	b.equal(all[1000].produced(), 0)
	_, err := all[1001].Read(make([]byte, 1))
	b.is(err, io.EOF)
}

// Any frame gets a response or closes the connection.
func FuzzRequest(f *testing.F) {
	for _, req := range everyRequest() {
		f.Add(encode(req)[4:])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		synctest.Test(t, func(t *testing.T) {
			_, w := pipe(t, vfs.NewMem())
			go w.Write(framed(data))
			w.SetReadDeadline(time.Now().Add(2 * idleTimeout))
			if _, err := w.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatal("the connection hangs")
			}
		})
	})
}
