// Package statecache makes Beam Go SDK workers cache the state of a bundle's keys while the bundle runs, and for longer
// if the runner allows it.
//
// For each element whose DoFn reads and writes a value, the Go SDK sends three state requests to the runner and waits
// for each response. With this package, a worker reads a value once and writes the final value back at the end of the
// bundle. Call [Enable] before beam.Init:
//
//	statecache.Enable()
//	beam.Init()
//
// Value, bag and combining states are cached. Maps, sets, ordered lists, side inputs and anything larger than a
// megabyte go to the runner as they do without this package.
//
// The package works with every runner. State that one bundle has read is reused by the next only under a cache token,
// which the runner invalidates when a bundle fails, when a key moves and when a job is restored. Weir issues such
// tokens.
//
// Implementation: the SDK lets a program replace the function with which its workers connect. This package installs a
// gRPC interceptor there, which sees each worker's instructions and state requests.
package statecache

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/util/grpcx"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"

	"github.com/weirflow/weir/api/rpc"
)

// Enable turns on state caching for the workers of this process. It replaces grpcx.Dial, and must be called before
// beam.Init.
func Enable() { grpcx.Dial = new(workers).dial }

// The gRPC methods that are intercepted.
var (
	controlMethod = "/" + fnpb.BeamFnControl_ServiceDesc.ServiceName + "/Control"
	stateMethod   = "/" + fnpb.BeamFnState_ServiceDesc.ServiceName + "/State"
)

// workers holds the connected workers of this process.
type workers struct {
	mu   sync.Mutex
	byID map[workerID]*worker
}

// workerID includes the address, because one process may have workers of several runners. If a runner serves control
// and state at different addresses, its state requests are not cached.
type workerID struct{ id, address string }

// dial connects like the SDK's DefaultDial: it blocks until the connection is ready.
func (w *workers) dial(ctx context.Context, endpoint string, timeout time.Duration) (*grpc.ClientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := rpc.Connect(endpoint, nil, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)), grpc.WithStreamInterceptor(w.intercept))
	if err != nil {
		return nil, fmt.Errorf("connect to the runner at %s: %w", endpoint, err)
	}
	for {
		conn.Connect()
		s := conn.GetState()
		if s == connectivity.Ready {
			return conn, nil
		}
		if !conn.WaitForStateChange(ctx, s) {
			return nil, errors.Join(fmt.Errorf("connect to the runner at %s: %w", endpoint, context.Cause(ctx)), conn.Close())
		}
	}
}

// intercept wraps the control and state streams.
func (w *workers) intercept(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, d, conn, method, o...)
	if err != nil {
		return nil, err
	}
	md, _ := metadata.FromOutgoingContext(ctx)
	ids := md.Get("worker_id")
	if len(ids) != 1 {
		return stream, nil
	}
	id := workerID{ids[0], conn.Target()}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch method {
	case controlMethod:
		k := newWorker()
		if w.byID == nil {
			w.byID = map[workerID]*worker{}
		}
		w.byID[id] = k
		return &control{ClientStream: stream, w: k, onEnd: func() { w.forget(id, k) }}, nil
	case stateMethod:
		if k := w.byID[id]; k != nil {
			return newStateStream(stream, k), nil
		}
	}
	return stream, nil
}

func (w *workers) forget(id workerID, k *worker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byID[id] == k {
		delete(w.byID, id)
	}
}
