package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// Regular joins each left record with each right record of the same key, whenever they arrive. Both inputs are stored
// indefinitely, except that a job that does not persist checkpoints does not store records that arrive after the other
// input has ended. A left or full join emits a record as unmatched on arrival, and retracts that result when the first
// match arrives.
type Regular[K comparable, L, R any] struct {
	Keys[K, L, R]
	Kind Kind
}

// NewRegular returns a regular join operator. A result has the timestamp of the record that triggered it.
func NewRegular[K comparable, L, R, Out any](cfg Regular[K, L, R], out func(Pair[L, R]) Out) (operator.Operator, error) {
	if out == nil {
		return nil, errNoResult
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	o := &regular[K, L, R, Out]{kind: cfg.Kind, make: out}
	o.init(cfg.Keys)
	o.left.handle, o.right.handle = o.onLeft, o.onRight
	return o, nil
}

type regular[K comparable, L, R, Out any] struct {
	sides[K, L, R, Out]
	kind   Kind
	make   func(Pair[L, R]) Out
	lefts  *state.Lists[K, L]
	rights *state.Lists[K, R]
}

func (o *regular[K, L, R, Out]) Open(ctx *operator.Context) (err error) {
	if err = o.open(ctx); err != nil {
		return err
	}
	if o.lefts, err = state.NewLists[K, L](ctx.State, o.state("left")); err != nil {
		return err
	}
	o.rights, err = state.NewLists[K, R](ctx.State, o.state("right"))
	o.left.ahead = func(hashes []flow.Hash) {
		if !o.right.over || o.kind.keepsRight() {
			o.lefts.Ahead(hashes, true)
		}
		o.rights.Ahead(hashes, false)
	}
	o.right.ahead = func(hashes []flow.Hash) {
		if !o.left.over || o.kind.keepsLeft() {
			o.rights.Ahead(hashes, true)
		}
		o.lefts.Ahead(hashes, false)
	}
	return err
}

func (o *regular[K, L, R, Out]) give(p Pair[L, R]) { o.out.Emit(o.make(p)) }

func (o *regular[K, L, R, Out]) onLeft(h flow.Hash, k K, v L, t flow.Time) {
	o.out.At(t)
	first := o.kind.keepsRight() && len(o.lefts.Get(h, k)) == 0
	if first || !o.right.over {
		o.lefts.Append(h, k, v)
	}
	rights := o.rights.Get(h, k)
	if len(rights) == 0 && o.kind.keepsLeft() {
		o.give(onlyLeft[L, R](v))
	}
	for _, r := range rights {
		if first {
			p := onlyRight[L](r)
			p.Retract = true
			o.give(p)
		}
		o.give(both(v, r))
	}
}

func (o *regular[K, L, R, Out]) onRight(h flow.Hash, k K, v R, t flow.Time) {
	o.out.At(t)
	first := o.kind.keepsLeft() && len(o.rights.Get(h, k)) == 0
	if first || !o.left.over {
		o.rights.Append(h, k, v)
	}
	lefts := o.lefts.Get(h, k)
	if len(lefts) == 0 && o.kind.keepsRight() {
		o.give(onlyRight[L](v))
	}
	for _, l := range lefts {
		if first {
			p := onlyLeft[L, R](l)
			p.Retract = true
			o.give(p)
		}
		o.give(both(l, v))
	}
}
