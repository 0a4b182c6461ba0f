package base

import (
	"errors"
	"reflect"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// chunkReceiver records whether its last chunk was lent.
type chunkReceiver struct{ lent bool }

func (r *chunkReceiver) Receive(b *flow.Batch[table.Chunk]) error {
	r.lent = b.Values[0].Lent || !vector.IsFlat(&b.Values[0].Columns[0])
	return nil
}

func (r *chunkReceiver) Takes(reflect.Type) bool { return true }
func (r *chunkReceiver) Take(*flow.Rows) error   { return nil }

type chunkBorrower struct {
	chunkReceiver
	declines bool
}

func (b *chunkBorrower) Borrows() bool { return !b.declines }

func TestOnlyBorrowersGetLentChunks(t *testing.T) {
	outlet := ChunkOutlet{Out: new(operator.Output[table.Chunk])}
	borrower := new(chunkBorrower)
	other := new(chunkReceiver)
	expect := func(when string, err error, lent bool) {
		t.Helper()
		c := table.Chunk{Rows: 1, Lent: true, Columns: []table.Vector{vector.Narrow([]int64{1}, 2, nil)}}
		if err := errors.Join(err, outlet.Send(c)); err != nil || borrower.lent != lent || other.lent {
			t.Errorf("%s: lent to the borrower: %t, to the other receiver: %t, error: %v", when, borrower.lent, other.lent, err)
		}
	}
	expect("with a borrower", outlet.Attach(borrower), true)
	expect("during sampling", outlet.Tap(other), false)
	outlet.Detach(other)
	expect("after sampling", nil, true)
	borrower.declines = true
	expect("while the borrower declines", nil, false)
	borrower.declines = false
	expect("with another receiver", outlet.Attach(other), false)
}
