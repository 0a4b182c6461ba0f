package stage

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// chunkWriter collects elements that the runner itself encodes, and sends them as chunks.
type chunkWriter struct {
	out   *operator.Output[Chunk]
	buf   []byte
	count int32
	batch flow.Batch[Chunk]
}

// buffer returns the buffer to which the caller appends the next element, before passing it to put.
func (p *chunkWriter) buffer() []byte { return p.buf }

// put stores the buffer, which the caller has extended by one element.
func (p *chunkWriter) put(b []byte) error {
	p.buf = b
	p.count++
	if p.count < chunkCount && len(p.buf) < chunkBytes {
		return nil
	}
	return p.flush()
}

// flush sends the collected elements. The chunk takes ownership of the buffer.
func (p *chunkWriter) flush() error {
	if p.count == 0 {
		return nil
	}
	p.batch.Values = append(p.batch.Values[:0], Chunk{Data: p.buf, Count: p.count})
	p.buf = nil
	p.count = 0
	return sendBatch(p.out, &p.batch)
}

// sendBatch sends b unless it is empty, and resets it for reuse.
func sendBatch[T any](out *operator.Output[T], b *flow.Batch[T]) error {
	if len(b.Values) == 0 {
		return nil
	}
	err := out.Send(b)
	b.Reset()
	return err
}
