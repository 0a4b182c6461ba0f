package wire

import (
	"context"
	"fmt"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle"
)

// Sender is the producer's end of a partition whose consumer is in another process. It
// implements shuffle.Sharer, shuffle.Flusher and shuffle.Faulty.
type Sender struct {
	outbound
	e     *Endpoint
	codec batchCodec
	free  []*flow.Rows
}

// maxFree is how many batches wait to be filled again: one is filled while none is sent.
const maxFree = 2

// NewSender makes the producer's end of a partition whose consumer is at peer, an address of
// its endpoint. It does not wait for the connection: the sender has no credit until the
// consumer has attached the partition. It is to be closed.
func NewSender(e *Endpoint, t *shuffle.Type, peer string, id PartitionID) (*Sender, error) {
	schema, err := fingerprint(t.Schema())
	if err != nil {
		return nil, err
	}
	s := &Sender{e: e, codec: newBatchCodec(t.Type)}
	if err := e.open(&s.outbound, peer, id, schema); err != nil {
		return nil, err
	}
	return s, nil
}

// Buffer returns an empty batch. A new one has no room: who fills it makes as much as it needs.
func (s *Sender) Buffer() *flow.Rows {
	if n := len(s.free); n > 0 {
		b := s.free[n-1]
		s.free = s.free[:n-1]
		return b
	}
	return &flow.Rows{}
}

// recycle keeps the memory of a batch that was encoded.
func (s *Sender) recycle(b *flow.Rows) {
	if len(s.free) == maxFree {
		return
	}
	b.Reset(s.codec.Layout())
	s.free = append(s.free, b)
}

// Send waits for credit, encodes the batch and queues it.
func (s *Sender) Send(ctx context.Context, b *flow.Rows, bytes int) error {
	if b.Values.Len == 0 {
		s.recycle(b)
		return nil
	}
	if err := s.acquire(ctx); err != nil {
		return err
	}
	return s.send(ctx, b, bytes, false)
}

// Push encodes the batch and queues it, credit or not.
func (s *Sender) Push(b *flow.Rows, bytes int) error {
	if b.Values.Len == 0 {
		s.recycle(b)
		return nil
	}
	return s.send(context.Background(), b, bytes, true)
}

func (s *Sender) send(ctx context.Context, b *flow.Rows, bytes int, pushed bool) error {
	e, err := encode(s.codec.packedIf(s.link.packed.Load()), s.e.opt.Compression, s.e.opt.MaxFrame, b, bytes)
	if err != nil {
		return err
	}
	s.recycle(b)
	return s.putAll(ctx, e, pushed)
}

// putAll queues a batch, for the first piece of which there is credit. It takes a share.
func (s *Sender) putAll(ctx context.Context, e *encoded, pushed bool) (err error) {
	for rest := e.more; rest != nil; rest = rest.more {
		rest.shares.Add(1)
	}
	for first := e; e != nil; {
		more := e.more // e is the writer's as soon as it is queued
		if err == nil && e != first && !pushed {
			err = s.acquire(ctx)
		}
		if err == nil {
			err = s.put(e, pushed)
		} else {
			e.Release()
		}
		e = more
	}
	return err
}

// Share encodes a batch for this sender and others of the endpoint.
func (s *Sender) Share(b *flow.Rows, bytes int) (shuffle.Shared, error) {
	if b.Values.Len == 0 {
		s.recycle(b)
		return nil, nil
	}
	e, err := encode(s.codec.packedIf(s.e.rowLinks.Load() == 0), s.e.opt.Compression, s.e.opt.MaxFrame, b, bytes)
	if err != nil {
		return nil, err
	}
	s.recycle(b)
	return e, nil
}

// SendShared waits for credit and queues what another sender has encoded.
func (s *Sender) SendShared(ctx context.Context, b shuffle.Shared) error {
	if err := s.acquire(ctx); err != nil {
		return err
	}
	return s.putShared(ctx, b, false)
}

// PushShared queues what another sender has encoded, credit or not.
func (s *Sender) PushShared(b shuffle.Shared) error {
	return s.putShared(context.Background(), b, true)
}

func (s *Sender) putShared(ctx context.Context, b shuffle.Shared, pushed bool) error {
	e, ok := b.(*encoded)
	if !ok {
		return fmt.Errorf("shuffle/wire: %s cannot send a %T", s.id, b)
	}
	e.shares.Add(1)
	return s.putAll(ctx, e, pushed)
}

// Shares reports whether o is a sender of the same endpoint.
func (s *Sender) Shares(o shuffle.Sender) bool {
	other, ok := o.(*Sender)
	return ok && other.e == s.e
}

// init fills what an outbound needs of its link.
func (o *outbound) init(l *link, id PartitionID) {
	o.link = l
	o.id = id
	o.wait = sync.NewCond(&l.mu.Mutex)
}
