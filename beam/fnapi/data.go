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

// overhead is what a chunk or a question costs besides its bytes, so that very many
// small ones are bounded as well.
const overhead = 256

// Chunk is a piece of a stream that came from the worker. Its bytes are in a buffer that
// is used again: whoever got the chunk calls Release or Keep, soon, from any goroutine.
type Chunk struct {
	Data     []byte
	b        *Bundle
	buf      mem.Buffer
	charge   int64
	released atomic.Bool
}

// Release gives the buffer back. Data may not be read any more.
func (c *Chunk) Release() {
	if c.released.Swap(true) {
		return
	}
	invariants.Bytes(slices.Clip(c.Data)) // what is behind it may be another's
	c.Data = nil
	if c.buf != nil {
		c.buf.Free()
	}
	c.b.discount(&c.b.mu.output, c.b.w.output, c.charge)
}

// Keep takes the bytes over: they are the caller's, and count for the worker no more.
func (c *Chunk) Keep() []byte {
	data := c.Data
	if !c.released.Swap(true) {
		c.b.discount(&c.b.mu.output, c.b.w.output, c.charge)
	}
	return data
}

// account is what a bundle has of a worker's budget.
type account struct {
	held   int64
	waived bool // the bundle has ended: its holder has to bound it
}

// count takes from the budget. The bundle's lock is held.
func (a *account) count(b *budget, n int64) {
	a.held += n
	b.take(n)
}

func (b *Bundle) discount(a *account, from *budget, n int64) {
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

// waive releases what is held at the end of a bundle.
func (b *Bundle) waive() {
	b.mu.Lock()
	output, asked := b.mu.output.held, b.mu.asked.held
	b.mu.output, b.mu.asked = account{waived: true}, account{waived: true}
	b.mu.Unlock()
	b.w.output.release(output)
	b.w.asking.release(asked)
}

type dataService struct {
	fnpb.UnimplementedBeamFnDataServer
	s *Services
}

// Data is the stream of elements and timers of all bundles of a worker.
func (d *dataService) Data(stream fnpb.BeamFnData_DataServer) error {
	w, err := d.s.caller(stream.Context())
	if err != nil {
		return err
	}
	if err := w.enter(data); err != nil {
		return err
	}
	err = d.s.stream(w,
		func() error { return w.readElements(stream) },
		func() error { return w.writeElements(stream) })
	return w.leave(data, err)
}

// writeElements sends what bundles have queued; small messages go together.
func (w *Worker) writeElements(stream grpc.ServerStream) error {
	var batch []sending
	for {
		select {
		case <-stream.Context().Done():
			return errOver
		case <-w.elements.full:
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
	for w.pause(stream.Context(), w.output, func(b *Bundle) int64 { return b.mu.output.held }) {
		var in inbound
		if err := stream.RecvMsg(&in); err != nil {
			return ended(err)
		}
		err := w.deliver(&in)
		in.buf.Free()
		if err != nil {
			return err
		}
	}
	return nil
}

// deliver hands the parts of a message to their bundles. Those of bundles that have ended
// are dropped.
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

// deliver hands one part to the sink. The buffer may be nil: then the bytes are nobody's.
func (b *Bundle) deliver(p *part, buf mem.Buffer) error {
	i := find(b.d.outputs, p.transform, p.family)
	if i < 0 || p.timers != (len(p.family) > 0) {
		return fmt.Errorf("output of transform %.100q, timer family %.100q: descriptor %s has no such stream", p.transform, p.family, b.d.ID())
	}
	charge := int64(len(p.data) + overhead)
	b.mu.Lock()
	if b.mu.over {
		b.mu.Unlock()
		return nil
	}
	if err := b.mu.more(i); err != nil {
		b.mu.Unlock()
		return err
	}
	b.mu.calls++
	if len(p.data) > 0 {
		b.mu.output.count(b.w.output, charge)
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
		b.check()
	}
	return nil
}

// pause waits while more is held than may be. It returns false when the stream or the
// worker has ended.
func (w *Worker) pause(ctx context.Context, budget *budget, held func(*Bundle) int64) bool {
	if !budget.over() {
		return true
	}
	timer := time.NewTimer(w.s.o.Aside)
	defer timer.Stop()
	asked, misses := false, 0
	for budget.over() {
		select {
		case <-ctx.Done():
			return false
		case <-w.ended:
			return false
		case <-budget.freed:
			asked = false
			timer.Reset(w.s.o.Aside)
		case <-timer.C:
			// What a bundle holds that ends right now is released in a moment.
			if !asked {
				asked = true
				w.aside()
			} else if w.stalled(held) {
				misses = 0
			} else {
				misses++
				if misses > 1 {
					w.fail(fmt.Errorf("the worker sends state requests, but has not read the responses for %v", w.s.o.Stall))
				}
			}
			timer.Reset(w.s.o.Stall)
		}
	}
	return true
}

// aside asks all bundles to put aside what they hold.
func (w *Worker) aside() {
	for _, b := range w.unanswered() {
		if b.enter() {
			b.sink.Aside()
			b.leave()
		}
	}
}

// stalled fails the bundle that holds most. It reports false if none holds anything.
func (w *Worker) stalled(held func(*Bundle) int64) bool {
	var worst *Bundle
	var most int64
	for _, b := range w.unanswered() {
		b.mu.Lock()
		n := held(b)
		b.mu.Unlock()
		if n > most {
			worst = b
			most = n
		}
	}
	if worst != nil {
		worst.end(nil, worst.wrap(fmt.Errorf("%w: %d bytes have been waiting for %v, and block the worker's other bundles", ErrStalled, most, w.s.o.Stall), false))
	}
	return worst != nil
}

// errDropped answers questions of bundles that have ended.
var errDropped = errors.New("the runner has dropped this bundle")
