package statecache

import (
	"fmt"
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"
)

// control intercepts a worker's control stream.
type control struct {
	grpc.ClientStream
	w       *worker
	onEnd   func()
	sending sync.Mutex
}

// RecvMsg registers each bundle that starts.
func (c *control) RecvMsg(m any) error {
	if err := c.ClientStream.RecvMsg(m); err != nil {
		c.onEnd()
		return err
	}
	if r, ok := m.(*fnpb.InstructionRequest); ok && r.GetProcessBundle() != nil {
		c.w.begin(r.GetInstructionId(), r.GetProcessBundle())
	}
	return nil
}

// SendMsg delays a bundle's response until the runner has acknowledged the bundle's state changes. Other responses are
// not delayed, because the runner may need them to make progress. The goroutine ends with the bundle's state stream at
// the latest.
func (c *control) SendMsg(m any) error {
	r, ok := m.(*fnpb.InstructionResponse)
	if !ok {
		return c.send(m)
	}
	b := c.w.running(r.GetInstructionId())
	if b == nil {
		return c.send(r)
	}
	changes := c.w.changes(b)
	if r.GetError() != "" || len(changes) == 0 && b.writes == nil && !b.lost {
		c.w.end(b, r.GetError() == "")
		return c.send(r)
	}
	go func() {
		err := b.flush(changes)
		if err != nil {
			r = &fnpb.InstructionResponse{InstructionId: r.GetInstructionId(),
				Error: fmt.Sprintf("the runner did not accept all state changes of the bundle: %v", err)}
		}
		c.w.end(b, err == nil)
		_ = c.send(r) // if the stream has ended, RecvMsg reports it
	}()
	return nil
}

func (c *control) send(m any) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.ClientStream.SendMsg(m)
}
