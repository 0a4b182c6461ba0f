package fnapi

import (
	"fmt"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc/mem"
)

// pending buffers the bytes of one input that are not in a message yet.
type pending struct{ buf *[]byte }

// queuedMessage is a message queued for the worker's data channel.
type queuedMessage struct {
	b       *Bundle
	bytes   int64
	message outbound
}

// SendTo sends elements or timers to the stream at an index of the descriptor's Inputs. It copies data, which must
// consist of whole elements: the Go SDK cannot reassemble an element from two messages. SendTo never blocks. If it
// returns false, the caller must pause until Sink.Resume. A bundle that has ended discards the data.
func (b *Bundle) SendTo(input int, data []byte) (ok bool) {
	if b.ended() {
		b.free()
		return true
	}
	if b.closed {
		panic("fnapi: Send after CloseInput")
	}
	p := &b.pending[input]
	if p.buf != nil && len(*p.buf)+len(data) > flushBytes {
		b.flush(input)
	}
	p.append(data)
	if len(*p.buf) >= flushBytes {
		b.flush(input)
	}
	return b.hasCapacity()
}

// append adds to the buffer, which grows in steps up to the message size.
func (p *pending) append(data []byte) {
	if p.buf == nil {
		p.buf = buffers.Get(max(4<<10, len(data)))
		*p.buf = (*p.buf)[:0]
	}
	if n := len(*p.buf) + len(data); n > cap(*p.buf) {
		next := buffers.Get(max(n, min(8*cap(*p.buf), flushBytes)))
		*next = append((*next)[:0], *p.buf...)
		buffers.Put(p.buf)
		p.buf = next
	}
	*p.buf = append(*p.buf, data...)
}

// take transfers ownership of the buffer to the caller.
func (p *pending) take() mem.Buffer {
	if p.buf == nil {
		return nil
	}
	buf := mem.NewBuffer(p.buf, buffers)
	p.buf = nil
	return buf
}

// Flush sends the buffered input. Call it before the sender pauses.
func (b *Bundle) Flush() {
	for i := range b.pending {
		if p := b.pending[i].buf; p != nil && len(*p) > 0 {
			b.flush(i)
		}
	}
	if b.embedding != nil {
		b.stopEmbedding()
	}
}

func (b *Bundle) flush(i int) {
	buf := b.pending[i].take()
	n := buf.Len()
	o := outbound{}
	o.add(b.id, b.d.inputs[i], buf, false)
	b.put(o, n)
}

// put queues a message, or retains it while the whole input may still be embedded in the request.
func (b *Bundle) put(o outbound, n int) {
	if b.embedding != nil {
		b.embedding.slices = append(b.embedding.slices, o.slices...)
		b.embedSize += n
		if b.embedSize > b.w.s.o.Embed {
			b.stopEmbedding()
		}
		return
	}
	b.queued.Add(int64(n))
	if !b.w.elements.put(queuedMessage{b, int64(n), o}) {
		o.slices.Free()
	}
}

// stopEmbedding sends the request without input, and moves the retained input to the data channel.
func (b *Bundle) stopEmbedding() {
	o, n := *b.embedding, b.embedSize
	b.embedding = nil
	b.request(nil)
	if n > 0 {
		b.put(o, n)
	}
}

// CloseInput ends the input. The end markers of all streams go in one message, because the Go SDK counts them and
// otherwise miscounts those of two timer families of one transform. Each marker is a separate part without data,
// because the Python SDK drops data that comes with a marker.
func (b *Bundle) CloseInput() {
	if b.closed {
		return
	}
	b.closed = true
	if b.ended() {
		b.free()
	}
	if b.embedding != nil {
		n := b.embedSize
		for i := range b.pending {
			if p := b.pending[i].buf; p != nil {
				n += len(*p)
			}
		}
		if n > b.w.s.o.Embed {
			b.stopEmbedding()
		}
	}
	var o outbound
	var n int
	for i := range b.pending {
		if buf := b.pending[i].take(); buf != nil {
			n += buf.Len()
			o.add(b.id, b.d.inputs[i], buf, false)
		}
	}
	for _, in := range b.d.inputs {
		o.add(b.id, in, nil, true)
	}
	if b.embedding == nil {
		b.put(o, n)
		return
	}
	all := append(b.embedding.slices, o.slices...)
	b.embedding = nil
	b.request(elements(all))
	all.Free()
}

// elements converts encoded data channel messages to an Elements proto, for embedding.
func elements(all mem.BufferSlice) *fnpb.Elements {
	var in inbound
	raw := make([]byte, all.Len())
	all.CopyTo(raw)
	if err := in.parse(raw); err != nil {
		panic(fmt.Sprintf("fnapi: own message: %v", err))
	}
	e := new(fnpb.Elements)
	for _, p := range in.parts {
		if p.timers {
			e.Timers = append(e.Timers, &fnpb.Elements_Timers{
				InstructionId: string(p.instruction), TransformId: string(p.transform),
				TimerFamilyId: string(p.family), Timers: p.data, IsLast: p.last,
			})
			continue
		}
		e.Data = append(e.Data, &fnpb.Elements_Data{
			InstructionId: string(p.instruction), TransformId: string(p.transform), Data: p.data, IsLast: p.last,
		})
	}
	return e
}

// hasCapacity reports whether the queued bytes are below the limit.
func (b *Bundle) hasCapacity() bool {
	limit := b.w.s.o.Outbound
	if b.queued.Load() < limit {
		return true
	}
	b.waiting.Store(true)
	// The queue may have drained meanwhile, in which case nothing would call Resume.
	return b.queued.Load() <= limit/2 && b.waiting.CompareAndSwap(true, false)
}

// sent records that n queued bytes have been sent, and lifts backpressure at half the limit.
func (b *Bundle) sent(n int64) {
	if b.queued.Add(-n) <= b.w.s.o.Outbound/2 && b.waiting.CompareAndSwap(true, false) && b.enter() {
		b.sink.Resume()
		b.leave()
	}
}

// free releases the buffered input.
func (b *Bundle) free() {
	for i := range b.pending {
		if buf := b.pending[i].take(); buf != nil {
			buf.Free()
		}
	}
}
