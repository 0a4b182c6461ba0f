package rpc

import (
	"bytes"
	"errors"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/weirflow/weir/api"
)

func listenLoopback(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestFetchPlan(t *testing.T) {
	plan := bytes.Repeat([]byte("plan"), 1<<20)
	s := NewServer(ServerOptions{Identity: Identity{Job: "totals", Term: 2, Fingerprint: "f"}, Plan: plan})
	l := listenLoopback(t)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	for _, c := range []struct {
		hello api.Hello
		want  error
	}{
		{api.Hello{Job: "totals", Term: 2, Alloc: "a"}, nil},
		{api.Hello{Job: "totals", Term: 1, Alloc: "a"}, ErrTerm},
		{api.Hello{Job: "other", Term: 2, Alloc: "a"}, ErrRefused},
	} {
		got, err := FetchPlan(t.Context(), l.Addr().String(), nil, c.hello, Options{})
		if !errors.Is(err, c.want) || bytes.Equal(got, plan) != (c.want == nil) {
			t.Errorf("%+v: %d bytes, %v; want %v", c.hello, len(got), err, c.want)
		}
	}
	s.Close()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// A coordinator of an older release does not have the method, and retrying would not help.
func TestFetchPlanFromOlderRelease(t *testing.T) {
	s, l := grpc.NewServer(grpc.ForceServerCodecV2(codec{})), listenLoopback(t)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	if _, err := FetchPlan(t.Context(), l.Addr().String(), nil, api.Hello{Job: "totals"}, Options{}); !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want a refusal", err)
	}
	s.Stop()
	if err := <-served; err != nil {
		t.Error(err)
	}
}
