package statecache

import (
	"fmt"
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"
)

// control is the stream of a worker's instructions and its responses.
type control struct {
	grpc.ClientStream
	w       *worker
	over    func()
	sending sync.Mutex
}

// RecvMsg notes bundles that begin.
func (c *control) RecvMsg(m any) error {
	if err := c.ClientStream.RecvMsg(m); err != nil {
		c.over()
		return err
	}
	if r, ok := m.(*fnpb.InstructionRequest); ok && r.GetProcessBundle() != nil {
		c.w.begin(r.GetInstructionId(), r.GetProcessBundle())
	}
	return nil
}

// SendMsg holds back the end of a bundle until the runner has its changes. Other responses overtake it: they may be
// what the runner needs to go on. The goroutine ends with the bundle's stream of questions, if not before.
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
	if r.GetError() != "" || len(changes) == 0 && b.told == nil && !b.lost {
		c.w.end(b, r.GetError() == "")
		return c.send(r)
	}
	go func() {
		err := b.tell(changes)
		if err != nil {
			r = &fnpb.InstructionResponse{InstructionId: r.GetInstructionId(),
				Error: fmt.Sprintf("the runner did not accept all state changes of the bundle: %v", err)}
		}
		c.w.end(b, err == nil)
		_ = c.send(r) // if the stream is over, who receives hears of it
	}()
	return nil
}

func (c *control) send(m any) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.ClientStream.SendMsg(m)
}
