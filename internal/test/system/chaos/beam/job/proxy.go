package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weirflow/weir/api/rpc"
)

// proxy stands between this worker and the runner, and does to what the worker says what a test wants. The
// test makes a file NAME-STREAM in the directory, with NAME for "garbage" or "break" and STREAM for Control, Data
// or State, and the first worker that is about to send there takes the file away and does it, once.
type proxy struct {
	directory  string
	runner     string // host:port
	own        string // where this is, with as many bytes
	connection *grpc.ClientConn
}

// tries is how often a port with as many digits as the runner's is looked for.
const tries = 1000

// interpose starts a proxy in front of a runner, and returns its address.
func interpose(runner, directory string) (string, error) {
	p := &proxy{directory: directory, runner: runner}
	var lis net.Listener
	for range tries {
		var err error
		if lis, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return "", err
		}
		// Descriptors of bundles name the runner's address, and keep their form when it is replaced.
		if p.own = lis.Addr().String(); len(p.own) == len(runner) {
			break
		}
		if err := lis.Close(); err != nil {
			return "", err
		}
	}
	if len(p.own) != len(runner) {
		return "", fmt.Errorf("there is no port as long as that of %s", runner)
	}
	var err error
	if p.connection, err = rpc.Connect(runner, nil,
		grpc.WithDefaultCallOptions(grpc.ForceCodec(raw{}), grpc.MaxCallRecvMsgSize(1<<30), grpc.MaxCallSendMsgSize(1<<30))); err != nil {
		return "", err
	}
	server := grpc.NewServer(grpc.ForceServerCodec(raw{}), grpc.UnknownServiceHandler(p.pass), grpc.MaxRecvMsgSize(1<<30))
	go func() { fail(server.Serve(lis)) }()
	return p.own, nil
}

// pass hands a call's messages on, in both directions.
func (p *proxy) pass(_ any, worker grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(worker)
	in, _ := metadata.FromIncomingContext(worker.Context())
	ctx, cancel := context.WithCancel(metadata.NewOutgoingContext(worker.Context(), in))
	defer cancel()
	runner, err := p.connection.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	said := make(chan error, 1)
	go func() { said <- p.say(worker, runner, method[strings.LastIndexByte(method, '/')+1:]) }()
	heard := make(chan error, 1)
	go func() {
		for {
			var m []byte
			err := runner.RecvMsg(&m)
			if err == nil {
				err = worker.SendMsg(bytes.ReplaceAll(m, []byte(p.runner), []byte(p.own)))
			}
			if err != nil {
				heard <- err
				return
			}
		}
	}()
	for {
		select {
		case err := <-said:
			if err != nil {
				return err
			}
		case err := <-heard:
			if s, ok := status.FromError(err); ok {
				return s.Err()
			}
			return nil // the end of the stream
		}
	}
}

// say hands on what the worker says. It returns nil when the worker has said all.
func (p *proxy) say(worker grpc.ServerStream, runner grpc.ClientStream, stream string) error {
	for {
		var m []byte
		if err := worker.RecvMsg(&m); err != nil {
			return runner.CloseSend()
		}
		switch {
		case p.wanted("break", stream):
			return status.Error(codes.Internal, "the test breaks it")
		case p.wanted("garbage", stream):
			for i := range m {
				m[i] = byte(rand.IntN(256))
			}
		}
		if err := runner.SendMsg(m); err != nil {
			return err
		}
	}
}

// wanted takes the test's wish.
func (p *proxy) wanted(what, stream string) bool {
	return os.Remove(filepath.Join(p.directory, what+"-"+stream)) == nil
}

// raw leaves messages as they are.
type raw struct{}

func (raw) Name() string { return "raw" }

func (raw) Marshal(v any) ([]byte, error) {
	switch m := v.(type) {
	case []byte:
		return m, nil
	case *[]byte:
		return *m, nil
	}
	return nil, errors.New("only bytes can be passed on")
}

func (raw) Unmarshal(data []byte, v any) error {
	*v.(*[]byte) = bytes.Clone(data)
	return nil
}
