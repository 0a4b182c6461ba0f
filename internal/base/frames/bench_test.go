package frames

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// BenchmarkCall echoes 64 bytes over one loopback connection, with frames and with unary gRPC calls.
func BenchmarkCall(b *testing.B) {
	body := make([]byte, 64)
	for _, callers := range []int{1, 64} {
		for name, connect := range map[string]func(*testing.B, net.Listener, []byte) func() error{"frames": overFrames, "grpc": overGRPC} {
			b.Run(fmt.Sprintf("callers=%d/%s", callers, name), func(b *testing.B) {
				l, err := net.Listen("tcp", "127.0.0.1:0")
				if err != nil {
					b.Fatal(err)
				}
				defer l.Close()
				call := connect(b, l, body)
				b.ResetTimer()
				var wg sync.WaitGroup
				for first := range callers {
					wg.Go(func() {
						for i := first; i < b.N; i += callers {
							if err := call(); err != nil {
								b.Error(err)
								return
							}
						}
					})
				}
				wg.Wait()
			})
		}
	}
}

func overFrames(b *testing.B, l net.Listener, body []byte) func() error {
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	served, err := l.Accept()
	if err != nil {
		b.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = Answer(b.Context(), served, NewReader(served), echo) })
	caller := NewCaller(c, NewReader(c))
	b.Cleanup(func() { _ = caller.Close(); wg.Wait() })
	return func() error {
		_, err := caller.Call(b.Context(), func(dst []byte) []byte { return append(dst, body...) })
		return err
	}
}

func overGRPC(b *testing.B, l net.Listener, body []byte) func() error {
	server := grpc.NewServer()
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "bench", Methods: []grpc.MethodDesc{{
		MethodName: "Echo",
		Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			var v wrapperspb.BytesValue
			return &v, decode(&v)
		},
	}}}, nil)
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.Serve(l) })
	c, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close(); server.Stop(); wg.Wait() })
	return func() error {
		return c.Invoke(b.Context(), "/bench/Echo", wrapperspb.Bytes(body), &wrapperspb.BytesValue{})
	}
}
