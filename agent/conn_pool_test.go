package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/weirflow/weir/api/rpc"
)

// echo is an agent that answers with the request.
type echo struct{ nonServer }

func (echo) Open(_ context.Context, q *rpc.Read) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(q.Ask)), nil
}

// TestConnPool: successive requests share a connection, and an unreachable agent is dialled again immediately.
func TestConnPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, server := bufconn.Listen(1<<20), rpc.NewNodeServer(echo{}, nil, rpc.Options{})
		var side sync.WaitGroup
		side.Go(func() { _ = server.Serve(l) }) // it ends by Close
		defer side.Wait()
		defer server.Close()
		var dialled atomic.Int64
		var away atomic.Bool
		k := &connPool{dial: func(addr string) (*rpc.NodeClient, error) {
			return rpc.NewNodeClient(addr, nil, rpc.Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
				if away.Load() {
					return nil, errors.New("nobody listens")
				}
				dialled.Add(1)
				return l.DialContext(ctx)
			}})
		}}
		defer k.close()
		round := func(want int64) {
			t.Helper()
			var all sync.WaitGroup
			for range 100 {
				all.Go(func() {
					if got, err := k.ask(t.Context(), "a:1", &rpc.Read{Ask: "stats"}); got != "stats" || err != nil {
						t.Errorf("the answer is %q, %v", got, err)
					}
				})
			}
			all.Wait()
			if n := dialled.Load(); n != want {
				t.Errorf("%d connections were made, want %d", n, want)
			}
		}
		for range 10 {
			round(1)
			time.Sleep(historyEvery)
		}
		time.Sleep(connIdleTimeout)
		away.Store(true)
		if _, err := k.ask(t.Context(), "a:1", &rpc.Read{Ask: "stats"}); err == nil || !strings.Contains(err.Error(), "nobody listens") {
			t.Errorf("an agent that is away: %v", err)
		}
		away.Store(false)
		round(2)
	})
}
