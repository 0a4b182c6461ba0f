package base

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/table"
)

// Borrower is an input port that can accept lent chunks, whose vectors may be encoded; see package vector.
type Borrower interface {
	// Borrows reports whether the next chunk may be lent.
	Borrows() bool
}

// ChunkOutlet is an output port that passes lent chunks on only if all of its receivers borrow them. Exchanges, sinks and
// the operators of programs are not borrowers, so they receive flat chunks that they may retain.
type ChunkOutlet struct {
	Out *operator.Output[table.Chunk]

	borrowers []Borrower
	retained  bool // by a receiver that is not a borrower
	taps      []shuffle.Taker
	batch     flow.Batch[table.Chunk]
}

// Attach implements [operator.Attacher].
func (o *ChunkOutlet) Attach(receiver any) error { return o.AttachChained(receiver, nil) }

// AttachChained is [operator.Output.AttachChained].
func (o *ChunkOutlet) AttachChained(receiver any, clock *obs.OperatorClock) error {
	if b, ok := receiver.(Borrower); ok {
		o.borrowers = append(o.borrowers, b)
	} else {
		o.retained = true
	}
	return o.Out.AttachChained(receiver, clock)
}

// Tap is [operator.Output.Tap].
func (o *ChunkOutlet) Tap(to shuffle.Taker) error {
	o.taps = append(o.taps, to)
	return o.Out.Tap(to)
}

// Detach is [operator.Output.Detach].
func (o *ChunkOutlet) Detach(to shuffle.Taker) {
	o.taps = slices.DeleteFunc(o.taps, func(tap shuffle.Taker) bool { return tap == to })
	o.Out.Detach(to)
}

// Borrowed reports whether a lent chunk would be sent without a copy.
func (o *ChunkOutlet) Borrowed() bool {
	if o.retained || len(o.taps) > 0 {
		return false
	}
	for _, b := range o.borrowers {
		if !b.Borrows() {
			return false
		}
	}
	return len(o.borrowers) > 0
}

// Send passes a chunk to the receivers.
func (o *ChunkOutlet) Send(c table.Chunk) error {
	switch {
	case !c.Lent:
	case !o.Borrowed():
		c = vector.Own(&c)
	case vector.Poisoning():
		return vector.Lend(c, o.send)
	}
	return o.send(c)
}

func (o *ChunkOutlet) send(c table.Chunk) error {
	o.batch.Values = append(o.batch.Values[:0], c)
	return o.Out.Send(&o.batch)
}
