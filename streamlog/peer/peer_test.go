package peer

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/shardtest"
	"github.com/weirflow/weir/streamlog/tenant"
)

func TestCallsOverTheNetwork(t *testing.T) {
	cluster := shardtest.New(t, 2, nil)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	serving.Go(func() { _ = Serve(t.Context(), listener, Handler(cluster.Log)) })
	var owner atomic.Pointer[string]
	owner.Store(new(listener.Addr().String()))
	client := NewClient(Options{
		Local:  func(streamlog.Shard) *streamlog.Log { return nil },
		Locate: func(streamlog.Shard) string { return *owner.Load() },
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
	})
	defer client.Close()

	const echo streamlog.Method[[]byte, []byte] = "test/echo"
	echo.Handle(cluster.Log(1), func(ctx context.Context, data []byte) ([]byte, error) {
		return append(data, tenant.FromContext(ctx)...), streamlog.ErrOutOfRange
	})
	data := bytes.Repeat([]byte("x"), 1<<20)
	got, err := echo.Send(tenant.NewContext(t.Context(), "token"), client, 1, data)
	if !errors.Is(err, streamlog.ErrOutOfRange) || string(got) != string(data)+"token" {
		t.Errorf("got %d bytes and the error %v", len(got), err)
	}
	for _, without := range []streamlog.Shard{streamlog.Root, 2} {
		if _, err := echo.Send(t.Context(), client, without, nil); !errors.Is(err, streamlog.ErrUnreachable) {
			t.Errorf("shard %d, which lacks the method or is not open, has answered %v", without, err)
		}
	}

	page, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+*owner.Load()+"/shards/1/deliver", nil)
	page.Header.Set("Origin", "null")
	response, err := client.transport.RoundTrip(page)
	if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusForbidden {
		t.Errorf("a web page has got %v, %v", response, err)
	}

	ended := make(chan struct{})
	echo.Handle(cluster.Log(1), func(ctx context.Context, _ []byte) ([]byte, error) {
		defer close(ended)
		owner.Store(new(""))
		<-ctx.Done()
		return nil, nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), transferTimeout)
	defer cancel()
	if _, err := echo.Send(ctx, client, 1, nil); !errors.Is(err, streamlog.ErrUnreachable) || ctx.Err() != nil {
		t.Errorf("a call to a replaced owner has ended with %v", err)
	}
	<-ended
}
