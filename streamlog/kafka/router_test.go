package kafka

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/streamlog"
)

// A client that knows only a follower reaches the leader, and continues when that follower takes over.
func TestRouter(t *testing.T) {
	log := must(streamlog.Open(streamlog.Options{Dir: t.TempDir()}))
	defer log.Close()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	defer stop()
	var leader atomic.Int32
	listeners := []net.Listener{must(net.Listen("tcp", "127.0.0.1:0")), must(net.Listen("tcp", "127.0.0.1:0"))}
	var routers []*Router
	for i, l := range listeners {
		other := listeners[1-i].Addr().String()
		o := Options{Advertise: l.Addr().String(), BrokerID: int32(i + 1), AutoCreate: true, Peers: func() map[int32]string { return map[int32]string{int32(2 - i): other} }}
		r := NewRouter(o, func() string { return map[bool]string{false: other}[int(leader.Load()) == i] },
			func(ctx context.Context, address string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", address)
			})
		routers = append(routers, r)
		running.Go(func() { _ = r.Serve(ctx, l) })
	}
	client := must(kgo.NewClient(kgo.SeedBrokers(listeners[1].Addr().String()), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(10*time.Millisecond)))
	defer client.Close()
	for term := range int32(3) {
		leader.Store(term % 2)
		r := routers[term%2]
		leading, resign := context.WithCancel(ctx)
		var serving sync.WaitGroup
		serving.Go(func() { r.Lead(leading, must(r.NewServer(log))) })
		record, err := client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).First()
		resign()
		serving.Wait()
		if err != nil || record.Offset != int64(term) {
			t.Fatalf("term %d: offset %d, error %v", term, record.Offset, err)
		}
	}
}
