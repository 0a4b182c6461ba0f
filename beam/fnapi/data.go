package fnapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/weirflow/weir/internal/base/invariants"
)

// overhead is charged for each chunk and state request in addition to its bytes, so that the budget also limits large
// numbers of small ones.
const overhead = 256

// Chunk is a part of an output stream of a bundle. Its bytes are in a pooled buffer, and count against the worker's
// budget. The receiver must promptly call Release or Keep, from any goroutine.
type Chunk struct {
	Data     []byte
	b        *Bundle
	buf      mem.Buffer
	charge   int64
	released atomic.Bool
}

// Release returns the buffer to the pool. Data must not be read afterwards.
func (c *Chunk) Release() {
	if c.released.Swap(true) {
		return
	}
	invariants.Bytes(slices.Clip(c.Data)) // the rest of the buffer may belong to another chunk
	c.Data = nil
	if c.buf != nil {
		c.buf.Free()
	}
	c.b.release(&c.b.mu.output, c.b.w.outputBudget, c.charge)
}

// Keep transfers ownership of the bytes to the caller. They no longer count against the worker's budget.
func (c *Chunk) Keep() []byte {
	data := c.Data
	if !c.released.Swap(true) {
		c.b.release(&c.b.mu.output, c.b.w.outputBudget, c.charge)
	}
	return data
}

// account is a bundle's share of a worker's budget.
type account struct {
	held   int64
	waived bool // the bundle has ended, so its owner must limit the memory
}

// charge takes n bytes from the budget. The caller holds the bundle's lock.
func (a *account) charge(b *budget, n int64) {
	a.held += n
	b.take(n)
}

func (b *Bundle) release(a *account, from *budget, n int64) {
	b.mu.Lock()
	waived := a.waived
	if !waived {
		a.held -= n
	}
	b.mu.Unlock()
	if !waived {
		from.release(n)
	}
}

// waive returns the bundle's shares to the worker's budgets when the bundle ends.
func (b *Bundle) waive() {
	b.mu.Lock()
	output, asked := b.mu.output.held, b.mu.state.held
	b.mu.output, b.mu.state = account{waived: true}, account{waived: true}
	b.mu.Unlock()
	b.w.outputBudget.release(output)
	b.w.stateBudget.release(asked)
}

type dataService struct {
	fnpb.UnimplementedBeamFnDataServer
	s *Services
}

// Data serves the data channel, which multiplexes the elements and timers of all bundles of a worker.
//
// Each logical stream is delivered in order. The channel has no flow control per bundle, so the only way to limit
// memory is to stop reading, which blocks all bundles of the worker. awaitBudget keeps that from becoming a deadlock.
// If the channel breaks, the worker fails, because output may have been lost.
func (d *dataService) Data(stream fnpb.BeamFnData_DataServer) error {
	w, err := d.s.caller(stream.Context())
	if err != nil {
		return err
	}
	if err := w.openStream(dataStream); err != nil {
		return err
	}
	err = d.s.stream(w,
		func() error { return w.readElements(stream) },
		func() error { return w.writeElements(stream) })
	return w.closeStream(dataStream, err)
}

// writeElements sends the queued messages, and coalesces small ones.
func (w *Worker) writeElements(stream grpc.ServerStream) error {
	var batch []queuedMessage
	for {
		select {
		case <-stream.Context().Done():
			return errStreamEnded
		case <-w.elements.ready:
		}
		clear(batch)
		batch = w.elements.take(batch[:0], flushBytes)
		var message outbound
		for i := range batch {
			message.slices = append(message.slices, batch[i].message.slices...)
		}
		if err := stream.SendMsg(&message); err != nil {
			return fmt.Errorf("send: %w", err)
		}
		for i := range batch {
			batch[i].b.sent(batch[i].bytes)
		}
	}
}

func (w *Worker) readElements(stream grpc.ServerStream) error {
	for w.awaitBudget(stream.Context(), w.outputBudget, func(b *Bundle) int64 { return b.mu.output.held }) {
		var in inbound
		if err := stream.RecvMsg(&in); err != nil {
			return recvError(err)
		}
		err := w.deliver(&in)
		in.buf.Free()
		if err != nil {
			return err
		}
	}
	return nil
}

// deliver dispatches the parts of a message to their bundles. It drops parts for bundles that have ended.
func (w *Worker) deliver(in *inbound) error {
	for i := range in.parts {
		p := &in.parts[i]
		w.mu.Lock()
		b := w.mu.bundles[string(p.instruction)]
		known := b != nil || w.mu.err != nil || w.issuedLocked(string(p.instruction))
		w.mu.Unlock()
		if !known {
			return fmt.Errorf("output for the unknown instruction %.40q", p.instruction)
		}
		if b == nil {
			continue
		}
		if err := b.deliver(p, in.buf); err != nil {
			return fmt.Errorf("instruction %s of %q: %w", b.id, b.d.Name, err)
		}
	}
	return nil
}

// deliver passes one part to the sink. buf is nil if the bytes are not in a pooled buffer.
func (b *Bundle) deliver(p *part, buf mem.Buffer) error {
	i := find(b.d.outputs, p.transform, p.family)
	if i < 0 || p.timers != (len(p.family) > 0) {
		return fmt.Errorf("output of transform %.100q, timer family %.100q: descriptor %s has no such stream", p.transform, p.family, b.d.ID())
	}
	charge := int64(len(p.data) + overhead)
	b.mu.Lock()
	if b.mu.ended {
		b.mu.Unlock()
		return nil
	}
	if err := b.mu.checkOpen(i); err != nil {
		b.mu.Unlock()
		return err
	}
	b.mu.calls++
	if len(p.data) > 0 {
		b.mu.output.charge(b.w.outputBudget, charge)
	}
	b.mu.Unlock()
	if len(p.data) > 0 {
		if buf != nil {
			buf.Ref()
		}
		c := &Chunk{Data: p.data, b: b, buf: buf, charge: charge}
		if s := b.d.outputs[i]; p.timers {
			b.sink.Timers(s.Transform, s.Family, c)
		} else {
			b.sink.Output(s.Transform, c)
		}
	}
	if p.last {
		b.mu.Lock()
		b.mu.end(i)
		b.mu.Unlock()
	}
	b.leave()
	if p.last {
		b.endIfComplete()
	}
	return nil
}

// awaitBudget blocks while the budget is exceeded. If nothing is released, it first asks the bundles to spill, and then
// fails the one that holds the most. It returns false if the stream or the worker has ended.
func (w *Worker) awaitBudget(ctx context.Context, budget *budget, held func(*Bundle) int64) bool {
	if !budget.exceeded() {
		return true
	}
	timer := time.NewTimer(w.s.o.SpillAfter)
	defer timer.Stop()
	asked, misses := false, 0
	for budget.exceeded() {
		select {
		case <-ctx.Done():
			return false
		case <-w.ended:
			return false
		case <-budget.freed:
			asked = false
			timer.Reset(w.s.o.SpillAfter)
		case <-timer.C:
			// Tolerate one miss: a bundle that is just ending is about to release its share.
			if !asked {
				asked = true
				w.requestSpill()
			} else if w.failLargest(held) {
				misses = 0
			} else {
				misses++
				if misses > 1 {
					w.Fail(fmt.Errorf("the worker sends state requests, but has not read the responses for %v", w.s.o.Stall))
				}
			}
			timer.Reset(w.s.o.Stall)
		}
	}
	return true
}

// requestSpill asks all bundles to spill their chunks.
func (w *Worker) requestSpill() {
	for _, b := range w.unanswered() {
		if b.enter() {
			b.sink.Spill()
			b.leave()
		}
	}
}

// failLargest fails the bundle that holds the most. It returns false if no bundle holds anything.
func (w *Worker) failLargest(held func(*Bundle) int64) bool {
	var worst *Bundle
	var largest int64
	for _, b := range w.unanswered() {
		b.mu.Lock()
		n := held(b)
		b.mu.Unlock()
		if n > largest {
			worst = b
			largest = n
		}
	}
	if worst != nil {
		worst.end(nil, worst.wrap(fmt.Errorf("%w: %d bytes have been waiting for %v, and block the worker's other bundles", ErrStalled, largest, w.s.o.Stall), false))
	}
	return worst != nil
}

// errDropped is the response to state requests of bundles that have ended.
var errDropped = errors.New("the runner has dropped this bundle")
