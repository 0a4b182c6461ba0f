package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// toKeyed splits chunks of KVs into single keyed elements. It is chained to the producer, upstream of the keyed exchange.
type toKeyed struct {
	operator.Base
	coder *coder.Coder // the windowed value coder, whose values are KVs
	name  string       // the collection's name
	out   operator.Output[Keyed]
	batch flow.Batch[Keyed]
}

func (o *toKeyed) Inlet(flow.Port) any { return o }

func (o *toKeyed) Outlet(flow.Outlet) operator.Attacher { return &o.out }

func (o *toKeyed) Open(ctx *operator.Context) error {
	o.out.Metrics = ctx.Metrics
	return o.Base.Open(ctx)
}

// Receive emits views into the chunks, without copying.
func (o *toKeyed) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		if err := o.split(b.Values[i].Data); err != nil {
			return err
		}
	}
	return o.flush()
}

func (o *toKeyed) split(data []byte) error {
	for all := asString(data); len(all) > 0; {
		k, err := firstKeyed(o.coder, o.name, all)
		if err != nil {
			return err
		}
		all = all[len(k.Value):]
		o.batch.Values = append(o.batch.Values, k)
		if len(o.batch.Values) >= o.BatchSize {
			if err := o.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// firstKeyed returns the first element in a run of encoded KVs.
func firstKeyed(c *coder.Coder, name, all string) (Keyed, error) {
	var h coder.Header
	head, err := c.ReadHeader(asBytes(all), &h)
	if err != nil {
		return Keyed{}, fmt.Errorf("collection %q: header of an element: %w", name, err)
	}
	key, _, n, err := c.Part(0).Split(asBytes(all[head:]))
	if err != nil {
		return Keyed{}, fmt.Errorf("collection %q: key of an element: %w", name, err)
	}
	return Keyed{Value: all[:head+n], From: uint32(head), To: uint32(head + len(key))}, nil
}

func (o *toKeyed) flush() error { return sendBatch(&o.out, &o.batch) }

// toChunks reassembles keyed elements into chunks, downstream of a RedistributeByKey.
type toChunks struct {
	operator.Base
	out    operator.Output[Chunk]
	writer chunkWriter
}

func (o *toChunks) Inlet(flow.Port) any { return o }

func (o *toChunks) Outlet(flow.Outlet) operator.Attacher { return &o.out }

func (o *toChunks) Open(ctx *operator.Context) error {
	o.out.Metrics = ctx.Metrics
	o.writer.out = &o.out
	return o.Base.Open(ctx)
}

func (o *toChunks) Receive(b *flow.Batch[Keyed]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		if err := o.writer.put(append(o.writer.buffer(), b.Values[i].Value...)); err != nil {
			return err
		}
	}
	return o.writer.flush()
}

// scatter splits chunks before a rebalance, so that every downstream subtask gets a share even if there are few
// elements, each of which may be expensive.
type scatter struct {
	operator.Base
	coder *coder.Coder
	name  string
	out   operator.Output[Chunk]
	batch flow.Batch[Chunk]
}

func (o *scatter) Inlet(flow.Port) any { return o }

func (o *scatter) Outlet(flow.Outlet) operator.Attacher { return &o.out }

func (o *scatter) Open(ctx *operator.Context) error {
	o.out.Metrics = ctx.Metrics
	return o.Base.Open(ctx)
}

func (o *scatter) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		if err := o.cut(b.Values[i]); err != nil {
			return err
		}
	}
	return sendBatch(&o.out, &o.batch)
}

// cut splits a chunk into twice as many parts as there are subtasks, to even out differences in cost.
func (o *scatter) cut(c Chunk) error {
	limit := max(1, c.Count/int32(2*o.Parallelism))
	from := 0
	at := 0
	count := int32(0)
	for at < len(c.Data) {
		n, err := o.coder.Skip(c.Data[at:])
		if err != nil {
			return fmt.Errorf("collection %q: an element: %w", o.name, err)
		}
		at += n
		count++
		if count == limit || at == len(c.Data) {
			o.batch.Values = append(o.batch.Values, Chunk{Data: c.Data[from:at:at], Count: count})
			from = at
			count = 0
		}
	}
	return nil
}
