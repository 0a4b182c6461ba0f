package shuffle

import (
	"context"

	"github.com/weirflow/weir/flow"
)

// Inlet is a channel of a gate that a transport feeds for a producer in another
// process: what came over the network is pushed into it.
type Inlet interface {
	Sender
	// Watch sets what is called without a lock: taken once for each batch, when its bytes are free
	// again, on the consumer's goroutine or, where the channel lends, on that of Push; closed once,
	// when the gate is closed. It is called before the first batch.
	Watch(taken, closed func())
	// Fail makes the gate's Next return err from now on: what would follow on this
	// channel will never come. It does not block, and may be called on any goroutine.
	Fail(err error)
}

// Sharer is a [Sender] that encodes. What one of them has encoded can be sent by
// others too, so that a broadcast encodes a batch once.
type Sharer interface {
	Sender
	// Share encodes the batch and takes its memory. bytes is as with Send. nil is an
	// empty batch.
	Share(b *flow.Rows, bytes int) (Shared, error)
	// SendShared is Send, and PushShared Push, of what is encoded already.
	SendShared(ctx context.Context, s Shared) error
	PushShared(s Shared) error
	// Shares reports whether both can send the same encoded batch.
	Shares(o Sender) bool
}

// Shared is a batch in the form in which it travels.
type Shared interface {
	// Release gives up the caller's share. Its memory is used again when all who send
	// it have sent it.
	Release()
}

// Faulty is a [Sender] that can fail without being called. A Writer asks for it when
// it is flushed: its task may have nothing to send for long.
type Faulty interface {
	// Fault is why nothing can be sent any more; nil while it can, and after the gate
	// was closed.
	Fault() error
}

// Flusher is a [Sender] that delays batches briefly, to transmit several together.
type Flusher interface {
	// Flush ends the delay of the batches that were sent so far. It does not block.
	Flush()
}
