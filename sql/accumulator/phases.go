package accumulator

import (
	"strings"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// A variance or a covariance of a union of groups cannot be computed accurately from their results. A plan that aggregates
// twice therefore appends these suffixes to the function's name.
const (
	// StateSuffix makes the result the encoded [eval.Partial], as a bytea.
	StateSuffix = "_state"
	// MergeSuffix makes the argument such a partial.
	MergeSuffix = "_merge"
)

// newPhase returns the array of a function whose name has one of the suffixes, or else nil.
func newPhase(f *eval.AggregateFunction) array {
	call := *f.AggregateCall
	call.Name = strings.TrimSuffix(strings.TrimSuffix(f.Name, StateSuffix), MergeSuffix)
	if call.Name == f.Name {
		return nil
	}
	whole := eval.AggregateOf(&call)
	a := newArray(whole, &Options{}).(mergeable)
	if strings.HasSuffix(f.Name, StateSuffix) {
		return &statePhase{mergeable: a}
	}
	return &mergePhase{mergeable: a, function: whole}
}

type statePhase struct {
	mergeable
	encoded []byte
}

func (a *statePhase) finish(_ *eval.AggregateFunction, from, n int, to *output) error {
	texts := to.flat(table.InTexts, n).Texts
	a.encoded = a.encoded[:0]
	for i := range texts {
		start := len(a.encoded)
		p := a.export(from + i)
		a.encoded = p.Append(a.encoded)
		texts[i] = rowenc.Lent(a.encoded[start:])
	}
	return nil
}

type mergePhase struct {
	mergeable
	function *eval.AggregateFunction
	incoming eval.Partial
}

func (a *mergePhase) update(args []*table.Vector, s *selection) error {
	one := selection{rows: eval.FirstRows[:1], weights: []int64{0}}
	for i, row := range s.rows {
		a.incoming.Read(args[0].Texts[row])
		if a.incoming.Rows == 0 {
			continue
		}
		one.ids = s.ids[i : i+1]
		one.weights[0] = a.incoming.Rows
		if err := a.load(&a.incoming, &one); err != nil {
			return err
		}
	}
	return nil
}

func (a *mergePhase) finish(_ *eval.AggregateFunction, from, n int, to *output) error {
	return a.mergeable.finish(a.function, from, n, to)
}
