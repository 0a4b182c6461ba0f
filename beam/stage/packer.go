package stage

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// packer collects elements that the runner itself makes, and sends them as chunks.
type packer struct {
	out   *operator.Output[Chunk]
	buf   []byte
	count int32
	batch flow.Batch[Chunk]
}

// room is where the next element is appended. It is given back with put.
func (p *packer) room() []byte { return p.buf }

// put takes what room has become, with one element more.
func (p *packer) put(b []byte) error {
	p.buf = b
	p.count++
	if p.count < chunkCount && len(p.buf) < chunkBytes {
		return nil
	}
	return p.flush()
}

// flush sends what was collected. The buffer goes with the chunk.
func (p *packer) flush() error {
	if p.count == 0 {
		return nil
	}
	p.batch.Values = append(p.batch.Values[:0], Chunk{Data: p.buf, Count: p.count})
	p.buf = nil
	p.count = 0
	err := p.out.Send(&p.batch)
	p.batch.Reset()
	return err
}
